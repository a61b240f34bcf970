// Shows what a queue or subscription has dropped, and how many of its deliveries have failed.

import { h } from "./dom.js";
import { count, counted, dropReason, relative, time } from "./format.js";
import { queueHref } from "./router.js";
import { badge, card, facts, link, moment, none } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Inventory } from "./inventory.js" */
/** @import { Failures, Queue, Subscription } from "./types.js" */

const recentMs = 24 * 3_600_000; // The finding messages-dropped ends after an hour.
const listedDropsMax = 4;

/**
 * Leaves out the failed jobs of a queue, which their tickets show and can retry.
 * @param {Failures} source
 */
const dropsOf = ({ dropList = [], droppedMsgNum }) =>
  dropList.filter(({ reason }) => reason !== "final_answer" || droppedMsgNum !== undefined);

/** @param {Failures} source */
const droppedWithReason = (source) => dropsOf(source).reduce((sum, { msgNum }) => sum + msgNum, 0);

/** @param {Failures} source */
export const droppedBy = (source) => source.droppedMsgNum ?? droppedWithReason(source);

/**
 * Returns the time of the last drop, unless that may have been a failed job. The broker has one time
 * for both, and a job fails no later than the last failed attempt.
 * @param {Failures} source
 */
function lastDrop(source) {
  const { lastDropTimeMs, lastFailureTimeMs = 0 } = source.failureSummary ?? {};
  const kinds = dropsOf(source).length;
  if (kinds === (source.dropList ?? []).length) return lastDropTimeMs;
  return kinds > 0 && (lastDropTimeMs ?? 0) > lastFailureTimeMs ? lastDropTimeMs : undefined;
}

/**
 * Returns the time of the last drop if that is recent, and drops are not accepted; otherwise 0.
 * @param {Failures} source
 * @param {number} now
 */
export function recentDrop(source, now) {
  const last = lastDrop(source) ?? 0;
  return !source.failureSummary?.dropsAccepted && now - last < recentMs ? last : 0;
}

/** @param {Failures} source @param {number} now */
export function dropBadge(source, now) {
  const last = recentDrop(source, now);
  return last > 0 && [" ", badge(`last drop ${relative(last, now)}`, "bad")];
}

/** @param {Failures} source @returns {[string, Child, Child?][]} */
export function failureStats(source) {
  const { failureSummary: summary } = source;
  const dropped = droppedBy(source);
  const isProblem = dropped > 0 && !summary?.dropsAccepted;
  const isKnown = source.dropList ?? source.droppedMsgNum;
  return [
    [
      "Dropped",
      isKnown === undefined ? none : h("span", { class: isProblem && "problem" }, count(dropped)),
    ],
    summary
      ? ["Failed attempts", count(summary.failedAttemptNum), sinceUpgrade(summary)]
      : ["Failed attempts", none, "not counted yet"],
  ];
}

/** @param {NonNullable<Failures["failureSummary"]>} summary */
const sinceUpgrade = ({ countedFromTimeMs: from }) =>
  from !== undefined && `since ${time(from).slice(0, 10)}`;

/** @param {Failures & {createTime: number}} source */
function countedSince({ createTime, failureSummary: summary }) {
  const created = `its creation, ${time(createTime * 1000)}`;
  const from = summary?.countedFromTimeMs;
  if (summary && from === undefined) return `Counted since ${created}`;
  const drops = `Drops are counted since ${created}, or since the upgrade to 0.3.0 if that was later`;
  return from === undefined ? drops : `${drops}; failed attempts since ${time(from)}`;
}

/** @param {Failures & {createTime: number}} source @param {number} now */
export function failureCard(source, now) {
  const { failureSummary: summary } = source;
  if (droppedBy(source) === 0 && !summary?.failedAttemptNum) return false;
  const unexplained = { reason: "not recorded", msgNum: droppedBy(source) - droppedWithReason(source) };
  const reasons = [...dropsOf(source), unexplained]
    .filter(({ msgNum }) => msgNum > 0)
    .map(({ reason, msgNum }) => h("div", `${dropReason(reason)}: ${counted(msgNum, "message")}`));
  const when = (/** @type {number | undefined} */ ms) => ms !== undefined && moment(ms, now);
  return card(
    "Drops and failures",
    { note: countedSince(source), tools: summary?.dropsAccepted && badge("drops are accepted") },
    facts([
      ["Dropped because of", reasons.length > 0 && reasons],
      ["Last drop", when(lastDrop(source))],
      ["Last failed attempt", when(summary?.lastFailureTimeMs)],
    ]),
  );
}

/**
 * Returns the overview's card of recent drops, the latest first, or false if there are none.
 * @param {Inventory} inventory
 * @param {string[]} except The names whose drops the page already shows as findings.
 * @param {number} now
 */
export function recentDropsCard({ queues, subscriptions }, except, now) {
  const nameOf = (/** @type {Queue | Subscription} */ source) =>
    "subscriptionName" in source ? source.subscriptionName : source.queueName;
  const found = [...queues, ...subscriptions]
    .filter((source) => recentDrop(source, now) > 0 && !except.includes(nameOf(source)))
    .sort((one, other) => recentDrop(other, now) - recentDrop(one, now));
  const items = found.slice(0, listedDropsMax).map((source) => {
    const name = nameOf(source);
    const reasons = dropsOf(source).map(({ reason }) => dropReason(reason)).join(", ");
    const total = `${counted(droppedBy(source), "message")} in total (${reasons})`;
    return h(
      "li",
      h("span", dropBadge(source, now)),
      h("div", link(queueHref(name), name), " ", h("span.muted", total)),
    );
  });
  const note = (items.length < found.length ? `${items.length} of ` : "") + count(found.length);
  return found.length > 0 && card("Drops in the last 24 hours", { note }, h("ul.findings", items));
}
