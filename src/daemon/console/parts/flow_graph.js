// The graph of where messages can go, and the part of it that is near one name.

import { recentDrop } from "./failures.js";
import { counted, rate } from "./format.js";
import { topicOf } from "./names.js";
import { heldBy } from "./rates.js";
import { href, queueHref, topicHref } from "./router.js";
import { recurrence } from "./schedule_view.js";
import { targetKinds } from "./subscriptions.js";

/** @import { Inventory } from "./inventory.js" */
/** @import { Rates } from "./rates.js" */
/** @import { Schedule, Subscription } from "./types.js" */

/**
 * @typedef {object} Box
 * @property {"topic" | "subscription" | "queue" | "endpoint" | "schedule"} kind
 * @property {string} name
 * @property {string} label The name as the diagram shows it.
 * @property {string} note
 * @property {string} [href]
 * @property {"bad" | "warning"} [tone]
 * @property {Arrow[]} incoming
 * @property {Arrow[]} outgoing
 */

/** @typedef {{from: Box, to: Box, rate?: number, isDeadLetter?: boolean}} Arrow */

class Graph {
  /** @type {Map<string, Box>} */
  boxes = new Map();

  /** @param {Omit<Box, "incoming" | "outgoing" | "label"> & {label?: string}} box */
  add(box) {
    const added = { label: box.name, ...box, incoming: [], outgoing: [] };
    this.boxes.set(`${box.kind} ${box.name.toLowerCase()}`, added);
    return added;
  }

  /**
   * A link may name what is deleted, or hidden from this key.
   * @param {Box["kind"]} kind
   * @param {string} name
   */
  find(kind, name) {
    return (
      this.boxes.get(`${kind} ${name.toLowerCase()}`) ??
      this.add({ kind, name, note: `${kind} · not listed` })
    );
  }
}

/** @param {Arrow} arrow */
function connect(arrow) {
  arrow.from.outgoing.push(arrow);
  arrow.to.incoming.push(arrow);
}

/** @param {Graph} graph @param {Subscription} subscription @param {Rates} rates */
function addSubscription(graph, subscription, rates) {
  const { subscriptionName: name, protocol, endpoint, failure, deadLetterQueueName } = subscription;
  const [topic, latest] = [topicOf(name), rates.latest("subscription", name)];
  const from = graph.add({
    kind: "subscription",
    name,
    label: name.slice(topic.length + 1),
    note: `${failure ? "failing" : "subscription"} · ${counted(subscription.msgCount, "message")}`,
    href: queueHref(name),
    tone: failure ? "bad" : undefined,
  });
  connect({ from: graph.find("topic", topic), to: from, rate: latest?.in });
  const [, label = endpoint, path = ""] = /^\w+:\/\/([^/?]+)(.*)$/s.exec(endpoint) ?? [];
  const note = targetKinds[protocol] + (path.length > 1 ? ` · ${path}` : "");
  if (protocol === "queue") connect({ from, to: graph.find("queue", endpoint), rate: latest?.out });
  else if (protocol !== "pull")
    connect({
      from,
      to: graph.add({ kind: "endpoint", name, label, note }),
      rate: latest?.out,
    });
  if (deadLetterQueueName)
    connect({
      from,
      to: graph.find("queue", deadLetterQueueName),
      rate: latest?.dead,
      isDeadLetter: true,
    });
}

/** @param {Graph} graph @param {Schedule} schedule */
function addSchedule(graph, schedule) {
  const from = graph.add({
    kind: "schedule",
    name: schedule.scheduleName,
    note: `${schedule.failure ? "failing" : "schedule"} · ${recurrence(schedule)}`,
    href: href("/schedules"),
    tone: schedule.failure ? "bad" : undefined,
  });
  connect({ from, to: graph.find("queue", schedule.queueName) });
}

/**
 * @param {Inventory} inventory
 * @param {Schedule[]} schedules
 * @param {Rates} rates
 * @param {number} now
 */
export function flowGraph({ queues, topics, subscriptions }, schedules, rates, now) {
  const graph = new Graph();
  for (const { topicName: name, subscriptionCount = 0 } of topics)
    graph.add({
      kind: "topic",
      name,
      note: `topic · ${counted(subscriptionCount, "subscription")}`,
      href: topicHref(name),
    });
  for (const queue of queues) {
    const note = `queue · ${counted(heldBy(queue), "message")}`;
    graph.add({ kind: "queue", name: queue.queueName, note, href: queueHref(queue.queueName) });
  }
  for (const subscription of subscriptions) addSubscription(graph, subscription, rates);
  for (const schedule of schedules) addSchedule(graph, schedule);
  for (const { queueName, deadLetterQueueName: target } of queues)
    if (target)
      connect({
        from: graph.find("queue", queueName),
        to: graph.find("queue", target),
        isDeadLetter: true,
      });
  for (const queue of queues) {
    const box = graph.find("queue", queue.queueName);
    if (!box.incoming.some((arrow) => arrow.isDeadLetter)) continue;
    box.note = counted(heldBy(queue), "dead letter");
    if (heldBy(queue) > 0) box.tone = "warning";
    inferRates(box, rates.latest("queue", queue.queueName)?.in);
  }
  for (const source of [...queues, ...subscriptions]) {
    const box =
      "subscriptionName" in source
        ? graph.find("subscription", source.subscriptionName)
        : graph.find("queue", source.queueName);
    const hasDrops = recentDrop(source, now) > 0;
    if (hasDrops) box.note = box.note.replace(/^(queue|subscription)\b/, "had drops");
    if (source.paused) box.note = box.note.replace(/^(\w+ · )?/, "paused · ");
    if (hasDrops || source.paused) box.tone = hasDrops ? "bad" : "warning";
  }
  return [...graph.boxes.values()];
}

/**
 * A queue does not count the dead letters that leave it, so their rate comes from the target: what
 * arrives there, less what the other arrows bring. With several such sources only zero is certain.
 * @param {Box} target
 * @param {number | undefined} arriving
 */
function inferRates(target, arriving) {
  if (arriving === undefined) return;
  const unknown = target.incoming.filter((arrow) => arrow.from.kind === "queue");
  const rest = Math.max(
    target.incoming.reduce((left, arrow) => left - (arrow.rate ?? 0), arriving),
    0,
  );
  if (unknown.length === 1 || rest === 0) for (const arrow of unknown) arrow.rate = rest;
  else if (unknown.length > 1) target.note += ` · +${rate(arriving)}`;
}

/**
 * Returns `centers`, what feeds them and what they feed, the nearest first.
 * @param {Box[]} centers
 * @param {number} most
 */
export function neighborhood(centers, most) {
  const found = new Set(centers);
  const steps = centers.flatMap((box) => [
    { box, isDown: true },
    { box, isDown: false },
  ]);
  for (const { box, isDown } of steps) {
    for (const arrow of isDown ? box.outgoing : box.incoming) {
      const next = isDown ? arrow.to : arrow.from;
      if (found.has(next)) continue;
      if (found.size === most) return { boxes: [...found], isCut: true };
      found.add(next);
      steps.push({ box: next, isDown });
    }
  }
  return { boxes: [...found], isCut: false };
}
