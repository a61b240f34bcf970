// Redrives all dead letters of a queue, or those of one subscription.

import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { count, counted } from "./format.js";
import { isUncommitted, redriveEffect, redriveNotice } from "./message_actions.js";
import { redriveOutcome } from "./redrive_outcome.js";
import { peekMax } from "./scan.js";
import { selectionParams } from "./selection_actions.js";

/** @import { Task } from "./dialog.js" */
/** @import { Moved } from "./message_actions.js" */
/** @import { Context, Message, MessagePage, QueueDetails } from "./types.js" */

const redriveBatch = 1000;

/**
 * Yields pages of the messages in a phase, without bodies. Their number at the start bounds the
 * loop, because messages that fail again come back meanwhile.
 * @param {Context} context
 * @param {string} queueName
 * @param {"ready" | "delayed"} phase
 * @param {Task} task
 */
export async function* pagesOf({ api }, queueName, phase, { signal, report }) {
  const queue = await api.read("GetQueueAttributes", { queueName }, signal);
  let left = phase === "ready" ? queue.activeMsgNum : queue.delayMsgNum;
  /** @type {number | undefined} */
  let startSequence = 0;
  while (left > 0 && startSequence !== undefined && !signal.aborted) {
    report(`${counted(left, "message")} to go.`);
    const params = { queueName, phase, numOfMsg: Math.min(left, peekMax), withBodies: false };
    /** @type {MessagePage} */
    const page = await api.read("PeekMessage", { ...params, startSequence }, signal);
    if (page.msgInfoList.length > 0) yield page.msgInfoList;
    left -= page.msgInfoList.length;
    startSequence = page.nextSequence;
  }
}

/**
 * Redrives the ready messages that are wanted, except for uncommitted transactions.
 * @param {Context} context
 * @param {string} queueName
 * @param {Task} task
 * @param {(message: Message) => boolean} isWanted
 * @returns {Promise<Moved>}
 */
async function redriveById(context, queueName, task, isWanted) {
  const sum = { movedMsgNum: 0, skippedMsgNum: 0, skippedTransactionNum: 0 };
  for await (const messages of pagesOf(context, queueName, "ready", task)) {
    const wanted = messages.filter(isWanted);
    const chosen = wanted.filter((message) => !isUncommitted(message));
    sum.skippedTransactionNum += wanted.length - chosen.length;
    if (chosen.length === 0) continue;
    const step = await context.api.change("RedriveMessagesById", selectionParams(queueName, chosen));
    sum.movedMsgNum += step.movedMsgNum;
    sum.skippedMsgNum += step.skippedMsgNum;
    if (step.fullQueueName) return { ...step, ...sum };
  }
  return sum;
}

/**
 * Lets the broker choose the messages. It skips uncommitted transactions.
 * @param {Context} context
 * @param {string} queueName
 * @param {Task} task
 * @returns {Promise<Moved>}
 */
async function redriveInBatches({ api }, queueName, { signal, report }) {
  const sum = { movedMsgNum: 0, skippedMsgNum: 0, skippedTransactionNum: 0 };
  // The count bounds the loop, because messages that fail again come back meanwhile.
  const { activeMsgNum } = await api.read("GetQueueAttributes", { queueName }, signal);
  /** @type {number | undefined} */
  let startSequence = 0;
  let left = activeMsgNum;
  while (left > 0 && startSequence !== undefined && !signal.aborted) {
    const numOfMsg = Math.min(left, redriveBatch);
    /** @type {Moved & {nextSequence?: number}} */
    const step = await api.change("MoveMessages", { queueName, startSequence, numOfMsg });
    const { movedMsgNum, skippedMsgNum, skippedTransactionNum = 0 } = step;
    sum.movedMsgNum += movedMsgNum;
    sum.skippedMsgNum += skippedMsgNum;
    sum.skippedTransactionNum += skippedTransactionNum;
    if (step.fullQueueName) return { ...step, ...sum };
    startSequence = step.nextSequence;
    left -= movedMsgNum + skippedMsgNum + skippedTransactionNum;
    report(`Moved ${count(sum.movedMsgNum)} of ${count(activeMsgNum)}.`);
  }
  return sum;
}

/** @param {Context} context @param {QueueDetails} queue */
export function redriveAll(context, { queueName }) {
  openAction(context, {
    title: `Redrive all of ${queueName}?`,
    confirm: "Redrive",
    text: `${redriveEffect} Transactions that were never committed stay, as do other messages.`,
    async preview(_, signal) {
      const { activeMsgNum } = await context.api.read("GetQueueAttributes", { queueName }, signal);
      return `It has ${counted(activeMsgNum, "ready message")}.`;
    },
    command: () => command("queue redrive", [queueName]),
    async run(_, task) {
      const moved = await redriveInBatches(context, queueName, task);
      return redriveOutcome(context.api, queueName, moved, task.signal);
    },
  });
}

/** @param {Context} context @param {string} name @param {string} dead Its dead-letter queue. */
export function redriveSubscription(context, name, dead) {
  const isOwn = (/** @type {Message} */ message) =>
    message.originalQueueName?.toLowerCase() === name.toLowerCase();
  openAction(context, {
    title: `Redrive the dead letters of ${name}?`,
    confirm: "Redrive",
    text: `They return from ${dead} to this subscription. Other messages stay there.`,
    command: () => command("queue redrive", [name]),
    run: async (_, task) => redriveNotice(await redriveById(context, dead, task, isOwn)),
  });
}
