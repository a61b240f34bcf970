// Actions on chosen messages: redrive, release, deliver now, stop, delete, commit and roll back.

import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { ApiError, explain } from "./errors.js";
import { count, counted } from "./format.js";
import { isUncommitted, redriveEffect } from "./message_actions.js";
import { copyId, splitSubscription } from "./names.js";
import { redriveOutcome } from "./redrive_outcome.js";
import { peekMax } from "./scan.js";
import { button } from "./widgets.js";

/** @import { Rights } from "./rights.js" */
/** @import { Context, Message } from "./types.js" */

/**
 * @typedef {object} Operation
 * @property {string} label
 * @property {string} text
 * @property {(messages: Message[]) => string} [scope] Precedes the text.
 * @property {(messages: Message[]) => string} [caveat] Follows it.
 * @property {boolean} [isDestructive]
 * @property {(rights: Rights, queue: string, message: Message) => boolean} applies
 * @property {(queue: string, messages: Message[]) => string} command
 * @property {(context: Context, queue: string, messages: Message[], signal: AbortSignal)
 *   => Promise<string>} run
 */

const notCancellable = 11070;
const notUndecided = 10750;

/** @param {string} queueName @param {Message[]} messages */
export const selectionParams = (queueName, messages) => ({
  queueName,
  msgId: messages.map((message) => message.msgId),
  sequence: messages.map((message) => message.sequence),
});

/** @param {Message[]} messages */
export const selectionOptions = (messages) => ({ "--id": messages.map(copyId) });

/**
 * A running job can only be stopped: a deletion or a release would leave its program running.
 * @param {Message} message
 */
const isRunningJob = ({ phase, isJob }) => Boolean(isJob) && phase === "inflight";

/**
 * Returns whether `cmq receive` holds the message for a program, as is_cmq_worker in api/liveness.h.
 * @param {Message} message
 */
export const isRunByWorker = ({ holder }) => /^cmq\[.*\] /s.test(holder?.program ?? "");

/** @type {Operation["applies"]} */
const mayStop = (rights, queue, { phase }) =>
  phase === "inflight" &&
  !splitSubscription(queue) &&
  rights.may("send", queue) &&
  (rights.may("receive", queue) || rights.may("manage", queue));

/** @type {Operation["applies"]} */
export const mayDelete = (rights, queue, message) =>
  rights.may("receive", queue) &&
  !["deleted", "undecided"].includes(message.phase) &&
  !isRunningJob(message) &&
  !(isRunByWorker(message) && mayStop(rights, queue, message));

/**
 * Leaves out the jobs that have started since they were listed.
 * @param {Context} context
 * @param {string} queueName
 * @param {Message[]} messages
 * @param {AbortSignal} signal
 */
export async function withoutRunning({ api, rights }, queueName, messages, signal) {
  const [{ isJob }] = messages;
  const sequences = messages.map((message) => message.sequence);
  const request = { queueName, phase: "inflight", numOfMsg: peekMax, withBodies: false };
  const running = new Set();
  for (let startSequence = Math.min(...sequences); startSequence <= Math.max(...sequences); ) {
    const page = await api.read("PeekMessage", { ...request, startSequence }, signal);
    for (const message of page.msgInfoList)
      if (!mayDelete(rights, queueName, { ...message, isJob })) running.add(message.sequence);
    startSequence = page.nextSequence ?? Infinity;
  }
  return messages.filter(({ sequence }) => !running.has(sequence));
}

/** @param {number} missed @param {string} [what] */
const goneRemark = (missed, what = "the queue") =>
  missed > 0 ? ` ${count(missed)} had already left ${what}.` : "";

/** @param {"inflight" | "delayed"} phase @returns {Omit<Operation, "label" | "text">} */
function releasing(phase) {
  const delayed = phase === "delayed" || undefined;
  return {
    applies: (rights, queue, message) =>
      message.phase === phase && !isRunningJob(message) && rights.may("receive", queue),
    command: (queue, messages) =>
      command("release", [queue], { "--delayed": delayed, ...selectionOptions(messages) }),
    async run({ api }, queue, messages) {
      const dequeueCount = messages.map((message) => message.dequeueCount);
      const params = { ...selectionParams(queue, messages), delayed, dequeueCount };
      const { releasedMsgNum: released } = await api.change("ReleaseMessagesById", params);
      const remark = goneRemark(messages.length - released, delayed ? "that state" : "that attempt");
      return `Released ${counted(released, "message")}.${remark}`;
    },
  };
}

/** @param {"commit" | "rollback"} verb @returns {Omit<Operation, "label" | "text">} */
function deciding(verb) {
  const [state, done] = verb === "commit" ? [1, "Committed"] : [2, "Rolled back"];
  return {
    applies: (rights, queue, { phase }) => phase === "undecided" && rights.may("send", queue),
    command: (queue, messages) =>
      command(`transaction ${verb}`, [queue, ...messages.map((message) => message.msgId)]),
    async run({ api }, queueName, messages) {
      // One at a time, so that an error says exactly how far it got.
      for (const [at, { msgId }] of messages.entries())
        await api.change("ConfirmTransaction", { queueName, state, msgId }).catch((error) => {
          // The browser may have repeated the request, or the producer may have decided.
          const why =
            error.number === notUndecided
              ? "It is no longer undecided, so this may or may not have been done."
              : explain(error);
          throw new Error(`${done} ${at} of ${messages.length}. ${msgId}: ${why}`);
        });
      return `${done} ${counted(messages.length, "message")}.`;
    },
  };
}

