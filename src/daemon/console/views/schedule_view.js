// The schedules of a namespace, and the dialogs that add and remove one.

import { updateFailures } from "./attention.js";
import { command } from "./command.js";
import { openAction } from "./dialog.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { loadSchedules } from "./inventory.js";
import { queueHref } from "./router.js";
import { pagedTable } from "./table.js";
import { formatDuration, parseDuration } from "./values.js";
import { button, card, empty, heading, link, loading, moment, none, number } from "./widgets.js";

/** @import { Column } from "./table.js" */
/** @import { Context, Schedule, View } from "./types.js" */

/** @param {Schedule} schedule */
export const recurrence = ({ intervalSeconds, cronExpression, timeZone }) =>
  intervalSeconds > 0
    ? `every ${formatDuration(intervalSeconds)}`
    : `${cronExpression} (${timeZone || "UTC"})`;

/** @param {string} when */
const isCron = (when) => when.startsWith("@") || when.split(/\s+/).length >= 5;

/** @param {string} when @param {string} zone */
function timingParams(when, zone) {
  if (isCron(when)) return { cronExpression: when, timeZone: zone || undefined };
  const example = "an interval such as 5m or 1h30m, or a cron expression such as 0 3 * * *";
  const intervalSeconds = parseDuration(when, "When", example);
  if (zone) throw new Error("Time zone: leave it empty for an interval, or use a cron expression.");
  return { intervalSeconds };
}

/** @param {Context} context */
function addSchedule(context) {
  const half = { required: true, isHalf: true };
  openAction(context, {
    title: "Add schedule",
    confirm: "Add",
    fields: [
      { ...half, name: "name", label: "Name", parameter: "scheduleName" },
      { ...half, name: "queue", label: "Queue", parameter: "queueName" },
      {
        ...half,
        name: "when",
        label: "When",
        parameter: "cronExpression intervalSeconds",
        hint: "An interval of 1s to 365d, or a cron expression",
      },
      {
        name: "zone",
        label: "Time zone",
        parameter: "timeZone",
        isHalf: true,
        hint: "Of a cron expression; UTC by default",
      },
      { name: "body", label: "Body", parameter: "msgBody", type: "lines", rows: 4, required: true },
    ],
    command: ({ name, queue, when, zone, body }) =>
      (body === "-" ? "printf %s - | " : "") + // That operand stands for standard input.
      command("schedule add", [name || "NAME", body || "BODY"], {
        "--to": queue || "QUEUE",
        [isCron(when) ? "--cron" : "--every"]: when || "INTERVAL",
        "--time-zone": zone || undefined,
      }),
    async run({ name, queue, when, zone, body }) {
      await context.api.change("CreateSchedule", {
        scheduleName: name,
        queueName: queue,
        msgBody: body,
        ...timingParams(when, zone),
      });
      return `Added schedule ${name}.`;
    },
  });
}

/** @param {Context} context @param {Schedule} schedule */
function removeSchedule(context, { scheduleName, queueName }) {
  openAction(context, {
    title: `Remove schedule ${scheduleName}`,
    text: `It sends nothing more to ${queueName}. The messages that it has sent are kept.`,
    confirm: "Remove",
    isDestructive: true,
    command: () => command("schedule remove", [scheduleName]),
    async run() {
      await context.api.change("DeleteSchedule", { scheduleName });
      return `Removed schedule ${scheduleName}.`;
    },
  });
}

/** @param {Context} context @returns {Column<Schedule>[]} */
function columns(context) {
  const { api, rights } = context;
  return [
    { title: "Schedule", class: "name", cell: (row) => row.scheduleName },
    { title: "Queue", class: "name", cell: (row) => link(queueHref(row.queueName), row.queueName) },
    { title: "When", class: "wraps", cell: recurrence },
    {
      title: "Next run",
      cell: (row) => (row.nextTime > 0 ? moment(row.nextTime * 1000, api.now()) : none),
    },
    {
      title: "Body",
      class: "clipped",
      cell: ({ msgBody }) =>
        msgBody ? h("span.mono", { title: msgBody }, msgBody.slice(0, 200)) : none,
    },
    { title: "Sent", class: "number", cell: (row) => number(row.sentMsgNum) },
    { title: "Missed", class: "number", cell: (row) => number(row.missedMsgNum) },
    {
      title: "Error",
      class: "wraps",
      cell: ({ failure }) => (failure ? h("span.problem", failure) : none),
    },
    {
      title: "Action",
      cell: (row) =>
        (rights.may("send", row.queueName) || rights.may("manage", row.queueName)) &&
        button("Remove", () => removeSchedule(context, row), "danger"),
    },
  ];
}

/** @param {Context} context @param {Schedule[]} schedules */
function scheduleCard(context, schedules) {
  if (schedules.length === 0) {
    const example = command("schedule add", ["tick", "go"], { "--every": "5m", "--to": "QUEUE" });
    return h("div.card", empty("No schedules", "A schedule sends a message regularly:", example));
  }
  const rows = pagedTable("Schedules", columns(context), schedules, (row) => row.scheduleName);
  return card("Schedules", { note: count(schedules.length) }, rows);
}

/** @param {Context} context @returns {View} */
export function scheduleView(context) {
  const mayAdd = context.rights.maySome("send") && context.rights.mayLink;
  /** @type {Schedule[] | undefined} */
  let schedules;
  return {
    title: "Schedules",
    async load(signal) {
      schedules = await updateFailures(context, await loadSchedules(context, signal), signal);
    },
    draw: () => [
      heading({
        title: "Schedules",
        actions: mayAdd && button("Add schedule", () => addSchedule(context), "primary"),
      }),
      h("div.view.stacks", schedules ? scheduleCard(context, schedules) : loading),
    ],
  };
}
