// The page of a message: its trace as a timeline, and its body while a queue still has it.

import { phaseBadge } from "./body.js";
import { command } from "./command.js";
import { h } from "./dom.js";
import { counted, preciseTime, span, time } from "./format.js";
import { MessageSearch } from "./message_search.js";
import { messagePanel } from "./message_tools.js";
import { isMessageId, splitSubscription } from "./names.js";
import { messageHref, param, queueHref, topicHref } from "./router.js";
import { card, commandLine, empty, heading, link, loading } from "./widgets.js";

/** @import { Context, Message, TraceEvent, View } from "./types.js" */
/** @import { Tone } from "./widgets.js" */

const eventsMax = 1000;

/**
 * The events of man/replay.md, "Trace events".
 * @type {Record<string, [string, Tone]>}
 */
const events = {
  send: ["Sent to", "info"],
  publish: ["Published to", "info"],
  arrive: ["Arrived in", "info"],
  move: ["Moved on from", "plain"],
  receive: ["Received from", "plain"],
  extend: ["Timeout extended in", "plain"],
  release: ["Released in", "warning"],
  unreceive: ["Receive undone in", "plain"],
  "visibility-timeout": ["Visibility timeout expired in", "warning"],
  delete: ["Deleted from", "good"],
  edit: ["Edited in", "plain"],
  reschedule: ["Rescheduled in", "plain"],
  cancel: ["Cancelled in", "plain"],
  "dead-letter": ["Dead-lettered from", "bad"],
  redrive: ["Redriven from", "info"],
  wait: ["Waiting in", "plain"],
  drop: ["Dropped from", "bad"],
  "push-ok": ["Pushed by", "good"],
  "push-fail": ["Push failed in", "warning"],
  "push-over": ["Pushes exhausted in", "bad"],
  rewind: ["Rewind of", "info"],
  clear: ["Purge of", "bad"],
};

/** @param {TraceEvent[]} trace */
function timeline(trace) {
  const topics = new Set(
    trace.filter(({ event }) => event === "publish").map((each) => each.queueName),
  );
  const offset = (/** @type {number} */ ms) =>
    ms < 1000 ? `${ms} ms` : ms < 10_000 ? `${(ms / 1000).toFixed(1)}s` : span(ms / 1000);
  return h(
    "ol.timeline",
    trace.map(({ time, event, queueName, detail, clientIp, secretId }) => {
      const [text, tone] = events[event] ?? [event, "plain"];
      const isTopic = topics.has(queueName) && ["publish", "wait", "drop"].includes(event);
      return h(
        "li",
        { class: tone },
        h("time", { datetime: new Date(time).toISOString() }, `+${offset(time - trace[0].time)}`),
        h(
          "div",
          h(
            "p",
            h("strong", text),
            " ",
            link((isTopic ? topicHref : queueHref)(queueName), queueName),
            detail && h("span.muted", ` · ${detail}`),
          ),
          h("small", [preciseTime(time), clientIp, secretId].filter(Boolean).join(" · ")),
        ),
      );
    }),
  );
}

/** @param {Context} context @param {string} queueName @param {AbortSignal} signal */
async function readQueueKind({ api }, queueName, signal) {
  const { results, fifo } = await api.read("GetQueueAttributes", { queueName }, signal);
  return { isJob: results, isFifo: fifo };
}

/** @param {Context} context @param {MessageSearch} search @param {Partial<Message>} ofQueue */
function content(context, { found, isOver, isPartial }, ofQueue) {
  if (found) {
    const { queueName, message } = found;
    const note = [phaseBadge(message), " in ", link(queueHref(queueName), queueName)];
    Object.assign(message, ofQueue);
    return card("Content", { note }, messagePanel(context, queueName, message));
  }
  if (!isOver) return card("Content", {}, h("p.loading", "Searching the queues…"));
  const advice = isPartial
    ? "There are too many queues to search them all. Filter by this id on the page of its queue."
    : "No queue that this key can read has it. A deleted message is kept only for the rewind " +
      "period, and the search skips undecided messages.";
  return card("Content", {}, empty("The body was not found", advice));
}

/** @param {string} id */
function idForm(id) {
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    location.hash = messageHref(String(form.get("id")).trim());
  };
  const props = {
    type: "search",
    name: "id",
    value: id,
    required: true,
    maxlength: 40,
  };
  return h(
    "form",
    { role: "search", onsubmit },
    h("input", { ...props, "aria-label": "Message id", placeholder: "Message id, then Enter" }),
  );
}

function untraced() {
  const queue = param("queue");
  const topic = splitSubscription(queue)?.topic;
  const example = command(topic ? "topic set" : "queue set", [topic ?? (queue || "QUEUE")], {
    "--trace": "on",
  });
  return empty(
    "This message has no trace",
    "Queues and topics record events while tracing is on, and keep them for three days:",
    example,
  );
}

/** @param {Context} context @param {string} id May be empty. @returns {View} */
export function messageView(context, id) {
  /** @type {TraceEvent[] | undefined} */
  let trace;
  /** @type {number | undefined} The time up to which events were deleted to make room. */
  let cutAt;
  let ofQueue = { isJob: false, isFifo: false };
  const search = new MessageSearch(context, id);
  const title = id ? `Message ${id}` : "Trace a message";
  return {
    title,
    loadsOn: ["queue", "copy"],
    async load(signal) {
      if (!isMessageId(id)) return;
      /** @type {{traceList: TraceEvent[]}} */
      const { traceList } = await context.api.read(
        "QueryMessageTrace",
        { msgId: id, limit: eventsMax },
        signal,
      );
      const recorded = traceList.filter(({ event }) => event !== "cut");
      await search.advance(recorded, signal);
      const queueName = search.found?.queueName;
      if (queueName)
        ofQueue = await readQueueKind(context, queueName, signal);
      cutAt = traceList.find(({ event }) => event === "cut")?.time;
      trace = recorded;
    },
    draw() {
      const head = heading({ title, actions: idForm(id) });
      if (!isMessageId(id)) {
        const advice = "Enter its id above, or follow one on the page of a queue. In a terminal:";
        return [
          head,
          h(
            "div.card",
            empty(
              id
                ? "That is not a message id"
                : "Follow a message through topics, queues and retries",
              advice,
              "cmq trace ID",
            ),
          ),
        ];
      }
      if (!trace) return [head, loading];
      const note =
        trace.length === eventsMax
          ? `The latest ${counted(eventsMax, "event")}`
          : counted(trace.length, "event");
      const history = card(
        "Trace",
        {
          note: cutAt ? `${note}; complete only after ${time(cutAt)}` : note,
          tools: commandLine(command("trace", [id])),
        },
        trace.length > 0 ? timeline(trace) : untraced(),
      );
      return [head, h("div.trace", history, content(context, search, ofQueue))];
    },
  };
}
