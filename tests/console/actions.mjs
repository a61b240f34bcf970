// Each action, on two brokers in the same state: the page acts on one, and the command that it
// shows is run on the other. The command line must then see the same effect on both.

import assert from "node:assert/strict";
import { failMessages } from "./broker.mjs";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

const awkward = '-it\'s "$HOME" `id` a\\b; 50% & +1 ü\u{1f600}\n\tsecond line ';

/** Returns a command that prints nothing for what is missing or empty (status 3 or 4). */
const show = (what, keys, last = "") =>
  `{ cmq ${what} -o 'template=${keys}' ${last} || [[ $? = [34] ]]; }`;
const peek = (queue, keys = "{body}") => show(`queue peek ${queue} --count 100`, keys);
const listQueues = show("queue list", "{queue}");
const isRead = ({ Action }) => /^(Get|List|Describe|Diagnose|Peek|Find|Query|Match)/.test(Action);

/** Returns a step that ticks the messages with these bodies. */
const select =
  (...bodies) =>
  async (tab) => {
    for (const body of bodies)
      await tab.main
        .getByRole("row")
        .filter({ has: tab.button(body, tab.page) })
        .getByRole("checkbox")
        .check();
  };

/**
 * Each case runs `given`, goes to `at`, presses `press`, fills in the dialog and presses `confirm`.
 * The output of `effect[0]` must then, and only then, be `effect[1]`. Cases build on earlier ones.
 */
const queueCases = [
  {
    name: "create a queue",
    at: "/",
    press: "Create queue",
    confirm: "Create",
    leadsTo: "/queues/jobs",
    fill: { Name: "jobs", "Order of delivery": "By priority, then fair", "Trace messages": true },
    effect: [show("queue show jobs", "{priorities} {fair} {trace}"), "true true true"],
  },
  {
    name: "send",
    at: "/queues/jobs",
    press: "Send message",
    confirm: "Send",
    notice: /^Sent message \d+\.$/,
    fill: {
      Body: awkward,
      Attributes: "who=Ann O'Neil\nsize:Number=12",
      Group: "g1",
      "Deduplication id": "d1",
      Delay: "2h",
      Priority: "7",
    },
    effect: [
      peek("jobs", "{phase} {group} {priority} {attributes} {body}"),
      `delayed g1 7 who=Ann O'Neil, size=12, AWS.Type.size=Number ${awkward}`,
    ],
  },
  {
    name: "edit a queue",
    given: "cmq queue create failed; cmq queue create orders",
    at: "/queues/orders",
    press: "Edit",
    confirm: "Save",
    fill: {
      "Visibility timeout": "1h30m",
      Retention: "90d",
      "Maximum receives": "1",
      "Dead-letter queue": "failed",
      "Trace messages": true,
    },
    effect: [
      show("queue show orders", "{visibility_timeout} {max_receives} {dead_letter} {trace}"),
      "1h30m 1 failed true",
    ],
  },
  {
    name: "delete one message",
    given: "seq 17 | cmq send orders --lines",
    at: "/queues/orders",
    before: select("2"),
    press: "Delete selected",
    confirm: "Delete",
    notice: "Deleted 1 message.",
    effect: [peek("orders") + " | xargs", "1 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17"],
  },
  {
    name: "redrive some dead letters",
    given: failMessages("orders", 4),
    at: "/queues/failed",
    before: select("1", "4"),
    press: "Redrive selected",
    confirm: "Redrive",
    notice: "Moved 2 messages back.",
    effect: [`{ ${peek("failed")}; ${peek("orders")} | tail -2; } | xargs`, "3 5 1 4"],
  },
  {
    name: "redrive all",
    at: "/queues/failed",
    press: "Redrive all",
    confirm: "Redrive",
    notice: "Moved 2 messages back.",
    effect: [`{ ${peek("failed")}; ${peek("orders")} | tail -4; } | xargs`, "1 4 3 5"],
  },
  {
    name: "delete a page of messages",
    at: "/queues/orders",
    press: "Delete selected",
    confirm: "Delete",
    before: (tab) => tab.field("Select all on this page").check(),
    notice: "Deleted 16 messages.",
    effect: [peek("orders"), ""],
  },
  {
    name: "rewind",
    given: "cmq queue create tape; seq 4 | cmq send tape --lines; cmq receive tape --count 3",
    at: "/queues/tape",
    press: "Rewind",
    fill: { "Rewind to": "50m" },
    says: "3 messages would come back",
    confirm: "Rewind",
    effect: [peek("tape") + " | xargs", "1 2 3 4"],
  },
  {
    name: "purge",
    at: "/queues/tape",
    press: "Purge",
    says: "It holds 4 messages",
    confirm: "Purge",
    effect: [peek("tape"), ""],
  },
  {
    name: "rewind to before a purge",
    given: "cmq send tape 5; cmq receive tape",
    at: "/queues/tape",
    press: "Rewind",
    fill: { "Rewind to": "50m" },
    says: "The history is complete only since",
    status: 10,
    confirm: "Rewind",
    effect: [peek("tape"), "5"],
  },
  {
    name: "make the history automatic",
    given: "cmq queue set tape --rewind 0s",
    at: "/queues/tape",
    press: "Edit",
    fill: { "Rewind period": "auto" },
    confirm: "Save",
    effect: [show("queue show tape", "{rewind} {rewind_auto}"), "3d true"],
  },
  {
    name: "delete a queue",
    at: "/queues/tape",
    press: "Delete queue",
    confirm: "Delete",
    leadsTo: "/",
    effect: [listQueues + " | sort | xargs", "failed jobs orders"],
  },
  {
    name: "remove a dead-letter queue",
    at: "/queues/orders",
    press: "Edit",
    fill: { "Dead-letter queue": "" },
    confirm: "Save",
    effect: [show("queue show orders", "{dead_letter}"), "-"],
  },
];

