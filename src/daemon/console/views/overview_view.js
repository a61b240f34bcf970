// The overview: what needs attention, then all queues, topics and subscriptions.

import {
  attentionCard,
  diagnose,
  findingBadges,
  namesWithShownDrops,
  statusBadges,
} from "./attention.js";
import { sparkline, trafficCharts } from "./charts.js";
import { h } from "./dom.js";
import { dropBadge, droppedBy, recentDrop, recentDropsCard } from "./failures.js";
import { count, span } from "./format.js";
import { listedMax, loadInventory } from "./inventory.js";
import { contains, topicOf } from "./names.js";
import { createQueue } from "./queue_actions.js";
import { heldBy } from "./rates.js";
import { param, queueHref, topicHref } from "./router.js";
import { subscriptionColumns } from "./subscriptions.js";
import { pagedTable } from "./table.js";
import { createTopic } from "./topic_actions.js";
import {
  badge,
  button,
  card,
  empty,
  heading,
  link,
  loading,
  none,
  number,
  paramInput,
  speed,
} from "./widgets.js";

/** @import { Diagnosis } from "./attention.js" */
/** @import { Child } from "./dom.js" */
/** @import { Inventory } from "./inventory.js" */
/** @import { Column } from "./table.js" */
/** @import { Context, Failures, Queue, Topic, View } from "./types.js" */
/** @typedef {(type: string, name: string, row: Failures & {failure?: string}) => Child} BadgesOf */

/**
 * @template Row
 * @param {string} title
 * @param {(row: Row) => number} of
 * @param {string} [also]
 * @returns {Column<Row>}
 */
const counter = (title, of, also = "") => ({
  title,
  class: `number ${also}`,
  sortBy: of,
  cell: (row) => number(of(row)),
});

/** @param {Context} context @returns {Column<Queue>[]} */
function queueColumns({ api, rates }) {
  const points = (/** @type {Queue} */ queue) => rates.points("queue", queue.queueName);
  const age = (/** @type {Queue} */ queue) =>
    heldBy(queue) > 0 ? api.now() / 1000 - queue.minMsgTime : -Infinity;
  /** @param {string} title @param {"in" | "out"} of @returns {Column<Queue>} */
  const traffic = (title, of) => ({
    title,
    class: "number wide",
    sortBy: (queue) => points(queue).at(-1)?.[of] ?? 0,
    cell: (queue) => speed(points(queue).at(-1)?.[of]),
  });
  return [
    {
      title: "Queue",
      class: "name",
      sortBy: (queue) => queue.queueName,
      cell: ({ queueName, takesDeadLetters, paused, failureSummary, dropList }) => [
        link(queueHref(queueName), queueName),
        paused && [" ", badge("paused", "warning")],
        takesDeadLetters && [" ", h("span.wide", badge("dead letters"))],
        dropBadge({ failureSummary, dropList }, api.now()),
      ],
    },
    counter("Ready", (queue) => queue.activeMsgNum),
    counter("In flight", (queue) => queue.inactiveMsgNum),
    counter("Delayed", (queue) => queue.delayMsgNum, "wide"),
    counter("Dropped", droppedBy, "wide"),
    {
      ...counter("Consumers (last 5 min)", (queue) => queue.consumerNum ?? -1, "wide"),
      cell: ({ consumerNum }) => (consumerNum === undefined ? none : number(consumerNum)),
    },
    {
      title: "Oldest",
      class: "number",
      sortBy: (queue) => Math.max(age(queue), -1),
      cell: (queue) => (heldBy(queue) > 0 ? span(age(queue)) : none),
    },
    traffic("In", "in"),
    traffic("Out", "out"),
    {
      title: "Throughput",
      class: "spark wide",
      cell: (queue) => sparkline(points(queue), ["in", "out"]),
    },
  ];
}

/** @param {Context} context @param {Inventory} inventory @returns {Column<Topic>[]} */
function topicColumns({ rates }, { subscriptions }) {
  /** @type {Map<string, number>} */
  const backlogs = new Map();
  for (const { subscriptionName, msgCount } of subscriptions) {
    const topic = topicOf(subscriptionName);
    backlogs.set(topic, (backlogs.get(topic) ?? 0) + msgCount);
  }
  const points = (/** @type {Topic} */ topic) => rates.points("topic", topic.topicName);
  return [
    {
      title: "Topic",
      class: "name",
      sortBy: (topic) => topic.topicName,
      cell: ({ topicName }) => link(topicHref(topicName), topicName),
    },
    counter("Subscriptions", (topic) => topic.subscriptionCount ?? 0),
    counter("Backlog", (topic) => backlogs.get(topic.topicName) ?? 0),
    counter("Published", (topic) => topic.sentMsgNum ?? 0, "wide"),
    {
      title: "In",
      class: "number wide",
      sortBy: (topic) => points(topic).at(-1)?.in ?? 0,
      cell: (topic) => speed(points(topic).at(-1)?.in),
    },
    { title: "Throughput", class: "spark wide", cell: (topic) => sparkline(points(topic), ["in"]) },
  ];
}

