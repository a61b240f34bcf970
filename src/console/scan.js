// Reads one page of a queue's messages, in a bounded number of requests.

import { contains } from "./names.js";

/** @import { Api } from "./api.js" */
/** @import { Message, MessagePage } from "./types.js" */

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
 */

export const pageSize = 50;
export const examinedMax = 10_000;
const peekMax = 100;
const filteredRequestsMax = examinedMax / peekMax;
const requestsMax = 20; // A request ends after a few thousand messages in other states.

/** @param {Message} message @param {string} filter */
function matches(message, filter) {
  const { msgId, msgBody, msgGroup, routingKey, deadLetterReason, originalQueueName } = message;
  const attributes = Object.entries(message.msgAttributes ?? {}).map((pair) => pair.join("="));
  const texts = [msgId, msgBody, msgGroup, routingKey, deadLetterReason, originalQueueName];
  return [...texts, ...attributes, ...(message.msgTag ?? [])].some(
    (text) => text && contains(text, filter),
  );
}

/**
 * @param {Api} api
 * @param {Search} search
 * @param {AbortSignal} signal
 * @param {(examined: number) => void} report Is called between requests.
 */
export async function scan(api, { queueName, state, from, filter, total }, signal, report) {
  const action = state === "undecided" ? "ListTransactions" : "PeekMessage";
  /** @type {Scan} */
  const found = { messages: [], examined: 0, requests: 0, next: total > 0 ? from : undefined };
  const most = filter ? filteredRequestsMax : requestsMax;
  while (found.next !== undefined && found.messages.length < pageSize && found.requests < most) {
    if (found.requests++ > 0) report(found.examined);
    const numOfMsg = filter ? peekMax : pageSize - found.messages.length;
    const params = { queueName, phase: state, startSequence: found.next, numOfMsg };
    /** @type {MessagePage} */
    const page = await api.read(action, params, signal);
    found.next = page.nextSequence;
    for (const message of page.msgInfoList) {
      if (found.messages.length === pageSize) return { ...found, next: message.sequence };
      found.examined++;
      if (!filter || matches(message, filter)) found.messages.push(message);
    }
    // The rest of a long queue need not be read once all messages in this state are found.
    if (found.examined >= total && page.msgInfoList.length < numOfMsg && !filter)
      found.next = undefined;
  }
  return found;
}
