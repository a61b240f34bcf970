// Actions on topics and subscriptions: create, edit and delete.

import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { bindingRange, hasRoutingKeys, tagRange } from "./message_actions.js";
import { subscriptionParams, topicOf } from "./names.js";
import { contentsOf } from "./queue_actions.js";
import { href, topicHref } from "./router.js";
import {
  changedIn,
  fieldsOf,
  forever,
  noBacklogLimits,
  optionsOf,
  paramsOf,
  rewindDefaults,
  topicDefaults,
  topicSettings,
} from "./settings.js";
import { parseList } from "./values.js";

/** @import { Context, Subscription, TopicDetails } from "./types.js" */

/** @param {Context} context */
export function createTopic(context) {
  const choices = { 1: "Tags", 2: "Routing key" };
  openAction(context, {
    title: "Create topic",
    confirm: "Create",
    fields: [
      {
        name: "name",
        label: "Name",
        required: true,
        hint: "Up to 256 letters, digits, hyphens and underscores",
      },
      {
        name: "filterType",
        label: "Filter by",
        choices,
        value: "1",
        hint: "It cannot be changed later",
      },
      { name: "trace", label: "Trace messages", type: "checkbox" },
    ],
    command: ({ name, filterType, trace }) =>
      command("topic create", [name || "TOPIC"], {
        "--by-routing-key": filterType === "2",
        "--trace": trace === "on" && trace,
      }),
    async run({ name, filterType, trace }) {
      const params = { topicName: name, anyName: true, filterType, trace: trace === "on" };
      await context.api.change("CreateTopic", { ...params, ...topicDefaults });
      location.hash = topicHref(name);
      return `Created ${name}.`;
    },
  });
}

/** @param {Context} context @param {TopicDetails} topic */
export function editTopic(context, topic) {
  const { topicName } = topic;
  openAction(context, {
    title: `Edit ${topicName}`,
    confirm: "Save",
    fields: fieldsOf(topicSettings, topic),
    command: (values) =>
      command("topic set", [topicName], optionsOf(changedIn(topicSettings, topic, values), values)),
    async run(values) {
      const changed = changedIn(topicSettings, topic, values);
      if (changed.length === 0) return "Nothing was changed.";
      const params = paramsOf(changed, topic, values);
      await context.api.change("SetTopicAttributes", { topicName, ...params });
      return `Saved ${topicName}.`;
    },
  });
}

/** @param {Context} context @param {TopicDetails} topic */
export function deleteTopic(context, { topicName }) {
  openAction(context, {
    title: `Delete ${topicName}?`,
    confirm: "Delete",
    isDestructive: true,
    text: "A topic can be deleted once it has no subscriptions. Publishing to it then fails.",
    command: () => command("topic delete", [topicName]),
    async run() {
      await context.api.change("DeleteTopic", { topicName });
      location.hash = href("/");
      return `Deleted ${topicName}.`;
    },
  });
}

function newSecret() {
  const bytes = [...crypto.getRandomValues(new Uint8Array(16))];
  return bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

export const targetRange =
  "Write queue:NAME, https://HOST/PATH or function:URL. " +
  "A URL is in ASCII and has no #, and its port is from 1 to 65535";

/**
 * Reads a target as `cmq subscribe --to` does.
 * @param {string} to
 */
export function targetParams(to) {
  if (/^https?:\/\//i.test(to)) return { protocol: "http", endpoint: to };
  const [, protocol, endpoint] = /^(queue(?=:)|function(?=:)|cmq(?=\+)).(.+)$/s.exec(to) ?? [];
  if (protocol) return { protocol, endpoint };
  throw new Error("Deliver to: write queue:NAME, https://HOST/PATH or function:URL.");
}

/** @param {Context} context @param {TopicDetails} topic */
export function subscribe(context, topic) {
  const { api } = context;
  const { topicName } = topic;
  const filter = hasRoutingKeys(topic)
    ? {
        label: "Binding keys",
        value: "#",
        range: bindingRange,
        hint: "Separated by commas; * matches one word, # any number",
      }
    : { label: "Tags", range: tagRange, hint: "Separated by commas; empty for every message" };
  const [option, parameter] = hasRoutingKeys(topic)
    ? ["--binding-key", "bindingKey"]
    : ["--tag", "filterTag"];
  openAction(context, {
    title: `Subscribe to ${topicName}`,
    confirm: "Subscribe",
    fields: [
      {
        name: "name",
        label: "Name",
        required: true,
        hint: "A letter, then letters, digits, hyphens and underscores",
      },
      {
        name: "to",
        label: "Deliver to",
        parameter: "endpoint",
        range: targetRange,
        hint: "queue:NAME, https://HOST/PATH or function:URL; empty if a consumer receives from it",
      },
      { name: "filter", parameter, ...filter },
    ],
    command: ({ name, to, filter }) =>
      command("subscribe", [topicName, name || "NAME"], {
        "--to": to || undefined,
        [option]: parseList(filter),
      }),
    async run({ name, to, filter }) {
      const params = { topicName, subscriptionName: name, [parameter]: parseList(filter) };
      const target = to ? targetParams(to) : { protocol: "pull" };
      if (target.protocol === "cmq")
        throw new Error("Another cluster needs its key: run the command with --secret-file.");
      // Without a secret, the broker would not sign the function's events.
      const secret = target.protocol === "function" ? newSecret() : undefined;
      const backlog = { msgRetentionSeconds: forever, ...noBacklogLimits };
      const history = to ? {} : rewindDefaults;
      const contentType = target.protocol === "http" ? "application/json" : undefined;
      const settings = { ...backlog, ...history, secret, contentType };
      await api.change("Subscribe", { ...params, ...target, ...settings });
      return `Subscribed ${topicName}.${name}.`;
    },
  });
}

/** @param {Context} context @param {Subscription} subscription */
export function unsubscribe(context, { subscriptionName: name }) {
  const topicName = topicOf(name);
  openAction(context, {
    title: `Delete ${name}?`,
    confirm: "Delete",
    isDestructive: true,
    text: "This also deletes its backlog, and cannot be undone.",
    preview: contentsOf(context, name),
    command: () => command("subscription delete", [name]),
    async run() {
      await context.api.change("Unsubscribe", subscriptionParams(name));
      location.hash = topicHref(topicName);
      return `Deleted ${name}.`;
    },
  });
}
