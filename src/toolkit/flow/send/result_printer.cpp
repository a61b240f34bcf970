#include "flow/send/result_printer.h"

#include <algorithm>
#include <csignal>

#include "api/limits.h"
#include "base/text.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

/// Returns the start of a job's input, with "..." if the broker has cut it. Only a named ticket
/// has the whole input, so without a name a start of the full length counts as cut.
std::string input_label(const client::JobResult& result) {
    constexpr std::string_view replacement = "\xef\xbf\xbd";  // for a part of a character
    std::string_view start = result.body_start;
    const bool is_cut = result.input ? result.input->size() > broker::body_start_bytes
                                     : start.size() >= broker::body_start_bytes;
    while (is_cut && start.ends_with(replacement)) start.remove_suffix(replacement.size());
    return printable(start) + (is_cut ? "..." : "");
}

Record result_record(const client::JobResult& result, Format format) {
    const auto& run = result.run;
    const auto known = [&result](Value value) {
        return result.has_run ? std::move(value) : Value{};
    };
    const auto bytes = [format](const std::string& key, const std::string& text) {
        const bool is_encoded = format != Format::pattern && !is_utf8(text);
        return std::pair<Column, Value>{{is_encoded ? key + "_base64" : key, ""},
                                        is_encoded ? base64_encode(text) : text};
    };
    Record record{{{{"job", ""}, result.job},
                   {{"id", ""}, result.id},
                   {{"outcome", ""}, result.outcome},
                   {{"status", ""}, known(run.status)},
                   {{"attempts", ""}, result.attempts},
                   {{"duration_ms", ""}, known(std::int64_t{run.duration.count()})},
                   bytes("output", run.output),
                   {{"output_cut", ""}, run.is_cut},
                   {{"output_open", ""}, run.is_open},
                   {{"stderr", ""}, run.errors},
                   {{"reason", ""}, or_none(result.reason)},
                   {{"may_not_have_run", ""}, result.may_not_have_run()}}};
    if (result.input)
        record.fields.insert(record.fields.end(),
                             {bytes("input", *result.input), {{"line", ""}, result.line}});
    return record;
}

std::string cause_of_cut(const client::RunReport& run, ResultPrinter::Jobs jobs) {
    if (jobs == ResultPrinter::Jobs::own) return ", the limit for JSON and templates";
    if (!run.output.empty()) return ", the queue's --max-message-size";
    return ": the broker had no room for it, on its disk or in the quota that kept results count "
           "towards";
}

/// Returns what went wrong with a job that is not good.
std::string complaint_about(const client::JobResult& result, ResultPrinter::Jobs jobs) {
    if (result.outcome == "succeeded")
        return "had its output cut at " + counted(result.run.output.size(), "byte") +
               cause_of_cut(result.run, jobs);
    const auto errors = trimmed(result.run.errors);
    const bool were_shown = jobs == ResultPrinter::Jobs::own;
    const auto last_words = errors.empty() || were_shown ? "" : '\n' + std::string(errors);
    if (result.outcome == "cancelled") return "was cancelled" + last_words;
    if (result.outcome == "unreported")
        return "is unreported: its consumer ran no program, or the program deleted the message";
    if (result.outcome == "moved") return "was moved to another queue";
    if (result.outcome == "gone" && result.may_not_have_run())
        return "is gone: it was purged after " + counted(result.attempts, "attempt") +
               "; check whether it took effect before you retry it";
    if (result.outcome == "gone")
        return "is gone: " +
               (result.reason.empty() ? "it was purged or has expired" : result.reason);
    auto text = "failed after " + counted(result.attempts, "attempt");
    if (!result.reason.empty()) text += ": " + result.reason;
    if (result.may_not_have_run())
        text += "; it may not have run, as no worker reported on its last delivery";
    return text + last_words;
}

}  // namespace

std::vector<std::string> result_keys() {
    return keys_of(result_record({.input = ""}, Format::pattern));
}

std::vector<std::string> unnamed_result_keys() {
    return keys_of(result_record({}, Format::pattern));
}

Status check_template_keys(const Template& pattern, const Words& keys, const std::string& reason) {
    Status checked;
    pattern.fill([&](const std::string& key, Template::Shape) {
        if (std::ranges::count(keys, key) == 0)
            checked = fail(Code::invalid, "{" + key + "} " + reason);
        return std::string();
    });
    return checked;
}

