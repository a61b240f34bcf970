// What a rewind could restore in a queue or subscription, as figures for its page.

import { bytes, count } from "./format.js";
import { moment, none } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { QueueDetails } from "./types.js" */

/**
 * Returns the number and size of the deleted messages, and the time from which none is missing.
 * @param {QueueDetails} queue Or the backlog of a subscription.
 * @param {number} now
 * @returns {([string, Child, Child?] | false)[]}
 */
export function rewindableStats(queue, now) {
  const { rewindSeconds, rewindMsgNum, rewindBytes, rewindSinceTimeMs: since } = queue;
  if (rewindSeconds === 0) return [["Rewindable", none, "rewind is off"]];
  return [
    ["Rewindable", count(rewindMsgNum), rewindBytes !== undefined && bytes(rewindBytes)],
    since !== undefined && ["History complete since", moment(since, now)],
  ];
}
