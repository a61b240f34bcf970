// cli/message_printer.h: prints messages one by one, so that each can be deleted after it was
// written.
#pragma once

#include <ostream>

#include "cli/arguments.h"
#include "cli/print.h"
#include "client/messages.h"

namespace cmq::cmd {

/// What follows a body that is printed as it is.
enum class Separator {
    line,             // a newline, unless the body is text that ends in one
    line_after_text,  // the same, but nothing after a binary body: no other message follows
    none,             // nothing, except on a terminal: a single body that was sent as bytes
    nul
};

// Widths of columns: messages come one by one, so later ones cannot be measured.
inline constexpr std::size_t id_width = 16, handle_width = 19, time_width = 20, phase_width = 9;

inline constexpr auto newline_warning =
    "warning: a newline was appended to a binary body; to print the bytes unchanged, take one "
    "message at a time, or use -o raw";

/// The attribute that marks a body which JSON carries as Base64.
inline Pairs::value_type base64_mark() { return {"cmq.encoding", "base64"}; }

/// Returns the separator without --null. `is_base64`: the printed bodies were decoded.
Separator line_separator(bool is_single, bool is_base64);

/// Adds group, tags, attributes and, of a dead letter, the queue that it came from.
void add_properties(Record& record, const client::KnownMessage& message);
/// Adds how often a dead letter was tried, and why it failed last.
void add_failure(Record& record, const client::KnownMessage& message);

class MessagePrinter {
public:
    MessagePrinter(std::ostream& out, Form form, Separator separator)
        : out_(out), form_(std::move(form)), separator_(separator) {}

    /// Whether `print` uses `fields`.
    bool shows_fields() const {
        return form_.format != Format::plain && form_.format != Format::raw;
    }
    /// `fields` are all but the body. False: the output has failed. True does not mean that the
    /// message was written; see flush.
    bool print(const Record& fields, const std::string& body);
    /// Returns true for the first binary body to which `print` appends a newline.
    bool needs_newline_warning(const std::string& body);
    /// False: not all could be written.
    bool flush() { return out_.flush().good(); }
    /// Closes the list of JSON; without messages it prints an empty one.
    bool end();

private:
    void print_row(const Record& fields, const std::string& body);
    bool adds_newline(const std::string& body) const;
    void print_raw(const std::string& body);
    void print_filled(Record fields, const std::string& body);
    std::string shown(std::string text) const;

    std::ostream& out_;
    Form form_;
    Separator separator_;
    bool is_begun_ = false, has_warned_ = false;
};

}  // namespace cmq::cmd