client::JobResult result_for(std::uint64_t job, std::string input) {
    auto end = std::min(input.size(), broker::body_start_bytes);
    while (end > 0 && (static_cast<unsigned char>(input[end]) & 0xc0U) == 0x80U) --end;  // UTF-8
    client::JobResult result{.job = job, .body_start = input.substr(0, end)};
    result.input = std::move(input);
    return result;
}

std::string job_label(const client::JobResult& result) {
    return "job " + std::to_string(result.job) + " (" + input_label(result) + ')';
}

tl::unexpected<Error> nothing_ran(const std::string& ticket, const std::string& why,
                                  std::chrono::seconds age) {
    return fail(Code::exists, "nothing ran: ticket " + in_quotes(ticket) + ' ' + why + ", and is " +
                                  to_table_text(age) +
                                  " old. To run only the lines that it lacks, and print all "
                                  "results, add --resume; to start afresh, add --rerun");
}

BatchVerdict batch_verdict(std::uint64_t good, std::uint64_t all, Words problems) {
    if (good < all)
        problems.insert(problems.begin(), std::to_string(all - good) + " of " +
                                              counted(all, "job") + " did not succeed");
    if (problems.empty()) return {};
    return {good == 0 ? exit_code::failed : exit_code::partial, joined(problems, "; ")};
}

Status announce_verdict(Context& context, const Result<BatchVerdict>& verdict) {
    if (!verdict) return tl::unexpected(verdict.error());
    if (!verdict->is_good()) context.status = verdict->status;
    if (verdict->complaint.empty()) return {};
    (void)context.flush();  // The complaint follows the results, and the status is set already.
    context.err << tinted(Tint::red, "cmq:", context.color_for(context.reader_of_err())) << ' '
                << printable(verdict->complaint) << '\n';
    return {};
}

void ResultPrinter::write_above_progress(const std::function<void()>& write) {
    if (form_.reader != Reader::terminal) return write();
    progress_.print_above([&] {
        write();
        context_.out.flush();
    });
}

/// The progress would overwrite an unfinished line, and escaping needs whole characters.
void ResultPrinter::write_output(std::string_view bytes) {
    constexpr std::size_t held_bytes_max = std::size_t{1} << 20U;
    if (bytes.empty()) return;
    is_line_open_ = !bytes.ends_with('\n');
    if (form_.reader != Reader::terminal) {
        context_.out << bytes;
        return;
    }
    held_ += bytes;
    const auto end = held_.size() > held_bytes_max ? held_.size() : held_.rfind('\n') + 1;
    if (end == 0) return;
    write_above_progress([&] { context_.out << printable(held_.substr(0, end), Layout::kept); });
    held_.erase(0, end);
}

void ResultPrinter::end_open_line() {
    if (is_line_open_) write_output("\n");
}

void ResultPrinter::write(const client::JobResult& result) {
    if (is_plain()) {
        // The rest of a cut line would join the next output, and make a row that no job wrote.
        const std::string_view output = result.run.output;
        write_output(result.run.is_cut ? output.substr(0, output.rfind('\n') + 1) : output);
        // These are the statuses of a timeout, and of the signals.
        const auto status = result.run.status;
        const bool was_killed = status == 124 || (status > 128 && status < 128 + NSIG);
        if (was_killed || form_.reader == Reader::terminal) end_open_line();
        is_line_open_ = false;
        return;
    }
    const auto record = result_record(result, form_.format);
    write_above_progress([&] {
        if (form_.format != Format::json) return print(context_.out, record, form_);
        context_.out << (has_written_ ? "," : "{\"version\":1,\"results\":[\n")
                     << json_line(record, Standing::in_list) << '\n';
    });
    has_written_ = true;
}

void ResultPrinter::count(const client::JobResult& result) {
    if (result.run.is_open)
        progress_.say("warning: " + job_label(result) +
                      " left its output pipe open, so later output is missing");
    ++(is_good(result) ? counts_.good : counts_.bad);
    if (result.outcome == "unreported") ++counts_.unreported;
    if (is_halted_ && result.outcome == "cancelled")
        ++counts_.cancelled_by_halt;
    else if (!is_good(result))
        progress_.say(job_label(result) + ' ' + complaint_about(result, jobs_));
}

void ResultPrinter::end() {
    if (form_.format == Format::json)
        context_.out << (has_written_ ? "]}\n" : "{\"version\":1,\"results\":[]}\n");
}

}  // namespace cmq::cmd
