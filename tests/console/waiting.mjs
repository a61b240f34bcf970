// Waits for conditions, so that no test depends on how fast the machine is.

import { setTimeout as pause } from "node:timers/promises";
import { options } from "./options.mjs";

/** Repeats `check` until it does not throw, and returns its result. */
export async function eventually(check) {
  const deadline = Date.now() + options.timeoutMs;
  for (let pauseMs = 25; ; pauseMs = Math.min(pauseMs * 2, 500)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await pause(pauseMs);
  }
}
