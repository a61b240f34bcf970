// Finding a message or a cause in the page, and repairing it there.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

/** Goes through a dialog, and returns its notice. */
async function act(tab, press, confirm, values = {}) {
  await tab.button(press).click();
  await tab.fill(values);
  await tab.button(confirm, tab.dialog).click();
  return tab.notice();
}

const firstButton = (tab) => tab.main.getByRole("button").first().textContent();

/** Returns the ids that a filter finds in "orders". */
async function search(tab, filter) {
  await tab.go(`/queues/orders?${new URLSearchParams({ filter })}`);
  return tab.card("Messages").locator("td.id").allTextContents();
}

const conditions = [
  "/order == 1010",
  "/order != 1010",
  "/order > 12345678901234567890",
  "/order <= 1010.5",
  '/name == "Müller"',
  '/name < "B"',
  String.raw`/name ~ (?i)^ann\-`,
  String.raw`/name ~ "^A\\w"`,
  '/items/0 == {"a/b":null,"n":1}',
  "/items/0/a~1b exists",
  "/items/length exists",
  "/items missing",
  "/items/*/n == 1",
  "/* > 12345678901234567890",
  '/items ~ null,"n"',
  "attributes.try > 9",
  'attributes.try > "9"',
  "dead_letter_reason missing && ~ ^1",
  "== 150",
  "> 100",
];

export const always = {
  async "a failing webhook is noticed, understood and repaired in the browser alone"(test) {
    const broker = await test.broker();
    const delivered = [];
    const port = await test.server((request, response) => {
      if (request.url !== "/v2") return response.writeHead(404).end("moved to <b>/v2</b>");
      delivered.push(request.headers["x-cmq-message-id"]);
      response.end();
    });
    const id = await broker.shell(`{
      cmq queue create failed; cmq topic create events
      cmq subscribe events mail --to http://127.0.0.1:${port}/v1 --dead-letter failed --max-receives 1
      } >&2; cmq publish events invoice`);
    const tab = await test.console(broker);
    const finding = (name) => tab.card("Needs attention").locator(`a[href="#/queues/${name}"]`);
    await tab.follow(finding("events.mail").first(), "/queues/events.mail");
    await tab.button("Test").click();
    await tab.button("Send test", tab.dialog).click();
    await tab.shows(tab.dialog, "The test failed", "Status 404", "moved to <b>/v2</b>");
    if (!options.isShort) await tab.checkAccessibility();
    await tab.button("Close", tab.dialog).click();
    await act(tab, "Edit", "Save", { "Deliver to": `http://127.0.0.1:${port}/v2` });
    await tab.follow(tab.link("failed"), "/queues/failed");
    await tab.showsColumn("Messages", "Id", [id]);
    assert.equal(await firstButton(tab), "Redrive all");
    assert.equal(await act(tab, "Redrive all", "Redrive"), "Moved 1 message back.");
    await eventually(() => assert.deepEqual(delivered, [id]));
    await tab.follow(tab.link("Overview", tab.page), "/");
    await tab.shows(tab.main, "Nothing needs attention");
  },
};

