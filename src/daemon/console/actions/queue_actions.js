// Actions on a whole queue: create, edit, pause, purge, rewind and delete.

import { command } from "./command.js";
import { openAction, Warning } from "./dialog.js";
import { h } from "./dom.js";
import { ApiError, explain } from "./errors.js";
import { counted, span, time } from "./format.js";
import { loadFeeders } from "./inventory.js";
import { isSqsId, splitSubscription, subscriptionParams } from "./names.js";
import { heldBy } from "./rates.js";
import { href, queueHref } from "./router.js";
import * as settings from "./settings.js";
import { formatDuration, parseDuration, parseTime, parseTimeAgo } from "./values.js";
import { badge, button } from "./widgets.js";

/** @import { Params } from "./signing.js" */
/** @import { Action, Task, Values } from "./dialog.js" */
/** @import { Context, QueueDetails } from "./types.js" */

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
        anyRange: true,
        ...settings.queueDefaults,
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

/**
 * Changes the settings of a queue or subscription. Until the user has confirmed, it throws a Warning
 * in place of a change that would drop messages, also those that a rewind could restore. If the
 * loss has grown by then, it warns again, but only once: on a busy queue it never stops growing.
 * @param {Context} context
 * @param {Task} task
 * @param {string} name
 * @param {Params} changes
 */
export async function changeSettings({ api }, { accepted }, name, changes) {
  const [action, target] = splitSubscription(name)
    ? ["SetSubscriptionAttributes", subscriptionParams(name)]
    : ["SetQueueAttributes", { queueName: name, anyRange: true }];
  const save = (check = {}) => api.change(action, { ...target, ...changes, ...check });
  const agreed = /** @type {ApiError | undefined} */ (accepted?.cause)?.losses;
  if (accepted && !agreed) return save();
  return save({ refuseLoss: true, withHistory: true }).catch((error) => {
    if (!(error instanceof ApiError && error.losses)) throw error;
    if (!agreed) throw new Warning(error.message, { cause: error });
    if ([...error.losses].every(([kind, count]) => count <= (agreed.get(kind) ?? 0))) return save();
    throw new Warning(`${error.message} The number is growing, so it may be higher when you save.`);
  });
}

/** @param {Context} context @param {QueueDetails} queue */
export function editQueue(context, queue) {
  const { queueName } = queue;
  openAction(context, {
    title: `Edit ${queueName}`,
    confirm: "Save",
    text: "Changes also apply to the messages that are already in the queue.",
    fields: settings.fieldsOf(settings.queueSettings, queue),
    command: (values) => editCommand(queue, values),
    note: (values) => settings.sideEffects(settings.queueSettings, queue, values),
    async run(values, task) {
      const changed = settings.changedIn(settings.queueSettings, queue, values);
      if (changed.length === 0) return "Nothing was changed.";
      const link = [settings.deadLetterQueue, ...settings.deadLetterLimits];
      const unlinks = changed.includes(link[0]) && !values[link[0].option];
      const others = changed.filter((setting) => !(unlinks && link.includes(setting)));
      const changes = {
        ...settings.paramsOf(others, queue, values),
        deadLetterQueueNameCleared: unlinks || undefined,
      };
      await changeSettings(context, task, queueName, changes);
      return `Saved ${queueName}.`;
    },
  });
}

