#include "cli/message_printer.h"

#include <algorithm>

#include "base/text.h"

namespace cmq::cmd {
namespace {

constexpr std::size_t property_width = 10;

std::string padded(std::string text, const Column& column) {
    text.resize(std::max({column.width, column.title.size(), text.size()}) + 2, ' ');
    return text;
}

bool is_binary(const std::string& body) {
    return body.find('\0') != std::string::npos || !is_utf8(body);
}

Record with_body(Record record, const std::string& body, const Form& form) {
    if (is_utf8(body)) {
        record.fields.push_back({{"body", "BODY"}, body});
        return record;
    }
    for (auto& [column, value] : record.fields) {
        if (!form.marks_base64 || column.key != "attributes") continue;
        if (!std::holds_alternative<Pairs>(value)) value = Pairs{};
        std::get<Pairs>(value).push_back(base64_mark());
    }
    record.fields.push_back({{"body_base64", "BODY"}, base64_encode(body)});
    return record;
}

}  // namespace

void add_properties(Record& record, const client::KnownMessage& message) {
    const auto add = [&record](const char* key, const char* title, const auto& value) {
        record.fields.push_back({{key, title, property_width, true}, or_none(value)});
    };
    add("group", "GROUP", message.group);
    add("tags", "TAGS", message.tags);
    add("routing_key", "ROUTING KEY", message.routing_key);
    add("attributes", "ATTRIBUTES", message.attributes);
    add("dead_letter_from", "DEAD LETTER FROM",
        message.origin ? message.origin->queue : std::string());
    record.fields.push_back({{"priority", "PRIORITY", 0, true}, message.priority});
}

void add_failure(Record& record, const client::KnownMessage& message) {
    constexpr std::size_t reason_width = 16;
    const auto& origin = message.origin;
    record.fields.push_back({{"dead_letter_attempts", "ATTEMPTS", 0, true},
                             origin ? Value{origin->receives} : Value{}});
    record.fields.push_back({{"dead_letter_reason", "REASON", reason_width, true},
                             origin ? or_none(origin->reason) : Value{}});
    record.fields.push_back(
        {{"dead_letter_stderr", ""}, origin ? or_none(origin->errors) : Value{}});
    if (message.is_uncommitted()) record.fields.push_back({{"uncommitted", ""}, true});
}

Separator line_separator(bool is_single, bool is_base64) {
    if (!is_single) return Separator::line;
    return is_base64 ? Separator::none : Separator::line_after_text;
}

bool MessagePrinter::print(const Record& fields, const std::string& body) {
    switch (form_.format) {
        case Format::table:
            print_row(fields, body);
            break;
        case Format::plain:
        case Format::raw:
            print_raw(body);
            break;
        case Format::pattern:
            print_filled(fields, body);
            break;
        case Format::ndjson:
            out_ << json_line(with_body(fields, body, form_), Standing::alone) << '\n';
            break;
        case Format::json:
            out_ << (is_begun_ ? ",\n" : "{\"version\":1,\"messages\":[\n")
                 << json_line(with_body(fields, body, form_), Standing::in_list);
            break;
    }
    is_begun_ = true;
    return out_.good();
}

bool MessagePrinter::needs_newline_warning(const std::string& body) {
    if (has_warned_ || form_.format != Format::plain || separator_ != Separator::line ||
        form_.reader == Reader::terminal)
        return false;
    has_warned_ = is_binary(body);
    return has_warned_;
}

bool MessagePrinter::end() {
    if (form_.format == Format::json)
        out_ << (is_begun_ ? "\n]}\n" : "{\"version\":1,\"messages\":[]}\n");
    return flush();
}

void MessagePrinter::print_row(const Record& fields, const std::string& body) {
    std::string titles, row;
    for (const auto& [column, value] : fields.fields) {
        if (column.title.empty() || (column.is_detail && !form_.is_wide)) continue;
        titles += padded(column.title, column);
        row += padded(to_table_text(value), column);
    }
    if (!is_begun_) out_ << tinted(Tint::bold, titles + "BODY", form_.color) << '\n';
    out_ << row << printable(body) << '\n';
}

bool MessagePrinter::adds_newline(const std::string& body) const {
    const bool is_ended = body.ends_with('\n');
    if (form_.reader == Reader::terminal) return !is_ended;
    if (separator_ == Separator::none) return false;
    if (separator_ == Separator::line_after_text) return !is_ended && !is_binary(body);
    return !is_ended || is_binary(body);
}

/// `-o raw` is the body alone; otherwise the separator follows.
void MessagePrinter::print_raw(const std::string& body) {
    out_ << shown(body);
    if (separator_ == Separator::nul) {
        out_ << '\0';
    } else if (form_.format != Format::raw && adds_newline(body)) {
        out_ << '\n';
    }
}

/// Bodies are untrusted: a terminal gets them unescaped only with `-o raw`.
std::string MessagePrinter::shown(std::string text) const {
    const bool is_exact = form_.reader == Reader::other || form_.format == Format::raw;
    return is_exact ? std::move(text) : printable(text, Layout::kept);
}

void MessagePrinter::print_filled(Record fields, const std::string& body) {
    fields.fields.push_back({{"body", "BODY"}, body});
    auto text = filled(form_.pattern, fields, Reader::other);
    const bool is_ended = body.ends_with('\n') && text.ends_with(body) && !is_binary(body);
    out_ << shown(std::move(text));
    if (separator_ == Separator::nul) {
        out_ << '\0';
    } else if (!is_ended) {
        out_ << form_.pattern.end();
    }
}

}  // namespace cmq::cmd
