// Actions on messages: send and publish. Also the texts that all redrives share.

import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { count, counted } from "./format.js";
import { messageHref } from "./router.js";
import { parseDuration, parseList, parseWhole } from "./values.js";
import { link } from "./widgets.js";

/** @import { Options } from "./command.js" */
/** @import { Field, Values } from "./dialog.js" */
/** @import { Params } from "./signing.js" */
/** @import { Context, Message, QueueDetails, TopicDetails } from "./types.js" */

/**
 * @typedef {{movedMsgNum: number, skippedMsgNum: number, fullQueueName?: string,
 *   uncommittedMsgNum?: number, skippedTransactionNum?: number}} Moved
 */

export const tagRange = "Up to five tags of 16 characters each";
export const bindingRange = "Up to five keys of 64 bytes and 15 dots each";
export const redriveEffect = "Each dead letter returns to the end of the queue that it came from.";

/** @type {Field} */
export const bodyField = {
  name: "body",
  label: "Body",
  parameter: "msgBody",
  type: "lines",
  rows: 6,
  required: true,
};
/** @type {Field} */
export const attributesField = {
  name: "attributes",
  label: "Attributes",
  parameter: "msgAttributeName msgAttributeValue",
  type: "lines",
  rows: 2,
  hint: "One NAME=VALUE on each line; NAME:Number=12 gives it a type of SQS and SNS",
};
/** @type {Field[]} */
const orderFields = [
  {
    name: "group",
    label: "Group",
    parameter: "msgGroup",
    range: "Up to 128 bytes",
    isHalf: true,
    hint: "For FIFO and fair queues",
  },
  {
    name: "dedupId",
    label: "Deduplication id",
    parameter: "dedupId",
    range: "Up to 128 bytes",
    isHalf: true,
    hint: "Stored once within 5 minutes",
  },
];

/** @param {string} text */
const linesOf = (text) => text.split("\n").filter((line) => line.trim());

const decimal = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

/** @param {string} text @returns {unknown[] | undefined} */
function jsonList(text) {
  try {
    const list = JSON.parse(text);
    return Array.isArray(list) ? list : undefined;
  } catch {
    return undefined;
  }
}

/** @param {string} text */
export function isBase64(text) {
  try {
    return btoa(atob(text)) === text;
  } catch {
    return false;
  }
}

/**
 * Returns what a value of `type` must be, if `value` is not that.
 * @param {string} type
 * @param {string} value
 */
function unmetBy(type, value) {
  if (type === "String.Array") return !jsonList(value) && "a JSON list";
  if (type === "Number.Array")
    return !jsonList(value)?.every(Number.isFinite) && "a JSON list of numbers";
  if (type.startsWith("Number"))
    return !(decimal.test(value) && Number.isFinite(Number(value))) && "a number";
  return type.startsWith("Binary") && !isBase64(value) && "in base64";
}

/**
 * The CMQ API stores a type without looking at it, so this makes the checks of `cmq send`.
 * @param {string} name
 * @param {string} type
 * @param {string} value
 */
function checkType(name, type, value) {
  if (!/^(String|Number|Binary)(\..*[^.])?$/.test(type))
    throw new Error(
      `Attributes: the type of ${name} must be ` +
        "String, Number, Binary, String.Array or Number.Array.",
    );
  const wanted = unmetBy(type, value);
  if (wanted) throw new Error(`Attributes: the value of ${name} must be ${wanted}.`);
}

/**
 * Returns the name of the attribute that holds the type of the attribute `name`.
 * @param {string} name
 */
export const typeAttribute = (name) => `AWS.Type.${name}`;

/**
 * Returns the names and values for lines of NAME=VALUE or NAME:TYPE=VALUE.
 * @param {string} text
 */
export function attributePairs(text) {
  const pairs = linesOf(text).flatMap((line) => {
    const [, name, type = "String", value] = /^([^=:]+)(?::([^=]+))?=(.*)$/s.exec(line) ?? [];
    if (!name) throw new Error("Attributes: write each as NAME=VALUE.");
    return type === "String"
      ? [[name, value]]
      : [
          [name, value],
          [typeAttribute(name), type],
        ];
  });
  const values = Object.fromEntries(pairs);
  for (const [name, value] of pairs) checkType(name, values[typeAttribute(name)] ?? "String", value);
  return pairs;
}

/** @param {string} text */
export function attributeParams(text) {
  const pairs = attributePairs(text);
  return {
    msgAttributeName: pairs.map(([name]) => name),
    msgAttributeValue: pairs.map(([, value]) => value),
  };
}

/** @param {Values} values */
function contentParams({ body, attributes, group, dedupId, priority }) {
  return {
    msgBody: body,
    literalBody: true,
    msgGroup: group || undefined,
    dedupId: dedupId || undefined,
    msgPriority: priority ? parseWhole(priority, "Priority") : undefined,
    ...attributeParams(attributes),
  };
}

