// What surrounds every view: the cluster's name, navigation, the connection, namespace and theme.

import { signOut } from "./credentials.js";
import { h, valueOf } from "./dom.js";
import { time } from "./format.js";
import { compareNames } from "./names.js";
import { href, param, segments } from "./router.js";
import { button } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { ApiError } from "./errors.js" */
/** @import { Rights } from "./rights.js" */
/** @import { NodeFacts } from "./types.js" */

/** @typedef {{outage?: ApiError, loadedAt?: number}} Connection */
/** @typedef {{rights: Rights, node: NodeFacts, namespaces: string[]}} Session */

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
    item("schedules", "Schedules"),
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

/** @param {NodeFacts} node */
function clusterName({ clusterId, clusterLabel, development, version }) {
  const name = clusterLabel || (development ? "development" : `cluster ${clusterId.slice(0, 8)}`);
  return h(
    "p.cluster",
    { title: `${name}, id ${clusterId}, release ${version}` },
    h("strong", { class: !development && "production" }, name),
    " ",
    h("small", version),
  );
}

/** @param {Session} session @param {() => void} onfocus */
function namespaceChoice({ rights: { key, isOperator }, namespaces }, onfocus) {
  const value = param("namespace") || key.namespaceName;
  const title = `Key ${key.keyId}, ${key.role || "with grants"}`;
  if (!isOperator) return h("span.muted", { title }, `${value} · ${key.role || "grants"}`);
  // A queue's page is left, because the same name in another namespace is another queue.
  const onchange = (/** @type {Event} */ event) => {
    const path = segments().length === 1 ? `/${segments()[0]}` : "/";
    location.hash = href(path, { namespace: valueOf(event) });
  };
  const names = [...new Set([value, key.namespaceName, ...namespaces])].sort(compareNames);
  return h(
    "select.namespace",
    { "aria-label": "Namespace", title: `Namespace. ${title}`, value, onchange, onfocus },
    names.map((name) => h("option", { key: name, value: name }, name)),
  );
}

/**
 * @param {Session | undefined} session
 * @param {Connection} connection
 * @param {Child} content
 * @param {() => void} listNamespaces Brings `session.namespaces` up to date.
 */
export function frame(session, connection, content, listNamespaces) {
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
      session && clusterName(session.node),
      session && navigation(session.rights),
      h(
        "div.session",
        h(
          "span.pulse",
          { class: connection.outage ? "bad" : "good" },
          connection.outage ? "Reconnecting" : "Live",
        ),
        session && namespaceChoice(session, listNamespaces),
        themeChoice(),
        button("Sign out", signOut),
      ),
    ),
    h("main", { class: connection.outage && "stale" }, outageBanner(connection), content),
  ];
}
