// The page of a queue: counts, charts, messages, consumers and settings.

import { ownFindings } from "./attention.js";
import { trafficCharts } from "./charts.js";
import { consumerCard, loadConsumers } from "./consumers.js";
import { h } from "./dom.js";
import { dropBadge, failureCard, failureStats } from "./failures.js";
import { count, counted, span } from "./format.js";
import { sendMessage } from "./message_actions.js";
import { MessageList, messageParams } from "./message_list.js";
import {
  deleteQueue,
  editQueue,
  pauseBadge,
  pauseButton,
  purgeQueue,
  resume,
  rewindQueue,
} from "./queue_actions.js";
import { heldBy } from "./rates.js";
import { redriveAll } from "./redrive.js";
import { rewindableStats } from "./rewindable.js";
import { href, queueHref } from "./router.js";
import { deadLetterQueue, describe, queueSettings } from "./settings.js";
import { ticketParams, Tickets } from "./tickets.js";
import { badge, button, card, facts, heading, link, loading, none, stats } from "./widgets.js";

/** @import { Consumers } from "./consumers.js" */
/** @import { Context, QueueDetails, View } from "./types.js" */

const sourcesShownMax = 20;

/** @param {Context} context @param {QueueDetails} queue @param {MessageList} messages */
function actions(context, queue, messages) {
  const { rights } = context;
  const mayManage = rights.may("manage", queue.queueName);
  const hasDeadLetters = queue.deadLetterSource ?? messages.showsDeadLetters();
  const redrives = hasDeadLetters && rights.mayRedrive(queue.queueName);
  return [
    redrives && button("Redrive all", () => redriveAll(context, queue), "primary"),
    rights.may("send", queue.queueName) &&
      button("Send message", () => sendMessage(context, queue), redrives ? undefined : "primary"),
    mayManage && [
      button("Edit", () => editQueue(context, queue)),
      pauseButton(context, queue.queueName, queue.pauseSeconds),
      queue.rewindSeconds > 0 && button("Rewind", () => rewindQueue(context, queue)),
      button("Purge", () => purgeQueue(context, queue), "danger"),
      button("Delete queue", () => deleteQueue(context, queue), "danger"),
    ],
  ];
}

/** @param {Context} context @param {QueueDetails} queue */
const remedies = (context, queue) => ({
  redrive:
    context.rights.mayRedrive(queue.queueName) &&
    button("Redrive them", () => redriveAll(context, queue)),
  ...(context.rights.may("manage", queue.queueName) && {
    set: button("Change settings", () => editQueue(context, queue)),
    resume: button("Resume deliveries", () => resume(context, queue.queueName)),
  }),
});

/** @param {QueueDetails} queue @param {number} now */
function counts(queue, now) {
  return stats([
    ["Ready", count(queue.activeMsgNum)],
    ["In flight", count(queue.inactiveMsgNum)],
    [
      "Delayed",
      count(queue.delayMsgNum),
      Boolean(queue.retryMsgNum) && `${count(queue.retryMsgNum ?? 0)} for a retry`,
    ],
    ...rewindableStats(queue, now),
    ["Oldest message", heldBy(queue) > 0 ? span(now / 1000 - queue.minMsgTime) : none],
    ["Total sent", count(queue.sentMsgNum ?? 0)],
    ...failureStats(queue),
  ]);
}

/** @param {QueueDetails} queue */
function settings(queue) {
  const target = deadLetterQueue.read(queue);
  const sources = queue.deadLetterSource ?? [];
  const sourceLinks = sources
    .slice(0, sourcesShownMax)
    .map(({ queueName }, at) => [at > 0 && ", ", link(queueHref(queueName), queueName)]);
  const more =
    sources.length > sourcesShownMax &&
    ` and ${counted(sources.length - sourcesShownMax, "other")}`;
  return card(
    "Settings",
    {},
    facts([
      ...describe(
        queueSettings.filter((setting) => setting !== deadLetterQueue),
        queue,
      ),
      [deadLetterQueue.label, target && link(queueHref(target), target)],
      ["Takes dead letters from", sources.length > 0 && [sourceLinks, more]],
    ]),
  );
}

/** @param {Context} context @param {string} queueName @returns {View} */
export function queueView(context, queueName) {
  const { api, rates } = context;
  const messages = new MessageList(context);
  const findings = ownFindings(context, "queue", queueName);
  const tickets = new Tickets();
  /** @type {QueueDetails | undefined} */
  let queue;
  /** @type {Consumers | undefined} */
  let consumers;
  return {
    title: queueName,
    loadsOn: [...messageParams, ...ticketParams],
    invalidate: () => [messages, tickets].forEach((part) => part.invalidate()),
    async load(signal) {
      findings.request(signal);
      queue = /** @type {QueueDetails} */ (
        await api.read("GetQueueAttributes", { queueName, anyRange: true }, signal)
      );
      rates.addQueue(queue);
      await rates.recall("queue", queue.queueName, signal);
      consumers = await loadConsumers(context, queueName, signal);
      await messages.load(queue, signal);
      await tickets.load(context, queue, signal);
    },
    draw() {
      if (!queue) return [heading({ kind: "Queue", title: queueName }), loading];
      const traits = [
        queue.maxInFlight ? `up to ${count(queue.maxInFlight)} in flight` : undefined,
        queue.maxMsgPerHour ? `up to ${count(queue.maxMsgPerHour)} an hour` : undefined,
        queue.maxBurst ? `bursts of ${count(queue.maxBurst)}` : undefined,
        queue.fifo && "FIFO",
        queue.priorities && "priorities",
        queue.fair && "fair",
        queue.deadLetterSource && "dead letters",
      ];
      return [
        heading({
          kind: ["Queue · ", link(href("/flow", { name: queue.queueName }), "show in the flow")],
          title: queue.queueName,
          badges: h(
            "span",
            traits.map((trait) => trait && [badge(trait), " "]),
            pauseBadge(queue.pauseSeconds),
            dropBadge(queue, api.now()),
          ),
          actions: actions(context, queue, messages),
        }),
        findings.draw(remedies(context, queue)),
        counts(queue, api.now()),
        failureCard(queue, api.now()),
        trafficCharts(rates.points("queue", queue.queueName)),
        tickets.draw(context, queue.queueName),
        messages.draw(queue),
        consumers && consumerCard(consumers, api.now()),
        settings(queue),
      ];
    },
  };
}
