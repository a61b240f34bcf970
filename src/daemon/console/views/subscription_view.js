// The page of a subscription: its deliveries, its last error, and the messages of its backlog.

import { ownFindings } from "./attention.js";
import { trafficCharts } from "./charts.js";
import { consumerCard, loadConsumers } from "./consumers.js";
import { h } from "./dom.js";
import { dropBadge, failureCard, failureStats } from "./failures.js";
import { count, relative, span } from "./format.js";
import { MessageList, messageParams } from "./message_list.js";
import { pauseBadge, pauseButton, purgeQueue, resume, rewindQueue } from "./queue_actions.js";
import { heldBy } from "./rates.js";
import { redriveSubscription } from "./redrive.js";
import { rewindableStats } from "./rewindable.js";
import { queueHref, topicHref } from "./router.js";
import { describe, subscriptionSettings } from "./settings.js";
import { editSubscription, retryNow, testSubscription } from "./subscription_actions.js";
import { filter, isPushed, lastError, target } from "./subscriptions.js";
import { unsubscribe } from "./topic_actions.js";
import { button, card, facts, heading, link, loading, none, stats } from "./widgets.js";

/** @import { Consumers } from "./consumers.js" */
/** @import { Context, QueueDetails, Subscription, View } from "./types.js" */

/** @param {Subscription} subscription @param {number} now */
function delivery(subscription, now) {
  const { deadLetterQueueName: dead, filterPolicy } = subscription;
  const failingSince = !subscription.pauseSeconds && subscription.failingSince;
  const nextAttemptTime = !subscription.pauseSeconds && subscription.nextAttemptTime;
  return card(
    "Delivery",
    {},
    facts([
      ["Delivers to", target(subscription)],
      ["Filter", filter(subscription)],
      ["Filter policy", filterPolicy && h("code", filterPolicy)],
      ["Dead-letter queue", dead && link(queueHref(dead), dead)],
      ["Last error", lastError(subscription)],
      ["Failing for", failingSince ? span(now / 1000 - failingSince) : ""],
      ["Next attempt", nextAttemptTime ? relative(nextAttemptTime * 1000, now) : ""],
    ]),
  );
}

/** @param {Context} context @param {Subscription} subscription @param {QueueDetails} backlog */
function actions(context, subscription, backlog) {
  const { rights } = context;
  const { subscriptionName: name, deadLetterQueueName: dead, protocol } = subscription;
  const mayManage = rights.may("manage", name);
  return [
    mayManage &&
      isPushed(protocol) &&
      button("Test", () => testSubscription(context, subscription), "primary"),
    mayManage && button("Edit", () => editSubscription(context, subscription)),
    (isPushed(protocol) || backlog.delayMsgNum > 0) &&
      !subscription.pauseSeconds &&
      rights.may("receive", name) &&
      button("Retry now", () => retryNow(context, subscription)),
    dead &&
      rights.mayRedrive(dead) &&
      button("Redrive dead letters", () => redriveSubscription(context, name, dead)),
    mayManage && [
      pauseButton(context, name, subscription.pauseSeconds),
      backlog.rewindSeconds > 0 && button("Rewind", () => rewindQueue(context, backlog)),
      button("Purge", () => purgeQueue(context, backlog), "danger"),
    ],
    rights.mayUnsubscribe(subscription) &&
      button("Delete subscription", () => unsubscribe(context, subscription), "danger"),
  ];
}

/** @param {Context} context @param {Subscription} subscription */
const remedies = (context, subscription) => ({
  set: button("Change settings", () => editSubscription(context, subscription)),
  test: button("Test the endpoint", () => testSubscription(context, subscription)),
  resume: button("Resume deliveries", () => resume(context, subscription.subscriptionName)),
});

/** @param {Context} context @param {{topic: string, name: string}} names @returns {View} */
export function subscriptionView(context, { topic, name }) {
  const { api, rates } = context;
  const title = `${topic}.${name}`;
  const kind = ["Subscription of ", link(topicHref(topic), topic)];
  const messages = new MessageList(context);
  const findings = ownFindings(context, "subscription", title);
  /** @type {{subscription: Subscription, backlog: QueueDetails} | undefined} */
  let loaded;
  /** @type {Consumers | undefined} */
  let consumers;
  return {
    title,
    loadsOn: messageParams,
    invalidate: () => messages.invalidate(),
    async load(signal) {
      findings.request(signal);
      const names = { topicName: topic, subscriptionName: name };
      const attributes = await api.read("GetSubscriptionAttributes", names, signal);
      const backlog = await api.read("GetQueueAttributes", { queueName: title }, signal);
      loaded = {
        subscription: { ...attributes, subscriptionName: title },
        backlog: { ...backlog, queueName: title },
      };
      rates.addSubscription(loaded.subscription);
      await rates.recall("subscription", title, signal);
      consumers =
        attributes.protocol === "pull" ? await loadConsumers(context, title, signal) : undefined;
      await messages.load(loaded.backlog, signal);
    },
    draw() {
      if (!loaded) return [heading({ kind, title }), loading];
      const { subscription, backlog } = loaded;
      const badges = h(
        "span",
        pauseBadge(subscription.pauseSeconds),
        dropBadge(subscription, api.now()),
      );
      const settings = describe(subscriptionSettings(subscription.protocol), subscription);
      return [
        heading({ kind, title, badges, actions: actions(context, subscription, backlog) }),
        findings.draw(context.rights.may("manage", title) ? remedies(context, subscription) : {}),
        stats([
          ["Backlog", count(subscription.msgCount)],
          [
            "Oldest message",
            heldBy(backlog) > 0 ? span(api.now() / 1000 - backlog.minMsgTime) : none,
          ],
          ["Delivered", count(subscription.deliveredMsgNum)],
          ["Dead letters", count(subscription.deadLetterMsgNum)],
          ...(subscription.protocol === "pull" ? rewindableStats(backlog, api.now()) : []),
          ...failureStats(subscription),
        ]),
        failureCard({ ...subscription, createTime: backlog.createTime }, api.now()),
        delivery(subscription, api.now()),
        trafficCharts(rates.points("subscription", title)),
        messages.draw(backlog),
        consumers && consumerCard(consumers, api.now()),
        card("Settings", {}, facts(settings)),
      ];
    },
  };
}
