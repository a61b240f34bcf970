// A message with the buttons that act on it, in a list and on its own page.

import { messageDetails } from "./body.js";
import { notify, openAction } from "./dialog.js";
import { h } from "./dom.js";
import { bodyBytes, bodyEdit, withRedrive } from "./edit_body.js";
import { explain } from "./errors.js";
import { editedResend, sendElsewhere } from "./resend.js";
import { selectionButtons } from "./selection_actions.js";
import { button } from "./widgets.js";

/** @import { Context, Message } from "./types.js" */

const downloadMs = 60_000; // The browser does not say when it has read the file.

/** @param {Message} message */
function copyBody({ msgBody, msgBodyBase64 }) {
  navigator.clipboard.writeText(msgBodyBase64 ?? msgBody).then(
    () => notify(msgBodyBase64 ? "Copied the body in base64." : "Copied the body."),
    (error) => notify(`Could not copy the body. ${explain(error)}`),
  );
}

/** @param {Message} message */
function download(message) {
  const { msgId, msgBodyBase64 } = message;
  const content = bodyBytes(message);
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  anchor.download = `${msgId}.${msgBodyBase64 ? "bin" : "txt"}`;
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), downloadMs);
}

/** @param {Context} context @param {string} queue @param {Message} message */
export function messagePanel(context, queue, message) {
  const { usual, destructive } = selectionButtons(context, queue, [message]);
  // A copy of an undecided message would be delivered whatever its producer decides.
  const mayResend = context.rights.maySome("send") && message.phase !== "undecided";
  const mayEdit =
    context.rights.may("manage", queue) && ["ready", "delayed"].includes(message.phase);
  const mayRedrive = Boolean(message.originalQueueName) && context.rights.mayRedrive(queue);
  const edit = async () => {
    const inPlace = mayEdit && (await bodyEdit(context, queue, message));
    const actions = [
      inPlace && mayRedrive && withRedrive(context, queue, message, inPlace),
      inPlace,
      mayResend && editedResend(context, queue, message),
    ];
    openAction(context, ...actions.filter((action) => action !== false));
  };
  const onBody = message.phase !== "damaged" && [
    (mayEdit || mayResend) && button("Edit message", () => void edit()),
    mayResend && button("Send to another queue", () => sendElsewhere(context, queue, message)),
    button("Copy", () => copyBody(message)),
    button("Download", () => download(message)),
  ];
  return [messageDetails(message), h("div.actions.message-tools", usual, onBody, destructive)];
}
