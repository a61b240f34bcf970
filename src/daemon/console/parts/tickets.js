// The tickets of a queue (man/jobs.md), and the running and failed jobs of the one in the URL.

import { body, standardError } from "./body.js";
import { command } from "./command.js";
import { h } from "./dom.js";
import { ApiError } from "./errors.js";
import { bytes, count, span } from "./format.js";
import { isNamedTicket } from "./names.js";
import { hrefWith, messageHref, numberParam, param } from "./router.js";
import { selectionButtons } from "./selection_actions.js";
import { pagedTable, pager, table } from "./table.js";
import { failedIn, findFailures, retryTicket } from "./ticket_actions.js";
import { button, card, commandLine, link, none, number } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Column } from "./table.js" */
/** @import { Context, JobResult, Message, QueueDetails, Ticket } from "./types.js" */

export const ticketParams = ["ticket", "after-job"];
const inputBytesMax = 48; // The broker keeps no more of a job with its result.

/** @param {Ticket} ticket @param {string} text */
const ticketLink = ({ ticket }, text) => link(hrefWith({ ticket, "after-job": undefined }), text);

/** @param {Ticket} ticket */
const failureLink = (ticket) =>
  failedIn(ticket) > 0 ? ticketLink(ticket, `${count(failedIn(ticket))} failed`) : number(0);

/** @type {Column<Ticket>[]} */
const ticketColumns = [
  { title: "Ticket", class: "name", sortBy: (t) => t.ticket, cell: (t) => ticketLink(t, t.ticket) },
  { title: "Done", class: "number", cell: (t) => number(t.succeededJobNum) },
  { title: "Failed", class: "number", sortBy: failedIn, cell: failureLink },
  { title: "Waiting", class: "number", cell: (t) => number(t.jobNum - t.finishedJobNum) },
  { title: "Size", class: "number wide", cell: (t) => bytes(t.storedBytes ?? 0) },
  { title: "Age", class: "number wide", cell: (t) => span(t.ageSeconds ?? 0) },
  { title: "Owner", class: "mono wide", cell: (t) => t.owner ?? none },
];

/** @param {Context} context @param {string} queueName @returns {Column<Ticket>} */
const retryColumn = (context, queueName) => ({
  title: "Actions",
  cell: (t) =>
    isNamedTicket(t.ticket) && failedIn(t) > 0
      ? button("Retry", () => retryTicket(context, queueName, t))
      : none,
});

/**
 * Only a named ticket has the whole input. Without a name, a start of full length counts as cut.
 * @param {JobResult} job
 */
const isCut = ({ bodyStart, inputBase64 }) =>
  inputBase64
    ? inputBase64.length > (inputBytesMax / 3) * 4
    : new Blob([bodyStart]).size >= inputBytesMax;

/**
 * The part of a character at the cut arrives as U+FFFD.
 * @param {JobResult} job
 */
const inputOf = (job) => (isCut(job) ? job.bodyStart.replace(/\uFFFD*$/, "…") : job.bodyStart);

/** @param {string} base64 */
function wholeInput(base64) {
  const input = Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0));
  const msgBody = new TextDecoder("utf-8", { ignoreBOM: true }).decode(input);
  const msgBodyBase64 = msgBody.includes("\uFFFD") ? base64 : undefined;
  return h("details", h("summary", "Whole input"), body({ msgBody, msgBodyBase64 }));
}

/**
 * An input may have 1 MiB, so it is formatted once.
 * @type {WeakMap<JobResult, Child>}
 */
const inputs = new WeakMap();

/** @param {JobResult} job */
function failureDetails(job) {
  if (job.inputBase64 && isCut(job) && !inputs.has(job))
    inputs.set(job, wholeInput(job.inputBase64));
  const parts = [job.stderr && standardError(job.stderr), inputs.get(job)].filter(Boolean);
  return parts.length > 0 && h("div.message", parts);
}

/** @param {string} queueName @returns {Column<JobResult>[]} */
const jobColumns = (queueName) => [
  { title: "Job", cell: (job) => count(job.job) },
  { title: "Id", class: "mono id", cell: (j) => link(messageHref(j.msgId, queueName), j.msgId) },
  { title: "Input", class: "mono wraps", cell: inputOf },
];

/**
 * @param {Context} context @param {string} queueName @param {boolean} isFifo
 * @returns {Column<JobResult>[]}
 */
