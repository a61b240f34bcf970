// The parts from which the views are built.

import { h, valueOf } from "./dom.js";
import { count, rate, relative, time } from "./format.js";
import { param, replaceParams } from "./router.js";

/** @import { Child } from "./dom.js" */
/** @typedef {"plain" | "good" | "info" | "warning" | "bad"} Tone */

export const none = h("span.faint", "–");
export const loading = h("p.loading", "Loading…");

/** @param {{kind?: Child, title: string, badges?: Child, actions?: Child}} parts */
export function heading({ kind, title, badges, actions }) {
  return h(
    "div.heading",
    h("div.heading-text", kind && h("p.kind", kind), h("h1", { tabindex: -1 }, title), badges),
    h("div.actions", actions),
  );
}

/** @param {string} title @param {{note?: Child, tools?: Child}} extras @param {...Child} content */
export function card(title, { note, tools }, ...content) {
  return h(
    "section.card",
    { "aria-label": title },
    h("div.card-head", h("h2", title), h("span.muted", note), h("div.actions", tools)),
    content,
  );
}

/** @param {string} label @param {() => void} onclick @param {"primary" | "danger"} [look] */
export const button = (label, onclick, look) =>
  h("button", { type: "button", class: look, onclick }, label);

/** @param {string} href @param {Child} text */
export const link = (href, text) => h("a", { href }, text);

/** @param {Child} text @param {Tone} [tone] */
export const badge = (text, tone = "plain") => h("span.badge", { class: tone }, text);

/**
 * A zero is dimmed, so that the other numbers of a table stand out.
 * @param {number} value
 */
export const number = (value) => (value === 0 ? h("span.faint", "0") : count(value));

/**
 * Likewise for a rate.
 * @param {number | undefined} perSecond
 */
export const speed = (perSecond) =>
  perSecond ? rate(perSecond) : h("span.faint", rate(perSecond));

/**
 * Shows how long ago a time was, and the time itself as a tooltip.
 * @param {number} ms
 * @param {number} now
 */
export const moment = (ms, now) =>
  h("time", { datetime: new Date(ms).toISOString(), title: time(ms) }, relative(ms, now));

/** @param {string} text */
export const commandLine = (text) => h("code.command", text);

/** @param {string} title @param {Child} advice @param {string} [example] A command. */
export function empty(title, advice, example) {
  return h("div.empty", h("p.empty-title", title), h("p", advice), example && commandLine(example));
}

/** @param {([string, Child, Child?] | false)[]} items Label, value, and a remark. */
export function stats(items) {
  return h(
    "dl.stats",
    items.map(
      (item) =>
        item && h("div", h("dt", item[0]), h("dd", item[1], item[2] && h("small", item[2]))),
    ),
  );
}

/**
 * Leaves out the facts that have no value.
 * @param {[string, Child][]} items
 */
export function facts(items) {
  const known = items.filter(([, value]) => value || value === 0);
  return h(
    "dl.facts",
    known.map(([label, value]) => h("div", h("dt", label), h("dd", value))),
  );
}

/** @param {string} label @param {{text: Child, href: string, isCurrent: boolean}[]} items */
export function tabs(label, items) {
  return h(
    "nav.tabs",
    { "aria-label": label },
    items.map(({ text, href, isCurrent }) =>
      h("a", { href, "aria-current": isCurrent && "page" }, text),
    ),
  );
}

/**
 * A bar that repeats a number shown beside it.
 * @param {number} percent
 * @param {Tone} tone
 */
export function bar(percent, tone) {
  const width = `${Math.min(Math.max(percent, 0), 100)}%`;
  return h("svg.bar", { class: tone, "aria-hidden": "true" }, h("rect", { width, height: "100%" }));
}

/**
 * Returns how alarming it is that something is `percent` full.
 * @param {number} percent
 */
export const fullness = (percent) => (percent >= 95 ? "bad" : percent >= 80 ? "warning" : "info");

/**
 * An input that is a parameter of the URL.
 * @param {string} name
 * @param {string} label
 * @param {{resets?: string[], placeholder?: string}} options `resets` are removed by a change.
 */
export function paramInput(name, label, { resets = [], placeholder = label } = {}) {
  const cleared = Object.fromEntries(resets.map((other) => [other, undefined]));
  return h("input", {
    type: "search",
    "aria-label": label,
    placeholder,
    maxlength: 256,
    spellcheck: "false",
    value: param(name),
    oninput: (/** @type {Event} */ event) => replaceParams({ ...cleared, [name]: valueOf(event) }),
  });
}
