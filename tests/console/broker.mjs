// Real development brokers, each with a directory and free ports of its own.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

const running = new Set();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

export function launch(program, words, settings) {
  const child = spawn(program, words, settings);
  running.add(child);
  child.on("exit", () => running.delete(child));
  return child;
}

/** Returns the standard output of a program that must succeed, without the last newline. */
async function outputOf(program, words, settings) {
  const child = launch(program, words, { ...settings, stdio: ["ignore", "pipe", "pipe"] });
  const [out, err] = [child.stdout, child.stderr].map((stream) => {
    const chunks = [];
    stream.on("data", (chunk) => chunks.push(chunk));
    return chunks;
  });
  const [status] = await once(child, "close");
  if (status !== 0)
    throw new Error(`status ${status} from ${words.join(" ")}\n${Buffer.concat(err)}`);
  return Buffer.concat(out).toString().replace(/\n$/, "");
}

export class Broker {
  log = "";
  #process;
  #binary;
  #words;
  #environment;

  /** `words` are more options of `cmq serve`. */
  constructor(home, words, binary) {
    this.#binary = binary;
    this.home = home;
    this.data = join(home, "data");
    this.#words = ["serve", "--port", "0", "--port-file", "ports.json", ...words];
    mkdirSync(join(home, "bin"), { recursive: true });
    symlinkSync(options.binary, join(home, "bin/cmq"));
    this.#environment = {
      HOME: home,
      PATH: `${join(home, "bin")}:${process.env.PATH}`,
      LANG: "C.UTF-8",
    };
  }

  /** A second start uses the same ports. */
  async start(variables = {}, mode = ["--dev", "--data", this.data]) {
    const env = { ...this.#environment, ...variables };
    const stdio = ["ignore", "ignore", "pipe", "pipe"];
    this.#process = launch(this.#binary, [...this.#words, ...mode, "--ready-fd", "3"], {
      cwd: this.home,
      env,
      stdio,
    });
    this.#process.stderr.on("data", (chunk) => (this.log += chunk));
    await new Promise((resolve, reject) => {
      this.#process.stdio[3].once("data", resolve);
      this.#process.once("close", () =>
        reject(new Error(`the broker did not start:\n${this.log}`)),
      );
    });
    this.ports = JSON.parse(readFileSync(join(this.home, "ports.json"), "utf8"));
    this.origin = `http://127.0.0.1:${this.ports.http}`;
    this.key = {
      id: this.ports.secret_id,
      secret: readFileSync(this.ports.secret_key_file, "utf8").trim(),
    };
  }

  async kill() {
    if (!running.has(this.#process)) return;
    this.#process.kill("SIGKILL");
    await once(this.#process, "exit");
  }

  #asClient({ id, secret } = this.key) {
    const { endpoint, ca_file: caFile } = this.ports;
    const access = {
      CMQ_ENDPOINT: endpoint,
      CMQ_CA_FILE: caFile,
      CMQ_SECRET_ID: id,
      CMQ_SECRET_KEY: secret,
    };
    return { cwd: this.home, env: { ...this.#environment, ...access } };
  }

  /** Runs the command line as a client of this broker, and returns its output. */
  cmq(...words) {
    return outputOf(options.binary, words, this.#asClient());
  }

  async json(...words) {
    return JSON.parse(await this.cmq(...words, "-o", "json"));
  }

  /** Runs a script in which `cmq` is a client of this broker, and returns its output. */
  shell(script) {
    return outputOf("bash", ["--norc", "-eo", "pipefail", "-c", script], this.#asClient());
  }

  /** Creates what `seed` describes, in the format of `cmq apply`. */
  apply(seed) {
    writeFileSync(join(this.home, "seed.json"), JSON.stringify(seed));
    return this.cmq("apply", "seed.json");
  }

  async createKey(...words) {
    const { secret_id: id, secret_key: secret } = await this.json("key", "create", ...words);
    return { id, secret };
  }

  /** Returns the address that `cmq console` prints for the owner of `key`. */
  consoleAddress(key) {
    return outputOf(options.binary, ["console", "--print"], this.#asClient(key));
  }
}

/** Returns a script that makes dead letters of the next messages of a queue with --max-receives 1. */
export const failMessages = (queue, count) =>
  `cmq release ${queue} $(cmq receive ${queue} --no-ack --count ${count} --wait 1h -o 'template={handle}')`;

/** Adds nodes, in the zones a, b, c, a and so on, until there are `count`; node N is `nodes[N - 1]`. */
export async function growCluster(test, nodes, count) {
  while (nodes.length < count) {
    const zone = ["--zone", "abc"[nodes.length % 3]];
    const [first] = nodes;
    const joining = first
      ? ["--join", first.ports.endpoint, "--token", await first.cmq("cluster", "token")]
      : [];
    nodes.push(await test.broker(...zone, ...joining));
  }
  await eventually(async () => {
    const status = await nodes[0].json("cluster", "status");
    const isSettled = (node) => node.role === "spare" || (node.role !== "learner" && node.in_sync);
    assert.equal(
      status.nodes.filter((node) => node.state === "up" && isSettled(node)).length,
      count,
    );
  });
  return nodes;
}
