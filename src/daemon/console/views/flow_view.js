// The flow diagram: topics, subscriptions, schedules and queues, with rates on the arrows.

import { updateFailures } from "./attention.js";
import { h } from "./dom.js";
import { flowGraph, neighborhood } from "./flow_graph.js";
import { boxHeight, layOut } from "./flow_layout.js";
import { count, rate } from "./format.js";
import { listedMax, loadInventory, loadSchedules } from "./inventory.js";
import { contains } from "./names.js";
import { hrefWith, param } from "./router.js";
import { card, empty, heading, link, loading, paramInput } from "./widgets.js";

/** @import { Box } from "./flow_graph.js" */
/** @import { Place, Route } from "./flow_layout.js" */
/** @import { Context, View } from "./types.js" */

const boxesMax = 60;
const boxWidth = 204;
const columnWidth = 312;
const labelCharacters = 23;
const noteCharacters = 33;
const margin = 20;

/**
 * Names often differ only at the end, so the middle is left out.
 * @param {string} text
 * @param {number} most
 */
const shortened = (text, most) =>
  text.length > most ? `${text.slice(0, most - 9)}…${text.slice(-8)}` : text;

/** @param {Place} place */
const leftOf = (place) => place.column * columnWidth;

/** @param {Box} box */
const isLinked = (box) => box.incoming.length + box.outgoing.length > 0;

/** @param {Route} route */
function arrowShape({ arrow, places }) {
  const segments = places.slice(1).map((to, at) => {
    const from = places[at];
    const [start, end] = [leftOf(from) + boxWidth, leftOf(to) - (to.box ? 7 : 0)];
    const bend = (start + end) / 2;
    const curve = `C${bend},${from.y} ${bend},${to.y} ${end},${to.y}`;
    return `${at === 0 ? "M" : "L"}${start},${from.y} ${curve}`;
  });
  const last = places[places.length - 1];
  const classes = [arrow.isDeadLetter && "dead", arrow.rate && "busy"].filter(Boolean).join(" ");
  return h(
    "g.arrow",
    { class: classes },
    h("path.line", { d: segments.join(" ") }),
    h("path.head", { d: `M${leftOf(last)},${last.y} l-8,-4.5 v9 z` }),
  );
}

/**
 * A label lies on the end of the arrow that it shares with fewer others.
 * @param {Route} route
 */
function arrowLabel({ arrow, places: [from, to] }) {
  if (arrow.rate === undefined) return false;
  const along =
    from.after.length > to.before.length ? 0.72 : from.after.length < to.before.length ? 0.28 : 0.5;
  const eased = along * along * (3 - 2 * along);
  const [start, end] = [leftOf(from) + boxWidth, leftOf(to) - 7];
  const x = start + (end - start) * (1.5 * along * (1 - along) + along ** 3);
  return h(
    "text.rate",
    { x, y: from.y + (to.y - from.y) * eased + 4, class: arrow.rate ? "busy" : undefined },
    rate(arrow.rate),
  );
}

/**
 * Says in words what the arrows of a box show.
 * @param {Box} box
 */
function description({ kind, name, label, note, outgoing }) {
  const arrows = outgoing.slice(0, boxesMax).map((arrow) => {
    const speed = arrow.rate === undefined ? "" : ` at ${rate(arrow.rate)}`;
    return `${arrow.isDeadLetter ? "dead letters " : ""}to ${arrow.to.label}${speed}`;
  });
  return [kind === "endpoint" ? label : name, note, ...arrows].join(", ");
}

/** @param {Box} box @param {Place} place @param {boolean} isCenter */
function boxShape(box, place, isCenter) {
  const { label, href } = box;
  const props = {
    key: `${box.kind} ${box.name}`,
    href,
    class: [box.kind, box.tone, isCenter && "center", !href && "outside"].filter(Boolean).join(" "),
  };
  const [x, y] = [leftOf(place), place.y - boxHeight / 2];
  return h(
    href ? "a.box" : "g.box",
    props,
    h("title", description(box)),
    h("rect", { x, y, width: boxWidth, height: boxHeight, rx: 8 }),
    h("rect.mark", { x: x + 8, y: y + 10, width: 4, height: boxHeight - 20, rx: 2 }),
    h("text.label", { x: x + 20, y: y + 21 }, shortened(label, labelCharacters)),
    h("text.note", { x: x + 20, y: y + 37 }, shortened(box.note, noteCharacters)),
  );
}