const topicCases = [
  {
    name: "create a topic",
    at: "/",
    press: "Create topic",
    fill: { Name: "news" },
    confirm: "Create",
    leadsTo: "/topics/news",
    effect: [show("topic list", "{topic}"), "news"],
  },
  {
    name: "edit a topic",
    at: "/topics/news",
    press: "Edit",
    confirm: "Save",
    fill: { "Maximum message size": "8KiB", "Trace messages": true },
    effect: [show("topic show news", "{max_message_size} {trace}"), "8192 true"],
  },
  {
    name: "subscribe",
    at: "/topics/news",
    press: "Subscribe",
    fill: { Name: "sport", Tags: "ball, ski" },
    confirm: "Subscribe",
    effect: [show("subscription show news.sport", "{tags}"), "ball, ski"],
  },
  {
    name: "publish",
    at: "/topics/news",
    press: "Publish message",
    fill: { Body: "goal", Tags: "ball" },
    confirm: "Publish",
    effect: [peek("news.sport", "{tags} {body}"), "ball goal"],
  },
  {
    name: "rewind a subscription",
    given: "cmq receive news.sport",
    at: "/queues/news.sport",
    press: "Rewind",
    fill: { "Rewind to": "oldest" },
    says: "1 message would come back",
    confirm: "Rewind",
    effect: [peek("news.sport"), "goal"],
  },
  {
    name: "purge a backlog",
    at: "/queues/news.sport",
    press: "Purge",
    confirm: "Purge",
    effect: [peek("news.sport"), ""],
  },
  {
    name: "unsubscribe",
    at: "/queues/news.sport",
    press: "Delete subscription",
    confirm: "Delete",
    leadsTo: "/topics/news",
    effect: [show("topic show news", "{subscriptions}"), "0"],
  },
  {
    name: "delete a topic",
    at: "/topics/news",
    press: "Delete topic",
    confirm: "Delete",
    leadsTo: "/",
    effect: [show("topic list", "{topic}"), ""],
  },
];

