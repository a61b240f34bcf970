// Line charts of the last minutes.

import { h } from "./dom.js";
import { count, rate, short, span } from "./format.js";

/** @import { Point, Sample } from "./rates.js" */
/** @typedef {{label: string, of: keyof Sample}} Line */

const spanMinMs = 30_000;

/**
 * Returns the time that a chart covers. It grows with the data.
 * @param {Point[]} points
 */
const spanOf = (points) => Math.max((points.at(-1)?.time ?? 0) - (points[0]?.time ?? 0), spanMinMs);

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
  const [top, spanMs, end] = [topOf(points, lines), spanOf(points), points.at(-1)?.time ?? 0];
  const x = (/** @type {Point} */ point) => (100 - ((end - point.time) / spanMs) * 100).toFixed(2);
  const shapes = (/** @type {Line} */ { of }) => {
    const path = points.map((point) => `${x(point)},${(100 - (point[of] / top) * 100).toFixed(2)}`);
    return h(
      "g",
      { class: of },
      h("polygon", { points: `${x(points[0])},100 ${path.join(" ")} 100,100` }),
      h("polyline", { points: path.join(" ") }),
    );
  };
  const props = { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" };
  return h("svg.plot", props, points.length > 1 && lines.map(shapes));
}

/**
 * A small chart for a row of a table.
 * @param {Point[]} points
 * @param {(keyof Sample)[]} values
 */
export const sparkline = (points, values) =>
  h(
    "span.sparkline",
    { class: points.every((point) => point.in + point.out === 0) && "idle" },
    plot(
      points,
      values.map((of) => ({ label: of, of })),
    ),
  );

/** @param {string} title @param {Point[]} points @param {Line[]} lines */
export function chart(title, points, lines) {
  const top = topOf(points, lines);
  const legend = (/** @type {Line} */ { label, of }) => {
    const latest = points.at(-1)?.[of];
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
      h("div.chart-x", h("span", `${span(spanOf(points) / 1000)} ago`), h("span", "now")),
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
    ]),
    chart("Backlog", points, [{ label: "Messages", of: "held" }]),
  );
}
