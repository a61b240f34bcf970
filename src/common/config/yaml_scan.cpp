#include "config/yaml_scan.h"

#include <algorithm>

namespace cmq::config {
namespace {

/// Steps from token to token, and so tells brackets from the text of scalars and comments.
class YamlScanner {
public:
    explicit YamlScanner(std::string_view text) : text_(text) {}

    YamlScan run() {
        begin_line();
        while (at_ < text_.size() && !found_.too_deep && !found_.too_many) step();
        return found_;
    }

private:
    std::size_t bounded(std::size_t offset) const { return std::min(offset, text_.size()); }
    std::size_t line_end(std::size_t from) const { return bounded(text_.find('\n', from)); }
    bool is_one_of(std::size_t offset, std::string_view set) const {
        return offset >= text_.size() || set.find(text_[offset]) != set.npos;
    }
    bool is_space(std::size_t offset) const { return is_one_of(offset, " \t\n"); }

    void step() {
        const char c = text_[at_];
        if (c == '#') {
            at_ = line_end(at_);
        } else if (c == '"' || c == '\'') {
            skip_quoted(c);
        } else if (depth_ == 0 && (c == '|' || c == '>')) {
            skip_block_scalar();
        } else if (c == '&' || c == '!') {
            while (!is_space(at_) && !(c == '&' && is_one_of(at_, ",]}"))) ++at_;
        } else if (c == '[' || c == '{' || (depth_ > 0 && is_one_of(at_, ",]}"))) {
            take_flow_indicator(c);
        } else if (c == '\n') {
            ++at_;
            begin_line();
        } else if (is_space(at_) || (is_one_of(at_, "-?:") && is_space(at_ + 1)) ||
                   (depth_ > 0 && c == ':')) {
            ++at_;
        } else {
            skip_plain();
        }
    }

    void begin_line() {
        const auto content = bounded(text_.find_first_not_of(" \t", at_));
        indent_ = content - at_;
        const auto tab = text_.substr(at_, indent_).find('\t');
        if (depth_ == 0 && tab != text_.npos && !is_one_of(content, "#\n") && !found_.tab_indent)
            found_.tab_indent = at_ + tab;
        at_ = content;
        if (indent_ == 0 && text_.substr(at_).starts_with("--- ")) at_ += 4;
    }

    void take_flow_indicator(char c) {
        if (c == ']' || c == '}') {
            --depth_;
        } else {
            if (c != ',' && ++depth_ > yaml_depth_max) found_.too_deep = at_;
            if (++values_ > yaml_values_max) found_.too_many = at_;
        }
        ++at_;
    }

    /// Two single quotes within a text count as the end of one text and the start of the next.
    void skip_quoted(char quote) {
        for (++at_; at_ < text_.size() && text_[at_] != quote; ++at_)
            if (quote == '"' && text_[at_] == '\\') ++at_;
        ++at_;
    }

    /// The first line that is not empty sets the indentation of the scalar.
    void skip_block_scalar() {
        std::optional<std::size_t> own_indent;
        for (at_ = line_end(at_); at_ < text_.size(); at_ = line_end(at_ + 1)) {
            const auto content = bounded(text_.find_first_not_of(' ', at_ + 1));
            if (is_one_of(content, "\n")) continue;
            const auto indent = content - at_ - 1;
            if (indent < own_indent.value_or(indent_ + 1)) return;
            own_indent = own_indent.value_or(indent);
        }
    }

    void skip_plain() {
        for (++at_; !is_one_of(at_, depth_ > 0 ? ",[]{}\n" : "\n"); ++at_) {
            if (text_[at_] == ':' && is_space(at_ + 1)) return;
            if (text_[at_] == '#' && is_space(at_ - 1)) return;
        }
    }

    std::string_view text_;
    std::size_t at_ = 0;
    std::size_t indent_ = 0;  // of the current line
    std::size_t depth_ = 0;   // of open brackets
    std::size_t values_ = 0;  // within brackets
    YamlScan found_;
};

}  // namespace

YamlScan scan_yaml(std::string_view text) { return YamlScanner(text).run(); }

}  // namespace cmq::config
