// cli/input.h: reads a descriptor, as a whole or in records.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "base/descriptor.h"
#include "base/result.h"
#include "base/text_input.h"

namespace cmq::cmd {

inline constexpr std::size_t record_bytes_max = 8u << 20;  // JSON writes some bytes as six

/// Nothing: no limit.
using Deadline = std::optional<std::chrono::steady_clock::time_point>;

/// errors  io, also after a signal that an Interrupt took; invalid: more than `bytes_max`, the
///         limit for `what`; timed_out.
Result<std::string> read_all(int descriptor, std::size_t bytes_max, Deadline deadline = {},
                             const std::string& what = "a message here");

/// Returns `text` without its line end if it is a single line, as `echo` prints one. Text of
/// several lines stays whole, because a reader of lines would skip a last one that has no end.
std::string body_of_text(std::string text);
/// Returns whether `bytes` are UTF-8 without a NUL byte.
bool is_plain_text(std::string_view bytes);

/// Returns the rest of the input as a file that can be read again. All but a file is first copied
/// to a temporary one. errors  as read_all.
Result<Descriptor> as_file(int descriptor, Deadline deadline);

/// Returns the name of the file that is open there, or "the input".
std::string name_of_input(int descriptor);

enum class Records {
    /// Decoded by TextDecoder. Lines end with LF or CRLF, or with CR if the input has no LF. Lines
    /// of nothing but white space are skipped.
    text_lines,
    exact_lines,  // the bytes before each LF; empty lines are skipped
    nul_ended
};

struct InputRecord {
    std::string text;
    std::uint64_t line = 0;  // where it begins, from 1
};

/// The last record may lack its delimiter.
class RecordReader {
public:
    RecordReader(int descriptor, Records kind, Deadline deadline)
        : descriptor_(descriptor),
          kind_(kind),
          delimiter_(kind == Records::nul_ended ? '\0' : '\n'),
          deadline_(deadline) {}
    /// Hands out records that were read and checked beforehand.
    explicit RecordReader(std::deque<InputRecord> records)
        : RecordReader(-1, Records::text_lines, {}) {
        given_ = std::move(records);
        is_ended_ = true;
    }

    /// Waits for the next one; nothing: the input ended.
    /// errors  io, as read_all; invalid: a record of more than record_bytes_max; timed_out.
    Result<std::optional<std::string>> next();
    /// Returns the line, from 1, of the last record or error; 0 if the records are not lines.
    std::uint64_t line() const { return kind_ == Records::nul_ended ? 0 : line_; }
    /// Returns how many of the skipped lines held white space.
    std::uint64_t lines_of_blanks() const { return lines_of_blanks_; }
    /// Whether next() would answer without waiting.
    bool has_more_now();
    bool is_ended() const { return is_ended_; }  // nothing more is to be read from the descriptor
    /// How much of a file is read, 0 to 1; nothing: not a file, or an empty one.
    std::optional<double> share() const;

private:
    Status fill();
    bool has_record();

    int descriptor_;
    Records kind_;
    char delimiter_;
    Deadline deadline_;
    TextDecoder decoder_;
    std::string buffer_;
    std::deque<InputRecord> given_;
    std::optional<std::string> record_;  // taken from the buffer, and not returned yet
    std::optional<Error> failure_;       // that has_more_now met
    std::uint64_t line_ = 0, lines_read_ = 0, lines_of_blanks_ = 0;
    std::size_t begin_ = 0;    // of the next record
    std::size_t scanned_ = 0;  // no delimiter between begin_ and here
    bool is_ended_ = false;
};

}  // namespace cmq::cmd