/**
 * @template {object} Row
 * @param {string} title
 * @param {(Column<Row> | false)[]} columns
 * @param {Row[]} rows
 * @param {(row: Row) => string} nameOf
 * @param {BadgesOf} badgesOf
 */
function listCard(title, columns, rows, nameOf, badgesOf) {
  const [first, ...others] = columns.filter((column) => column !== false);
  const type = first.title.toLowerCase();
  const cell = (/** @type {Row} */ row) => [first.cell(row), badgesOf(type, nameOf(row), row)];
  const marked = [{ ...first, cell }, ...others];
  const found = rows.filter((row) => contains(nameOf(row), param("search").trim()));
  const note =
    found.length < rows.length
      ? `${count(found.length)} of ${count(rows.length)}`
      : count(rows.length);
  return found.length > 0 && card(title, { note }, pagedTable(title, marked, found, nameOf));
}

/** @param {Context} context @param {Inventory} inventory @param {BadgesOf} badgesOf */
function lists(context, inventory, badgesOf) {
  const { queues, topics, subscriptions } = inventory;
  const cards = [
    listCard("Queues", queueColumns(context), queues, (queue) => queue.queueName, badgesOf),
    !param("search") && queues.length > 0 && trafficCharts(context.rates.points("queue", "")),
    listCard("Topics", topicColumns(context, inventory), topics, (t) => t.topicName, badgesOf),
    listCard(
      "Subscriptions",
      subscriptionColumns(context),
      subscriptions,
      (each) => each.subscriptionName,
      badgesOf,
    ),
  ];
  if (cards.some(Boolean)) return cards;
  if (param("search"))
    return h(
      "div.card",
      empty("Nothing has such a name", "The search looks at queues, topics and subscriptions."),
    );
  if (!context.rights.maySome("manage"))
    return h(
      "div.card",
      empty("No queues or topics to show", "This key sees only the names that it has a grant for."),
    );
  return h(
    "div.card",
    empty(
      "No queues or topics yet",
      "Create one here, or in a terminal:",
      "cmq queue create orders\ncmq send orders hello",
    ),
  );
}

/** @param {Context} context @returns {View} */
export function overviewView(context) {
  const { rights, rates } = context;
  /** @type {Inventory | undefined} */
  let inventory;
  /** @type {Diagnosis | undefined} */
  let diagnosis;
  let isTooLarge = false; // If so, the broker does the search.
  /** @type {string[]} */
  let shownNames = [];
  /** @type {BadgesOf} */
  const badgesOf = (type, name, row) => {
    shownNames.push(name);
    const shownByRow = [
      "paused",
      recentDrop(row, context.api.now()) > 0 && "messages-dropped",
      Boolean(row.failure) && "subscription-fails",
    ];
    return diagnosis && findingBadges(context, diagnosis, type, name, shownByRow);
  };
  const resets = ["queues-page", "topics-page", "subscriptions-page"];
  return {
    title: "Overview",
    get loadsOn() {
      return isTooLarge ? ["search"] : [];
    },
    async load(signal) {
      // This comes first, as it explains why the lists fail when a shard is down.
      diagnosis = await diagnose(context, signal, shownNames);
      if (diagnosis.unchecked.length > 0) context.redraw(); // The lists may take long to fail.
      inventory = await loadInventory(
        context,
        signal,
        (isTooLarge && param("search").trim()) || undefined,
      );
      isTooLarge ||= inventory.isPartial;
      await rates.recall("queue", "", signal);
      await rates.recall("topic", "", signal);
    },
    draw() {
      shownNames = [];
      const isSearching = param("search") !== "";
      const actions = [
        paramInput("search", "Search", { resets, placeholder: "Search names" }),
        rights.maySome("manage") && [
          button("Create queue", () => createQueue(context), "primary"),
          button("Create topic", () => createTopic(context)),
        ],
      ];
      const named = diagnosis ? namesWithShownDrops(context, diagnosis) : [];
      const drops = inventory && recentDropsCard(inventory, named, context.api.now());
      const isFailing = inventory?.subscriptions.some((each) => each.failure && !each.paused);
      const troubles = [
        ...(drops ? ["Messages were dropped"] : []),
        ...(isFailing ? ["A delivery failed"] : []),
      ];
      const badges = diagnosis && inventory && statusBadges(context, diagnosis, troubles);
      return [
        heading({ title: "Overview", badges, actions }),
        !isSearching && diagnosis && attentionCard(context, diagnosis),
        !isSearching && drops,
        inventory?.isPartial &&
          h(
            "p.note",
            `Only the first ${count(listedMax)} of each kind are listed. Search to find others.`,
          ),
        inventory ? h("div.view.dense", lists(context, inventory, badgesOf)) : loading,
      ];
    },
  };
}
