// Reads one page of a queue's messages, in a bounded number of requests.

import { hexOf } from "./body.js";
import { parseConditions } from "./conditions.js";
import { holderText } from "./consumers.js";
import { explain } from "./errors.js";
import { contains, hasId, isMessageId } from "./names.js";

/** @import { Api } from "./api.js" */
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
 * Returns where the last page begins. The API pages only forward, and the latest messages may be in
 * other states, so this is a binary search for the last start that fills a page.
 * @param {Api} api
 * @param {{queueName: string, phase: string}} params
 * @param {number} sent How many messages the queue has ever had.
 * @param {AbortSignal} signal
 */
export async function lastPageStart(api, params, sent, signal) {
  const fillsPage = async (/** @type {number} */ startSequence) => {
    let numOfMsg = pageSize;
    for (let requests = 0; requests < requestsMax; requests++) {
      const request = { ...params, startSequence, numOfMsg, withBodies: false };
      const page = await api.read("PeekMessage", request, signal);
      numOfMsg -= page.msgInfoList.length;
      if (numOfMsg === 0 || page.nextSequence === undefined) break;
      startSequence = page.nextSequence;
    }
    return numOfMsg === 0;
  };
  let [low, high] = [0, Math.max(sent - pageSize, 0)];
  for (let middle = high; low < high; middle = Math.ceil((low + high) / 2))
    [low, high] = (await fillsPage(middle)) ? [middle, high] : [low, middle - 1];
  return low;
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
