// The conditions of `--match` (man/file-formats.md).
// A test compares these with match/condition.cpp.

/** @import { Message } from "./types.js" */

const subject = String.raw`/\S*|attributes\.[\w.-]+|dead_letter_(?:from|reason|attempts)`;
// Without a subject the operator needs a space after it, so that "<order>" stays a text to find.
const grammar = new RegExp(
  `^(?:(${subject}) +|(?=[=!<>~]+ ))([=!<>]=|[<>~]|exists$|missing$) *(.*)$`,
  "s",
);

/**
 * The results of a comparison that each operator accepts; NaN stands for values without an order.
 * @type {Record<string, number[]>}
 */
const orders = {
  "==": [0],
  "!=": [-1, 1, NaN],
  "<": [-1],
  "<=": [-1, 0],
  ">": [1],
  ">=": [0, 1],
};

/** @param {unknown} value */
const isNumber = (value) => typeof value === "number" || typeof value === "bigint";

/** @param {string} _ @param {unknown} value @param {{source?: string}} [token] */
const exactly = (_, value, { source = "" } = {}) =>
  /^-?\d{16,}$/.test(source) ? BigInt(source) : value;

/** @param {string} text @returns {any} Undefined unless `text` is JSON. */
function parse(text) {
  try {
    return JSON.parse(text, exactly);
  } catch {
    return undefined;
  }
}

/** @param {any} value @returns {string} JSON without spaces, with members in the order of names. */
function canonical(value) {
  if (typeof value === "string") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical)}]`;
  if (value === null || typeof value !== "object") return String(value);
  const names = Object.keys(value).sort();
  return `{${names.map((name) => `${canonical(name)}:${canonical(value[name])}`)}}`;
}

/** @param {any} value @param {string} name */
const member = (value, name) =>
  value instanceof Object && {}.propertyIsEnumerable.call(value, name) ? value[name] : undefined;

/**
 * Returns what one key of a pointer selects in `value`. An absent value is undefined.
 * @param {any} value @param {string} name @returns {any[]}
 */
const children = (value, name) =>
  name === "*" && value instanceof Object ? Object.values(value) : [member(value, name)];

/** @param {string} text @param {string} pointer @returns {any[]} Empty unless `text` is JSON. */
function valuesAlong(text, pointer) {
  const body = parse(text);
  if (body === undefined) return [];
  const isEnvelope = body?.Type === "Notification" && typeof body.TopicArn === "string";
  if (isEnvelope && pointer.startsWith("/Message/") && typeof body.Message === "string")
    body.Message = parse(body.Message);
  let values = [body];
  for (const key of pointer.split("/").slice(1)) {
    const name = key.replace(/~1/g, "/").replace(/~0/g, "~");
    values = values.flatMap((value) => children(value, name));
  }
  return values;
}

/**
 * Returns the values of which one must meet the condition. An absent value is undefined.
 * @param {Message} message @param {string} subject @returns {any[]}
 */
function valuesAt(message, subject) {
  if (subject.startsWith("/")) return valuesAlong(message.msgBody, subject);
  if (subject.startsWith("attributes."))
    return [member(message.msgAttributes, subject.slice("attributes.".length))];
  const value = {
    "": message.msgBody,
    dead_letter_from: message.originalQueueName,
    dead_letter_reason: message.deadLetterReason,
    dead_letter_attempts: message.originalDequeueCount?.toString(),
  }[subject];
  return [value];
}

/**
 * Translates what RE2 commonly writes differently: leading flags, and escaped punctuation.
 * @param {string} pattern
 */
function regExpOf(pattern) {
  const [, flags = "", rest] = /^(?:\(\?([ims]+)\))?(.*)$/s.exec(pattern) ?? [];
  const source = rest.replace(/\\([ -/:-@[-`{-~])/g, (_, sign) => {
    return `\\x${sign.charCodeAt(0).toString(16)}`;
  });
  return new RegExp(source, `${flags}u`);
}

/**
 * @param {string} subject
 * @param {string} operator
 * @param {string} operand
 * @returns {(value: any) => boolean}
 */
function testOf(subject, operator, operand) {
  if (operator === "exists") return () => true;
  if (!operand) throw new Error(`Write a value after ${operator}.`);
  const isEquality = operator === "==" || operator === "!=";
  const wanted = !subject && isEquality ? operand : parse(operand);
  if (operator === "~") {
    const pattern = regExpOf(subject && typeof wanted === "string" ? wanted : operand);
    return (value) => pattern.test(typeof value === "string" ? value : canonical(value));
  }
  if (wanted === undefined) throw new Error(`A text needs quotes: "${operand}".`);
  if (!isEquality && !isNumber(wanted) && !(subject && typeof wanted === "string"))
    throw new Error(`${operator} cannot compare with ${operand}.`);
  return (found) => {
    const value = isNumber(wanted) && !subject.startsWith("/") ? parse(found) : found;
    const both = [value, wanted];
    if (both.every(isNumber) || both.every((each) => typeof each === "string"))
      return orders[operator].includes(Number(value > wanted) - Number(value < wanted));
    return orders[operator].includes(canonical(value) === canonical(wanted) ? 0 : NaN);
  };
}

/** @param {string} text @returns {(message: Message) => boolean} */
function parseCondition(text) {
  const [, subject = "", operator, operand] = grammar.exec(text) ?? [];
  if (!operator) throw new Error(`“${text}” is not a condition.`);
  if (operator === "missing") return (message) => valuesAt(message, subject).includes(undefined);
  const test = testOf(subject, operator, operand);
  return (message) =>
    valuesAt(message, subject).some((value) => value !== undefined && test(value));
}

/**
 * Returns whether `text` is searched for as it is, although it may be meant as a condition.
 * @param {string} text
 */
export const resemblesCondition = (text) =>
  new RegExp(`^(?:${subject})(?: |.*[=<>~])`).test(text) && !grammar.test(text);

/**
 * Reads conditions that are joined by " && ". Returns undefined unless `text` begins with one, and
 * throws if one is malformed.
 * @param {string} text
 * @returns {((message: Message) => boolean) | undefined}
 */
export function parseConditions(text) {
  const parts = text.split(" && ").map((part) => part.trim());
  if (!grammar.test(parts[0])) return undefined;
  const tests = parts.map(parseCondition);
  return (message) => message.phase !== "damaged" && tests.every((test) => test(message));
}
