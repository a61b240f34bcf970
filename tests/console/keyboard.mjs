// The console without a mouse.

import assert from "node:assert/strict";
import { eventually } from "./waiting.mjs";

const pressesMax = 60;

const hasFocus = (element) => element.evaluate((element) => element === document.activeElement);
const getsFocus = (element) =>
  eventually(async () => assert.ok(await hasFocus(element), `${element} has no focus`));

/** Presses Tab until `element` has the focus, which must be visible, and then `key`. */
async function reach({ page }, element, key) {
  const handle = await element.elementHandle();
  for (let presses = 0; !(await hasFocus(handle)); presses++) {
    assert.ok(presses < pressesMax, `Tab does not reach ${element}`);
    await page.keyboard.press("Tab");
  }
  assert.notEqual(
    await handle.evaluate((element) => getComputedStyle(element).outlineStyle),
    "none",
  );
  await page.keyboard.press(key);
}

export const fullRunOnly = {
  async "a message is sent, read and deleted, and a refresh keeps the focus"(test) {
    const broker = await test.broker("--queue", "orders");
    const tab = await test.console(broker);
    const { keyboard } = tab.page;
    const heading = tab.main.getByRole("heading", { level: 1 });
    await reach(tab, tab.link("Skip to content", tab.page), "Enter");
    await getsFocus(heading);
    await reach(tab, tab.link("orders"), "Enter");
    await tab.shows(heading, "orders");
    await getsFocus(heading);

    await reach(tab, tab.button("Send message"), "Enter");
    await getsFocus(tab.field("Body", tab.dialog));
    await keyboard.type("tea");
    await reach(tab, tab.button("Send", tab.dialog), "Enter");
    await tab.notice();
    await getsFocus(tab.button("Send message"));
    await tab.showsColumn("Messages", "Body", ["tea"]);

    await reach(tab, tab.main.getByRole("checkbox", { name: /^Select message/ }), "Space");
    await reach(tab, tab.button("tea"), "Enter");
    await tab.shows(tab.field("Message body"), "tea");
    await broker.cmq("send", "orders", "coffee");
    await tab.shows(tab.main, /Ready 2/i);
    assert.ok(await hasFocus(tab.button("tea")));

    await reach(tab, tab.button("Delete selected"), "Enter");
    await getsFocus(tab.button("Cancel", tab.dialog));
    await keyboard.press("Escape");
    await getsFocus(tab.button("Delete selected"));
    assert.equal((await broker.json("queue", "show", "orders")).ready, 2);
    await keyboard.press("Enter");
    await reach(tab, tab.button("Delete", tab.dialog), "Enter");
    await tab.showsColumn("Messages", "Body", ["coffee"]);
    assert.equal(await broker.cmq("receive", "orders"), "coffee");
  },
};
