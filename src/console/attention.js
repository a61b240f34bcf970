// Finds and lists what needs attention, by the rules of `cmq doctor`.

import { h } from "./dom.js";
import { count, counted, relative, span } from "./format.js";
import { href, hrefWith, param, queueHref } from "./router.js";
import { pager } from "./table.js";
import { badge, card, link } from "./widgets.js";

/** @import { Inventory } from "./inventory.js" */
/** @import { Rates } from "./rates.js" */
/** @import { Cluster, ClusterNode } from "./types.js" */

/**
 * @typedef {object} Finding
 * @property {string} kind Findings of one kind are adjacent, the worst first.
 * @property {"bad" | "warning"} tone
 * @property {string} text
 * @property {string} detail
 * @property {string} href
 */

const idleSeconds = 300;
const ofAKind = { some: 3, all: 100 };
export const certificateWarningMs = 7 * 86_400_000;

/** @param {ClusterNode} node */
export const nodeName = (node) => node.name || `Node ${node.number}`;

/** @param {ClusterNode} node */
export const shardOf = (node) => node.shard ?? 1;

/**
 * @param {string} kind
 * @param {Finding["tone"]} tone
 * @param {string} text
 * @param {string} detail
 */
const aboutCluster = (kind, tone, text, detail) => ({
  kind,
  tone,
  text,
  detail,
  href: href("/cluster"),
});

/** @param {ClusterNode} node @param {number} now */
function nodeFindings(node, now) {
  const name = nodeName(node);
  const isReplica = (node.duty ?? "replica") === "replica";
  const expires = (node.certificate_expires || Infinity) * 1000;
  const verb = expires < now ? "expired" : "expires";
  const findings = [
    node.state === "down" &&
      (isReplica
        ? aboutCluster(
            "Replica",
            "bad",
            `${name} is down`,
            "A replica is missing until it is back or replaced.",
          )
        : aboutCluster("Replica", "warning", `${name} is down`, `Its duty is “${node.duty}”.`)),
    node.state !== "down" &&
      isReplica &&
      !node.in_sync &&
      aboutCluster(
        "Replica",
        "warning",
        `${name} is not in sync`,
        "It is catching up with its leader.",
      ),
    node.digest === "differs" &&
      aboutCluster(
        "Replica",
        "bad",
        `The state of ${name} differs from its leader's`,
        "Run cmq doctor.",
      ),
    node.disk_low &&
      aboutCluster("Disk", "bad", `${name} is low on disk space`, "It refuses sends."),
    expires - now < certificateWarningMs &&
      aboutCluster(
        "Certificate",
        expires < now ? "bad" : "warning",
        `A certificate of ${name} ${verb} ${relative(expires, now)}`,
        "Run cmq doctor.",
      ),
  ];
  return findings.flatMap((finding) => finding || []);
}

/** @param {Cluster} cluster @param {number} now @returns {Finding[]} */
export function clusterFindings({ groups, nodes, shards, settings }, now) {
  const findings = nodes.flatMap((node) => nodeFindings(node, now));
  for (const { id, leader } of groups) {
    const name = shards ? `Shard ${id}` : "The cluster";
    const replicas = nodes.filter((node) => node.shard === id && node.duty === "replica").length;
    if (leader === "0")
      findings.push(
        aboutCluster("Shard", "bad", `${name} has no leader`, "Its queues are unavailable."),
      );
    if (shards?.find((shard) => shard.id === id)?.recovering)
      findings.push(
        aboutCluster(
          "Shard",
          "bad",
          `${name} is recovering`,
          "It waits to hear from other shards.",
        ),
      );
    if (settings && replicas < settings.replicas)
      findings.push(
        aboutCluster(
          "Shard",
          "warning",
          `${name} has ${replicas} of ${settings.replicas} replicas`,
          "Add a node.",
        ),
      );
  }
  return findings.sort((a, b) => a.tone.localeCompare(b.tone) || b.kind.localeCompare(a.kind));
}

/** @param {Inventory} inventory @param {Rates} rates @param {number} now @returns {Finding[]} */
export function messageFindings({ queues, subscriptions }, rates, now) {
  const failing = subscriptions
    .filter((each) => each.failure)
    .sort((a, b) => b.msgCount - a.msgCount);
  const filled = queues
    .filter((queue) => queue.activeMsgNum > 0)
    .sort((a, b) => b.activeMsgNum - a.activeMsgNum);
  // The broker marks a dead-letter queue only for sources in its own shard.
  const targets = new Set(
    [...queues, ...subscriptions].map((each) => each.deadLetterQueueName?.toLowerCase()),
  );
  const dead = new Set(
    filled.filter((queue) => queue.takesDeadLetters || targets.has(queue.queueName.toLowerCase())),
  );
  const ageOf = (/** @type {number} */ seconds) => now / 1000 - seconds;
  const unread = filled.filter(
    (queue) =>
      !dead.has(queue) &&
      !queue.inactiveMsgNum &&
      !queue.waitingReceives &&
      ageOf(queue.minMsgTime) >= idleSeconds &&
      !rates.points("queue", queue.queueName).some((point) => point.out > 0),
  );
  return [
    ...failing.map(
      ({ subscriptionName: name, msgCount, failure }) =>
        /** @type {Finding} */ ({
          kind: "Delivery",
          tone: "bad",
          text: `Deliveries of ${name} fail`,
          detail: `${counted(msgCount, "message")} waiting · ${failure}`,
          href: queueHref(name),
        }),
    ),
    ...[...dead].map(
      ({ queueName: name, activeMsgNum, minMsgTime }) =>
        /** @type {Finding} */ ({
          kind: "Dead letters",
          tone: "warning",
          text: `${name} holds ${counted(activeMsgNum, "dead letter")}`,
          detail: `The oldest arrived ${span(ageOf(minMsgTime))} ago.`,
          href: queueHref(name),
        }),
    ),
    ...unread.map(
      ({ queueName: name, activeMsgNum, minMsgTime }) =>
        /** @type {Finding} */ ({
          kind: "No consumer",
          tone: "warning",
          text: `Nobody receives from ${name}`,
          detail: `${count(activeMsgNum)} ready, the oldest ${span(ageOf(minMsgTime))} old.`,
          href: queueHref(name),
        }),
    ),
  ];
}

/**
 * Shows the first few of each kind, and nothing if there are none.
 * @param {Finding[]} findings
 */
export function attentionCard(findings) {
  if (findings.length === 0) return false;
  const isExpanded = param("attention") === "all";
  const kinds = [...new Set(findings.map((finding) => finding.kind))];
  const shown = kinds.flatMap((kind) =>
    findings
      .filter((finding) => finding.kind === kind)
      .slice(0, ofAKind[isExpanded ? "all" : "some"]),
  );
  const item = (/** @type {Finding} */ { kind, tone, text, detail, href }) =>
    h(
      "li",
      h("span", badge(kind, tone)),
      link(href, text),
      h("span.muted", { title: detail }, detail),
    );
  const toggle = hrefWith({ attention: isExpanded ? undefined : "all" });
  return card(
    "Needs attention",
    { note: count(findings.length) },
    h("ul.findings", shown.map(item)),
    (isExpanded || shown.length < findings.length) &&
      pager("Findings", `${count(shown.length)} of ${count(findings.length)}`, {
        [isExpanded ? "Show fewer" : "Show more"]: toggle,
      }),
  );
}
