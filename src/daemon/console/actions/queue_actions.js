// Actions on a whole queue: create, edit, pause, purge, rewind and delete.

import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { h } from "./dom.js";
import { explain } from "./errors.js";
import { counted, span, time } from "./format.js";
import { isSqsId, splitSubscription, subscriptionParams } from "./names.js";
import { heldBy } from "./rates.js";
import { href, queueHref } from "./router.js";
import * as settings from "./settings.js";
import { formatDuration, parseDuration, parseTime, parseTimeAgo } from "./values.js";
import { badge, button } from "./widgets.js";

/** @import { Params } from "./signing.js" */
/** @import { Action, Values } from "./dialog.js" */
/** @import { Context, QueueDetails } from "./types.js" */

const defaultRewindSeconds = 3600; // As with `cmq queue create`; the API's default is none.

/** @param {Context} context */
export function createQueue(context) {
  const choices = {
    "": "Standard",
    fifo: "FIFO within each group",
    priorities: "By priority",
    fair: "Fair between groups",
    "priorities fair": "By priority, then fair",
  };
  const flagsOf = (/** @type {string} */ order, prefix = "") =>
    Object.fromEntries(
      order
        .split(" ")
        .filter(Boolean)
        .map((flag) => [prefix + flag, true]),
    );
  openAction(context, {
    title: "Create queue",
    confirm: "Create",
    fields: [
      {
        name: "name",
        label: "Name",
        required: true,
        hint: "Up to 80 letters, digits, hyphens and underscores",
      },
      { name: "order", label: "Order of delivery", choices, hint: "It cannot be changed later" },
      { name: "trace", label: "Trace messages", type: "checkbox" },
    ],
    command: ({ name, order, trace }) =>
      command("queue create", [name || "QUEUE"], {
        ...flagsOf(order, "--"),
        "--trace": trace === "on" && trace,
      }),
    async run({ name, order, trace }) {
      await context.api.change("CreateQueue", {
        queueName: name,
        anyName: true,
        rewindSeconds: defaultRewindSeconds,
        trace: trace === "on",
        ...flagsOf(order),
      });
      location.hash = queueHref(name);
      return `Created ${name}.`;
    },
  });
}

/** @param {QueueDetails} queue @param {Values} values */
function editCommand(queue, values) {
  const set = (/** @type {settings.Setting[]} */ some, given = values) =>
    command("queue set", [queue.queueName], settings.optionsOf(some, given));
  const { deadLetterQueue: target, deadLetterLimits: limits } = settings;
  const isNone = (/** @type {settings.Setting} */ { option }) =>
    ["", "0", "0s"].includes(values[option]);
  const changed = settings.changedIn(settings.queueSettings, queue, values);
  const kept = changed.filter((setting) => !(limits.includes(setting) && isNone(setting)));
  if (kept.length === changed.length || !values[target.option]) return set(kept);
  // The command removes a limit only together with the dead-letter queue.
  const again = new Set([...kept, target, ...limits.filter((limit) => !isNone(limit))]);
  return `${set([target], { [target.option]: "" })} &&\n${set([...again])}`;
}

/** @param {{lossList: {certain: boolean, text: string}[]}} verdict @param {boolean} certain */
export function lossSentence({ lossList }, certain) {
  const texts = lossList.filter((loss) => loss.certain === certain).map((loss) => loss.text);
  return texts.length > 0 ? ` This ${certain ? "would" : "may"} drop ${texts.join(" and ")}.` : "";
}

/**
 * Asks the broker what a change of a queue or subscription would drop; returns "" if nothing.
 * @param {Context} context
 * @param {string} queueName
 * @param {Params} changes
 * @param {AbortSignal} signal
 */
export async function lossWarning({ api }, queueName, changes, signal) {
  if (Object.keys(changes).length === 0) return "";
  const request = splitSubscription(queueName)
    ? { change: "SetSubscriptionAttributes", ...subscriptionParams(queueName) }
    : { change: "SetQueueAttributes", queueName, anyRange: true };
  const unlinks = "deadLetterQueueName" in changes && !changes.deadLetterQueueName;
  const params = { ...request, ...changes, deadLetterQueueNameCleared: unlinks || undefined };
  const verdict = await api.read("PeekChange", params, signal);
  return (lossSentence(verdict, true) + lossSentence(verdict, false)).trim();
}

