// The command line of run.mjs.

import { resolve } from "node:path";
import { parseArgs } from "node:util";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    short: { type: "boolean" },
    queues: { type: "string" },
    messages: { type: "string" },
    timeout: { type: "string" },
  },
});

function numberOf(name, fallback, least) {
  const number = Number(values[name] ?? fallback);
  if (!Number.isSafeInteger(number) || number < least)
    throw new Error(`--${name} takes a whole number of at least ${least}`);
  return number;
}

const binary = resolve(process.env.CMQ_BINARY ?? "build/release/cmq");

export const options = {
  binary,
  isShort: values.short ?? false,
  words: positionals,
  queues: numberOf("queues", 10_000, 130),
  messages: numberOf("messages", 10_000_000, 10_500),
  /** After this long, something that should have happened is reported as missing. */
  timeoutMs: numberOf("timeout", 180, 1) * 1000,
};
