// What surrounds every view: navigation, the state of the connection, the theme and the key.

import { signOut } from "./credentials.js";
import { h, valueOf } from "./dom.js";
import { time } from "./format.js";
import { href, segments } from "./router.js";
import { button } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { ApiError } from "./errors.js" */
/** @import { Rights } from "./rights.js" */

/** @typedef {{outage?: ApiError, loadedAt?: number}} Connection */

const themeStorage = "cmq.theme";
const themes = { auto: "Auto", light: "Light", dark: "Dark" };

const theme = () => localStorage.getItem(themeStorage) ?? "auto";

export function applyTheme() {
  document.documentElement.dataset.theme = theme();
}

function themeChoice() {
  const onchange = (/** @type {Event} */ event) => {
    localStorage.setItem(themeStorage, valueOf(event));
    applyTheme();
  };
  const options = Object.entries(themes).map(([value, text]) => h("option", { value }, text));
  return h("select", { "aria-label": "Theme", title: "Theme", value: theme(), onchange }, options);
}

/** @param {Rights} rights */
function navigation(rights) {
  const [first = ""] = segments();
  const current = first === "queues" || first === "topics" ? "" : first;
  const item = (/** @type {string} */ path, /** @type {string} */ text) =>
    h(
      "a",
      {
        href: href(`/${path}`),
        "aria-current": path === current && (path === first ? "page" : "true"),
      },
      text,
    );
  return h(
    "nav",
    { "aria-label": "Main" },
    item("", "Overview"),
    item("flow", "Flow"),
    item("messages", "Trace"),
    rights.isOperator && item("cluster", "Cluster"),
    item("access", "Access"),
  );
}

/** @param {Connection} connection */
function outageBanner({ outage, loadedAt }) {
  if (!outage) return false;
  const age = loadedAt !== undefined && ` What you see is from ${time(loadedAt).slice(11)}.`;
  const title = outage.isUnanswered ? "Connection lost." : "The broker cannot answer now.";
  return h(
    "p.outage",
    { role: "alert" },
    h("strong", title),
    ` ${outage.message} The console keeps trying.`,
    age,
  );
}

/**
 * The fragment holds the route, so this link cannot point to an anchor.
 * @param {Event} event
 */
function skipToContent(event) {
  event.preventDefault();
  focusHeading();
}

export function focusHeading() {
  document.querySelector("h1")?.focus({ preventScroll: true });
}

/** @param {Rights | undefined} rights @param {Connection} connection @param {Child} content */
export function frame(rights, connection, content) {
  const key = rights?.key;
  return [
    h(
      "header.top",
      h("a.skip", { href: location.hash, onclick: skipToContent }, "Skip to content"),
      h(
        "a.brand",
        { href: href("/") },
        h("img", { src: "icon.svg", alt: "", width: 22, height: 22 }),
        "cmq",
      ),
      rights && navigation(rights),
      h(
        "div.session",
        h(
          "span.pulse",
          { class: connection.outage ? "bad" : "good" },
          connection.outage ? "Reconnecting" : "Live",
        ),
        key &&
          h(
            "span.muted.wide",
            { title: `Key ${key.keyId}` },
            `${key.namespaceName} · ${key.role || "grants"}`,
          ),
        themeChoice(),
        button("Sign out", signOut),
      ),
    ),
    h("main", { class: connection.outage && "stale" }, outageBanner(connection), content),
  ];
}
