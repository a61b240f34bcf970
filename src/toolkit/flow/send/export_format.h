// flow/send/export_format.h: the fields and the form in which `cmq export` writes a message.
#pragma once

#include "cli/print.h"
#include "client/messages.h"

namespace cmq::cmd {

/// Returns all fields of a message but its body. `now` is the broker's time.
Record peeked_record(const client::PeekedMessage& message, Stamp now);

/// Returns the form in which a MessagePrinter writes lines that `cmq import` reads.
inline Form export_form() { return {.format = Format::ndjson, .marks_base64 = true}; }

}  // namespace cmq::cmd
