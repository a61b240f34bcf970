// Places the boxes of the flow diagram in columns, so that every arrow points to the right.

import { compareNames } from "./names.js";

/** @import { Arrow, Box } from "./flow_graph.js" */

/**
 * @typedef {object} Place Of a box, or of an arrow that passes through a column.
 * @property {Box} [box]
 * @property {number} column
 * @property {number} y Of its middle.
 * @property {Place[]} before The places from which arrows come.
 * @property {Place[]} after
 */

/** @typedef {{arrow: Arrow, places: Place[]}} Route */

export const boxHeight = 48;
const gap = 14;
const groupGap = 20;

/** @param {Place} place */
const heightOf = (place) => (place.box ? boxHeight : 4);

/** @param {Place[]} places */
const middleOf = (places) => places.reduce((sum, { y }) => sum + y, 0) / places.length;

/**
 * Returns the column of each box: right of all that feeds it.
 * @param {Box[]} boxes
 */
function assignColumns(boxes) {
  const shown = new Set(boxes);
  const first = boxes.some(({ kind }) => kind !== "queue" && kind !== "schedule") ? 2 : 0;
  const starts = { topic: 0, subscription: 1, schedule: first && 1, queue: first, endpoint: first };
  /** @type {Map<Box, number>} */
  const columns = new Map();
  /** @param {Box} box @returns {number} */
  const columnOf = (box) => {
    const known = columns.get(box);
    if (known !== undefined) return known;
    const least = starts[box.kind];
    columns.set(box, least); // This ends the recursion if dead-letter queues form a cycle.
    const sources = box.incoming.filter(({ from }) => shown.has(from));
    const column = Math.max(least, ...sources.map(({ from }) => columnOf(from) + 1));
    columns.set(box, column);
    return column;
  };
  boxes.forEach(columnOf);
  return columns;
}

/** @param {Arrow} arrow @param {Place} from @param {Place} to @returns {Route} */
function route(arrow, from, to) {
  const places = [from];
  for (let column = from.column + 1; column < to.column; column++)
    places.push({ column, y: 0, before: [], after: [] });
  places.push(to);
  for (let at = 1; at < places.length; at++) {
    places[at - 1].after.push(places[at]);
    places[at].before.push(places[at - 1]);
  }
  return { arrow, places };
}

/**
 * Returns the sets of places that arrows connect.
 * @param {Place[]} places
 */
function connectedGroups(places) {
  const seen = new Set();
  return places.flatMap((start) => {
    if (seen.has(start)) return [];
    const group = new Set([start]);
    for (const place of group) {
      seen.add(place);
      for (const next of [...place.after, ...place.before]) group.add(next);
    }
    return [[...group]];
  });
}

/**
 * Puts each place of a column as near to its wish as those above it allow.
 * @param {Place[]} column
 * @param {number} top
 * @param {(place: Place) => number} wishOf NaN: last.
 */
function stack(column, top, wishOf) {
  const wishes = column.map((place) => ({ place, wish: wishOf(place) }));
  const rank = (/** @type {number} */ wish) =>
    Number.isNaN(wish) ? Number.MAX_SAFE_INTEGER : wish;
  let free = top;
  for (const { place, wish } of wishes.sort((a, b) => rank(a.wish) - rank(b.wish))) {
    place.y = Math.max(free + heightOf(place) / 2, wish || 0);
    free = place.y + heightOf(place) / 2 + gap;
  }
}

/** @param {Place[]} group @param {number} top */
function arrange(group, top) {
  const numbers = [...new Set(group.map((place) => place.column))].sort((a, b) => a - b);
  const columns = numbers.map((number) => group.filter((place) => place.column === number));
  for (const column of columns) stack(column, top, (place) => middleOf(place.before));
  // Topics and subscriptions then move opposite what they feed, but keep their order.
  for (const column of columns.filter(([place]) => place.column < 2).reverse()) {
    let least = top;
    const wishes = new Map(
      column
        .sort((a, b) => a.y - b.y)
        .map((place) => {
          const middle =
            place.box?.kind === "subscription" ? place.after[0]?.y : middleOf(place.after);
          least = Math.max(least, middle || 0);
          return [place, least];
        }),
    );
    stack(column, top, (place) => wishes.get(place) ?? top);
  }
}

/** @param {Box[]} boxes */
export function layOut(boxes) {
  const columns = assignColumns(boxes);
  const sorted = [...columns].sort(([a, i], [b, j]) => i - j || compareNames(a.name, b.name));
  /** @type {Map<Box, Place>} */
  const places = new Map(
    sorted.map(([box, column]) => [box, { box, column, y: 0, before: [], after: [] }]),
  );
  const routes = [...places].flatMap(([box, from]) =>
    box.outgoing.flatMap((arrow) => {
      const to = places.get(arrow.to);
      return to ? route(arrow, from, to) : [];
    }),
  );
  let height = -groupGap - gap;
  for (const group of connectedGroups([...places.values()])) {
    arrange(group, height + groupGap + gap);
    height = Math.max(...group.map((place) => place.y + heightOf(place) / 2));
  }
  return { places, routes, height, columns: Math.max(...columns.values()) + 1 };
}
