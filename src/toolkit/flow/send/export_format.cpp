#include "flow/send/export_format.h"

#include "cli/message_printer.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {

Record peeked_record(const client::PeekedMessage& message, Stamp now) {
    const auto delay = delay_left(message, now);
    Record record{{{{"id", "ID", id_width}, message.id},
                   {{"sequence", ""}, message.sequence},
                   {{"phase", "PHASE", phase_width},
                    message.phase == "inflight" ? "in-flight" : message.phase},
                   {{"enqueued", "ENQUEUED", time_width, true}, message.enqueued},
                   {{"next_visible", "NEXT VISIBLE", time_width, true}, or_none(message.visible)},
                   {{"delay", ""}, delay ? Value{*delay} : Value{}},
                   {{"receives", "RECEIVES"}, message.receives}}};
    add_properties(record, message);
    add_failure(record, message);
    return record;
}

}  // namespace cmq::cmd