/** @param {string} verb @param {string} name @param {Values} values @param {Options} options */
function contentCommand(verb, name, { body, attributes, group, dedupId, priority }, options) {
  const all = {
    ...options,
    "--group": group || undefined,
    "--dedup-id": dedupId || undefined,
    "--priority": priority || undefined,
    "--attribute": linesOf(attributes),
  };
  // As an operand, a single hyphen stands for standard input.
  if (body === "-") return `echo - | ${command(verb, [name], all)}`;
  return command(verb, [name, body || "BODY"], all);
}

/**
 * Returns the function with which one dialog sends or publishes. The same message always gets the
 * same deduplication id, because the user or the browser may repeat it after a lost answer.
 * @param {Context} context
 */
export function sender({ api }) {
  /** @type {Map<string, string>} */
  const ids = new Map();
  return async (/** @type {Params & {queueName?: string}} */ params) => {
    const { queueName } = params;
    const [action, done] = queueName ? ["SendMessage", "Sent"] : ["PublishMessage", "Published"];
    const content = JSON.stringify(params);
    if (!ids.has(content)) ids.set(content, crypto.randomUUID());
    const dedupId = params.dedupId ?? ids.get(content);
    const { msgId, deduplicated } = await api.change(action, { ...params, dedupId });
    const id = link(messageHref(msgId, queueName), msgId);
    const notice = deduplicated
      ? ["Message ", id, " was already sent, so it was not stored again."]
      : [`${done} message `, id, "."];
    return { msgId, notice };
  };
}

/** @param {Context} context @param {QueueDetails} queue */
export function sendMessage(context, { queueName, fifo, priorities }) {
  const send = sender(context);
  openAction(context, {
    title: `Send to ${queueName}`,
    confirm: "Send",
    fields: [
      bodyField,
      attributesField,
      ...orderFields,
      !fifo && {
        name: "delay",
        label: "Delay",
        parameter: "delaySeconds",
        isHalf: true,
        hint: "0s to 365d, below the retention",
      },
      Boolean(priorities) && {
        name: "priority",
        label: "Priority",
        parameter: "msgPriority",
        isHalf: true,
        hint: "0 to 9; the highest goes first",
      },
    ],
    command: (values) =>
      contentCommand("send", queueName, values, { "--delay": values.delay || undefined }),
    async run(values) {
      const delaySeconds = values.delay ? parseDuration(values.delay, "Delay") : undefined;
      const params = { queueName, anyRange: true, delaySeconds, ...contentParams(values) };
      return (await send(params)).notice;
    },
  });
}

/** @param {TopicDetails} topic */
export const hasRoutingKeys = (topic) => topic.filterType === 2;

/** @param {TopicDetails} topic @param {string} route A routing key, or a list of tags. */
export const routeParams = (topic, route) =>
  hasRoutingKeys(topic) ? { routingKey: route } : { msgTag: parseList(route) };

/** @param {TopicDetails} topic @param {string} route @returns {Options} */
export const routeOptions = (topic, route) =>
  hasRoutingKeys(topic) ? { "--routing-key": route || "KEY" } : { "--tag": parseList(route) };

/** @param {Context} context @param {TopicDetails} topic @param {string} route To begin with. */
export function publishMessage(context, topic, route) {
  const { topicName } = topic;
  const send = sender(context);
  const routeField = hasRoutingKeys(topic)
    ? {
        label: "Routing key",
        parameter: "routingKey",
        hint: "Words separated by dots; up to 64 bytes and 15 dots",
        required: true,
      }
    : { label: "Tags", parameter: "msgTag", hint: `${tagRange}, separated by commas` };
  openAction(context, {
    title: `Publish to ${topicName}`,
    confirm: "Publish",
    fields: [
      bodyField,
      { name: "route", value: route, ...routeField },
      attributesField,
      ...orderFields,
    ],
    command: (values) =>
      contentCommand("publish", topicName, values, routeOptions(topic, values.route)),
    async run(values) {
      const params = { topicName, ...routeParams(topic, values.route), ...contentParams(values) };
      return (await send(params)).notice;
    },
  });
}

/**
 * Returns whether a dead letter is a transaction that was never committed; see api/uncommitted.h.
 * @param {Message} message
 */
export const isUncommitted = ({ originalQueueName, deadLetterReason: reason }) =>
  reason === "uncommitted transaction" ||
  (reason === "retention" && !originalQueueName?.includes("."));

/**
 * Throws if the redrive stopped early.
 * @param {Moved} moved
 */
export function redriveNotice(moved) {
  const { skippedMsgNum, fullQueueName, uncommittedMsgNum, skippedTransactionNum } = moved;
  const transactions = (/** @type {number} */ number) => counted(number, "uncommitted transaction");
  const including = uncommittedMsgNum ? `, including ${transactions(uncommittedMsgNum)}` : "";
  let text = `Moved ${counted(moved.movedMsgNum, "message")} back${including}.`;
  if (skippedTransactionNum)
    text += ` Skipped ${transactions(skippedTransactionNum)}; to deliver one, select it.`;
  if (fullQueueName) throw new Error(`${text} The others stay, because ${fullQueueName} is full.`);
  if (skippedMsgNum === 0) return text;
  return `${text} ${count(skippedMsgNum)} stayed, with no source that this key can send to.`;
}
