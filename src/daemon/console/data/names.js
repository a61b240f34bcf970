// Rules for the names of queues, topics and subscriptions, and for the ids of messages.

/** @import { Message } from "./types.js" */

/**
 * Splits TOPIC.NAME. Returns undefined for a queue or topic, whose name may end in ".fifo".
 * @param {string} name
 */
export function splitSubscription(name) {
  const dot = name.lastIndexOf(".");
  if (dot < 0 || name.slice(dot).toLowerCase() === ".fifo") return undefined;
  return { topic: name.slice(0, dot), name: name.slice(dot + 1) };
}

/**
 * Returns the topic of the subscription TOPIC.NAME.
 * @param {string} name
 */
export const topicOf = (name) => splitSubscription(name)?.topic ?? name;

/**
 * Returns whether `text` contains `part`, ignoring case.
 * @param {string} text
 * @param {string} part
 */
export const contains = (text, part) => text.toLowerCase().includes(part.toLowerCase());

/** Orders "job-2" before "job-10". */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/**
 * Returns whether `text` looks like a MessageId of SQS. The broker parses it.
 * @param {string} text
 */
export const isSqsId = (text) => /^[\da-f]{8}-[\da-f]{3}\d-4\d{3}-8\d{3}-\d{12}$/.test(text);

/** @param {string} text */
export const isMessageId = (text) =>
  isSqsId(text) || (/^[1-9]\d{0,18}$/.test(text) && BigInt(text) < 2n ** 63n);

/**
 * Returns the id in the form of SQS, without a salt. Only this form tells apart the copies of a
 * published message.
 * @param {Message} message
 */
export function copyId({ msgId, msgCopy = 0 }) {
  const digits = msgId.padStart(19, "0").replace(/(.)(...)(...)/, "$1-4$2-8$3-");
  return `00000000-${msgCopy.toString(16).padStart(3, "0")}${digits}`;
}

/** @param {Message} message @param {string} id In either form. */
export const hasId = (message, id) =>
  isSqsId(id) ? copyId(message).endsWith(id.slice(id.indexOf("-"))) : message.msgId === id;

/** @param {string} name TOPIC.NAME */
export const subscriptionParams = (name) => ({
  topicName: topicOf(name),
  subscriptionName: splitSubscription(name)?.name,
});

/** @param {string} ticket */
export const isNamedTicket = (ticket) => !/^[\da-f]{32}$/.test(ticket);
