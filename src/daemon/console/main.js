// The console: finds a key, shows the view that the URL names, and keeps it up to date.
//
//     URL ──► view.load() ──► api.js ──► broker        polling.js repeats the load
//                 │
//                 └──► view.draw() ──► dom.js          only what changed is touched
//
// Each `*_view.js` is one screen, and each function in `*_actions.js` opens one dialog.
// The broker serves the files of all folders side by side, so an import names no folder.

import { accessView } from "./access_view.js";
import { Api } from "./api.js";
import { clusterView } from "./cluster_view.js";
import { setCommandNamespace } from "./command.js";
import { findKey, forgetKey, takeKeyFromUrl } from "./credentials.js";
import { h, render } from "./dom.js";
import { ApiError, explain } from "./errors.js";
import { flowView } from "./flow_view.js";
import { visible } from "./format.js";
import { applyTheme, focusHeading, frame } from "./frame.js";
import { loadNamespaceNames } from "./inventory.js";
import { messageView } from "./message_view.js";
import { splitSubscription } from "./names.js";
import { overviewView } from "./overview_view.js";
import { poll } from "./polling.js";
import { queueView } from "./queue_view.js";
import { Rates } from "./rates.js";
import { Rights } from "./rights.js";
import { href, param, segments } from "./router.js";
import { scheduleView } from "./schedule_view.js";
import { showNeedsHttps, showSignIn } from "./sign_in.js";
import { canSign } from "./signing.js";
import { subscriptionView } from "./subscription_view.js";
import { topicView } from "./topic_view.js";
import { empty, heading, link, loading } from "./widgets.js";

/** @import { Connection, Session } from "./frame.js" */
/** @import { Context, View } from "./types.js" */

const root = /** @type {Element} */ (document.getElementById("page"));
const refusalsMax = 2; // A node that has just started may not know the key yet.

/** @param {Context} context @param {Session} session @returns {View | undefined} */
function viewOfUrl(context, session) {
  const [kind = "", name = "", ...rest] = segments();
  if (rest.length > 0) return undefined;
  const subscription = splitSubscription(name);
  if (kind === "queues" && subscription) return subscriptionView(context, subscription);
  if (kind === "queues" && name) return queueView(context, name);
  if (kind === "topics" && name) return topicView(context, name);
  if (kind === "messages") return messageView(context, name);
  if (kind === "access") return accessView(context, name);
  if (kind === "schedules") return scheduleView(context);
  if (kind === "flow") return flowView(context);
  if (kind === "cluster") return clusterView(context, session.node);
  return kind === "" ? overviewView(context) : undefined;
}

/**
 * If the overview itself fails, the way out is the key's own namespace.
 * @param {string} title
 * @param {string} problem
 */
function deadEnd(title, problem) {
  const overview = link(segments().length > 0 ? href("/") : "#/", "Go to the overview");
  return [heading({ title }), h("div.card", empty(problem, overview))];
}

/** @type {View} */
const unknownView = {
  title: "Not found",
  load: async () => {},
  draw: () => deadEnd("Not found", "The console has no page at this address."),
};

class Page {
  #polling = new AbortController();
  /**
   * Exists once the broker has said what the key may do.
   * @type {Session | undefined}
   */
  #session;
  /** @type {Context | undefined} */
  #context;
  /** @type {View} */
  #view = { title: "Loading", load: async () => {}, draw: () => loading };
  /** @type {Connection} */
  #connection = {};
  /** Why the view cannot be shown, such as a queue that does not exist. */
  #problem = "";
  #path = "";
  #query = "";
  #refusals = 0;
  #api;

  /** @param {Api} api */
  constructor(api) {
    this.#api = api;
  }

  start() {
    this.#draw();
    this.#restartPolling();
  }