/** Other values for the same dialogs, which the short form leaves out. */
const variations = [
  {
    name: "create a FIFO queue",
    at: "/",
    press: "Create queue",
    confirm: "Create",
    leadsTo: "/queues/-1.fifo",
    fill: { Name: "-1.fifo", "Order of delivery": "FIFO within each group" },
    effect: [show("queue show", "{fifo}", "-- -1.fifo"), "true"],
  },
  {
    name: "send a hyphen",
    at: "/queues/failed",
    press: "Send message",
    fill: { Body: "-" },
    confirm: "Send",
    effect: [peek("failed"), "-"],
  },
  {
    name: "send control characters",
    at: "/queues/orders",
    press: "Send message",
    fill: { Body: "\x1b[2J\u202e'7" },
    confirm: "Send",
    effect: [peek("orders"), "\x1b[2J\u202e'7"],
  },
  {
    name: "change every other setting",
    at: "/queues/orders",
    press: "Edit",
    confirm: "Save",
    fill: {
      "Polling wait": "5s",
      Retention: "forever",
      "Rewind period": "2d",
      Delay: "3h",
      "Retry delay": "2s..1m",
      "Maximum message size": "512KiB",
      "Maximum messages": "10",
      "Maximum receives": "4",
      "Maximum age": "1h",
      "Dead-letter queue": "failed",
      "Deduplicate by body (SQS, SNS)": true,
      "Accept 1 MiB (SQS, SNS)": true,
    },
    effect: [
      show(
        "queue show orders",
        "{polling_wait} {rewind} {delay} {max_messages} {max_age} {sqs_sizes}",
      ),
      "5s 2d 3h 10 1h true",
    ],
  },
  {
    name: "remove one limit and the retry delay",
    at: "/queues/orders",
    press: "Edit",
    confirm: "Save",
    fill: { "Maximum age": "", "Retry delay": "" },
    effect: [
      show("queue show orders", "{max_receives} {max_age} {retry_delay} {dead_letter}"),
      "4 - - failed",
    ],
  },
  {
    name: "create a topic with routing keys",
    at: "/",
    press: "Create topic",
    confirm: "Create",
    leadsTo: "/topics/logs",
    fill: { Name: "logs", "Filter by": "Routing key" },
    effect: [show("topic list", "{topic}"), "logs"],
  },
  {
    name: "subscribe a queue",
    given: "cmq queue create europe",
    at: "/topics/logs",
    press: "Subscribe",
    confirm: "Subscribe",
    fill: { Name: "eu", "Deliver to": "queue:europe", "Binding keys": "eu.*, #.urgent" },
    effect: [show("subscription show logs.eu", "{to}"), "queue:europe"],
  },
  {
    name: "publish with a routing key",
    at: "/topics/logs",
    press: "Publish message",
    confirm: "Publish",
    fill: { Body: "rain", "Routing key": "eu.oslo", Attributes: "unit=mm" },
    effect: [peek("europe", "{attributes} {body}"), "unit=mm rain"],
  },
  {
    name: "subscribe a function, whose events must be signed",
    given: "cmq topic create images",
    at: "/topics/images",
    press: "Subscribe",
    confirm: "Subscribe",
    fill: { Name: "resize", "Deliver to": "function:http://127.0.0.1:9/" },
    effect: [`${show("subscription show images.resize --reveal", "{secret}")} | wc -c`, "33"],
  },
  {
    name: "redrive more than one request moves",
    given:
      "cmq queue create heap; cmq queue create work --max-receives 1 --dead-letter heap --visibility-timeout 1h\n" +
      `seq 1100 | cmq send work --lines; ${failMessages("work", 1100)}`,
    at: "/queues/heap",
    press: "Redrive all",
    confirm: "Redrive",
    notice: "Moved 1,100 messages back.",
    effect: [show("queue show work", "{ready}"), "1100"],
  },
];

const open = (body) => (tab) => tab.button(body).last().click();