/** @type {Operation[]} */
const operations = [
  {
    label: "Redrive",
    scope(messages) {
      const { length } = messages.filter(isUncommitted);
      return length > 0 ? `This delivers ${counted(length, "uncommitted transaction")}. ` : "";
    },
    text: redriveEffect,
    applies: (rights, queue, { originalQueueName, phase }) =>
      Boolean(originalQueueName) && phase !== "deleted" && rights.mayRedrive(queue),
    command: (queue, messages) => command("queue redrive", [queue], selectionOptions(messages)),
    async run({ api }, queue, messages, signal) {
      const moved = await api.change("RedriveMessagesById", selectionParams(queue, messages));
      const gone = messages.length - moved.movedMsgNum - moved.skippedMsgNum;
      return (await redriveOutcome(api, queue, moved, signal, messages)) + goneRemark(gone);
    },
  },
  {
    label: "Release",
    scope: ([first, ...others]) =>
      others.length > 0
        ? "Only the listed attempts end, not later ones. "
        : `Only attempt ${first.dequeueCount} ends, not a later one. `,
    text:
      "The consumer is not interrupted, but can no longer acknowledge. The attempt counts, so " +
      "the retry delay follows, or after the last attempt the dead-letter queue.",
    caveat: (messages) =>
      messages.some(isRunByWorker)
        ? " A running program goes on, so if its message is delivered again, both will run."
        : "",
    ...releasing("inflight"),
  },
  { label: "Deliver now", text: "The delay ends at once.", ...releasing("delayed") },
  {
    label: "Commit",
    text: "Consumers get what is committed, whatever its producer decides later.",
    ...deciding("commit"),
  },
  {
    label: "Roll back",
    text: "What is rolled back is deleted for good, whatever its producer decides later.",
    isDestructive: true,
    ...deciding("rollback"),
  },
  {
    label: "Stop",
    text:
      "This deletes the message for good, and a job's outcome is cancelled. cmq receive ends its " +
      "program within about five seconds, unless that run has several messages. Other consumers " +
      "are not interrupted. With --output-to, a program that finishes first still feeds the " +
      "next stage.",
    caveat: ([{ isFifo }]) =>
      isFifo ? " The next message of its group may start before the program has ended." : "",
    isDestructive: true,
    applies: mayStop,
    command: (queue, messages) =>
      messages.map(({ msgId }) => command("cancel", [queue, msgId], { "--running": true })).join("\n"),
    async run({ api }, queueName, messages) {
      let stopped = 0;
      for (const { msgId } of messages)
        try {
          await api.change("CancelMessage", { queueName, msgId, running: true });
          stopped += 1;
        } catch (error) {
          if (!(error instanceof ApiError) || error.number !== notCancellable) throw error;
        }
      return `Cancelled ${counted(stopped, "message")}.${goneRemark(messages.length - stopped)}`;
    },
  },
  {
    label: "Delete",
    scope: (messages) => (messages.some(isRunByWorker) ? "Running programs go on. " : ""),
    text: "This cannot be undone, not even by a rewind.",
    isDestructive: true,
    applies: mayDelete,
    command: (queue, messages) => command("delete", [queue], selectionOptions(messages)),
    async run(context, queue, messages, signal) {
      const idle = await withoutRunning(context, queue, messages, signal);
      const started = messages.length - idle.length;
      const kept = started ? ` Kept ${counted(started, "job")} that had started; use Stop.` : "";
      if (idle.length === 0) return `Deleted nothing.${kept}`;
      const params = selectionParams(queue, idle);
      const { deletedMsgNum: deleted } = await context.api.change("DeleteMessagesById", params);
      return `Deleted ${counted(deleted, "message")}.${goneRemark(idle.length - deleted)}${kept}`;
    },
  },
];

/** @type {Operation["applies"]} */
export const isSelectable = (rights, queue, message) =>
  operations.some((operation) => operation.applies(rights, queue, message));

/**
 * Returns a button for each operation that applies to some of the messages; it acts only on those.
 * @param {Context} context
 * @param {string} queue
 * @param {Message[]} messages
 * @param {() => void} [deselect] Is given if the messages are the selection of a list.
 */
export function selectionButtons(context, queue, messages, deselect) {
  const buttonOf = (/** @type {Operation} */ operation) => {
    const { label, text, isDestructive } = operation;
    const some = messages.filter((message) => operation.applies(context.rights, queue, message));
    const withObject = (/** @type {string} */ object) => label.replace(/ now$|$/, ` ${object}$&`);
    const open = () =>
      openAction(context, {
        title: `${withObject(`${counted(some.length, "message")} of ${queue}`)}?`,
        confirm: label,
        text: (operation.scope?.(some) ?? "") + text + (operation.caveat?.(some) ?? ""),
        isDestructive,
        command: () => operation.command(queue, some),
        async run(_, { signal }) {
          const notice = await operation.run(context, queue, some, signal);
          deselect?.();
          return notice;
        },
      });
    const look = isDestructive ? "danger" : undefined;
    return some.length > 0 && button(deselect ? withObject("selected") : label, open, look);
  };
  return {
    usual: operations.filter((each) => !each.isDestructive).map(buttonOf),
    destructive: operations.filter((each) => each.isDestructive).map(buttonOf),
  };
}
