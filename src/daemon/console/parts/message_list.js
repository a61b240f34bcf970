// The messages of a queue: by state, paged, filtered, and selected for an action.

import { bodyPreview, phaseBadge } from "./body.js";
import { command } from "./command.js";
import { resemblesCondition } from "./conditions.js";
import { holderName } from "./consumers.js";
import { h } from "./dom.js";
import { count, counted, short } from "./format.js";
import { messagePanel } from "./message_tools.js";
import { splitSubscription } from "./names.js";
import { PageReader } from "./page_reader.js";
import { sleep } from "./polling.js";
import { heldBy } from "./rates.js";
import { hrefWith, messageHref, numberParam, param } from "./router.js";
import { examinedMax, lastPageStart, pageSize, scan } from "./scan.js";
import { isSelectable, selectionButtons } from "./selection_actions.js";
import { pager, table } from "./table.js";
import { badge, button, card, empty, link, moment, number, paramInput, tabs } from "./widgets.js";

/** @import { Scan } from "./scan.js" */
/** @import { Column } from "./table.js" */
/** @import { Context, Message, QueueDetails } from "./types.js" */

export const messageParams = ["state", "from", "filter"];
const typingPauseMs = 300;
const repeatedRequestsMax = 3; // A scan that takes more is repeated only on request.

/** @type {Record<string, {label: string, total: (queue: QueueDetails) => number | undefined}>} */
const states = {
  undeleted: { label: "Undeleted", total: heldBy },
  ready: { label: "Ready", total: (queue) => queue.activeMsgNum },
  inflight: { label: "In flight", total: (queue) => queue.inactiveMsgNum },
  delayed: { label: "Delayed", total: (queue) => queue.delayMsgNum },
  deleted: { label: "Deleted", total: (queue) => queue.rewindMsgNum },
  undecided: { label: "Undecided", total: (queue) => queue.undecidedMsgNum },
};

const currentState = () => (Object.hasOwn(states, param("state")) ? param("state") : "undeleted");
const currentSearch = () => JSON.stringify(messageParams.map(param));

/** @param {Set<number>} set @param {number} item */
const toggle = (set, item) => set.delete(item) || set.add(item);

export class MessageList {
  /** @type {Scan | undefined} */
  #scan;
  /** The search that `#scan` answers. */
  #search = "";
  #isStale = false;
  #examined = 0;
  /** @type {Set<number>} */
  #selected = new Set();
  /** @type {Set<number>} */
  #opened = new Set();
  /**
   * The start of the previous page by that of a page; the API pages only forward.
   * @type {Map<number, number>}
   */
  #previous = new Map();
  #context;
  #reader;

  /** @param {Context} context */
  constructor(context) {
    this.#context = context;
    this.#reader = new PageReader(context.api);
  }

  invalidate() {
    this.#isStale = true;
  }

  showsDeadLetters() {
    return this.#scan?.messages.some((each) => each.originalQueueName && each.phase !== "deleted");
  }

  /** The list stands still while it is being worked with, or if reading it is expensive. */
  #isPaused() {
    const isExpensive = (this.#scan?.requests ?? 0) > repeatedRequestsMax;
    return this.#selected.size > 0 || this.#opened.size > 0 || isExpensive;
  }

