// The cluster: nodes by shard and zone, the shards, and splits and replacements under way.

import { attentionCard, diagnose } from "./attention.js";
import { command } from "./command.js";
import { h } from "./dom.js";
import { ApiError } from "./errors.js";
import { bytes, count, counted } from "./format.js";
import { compareNames } from "./names.js";
import { table } from "./table.js";
import {
  badge,
  bar,
  card,
  commandLine,
  empty,
  facts,
  fullness,
  heading,
  loading,
  moment,
  none,
  number,
  stats,
} from "./widgets.js";

/** @import { Diagnosis } from "./attention.js" */
/** @import { Child } from "./dom.js" */
/** @import { Column } from "./table.js" */
/** @import { Cluster, ClusterNode, Context, NodeFacts, Peer, Shard, View } from "./types.js" */

/** @typedef {{title: string, stage: string, percent?: number}} Work */

/**
 * The stages that follow the copy (man/shards.md).
 * @type {Record<string, string>}
 */
const splitStages = {
  frozen: "Handing over the departing queues; their requests wait",
  finished: "Both shards serve; each is deleting what it does not own",
};

/**
 * Findings and commands name a node by its number.
 * @param {ClusterNode | Peer} node
 */
const nodeName = ({ name, number }) => `Node ${number}${name ? ` (${name})` : ""}`;

/** @param {ClusterNode} node */
const shardOf = (node) => node.shard ?? 1;

/** @param {ClusterNode} node */
const isBackup = (node) => node.endpoint === "backup";

/** @param {ClusterNode} node */
const isContinuousBackup = (node) => isBackup(node) && node.zone === "follow";

/** @param {ClusterNode} node @returns {{stage: string, percent?: number}} */
function progressOf({ progress, state, in_sync: isInSync, lag }) {
  const percent = /^state (\d+)%$/.exec(progress)?.[1];
  if (state === "down") return { stage: "waiting for the node, which is down" };
  if (percent) return { stage: `copying the state, ${percent}%`, percent: Number(percent) };
  if (progress === "bodies") return { stage: "copying message bodies" };
  return isInSync
    ? { stage: "in sync", percent: 100 }
    : { stage: `catching up, ${count(lag)} behind` };
}

/** @param {Cluster} cluster @returns {Work[]} */
function workInProgress({ nodes, shards = [] }) {
  const ofNode = (/** @type {ClusterNode} */ node) => {
    const [name, shard] = [nodeName(node), shards.find(({ id }) => id === shardOf(node))];
    const { stage, percent } = progressOf(node);
    if (isContinuousBackup(node) && node.backup_state !== "copying") return [];
    if (isBackup(node)) return { title: `${name} makes a backup`, stage, percent };
    if (node.duty === "leaving")
      return { title: `${name} leaves shard ${node.shard}`, stage: "being replaced" };
    if (node.duty === "incoming") {
      const title = shard?.parent
        ? `Split of shard ${shard.parent} into shard ${shard.id}`
        : `New shard ${node.shard}`;
      return { title, stage: `${name}: ${stage}`, percent };
    }
    const isReplica = (node.duty ?? "replica") === "replica";
    const isCopying =
      isReplica && !node.in_sync && (node.role === "learner" || node.state === "catching up");
    const title = node.role === "learner" ? `${name} becomes a replica` : `${name} catches up`;
    return isCopying
      ? { title: shard ? `${title} in shard ${shard.id}` : title, stage, percent }
      : [];
  };
  const splitting = shards.filter((shard) => shard.split in splitStages);
  return [
    ...splitting.map((shard) => ({
      title: `Split of shard ${shard.id}`,
      stage: splitStages[shard.split],
    })),
    ...nodes.flatMap(ofNode),
  ];
}

/** @param {Work[]} work */
function workCard(work) {
  const item = (/** @type {Work} */ { title, stage, percent }) =>
    h(
      "li",
      h("strong", title),
      h("span.muted", stage),
      percent !== undefined && bar(percent, "info"),
    );
  return work.length > 0 && card("In progress", {}, h("ul.work", work.map(item)));
}

/** @param {ClusterNode} node */
function health({ state, in_sync: isInSync, duty = "replica", backup_state: backup }) {
  if (backup) return badge(backup, backup === "following" ? "good" : "warning");
  if (state === "down") return badge("down", "bad");
  if (duty !== "replica") return badge("up", "good");
  return isInSync
    ? badge("in sync", "good")
    : badge(state === "up" ? "not in sync" : state, "warning");
}

/** @param {ClusterNode} node */
function backupKey({ backup_key_id: id, backup_key_name: name, backup_key_revoked: revoked }) {
  const key = name ?? id ?? "unknown";
  return revoked ? h("span.problem", `${key} (${revoked})`) : key;
}

/**
 * Returns a badge for each broken link of a node. The subject of that finding is like "2-3".
 * @param {ClusterNode} node
 * @param {Diagnosis} [diagnosis]
 */
