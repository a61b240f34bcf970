// Who may do what: namespaces with their quotas, keys, and the audit log.

import { ownFindings } from "./attention.js";
import { command } from "./command.js";
import { h } from "./dom.js";
import { bytes, clientAddress, count, counted, span, time } from "./format.js";
import { sleep } from "./polling.js";
import { href, hrefWith, numberParam, param } from "./router.js";
import { pager, range, table } from "./table.js";
import {
  badge,
  bar,
  card,
  commandLine,
  empty,
  fullness,
  heading,
  link,
  loading,
  moment,
  none,
  paramInput,
  tabs,
} from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Column } from "./table.js" */
/** @import { AuditRecord, Context, Key, Namespace, View, Wide } from "./types.js" */

/**
 * A section loads its data, and returns the function that draws it.
 * @typedef {(context: Context, signal: AbortSignal) => Promise<() => Child>} Section
 */

const pageSize = 50;
const typingPauseMs = 200;
const auditRequestsMax = 5; // With a filter, a page may be empty and still have a successor.
const auditFilters = { action: "Action", target: "Target", key: "Key, as shown under By" };

/** @param {string} label @param {number} length @param {number} total */
function offsetPager(label, length, total) {
  const offset = numberParam("offset");
  return (
    (offset > 0 || total > length) &&
    pager(label, length > 0 && range(offset, length, total), {
      Previous: offset > 0 && hrefWith({ offset: Math.max(offset - pageSize, 0) || undefined }),
      Next: offset + length < total && hrefWith({ offset: offset + length }),
    })
  );
}

/**
 * @param {number} used
 * @param {Wide | undefined} quota
 * @param {(value: number) => string} format
 */
function usage(used, quota, format) {
  if (quota === undefined) return format(used);
  const percent = Number(quota) > 0 ? (used / Number(quota)) * 100 : 100;
  return h(
    "div.usage",
    h("span", format(used), h("span.muted", ` of ${format(Number(quota))}`)),
    bar(percent, fullness(percent)),
  );
}

/** @type {Section} */
async function namespaces({ api }, signal) {
  /** @type {{namespaceList: Namespace[], totalCount: number}} */
  const { namespaceList: rows, totalCount } = await api.read(
    "ListNamespaces",
    { offset: numberParam("offset"), limit: pageSize },
    signal,
  );
  const limit = (/** @type {Wide | undefined} */ quota) =>
    quota === undefined ? h("span.faint", "unlimited") : `${count(Number(quota))}/s`;
  /** @type {(Column<Namespace> | false)[]} */
  const columns = [
    {
      title: "Namespace",
      class: "whole",
      cell: (row) => [
        link(href("/", { namespace: row.namespaceName }), row.namespaceName),
        h("span.muted", ` #${row.namespaceId}`),
      ],
    },
    rows.some((row) => row.suspended) && {
      title: "State",
      cell: (row) => (row.suspended ? "suspended" : "active"),
    },
    { title: "Queues", cell: (row) => usage(row.queueNum, row.maxQueues, count) },
    { title: "Topics", cell: (row) => usage(row.topicNum, row.maxTopics, count) },
    { title: "Keys", cell: (row) => usage(row.keyNum, row.maxKeys, count) },
    { title: "Stored", cell: (row) => usage(Number(row.storedBytes), row.maxBytes, bytes) },
    rows.some((row) => row.maxSubscriptions !== undefined) && {
      title: "Subscriptions",
      cell: (row) => usage(row.subscriptionNum, row.maxSubscriptions, count),
    },
    rows.some((row) => row.maxSchedules !== undefined) && {
      title: "Schedules",
      cell: (row) => usage(row.scheduleNum, row.maxSchedules, count),
    },
    rows.some((row) => row.maxDelayed !== undefined) && {
      title: "Delayed",
      cell: (row) => usage(row.delayedNum, row.maxDelayed, count),
    },
    { title: "Message limit", class: "number", cell: (row) => limit(row.messagesPerSecond) },
    { title: "Control limit", class: "number", cell: (row) => limit(row.controlPerSecond) },
    rows.some((row) => row.quotaScope) && {
      title: "Quota scope",
      cell: (row) => row.quotaScope ?? "shard",
    },
    rows.some((row) => row.shardList) && {
      title: "Shards",
      cell: (row) => row.shardList?.join(", "),
    },
  ];
  const note = rows.some((row) => row.shardList) && !rows.some((row) => row.quotaScope)
    ? `${count(totalCount)} · quotas count in each shard separately`
    : count(totalCount);
  return () =>
    card(
      "Namespaces",
      { note, tools: commandLine("cmq namespace list") },
      table("Namespaces", columns, rows, (row) => row.namespaceId),
      offsetPager("Namespaces", rows.length, totalCount),
    );
}

/** @param {Key} key @param {number} now */
function keyState({ enabled, expireTimeMs = Infinity, parentKeyId }, now) {
  if (!enabled) return badge("disabled", "bad");
  if (expireTimeMs <= now) return badge("expired", "warning");
  return parentKeyId ? badge("temporary", "info") : badge("active", "good");
}

/**
 * A rotation passes the name on to the new key, so an earlier key shows the name of that one.
 * @param {Key} key
 * @param {Key[]} listed
 */
function nameOf({ keyName, originKeyId, successorKeyId }, listed) {
  if (!successorKeyId) return keyName;
  const latest = listed.find((each) => each.originKeyId === originKeyId && each.keyName);
  return [keyName || latest?.keyName, `rotated to ${successorKeyId}`].filter(Boolean).join(", ");
}

