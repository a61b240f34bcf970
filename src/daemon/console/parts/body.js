// Shows a message: JSON indented, bytes that are not UTF-8 as hex, and its properties.

import { holderText } from "./consumers.js";
import { h } from "./dom.js";
import { bytes, span, time, visible } from "./format.js";
import { queueHref } from "./router.js";
import { badge, facts, link } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Message } from "./types.js" */
/** @import { Tone } from "./widgets.js" */

const previewCharacters = 200;
const coloredTokensMax = 5000; // Each is an element.
const indentMax = 32;
const typeNote = "AWS.Type.";
const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;

/** @type {Record<string, [string, Tone]>} */
const phases = {
  ready: ["ready", "good"],
  inflight: ["in flight", "info"],
  delayed: ["delayed", "warning"],
  blocked: ["blocked", "warning"],
  damaged: ["damaged", "bad"],
};

/** @param {Message} message */
export const phaseBadge = ({ phase, blocked }) =>
  badge(...(phases[blocked && phase === "ready" ? "blocked" : phase] ?? [phase, "plain"]));

/** @param {string} text */
function isJson(text) {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false; // It is shown as plain text.
  }
}

/**
 * Changes only white space. Parsing and printing would round large numbers, and reorder members.
 * @param {string} text Valid JSON.
 */
function indentJson(text) {
  const tokens = text.match(jsonToken) ?? [];
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, indentMax))}`;
  const parts = tokens.map((token, at) => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (/^[{[,]$/.test(token)) return token + newLine();
    if (/^[}\]]$/.test(token)) return newLine() + token;
    if (token === ":") return ": ";
    if (tokens.length > coloredTokensMax || /^[{[]/.test(token)) return token;
    const kind = tokens[at + 1] === ":" ? "name" : token.startsWith('"') ? "string" : "literal";
    return h(`span.json-${kind}`, token);
  });
  return tokens.length > coloredTokensMax ? parts.join("") : parts;
}

/** @param {string} binary One character for each byte. */
export const hexOf = (binary) =>
  [...binary].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");

/** @param {string} binary */
function hexDump(binary) {
  const lines = [];
  for (let at = 0; at < binary.length; at += 16) {
    const part = binary.slice(at, at + 16);
    const offset = at.toString(16).padStart(8, "0");
    lines.push(`${offset}  ${hexOf(part).padEnd(47)}  ${part.replace(/[^ -~]/g, ".")}`);
  }
  return lines.join("\n");
}

/**
 * Returns the beginning of a body, for one line.
 * @param {Message} message
 */
export function bodyPreview({ msgBody, msgBodyBase64 }) {
  if (msgBodyBase64) return hexOf(atob(msgBodyBase64.slice(0, 64)));
  return visible(msgBody.slice(0, previewCharacters)).replace(/\s+/g, " ").trim() || "(blank)";
}

/**
 * A body never changes, and may have 1 MiB.
 * @type {WeakMap<Message, Child>}
 */
const formatted = new WeakMap();

/** @param {{msgBody: string, msgBodyBase64?: string, phase?: string}} message */
export function body({ msgBody, msgBodyBase64, phase }) {
  if (phase === "damaged") return h("p.problem", "No node can read this body. Run cmq doctor.");
  const binary = msgBodyBase64 && atob(msgBodyBase64);
  const kind = binary ? "Binary" : isJson(msgBody) ? "JSON" : "Text";
  const size = binary ? binary.length : new TextEncoder().encode(msgBody).length;
  const content = binary ? hexDump(binary) : kind === "JSON" ? indentJson(msgBody) : msgBody;
  const props = {
    tabindex: 0,
    role: "group",
    "aria-label": "Message body",
    class: binary ? "hex" : undefined,
  };
  return h("div.body", h("p.muted", `${kind} · ${bytes(size)}`), h("pre", props, content));
}

/** @param {string} text What a failed job wrote last. */
export function standardError(text) {
  const props = { tabindex: 0, role: "group", "aria-label": "Standard error" };
  return h("div.body.stderr", h("p.muted", "Standard error"), h("pre", props, text));
}

/**
 * Shows the types of SQS and SNS beside their attributes.
 * @param {Record<string, string>} all
 */
function attributeList(all) {
  const shown = Object.entries(all).filter(([name]) => !name.startsWith(typeNote));
  const typeOf = (/** @type {string} */ name) =>
    all[typeNote + name] && [" ", badge(all[typeNote + name])];
  return (
    shown.length > 0 &&
    shown.map(([name, value]) => h("div.mono", `${name} = ${value}`, typeOf(name)))
  );
}

/** @param {Message} message */
export function messageDetails(message) {
  const { originalQueueName: origin, visibleTime, rewindableUntil } = message;
  if (!formatted.has(message)) formatted.set(message, body(message));
  return h(
    "div.message",
    formatted.get(message),
    facts([
      ["Sent", time(message.enqueueTime * 1000)],
      ["Held by", message.holder && holderText(message.holder)],
      ["In flight for", message.inFlightSeconds !== undefined && span(message.inFlightSeconds)],
      ["Blocked by", message.blocked && "an earlier message of its group"],
      [message.phase === "undecided" ? "Next query" : "Ready at", visibleTime && time(visibleTime * 1000)],
      ["Rewindable until", rewindableUntil && time(rewindableUntil * 1000)],
      ["Last error", message.lastError],
      ["Sequence number", String(message.sequence)],
      ["Group", message.msgGroup],
      ["Priority", message.msgPriority],
      ["Tags", message.msgTag?.map((tag) => [badge(tag), " "])],
      ["Routing key", message.routingKey],
      ["Attributes", attributeList(message.msgAttributes ?? {})],
      ["Dead letter from", origin && link(queueHref(origin), origin)],
      ["Attempts there", message.originalDequeueCount],
      ["Last failure", message.deadLetterReason],
    ]),
    message.deadLetterStderr && standardError(message.deadLetterStderr),
  );
}
