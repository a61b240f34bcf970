// Who receives from a queue or subscription.

import { h } from "./dom.js";
import { ApiError } from "./errors.js";
import { clientAddress, count, counted } from "./format.js";
import { pagedTable } from "./table.js";
import { badge, card, moment, none, number } from "./widgets.js";

/** @import { Column } from "./table.js" */
/** @import { Context, Holder } from "./types.js" */

/**
 * @typedef {Holder & {heldMsgNum: number, waitingNum: number, lastSeenTimeMs: number,
 *   gone?: boolean}} Consumer
 */
/** @typedef {{consumerList: Consumer[], unattributedMsgNum: number} | ApiError} Consumers */

/** @param {Holder} holder */
export const holderName = ({ consumerName, address }) => consumerName || clientAddress(address);

/** @param {Holder} holder */
export const holderText = ({ consumerName, address, keyId, program }) =>
  [consumerName, clientAddress(address), keyId, program].filter(Boolean).join(" · ");

/**
 * Returns a refusal rather than throwing it, so that the rest of the page still works.
 * @param {Context} context
 * @param {string} queueName
 * @param {AbortSignal} signal
 * @returns {Promise<Consumers>}
 */
export async function loadConsumers({ api }, queueName, signal) {
  try {
    return await api.read("ListConsumers", { queueName }, signal);
  } catch (error) {
    if (error instanceof ApiError) return error;
    throw error;
  }
}

/**
 * Returns whether it is known that nobody receives from the queue.
 * @param {Consumers} consumers
 */
export const hasNoConsumer = (consumers) =>
  !(consumers instanceof ApiError) &&
  consumers.unattributedMsgNum === 0 &&
  consumers.consumerList.every((each) => each.gone);

/** @param {Consumer} consumer @param {number} now */
function lastSeen({ gone, waitingNum, lastSeenTimeMs }, now) {
  if (waitingNum > 0) return badge("waiting", "good");
  return [gone && [badge("gone", "bad"), " "], moment(lastSeenTimeMs, now)];
}

/** @param {Consumers} consumers @param {number} now */
export function consumerCard(consumers, now) {
  if (consumers instanceof ApiError)
    return card("Consumers", { note: `Unknown. ${consumers.message}` });
  const { consumerList, unattributedMsgNum: others } = consumers;
  const present = consumerList.filter((c) => !c.gone).length;
  // A worker that is gone keeps its row while it holds a message, since that explains the wait.
  const all = consumerList.filter((c) => !c.gone || c.heldMsgNum > 0);
  /** @type {Column<Consumer>[]} */
  const columns = [
    { title: "Name", class: "clipped", sortBy: holderName, cell: (c) => c.consumerName || none },
    { title: "Address", class: "mono", cell: (c) => clientAddress(c.address) },
    { title: "Key", class: "mono wide", cell: (c) => c.keyId },
    {
      title: "Program",
      class: "wide clipped",
      cell: ({ program }) => h("span", { title: program }, program || none),
    },
    {
      title: "Holds",
      class: "number",
      sortBy: (c) => c.heldMsgNum,
      cell: (c) => number(c.heldMsgNum),
    },
    { title: "Last seen", cell: (c) => lastSeen(c, now) },
  ];
  const note = [
    present > 0 ? count(present) : consumerList.length > 0 ? "None" : "None seen recently",
    others > 0 && ` · the holder of ${counted(others, "message")} is unknown`,
  ];
  const rows = all.length > 0 && pagedTable("Consumers", columns, all, holderText);
  return card("Consumers", { note }, rows);
}