/** @param {Context} context @param {QueueDetails} queue */
export function editQueue(context, queue) {
  const { queueName } = queue;
  const changesIn = (/** @type {Values} */ values) => {
    const changed = settings.changedIn(settings.queueSettings, queue, values);
    const link = [settings.deadLetterQueue, ...settings.deadLetterLimits];
    const unlinks = changed.includes(link[0]) && !values[link[0].option];
    return { unlinks, others: changed.filter((setting) => !(unlinks && link.includes(setting))) };
  };
  openAction(context, {
    title: `Edit ${queueName}`,
    confirm: "Save",
    text: "Changes also apply to the messages that are already in the queue.",
    fields: settings.fieldsOf(settings.queueSettings, queue),
    command: (values) => editCommand(queue, values),
    warning(values, signal) {
      const { unlinks, others } = changesIn(values);
      const all = unlinks ? [...others, settings.deadLetterQueue] : others;
      return lossWarning(context, queueName, settings.paramsOf(all, values), signal);
    },
    async run(values) {
      const { unlinks, others } = changesIn(values);
      if (!unlinks && others.length === 0) return "Nothing was changed.";
      const params = { queueName, anyRange: true, ...settings.paramsOf(others, values) };
      if (others.length > 0) await context.api.change("SetQueueAttributes", params);
      if (unlinks) await context.api.change("UnbindDeadLetter", { queueName });
      return `Saved ${queueName}.`;
    },
  });
}

/** @param {Context} context @param {string} name @param {number} pauseSeconds */
const setPause = ({ api }, name, pauseSeconds) =>
  splitSubscription(name)
    ? api.change("SetSubscriptionAttributes", { ...subscriptionParams(name), pauseSeconds })
    : api.change("SetQueueAttributes", { queueName: name, pauseSeconds });

/** @param {Context} context @param {string} name */
function pause(context, name) {
  const secondsOf = (/** @type {string} */ length) =>
    length ? parseDuration(length, "For") : settings.forever;
  openAction(context, {
    title: `Pause ${name}`,
    confirm: "Pause",
    text: "Nothing is delivered meanwhile. New messages are accepted, and old ones still expire.",
    fields: [{ name: "length", label: "For", hint: "Such as 10m; empty until it is resumed" }],
    command: ({ length }) => command("queue pause", [name], { "--for": length || undefined }),
    // A pause without an end drops nothing if it is resumed in time, so it needs no second click.
    preview: async ({ length }, signal) =>
      length ? "" : lossWarning(context, name, { pauseSeconds: settings.forever }, signal),
    warning: async ({ length }, signal) =>
      length && lossWarning(context, name, { pauseSeconds: secondsOf(length) }, signal),
    async run({ length }) {
      const seconds = secondsOf(length);
      if (seconds === 0) throw new Error("For: a pause lasts at least 1s.");
      await setPause(context, name, seconds);
      return `Paused ${name}.`;
    },
  });
}

/** @param {Context} context @param {string} name */
export function resume(context, name) {
  openAction(context, {
    title: `Resume ${name}?`,
    confirm: "Resume",
    text: "Its messages are delivered again.",
    command: () => command("queue resume", [name]),
    warning: (_, signal) => lossWarning(context, name, { pauseSeconds: 0 }, signal),
    async run() {
      await setPause(context, name, 0);
      return `Resumed ${name}.`;
    },
  });
}

/** @param {Context} context @param {string} name Of a queue or subscription. */
export const pauseButton = (context, name, pauseSeconds = 0) =>
  pauseSeconds
    ? button("Resume", () => resume(context, name))
    : button("Pause", () => pause(context, name));

export const pauseBadge = (seconds = 0) =>
  seconds > 0 &&
  badge(seconds === settings.forever ? "paused" : `paused for ${span(seconds)}`, "warning");

/**
 * Returns a preview of what a queue or backlog holds.
 * @param {Context} context
 * @param {string} queueName
 * @returns {Action["preview"]}
 */
export const contentsOf = (context, queueName) => async (_, signal) => {
  const queue = await context.api.read("GetQueueAttributes", { queueName }, signal);
  const held = counted(heldBy(queue) + (queue.undecidedMsgNum ?? 0), "message");
  const kept =
    queue.rewindMsgNum > 0 &&
    `, and ${counted(queue.rewindMsgNum, "deleted message")} that a rewind could restore`;
  return ["It holds ", h("strong", held), kept, "."];
};

/** @param {Context} context @param {QueueDetails} queue Or the backlog of a subscription. */
export function purgeQueue(context, queue) {
  const { queueName } = queue;
  openAction(context, {
    title: `Purge ${queueName}?`,
    confirm: "Purge",
    isDestructive: true,
    text: "A purge deletes all messages, and cannot be undone.",
    preview: contentsOf(context, queueName),
    command: () => command("queue purge", [queueName]),
    async run() {
      await context.api.change("ClearQueue", { queueName });
      return `Purged ${queueName}.`;
    },
  });
}