/** @param {Context} context @param {Key[]} listed @returns {Column<Key>[]} */
function keyColumns({ api, rights }, listed) {
  const when = (/** @type {number | undefined} */ ms) => (ms ? moment(ms, api.now()) : none);
  return [
    {
      title: "Key",
      class: "whole",
      cell(key) {
        const { keyId: id, description } = key;
        return [
          h("div.mono", rights.isAdmin ? link(href("/access/audit", { key: id }), id) : id),
          h(
            "div.muted.wraps",
            [nameOf(key, listed), description].filter(Boolean).join(": "),
            id === rights.key.keyId && [" ", badge("this session")],
          ),
        ];
      },
    },
    { title: "Namespace", cell: (key) => key.namespaceName },
    {
      title: "Rights",
      class: "wraps",
      cell: ({ role, allow }) => [
        role && badge(role, "info"),
        allow.map((grant) => [badge(grant), " "]),
      ],
    },
    { title: "State", cell: (key) => keyState(key, api.now()) },
    { title: "Expires", cell: (key) => when(key.expireTimeMs) },
    { title: "Last used", cell: (key) => when(key.lastUseTimeMs) },
  ];
}

/** @type {Section} */
async function keys(context, signal) {
  /** @type {{keyList: Key[], totalCount: number, warningList: string[]}} */
  const { keyList, totalCount, warningList } = await context.api.read(
    "ListKeys",
    { offset: numberParam("offset"), limit: pageSize },
    signal,
  );
  return () => [
    warningList.map((warning) => h("p.note", warning)),
    card(
      "Keys",
      { note: count(totalCount), tools: commandLine("cmq key list") },
      table("Keys", keyColumns(context, keyList), keyList, (key) => key.keyId),
      offsetPager("Keys", keyList.length, totalCount),
    ),
  ];
}

/** @type {Column<AuditRecord>[]} */
const auditColumns = [
  { title: "Time", cell: (record) => time(record.timeMs) },
  { title: "Action", cell: (record) => h("strong", record.actionName) },
  {
    title: "Target",
    class: "wraps whole",
    cell: ({ target, detail }) => [h("div", target), h("div.muted", detail)],
  },
  { title: "Namespace", cell: (record) => record.namespaceName },
  {
    title: "By",
    class: "whole",
    cell({ keyId, keyLabel, parentKeyId, client }) {
      if (!keyId) return h("span.muted", "the broker");
      return [
        keyLabel && h("div.wraps", keyLabel),
        h("div.mono", parentKeyId || keyId),
        parentKeyId && h("div.muted", "with temporary key ", h("span.mono", keyId)),
        h("div.muted", clientAddress(client)),
      ];
    },
  },
];

/** @type {Section} */
async function audit({ api, rights }, signal) {
  if (!rights.isAdmin)
    return () =>
      h("div.card", empty("This key cannot read the audit log", "That needs the role admin."));
  const [actionName, target, keyId] = Object.keys(auditFilters).map(
    (name) => param(name).trim() || undefined,
  );
  const isFiltered = Boolean(actionName ?? target ?? keyId);
  if (isFiltered) await sleep(typingPauseMs, signal);
  /** @type {AuditRecord[]} */
  const records = [];
  /** @type {{recordList: AuditRecord[], next?: Wide, retentionSeconds: number}} */
  let page = { recordList: [], next: param("before").match(/^\d+$/)?.[0], retentionSeconds: 0 };
  let requests = 0;
  do {
    page = await api.read(
      "ListAudit",
      { actionName, target, keyId, before: page.next, limit: pageSize - records.length },
      signal,
    );
    records.push(...page.recordList);
  } while (page.next !== undefined && records.length < pageSize && ++requests < auditRequestsMax);
  const example = command("audit", [], {
    "--action": actionName,
    "--target": target,
    "--key": keyId,
  });
  const advice = isFiltered
    ? "A filter must match the whole action or target, or a whole id or name under By."
    : "Each change to a queue, topic, key or node leaves a record.";
  return () =>
    card(
      "Audit log",
      { note: `Kept for ${span(page.retentionSeconds)}`, tools: commandLine(example) },
      h(
        "div.filters",
        Object.entries(auditFilters).map(([name, label]) =>
          paramInput(name, label, { resets: ["before"] }),
        ),
      ),
      records.length > 0
        ? table("Audit log", auditColumns, records, (record) => record.number)
        : empty("No records", advice),
      (page.next !== undefined || param("before")) &&
        pager("Audit log", `${counted(records.length, "record")}, newest first`, {
          Newest: param("before") !== "" && hrefWith({ before: undefined }),
          Older: page.next !== undefined && hrefWith({ before: page.next }),
        }),
    );
}

/**
 * By the part of the URL.
 * @type {Map<string, {title: string, load: Section}>}
 */
const sections = new Map([
  ["", { title: "Namespaces", load: namespaces }],
  ["keys", { title: "Keys", load: keys }],
  ["audit", { title: "Audit log", load: audit }],
]);

/** @param {Context} context @param {string} name Of the section. @returns {View | undefined} */
export function accessView(context, name) {
  const section = sections.get(name);
  if (!section) return undefined;
  /** @type {(() => Child) | undefined} */
  let draw;
  const findings = ownFindings(context, name === "keys" ? "key" : "namespace");
  const links = [...sections]
    .filter(([path]) => path !== "audit" || context.rights.isAdmin)
    .map(([path, { title }]) => ({
      text: title,
      href: href(path ? `/access/${path}` : "/access"),
      isCurrent: path === name,
    }));
  return {
    title: section.title,
    loadsOn: ["offset", "before", ...Object.keys(auditFilters)],
    async load(signal) {
      if (name !== "audit") findings.request(signal);
      draw = await section.load(context, signal);
    },
    draw: () => [
      heading({ title: "Access" }),
      tabs("Access", links),
      findings.draw({}),
      h("div.view.stacks", draw ? draw() : loading),
    ],
  };
}