const repairCases = [
  {
    name: "delete one copy of a publish",
    given: `cmq queue create inbox --visibility-timeout 1h; cmq topic create news
      for name in a b; do cmq subscribe news $name --to queue:inbox; done
      cmq publish news typo --tag t --group g --attribute n:Number=1`,
    at: "/queues/inbox",
    before: open("typo"),
    press: "Delete",
    confirm: "Delete",
    effect: [peek("inbox", "{sequence}"), "0"],
  },
  {
    name: "edit a body with mixed line ends",
    given: String.raw`cmq queue create mixed
      printf 'one\r\ntwo\nthree\rfour\r\n' | cmq send mixed --exact --delay 1h`,
    at: "/queues/mixed",
    before: open(/^one/),
    press: "Edit message",
    fill: { Body: "1\nnew\ntwo\nthree\nfour\n" },
    confirm: "Save",
    effect: [
      String.raw`cmq export mixed | grep -cF '"1\r\nnew\ntwo\nthree\rfour\r\n"' || true; ` +
        peek("mixed", "{phase}"),
      "1\ndelayed",
    ],
  },
  {
    name: "edit and resend",
    at: "/queues/inbox",
    before: open("typo"),
    press: "Edit message",
    fill: { Body: awkward, Action: "Send as a new message" },
    confirm: "Send",
    effect: [
      peek("inbox", "{group} {tags} {body}") + "; cmq export inbox | grep -c Number",
      `g t ${awkward}\n1`,
    ],
  },
  {
    name: "send bytes to another queue",
    given: String.raw`cmq queue create raw; cmq queue create other
      printf '\xff\xfe' | cmq send raw --exact`,
    at: "/queues/raw",
    before: open("binary ff fe"),
    press: "Send to another queue",
    fill: { Queue: "other" },
    confirm: "Send",
    effect: ["{ cmq export raw; cmq export other; } | grep -c '\"//4=\"'", "2"],
  },
  {
    name: "release",
    given: "cmq receive inbox --no-ack",
    at: "/queues/inbox",
    before: (tab) => tab.field("Select all on this page").check(),
    press: "Release selected",
    confirm: "Release",
    effect: [peek("inbox", "{phase}"), "ready"],
  },
  {
    name: "stop a running job",
    given: "cmq queue create stuck; cmq send stuck hangs; cmq receive stuck --no-ack",
    at: "/queues/stuck",
    before: (tab) => tab.field("Select all on this page").check(),
    press: "Stop selected",
    confirm: "Stop",
    effect: ["cmq export stuck | wc -l", "0"],
  },
  {
    name: "commit",
    given: "cmq queue create bank; seq 3 | cmq send bank --lines --transaction",
    at: "/queues/bank?state=undecided",
    before: select("1", "3"),
    press: "Commit selected",
    confirm: "Commit",
    effect: [peek("bank"), "1\n3"],
  },
  {
    name: "roll back",
    at: "/queues/bank?state=undecided",
    before: open("2"),
    press: "Roll back",
    confirm: "Roll back",
    effect: [`${show("transaction list bank", "{body}")}; ${peek("bank")}`, "1\n3"],
  },
  {
    name: "limit a queue",
    at: "/queues/bank",
    press: "Edit",
    fill: { "Maximum in flight": "5", "Maximum rate": "30/m", "Maximum burst": "3" },
    confirm: "Save",
    effect: [show("queue show bank", "{max_in_flight},{burst}"), "5,3"],
  },
  {
    name: "give a rate with another period",
    at: "/queues/bank",
    press: "Edit",
    fill: { "Maximum rate": "50 per 10 seconds" },
    confirm: "Save",
    effect: [show("queue show bank", "{rate}"), "5/s"],
  },
  ...Object.entries({ bank: "queue", "news.a": "subscription" }).flatMap(([name, kind]) =>
    ["Pause", "Resume"].map((press) => ({
      name: `${press.toLowerCase()} a ${kind}`,
      at: `/queues/${name}`,
      press,
      confirm: press,
      effect: [show(`${kind} show ${name}`, "{paused}"), String(press === "Pause")],
    })),
  ),
  {
    name: "edit a subscription",
    given: "cmq queue create dead; cmq topic create mail; cmq subscribe mail out",
    at: "/queues/mail.out",
    press: "Edit",
    fill: {
      Tags: "x, y",
      "Filter policy": '{"n":["1"]}',
      "Maximum backlog": "2GiB",
      "Maximum rate": "900",
      "Maximum receives": "1",
      "Dead-letter queue": "dead",
    },
    confirm: "Save",
    effect: [show("subscription show mail.out", "{tags} {dead_letter}"), "x, y dead"],
  },
  {
    name: "redrive a subscription",
    given: `cmq publish mail lost --tag x --attribute n=1; ${failMessages("mail.out", 1)}`,
    at: "/queues/mail.out",
    press: "Redrive dead letters",
    confirm: "Redrive",
    effect: [peek("mail.out"), "lost"],
  },
  {
    name: "remove settings of a subscription",
    at: "/queues/mail.out",
    press: "Edit",
    fill: {
      Tags: "",
      "Filter policy": "",
      "Maximum backlog": "none",
      "Maximum rate": "",
      "Dead-letter queue": "",
    },
    confirm: "Save",
    effect: [show("subscription show mail.out", "{tags} {dead_letter}"), "- -"],
  },
  {
    name: "retry now",
    given: `${failMessages("mail.out", 1)} --delay 1h`,
    at: "/queues/mail.out",
    press: "Retry now",
    confirm: "Retry",
    notice: "Retrying 1 message.",
    effect: [peek("mail.out", "{phase}"), "ready"],
  },
  {
    name: "deliver now",
    given: "cmq queue create later; seq 2 | cmq send later --lines --delay 1h",
    at: "/queues/later",
    before: open("2"),
    press: "Deliver now",
    confirm: "Deliver now",
    effect: [peek("later", "{phase}"), "delayed\nready"],
  },
];