/** @param {Context} context @param {QueueDetails} queue */
export function deleteQueue(context, queue) {
  const { queueName } = queue;
  openAction(context, {
    title: `Delete ${queueName}?`,
    confirm: "Delete",
    isDestructive: true,
    text:
      `The queue is deleted with all its messages${queue.results ? ", tickets and results" : ""}. ` +
      "This cannot be undone.",
    async preview(values, signal) {
      const params = { change: "DeleteQueue", queueName };
      const verdict = await context.api.read("PeekChange", params, signal);
      const contents = await contentsOf(context, queueName)?.(values, signal);
      return [contents, lossSentence(verdict, false)];
    },
    command: () => command("queue delete", [queueName]),
    async run() {
      await context.api.change("DeleteQueue", { queueName });
      location.hash = href("/");
      return `Deleted ${queueName}.`;
    },
  });
}

/**
 * Turns a local time into what `cmq rewind --to` takes in any zone.
 * @param {string} text
 */
function portableTime(text) {
  const ms = parseTime(text);
  return ms === undefined ? text : new Date(ms).toISOString();
}

/**
 * Reads what `cmq rewind --to` takes.
 * @param {string} text
 * @param {QueueDetails} queue
 * @param {number} now
 */
function rewindTarget(text, queue, now) {
  if (/^\d{16,19}$/.test(text) || isSqsId(text)) return { startMessageId: text };
  const periodMs = queue.rewindSeconds * 1000;
  const ago = text === "oldest" ? periodMs : parseTimeAgo(text);
  // The start of the rewind period moves on while the request is under way.
  const marginMs = ago === periodMs ? 1000 : 0;
  if (ago !== undefined)
    return { startConsumeTime: now - ago + marginMs, oldest: text === "oldest" };
  const startConsumeTime = parseTime(text) ?? 0;
  if (startConsumeTime > 0) return { startConsumeTime };
  throw new Error(
    "Write a duration such as 10m, a time such as 2030-01-31 09:00:00, a message id, or oldest.",
  );
}

/** @param {Context} context @param {QueueDetails} queue */
export function rewindQueue(context, queue) {
  const { api } = context;
  const { queueName, rewindSeconds } = queue;
  const reach = () =>
    ` The earliest possible time is ${time(api.now() - rewindSeconds * 1000)} (“oldest”). ` +
    "To keep more in future, edit the queue's rewind period.";
  /** @param {string} to @param {AbortSignal} signal */
  const peek = (to, signal) => {
    const target = rewindTarget(to, queue, api.now());
    return api.read("PeekRewind", { queueName, ...target }, signal).catch((error) => {
      throw [10680, 10681].includes(error.number) ? new Error(explain(error) + reach()) : error;
    });
  };
  /** @param {{startConsumeTime: number, completeSinceTime?: number}} peeked */
  const gapIn = ({ startConsumeTime, completeSinceTime = 0 }) =>
    completeSinceTime > startConsumeTime
      ? ` The history is complete only since ${time(completeSinceTime)}; earlier messages may ` +
        "be missing."
      : "";
  openAction(context, {
    title: `Rewind ${queueName}`,
    confirm: "Rewind",
    text:
      `Deleted messages that were sent since then become ready again, and consumers ` +
      `receive them once more. This queue keeps them for ${span(rewindSeconds)} after they ` +
      `were sent, however late they were deleted.`,
    fields: [
      {
        name: "to",
        label: "Rewind to",
        required: true,
        value: formatDuration(Math.min(rewindSeconds, 600)),
        hint: `How long ago (10m), a time (yesterday 14:30, ${time(api.now())}), a message id, or oldest`,
      },
    ],
    command: ({ to }) => command("rewind", [queueName], { "--to": portableTime(to) || "TIME" }),
    async preview({ to }, signal) {
      const peeked = await peek(to, signal);
      const { rewindMsgNum, startConsumeTime } = peeked;
      return [
        h("strong", counted(rewindMsgNum, "message")),
        ` would come back, sent since ${time(startConsumeTime)}.`,
        h("span.warning", gapIn(peeked)),
        rewindMsgNum === 0 && reach(),
      ];
    },
    async run({ to }, { signal }) {
      const peeked = await peek(to, signal);
      const { rewindMsgNum, startConsumeTime } = peeked;
      const rewind = (marginMs = 0) =>
        api.change("RewindQueue", { queueName, startConsumeTime: startConsumeTime + marginMs });
      await rewind().catch((error) => {
        if (to !== "oldest" || error.number !== 10680) throw error;
        return rewind(1000); // The earliest time has moved on.
      });
      return `Rewound ${queueName}: ${counted(rewindMsgNum, "message")} came back.${gapIn(peeked)}`;
    },
  });
}
