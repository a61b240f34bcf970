#include "cmd/messages/misreading.h"

#include <algorithm>
#include <filesystem>

#include "base/text.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

bool follows_end_of_options(const Words& words, const std::string& word) {
    return std::find(std::ranges::find(words, "--"), words.end(), word) != words.end();
}

/// Returns the file that other tools would read for `body`; empty if there is none.
std::string file_named_by(const std::string& body) {
    if (body == "@-") return "/dev/stdin";
    if (body.starts_with('@')) return body.substr(1);
    if (body.starts_with("file:///")) return {};  // A real URL is a likely body.
    if (body.starts_with("file://") || body.starts_with("fileb://"))
        return body.substr(body.find('/') + 2);
    return {};
}

bool looks_like_day(const std::string& word) {
    const auto name = lower(word);
    return name == "today" || name == "tomorrow" || name == "yesterday" ||
           parse_rfc3339(word + "T00:00:00Z").has_value();
}

/// 9:00, 09:00:00+01:00, 9am.
bool looks_like_time_of_day(const std::string& word) {
    const auto digits = word.find_first_not_of("0123456789");
    if (digits != 1 && digits != 2) return false;
    const auto rest = lower(word.substr(digits));
    return rest == "am" || rest == "pm" ||
           (rest.starts_with(':') && parse_digits(rest.substr(1, 2)).has_value() &&
            rest.find(' ') == std::string::npos);
}

/// Returns the pipeline that sends a JSON document whose first line is `line`.
std::string advice_on_json(std::string_view line, const std::string& command) {
    const std::string how = line.starts_with('[') ? "each element as a message: jq -c '.[]'"
                                                  : "each object as a message: jq -c .";
    return "to send " + how + " FILE | " + command + " --lines";
}

/// Refuses a saved response of SQS's ReceiveMessage, for which the usual advice would send the
/// whole file as one message. Some SDKs put their metadata before the messages.
Status check_no_sqs_response(std::string_view line, RecordReader& input,
                             const std::string& command) {
    constexpr int lines_max = 50;
    std::string start(line);
    for (int count = 0; line == "{" && count < lines_max && input.has_more_now(); ++count)
        start += trimmed(input.next().value_or(std::nullopt).value_or(""));
    std::erase(start, ' ');
    const auto has = [&](std::string_view text) { return start.find(text) != start.npos; };
    if (!has(R"("Messages":[{)") || !has(R"("Body":)")) return {};
    return fail(Code::invalid,
                "this is a response of ReceiveMessage; to send its bodies: "
                "jq -c '.Messages[] | {body: .Body}' FILE | " +
                    command + " --ndjson");
}

}  // namespace

Status check_ndjson_start(std::string_view line, RecordReader& input, const std::string& command) {
    const auto wrong = [](const std::string& what, const std::string& advice) {
        return fail(Code::invalid,
                    "this is " + what + ", but each line must be one object; " + advice);
    };
    line = trimmed(line);
    CMQ_TRY(check_no_sqs_response(line, input, command));
    if (line.starts_with(R"({"version":1,"messages":[)"))
        return wrong("the output of -o json", "convert it with: jq -c '.messages[]'");
    const auto advice = advice_on_json(line, command) +
                        R"( (for objects like {"body":"text"}, --ndjson in place of --lines))";
    if (line == "{") return wrong("indented JSON", advice);
    if (!line.starts_with('[')) return {};
    const auto rest = trimmed(line.substr(1));
    const bool is_array = rest.empty() || rest[0] == '{' || rest[0] == '"' || rest[0] == ']';
    return is_array ? wrong("a JSON array", advice) : Status{};
}

Status check_lines_start(std::string_view line, RecordReader& input, const std::string& command) {
    line = trimmed(line);
    if (line != "{" && line != "[") return {};
    CMQ_TRY(check_no_sqs_response(line, input, command));
    return fail(Code::invalid, "this is indented JSON, whose lines are not messages; " +
                                   advice_on_json(line, command) +
                                   "; to send the lines as they are, add --exact");
}

bool means_standard_input(const Context& context, const std::string& body) {
    return body == "-" && !follows_end_of_options(context.words, body);
}

Status check_no_file_as_body(const Context& context, const std::string& body, std::string how) {
    const auto file = file_named_by(body);
    if (file.empty() || follows_end_of_options(context.words, body)) return {};
    std::error_code missing;
    const auto status = std::filesystem::status(file, missing);
    if (!std::filesystem::exists(status) || std::filesystem::is_directory(status)) return {};
    how.replace(how.find("FILE"), 4, shell_word(file));
    return fail(Code::invalid, in_quotes(body) + " names a file; for its contents, write " + how +
                                   "; for this text, end the command with: -- " + shell_word(body));
}

Status check_no_null_option(const Context& context, const std::string& word) {
    if (word != "-0" || follows_end_of_options(context.words, word)) return {};
    return fail(Code::invalid,
                "-0 is not an option; for input that is separated by NUL, write --null; for this "
                "text, write it after --");
}

Status check_time_is_quoted(const Context& context, const std::string& option,
                            std::string_view name, const std::string& value) {
    const auto& words = context.words;
    if (!looks_like_time_of_day(value)) return {};
    for (std::size_t at = 1; at < words.size(); ++at) {
        auto day = words[at - 1];
        if (day.starts_with(option + '='))
            day.erase(0, option.size() + 1);
        else if (at == 1 || words[at - 2] != option)
            continue;
        if (words[at] != value || !looks_like_day(day)) continue;
        return fail(Code::invalid, in_quotes(value) + " would be the " + std::string(name) +
                                       ", not the time of day; to give both to " + option +
                                       ", write " + option + ' ' + shell_quoted(day + ' ' + value) +
                                       "; for this text, end the command with: -- " +
                                       shell_word(value));
    }
    return {};
}

}  // namespace cmq::cmd
