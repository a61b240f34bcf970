#include "flow/send/message_input.h"

#include <utility>

#include "api/limits.h"
#include "api/trace_context.h"
#include "base/text.h"
#include "base/text_input.h"
#include "config/files.h"
#include "flow/send/ndjson.h"

namespace cmq::cmd {

void MessageInput::read_trace_context() {
    const auto parent = config::environment_value("TRACEPARENT");
    if (!is_trace_parent(parent)) return;
    trace_parent_ = parent;
    trace_state_ = broker::truncated_trace_state(config::environment_value("TRACESTATE"));
}

Result<RecordReader> MessageInput::open(int descriptor, Deadline deadline,
                                        std::ostream& err) const {
    if (has_nuls) return RecordReader(descriptor, Records::nul_ended, deadline);
    if (has_lines && takes_bytes()) return RecordReader(descriptor, Records::exact_lines, deadline);
    if (!has_rows) return RecordReader(descriptor, Records::text_lines, deadline);
    auto table = CMQ_TRY(read_csv_file(descriptor, csv, deadline));
    if (table.empty_rows > 0)
        err << "cmq: skipped " << counted(table.empty_rows, "empty row") << '\n';
    return RecordReader(std::move(table.rows));
}

OutgoingMessage MessageInput::position(std::uint64_t number, const RecordReader& records) {
    OutgoingMessage message{{}, {}, number};
    message.line = records.line();
    return message;
}

Status MessageInput::fill(std::string record, const client::SendOptions& common,
                          OutgoingMessage& message, std::ostream& err) {
    if (!has_objects) {
        CMQ_TRY(check_text(record));
        message.body = std::move(record);
        message.options = common;
        return complete(message);
    }
    auto parsed = CMQ_TRY(parse_ndjson(record, common));
    if (parsed.is_uncommitted) return fail(Code::invalid, uncommitted_line);
    if (parsed.was_decoded && !std::exchange(has_warned_of_base64_, true))
        err << "cmq: warning: from line " << message.line
            << " on, bodies with cmq.encoding=base64 are decoded, and lose that attribute; to keep "
               "both, add \"version\":1 to each line\n";
    parsed.line = message.line;
    if (adapt) adapt(parsed);
    message.body = std::move(parsed.body);
    message.options = std::move(parsed.options);
    return complete(message);
}

Status MessageInput::complete(OutgoingMessage& message) const {
    if (!trace_parent_.empty())
        broker::add_trace_context(message.options.attributes, trace_parent_, trace_state_);
    if (!is_base64) return {};
    constexpr auto most = static_cast<std::size_t>(broker::max_message_bytes.most);
    const auto bytes = message.body.size();
    message.body = base64_encode(message.body);
    if (bytes > most || message.body.size() <= most) return {};
    return fail(Code::invalid, "Base64 makes " + std::to_string(message.body.size()) +
                                   " bytes of the body's " + std::to_string(bytes) +
                                   ", and a message has at most 1 MiB; to send the bytes as they "
                                   "are, write --exact in place of --base64");
}

Status MessageInput::check_text(std::string_view text) const {
    if (takes_bytes() || is_utf8(text)) return {};
    return fail(Code::invalid,
                std::string(not_utf8_message()) + "; " + std::string(advice_for_bytes));
}

void MessageInput::say_skipped(const RecordReader& records, std::ostream& err) const {
    if (const auto skipped = records.lines_of_blanks(); skipped > 0)
        err << "cmq: skipped " << counted(skipped, "line") << " of blanks"
            << (has_lines ? "; --exact keeps such lines\n" : "\n");
}

}  // namespace cmq::cmd
