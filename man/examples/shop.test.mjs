// Run it with a broker of its own: cmq with --seed queues.yaml -- node --test shop.test.mjs
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

import { place, ship } from "./shop.mjs";

test("an order arrives, and is shipped", async () => {
  await place("ann", 12);
  execFileSync("cmq", ["expect", "orders", "--match", '/customer == "ann"', "--no-extra"]);
  assert.equal((await ship()).price, 12);
});

test("a refusal reaches the customer", async () => {
  execFileSync("cmq", ["chaos", "--fail-next", "1", "--action", "SendMessage", "--code", "4410"]);
  await assert.rejects(place("bob", 7), { code: 4410 });
});