async function perform(tab, twins, action) {
  const {
    given,
    at,
    before,
    press,
    fill = {},
    says,
    confirm,
    notice,
    leadsTo,
    effect: [look, expected],
  } = action;
  const onBoth = (script) => Promise.all(twins.map((broker) => broker.shell(script)));
  if (given) await onBoth(given);
  await tab.go("/messages"); // The view then shows the state that `given` has left.
  await tab.go(at);
  await before?.(tab);
  await tab.button(press).click();
  await tab.fill(fill);
  if (says) await tab.shows(tab.dialog, says);
  if (!options.isShort || press === "Send message") await tab.checkAccessibility();
  const command = await tab.dialog.locator("code").textContent();
  assert.notEqual(
    await twins[0].shell(look),
    expected,
    "the effect is there before the confirmation",
  );

  await tab.button(confirm, tab.dialog).click();
  const announced = await tab.notice();
  if (notice) (notice instanceof RegExp ? assert.match : assert.equal)(announced, notice);
  await tab.dialog.waitFor({ state: "detached" });
  if (leadsTo) await eventually(() => assert.equal(tab.path(), leadsTo));

  assert.doesNotMatch(command, /--yes/);
  const asks = /^cmq (queue purge|queue delete|subscription delete) /.test(command);
  const line = asks ? `${command} --yes` : command;
  await twins[1].shell(`status=0; ${line} || status=$?; [ $status = ${action.status ?? 0} ]`);
  await eventually(async () => assert.deepEqual(await onBoth(look), [expected, expected]));
  assert.equal(...(await onBoth("cmq apply --export")), `not the same as: ${command}`);
}

async function checkBadInput(tab, broker) {
  const before = await broker.cmq("apply", "--export");
  await tab.go("/queues/jobs");
  await tab.button("Edit").click();
  const refusals = {
    soon: "Visibility timeout: write a duration",
    "13h": /visibility ?timeout.*\(\d+\)/i,
  };
  for (const [value, problem] of Object.entries(refusals)) {
    await tab.fill({ "Visibility timeout": value, "Polling wait": "9s" });
    await tab.button("Save", tab.dialog).click();
    await tab.shows(tab.dialog.getByRole("alert"), problem);
  }
  await tab.button("Cancel", tab.dialog).click();
  await tab.button("Send message").click();
  await tab.fill({ Body: "x", Attributes: "size:Number=large" });
  await tab.button("Send", tab.dialog).click();
  await tab.shows(tab.dialog.getByRole("alert"), "the value of size must be a number");
  await tab.button("Cancel", tab.dialog).click();
  await tab.button("Delete queue").click();
  await tab.button("Cancel", tab.dialog).click();
  await tab.dialog.waitFor({ state: "detached" });
  assert.equal(await broker.cmq("apply", "--export"), before);
}

export const always = {
  async "each does what its command does, and is refused to a key that may only inspect"(test) {
    const twins = await Promise.all([test.broker(), test.broker()]);
    const [broker] = twins;
    const tab = await test.console(broker);
    for (const action of [...queueCases, ...topicCases, ...(options.isShort ? [] : variations)]) {
      test.step(action.name);
      await perform(tab, twins, action);
    }
    const changes = tab.calls.filter((call) => !isRead(call));

    test.step("bad input and Cancel change nothing");
    await checkBadInput(tab, broker);

    test.step("the audit log names the console's key");
    const { keys } = await broker.json("key", "list");
    const { records } = await broker.json("audit", "--action", "DeleteQueue");
    assert.deepEqual(
      records.map((record) => record.key),
      [keys.find((key) => key.console).secret_id],
    );

    test.step("the same calls with a key that may only inspect");
    const inspector = await broker.createKey("--allow", "inspect:*");
    assert.ok(changes.length >= queueCases.length + topicCases.length);
    for (const call of [...changes, { Action: "PeekMessage", queueName: "jobs" }])
      assert.equal((await tab.call(inspector, call)).number, 10461, JSON.stringify(call));
    assert.equal(
      (await tab.call(inspector, { Action: "GetQueueAttributes", queueName: "jobs" })).code,
      0,
    );
  },
};

export const fullRunOnly = {
  async "each repair does what its command does"(test) {
    const twins = await Promise.all([test.broker(), test.broker()]);
    const tab = await test.console(twins[0]);
    for (const action of repairCases) {
      test.step(action.name);
      await perform(tab, twins, action);
    }
  },
};
