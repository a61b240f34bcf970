// Reports a redrive, and finds out whether dead letters stayed because their source was deleted.

import { command } from "./command.js";
import { count } from "./format.js";
import { redriveNotice } from "./message_actions.js";
import { peekMax } from "./scan.js";

/** @import { Api } from "./api.js" */
/** @import { Moved } from "./message_actions.js" */
/** @import { Message } from "./types.js" */

const checkedSourcesMax = 10;

/**
 * Looks at the sources of the chosen messages, or else of the queue's first page.
 * @param {Api} api @param {string} queueName @param {AbortSignal} signal
 * @param {Message[]} [chosen]
 */
async function deletedSources(api, queueName, signal, chosen) {
  const first = { queueName, phase: "ready", numOfMsg: peekMax, withBodies: false };
  /** @type {Message[]} */
  const messages = chosen ?? (await api.read("PeekMessage", first, signal)).msgInfoList;
  const sources = new Set(messages.flatMap((message) => message.originalQueueName || []));
  const ifDeleted = (/** @type {string} */ source) =>
    api.read("GetQueueAttributes", { queueName: source }, signal).then(
      () => [],
      (error) => (error.isMissing ? [source] : []),
    );
  return (await Promise.all([...sources].slice(0, checkedSourcesMax).map(ifDeleted))).flat();
}

/**
 * Returns the notice of a redrive. Throws what to do if a source was deleted.
 * @param {Api} api
 * @param {string} queueName
 * @param {Moved} moved
 * @param {AbortSignal} signal
 * @param {Message[]} [chosen] Those that were to move, if not all.
 */
export async function redriveOutcome(api, queueName, moved, signal, chosen) {
  const notice = redriveNotice(moved);
  if (moved.skippedMsgNum === 0) return notice;
  // The redrive is done, so a failed look-up must not hide its result.
  const deleted = await deletedSources(api, queueName, signal, chosen).catch(() => []);
  if (deleted.length === 0) return notice;
  throw new Error(
    `${redriveNotice({ ...moved, skippedMsgNum: 0 })} ${count(moved.skippedMsgNum)} stayed. ` +
      `Create the deleted source again (${deleted.join(", ")}) and redrive, or move all ready ` +
      `messages to another queue: ${command("queue drain", [queueName, "QUEUE"])}`,
  );
}
