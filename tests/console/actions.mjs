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
const isRead = ({ Action: action }) => /^(Get|List|Describe|Peek|Find|Query|Match)/.test(action);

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
      Retention: "forever",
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
      Retention: "30d",
      "Rewind period": "2d",
      Delay: "3h",
      "Retry delay": "2s..1m",
      "Maximum message size": "1MiB",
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
    effect: [`${show("subscription show images.resize", "{secret}")} | wc -c`, "33"],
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

  await twins[1].shell(command);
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
