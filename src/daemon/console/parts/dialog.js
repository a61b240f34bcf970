// The dialog of an action: its fields, the equivalent command, a confirmation, and the result.

import { h, render, valueOf } from "./dom.js";
import { ApiError, explain } from "./errors.js";
import { poll, sleep } from "./polling.js";
import { button, commandLine } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Context } from "./types.js" */

/** @typedef {Record<string, string>} Values By field name. A checkbox is "on" or "off". */

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {"text" | "lines" | "password" | "checkbox"} [type] Spaces around a "text" are dropped.
 * @property {Record<string, string>} [choices] Labels by value; makes the field a list.
 * @property {string} [value] The initial one.
 * @property {string} [hint]
 * @property {string} [parameter] Its names in the API, which errors replace with the label.
 * @property {string} [range] What an error says about the valid values, if the hint does not.
 * @property {boolean} [isPinned] Whether it stands beside the buttons, so that it is seen with them.
 * @property {number} [rows]
 * @property {boolean} [required]
 * @property {boolean} [isHalf] Whether it shares its line with another field.
 */

/**
 * @typedef {object} Action
 * @property {string} title
 * @property {string} confirm The label of the button that runs it.
 * @property {string} [choice] Its label in a dialog that offers several actions.
 * @property {Child} [text] What will happen.
 * @property {boolean} [isDestructive]
 * @property {boolean} [staysOpen] Whether the dialog shows the result, in place of a notice.
 * @property {(Field | false)[]} [fields]
 * @property {(values: Values) => string} command May throw if the values are invalid.
 * @property {(values: Values) => string} [note] What else these values cause. May throw, too.
 * @property {(values: Values, signal: AbortSignal) => Promise<Child>} [preview] Is kept current.
 * @property {(values: Values, task: Task) => Promise<Child>} run Returns the notice to show.
 */

/**
 * @typedef {object} Task
 * @property {AbortSignal} signal
 * @property {(progress: string) => void} report
 * @property {() => void} lock Fixes the fields at the values of this run, once they took effect.
 * @property {Warning} [accepted] What the user has just confirmed about these values.
 */

/** An action throws this before it changes anything. It runs again if the user confirms. */
export class Warning extends Error {}

const previewDelayMs = 200;
const noticeMs = 8000;

/**
 * Shows `content` for a while, and announces it to screen readers.
 * @param {Child} content
 */
export function notify(content) {
  const notice = document.createElement("p");
  render(notice, content);
  document.getElementById("notices")?.replaceChildren(notice);
  setTimeout(() => notice.remove(), noticeMs);
}

class ActionDialog {
  #element = document.createElement("dialog");
  #closed = new AbortController();
  #previewing = new AbortController();
  /**
   * What the inputs contain.
   * @type {Values}
   */
  #typed = {};
  /** What they contained at the start, or when the action last succeeded. */
  #saved;
  #asksToDiscard = false;
  /** @type {Child} */
  #status;
  #error = "";
  /** @type {Warning | undefined} */
  #warning;
  #isRunning = false;
  #isLocked = false;
  #copyLabel = "Copy";
  #context;
  #actions;

  /** @param {Context} context @param {Action[]} actions */
  constructor(context, actions) {
    this.#context = context;
    this.#actions = actions;
    this.#status = this.#action.preview && "…";
    for (const { name, value, type } of actions.flatMap((action) => this.#fieldsOf(action)))
      this.#typed[name] = value ?? (type === "checkbox" ? "off" : "");
    this.#saved = { ...this.#typed };
  }

  get #action() {
    return this.#actions[Number(this.#typed.choice ?? 0)];
  }

  get #fields() {
    return this.#fieldsOf(this.#action);
  }

  /** @param {Action} action @returns {Field[]} */
  #fieldsOf({ fields = [] }) {
    const choices = Object.fromEntries(this.#actions.map(({ choice = "" }, at) => [at, choice]));
    const list = this.#actions.length > 1 && { name: "choice", label: "Action", choices, value: "0" };
    return [list, ...fields].filter((field) => field !== false);
  }

