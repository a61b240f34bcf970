// Actions that repair a subscription: test, edit and retry.

import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted } from "./format.js";
import { bindingRange, tagRange } from "./message_actions.js";
import { subscriptionParams } from "./names.js";
import { changeSettings } from "./queue_actions.js";
import { pagesOf } from "./redrive.js";
import { selectionParams } from "./selection_actions.js";
import * as settings from "./settings.js";
import { targetParams, targetRange } from "./topic_actions.js";
import { parseList } from "./values.js";
import { webhookSecrets } from "./webhook_secrets.js";

/** @import { Values } from "./dialog.js" */
/** @import { Context, Subscription } from "./types.js" */

/** @param {string} label @param {string} text */
const excerpt = (label, text) =>
  text &&
  h("div.body", h("p", label), h("pre", { tabindex: 0, role: "group", "aria-label": label }, text));

/** @param {Context} context @param {Subscription} subscription */
export function testSubscription(context, { subscriptionName: name }) {
  openAction(context, {
    title: `Test ${name}`,
    confirm: "Send test",
    text: "The broker pushes a test message to the endpoint. The backlog stays as it is.",
    staysOpen: true,
    command: () => command("subscription test", [name]),
    async run(_, { report }) {
      report("Waiting for the endpoint…");
      const test = await context.api.change("TestSubscription", subscriptionParams(name));
      return [
        test.failure
          ? h("strong.problem", `The test failed: ${test.failure}`)
          : h("strong", "The test succeeded"),
        test.status > 0 && h("p", `Status ${test.status} after ${count(test.milliseconds)} ms`),
        excerpt("Answer", test.answer),
        excerpt("Request", `${test.request.replaceAll("\r\n", "\n")}\n${test.body}`.trim()),
      ];
    },
  });
}

/** @param {Subscription} subscription @returns {settings.Setting[]} */
function editableSettings({ protocol, endpoint, filterTag = [], bindingKey = [] }) {
  const prefixes = { pull: "", http: "", queue: "queue:", function: "function:", cmq: "cmq+" };
  const [option, parameter, label, words] =
    bindingKey.length > 0
      ? ["--binding-key", "bindingKey", "Binding keys", bindingKey]
      : ["--tag", "filterTag", "Tags", filterTag];
  return [
    {
      option: "--to",
      label: "Deliver to",
      parameter: "endpoint",
      hint: "queue:NAME, https://HOST/PATH or function:URL",
      field: { isHalf: false, required: protocol !== "pull", range: targetRange },
      read: () => prefixes[protocol] + endpoint,
      parse: targetParams,
    },
    {
      option,
      parameter,
      label,
      hint: "Separated by commas",
      field: { range: bindingKey.length > 0 ? bindingRange : tagRange },
      isList: true,
      read: () => words.join(", "),
      parse(text) {
        if (bindingKey.length > 0 && parseList(text).length === 0)
          throw new Error("Binding keys: write # for every message.");
        return { [parameter]: parseList(text) };
      },
    },
    settings.filterPolicy,
    ...settings.subscriptionSettings(protocol),
    ...(protocol === "queue" ? [] : [settings.deadLetterQueue]), // That queue may have its own.
  ];
}

/** @param {Subscription} subscription @param {{ protocol?: unknown }} changes */
function becomesJsonWebhook({ protocol, notifyContentFormat, contentType }, changes) {
  const isNew = protocol !== "http" && changes.protocol === "http";
  return isNew && notifyContentFormat === "JSON" && !contentType;
}

/** @param {Context} context @param {Subscription} subscription */
export function editSubscription(context, subscription) {
  const name = subscription.subscriptionName;
  const all = editableSettings(subscription);
  const secrets = webhookSecrets(subscription);
  const [target, ...others] = settings.fieldsOf(all, subscription);
  const changes = (/** @type {Values} */ values) => {
    const changed = settings.changedIn(all, subscription, values);
    // The number of receives goes away with the dead-letter queue.
    const unlinks = changed.includes(settings.deadLetterQueue) && !values["--dead-letter"];
    return changed.filter((setting) => !(unlinks && settings.deadLetterLimits.includes(setting)));
  };
  openAction(context, {
    title: `Edit ${name}`,
    confirm: "Save",
    text: "A new target also gets the messages that wait. A new filter applies only to later ones.",
    fields: [target, ...secrets.fields, ...others],
    note: (values) => settings.sideEffects(all, subscription, values),
    command(values) {
      const options = settings.optionsOf(changes(values), values);
      const allTags = options["--tag"] === "" ? { "--tag": false, "--all-tags": true } : {};
      Object.assign(options, allTags, secrets.options(values));
      return command("subscription set", [name], options);
    },
    async run(values, task) {
      const [changed, newSecrets] = [changes(values), secrets.params(values)];
      if (changed.length + newSecrets.length === 0) return "Nothing was changed.";
      const clears = (/** @type {string} */ option) =>
        changed.some((each) => each.option === option) && parseList(values[option]).length === 0;
      const named = settings.paramsOf(changed, subscription, values);
      const params = {
        ...Object.assign(named, ...newSecrets),
        deadLetterQueueNameCleared: clears("--dead-letter") || undefined,
        contentType: becomesJsonWebhook(subscription, named) ? "application/json" : undefined,
      };
      await changeSettings(context, task, name, params).catch((error) => {
        throw secrets.explain(error, values);
      });
      if (clears("--tag"))
        await context.api.change("ClearSubscriptionFilterTags", subscriptionParams(name));
      return `Saved ${name}.`;
    },
  });
}

/** @param {Context} context @param {Subscription} subscription */
export function retryNow(context, { subscriptionName: name }) {
  openAction(context, {
    title: `Retry ${name} now?`,
    confirm: "Retry",
    text: "The messages that wait for another attempt become ready at once. That attempt counts.",
    command: () => command("release", [name], { "--delayed": true }),
    async run(_, task) {
      let released = 0;
      for await (const messages of pagesOf(context, name, "delayed", task)) {
        const params = { ...selectionParams(name, messages), delayed: true };
        released += (await context.api.change("ReleaseMessagesById", params)).releasedMsgNum;
      }
      return released ? `Retrying ${counted(released, "message")}.` : "No message awaits a retry.";
    },
  });
}
