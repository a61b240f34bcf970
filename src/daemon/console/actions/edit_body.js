// The editor of a message's body, and the actions that replace the body in place.

import { command, quote } from "./command.js";
import { explain } from "./errors.js";
import { bodyField, isBase64 } from "./message_actions.js";
import { copyId } from "./names.js";
import { redriveOutcome } from "./redrive_outcome.js";
import { selectionOptions, selectionParams } from "./selection_actions.js";

/** @import { Action, Field, Task, Values } from "./dialog.js" */
/** @import { Context, Message } from "./types.js" */

const notEditable = 11170;
const lineEnd = /\r\n|\r|\n/g;

/**
 * A text area turns every line end into LF. An unchanged line gets its own end back, and any other
 * line gets the end that `original` has at that position.
 * @param {string} typed @param {string} original
 */
function withLineEnds(typed, original) {
  const [oldLines, lines] = [original.split(lineEnd), typed.split(lineEnd)];
  const ends = original.match(lineEnd) ?? ["\n"];
  /** @type {Map<string, string[]>} */
  const endsOf = new Map(oldLines.map((line) => [line, []]));
  for (let at = ends.length - 1; at >= 0; --at) endsOf.get(oldLines[at])?.push(ends[at]);
  const last = lines.pop();
  const ended = lines.map((line, at) => line + (endsOf.get(line)?.pop() ?? ends[at] ?? ends[0]));
  return ended.join("") + last;
}

/** @param {Message} message @returns {Field} */
export const editorOf = ({ msgBody, msgBodyBase64 }) =>
  msgBodyBase64
    ? { ...bodyField, name: "base64", value: msgBodyBase64, hint: "In base64" }
    : { ...bodyField, value: msgBody };

/** @param {Message} message @param {Values} values */
export function editedBody(message, { body = message.msgBody, base64 }) {
  const msgBodyBase64 = base64?.replace(/\s/g, "") ?? message.msgBodyBase64;
  if (msgBodyBase64 !== undefined && !(msgBodyBase64 && isBase64(msgBodyBase64)))
    throw new Error("Body: write padded base64.");
  return { msgBody: withLineEnds(body, message.msgBody), msgBodyBase64 };
}

/** @param {Pick<Message, "msgBody" | "msgBodyBase64" | "msgAttributes">} message */
export function contentParams({ msgBody, msgBodyBase64: base64, msgAttributes = {} }) {
  const pairs = Object.entries(msgAttributes);
  if (base64) pairs.push(["cmq.encoding", "base64"]);
  return {
    // The URL-safe alphabet keeps the largest body within the limit of a request.
    msgBody: base64?.replaceAll("+", "-").replaceAll("/", "_") ?? msgBody,
    literalBody: !base64,
    msgAttributeName: pairs.map(([name]) => name),
    msgAttributeValue: pairs.map(([, value]) => value),
  };
}

/** @param {Message} message */
export const bodyBytes = ({ msgBody, msgBodyBase64 }) =>
  msgBodyBase64
    ? Uint8Array.from(atob(msgBodyBase64), (byte) => byte.charCodeAt(0))
    : new TextEncoder().encode(msgBody);

/** @param {Message} message */
async function sha256Of(message) {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", bodyBytes(message)));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * @param {Context} context
 * @param {string} queueName
 * @param {Message} message
 * @returns {Promise<Action>}
 */
export async function bodyEdit(context, queueName, message) {
  const { msgId, sequence } = message;
  let oldBodySha256 = await sha256Of(message);
  let isSaved = false;
  return {
    title: `Edit message ${msgId}`,
    choice: "Save in place",
    confirm: "Save",
    text:
      `Only this copy in ${queueName} changes. It keeps its id, attributes, position, delay ` +
      "and ticket. The old body is not kept.",
    fields: [editorOf(message)],
    command(values) {
      const { msgBody, msgBodyBase64: base64 } = editedBody(message, values);
      const options = { "--if-sha256": oldBodySha256 };
      const edit = command("edit", [queueName, copyId(message), "-"], options);
      return `printf %s ${quote(base64 ?? msgBody)} |${base64 ? " base64 -d |" : ""}\n${edit}`;
    },
    async run(values) {
      const body = editedBody(message, values);
      const params = { queueName, msgId, sequence, ...contentParams(body) };
      const newSha256 = await sha256Of({ ...message, ...body });
      const notice = `Edited message ${msgId}.`;
      // A redrive whose answer was lost may have moved the message since.
      if (isSaved && newSha256 === oldBodySha256) return notice;
      await context.api.change("EditMessage", { ...params, oldBodySha256 }).catch((error) => {
        if (error.number !== notEditable) throw error;
        // If the browser has repeated the request, the message has the new body already.
        return context.api.change("EditMessage", { ...params, oldBodySha256: newSha256 });
      });
      oldBodySha256 = newSha256; // The dialog may run again after a failed redrive.
      isSaved = true;
      return notice;
    },
  };
}

/**
 * @param {Context} context
 * @param {string} queueName
 * @param {Message} message A dead letter.
 * @param {Action} edit Its `bodyEdit`.
 * @returns {Action}
 */
export function withRedrive(context, queueName, message, edit) {
  const redrive = async (/** @type {Task} */ { signal }) => {
    const params = selectionParams(queueName, [message]);
    const moved = await context.api.change("RedriveMessagesById", params);
    const notice = await redriveOutcome(context.api, queueName, moved, signal, [message]);
    if (moved.movedMsgNum > 0) return notice;
    if (moved.skippedMsgNum) throw new Error(notice);
    return `It had already left ${queueName}.`;
  };
  return {
    ...edit,
    choice: "Save and redrive",
    confirm: "Save and redrive",
    text:
      `The message returns only to ${message.originalQueueName}, with its id and attributes. ` +
      "The old body is not kept.",
    command: (values) =>
      `${edit.command(values)} &&\n` +
      command("queue redrive", [queueName], selectionOptions([message])),
    async run(values, task) {
      const edited = await edit.run(values, task);
      const moved = await redrive(task).catch((error) => {
        throw new Error(`The new body is saved, but the redrive failed. ${explain(error)}`);
      });
      return [edited, " ", moved];
    },
  };
}
