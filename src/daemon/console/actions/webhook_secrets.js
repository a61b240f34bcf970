// The fields that replace or remove the headers and the password of a webhook or function.
// The broker never returns their values, and does not let them follow a URL to another server.

import { ApiError } from "./errors.js";

/** @import { Field, Values } from "./dialog.js" */
/** @import { Subscription } from "./types.js" */
/** @typedef {Field & {option: string, hint: string}} Secret Its name is that of its parameter. */

/** @type {Secret} */
const headers = {
  name: "headers",
  option: "--header-file",
  label: "Headers",
  type: "lines",
  rows: 2,
  hint: "One Name: value on each line",
};
/** @type {Secret} */
const password = {
  name: "basicAuth",
  option: "--basic-auth-file",
  label: "User and password",
  type: "password",
  hint: "USER:PASSWORD",
};

/** @param {Secret} secret */
const removal = ({ name }) => `${name}Cleared`;

/** @param {Subscription} subscription */
export function webhookSecrets({ headersDigest, basicAuthDigest }) {
  const stored = [headersDigest ? [headers] : [], basicAuthDigest ? [password] : []].flat();
  const changedIn = (/** @type {Values} */ values) =>
    stored.filter((each) => values[each.name].trim() || values[removal(each)] === "on");
  return {
    /** @type {Field[]} */
    fields: stored.flatMap((each) => [
      { ...each, parameter: each.name, hint: `${each.hint}; empty to keep it for the same server` },
      { name: removal(each), label: `Remove the ${each.label.toLowerCase()}`, type: "checkbox" },
    ]),
    /** @param {Values} values */
    options: (values) =>
      Object.fromEntries(
        changedIn(values).map(({ option, name }) => [option, values[name].trim() && "FILE"]),
      ),
    /** @param {Values} values */
    params: (values) =>
      changedIn(values).map((each) => {
        if (values[removal(each)] === "off") return { [each.name]: values[each.name] };
        if (!values[each.name].trim()) return { [removal(each)]: true };
        throw new Error(`${each.label}: enter a new value or remove the old one, but not both.`);
      }),
    /**
     * Names the fields that a move to another server lacks.
     * @param {unknown} error @param {Values} values
     */
    explain(error, values) {
      const kept = stored.filter((each) => !changedIn(values).includes(each));
      if (!(error instanceof ApiError && error.exposesSecrets) || kept.length === 0) return error;
      const labels = kept.map(({ label }) => `“${label}”`).join(" and ");
      return new Error(`The new URL is on another server. Enter ${labels} again, or tick Remove.`);
    },
  };
}
