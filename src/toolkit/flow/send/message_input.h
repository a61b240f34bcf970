// flow/send/message_input.h: turns the records of standard input into messages or jobs.
#pragma once

#include <cstdint>
#include <functional>
#include <ostream>
#include <string>
#include <string_view>

#include "base/result.h"
#include "cli/input.h"
#include "cli/replace/csv_file.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {

/// The input options that `send`, `publish`, `import` and `run` share, and their effect.
class MessageInput {
public:
    bool has_lines = false, has_nuls = false, has_objects = false;
    bool has_rows = false;  // --csv was given
    bool is_exact = false, is_base64 = false;
    CsvRules csv;
    /// Ends the error for text that is not UTF-8.
    std::string_view advice_for_bytes = "--exact or --base64 sends any bytes";
    /// If it is set, it may change each message of an NDJSON input.
    std::function<void(OutgoingMessage&)> adapt;

    bool is_stream() const { return has_lines || has_nuls || has_objects || has_rows; }
    bool takes_bytes() const { return is_exact || is_base64; }

    /// Reads the W3C trace context from $TRACEPARENT and $TRACESTATE.
    void read_trace_context();
    /// Opens the input. A CSV table is read and checked whole, so that a bad one starts nothing.
    Result<RecordReader> open(int descriptor, Deadline deadline, std::ostream& err) const;
    /// Returns a blank message with the record's `number` and line number, for error reports.
    static OutgoingMessage position(std::uint64_t number, const RecordReader& records);
    /// Fills in the body and the options of `message` from the input `record`. What the record
    /// lacks is as in `common`. It works in place, because a message is costly to move.
    Status fill(std::string record, const client::SendOptions& common, OutgoingMessage& message,
                std::ostream& err);
    /// Adds the trace context to `message` and, with --base64, encodes its body.
    Status complete(OutgoingMessage& message) const;
    /// Refuses invalid UTF-8, which is usually a mistake, unless --exact or --base64 was given.
    Status check_text(std::string_view text) const;
    void say_skipped(const RecordReader& records, std::ostream& err) const;

private:
    bool has_warned_of_base64_ = false;
    std::string trace_parent_, trace_state_;  // empty: none
};

}  // namespace cmq::cmd