  open() {
    const element = this.#element;
    element.setAttribute("aria-labelledby", "dialog-title");
    element.addEventListener("close", () => {
      this.#closed.abort();
      element.remove();
    });
    const { signal } = this.#closed;
    addEventListener("popstate", () => this.#guardEdits() || element.close(), { signal });
    const onKey = (/** @type {KeyboardEvent} */ event) => {
      if (event.key === "Escape" && !event.isComposing && this.#guardEdits()) event.preventDefault();
    };
    // The event "cancel" would not do, since a browser lets a page refuse it only once in a row.
    addEventListener("keydown", onKey, { signal });
    this.#draw();
    document.body.append(element);
    element.showModal();
    void this.#preview();
  }

  /** Asks before edited text is discarded. Returns whether the dialog must stay open for that. */
  #guardEdits() {
    if (this.#isRunning) return false;
    const isEdited = (/** @type {Field} */ { name, type, choices }) =>
      type !== "checkbox" && !choices && this.#typed[name] !== this.#saved[name];
    if (!this.#actions.some((action) => this.#fieldsOf(action).some(isEdited))) return false;
    this.#asksToDiscard = true;
    this.#draw();
    return true;
  }

  #values() {
    const entries = this.#fields.map(({ name, type }) => {
      return [name, (type ?? "text") === "text" ? this.#typed[name].trim() : this.#typed[name]];
    });
    return Object.fromEntries(entries);
  }

  async #preview() {
    if (!this.#action.preview) return;
    this.#previewing.abort();
    this.#previewing = new AbortController();
    const signal = AbortSignal.any([this.#previewing.signal, this.#closed.signal]);
    const load = async () => {
      await sleep(previewDelayMs, signal);
      const status = await this.#action.preview?.(this.#values(), signal);
      if (!this.#isRunning) this.#status = status;
    };
    const show = (/** @type {unknown} */ error) => {
      if (error) this.#status = explain(error);
      this.#draw();
    };
    await poll(load, show, signal);
  }

  async #run() {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#error = "";
    this.#asksToDiscard = false;
    const typed = { ...this.#typed };
    const [values, accepted] = [this.#values(), this.#warning];
    this.#warning = undefined;
    this.#draw();
    const report = (/** @type {string} */ progress) => {
      this.#status = progress;
      this.#draw();
    };
    const lock = () => {
      Object.assign(this.#typed, values); // The user may have typed since the press.
      this.#isLocked = true;
    };
    try {
      const blank = this.#fields.find(({ name, required }) => required && !values[name]);
      if (blank) throw new Error(`${blank.label}: fill in this field. Spaces alone do not count.`);
      const { signal } = this.#closed;
      const notice = await this.#action.run(values, { signal, report, lock, accepted });
      if (this.#action.staysOpen) {
        this.#status = notice;
        this.#saved = typed;
      } else {
        this.#element.close();
        notify(notice);
      }
    } catch (error) {
      if (error instanceof Warning) return this.#ask(error, values);
      if (this.#action.staysOpen) this.#status = "";
      this.#error = this.#explain(error);
      if (this.#closed.signal.aborted) notify(this.#error);
    }
    this.#isRunning = false;
    this.#draw();
    this.#context.refresh();
  }

  /** @param {unknown} error */
  #explain(error) {
    let range = "";
    const text = explain(error).replace(/\w+/g, (word) => {
      const name = word[0].toLowerCase() + word.slice(1); // It may begin the sentence.
      const wanted = /[A-Z]/.test(name) ? name : word;
      const field = this.#fields.find(({ parameter }) => parameter?.split(" ").includes(wanted));
      range ||= field?.range ?? field?.hint ?? "";
      return field ? `“${field.label}”` : word;
    });
    return range && error instanceof ApiError && error.lacksRange ? `${text} ${range}.` : text;
  }

  /** @param {Warning} warning @param {Values} values Those that it is about. */
  #ask(warning, values) {
    if (this.#closed.signal.aborted) return notify(`${warning.message} Nothing was changed.`);
    if (JSON.stringify(values) === JSON.stringify(this.#values())) this.#warning = warning;
    this.#isRunning = false;
    this.#draw();
    // A repeated Enter must not confirm.
    /** @type {HTMLElement} */ (this.#element.querySelector(".actions button")).focus();
  }

  /** @param {string} text */
  async #copy(text) {
    this.#copyLabel = await navigator.clipboard.writeText(text).then(
      () => "Copied",
      () => "Not copied",
    );
    this.#draw();
  }

  /** @param {string} name @param {string} value */
  #change(name, value) {
    this.#typed[name] = value;
    this.#warning = undefined;
    this.#asksToDiscard = false;
    this.#copyLabel = "Copy";
    if (this.#action.preview) this.#status = "…";
    this.#draw();
    void this.#preview();
  }

  /** @param {Field} field */
  #input({ name, type, choices, hint, rows, required }) {
    const value = this.#typed[name];
    const common = {
      id: `field-${name}`,
      "aria-describedby": hint && `hint-${name}`,
      disabled: this.#isLocked,
    };
    if (type === "checkbox") {
      const onchange = () => this.#change(name, value === "on" ? "off" : "on");
      return h("input", { ...common, type, checked: value === "on", onchange });
    }
    const oninput = (/** @type {Event} */ event) => this.#change(name, valueOf(event));
    const props = { ...common, value, required, oninput, spellcheck: "false", autocomplete: "off" };
    if (type === "lines") return h("textarea", { ...props, rows });
    // With "off", a browser would still fill in the key that it has saved for signing in.
    if (type === "password") return h("input", { ...props, type, autocomplete: "new-password" });
    if (!choices) return h("input", { ...props, type: "text" });
    const options = Object.entries(choices).map(([value, text]) => h("option", { value }, text));
    return h("select", props, options);
  }

  /** @param {Field} field */
  #field(field) {
    const classes = `${field.type ?? "text"}${field.isHalf ? " half" : ""}`;
    return h(
      "div.field",
      { class: classes },
      h("label", { for: `field-${field.name}` }, field.label),
      this.#input(field),
      field.hint && h("small", { id: `hint-${field.name}` }, field.hint),
    );
  }

  #command() {
    try {
      return this.#action.command(this.#values());
    } catch (error) {
      return `# ${explain(error)}`;
    }
  }

  #note() {
    try {
      return this.#action.note?.(this.#values());
    } catch {
      return ""; // Running the action says what is invalid.
    }
  }

  #draw() {
    const { title, text, confirm, isDestructive, staysOpen } = this.#action;
    const { namespace, rights } = this.#context;
    const command = this.#command();
    const problem = this.#error || this.#warning?.message;
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      void this.#run();
    };
    // Without fields the focus starts on Cancel, so that a stray Enter destroys nothing.
    const cancel = {
      type: "button",
      autofocus: this.#fields.length === 0,
      onclick: () => this.#element.close(),
    };
    const submit = {
      class: isDestructive || this.#warning ? "danger solid" : "primary",
      onclick: (/** @type {MouseEvent} */ event) => {
        if (this.#warning && event.detail > 1) event.preventDefault(); // a double click
      },
      "aria-disabled": this.#isRunning && "true",
    };
    render(
      this.#element,
      h(
        "form",
        { onsubmit },
        h("h2", { id: "dialog-title" }, title),
        namespace !== rights.key.namespaceName && h("p", "In namespace ", h("strong", namespace)),
        text && h("p", text),
        h(
          "div.fields",
          this.#fields.map((field) => !field.isPinned && this.#field(field)),
        ),
        h("div.preview", { "aria-live": "polite" }, this.#status),
        h(
          "div.dialog-foot",
          h(
            "div.equivalent",
            h("span.muted", `Equivalent command, in a context for ${location.host}`),
            button(this.#copyLabel, () => void this.#copy(command)),
            h("div", { tabindex: 0, role: "group", "aria-label": "Command" }, commandLine(command)),
          ),
          this.#fields.map((field) => field.isPinned && this.#field(field)),
          h("div.preview", { "aria-live": "polite" }, this.#note() || undefined),
          problem && h("p.problem", { role: "alert" }, problem),
          this.#asksToDiscard && h("p.problem", { role: "alert" }, "Discard what you have typed?"),
          h(
            "div.actions",
            h("button", cancel, this.#asksToDiscard ? "Discard" : staysOpen ? "Close" : "Cancel"),
            h("button", submit, this.#warning ? `${confirm} anyway` : confirm),
          ),
        ),
      ),
    );
  }
}

/**
 * With several actions the user chooses one. Their fields of the same name share what was typed.
 * @param {Context} context @param {Action[]} actions
 */
export function openAction(context, ...actions) {
  new ActionDialog(context, actions).open();
}