  /** @param {QueueDetails} queue @param {AbortSignal} signal */
  async load(queue, signal) {
    const { api, rights, redraw } = this.#context;
    if (!rights.may("peek", queue.queueName)) return;
    const [search, state, from, filter] = [
      currentSearch(),
      currentState(),
      numberParam("from"),
      param("filter").trim(),
    ];
    if (param("from") === "newest") {
      const params = { queueName: queue.queueName, phase: state };
      const start = await lastPageStart(api, params, queue.sentMsgNum ?? 0, signal);
      const earlier = filter ? examinedMax - pageSize : 0;
      return location.replace(hrefWith({ from: Math.max(start - earlier, 0) || undefined }));
    }
    const isNew = search !== this.#search;
    if (!isNew && !this.#isStale && this.#isPaused()) return;
    this.#examined = 0;
    if (isNew && filter) await sleep(typingPauseMs, signal);
    const wanted = {
      queueName: queue.queueName,
      state,
      from,
      filter,
      total: states[state].total(queue) ?? 0,
    };
    const found = await scan(this.#reader, wanted, signal, (examined) => {
      this.#examined = examined;
      redraw();
    });
    for (const message of found.messages)
      Object.assign(message, { isJob: queue.results, isFifo: queue.fifo });
    const present = new Set(isNew ? [] : found.messages.map((message) => message.sequence));
    for (const set of [this.#selected, this.#opened])
      for (const sequence of set) if (!present.has(sequence)) set.delete(sequence);
    if (found.next !== undefined) this.#previous.set(found.next, from);
    [this.#scan, this.#search, this.#isStale] = [found, search, false];
  }

  /** @param {QueueDetails} queue */
  draw(queue) {
    if (!this.#context.rights.may("peek", queue.queueName)) {
      const right = `peek:${splitSubscription(queue.queueName)?.topic ?? queue.queueName}`;
      return card(
        "Messages",
        {},
        empty("This key cannot read messages", `That needs the right ${right}.`),
      );
    }
    const found = this.#search === currentSearch() ? this.#scan : undefined;
    const stateTabs = Object.entries(states).flatMap(([state, { label, total }]) => {
      const number = total(queue);
      const href = hrefWith({ state, from: undefined });
      if (number === undefined) return [];
      return {
        text: [label, " ", h("span.tally", short(number))],
        href,
        isCurrent: state === currentState(),
      };
    });
    const filter = paramInput("filter", "Filter messages", {
      resets: ["from"],
      placeholder: "Text, id, or /total > 100",
    });
    const progress =
      this.#examined > 0 ? `Searched ${counted(this.#examined, "message")}…` : "Loading…";
    return card(
      "Messages",
      { tools: [found && this.#tools(queue, found), filter] },
      tabs("Message states", stateTabs),
      !found
        ? h("p.loading", progress)
        : found.messages.length > 0
          ? this.#table(queue, found)
          : nothingFound(queue, found),
      found && !found.problem && this.#pager(queue, found),
    );
  }

  /** @param {QueueDetails} queue @param {Scan} found */
  #tools({ queueName }, found) {
    const context = this.#context;
    const chosen = found.messages.filter((message) => this.#selected.has(message.sequence));
    const done = () => this.#selected.clear();
    const frozen = [h("span.muted", "Not updating"), button("Refresh", context.refresh)];
    if (chosen.length === 0) return this.#isPaused() && frozen;
    const { usual, destructive } = selectionButtons(context, queueName, chosen, done);
    return [h("span.muted", `${count(chosen.length)} selected`), usual, destructive];
  }

  /** @param {Message[]} messages @returns {Column<Message>} */
  #checkboxes(messages) {
    const selected = this.#selected;
    /** @param {string} label @param {Message[]} some */
    const checkbox = (label, some) => {
      const checked = some.every((message) => selected.has(message.sequence));
      const onchange = () => {
        for (const { sequence } of some) selected[checked ? "delete" : "add"](sequence);
        this.#context.redraw();
      };
      return h("input", { type: "checkbox", "aria-label": label, checked, onchange });
    };
    return {
      title: "Select",
      class: "select",
      header: checkbox("Select all on this page", messages),
      cell: (message) => checkbox(`Select message ${message.msgId}`, [message]),
    };
  }

  /** @param {Message} message */
  #opener(message) {
    const onclick = () => {
      toggle(this.#opened, message.sequence);
      this.#context.redraw();
    };
    const props = {
      type: "button",
      "aria-expanded": String(this.#opened.has(message.sequence)),
      onclick,
    };
    return h(
      "button.opener",
      props,
      message.msgBodyBase64 && [badge("binary"), " "],
      bodyPreview(message),
    );
  }

  /** @param {QueueDetails} queue @param {Scan} found */
  #table(queue, { messages }) {
    const { api, rights } = this.#context;
    /** @type {(Column<Message> | false)[]} */
    const columns = [
      messages.some((message) => isSelectable(rights, queue.queueName, message)) &&
        this.#checkboxes(messages),
      ...propertyColumns(queue, messages, api.now()),
      { title: "Body", class: "fill", cell: (message) => this.#opener(message) },
    ];
    const details = (/** @type {Message} */ message) =>
      this.#opened.has(message.sequence) && messagePanel(this.#context, queue.queueName, message);
    return table("Messages", columns, messages, (message) => message.sequence, details);
  }

  /** @param {QueueDetails} queue @param {Scan} found */
  #pager(queue, { messages, examined, next }) {
    const from = numberParam("from");
    const filter = param("filter");
    if (from === 0 && next === undefined && !filter) return false;
    const shown = filter
      ? `Found ${count(messages.length)} in ${counted(examined, "message")}`
      : `${counted(messages.length, "message")}, oldest first`;
    const newest =
      currentState() === "undecided"
        ? 0
        : (queue.sentMsgNum ?? 0) - (filter ? examinedMax : pageSize);
    const previous = this.#previous.get(from);
    return pager("Messages", shown, {
      Oldest: from > 0 && hrefWith({ from: undefined }),
      Previous: previous !== undefined && hrefWith({ from: previous || undefined }),
      Next: next !== undefined && hrefWith({ from: next }),
      Newest: next !== undefined && newest > from && hrefWith({ from: "newest" }),
    });
  }
}

/**
 * Returns the columns that fit the kind of queue, and the messages on this page.
 * @param {QueueDetails} queue
 * @param {Message[]} messages
 * @param {number} now
 * @returns {(Column<Message> | false)[]}
 */
function propertyColumns({ queueName, priorities, fifo, fair }, messages, now) {
  const has = (/** @type {keyof Message} */ name) => messages.some((message) => message[name]);
  return [
    {
      title: "Id",
      class: "mono id",
      cell: ({ msgId, msgCopy = 0 }) => link(messageHref(msgId, queueName, msgCopy), msgId),
    },
    { title: "State", cell: phaseBadge },
    Boolean(priorities) && {
      title: "Priority",
      class: "number wide",
      cell: ({ msgPriority = 0 }) => number(msgPriority),
    },
    Boolean(fifo || fair) && { title: "Group", class: "wide clipped", cell: (m) => m.msgGroup },
    { title: "Sent", class: "wide", cell: ({ enqueueTime }) => moment(enqueueTime * 1000, now) },
    has("visibleTime") && {
      title: currentState() === "undecided" ? "Next query" : "Due",
      class: "wide",
      cell: ({ visibleTime }) => visibleTime && moment(visibleTime * 1000, now),
    },
    { title: "Receives", class: "number wide", cell: ({ dequeueCount }) => number(dequeueCount) },
    has("lastError") && {
      title: "Last error",
      class: "wide clipped",
      cell: ({ lastError }) => lastError && h("span.problem", lastError),
    },
    has("holder") && {
      title: "Held by",
      class: "wide clipped",
      cell: ({ holder }) => holder && holderName(holder),
    },
    has("originalQueueName") && {
      title: "Dead letter from",
      class: "wide clipped",
      cell: (message) => [
        message.originalQueueName,
        message.deadLetterReason && h("span.muted", ` · ${message.deadLetterReason}`),
      ],
    },
  ];
}

/** @param {QueueDetails} queue @param {Scan} found */
function nothingFound({ queueName, rewindSeconds }, { examined, next, problem }) {
  if (problem) return empty("This condition is not valid", problem);
  const state = currentState();
  const topic = splitSubscription(queueName)?.topic;
  if (param("filter") && examined > 0) {
    const more =
      next === undefined
        ? ""
        : ` One search covers up to ${count(examinedMax)}; Next continues it.`;
    const advice = resemblesCondition(param("filter").trim())
      ? " This is not a condition, which needs one of == != < <= > >= ~ between spaces, or ends " +
        "in exists or missing, as in /total > 100."
      : "";
    return empty(
      "No message matches",
      `Searched the ids, bodies and attributes of ${counted(examined, "message")}.${more}${advice}`,
    );
  }
  if (next !== undefined)
    return empty("None so far", "This part of the queue has no such messages; Next looks further.");
  if (numberParam("from") > 0) return empty("No more messages", "Go back to the oldest.");
  if (state === "deleted" && rewindSeconds === 0 && !topic)
    return empty(
      "Rewind is off",
      "Turn it on to keep deleted messages for a while:",
      command("queue set", [queueName], { "--rewind": "auto" }),
    );
  if (state !== "undeleted")
    return empty(
      `No messages are ${states[state].label.toLowerCase()}`,
      "The other tabs show the other states.",
    );
  if (topic) return empty("The backlog is empty", "Messages wait here until they are delivered.");
  return empty(
    "This queue is empty",
    "Send a message, and it appears here:",
    command("send", [queueName, "hello"]),
  );
}
