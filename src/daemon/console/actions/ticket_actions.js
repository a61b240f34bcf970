// The action on a named ticket: retry the jobs that did not succeed.

import { command } from "./command.js";
import { hasNoConsumer, loadConsumers } from "./consumers.js";
import { openAction } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted } from "./format.js";

/** @import { Context, Ticket } from "./types.js" */

/** @typedef {{job: number, msgId: string, queueName: string}} RemainingDeadLetter */

const lettersNamedMax = 10;

/** @param {Ticket} ticket */
export const failedIn = (ticket) => ticket.finishedJobNum - ticket.succeededJobNum;

/** @param {RemainingDeadLetter[]} letters */
function remainingRemark(letters) {
  if (letters.length === 0) return "";
  const names = letters
    .slice(0, lettersNamedMax)
    .map(({ job, msgId, queueName }) => `job ${job} (message ${msgId} in ${queueName})`);
  if (letters.length > names.length) names.push(`and ${count(letters.length - names.length)} more`);
  return ` Dead letters remain, and a redrive would run their jobs again: ${names.join(", ")}.`;
}

/** @param {Context} context @param {string} queueName @param {AbortSignal} signal */
const workerRemark = async (context, queueName, signal) =>
  hasNoConsumer(await loadConsumers(context, queueName, signal))
    ? " No worker is there; the jobs wait until you start the queue's worker."
    : "";

/** @param {Context} context @param {string} queueName @param {Ticket} ticket */
export function retryTicket(context, queueName, { ticket, haltAfter, jobNum }) {
  const options = { "--retry": true, "--detach": true, "--halt": haltAfter?.toString() };
  openAction(context, {
    title: `Retry ${ticket}?`,
    confirm: "Retry",
    text:
      "The jobs that did not succeed are queued again. Their dead letters are removed." +
      (haltAfter ? ` The batch halts again after ${counted(haltAfter, "failure")}.` : ""),
    command: () => command("results", [queueName, ticket], options),
    async preview(_, signal) {
      const onlyCounts = { queueName, ticket, afterJob: jobNum };
      const counts = await context.api.read("ReadTicket", onlyCounts, signal);
      const remark = h("span.warning", await workerRemark(context, queueName, signal));
      return [h("strong", counted(failedIn(counts), "job")), " would run again.", remark];
    },
    async run(_, { signal, report }) {
      const remark = await workerRemark(context, queueName, signal);
      let queued = 0;
      /** @type {RemainingDeadLetter[]} */
      const remaining = [];
      const notice = () => `Queued ${counted(queued, "job")} again.${remainingRemark(remaining)}`;
      const request = { queueName, ticket, operation: "retry" };
      for (let afterJob = 0; afterJob !== undefined && !signal.aborted; ) {
        const step = await context.api.change("ChangeTicket", { ...request, afterJob });
        queued += step.movedMsgNum;
        remaining.push(...(step.remainingDeadLetterList ?? []));
        afterJob = step.nextSequence;
        report(notice());
      }
      return notice() + (queued > 0 ? remark : "");
    },
  });
}
