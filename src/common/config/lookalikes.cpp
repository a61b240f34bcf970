#include "config/lookalikes.h"

#include <algorithm>
#include <array>
#include <ostream>
#include <set>
#include <string>

#include "base/text.h"

namespace cmq::config {
namespace {

// Each doubt_about function returns what is probably wrong, or an empty text.

std::string doubt_about_filter(std::string_view key, std::string text) {
    std::ranges::replace(text, '\n', ',');
    if (text.find(',') != text.npos) {
        if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
        std::string list;
        for (const auto part : split(text, ','))
            if (!trimmed(part).empty())
                list += (list.empty() ? "" : ", ") + yaml_text(trimmed(part));
        return "this is one " + std::string(key) + "; for several, write [" + list + ']';
    }
    if (text.find("${") != text.npos) return "a variable is not replaced; give --var NAME=VALUE";
    if (key == "tag")
        return text.find('*') == text.npos ? "" : "* is not a wildcard in a tag, but plain text";
    for (const auto word : split(text, '.'))
        if (word.size() > 1 && word.find_first_of("*#") != word.npos)
            return "* and # are wildcards only as whole words, as in orders.* or orders.#";
    return {};
}

std::string doubt_about_condition(const Yaml& value) {
    if (value.spelling.follows_exclamation_mark)
        return "YAML drops the !, so the condition is not negated; use != or none: true";
    // A JSON value that is cut short is an error, so only patterns and bare texts are in doubt.
    const auto& text = value.text;
    const bool is_open_ended =
        text.starts_with("==") || text.starts_with('~') || text.find(" ~") != text.npos;
    if (!value.spelling.precedes_hash || !is_open_ended || text.ends_with('"')) return {};
    return "# begins a comment, so the condition is only `" + text + "`; put quotes around it";
}

/// Returns a YAML list whose only item is `text`, in quotes.
std::string quoted_list(const std::string& text) {
    const auto item = yaml_text(text);
    return item.starts_with('"') ? '[' + item + ']' : "[\"" + item + "\"]";
}

std::string doubt_about_value(std::string_view key, const Yaml& value, Yaml::Kind parent) {
    const bool is_item = parent == Yaml::Kind::list;
    if (key == "match") return doubt_about_condition(value);
    if (key == "tag" || key == "binding_key") {
        // An export writes unusual filters in this form.
        if (is_item && value.spelling.style == Spelling::Style::quoted) return {};
        const auto doubt = doubt_about_filter(key, value.line());
        return doubt.empty() ? "" : doubt + "; for this text, write " + quoted_list(value.line());
    }
    if (is_body_key(key) && value.spelling.precedes_hash)
        return "# begins a comment, so the message ends before it; put quotes around the message";
    if (key == "messages" && !is_item && value.spelling.style == Spelling::Style::block &&
        value.line().find('\n') != std::string::npos)
        return "these lines are one message; write a list, with - before each message, or with one "
               "block as its item";
    return {};
}

Status check_items(const Yaml& parent, std::string_view parent_key, std::string_view file) {
    for (std::size_t at = 0; at < parent.items.size(); ++at) {
        const auto& item = parent.items[at];
        const auto key = parent.keys.empty() ? parent_key : std::string_view(parent.keys[at].name);
        if (key == "filter_policy") continue;  // Its keys are the user's, and may be named `tag`.
        if (item.kind != Yaml::Kind::scalar)
            CMQ_TRY(check_items(item, key, file));
        else if (const auto doubt = doubt_about_value(key, item, parent.kind); !doubt.empty())
            return tl::unexpected(wrong_at(file, item.place, doubt));
    }
    return {};
}

/// Whether `text` is like API_TOKEN=abc or `secret: abc`. The padding of Base64 does not count.
bool is_secret_assignment(std::string_view text) {
    constexpr std::array words{"secret", "key", "token", "password"};
    const auto end = std::min(text.find('='), text.find(": "));
    if (text.find_first_not_of('=', end) == text.npos) return false;
    const auto name = lower(text.substr(0, end));
    return std::ranges::any_of(words,
                               [&](const char* word) { return name.find(word) != name.npos; });
}

std::string doubt_about_secret(std::string_view secret) {
    // Any other prefix may be a part of the secret, and is not shown.
    for (const std::string prefix : {"CMQ_SECRET_KEY=", "AWS_SECRET_ACCESS_KEY="})
        if (secret.find(prefix) != secret.npos) return "the prefix " + prefix + " is not removed";
    if (is_secret_assignment(secret)) return "a prefix such as NAME= is not removed";
    if (secret.find_first_of("\"'") == 0 && secret.back() == secret.front())
        return "quotes are not removed";
    if (secret.starts_with("${") && secret.ends_with('}')) return "a variable is not replaced";
    for (const auto* blank : {" ", "\t", "\u00a0", "\u200b"}) {
        if (secret.starts_with(blank)) return "the blank at the start is not removed";
        if (secret.ends_with(blank)) return "the blank at the end is not removed";
    }
    return secret.find(" #") == secret.npos ? "" : "a comment is not removed";
}

}  // namespace

void warn_at(std::string_view file, Place place, std::string_view what, std::ostream& err) {
    err << "cmq: warning: " << printable(wrong_at(file, place, what).message) << '\n';
}

bool is_body_key(std::string_view key) { return key == "messages" || key == "body"; }

Status check_lookalikes(const Yaml& root, std::string_view file) {
    return check_items(root, {}, file);
}

void warn_of_pasted_secret(std::string_view secret, std::string_view file, std::ostream& err) {
    if (const auto doubt = doubt_about_secret(secret); !doubt.empty())
        err << "cmq: warning: " << printable(file) << ": " << doubt
            << ", so the whole text is the key; put only the secret in the file\n";
}

void warn_of_key_secret(std::string_view id, std::string_view secret, std::string_view file,
                        std::ostream& err) {
    // A weak secret gets only a warning, because clients may already be using it.
    constexpr std::size_t bytes_min = 16, distinct_min = 8;
    warn_of_pasted_secret(secret, file, err);
    if (secret == id || secret.size() < bytes_min ||
        std::set<char>(secret.begin(), secret.end()).size() < distinct_min)
        err << "cmq: warning: " << printable(file)
            << ": this secret is weak and can be guessed; replace it: cmq key rotate "
            << (secret == id ? "ID" : printable(shell_word(id))) << '\n';
}

}  // namespace cmq::config
