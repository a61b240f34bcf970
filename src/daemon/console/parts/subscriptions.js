// How subscriptions are shown, in the overview and on the page of their topic.

import { h } from "./dom.js";
import { dropBadge } from "./failures.js";
import { queueHref } from "./router.js";
import { badge, link, none, number, speed } from "./widgets.js";

/** @import { Column } from "./table.js" */
/** @import { Context, Subscription } from "./types.js" */

/** What a subscription delivers to. */
export const targetKinds = {
  pull: "consumers",
  queue: "queue",
  http: "webhook",
  function: "function",
  cmq: "other cluster",
};

/** @param {string} protocol */
export const isPushed = (protocol) => protocol !== "pull" && protocol !== "queue";

/**
 * A URL is never a link: opening it would call somebody's webhook.
 * @param {Subscription} subscription
 */
export function target({ protocol, endpoint }) {
  if (protocol === "pull") return h("span.muted", "consumers receive from it");
  const name = protocol === "queue" ? link(queueHref(endpoint), endpoint) : endpoint;
  return [h("span.muted", targetKinds[protocol]), " ", h("span", { title: endpoint }, name)];
}

/** @param {Subscription} subscription */
export function filter({
  filterTag = [],
  bindingKey = [],
  filterPolicy,
  hasFilterPolicy = Boolean(filterPolicy),
}) {
  const words = [...filterTag, ...bindingKey].map((word) => [badge(word), " "]);
  if (words.length === 0 && !hasFilterPolicy) return h("span.muted", "every message");
  return [words, hasFilterPolicy && badge("filter policy", "info")];
}

/**
 * Nothing is tried during a pause, so the error is no alarm then.
 * @param {Subscription} subscription
 */
export function lastError({ failure, snsConfirmation, paused, pauseSeconds }) {
  if (snsConfirmation === "pending") return badge("awaits confirmation", "warning");
  if (snsConfirmation === "unsubscribed") return badge("unsubscribed", "warning");
  const tone = paused || pauseSeconds ? "muted" : "problem";
  return failure && h("span", { class: tone, title: failure }, failure);
}

/**
 * @param {Context} context
 * @param {string} [topic] If all are of this topic; the table then has room for more.
 * @returns {(Column<Subscription> | false)[]}
 */
export function subscriptionColumns({ api, rates }, topic) {
  const isOneTopic = topic !== undefined;
  /** @param {string} title @param {(row: Subscription) => number} of @param {string} [also] */
  const counter = (title, of, also = "wide") => ({
    title,
    class: `number ${also}`,
    sortBy: of,
    cell: (/** @type {Subscription} */ row) => number(of(row)),
  });
  const points = (/** @type {Subscription} */ row) =>
    rates.points("subscription", row.subscriptionName);
  return [
    {
      title: "Subscription",
      class: "name",
      sortBy: (row) => row.subscriptionName,
      cell: ({ subscriptionName: name, paused, pauseSeconds, failureSummary }) => [
        link(queueHref(name), name.slice(isOneTopic ? topic.length + 1 : 0)),
        Boolean(paused || pauseSeconds) && [" ", badge("paused", "warning")],
        dropBadge({ failureSummary }, api.now()),
      ],
    },
    { title: "Delivers to", class: "wide clipped", cell: target },
    isOneTopic && { title: "Filter", class: "wide wraps", cell: filter },
    counter("Backlog", (row) => row.msgCount, ""),
    counter("Delivered", (row) => row.deliveredMsgNum),
    counter("Dead letters", (row) => row.deadLetterMsgNum),
    counter("Dropped", (row) => row.droppedMsgNum),
    {
      title: "Out",
      class: "number wide",
      sortBy: (row) => points(row).at(-1)?.out ?? 0,
      cell: (row) => speed(points(row).at(-1)?.out),
    },
    { title: "Last error", class: "clipped", cell: (row) => lastError(row) || none },
  ];
}