/** @param {Box[]} boxes @param {Box[]} centers */
function diagram(boxes, centers) {
  const layout = layOut(boxes);
  const width = (layout.columns - 1) * columnWidth + boxWidth + 2 * margin;
  const height = layout.height + 2 * margin;
  const viewBox = `${-margin} ${-margin} ${width} ${height}`;
  return h(
    "div.scroll",
    { tabindex: 0, role: "group", "aria-label": "Flow diagram" },
    h(
      "svg.flow",
      { width, height, viewBox },
      h("g", layout.routes.map(arrowShape)),
      h("g", layout.routes.map(arrowLabel)),
      h(
        "g",
        [...layout.places].map(([box, place]) => boxShape(box, place, centers.includes(box))),
      ),
    ),
  );
}

const legend = [
  ["topic", "Topic"],
  ["subscription", "Subscription"],
  ["schedule", "Schedule"],
  ["queue", "Queue"],
  ["dead", "Dead letters"],
].map(([kind, text]) => h("span.legend", { class: kind }, text));

/**
 * A queue and a topic may share a name.
 * @param {Box[]} boxes
 * @param {string} name
 */
function named(boxes, name) {
  const own = boxes.filter((box) => box.kind !== "endpoint");
  const exact = own.filter((box) => box.name.toLowerCase() === name.toLowerCase());
  return exact.length > 0 ? exact : own.filter((box) => contains(box.name, name)).slice(0, 1);
}

/** @param {Box[]} boxes @param {Box[]} centers @param {string} note */
function neighborhoodCard(boxes, centers, note) {
  const near = neighborhood(centers, boxesMax);
  return card(
    `Around ${centers[0].name}`,
    { note: near.isCut ? `Only the nearest ${boxesMax} are shown.` : note, tools: legend },
    diagram(near.boxes, centers),
  );
}

/** @param {Box[]} boxes */
function unlinkedCard(boxes) {
  const shown = boxes.slice(0, boxesMax);
  const note =
    shown.length < boxes.length ? `${shown.length} of ${count(boxes.length)}` : count(boxes.length);
  return (
    boxes.length > 0 &&
    card(
      "Not linked",
      { note },
      h(
        "ul.tiles",
        shown.map((box) =>
          h("li", { class: box.kind }, link(box.href ?? "", box.name), h("span.muted", box.note)),
        ),
      ),
    )
  );
}

/** @param {Box[]} boxes */
function content(boxes) {
  const name = param("name").trim();
  if (name) {
    const centers = named(boxes, name);
    if (centers.length > 0) return neighborhoodCard(boxes, centers, "");
    return h(
      "div.card",
      empty("Nothing has such a name", link(hrefWith({ name: undefined }), "Show the whole flow")),
    );
  }
  const linked = boxes.filter(isLinked);
  const rest = unlinkedCard(boxes.filter((box) => !isLinked(box)));
  if (linked.length > boxesMax) {
    const center = linked.find((box) => box.tone === "bad") ?? linked[0];
    const note = `${count(linked.length)} are too many for one diagram. Type another name.`;
    return [neighborhoodCard(boxes, [center], note), rest];
  }
  const advice = "Subscriptions, schedules and dead-letter queues appear here as arrows:";
  const example =
    "cmq subscribe TOPIC NAME --to queue:QUEUE\n" +
    "cmq queue set QUEUE --dead-letter FAILED --max-receives 5";
  if (linked.length === 0)
    return [h("div.card", empty("Nothing is linked yet", advice, example)), rest];
  return [
    card("Diagram", { note: "Messages per second", tools: legend }, diagram(linked, [])),
    rest,
  ];
}

/** @param {Context} context @returns {View} */
export function flowView(context) {
  /** @type {Box[] | undefined} */
  let boxes;
  let isPartial = false;
  return {
    title: "Flow",
    async load(signal) {
      const inventory = await loadInventory(context, signal);
      const schedules = await updateFailures(context, await loadSchedules(context, signal), signal);
      boxes = flowGraph(inventory, schedules, context.rates, context.api.now());
      isPartial = inventory.isPartial;
    },
    draw: () => [
      heading({ title: "Flow", actions: paramInput("name", "Show around a name") }),
      isPartial &&
        h("p.note", `The diagram knows only the first ${count(listedMax)} of each kind.`),
      boxes ? content(boxes) : loading,
    ],
  };
}
