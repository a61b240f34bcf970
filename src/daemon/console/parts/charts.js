// Line charts of up to an hour. Time that was not measured stays blank.

import { h } from "./dom.js";
import { count, rate, short, span } from "./format.js";
import { gapMinMs, since, sparklineMs } from "./rates.js";

/** @import { Point, Sample } from "./rates.js" */
/** @typedef {{label: string, of: keyof Sample}} Line */

/** @type {Line[]} */
const failureLines = [
  { label: "Failed", of: "failed" },
  { label: "Dropped", of: "dropped" },
];

/**
 * Leaves out a line that is always at zero, where it would cover the others.
 * @param {Point[]} points
 */
const failureLinesOf = (points) => failureLines.filter(({ of }) => points.some((each) => each[of]));

/** @param {Point[]} points */
const isCurrent = (points) => Date.now() - (points.at(-1)?.time ?? 0) <= gapMinMs;

/** @param {Point[]} points */
const endOf = (points) => (isCurrent(points) ? points[points.length - 1].time : Date.now());

/**
 * Returns the runs of points between gaps.
 * @param {Point[]} points
 */
function stretchesOf(points) {
  const starts = points.flatMap((point, at) => (at === 0 || point.followsGap ? at : []));
  return starts.map((start, at) => points.slice(start, starts[at + 1]));
}

/**
 * Returns a round number above all values.
 * @param {Point[]} points
 * @param {Line[]} lines
 */
function topOf(points, lines) {
  const most =
    Math.max(1, ...lines.flatMap((line) => points.map((point) => point[line.of]))) * 1.05;
  const power = 10 ** Math.floor(Math.log10(most));
  return power * ([2, 4, 6, 8].find((step) => step * power >= most) ?? 10);
}

/**
 * Draws in a box of 100 by 100, which CSS stretches.
 * @param {Point[]} points
 * @param {Line[]} lines
 */
function plot(points, lines) {
  const [top, start, end] = [topOf(points, lines), points[0]?.time, endOf(points)];
  const x = (/** @type {Point} */ { time }) => (((time - start) / (end - start)) * 100).toFixed(2);
  const shapes = (/** @type {Line} */ { of }) =>
    stretchesOf(points).map((run) => {
      const path = run.map((point) => `${x(point)},${(100 - (point[of] / top) * 100).toFixed(2)}`);
      const [left, right] = [run[0], run[run.length - 1]].map(x);
      return h(
        "g",
        { class: of },
        h("polygon", { points: `${left},100 ${path.join(" ")} ${right},100` }),
        h("polyline", { points: path.join(" ") }),
      );
    });
  const props = { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" };
  return h("svg.plot", props, end > start && lines.map(shapes));
}

/**
 * A small chart for a row of a table.
 * @param {Point[]} points
 * @param {(keyof Sample)[]} values
 */
export function sparkline(points, values) {
  const recent = since(points, Date.now() - sparklineMs);
  const lines = [...values.map((of) => ({ label: of, of })), ...failureLinesOf(recent)];
  const isIdle = recent.every((point) => lines.every(({ of }) => point[of] === 0));
  return h("span.sparkline", { class: isIdle && "idle" }, plot(recent, lines));
}

/** @param {string} title @param {Point[]} points @param {Line[]} lines */
export function chart(title, points, lines) {
  const top = topOf(points, lines);
  const begins = points[0] && `${span((endOf(points) - points[0].time) / 1000)} ago`;
  const legend = (/** @type {Line} */ { label, of }) => {
    const latest = isCurrent(points) ? points.at(-1)?.[of] : undefined;
    const value = of === "held" && latest !== undefined ? count(latest) : rate(latest);
    return h("span.legend", { class: of }, label, " ", h("strong", value));
  };
  return h(
    "section.card.chart",
    { "aria-label": title },
    h("div.card-head", h("h2", title), h("div.actions", lines.map(legend))),
    h(
      "div.chart-area",
      { "aria-hidden": "true" },
      h(
        "div.chart-y",
        [top, top / 2, 0].map((value) => h("span", short(value))),
      ),
      plot(points, lines),
      h("div.chart-x", h("span", begins), h("span", "now")),
    ),
  );
}

/**
 * The two charts of a queue, a subscription, or all queues.
 * @param {Point[]} points
 */
export function trafficCharts(points) {
  return h(
    "div.columns",
    chart("Throughput", points, [
      { label: "In", of: "in" },
      { label: "Out", of: "out" },
      ...failureLinesOf(points),
    ]),
    chart("Backlog", points, [{ label: "Messages", of: "held" }]),
  );
}
