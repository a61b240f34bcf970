// The page of a topic: its subscriptions, and a way to see who would get a message.

import { ownFindings } from "./attention.js";
import { chart } from "./charts.js";
import { command } from "./command.js";
import { h, valueOf } from "./dom.js";
import { ApiError, explain } from "./errors.js";
import { count, counted } from "./format.js";
import { loadSubscriptions } from "./inventory.js";
import {
  attributeParams,
  hasRoutingKeys,
  publishMessage,
  routeOptions,
  routeParams,
} from "./message_actions.js";
import { sleep } from "./polling.js";
import { href, param, queueHref, replaceParams } from "./router.js";
import { describe, topicSettings } from "./settings.js";
import { subscriptionColumns } from "./subscriptions.js";
import { pagedTable } from "./table.js";
import { deleteTopic, editTopic, subscribe } from "./topic_actions.js";
import {
  badge,
  button,
  card,
  commandLine,
  empty,
  facts,
  heading,
  link,
  loading,
} from "./widgets.js";

/** @import { Context, Subscription, TopicDetails, View } from "./types.js" */

/**
 * @typedef {object} Loaded
 * @property {TopicDetails} topic
 * @property {Subscription[]} subscriptions
 * @property {string[] | string} receivers
 */

const trialParams = ["try", "attributes", "body"];
const typingPauseMs = 200;
const receiversShownMax = 50;

const trialAttributes = () => param("attributes").split(/\s+/).filter(Boolean);

/**
 * Asks the broker who would get the message that the URL describes.
 * @param {Context} context
 * @param {TopicDetails} topic
 * @param {AbortSignal} signal
 * @returns {Promise<string[] | string>} The names of the subscriptions, or why there is no answer.
 */
async function match({ api }, topic, signal) {
  const route = param("try").trim();
  if (hasRoutingKeys(topic) && !route) return "Type a routing key to see who would get it.";
  let attributes;
  try {
    attributes = attributeParams(trialAttributes().join("\n"));
  } catch (error) {
    return explain(error);
  }
  try {
    /** @type {{subscriptionList: Subscription[]}} */
    const { subscriptionList } = await api.read(
      "MatchSubscriptions",
      {
        topicName: topic.topicName,
        msgBody: param("body") || undefined,
        ...routeParams(topic, route),
        ...attributes,
      },
      signal,
    );
    return subscriptionList.map((subscription) => subscription.subscriptionName);
  } catch (error) {
    // The input is bad. The rest of the page works all the same.
    if (error instanceof ApiError && error.code === 4000) return error.message;
    throw error;
  }
}

/**
 * @param {string} name Of the URL's parameter.
 * @param {string} label
 * @param {string} placeholder
 */
function trialField(name, label, placeholder) {
  const oninput = (/** @type {Event} */ event) => replaceParams({ [name]: valueOf(event) });
  const props = {
    type: "text",
    value: param(name),
    placeholder,
    maxlength: 2000,
    spellcheck: "false",
    oninput,
  };
  return h("label.field", h("span", label), h("input", props));
}

/** @param {string} topicName @param {string[] | string} receivers @param {number} total */
function trialResult(topicName, receivers, total) {
  if (typeof receivers === "string") return h("span.muted", receivers);
  if (receivers.length === 0) return "Nobody would get it, so the broker would refuse it.";
  const names = receivers
    .slice(0, receiversShownMax)
    .map((name, at) => [at > 0 && ", ", link(queueHref(`${topicName}.${name}`), name)]);
  const more = receivers.length > receiversShownMax && " and more";
  return [
    h("strong", `${count(receivers.length)} of ${counted(total, "subscription")}`),
    " would get it: ",
    names,
    more,
  ];
}

/**
 * @param {TopicDetails} topic
 * @param {Subscription[]} subscriptions
 * @param {string[] | string} receivers
 */
