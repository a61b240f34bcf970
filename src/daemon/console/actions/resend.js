// Sends a stored message again, edited or as it is, and may then delete the original.

import { command, quote } from "./command.js";
import { openAction, Warning } from "./dialog.js";
import { contentParams, editedBody, editorOf } from "./edit_body.js";
import { explain } from "./errors.js";
import { attributePairs, attributesField, sender, typeAttribute } from "./message_actions.js";
import { splitSubscription } from "./names.js";
import {
  isRunByWorker,
  mayDelete,
  selectionOptions,
  selectionParams,
  withoutRunning,
} from "./selection_actions.js";

/** @import { Action, Field, Values } from "./dialog.js" */
/** @import { Context, Message } from "./types.js" */

const bothRun = "The original is running, so both will run.";

/** @param {Message} message */
function attributeLines({ msgAttributes = {} }) {
  const types = new Set(Object.keys(msgAttributes).map(typeAttribute));
  return Object.entries(msgAttributes)
    .filter(([name]) => !types.has(name))
    .map(([name, value]) => {
      const type = msgAttributes[typeAttribute(name)];
      return `${name}${type ? `:${type}` : ""}=${value}`;
    });
}

/** @param {Message} message @param {Values} values @returns {Message} */
function edited(message, { attributes, ...values }) {
  return {
    ...message,
    ...editedBody(message, values),
    ...(attributes !== undefined && {
      msgAttributes: Object.fromEntries(attributePairs(attributes)),
    }),
  };
}

/**
 * Returns the line that `--ndjson` reads.
 * @param {Message} message
 */
const recordOf = (message) =>
  JSON.stringify({
    version: 1,
    ...(message.msgBodyBase64 ? { body_base64: message.msgBodyBase64 } : { body: message.msgBody }),
    group: message.msgGroup,
    priority: message.msgPriority,
    tags: message.msgTag,
    routing_key: message.routingKey,
    attributes: message.msgAttributes,
  });

/** @param {Message} message */
function paramsOf(message) {
  const { msgGroup, msgPriority, msgTag, routingKey } = message;
  return { msgGroup, msgPriority, msgTag, routingKey, ...contentParams(message) };
}

/**
 * @param {Context} context
 * @param {string} queue Where the message is.
 * @param {Message} message
 * @param {{title: string, fields: (Field | false)[], deletes: "on" | "off"}} form
 * @returns {Action}
 */
function resend(context, queue, message, { title, fields, deletes }) {
  const origin = message.originalQueueName ?? queue;
  const isOfSubscription = Boolean(splitSubscription(origin));
  const alternative = message.originalQueueName ? "redrive the message" : "edit the message in place";
  const { api, rights } = context;
  const send = sender(context);
  /** @type {Awaited<ReturnType<send>> | undefined} Once it is set, another attempt only deletes. */
  let sent;
  return {
    title,
    choice: "Send as a new message",
    confirm: "Send",
    text:
      "The new message has a new id, and the same group, priority, tags and routing key. It goes " +
      "to the end of the queue, without the original's delay or ticket." +
      (isOfSubscription
        ? ` To reach only the subscription ${origin}, ${alternative}, which needs the right manage.`
        : ""),
    fields: [
      ...fields,
      mayDelete(rights, queue, message) && {
        name: "deletes",
        label: "Then delete the original",
        type: "checkbox",
        value: deletes,
        isPinned: true,
      },
    ],
    note: () => (isRunByWorker(message) ? bothRun : ""),
    command(values) {
      const deletion = command("delete", [queue], selectionOptions([message]));
      if (sent) return deletion;
      const write = command(values.verb ?? "send", [values.to || "QUEUE"], { "--ndjson": true });
      const steps = [`printf %s ${quote(recordOf(edited(message, values)))} |\n${write}`];
      if (values.deletes === "on") steps.push(deletion);
      return steps.join(" &&\n");
    },
    async run(values, { accepted, lock, signal }) {
      const hasStarted =
        values.deletes === "on" &&
        (await withoutRunning(context, queue, [message], signal)).length === 0;
      const warnings = [
        hasStarted && `${bothRun} It will not be deleted.`,
        isOfSubscription &&
          values.verb === "publish" &&
          `This message was for ${origin}. Every matching subscription of ${values.to} will get ` +
            "it, even one that has processed the original.",
      ].filter(Boolean);
      if (warnings.length > 0 && !sent && !accepted) throw new Warning(warnings.join(" "));
      const to = values.verb === "publish" ? { topicName: values.to } : { queueName: values.to };
      sent ??= await send({ ...to, ...paramsOf(edited(message, values)) });
      const { msgId, notice } = sent;
      if (values.deletes !== "on") return notice;
      if (hasStarted) return [notice, " Kept the original, which had started; use Stop."];
      lock();
      const { deletedMsgNum } = await api
        .change("DeleteMessagesById", selectionParams(queue, [message]))
        .catch((error) => {
          const advice = "Send now repeats only the deletion.";
          throw new Error(`Sent ${msgId}, but the deletion failed. ${explain(error)} ${advice}`);
        });
      return [notice, ` The original ${deletedMsgNum ? "is deleted" : "had already left"}.`];
    },
  };
}

/** @param {Context} context @param {string} queue @param {Message} message */
export function editedResend(context, queue, message) {
  const origin = message.originalQueueName ?? queue;
  const lines = attributeLines(message);
  return resend(context, queue, message, {
    title: `Edit message ${message.msgId}`,
    deletes: "on",
    fields: [
      { ...editorOf(message), rows: 4 },
      // A value of several lines would not survive this field.
      !/[\r\n]/.test(lines.join()) && { ...attributesField, value: lines.join("\n") },
      {
        name: "verb",
        label: "Send to",
        choices: { send: "A queue", publish: "A topic" },
        value: "send",
        hint: "A topic delivers to every match",
        isHalf: true,
      },
      {
        name: "to",
        label: "Name",
        value: splitSubscription(origin) ? "" : origin,
        required: true,
        isHalf: true,
      },
    ],
  });
}

/** @param {Context} context @param {string} queue @param {Message} message */
export function sendElsewhere(context, queue, message) {
  const action = resend(context, queue, message, {
    title: `Send ${message.msgId} to another queue`,
    deletes: "off",
    fields: [{ name: "to", label: "Queue", required: true }],
  });
  openAction(context, action);
}
