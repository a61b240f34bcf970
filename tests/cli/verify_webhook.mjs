// Verifies one push with the library of the Standard Webhooks project. Reads {secret, format,
// headers, body} as JSON; exits with 1 and the library's message if the push is not authentic.

import { readFileSync } from "node:fs";
import { load } from "../amazon/packages.mjs";

const { Webhook } = load("standardwebhooks");
const { secret, format, headers, body } = JSON.parse(readFileSync(0, "utf8"));
try {
  new Webhook(secret, { format }).verify(body, headers);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