  /**
   * Needs no leader, so that the page opens when the cluster is in trouble.
   * @param {AbortSignal} signal
   */
  async #loadSession(signal) {
    const node = await this.#api.read("DescribeNode", {}, signal);
    const isFirst = !this.#session;
    this.#session = { namespaces: [], ...this.#session, node, rights: new Rights(node.key) };
    if (!isFirst) return;
    this.#connection = {};
    this.followUrl();
    void this.#listNamespaces();
  }

  /** @param {AbortSignal} signal */
  async #load(signal) {
    if (!this.#session) return this.#loadSession(signal);
    await this.#view.load(signal);
    // A node that was away may run another release now.
    if (this.#connection.outage) await this.#loadSession(signal);
  }

  /** Fills the header's list. No view waits for it, because it needs every shard. */
  async #listNamespaces() {
    if (!this.#session?.rights.isOperator) return;
    try {
      const namespaces = await loadNamespaceNames(this.#api, new AbortController().signal);
      if (!this.#session) return;
      this.#session.namespaces = namespaces;
      this.#draw();
    } catch (error) {
      if (!(error instanceof ApiError)) throw error; // The view reports an outage.
    }
  }

  /** @param {Rights} rights @param {string} namespace @returns {Context} */
  #enter(rights, namespace) {
    setCommandNamespace(namespace);
    const api = namespace === rights.key.namespaceName ? this.#api : this.#api.within(namespace);
    return {
      api,
      namespace,
      rights,
      rates: new Rates(api),
      redraw: () => this.#draw(),
      refresh: () => {
        this.#view.invalidate?.();
        this.#restartPolling();
      },
    };
  }

  followUrl() {
    if (!this.#session) return;
    const { rights } = this.#session;
    const namespace = param("namespace") || rights.key.namespaceName;
    if (this.#context?.namespace !== namespace) this.#context = this.#enter(rights, namespace);
    const path = JSON.stringify([namespace, segments()]);
    const [isFirst, isNewView] = [this.#path === "", path !== this.#path];
    if (isNewView) {
      this.#view = viewOfUrl(this.#context, this.#session) ?? unknownView;
      this.#connection.loadedAt = undefined;
      this.#problem = "";
    }
    const query = JSON.stringify(this.#view.loadsOn?.map(param) ?? []);
    if (isNewView || query !== this.#query) this.#restartPolling();
    [this.#path, this.#query] = [path, query];
    this.#draw();
    if (isNewView && !isFirst) {
      scrollTo(0, 0);
      focusHeading();
    }
  }

  #restartPolling() {
    this.#polling.abort();
    this.#polling = new AbortController();
    void poll(
      (signal) => this.#load(signal),
      (error) => this.#loaded(error),
      this.#polling.signal,
    );
  }

  /** @param {unknown} error Undefined after a success. */
  #loaded(error) {
    const refusal = error instanceof ApiError ? error : undefined;
    if (error && !refusal) reportError(error); // This is a bug, which belongs in the browser's log.
    this.#refusals = refusal?.isKeyRefused ? this.#refusals + 1 : 0;
    if (this.#refusals >= refusalsMax) return this.#endSession(explain(error));
    if (refusal?.isTemporary || refusal?.isKeyRefused) {
      this.#connection.outage = refusal;
    } else {
      this.#connection = { loadedAt: Date.now() };
      this.#problem = error ? explain(error) : "";
    }
    this.#draw();
  }

  /** @param {string} reason */
  #endSession(reason) {
    this.#polling.abort();
    this.#session = undefined;
    forgetKey();
    document.querySelector("dialog")?.close();
    showSignIn(root, reason);
  }

  #draw() {
    const { title } = this.#view;
    document.title = visible(`${title} · ${this.#session?.node.clusterLabel || "cmq"}`);
    const content = this.#problem ? deadEnd(title, this.#problem) : this.#view.draw();
    const view = h("div.view", { key: this.#path }, content);
    const listNamespaces = () => void this.#listNamespaces();
    render(root, frame(this.#session, this.#connection, view, listNamespaces));
  }
}

/** @type {Page | undefined} */
let page;

// `cmq console` may open its address in a tab that shows the console already.
addEventListener("hashchange", () => (takeKeyFromUrl() ? location.reload() : page?.followUrl()));
takeKeyFromUrl();
applyTheme();
const credentials = canSign() && (await findKey());
if (credentials) {
  page = new Page(new Api(credentials));
  page.start();
} else if (canSign()) {
  showSignIn(root, "");
} else {
  forgetKey();
  showNeedsHttps(root);
}
