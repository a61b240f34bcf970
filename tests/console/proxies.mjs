// The console behind nginx, whose default `proxy_pass` replaces the Host header.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { fileURLToPath } from "node:url";
import { launch } from "./broker.mjs";
import { options } from "./options.mjs";
import { eventually } from "./waiting.mjs";

const unpacked = fileURLToPath(new URL("../../build/nginx", import.meta.url)); // by `make deps`

/**
 * Runs `body` with the origin of an nginx that has these upstreams, by location. With `identity`,
 * the folder of a broker's certificate and key, it serves HTTPS.
 */
export async function withNginx(home, upstreams, body, identity) {
  const tls = identity
    ? `ssl; ssl_certificate ${identity}/certificate.pem; ssl_certificate_key ${identity}/key.pem`
    : "";
  const socket = join(home, "nginx.sock");
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (kind) => `${kind}_temp_path nginx-${kind};`,
  );
  const locations = Object.entries(upstreams).map(
    ([path, upstream]) => `location ${path} { proxy_pass ${upstream}; }`,
  );
  writeFileSync(
    join(home, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {}
     http { access_log off; ${folders.join(" ")}
            server { listen unix:${socket} ${tls}; ${locations.join(" ")} } }`,
  );
  const nginx = launch("nginx", ["-p", home, "-c", "nginx.conf", "-e", "stderr"], {
    env: { PATH: `${unpacked}:${process.env.PATH}:/usr/sbin` },
    stdio: ["ignore", "ignore", "inherit"],
  });
  await once(nginx, "spawn");
  // nginx cannot choose a free port. Either side may reset a connection when its tab closes.
  const relay = createServer((client) => pipeline(client, connect(socket), client, () => {}));
  try {
    await once(relay.listen(0, "127.0.0.1"), "listening");
    await eventually(() => assert.ok(existsSync(join(home, "nginx.pid"))));
    await body(`${identity ? "https" : "http"}://127.0.0.1:${relay.address().port}`);
  } finally {
    relay.close();
    nginx.kill("SIGKILL");
  }
}

export const always = {
  async "the console works behind nginx, also under a path prefix"(test) {
    const broker = await test.broker("--queue", "orders");
    const { hash } = new URL(await broker.consoleAddress());
    const upstreams = {
      "/tools/removed/": `${broker.origin}/`,
      "/kept/": broker.origin,
      "/secure/": `${broker.ports.endpoint}/`,
      "/": broker.origin,
    };
    const paths = ["/tools/removed/", "/kept/console", "/secure/console/", "/"];
    await withNginx(broker.home, upstreams, async (origin) => {
      for (const path of options.isShort ? paths.slice(0, 1) : paths) {
        test.step(path);
        const tab = await test.tab(origin + path + hash);
        await tab.follow(tab.link("orders"), "/queues/orders");
        await tab.button("Send message").click();
        await tab.fill({ Body: path });
        await tab.button("Send", tab.dialog).click();
        await tab.notice();
        assert.equal(await broker.cmq("receive", "orders"), path);
        if (path === "/") {
          test.step("another prefix may be another cluster, and does not get the key");
          await tab.page.goto(`${origin}/kept/console/`);
          await tab.field("Secret key").waitFor();
        }
        await tab.page.close();
      }
    });
  },
};
