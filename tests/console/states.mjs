// Each finding about a state appears with its cause and goes with it, on the overview and on its own screen.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "./waiting.mjs";

const source = (path) => readFileSync(new URL(`../../src/${path}`, import.meta.url), "utf8");

/** The findings that have no row below, by the reason. tests/unit/diagnosis has a case for each. */
const withoutRow = {
  "about past events": "messages-dropped requests-refused wrong-signatures",
  "needs several nodes": `replica-differs node-down node-behind zone-critical versions-differ
    link-broken settings-differ replicas-unset backup-key-revoked backup-blocked backup-gone
    backup-behind follower-slow`,
  "needs shards": `shard-down shard-recovering shard-full shard-short split-waits no-spare
    outbox-blocked outbox-backlog`,
  "needs a backlog of 50 million messages or 5 GiB": "backlog-fills",
};

const configured = ["--config", "own/cmq.yaml"];

/** Returns a step that stops the broker, runs `script`, and starts the broker again. */
const restart = (script, mode) => async (broker) => {
  await broker.kill();
  await broker.shell(script);
  await broker.start({}, mode);
};

/** Returns a row for a broker with a configuration file. Both scripts run while it is stopped. */
const configuredRow = (kind, screen, cause, cure = "cp own/good/* own") => ({
  kind,
  screen,
  isConfigured: true,
  cause: restart(cause, configured),
  cure: restart(cure, configured),
});

const reserve = (percentOfFree) => `free=$(df --output=avail -k . | tail -1)
  sed -i "/^limits:/a\\  disk_reserve: $((free * ${percentOfFree} / 100))KiB" own/cmq.yaml`;
const secondKey = `echo '  - {id: second, secret_key: ${"s".repeat(32)}}' >> own/keys.yaml`;
const failTenTimes = "for _ in $(seq 10); do cmq receive q -- false || true; done";
const fillQuota = `cmq queue create q --rewind 1d; cmq namespace set default --max-bytes 3
  cmq send q one; cmq receive q`;

/** A flipped bit in a sealed segment of the log makes the message unreadable. */
async function damageMessage(broker) {
  await broker.shell(`cmq queue create q; cmq send q 'to be damaged'
    cmq queue create large --max-message-size 1MiB
    for _ in $(seq 70); do printf %1048576d 1 | cmq send large; done; cmq queue purge large --yes`);
  await eventually(() => broker.shell("[ ! -e data/log/1.seg-wal ]"));
  await broker.kill();
  for (const name of (await broker.shell("grep -rlF 'to be damaged' data/log")).split("\n")) {
    const bytes = readFileSync(join(broker.home, name));
    bytes[bytes.indexOf("to be damaged")] ^= 1;
    writeFileSync(join(broker.home, name), bytes);
  }
  await broker.start();
  await broker.shell("cmq receive q || [ $? = 4 ]");
}

/** Uses half of the room for tickets. A process or a call by the page for each would take minutes. */
async function addTickets(broker) {
  const signing = encodeURIComponent(source("daemon/console/data/signing.js"));
  const { signedForm } = await import(`data:text/javascript,${signing}`);
  const url = new URL("/v2/index.php", broker.origin);
  const call = { Action: "ChangeTicket", queueName: "q", operation: "endInput", afterJob: 0 };
  let added = 0;
  const add = async () => {
    while (added < 10_000) {
      const body = await signedForm(broker.key, url, { ...call, ticket: `t${added++}` }, Date.now());
      assert.equal((await (await fetch(url, { method: "POST", body })).json()).code, 0);
    }
  };
  await broker.cmq("queue", "create", "q", "--results", "on");
  await Promise.all(Array.from({ length: 32 }, add));
}

/**
 * `cause` and `cure` are scripts, or functions of the broker. In a script, HOOK is the address of a
 * webhook that fails except at /good. `mark` is what `screen` shows, by default the kind.
 */