export const fullRunOnly = {
  async "the search finds what the page displays, and what --match selects"(test) {
    const broker = await test.broker("--queue", "orders");
    const sent = await broker.shell(String.raw`
      cmq send orders '{"order":1010,"name":"M\u00fcller","items":[{"n":1,"a/b":null}]}'
      cmq send orders '{"order" : 12345678901234567891, "name":"Ann-Mari"}' --attribute try=10
      printf '<tea>\xff\x00' | cmq send orders --exact
      cmq send orders 150`);
    const ids = sent.split("\n");
    const tab = await test.console(broker);
    const texts = [
      ['"order": 1010', "MÜLLER", "\\u00fc", '[ { "n": 1,'],
      ["try = 10", ids[1]],
      ["<tea>", "ff 00"],
    ];
    for (const [at, filters] of texts.entries())
      for (const filter of filters) assert.deepEqual(await search(tab, filter), [ids[at]], filter);
    for (const filter of conditions) {
      const flags = filter.split(" && ").map((condition) => `--match '${condition}'`);
      const peek = `cmq queue peek orders ${flags.join(" ")} -o 'template={id}' || [ $? = 4 ]`;
      assert.equal((await search(tab, filter)).join("\n"), await broker.shell(peek), filter);
    }
    await search(tab, "/name == Ann");
    await tab.shows(tab.main, 'A text needs quotes: "Ann"');

    test.step("an untraced message, behind more than a scan reads");
    const last = await broker.shell("seq 10200 | cmq send orders --lines | sed -n 10100p");
    assert.deepEqual(await search(tab, last), [last]);
    await tab.go(`/messages/${last}`);
    await tab.shows(tab.card("Content"), "in orders", "10100");
    await act(tab, "Delete", "Delete");
    await tab.shows(tab.card("Content"), "The body was not found");
  },

  async "a queue's page stays current, and takes back what it displays"(test) {
    const broker = await test.broker();
    await broker.shell(String.raw`
      cmq queue create orders --priorities --fair
      cmq send orders done; cmq receive orders
      cmq send orders tea --priority 7 --group ann --delay 2h
      printf '\xff\x00' | cmq send orders --exact`);
    const permissions = ["clipboard-read", "clipboard-write"];
    const profile = await test.profile({ timezoneId: "Asia/Kolkata", permissions });
    const tab = await test.tab(await broker.consoleAddress(), profile);
    await tab.loaded();
    await tab.go("/queues/orders");
    assert.equal(await firstButton(tab), "Send message");

    test.step("an idle page asks for no bodies");
    const calls = await tab.nextRefresh("GetQueueAttributes");
    assert.deepEqual(
      calls.filter((call) => call.Action === "PeekMessage").map((call) => call.withBodies),
      ["false"],
    );
    await tab.showsRow("Messages", { Priority: "7", Group: "ann", Due: /^in /, Body: "tea" });

    test.step("copy and download");
    await tab.button("tea").click();
    await tab.button("Copy").click();
    await tab.notice();
    assert.equal(await tab.page.evaluate(() => navigator.clipboard.readText()), "tea");
    await tab.button("tea").click();
    await tab.button("binary ff 00").click();
    await tab.shows(tab.card("Messages"), "Not updating");
    const download = tab.page.waitForEvent("download");
    await tab.button("Download").click();
    assert.deepEqual([...readFileSync(await (await download).path())], [255, 0]);

    test.step("the command of a resend is visible up to its deletion");
    await tab.button("Edit message").click();
    await tab.fill({ Action: "Send as a new message" });
    const box = tab.field("Command", tab.dialog);
    await tab.shows(box, "cmq delete");
    assert.ok(await box.evaluate((element) => element.scrollHeight <= element.clientHeight));
    await tab.button("Cancel", tab.dialog).click();

    test.step("the count of a purge");
    await tab.button("Purge").click();
    await tab.shows(tab.dialog, "It holds 2 messages");
    await broker.cmq("send", "orders", "more");
    await tab.shows(tab.dialog, "It holds 3 messages");
    await tab.button("Cancel", tab.dialog).click();

    test.step("a rewind to a displayed time");
    await tab.go("/queues/orders?state=deleted");
    const sent = await tab.card("Messages").locator("time").getAttribute("title");
    await tab.button("Rewind").click();
    for (const time of ["50m 20s ago", sent]) {
      await tab.fill({ "Rewind to": time });
      await tab.shows(tab.dialog, "1 message would come back");
      const command = await tab.dialog.locator("code").textContent();
      assert.equal(await broker.shell(`${command} --dry-run -o 'template={messages}'`), "1");
    }
  },

  async "a dialog acts only on the attempt or the body that it shows"(test) {
    const broker = await test.broker("--queue", "orders");
    const id = await broker.shell(String.raw`printf '\xff\xfe' | cmq send orders --exact`);
    await broker.shell("cmq receive orders --no-ack");
    const tab = await test.console(broker);
    await tab.go("/queues/orders");
    await tab.button("binary ff fe").click();
    await tab.button("Release").click();
    await tab.shows(tab.dialog, "Only attempt 1 ends");
    await broker.shell(`cmq release orders --id ${id}; cmq receive orders --no-ack`);
    await tab.button("Release", tab.dialog).click();
    await tab.shows(tab.page.locator("#notices"), "1 had already left that attempt");
    assert.equal(await broker.shell("cmq queue peek orders -o 'template={phase}'"), "in-flight");

    await broker.shell(`cmq release orders --id ${id}`);
    await tab.button("Refresh").click();
    await tab.button("Edit message").click();
    await tab.fill({ Body: "//8=" });
    await broker.cmq("edit", "orders", id, "other");
    await tab.button("Save", tab.dialog).click();
    await tab.shows(tab.dialog, "its body has changed");
    await broker.shell(String.raw`printf '\xff\xfe' | cmq edit orders ${id} -`);
    await tab.button("Save", tab.dialog).click();
    await tab.shows(tab.card("Messages"), "binary ff ff");
  },

  async "a key that may peek sees who holds up a group, and can change nothing"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create orders --fifo --visibility-timeout 1h
      seq 2 | cmq send orders --lines --group ann
      cmq receive orders --no-ack --name packer`);
    const tab = await test.console(broker, await broker.createKey("--allow", "peek:orders"));
    await tab.showsRow("Queues", { Queue: "orders", "Consumers (last 5 min)": "1" });
    await tab.go("/queues/orders");
    await tab.showsRow("Consumers", { Name: "packer", Address: "local socket", Holds: "1" });
    await tab.showsRow("Messages", { Body: "1", State: "in flight", "Held by": "packer" });
    await tab.showsRow("Messages", { Body: "2", State: "blocked", Group: "ann" });
    await tab.button("1").click();
    await tab.checkAccessibility();
    const buttons = await tab.main.getByRole("button").allTextContents();
    assert.deepEqual(buttons, ["Refresh", "1", "Copy", "Download", "2"]);
    assert.equal(await tab.main.getByRole("checkbox").count(), 0);
  },

  async "a copied purge empties the queue of the page's namespace"(test) {
    const broker = await test.broker("--queue", "orders");
    await broker.shell(`
      cmq namespace create team; cmq queue create orders --namespace team
      cmq send orders ours; cmq send orders theirs --namespace team`);
    const key = await broker.createKey("--namespace", "team", "--role", "admin");
    const tab = await test.console(broker, key);
    await tab.go("/queues/orders");
    await tab.button("Purge").click();
    await tab.shows(tab.dialog, "It holds 1 message");
    await broker.shell(`${await tab.dialog.locator("code").textContent()} --yes`);
    await tab.shows(tab.dialog, "It holds 0 messages");
    assert.equal(await broker.cmq("receive", "orders"), "ours");
  },
};
