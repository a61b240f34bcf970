// One click is one change, although the browser repeats a request whose connection drops.

import assert from "node:assert/strict";

export const fullRunOnly = {
  async "a lost answer stores nothing twice, and is not reported as a refusal"(test) {
    const broker = await test.broker("--queue", "orders");
    const tab = await test.console(broker);
    const click = async (action, press, confirm, values = {}) => {
      test.step(action);
      await tab.button(press).first().click();
      await tab.fill(values);
      await broker.cmq("chaos", "--lose-next", "1", "--action", action);
      await tab.button(confirm, tab.dialog).click();
    };
    const act = (...step) => click(...step).then(() => tab.notice());
    const held = async (queueName) =>
      (await tab.call(broker.key, { Action: "GetQueueAttributes", queueName })).activeMsgNum;
    await act("CreateTopic", "Create topic", "Create", { Name: "events" });
    await act("Subscribe", "Subscribe", "Subscribe", { Name: "mail" });
    await act("PublishMessage", /^Publish/, "Publish", { Body: "one" });
    assert.equal(await held("events.mail"), 1);
    await tab.go("/queues/events.mail");
    await act("Unsubscribe", /^Delete/, "Delete");
    await tab.go("/topics/events");
    await act("DeleteTopic", /^Delete/, "Delete");
    await tab.go("/");
    await act("CreateQueue", "Create queue", "Create", { Name: "jobs" });
    for (const count of [1, 2]) {
      await act("SendMessage", "Send message", "Send", { Body: "same" });
      assert.equal(await held("jobs"), count);
    }
    await tab.button("same").first().click();
    await act("EditMessage", "Edit message", "Save", { Body: "other" });
    assert.equal(await broker.shell("cmq queue peek jobs -o 'template={body}'"), "other\nsame");
    await broker.shell("cmq send jobs maybe --transaction");
    await tab.go("/queues/jobs?state=undecided");
    await tab.button("maybe").click();
    await click("ConfirmTransaction", "Commit", "Commit");
    await tab.shows(tab.dialog.getByRole("alert"), "may or may not");
    await tab.button("Cancel", tab.dialog).click();
    assert.equal(await held("jobs"), 3);
    await act("DeleteQueue", "Delete queue", "Delete");
    await tab.go("/schedules");
    const schedule = { Name: "tick", Queue: "orders", When: "1h", Body: "x" };
    await act("CreateSchedule", "Add schedule", "Add", schedule);

    test.step("a name that was taken before the click, also where the key cannot see it");
    const again = await tab.call(broker.key, { Action: "CreateQueue", queueName: "orders" });
    assert.equal(again.number, 10210);
    await broker.cmq("queue", "create", "own");
    const tick = { scheduleName: "tick", queueName: "own", msgBody: "x", intervalSeconds: 3600 };
    for (const key of [broker.key, await broker.createKey("--allow", "send:own")])
      assert.equal((await tab.call(key, { Action: "CreateSchedule", ...tick })).number, 11081);
    await act("DeleteSchedule", "Remove", "Remove");
  },
};