const rows = [
  {
    kind: "queue-full",
    cause: "cmq queue create q --max-messages 1; cmq send q 1",
    cure: "cmq receive q",
  },
  {
    kind: "dead-letter-queue-full",
    cause: `cmq queue create q --max-messages 1; cmq send q 1
      cmq queue create source --dead-letter q --max-receives 1`,
    cure: "cmq queue set q --max-messages 2",
  },
  {
    kind: "dead-letter-queue-missing",
    screen: "/queues/t.s",
    cause: `cmq queue create dead; cmq topic create t
      cmq subscribe t s --sns-rules on --dead-letter dead --max-receives 1; cmq queue delete dead --yes`,
    cure: "cmq queue create dead",
  },
  {
    kind: "dead-letters",
    cause: `cmq queue create q; cmq queue create source --dead-letter q --max-receives 1
      cmq send source 1; cmq receive source -- false || true`,
    cure: "cmq queue redrive q",
  },
  { kind: "messages-damaged", cause: damageMessage, cure: "cmq queue purge q --yes" },
  {
    kind: "group-blocked",
    cause: `cmq queue create q --fifo; seq 2 | cmq send q --lines --group g; ${failTenTimes}`,
    cure: "cmq receive q",
  },
  {
    kind: "message-fails",
    cause: `cmq queue create q; cmq send q 1; ${failTenTimes}`,
    cure: "cmq receive q",
  },
  {
    kind: "paused",
    cause: "cmq queue create q; cmq send q 1; cmq queue pause q; cmq clock advance 6m",
    cure: "cmq queue resume q",
  },
  {
    kind: "no-consumer",
    cause: "cmq queue create q; cmq send q 1; cmq clock advance 6m",
    cure: "cmq receive q",
  },
  {
    kind: "consumers-behind",
    cause: `cmq queue create q --visibility-timeout 1h; seq 2 | cmq send q --lines
      cmq receive q --no-ack; cmq clock advance 16m`,
    cure: "cmq receive q",
  },
  {
    kind: "no-progress",
    cause: `cmq queue create q --visibility-timeout 1h; cmq send q 1 > id
      cmq receive q --no-ack; cmq clock advance 16m`,
    cure: 'cmq delete q --id "$(cat id)"',
  },
  {
    kind: "messages-expire",
    cause: "cmq queue create q --retention 1h; cmq send q 1; cmq clock advance 46m",
    cure: "cmq queue set q --retention forever",
  },
  {
    kind: "messages-refused",
    cause: "cmq queue create q --max-message-size 1KiB; printf %2000d 1 | cmq send q || true",
    cure: "cmq queue set q --max-message-size 1MiB",
  },
  {
    kind: "many-tickets",
    cause: addTickets,
    cure: "cmq results q t0 --delete",
  },
  {
    kind: "rewind-short",
    cause: "cmq queue create q --rewind 1h",
    cure: "cmq queue set q --rewind auto",
  },
  { kind: "rewind-holds-space", cause: fillQuota, cure: "cmq queue set q --rewind 0s" },
  {
    kind: "no-subscriber",
    screen: "/topics/t",
    cause: "cmq topic create t; cmq publish t 1 || true",
    cure: "cmq subscribe t s",
  },
  ...[
    ["a new address", "cmq subscription set t.s --to HOOK/good; cmq release t.s --delayed"],
    ["a pause", "cmq subscription pause t.s"],
    ["a timed pause", "cmq subscription pause t.s --for 1h"],
  ].map(([variant, cure]) => ({
    kind: "subscription-fails",
    variant,
    screen: "/queues/t.s",
    cause: "cmq topic create t; cmq subscribe t s --to HOOK/bad; cmq publish t 1",
    cure,
  })),
  {
    kind: "subscription-fails",
    variant: "a queue that is back",
    screen: "/flow",
    mark: "failing",
    cause: `cmq topic create t; cmq queue create q; cmq subscribe t s --to queue:q
      cmq queue delete q --yes; cmq publish t 1`,
    cure: "cmq queue create q",
  },
  ...[
    ["/schedules", /the queue (does not exist|is missing)/],
    ["/flow", "failing"],
  ].map(([screen, mark]) => ({
    kind: "schedule-fails",
    variant: screen,
    screen,
    mark,
    cause: "cmq queue create q; cmq schedule add s go --every 1h --to q; cmq queue delete q --yes",
    async cure(broker) {
      await broker.cmq("clock", "advance", "1h");
      const list = () => broker.cmq("schedule", "list", "-o", "json");
      await eventually(async () => assert.match(await list(), /missing/));
      await broker.cmq("queue", "create", "q");
    },
  })),
  {
    kind: "quota-exhausted",
    screen: "/access",
    cause: fillQuota,
    cure: "cmq namespace set default --max-bytes 1MiB",
  },
  {
    kind: "quota-reached",
    screen: "/access",
    cause: "cmq queue create q; cmq namespace set default --max-queues 1",
    cure: "cmq queue delete q --yes",
  },
  {
    kind: "namespace-suspended",
    screen: "/access",
    cause: "cmq namespace create shop; cmq namespace suspend shop",
    cure: "cmq namespace resume shop",
  },
  {
    kind: "faults-pending",
    screen: "/cluster",
    cause: "cmq chaos --fail-next 1 --action SendMessage",
    cure: "cmq chaos --clear",
  },
  { kind: "clock-stopped", screen: "/cluster", cause: "cmq clock freeze", cure: "cmq clock resume" },
  {
    kind: "seed-not-in-force",
    screen: "/cluster",
    async cause(broker) {
      await broker.shell("cmq queue create q --retention forever; cmq send q 1; cmq clock advance 2h");
      const mode = ["--dev", "--data", broker.data, "--seed", "seed.yaml"];
      await restart("echo 'queues: {q: {retention: 1h}}' > seed.yaml", mode)(broker);
    },
    cure: restart("rm seed.yaml"),
  },
  {
    kind: "files-missing",
    screen: "/cluster",
    cause: "mv data/node.db node.db",
    cure: restart("mv node.db data/node.db"),
  },
  configuredRow("disk-full", "/cluster", reserve(200)),
  configuredRow("disk-nearly-full", "/cluster", reserve(70)),
  configuredRow("open-files", "/cluster", "sed -i 's/ connections: 100$/&0000000/' own/cmq.yaml"),
  configuredRow(
    "certificate-ends",
    "/cluster",
    `cd own; sed -i 's,identity/certificate.pem,brief.pem,' cmq.yaml
    openssl req -x509 -key identity/key.pem -subj /CN=localhost -days 2 -out brief.pem \\
      -addext subjectAltName=IP:127.0.0.1 # The broker would renew one from its own CA.`,
  ),
  configuredRow(
    "cluster-changed",
    "/cluster",
    `sed -i -E 's/^[0-9a-f]{32}/${"1".repeat(32)}/' own/cmq.yaml.cluster`,
    "rm own/cmq.yaml.cluster",
  ),
  configuredRow("keys-too-wide", "/access/keys", secondKey),
  {
    ...configuredRow("key-not-in-force", "/access/keys"),
    async cause(broker) {
      await restart(secondKey, configured)(broker);
      await eventually(() => broker.cmq("key", "set", "second", "--allow", "send:q"));
      await restart("sed -i 's/secret_key: s/&t/' own/keys.yaml", configured)(broker);
    },
  },
];

