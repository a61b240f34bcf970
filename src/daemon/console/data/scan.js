// Reads one page of a queue's messages, in a bounded number of requests.

import { hexOf } from "./body.js";
import { parseConditions } from "./conditions.js";
import { holderText } from "./consumers.js";
import { explain } from "./errors.js";
import { contains, hasId, isMessageId } from "./names.js";

/** @import { PageReader } from "./page_reader.js" */
/** @import { Message } from "./types.js" */

/**
 * @typedef {object} Search
 * @property {string} queueName
 * @property {string} state A phase of PeekMessage, or "undecided" for transactions.
 * @property {number} from The first sequence number.
 * @property {string} filter
 * @property {number} total How many messages the queue has in this state.
 */

/**
 * @typedef {object} Scan
 * @property {Message[]} messages
 * @property {number} examined
 * @property {number} requests
 * @property {number} [next] Where the next page begins, unless the queue ends here.
 * @property {string} [problem] Why the filter is invalid.
 */

export const pageSize = 50;
export const examinedMax = 10_000;
export const peekMax = 100;
const idDigitsMin = 16;
const filteredRequestsMax = examinedMax / peekMax;
const requestsMax = 20; // A request ends after a few thousand messages in other states.

/**
 * Removes what differs between a stored text and its display: JSON's escapes, layout and case.
 * @param {string} text
 */
const folded = (text) =>
  text
    .replace(/⟨U\+([\dA-F]{4,5})⟩/g, (_, number) => String.fromCodePoint(parseInt(number, 16)))
    .replace(/\\(u[\da-fA-F]{4}|["\\/bfnrt])/g, (escape) => JSON.parse(`"${escape}"`))
    .replace(/\s+/g, " ")
    .replace(/ ?([{}[\],:=]) ?/g, "$1")
    .normalize()
    .toLowerCase();

/** @param {Message} message */
const textsOf = (message) => [
  message.msgId,
  message.msgBody,
  message.msgGroup,
  message.routingKey,
  message.deadLetterReason,
  message.lastError,
  message.originalQueueName,
  message.holder && holderText(message.holder),
  message.msgBodyBase64 && hexOf(atob(message.msgBodyBase64)),
  ...Object.entries(message.msgAttributes ?? {}).map((pair) => pair.join("=")),
  ...(message.msgTag ?? []),
];

/** @param {string} filter @returns {(message: Message) => boolean} */
function textFilter(filter) {
  const part = folded(filter);
  return (message) =>
    !filter ||
    hasId(message, filter) ||
    textsOf(message).some(
      (text) => text && (contains(text, filter) || folded(text).includes(part)),
    );
}

/**
 * Lets the broker look up the filter as an id, which reaches much further than a scan.
 * @param {PageReader} reader
 * @param {Search} search
 * @param {AbortSignal} signal
 * @returns {Promise<Scan>}
 */
async function lookUp(reader, { queueName, state, from, filter }, signal) {
  /** @type {Scan} */
  const found = { messages: [], examined: 0, requests: 0, next: from };
  const isWanted = (/** @type {Message} */ message) =>
    hasId(message, filter) && ["undeleted", message.phase].includes(state);
  while (found.next !== undefined && found.messages.length === 0 && found.requests < requestsMax) {
    const params = { queueName, msgId: [filter], startSequence: found.next };
    const page = await reader.read("FindMessages", params, signal);
    const copies = page.msgInfoList.filter(isWanted);
    found.messages = copies.slice(0, pageSize);
    found.next = copies[pageSize]?.sequence ?? page.nextSequence;
    found.requests++;
  }
  return { ...found, examined: found.messages.length };
}

/**
 * @param {PageReader} reader
 * @param {Search} search
 * @param {AbortSignal} signal
 * @param {(examined: number) => void} report Is called between requests.
 * @returns {Promise<Scan>}
 */
export async function scan(reader, search, signal, report) {
  const { queueName, state, from, filter, total } = search;
  const action = state === "undecided" ? "ListTransactions" : "PeekMessage";
  /** @type {Scan} */
  const found = { messages: [], examined: 0, requests: 0, next: total > 0 ? from : undefined };
  let matches;
  try {
    matches = parseConditions(filter) ?? textFilter(filter);
  } catch (error) {
    return { ...found, next: undefined, problem: explain(error) };
  }
  if (filter.length >= idDigitsMin && isMessageId(filter)) {
    const byId = await lookUp(reader, search, signal);
    if (byId.messages.length > 0) return byId;
  }
  const most = filter ? filteredRequestsMax : requestsMax;
  while (found.next !== undefined && found.messages.length < pageSize && found.requests < most) {
    if (found.requests++ > 0) report(found.examined);
    const numOfMsg = filter ? peekMax : pageSize - found.messages.length;
    const params = { queueName, phase: state, startSequence: found.next, numOfMsg };
    const page = await reader.read(action, params, signal);
    found.next = page.nextSequence;
    for (const message of page.msgInfoList) {
      if (found.messages.length === pageSize) return { ...found, next: message.sequence };
      found.examined++;
      if (matches(message))
        found.messages.push(state === "undecided" ? { ...message, phase: state } : message);
    }
    // The rest of a long queue need not be read once all messages in this state are found.
    if (found.examined >= total && page.msgInfoList.length < numOfMsg && !filter)
      found.next = undefined;
  }
  return found;
}