const runningColumns = (context, queueName, isFifo) => [
  ...jobColumns(queueName),
  {
    title: "Running for",
    class: "number",
    cell: (job) => (job.inFlightSeconds === undefined ? none : span(job.inFlightSeconds)),
  },
  {
    title: "Actions",
    cell({ msgId }) {
      // Of a running job, only Stop is offered, which needs no more than this.
      const message = /** @type {Message} */ ({ msgId, phase: "inflight", isJob: true, isFifo });
      return selectionButtons(context, queueName, [message]).destructive;
    },
  },
];

/** @type {Column<JobResult>[]} */
const failureColumns = [
  { title: "Attempts", class: "number wide", cell: (job) => number(job.attempts) },
  {
    title: "Reason",
    class: "wraps",
    cell: (job) => job.reason || (job.outputCut ? "its output was cut" : job.outcome),
  },
];

export class Tickets {
  /** @type {{ticketList: Ticket[], nextSequence?: number} | ApiError | undefined} */
  #list;
  /** @type {{ticket: string, jobs: JobResult[], next?: number} | undefined} */
  #failures;
  /** @type {JobResult[]} Of the same ticket. */
  #running = [];
  /** What `#failures` answers. Results include the output, so not every refresh reads them. */
  #search = "";
  #searchedAt = 0;
  #isFifo = false;

  invalidate() {
    this.#search = "";
  }

  /** @param {Context} context @param {QueueDetails} queue @param {AbortSignal} signal */
  async load(context, { queueName, results, fifo }, signal) {
    this.#isFifo = fifo;
    if (!results || !context.rights.may("manage", queueName)) return void (this.#list = undefined);
    try {
      /** @type {{ticketList: Ticket[]}} */
      const list = (this.#list = await context.api.read("ListTickets", { queueName }, signal));
      const open = list.ticketList.find(({ ticket }) => ticket === param("ticket"));
      const isActive = open && open.finishedJobNum < open.jobNum;
      const request = { queueName, ticket: open?.ticket, running: true };
      const running = isActive && (await context.api.read("ReadTicket", request, signal));
      this.#running = running ? running.resultList : [];
      const search = JSON.stringify([ticketParams.map(param), open && failedIn(open)]);
      const now = Date.now();
      const changedAt = now - (open?.unchangedSeconds ?? Infinity) * 1000;
      if (search === this.#search && changedAt < this.#searchedAt) return;
      const wanted = { queueName, afterJob: numberParam("after-job") };
      this.#failures = open && { ...open, ...(await findFailures(context, open, wanted, signal)) };
      [this.#search, this.#searchedAt] = [search, now];
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#list = error; // The rest of the page still works.
    }
  }

  /** @param {Context} context @param {string} queueName */
  draw(context, queueName) {
    return [this.#listCard(context, queueName), this.#list && this.#jobCards(context, queueName)];
  }

  /** @param {Context} context @param {string} queueName */
  #listCard(context, queueName) {
    if (!this.#list) return undefined;
    if (this.#list instanceof ApiError)
      return card("Tickets", { note: `Unknown. ${this.#list.message}` });
    const { ticketList: all, nextSequence } = this.#list;
    const note = `${nextSequence ? "The oldest " : ""}${count(all.length)}`;
    const tools = commandLine(command("results", [queueName]));
    const columns = [...ticketColumns];
    if (context.rights.may("send", queueName)) columns.push(retryColumn(context, queueName));
    const rows = all.length > 0 && pagedTable("Tickets", columns, all, (t) => t.ticket);
    return card("Tickets", { note, tools }, rows);
  }

  /** @param {Context} context @param {string} queueName */
  #jobCards(context, queueName) {
    if (this.#failures?.ticket !== param("ticket")) return undefined;
    const { ticket, jobs, next } = this.#failures;
    const [columns, running] = [jobColumns(queueName), this.#running];
    const withStop = runningColumns(context, queueName, this.#isFifo);
    const runningCard = card(
      "Running jobs",
      { note: `${ticket} · ${count(running.length)} found` },
      running.length > 0 && table("Running jobs", withStop, running, ({ job }) => job),
    );
    const failureCard = card(
      "Failed jobs",
      { note: ticket, tools: button("Refresh", context.refresh) },
      jobs.length > 0 &&
        table("Failed jobs", [...columns, ...failureColumns], jobs, (j) => j.job, failureDetails),
      pager("Failed jobs", `Found ${count(jobs.length)}${next ? ` up to job ${count(next)}` : ""}`, {
        First: numberParam("after-job") > 0 && hrefWith({ "after-job": undefined }),
        Next: next !== undefined && hrefWith({ "after-job": next }),
      }),
    );
    return [runningCard, failureCard];
  }
}