function linkBadges(node, diagnosis) {
  return (diagnosis?.findingList ?? [])
    .filter(({ finding }) => finding === "link-broken")
    .map(({ subject }) => subject.split("-").map(Number))
    .filter((ends) => ends.includes(node.number))
    .map((ends) => badge(`no link to node ${ends.find((end) => end !== node.number)}`, "warning"));
}

/** @param {ClusterNode} node @param {number} now @param {Diagnosis} [diagnosis] */
function nodeTile(node, now, diagnosis) {
  const { duty = "replica", disk_free_bytes: free, certificate_expires: expires } = node;
  const role = isBackup(node) ? "backup" : node.role;
  const { backup_lag_ms: lag, disk_reserve_bytes: reserve, ack_us: ack } = node;
  return h(
    "li.node",
    { key: node.id, class: node.state === "down" && !node.backup_state ? "down" : undefined },
    h(
      "p",
      h("strong", nodeName(node)),
      badge(duty === "replica" ? role : duty, role === "leader" ? "info" : "plain"),
      health(node),
      linkBadges(node, diagnosis),
    ),
    h("p.muted.mono", node.endpoint),
    facts([
      [
        "Lag",
        lag === undefined ? role !== "spare" && count(node.lag) : `${(lag / 1000).toFixed(1)} s`,
      ],
      ["Acknowledges in", ack !== undefined && `${(Math.ceil(ack / 100) / 10).toFixed(1)} ms`],
      ["Key", isContinuousBackup(node) && backupKey(node)],
      [
        "Disk free",
        free !== undefined &&
          h("span", { class: node.disk_low ? "problem" : undefined }, bytes(Number(free))),
      ],
      ["Disk reserve", reserve !== undefined && bytes(Number(reserve))],
      ["Certificate expires", expires !== undefined && moment(expires * 1000, now)],
    ]),
  );
}

/**
 * One row for each shard and one for the spares; one column for each zone.
 * @param {Cluster} cluster
 * @param {number} now
 * @param {Diagnosis} [diagnosis]
 */
function nodeGrid({ nodes, shards }, now, diagnosis) {
  const zones = [...new Set(nodes.map((node) => node.zone))].sort(compareNames);
  const ids = [...new Set(nodes.map(shardOf))].sort((a, b) => (a || Infinity) - (b || Infinity));
  const cell = (/** @type {number} */ id, /** @type {string} */ zone) => {
    const here = nodes.filter((node) => shardOf(node) === id && node.zone === zone);
    const title = here.every(isBackup) ? "Backups" : zone ? `Zone ${zone}` : "No zone";
    return h(
      "div.zone",
      { class: here.length > 0 ? undefined : "wide" },
      here.length > 0 && (zone || zones.length > 1) && h("h4", title),
      h(
        "ul",
        here.map((node) => nodeTile(node, now, diagnosis)),
      ),
    );
  };
  return ids.map((id) =>
    h(
      "div.shard",
      { key: id },
      h("h3", { class: shards ? undefined : "unseen" }, id === 0 ? "Spares" : `Shard ${id}`),
      h(
        "div.zones",
        zones.map((zone) => cell(id, zone)),
      ),
    ),
  );
}

/** @param {Cluster} cluster @param {Shard[]} shards */
function shardTable({ nodes, settings }, shards) {
  const leaderOf = (/** @type {Shard} */ shard) => nodes.find((node) => node.id === shard.leader);
  /**
   * Only a leader reports these.
   * @param {string} title
   * @param {(shard: Shard) => Child} cell
   * @returns {Column<Shard>}
   */
  const figure = (title, cell) => ({
    title,
    class: "number",
    cell: (shard) => (leaderOf(shard) ? cell(shard) : none),
  });
  const percent = (/** @type {number} */ value) => [`${value}%`, bar(value, fullness(value))];
  /** @type {Column<Shard>[]} */
  const columns = [
    { title: "Shard", cell: (shard) => h("strong", shard.id) },
    {
      title: "Stage",
      cell: (shard) => (shard.recovering ? badge("recovering", "bad") : badge(shard.stage)),
    },
    {
      title: "Leader",
      cell(shard) {
        const leader = leaderOf(shard);
        return leader ? nodeName(leader) : shard.stage === "live" ? badge("none", "bad") : none;
      },
    },
    figure("In sync", (shard) => `${shard.copies_in_sync} of ${settings?.replicas}`),
    figure("Queues", (shard) => number(shard.queues)),
    figure("Messages", (shard) => number(shard.messages)),
    figure("Stored", (shard) => bytes(shard.stored_bytes)),
    figure("Outbox", (shard) => number(shard.outbox_messages)),
    figure("Disk", (shard) => percent(shard.disk_percent)),
    figure("Busy", (shard) => percent(shard.busy_percent)),
  ];
  return card(
    "Shards",
    { note: count(shards.length) },
    table("Shards", columns, shards, (shard) => shard.id),
  );
}

