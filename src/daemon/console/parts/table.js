// Tables, with sorting and paging through the URL.

import { h } from "./dom.js";
import { count } from "./format.js";
import { compareNames } from "./names.js";
import { hrefWith, numberParam, param } from "./router.js";

/** @import { Child } from "./dom.js" */

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Child} cell
 * @property {Child} [header] Replaces the title.
 * @property {string} [class] "number" aligns right; "wide" is left out on a narrow screen.
 * @property {(row: Row) => number | string} [sortBy] Numbers sort descending, names ascending.
 * @property {boolean} [isSorted]
 */

const pageSize = 50;

/**
 * @template Row
 * @param {string} label
 * @param {(Column<Row> | false)[]} columns
 * @param {Row[]} rows
 * @param {(row: Row) => string | number} keyOf
 * @param {(row: Row) => Child} [detailOf] Returns what is shown below a row, if anything.
 */
export function table(label, columns, rows, keyOf, detailOf) {
  const shown = columns.filter((column) => column !== false);
  const header = (/** @type {Column<Row>} */ column) => {
    const order = column.class?.includes("number") ? "descending" : "ascending";
    const props = { scope: "col", class: column.class, "aria-sort": column.isSorted && order };
    return h("th", props, column.header ?? column.title);
  };
  const lines = rows.map((row) => {
    const [key, detail] = [keyOf(row), detailOf?.(row)];
    const cells = shown.map((column) =>
      h("td", { class: column.class, "data-title": column.title }, column.cell(row)),
    );
    return [
      h("tr", { key }, cells),
      detail ? h("tr.detail", { key: `${key}+` }, h("td", { colspan: shown.length }, detail)) : [],
    ];
  });
  return h(
    "div.scroll",
    { tabindex: 0, role: "group", "aria-label": `${label} table` },
    h("table", { "aria-label": label }, h("thead", h("tr", shown.map(header))), h("tbody", lines)),
  );
}

/**
 * A table that shows one page of `rows`, by default in the order of its first column.
 * @template Row
 * @param {string} label Also names the parameters of the URL, such as "queues-page".
 * @param {(Column<Row> | false)[]} columns
 * @param {Row[]} rows
 * @param {(row: Row) => string} keyOf
 */
export function pagedTable(label, columns, rows, keyOf) {
  const [sortName, pageName] = ["sort", "page"].map((what) => `${label.toLowerCase()}-${what}`);
  const all = columns.filter((column) => column !== false);
  const sorted = all.find((column) => column.title === param(sortName)) ?? all[0];
  const headed = all.map((column) => {
    const href = hrefWith({ [sortName]: column.title, [pageName]: undefined });
    const header = column.sortBy && h("a", { href }, column.title);
    return { ...column, header, isSorted: column === sorted };
  });
  const last = Math.max(Math.ceil(rows.length / pageSize), 1);
  const page = Math.min(numberParam(pageName) || 1, last);
  const start = (page - 1) * pageSize;
  const visible = sortRows(rows, sorted.sortBy ?? keyOf).slice(start, start + pageSize);
  return [
    table(label, headed, visible, keyOf),
    last > 1 &&
      pager(label, range(start, visible.length, rows.length), {
        Previous: page > 1 && hrefWith({ [pageName]: page - 1 }),
        Next: page < last && hrefWith({ [pageName]: page + 1 }),
      }),
  ];
}

/** @template Row @param {Row[]} rows @param {(row: Row) => number | string} sortBy */
function sortRows(rows, sortBy) {
  return rows
    .map((row) => ({ row, by: sortBy(row) }))
    .sort((a, b) =>
      typeof a.by === "number" ? Number(b.by) - a.by : compareNames(a.by, `${b.by}`),
    )
    .map(({ row }) => row);
}

/**
 * "51–100 of 230".
 * @param {number} offset
 * @param {number} length
 * @param {number} total
 */
export const range = (offset, length, total) =>
  `${count(offset + 1)}–${count(offset + length)} of ${count(total)}`;

/**
 * @param {string} label
 * @param {Child} summary
 * @param {Record<string, string | false>} links By text; false if there is no such page.
 */
export function pager(label, summary, links) {
  return h(
    "nav.pager",
    { "aria-label": `Pages of ${label.toLowerCase()}` },
    h("span.muted", summary),
    Object.entries(links).map(([text, href]) =>
      href ? h("a", { href }, text) : h("span.faint", text),
    ),
  );
}