async function openConsole(test, broker, { isConfigured }) {
  if (!isConfigured) return test.lastingConsole(broker);
  // With few connections, any limit of open files will do.
  const setUp = `cmq init own; sed -i 's/ connections: .*/ connections: 100/' own/cmq.yaml
    mkdir own/good; cp own/*.yaml own/good`;
  await restart(setUp, configured)(broker);
  return test.tab(await broker.consoleAddress(), await test.profile({ ignoreHTTPSErrors: true }));
}

async function checkRow(test, row) {
  const { kind, screen = "/queues/q", mark = kind } = row;
  const port = await test.server(({ url }, response) =>
    response.writeHead(url === "/good" ? 200 : 503).end(),
  );
  const broker = await test.broker();
  const tab = await openConsole(test, broker, row);
  const run = (step) =>
    typeof step === "string"
      ? broker.shell(step.replaceAll("HOOK", `http://127.0.0.1:${port}`))
      : step(broker);
  const lacks = (pattern) =>
    eventually(async () => {
      const shown = await tab.main.innerText();
      assert.doesNotMatch(shown, RegExp(`${RegExp(pattern).source}|not checked`));
    });
  await tab.go("/?attention=all");
  await lacks(kind);
  await run(row.cause);
  await tab.shows(tab.main, kind);
  await tab.go(`${screen}?attention=all`);
  await tab.shows(tab.main, mark);
  await run(row.cure);
  await lacks(mark);
  await tab.go("/?attention=all");
  await lacks(`${kind}|A delivery failed`);
}

export const always = {
  "every finding has a row, or a reason to have none"() {
    const rules = source("common/diagnosis/diagnosis.h").matchAll(/^ +\{"([a-z-]+)", "/gm);
    const others = Object.values(withoutRow).flatMap((kinds) => kinds.split(/\s+/));
    assert.deepEqual(
      [...new Set(rows.map(({ kind }) => kind)), ...others].sort(),
      [...rules].map(([, kind]) => kind).sort(),
    );
  },
};

export const fullRunOnly = Object.fromEntries(
  rows.map((row) => [
    `${row.kind} lasts as long as its cause${row.variant ? ` (${row.variant})` : ""}`,
    (test) => checkRow(test, row),
  ]),
);
