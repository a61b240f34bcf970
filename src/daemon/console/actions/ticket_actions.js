// The jobs of a ticket that did not succeed: find them, and retry them if the ticket has a name.

import { command } from "./command.js";
import { hasNoConsumer, loadConsumers } from "./consumers.js";
import { openAction } from "./dialog.js";
import { h } from "./dom.js";
import { count, counted } from "./format.js";

/** @import { Context, JobResult, Ticket } from "./types.js" */

/** @typedef {{job: number, msgId: string, queueName: string}} RemainingDeadLetter */

const lettersNamedMax = 10;
const jobsPerRequest = 256;
const requestsMax = 20;
const failuresMax = 50;

/** @param {Ticket} ticket */
export const failedIn = (ticket) => ticket.finishedJobNum - ticket.succeededJobNum;

/**
 * Returns the first failed jobs that match, and in `next` where to go on if there may be more.
 * @param {Context} context
 * @param {Ticket} of
 * @param {{queueName: string, afterJob?: number, matches?: (job: JobResult) => boolean}} wanted
 * @param {AbortSignal} signal
 * @returns {Promise<{jobs: JobResult[], next?: number}>}
 */
export async function findFailures({ api }, of, wanted, signal) {
  const { queueName, afterJob = 0, matches = () => true } = wanted;
  /** @type {JobResult[]} */
  const jobs = [];
  let after = Math.max(afterJob, of.collectedJobNum);
  for (let requests = 0, seen = 0; requests < requestsMax && after < of.jobNum; requests++) {
    // Jobs are asked for by number, because reading in order stops at one that is unfinished.
    const job = Array.from({ length: jobsPerRequest }, (_, at) => after + at + 1);
    /** @type {{resultList: JobResult[]}} */
    const page = await api.read("ReadTicket", { queueName, ticket: of.ticket, job }, signal);
    const failed = page.resultList.filter((each) => each.outcome !== "succeeded" || each.outputCut);
    jobs.push(...failed.filter(matches));
    if (jobs.splice(failuresMax).length > 0) return { jobs, next: jobs.at(-1)?.job };
    seen += failed.length;
    if (seen >= failedIn(of)) return { jobs };
    after = page.resultList.at(-1)?.job ?? after + jobsPerRequest;
  }
  return { jobs, next: after < of.jobNum ? after : undefined };
}

/**
 * The same rule as JobResult::may_not_have_run in client/messages.h.
 * @param {JobResult} job
 */
const mayNotHaveRun = ({ exitStatus, outcome, attempts }) =>
  exitStatus === undefined && (outcome === "failed" || (outcome === "gone" && attempts > 0));

/** @param {Context} context @param {string} queueName @param {Ticket} of @param {AbortSignal} signal */
async function doubtRemark(context, queueName, of, signal) {
  const wanted = { queueName, matches: mayNotHaveRun };
  const { jobs, next } = await findFailures(context, of, wanted, signal);
  if (jobs.length === 0 && !next) return "";
  const which =
    jobs.length > 0
      ? `No worker reported on ${next ? "at least " : ""}${counted(jobs.length, "job")}.`
      : "There are too many jobs to check them all.";
  return ` ${which} A program may still be running, and then both will run.`;
}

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

/** @param {Context} context @param {string} queueName @param {Ticket} listed */
export function retryTicket(context, queueName, listed) {
  const { ticket, haltAfter, jobNum } = listed;
  // Results include the output, so they are read again only if the number of failures changes.
  let doubt = { failed: 0, remark: "" };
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
      const [present, failed] = [{ ...listed, ...counts }, failedIn(counts)];
      if (failed !== doubt.failed)
        doubt = { failed, remark: await doubtRemark(context, queueName, present, signal) };
      const remark = h("span.warning", doubt.remark, await workerRemark(context, queueName, signal));
      return [h("strong", counted(failed, "job")), " would run again.", remark];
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