/** @param {Context} context @param {string} name */
function pause(context, name) {
  openAction(context, {
    title: `Pause ${name}`,
    confirm: "Pause",
    text:
      "Nothing is delivered meanwhile. New messages are accepted, and old ones still expire if " +
      "the retention is limited.",
    fields: [
      {
        name: "length",
        label: "For",
        parameter: "pauseSeconds",
        hint: "Such as 10m; empty until it is resumed",
      },
    ],
    command: ({ length }) => command("queue pause", [name], { "--for": length || undefined }),
    async run({ length }, task) {
      const pauseSeconds = length ? parseDuration(length, "For") : settings.forever;
      if (pauseSeconds === 0) throw new Error("For: a pause lasts at least 1s.");
      await changeSettings(context, task, name, { pauseSeconds });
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
    async run(_, task) {
      await changeSettings(context, task, name, { pauseSeconds: 0 });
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

/** @param {QueueDetails} queue */
const purgeableIn = (queue) => heldBy(queue) + (queue.undecidedMsgNum ?? 0);

/** @param {QueueDetails} queue */
const runningRemark = ({ inactiveMsgNum: inFlight, results }) =>
  inFlight > 0
    ? ` Running programs go on, with ${counted(inFlight, "message")} in flight.` +
      " With --output-to, they still feed the next stage." +
      (results ? " Their results are lost." : "")
    : "";

/** @param {QueueDetails} queue */
function contentsText(queue) {
  const held = h("strong", counted(purgeableIn(queue), "message"));
  const kept =
    queue.rewindMsgNum > 0 &&
    `, and ${counted(queue.rewindMsgNum, "deleted message")} that a rewind could restore`;
  return ["It holds ", held, kept, ".", runningRemark(queue)];
}

/**
 * Returns a preview of what a queue or backlog holds.
 * @param {Context} context
 * @param {string} queueName
 * @returns {Action["preview"]}
 */
export const contentsOf = (context, queueName) => async (_, signal) =>
  contentsText(await context.api.read("GetQueueAttributes", { queueName }, signal));

/** @param {Context} context @param {QueueDetails} queue Or the backlog of a subscription. */
export function purgeQueue(context, queue) {
  const { queueName } = queue;
  /** @param {AbortSignal} signal @returns {Promise<QueueDetails>} */
  const load = (signal) => context.api.read("GetQueueAttributes", { queueName }, signal);
  let shown = queue;
  openAction(context, {
    title: `Purge ${queueName}?`,
    confirm: "Purge",
    isDestructive: true,
    text:
      "A purge deletes all messages, and cannot be undone." +
      (queue.results
        ? " Waiting jobs of its tickets will fail. A retry also repeats the running ones."
        : ""),
    preview: async (_, signal) => contentsText((shown = await load(signal))),
    command: () => command("queue purge", [queueName]),
    async run(_, { accepted, signal }) {
      const agreed = purgeableIn(shown);
      const present = await load(signal);
      const held = counted(purgeableIn(present), "message");
      // It asks only once, since a busy queue never stops growing.
      if (!accepted && purgeableIn(present) > agreed)
        throw new Warning(`The number has grown to ${held}, and may still be growing.`);
      await context.api.change("ClearQueue", { queueName });
      return `Purged ${queueName}. Deleted about ${held}.${runningRemark(present)}`;
    },
  });
}

/** @param {string[]} names */
function firstNames(names) {
  const namedMax = 10;
  const others = names.length > namedMax && `, and ${counted(names.length - namedMax, "other")}`;
  return h("strong", names.slice(0, namedMax).join(", "), others);
}

/** @param {Context} context @param {string} queueName @param {AbortSignal} signal */
async function sourceRemark({ api }, queueName, signal) {
  /** @type {QueueDetails} */
  const { deadLetterSource } = await api.read("GetQueueAttributes", { queueName }, signal);
  if (!deadLetterSource?.length) return undefined;
  return [
    " It is the dead-letter queue of ",
    firstNames(deadLetterSource.map((source) => source.queueName)),
    ". Change that first, or the deletion may be refused.",
  ];
}

/** @param {Context} context @param {string} queueName @param {AbortSignal} signal */
async function feederRemark(context, queueName, signal) {
  const { names, isPartial } = await loadFeeders(context, queueName, signal);
  return [
    names.length > 0 && [" These feed it, and will fail: ", firstNames(names), "."],
    isPartial && " Could not list everything that feeds it.",
  ];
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
    preview: (values, signal) =>
      Promise.all([
        contentsOf(context, queueName)?.(values, signal),
        sourceRemark(context, queueName, signal),
        feederRemark(context, queueName, signal),
      ]),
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

/** @param {string} text */
const isMessageId = (text) => /^\d{16,19}$/.test(text) || isSqsId(text);

/**
 * Reads what `cmq rewind --to` takes.
 * @param {string} text
 * @param {QueueDetails} queue
 * @param {number} now
 * @returns {Params}
 */
function rewindTarget(text, queue, now) {
  if (isMessageId(text)) return { startMessageId: text };
  const ago = parseTimeAgo(text);
  // The start of the rewind period moves on while the request is under way.
  if (text === "oldest" || ago === queue.rewindSeconds * 1000) return { oldest: true };
  const deletedSinceTime = ago === undefined ? (parseTime(text) ?? 0) : now - ago;
  if (deletedSinceTime > 0) return { deletedSinceTime };
  throw new Error(
    "Write a duration such as 10m, a time such as 2030-01-31 09:00:00, a message id, or oldest.",
  );
}

/**
 * Returns what a rewind would restore, from all pages.
 * @param {Context} context
 * @param {Params} params The queue, and the result of `rewindTarget`.
 * @param {AbortSignal} signal
 */
async function peekRewind({ api }, params, signal) {
  if (params.startMessageId) return api.read("PeekRewind", params, signal);
  let [rewindMsgNum, completeSinceTime] = [0, 0];
  for (let startSequence = 0; ; ) {
    const page = await api.read("PeekRestore", { ...params, startSequence }, signal);
    rewindMsgNum += page.rewindMsgNum;
    completeSinceTime = Math.max(completeSinceTime, page.completeSinceTime ?? 0);
    if (page.nextSequence === undefined) return { ...page, rewindMsgNum, completeSinceTime };
    startSequence = page.nextSequence;
  }
}

/** @param {{startConsumeTime: number, completeSinceTime?: number}} peeked */
const gapIn = ({ startConsumeTime, completeSinceTime = 0 }) =>
  completeSinceTime > startConsumeTime
    ? ` The history is complete only since ${time(completeSinceTime)}; earlier messages may ` +
      "be missing."
    : "";

/**
 * Looks for a gap after a rewind, since the broker may have trimmed the history after the preview.
 * @param {Context} context
 * @param {Params} params As for `peekRewind`.
 * @param {AbortSignal} signal
 */
async function gapAfter(context, params, signal) {
  if (params.oldest) return "";
  return peekRewind(context, params, signal).then(
    gapIn,
    () => " Could not check that the history was still complete, so messages may be missing.",
  );
}

/** @param {Context} context @param {QueueDetails} queue */
export function rewindQueue(context, queue) {
  const { api } = context;
  const { queueName, rewindSeconds, rewindAuto } = queue;
  const reach = () =>
    ` The earliest possible time is ${time(api.now() - rewindSeconds * 1000)} (“oldest”). ` +
    "To keep more in future, edit the rewind period.";
  const kept = rewindAuto
    ? `up to ${span(rewindSeconds)} after its deletion, as space allows`
    : `${span(rewindSeconds)} after its deletion`;
  /** @param {Params} target @param {AbortSignal} signal */
  const peek = (target, signal) =>
    peekRewind(context, { queueName, ...target }, signal).catch((error) => {
      throw [10680, 10681].includes(error.number) ? new Error(explain(error) + reach()) : error;
    });
  openAction(context, {
    title: `Rewind ${queueName}`,
    confirm: "Rewind",
    text:
      `Messages that were deleted since then become ready again, and consumers receive them ` +
      `once more. A message is kept for ${kept}. ` +
      `A message id selects the messages that were sent since that one.`,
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
      const peeked = await peek(rewindTarget(to, queue, api.now()), signal);
      const { rewindMsgNum, startConsumeTime } = peeked;
      return [
        h("strong", counted(rewindMsgNum, "message")),
        ` would come back, ${isMessageId(to) ? "sent" : "deleted"} since ${time(startConsumeTime)}.`,
        h("span.warning", gapIn(peeked)),
        rewindMsgNum === 0 && reach(),
      ];
    },
    async run({ to }, { signal }) {
      const target = rewindTarget(to, queue, api.now());
      const peeked = await peek(target, signal);
      const { rewindMsgNum, startConsumeTime } = peeked;
      if (isMessageId(to)) await api.change("RewindQueue", { queueName, startConsumeTime });
      else await api.change("RestoreMessages", { queueName, ...target });
      const gap = gapIn(peeked) || (await gapAfter(context, { queueName, ...target }, signal));
      return `Rewound ${queueName}: ${counted(rewindMsgNum, "message")} came back.${gap}`;
    },
  });
}