/** @param {Cluster} cluster */
function summary({ nodes: all, groups, shards, format_version: format }) {
  const nodes = all.filter((node) => !isBackup(node));
  const replicas = nodes.filter((node) => (node.duty ?? "replica") === "replica");
  const leader = nodes.find((node) => node.role === "leader");
  const zones = new Set(nodes.map((node) => node.zone).filter(Boolean));
  return stats([
    [
      "Nodes up",
      `${nodes.filter((node) => node.state !== "down").length} of ${nodes.length}`,
      zones.size > 0 && `in ${counted(zones.size, "zone")}`,
    ],
    ["Replicas in sync", `${replicas.filter((node) => node.in_sync).length} of ${replicas.length}`],
    shards
      ? ["Shards", count(groups.length)]
      : ["Leader", leader ? nodeName(leader) : none, `term ${groups[0]?.term}`],
    Boolean(shards) && ["Spares", count(nodes.filter((node) => node.role === "spare").length)],
    ["Data format", format],
  ]);
}

/**
 * Only a leader knows roles and lag, so this shows no more than the node's own connections.
 * @param {NodeFacts} node
 */
function withoutLeader({ nodeList = [], nodeId }) {
  const tile = (/** @type {Peer} */ peer) =>
    h(
      "li.node",
      { key: peer.id, class: !peer.connected && "down" },
      h(
        "p",
        h("strong", nodeName(peer)),
        peer.connected
          ? badge(peer.id === nodeId ? "serves this page" : "connected")
          : badge("not connected", "bad"),
      ),
      h("p.muted.mono", peer.endpoint),
      facts([["Zone", peer.zone]]),
    );
  const reached = nodeList.filter((peer) => peer.connected);
  const advice = "The other nodes may be down, or may serve without this one. To ask each of them:";
  return [
    stats([
      ["Nodes reached", `${reached.length} of ${nodeList.length}`],
      ["Leader", h("span.problem", "none in reach")],
    ]),
    card("Nodes", {}, h("div.shard.zone", h("ul", nodeList.map(tile)))),
    h("div.card", empty("This node cannot reach a leader", advice, "cmq doctor")),
  ];
}

/** @param {(ClusterNode | Peer)[]} others The last known nodes besides the one that serves the page. */
function withoutAnswer(others) {
  const tile = (/** @type {ClusterNode | Peer} */ node) =>
    h(
      "li.node",
      { key: node.id },
      h("p", h("strong", nodeName(node))),
      commandLine(command("console", [], { "--endpoint": node.endpoint })),
    );
  const advice = others.length > 0 ? "Open the console of another node." : "No other node is known.";
  return [
    h("div.card", empty("The state of the nodes is unknown", advice)),
    others.length > 0 && card("Other nodes", {}, h("div.shard.zone", h("ul", others.map(tile)))),
  ];
}

/** @param {Context} context @param {NodeFacts} own The node that serves the page. @returns {View} */
export function clusterView(context, own) {
  const { api, rights } = context;
  /** @type {(ClusterNode | Peer)[]} */
  let lastNodes = own.nodeList ?? [];
  /** @type {{cluster?: Cluster, diagnosis?: Diagnosis, node?: NodeFacts} | undefined} */
  let known;
  return {
    title: "Cluster",
    async load(signal) {
      if (!rights.isOperator) return;
      try {
        const cluster = await api.read("DescribeCluster", { withHealth: true }, signal);
        known = { cluster, diagnosis: known?.diagnosis };
        lastNodes = cluster.nodes;
        context.redraw(); // The diagnosis waits for shards that are down.
        const { findingList, unchecked } = await diagnose(context, signal);
        known.diagnosis = { findingList: findingList.filter((each) => !each.namespace), unchecked };
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        known = {}; // An old view would show dead nodes as in sync.
        if (!error.lacksLeader) throw error;
        known.node = await api.read("DescribeNode", {}, signal);
      }
    },
    draw() {
      const head = heading({ title: "Cluster", actions: commandLine("cmq cluster status") });
      if (!rights.isOperator)
        return [
          head,
          h("div.card", empty("This key cannot see the cluster", "That needs the role operator.")),
        ];
      if (!known) return [head, loading];
      const { cluster, diagnosis, node } = known;
      if (node) return [head, withoutLeader(node)];
      const others = lastNodes.filter(
        ({ id, endpoint }) => id !== own.nodeId && endpoint.includes("://"),
      );
      if (!cluster) return [head, withoutAnswer(others)];
      const advice =
        "Three nodes survive the loss of one. A new node needs a token for cmq cluster join:";
      return [
        head,
        diagnosis && attentionCard(context, diagnosis),
        summary(cluster),
        workCard(workInProgress(cluster)),
        card(
          "Nodes",
          { note: count(cluster.nodes.length) },
          nodeGrid(cluster, api.now(), diagnosis),
        ),
        cluster.shards && shardTable(cluster, cluster.shards),
        cluster.nodes.filter((node) => !isBackup(node)).length === 1 &&
          h("div.card", empty("This broker has one node", advice, "cmq cluster token")),
      ];
    },
  };
}
