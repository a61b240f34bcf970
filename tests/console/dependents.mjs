// Dialogs name what depends on their object, and a running job is stopped instead of deleted.

import assert from "node:assert/strict";
import { failMessages } from "./broker.mjs";

const cutInside = `${"x".repeat(47)}€ and <b>the rest</b>`;

/** Opens a dialog, waits for `texts` in it, and cancels it. Returns its text. */
async function readDialog(tab, button, ...texts) {
  await button.click();
  await tab.shows(tab.dialog, ...texts);
  const text = await tab.dialog.innerText();
  await tab.button("Cancel", tab.dialog).click();
  return text;
}

export const fullRunOnly = {
  async "deleting a queue names what feeds it, as far as the key can list"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create orders; cmq queue create other; cmq topic create shop
      cmq subscription create shop billing --to queue:orders
      cmq subscription create shop elsewhere --to queue:other
      cmq schedule add nightly x --to orders --every 1d
      cmq schedule add unrelated x --to other --every 1d`);
    const tab = await test.console(broker);
    await tab.go("/queues/orders");
    const all = await readDialog(tab, tab.button("Delete queue"), "shop.billing", "nightly");
    assert.doesNotMatch(all, /elsewhere|unrelated|Could not/);
    assert.doesNotMatch(await readDialog(tab, tab.button("Purge"), "0 messages"), /jobs/);

    test.step("a key that cannot see the topic");
    const owner = await test.console(
      broker,
      await broker.createKey("owner", "--allow", "manage:orders"),
    );
    await owner.go("/queues/orders");
    assert.doesNotMatch(await readDialog(owner, owner.button("Delete queue"), "nightly"), /shop/);

    test.step("a look-up fails");
    await tab.page.route("**/v2/index.php", (route) =>
      route.request().postData().includes("Action=ListSchedule") ? route.abort() : route.fallback(),
    );
    await tab.button("Delete queue").click();
    await tab.shows(tab.dialog, "shop.billing", "Could not list");
    await tab.button("Delete", tab.dialog).click();
    await tab.notice();
    assert.equal(await broker.shell("cmq queue list -o 'template={queue}'"), "other");

    test.step("a dead-letter queue names its sources, and can be redriven without any");
    await broker.shell(`
      cmq queue create dead; cmq queue set other --dead-letter dead --max-receives 1
      cmq subscribe shop audit --dead-letter dead --max-receives 1
      cmq send other one; ${failMessages("other", 1)}`);
    await tab.go("/queues/dead");
    await readDialog(tab, tab.button("Delete queue"), "other", "shop.audit");
    await broker.shell(`
      cmq queue set other --dead-letter ''; cmq subscription delete shop.audit --yes`);
    await tab.card("Settings").getByRole("link").first().waitFor({ state: "detached" });
    await tab.button("Redrive all").click();
    await tab.button("Redrive", tab.dialog).click();
    await tab.button("Redrive all").waitFor({ state: "detached" });
    assert.equal(await broker.shell("cmq queue peek other -o plain"), "one");
  },

  async "a ticket counts its retries, opens whole inputs, and leads to Stop"(test) {
    const broker = await test.broker();
    await broker.shell(`
      cmq queue create jobs --results on --visibility-timeout 1h
      printf '%s\\n' '${cutInside}' short same late idle |
        cmq send jobs --lines --ticket friday --attempts 1 --detach
      cmq receive jobs --count 2 -- false || true
      cmq receive jobs --no-ack`);
    const tab = await test.console(broker);
    await tab.go("/queues/jobs");
    await readDialog(tab, tab.button("Purge"), /jobs .* will fail/);
    await readDialog(tab, tab.button("Retry"), "2 jobs");

    test.step("the whole input");
    await tab.link("friday").click();
    await tab.showsColumn("Failed jobs", "Input", [`${"x".repeat(47)}…`, undefined, "short"]);
    await tab.card("Failed jobs").getByText("Whole input").click();
    await tab.shows(tab.card("Failed jobs"), cutInside);
    await tab.showsColumn("Running jobs", "Input", ["same"]);
    await tab.checkAccessibility();

    test.step("a job starts while it is selected");
    await tab.field("Select all on this page").check();
    await tab.button("Delete selected").click();
    await tab.shows(tab.dialog, "Delete 2 messages");
    await broker.cmq("receive", "jobs", "--no-ack");
    await tab.button("Delete", tab.dialog).click();
    assert.match(await tab.notice(), /Deleted 1 message.* 1 job/);
    await tab.showsColumn("Running jobs", "Job", ["3", "4"]);

    test.step("the page of a running job");
    await tab.follow(tab.card("Running jobs").getByRole("link").first(), /^\/messages\//);
    await tab.shows(tab.card("Content"), "same", "Stop");
    for (const name of ["Delete", "Release"]) assert.equal(await tab.button(name).count(), 0);
    await tab.button("Stop").click();
    await tab.button("Stop", tab.dialog).click();
    await tab.notice();
    assert.equal(await broker.shell("cmq queue peek jobs -o 'template={body}'"), "late");
  },
};
