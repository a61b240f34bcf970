// The pages that come before the console: a form for a key, or advice to use HTTPS.

import { Api } from "./api.js";
import { keepKey } from "./credentials.js";
import { h, render } from "./dom.js";
import { explain } from "./errors.js";
import { commandLine } from "./widgets.js";

/** @import { Child } from "./dom.js" */

/** @param {Element} root @param {string} title @param {...Child} content */
function show(root, title, ...content) {
  document.title = `${title} · cmq`;
  render(
    root,
    h(
      "main.gate",
      { key: "gate" },
      h(
        "div.card",
        h("img", { src: "icon.svg", alt: "", width: 36, height: 36 }),
        h("h1", title),
        content,
      ),
    ),
  );
}

/** @param {Element} root */
export function showNeedsHttps(root) {
  show(
    root,
    "Use HTTPS",
    h(
      "p",
      "The console signs its requests with WebCrypto, " +
        "which this browser offers only over HTTPS or at localhost.",
    ),
    h("p", "Open the broker's HTTPS address instead. This command does that for you:"),
    commandLine("cmq console"),
  );
}

/**
 * Asks for a key, and reloads the page once the broker accepts one.
 * @param {Element} root
 * @param {string} problem Why the last key did not work, if there was one.
 */
export function showSignIn(root, problem) {
  const onsubmit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const credentials = {
      id: String(form.get("id")).trim(),
      secret: String(form.get("secret")).trim(),
    };
    try {
      if (!credentials.secret) throw new Error("The secret key is blank.");
      await new Api(credentials).read("GetKey", {}, new AbortController().signal);
      keepKey(credentials);
      location.reload();
    } catch (error) {
      showSignIn(root, explain(error));
    }
  };
  /** @param {string} name @param {string} label @param {string} type */
  const field = (name, label, type) =>
    h(
      "label.field",
      h("span", label),
      h("input", {
        name,
        type,
        required: true,
        maxlength: 1024,
        autocomplete: "off",
        spellcheck: "false",
      }),
    );
  show(
    root,
    "Sign in",
    h("p", "This opens the console with a temporary key:"),
    commandLine("cmq console"),
    h(
      "form",
      { onsubmit },
      h("p", "Or paste a key. It stays in this browser until you sign out or close its tabs."),
      field("id", "Secret id", "text"),
      field("secret", "Secret key", "password"),
      problem && h("p.problem", { role: "alert" }, problem),
      h("button.primary", "Sign in"),
    ),
  );
}