function trial(topic, subscriptions, receivers) {
  const options = { ...routeOptions(topic, param("try").trim()), "--attribute": trialAttributes() };
  const hasPolicies = subscriptions.some((subscription) => subscription.hasFilterPolicy);
  return card(
    "Who would get it?",
    { note: "A dry run" },
    h(
      "div.trial",
      h(
        "div.trial-fields",
        hasRoutingKeys(topic)
          ? trialField("try", "Try a routing key", "orders.eu.paid")
          : trialField("try", "Try tags", "Separated by commas"),
        hasPolicies && [
          trialField("attributes", "With attributes", "NAME=VALUE NAME=VALUE"),
          trialField("body", "With body", "{}"),
        ],
      ),
      h(
        "p",
        { "aria-live": "polite" },
        trialResult(topic.topicName, receivers, subscriptions.length),
      ),
      commandLine(
        command("topic match", [topic.topicName, param("body")].filter(Boolean), options),
      ),
    ),
  );
}

/** @param {Context} context @param {TopicDetails} topic */
function actions(context, topic) {
  const { rights } = context;
  const may = (/** @type {"send" | "receive" | "manage"} */ verb) =>
    rights.may(verb, topic.topicName);
  return [
    may("send") &&
      button("Publish message", () => publishMessage(context, topic, param("try")), "primary"),
    may("receive") && rights.mayLink && button("Subscribe", () => subscribe(context, topic)),
    may("manage") && button("Edit", () => editTopic(context, topic)),
    may("manage") && button("Delete topic", () => deleteTopic(context, topic), "danger"),
  ];
}

/** @param {Context} context @param {TopicDetails} topic @param {Subscription[]} subscriptions */
function subscriptionCard(context, topic, subscriptions) {
  const { topicName } = topic;
  const example = command("subscribe", [topicName, "NAME"], {
    "--to": "queue:QUEUE",
    "--binding-key": hasRoutingKeys(topic) && "#",
  });
  return card(
    "Subscriptions",
    { note: count(subscriptions.length) },
    subscriptions.length === 0
      ? empty(
          "Nobody subscribes to this topic",
          "The broker refuses messages until there is a subscription:",
          example,
        )
      : pagedTable(
          "Subscriptions",
          subscriptionColumns(context, topicName),
          subscriptions,
          (each) => each.subscriptionName,
        ),
  );
}

/** @param {Context} context @param {string} topicName @returns {View} */
export function topicView(context, topicName) {
  const { api, rates } = context;
  /** @type {Loaded | undefined} */
  let loaded;
  const findings = ownFindings(context, "topic", topicName);
  return {
    title: topicName,
    loadsOn: trialParams,
    async load(signal) {
      if (loaded) await sleep(typingPauseMs, signal);
      findings.request(signal);
      /** @type {TopicDetails} */
      const topic = await api.read("GetTopicAttributes", { topicName }, signal);
      rates.addTopic(topic);
      await rates.recall("topic", topic.topicName, signal);
      const subscriptions = await loadSubscriptions(context, topic.topicName, signal);
      loaded = {
        topic,
        subscriptions,
        receivers: subscriptions.length > 0 ? await match(context, topic, signal) : [],
      };
    },
    draw() {
      if (!loaded) return [heading({ kind: "Topic", title: topicName }), loading];
      const { topic, subscriptions, receivers } = loaded;
      const set = button("Change settings", () => editTopic(context, topic));
      return [
        heading({
          kind: ["Topic · ", link(href("/flow", { name: topic.topicName }), "show in the flow")],
          title: topic.topicName,
          badges: badge(hasRoutingKeys(topic) ? "by routing key" : "by tags"),
          actions: actions(context, topic),
        }),
        findings.draw(context.rights.may("manage", topicName) ? { set } : {}),
        subscriptionCard(context, topic, subscriptions),
        h(
          "div.columns",
          subscriptions.length > 0 && trial(topic, subscriptions, receivers),
          chart("Throughput", rates.points("topic", topic.topicName), [{ label: "In", of: "in" }]),
        ),
        card("Settings", {}, facts(describe(topicSettings, topic))),
      ];
    },
  };
}
