#include "flow/results.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds result_pause_min{20}, result_pause_max{500};
constexpr int result_tries = 3;  // The client has waited for a broker before each of them fails.

Record result_record(const client::JobResult& result, Format format) {
    const auto& run = result.run;
    const auto known = [&result](Value value) {
        return result.has_run ? std::move(value) : Value{};
    };
    const bool is_encoded = format != Format::pattern && !is_utf8(run.output);
    return {{{{"job", ""}, result.job},
             {{"id", ""}, result.id},
             {{"outcome", ""}, result.outcome},
             {{"status", ""}, known(run.status)},
             {{"attempts", ""}, result.attempts},
             {{"duration_ms", ""}, known(std::int64_t{run.duration.count()})},
             {{is_encoded ? "output_base64" : "output", ""},
              is_encoded ? base64_encode(run.output) : run.output},
             {{"output_cut", ""}, run.is_cut},
             {{"output_open", ""}, run.is_open},
             {{"stderr", ""}, run.errors},
             {{"reason", ""}, or_none(result.reason)}}};
}

/// Returns what went wrong with a job; empty: nothing.
std::string complaint_about(const client::JobResult& result) {
    if (result.outcome == "succeeded")
        return result.run.is_cut
                   ? "had its output cut at " + counted(result.run.output.size(), "byte") +
                         (result.run.output.empty() ? ": the broker had no room for it"
                                                    : ", the queue's --max-message-size")
                   : "";
    if (result.outcome == "cancelled") return "was cancelled";
    if (result.outcome == "moved") return "was moved to another queue";
    if (result.outcome == "gone")
        return "is gone: " +
               (result.reason.empty() ? "it was purged or has expired" : result.reason);
    auto text = "failed after " + counted(result.attempts, "attempt");
    if (!result.reason.empty()) text += ": " + result.reason;
    if (const auto errors = trimmed(result.run.errors); !errors.empty())
        text.append("\n").append(errors);
    return text;
}

}  // namespace

std::vector<std::string> result_keys() { return keys_of(result_record({}, Format::pattern)); }

ResultCollector::ResultCollector(Context& context, Form form, client::Client& client,
                                 const StopSignal& stop, const std::string& queue,
                                 const std::string& ticket)
    : context_(context),
      form_(std::move(form)),
      stop_(stop),
      ticket_(client, queue, ticket),
      queue_(queue),
      resume_command_("cmq results " + queue + ' ' + ticket + context.namespace_option()),
      progress_(context.err, context.progress(), "done") {}

/// Ids rise, so one that does not was deduplicated, and has no result of its own.
void ResultCollector::note_sent(std::span<const std::string> ids) {
    for (const auto& text : ids)
        if (const auto id = parse_digits(text).value_or(0); id > last_id_) {
            last_id_ = id;
            ++sent_;
            is_waiting_ = true;
        }
}

Status ResultCollector::collect(const std::function<bool()>& has_other_work) {
    auto pause = result_pause_min;
    for (int failures = 0; is_waiting_ && !failure_ && !stop_.happened();) {
        if (Clock::now() < next_look_ && has_other_work()) break;
        const auto before = printed_;
        const auto has_more = take_page();
        failures = has_more ? 0 : failures + 1;
        if (!has_more && (ends_watching(has_more.error().code) || failures == result_tries))
            failure_ = has_more.error();
        if (has_more.value_or(false)) continue;
        next_look_ = Clock::now() + result_pause_max;
        if (!is_waiting_ || failure_ || has_other_work()) break;
        pause = printed_ > before ? result_pause_min : std::min(pause * 5 / 4, result_pause_max);
        stop_.wait_for(pause);
    }
    if (failure_) return tl::unexpected(*failure_);
    return {};
}

/// Returns whether more results may be there already.
Result<bool> ResultCollector::take_page() {
    CMQ_TRY(acknowledge());
    const auto page = CMQ_TRY(ticket_.results());
    counts_ = page.counts;
    for (const auto& result : page.results) {
        CMQ_TRY(print_result(result));
        unacknowledged_ = result.job;
    }
    const auto taken = page.through - counts_.collected;
    if (const auto lost = taken - page.results.size(); lost > 0) {
        progress_.say("a repair of the broker has lost " + counted(lost, "result"));
        bad_ += lost;
    }
    if (taken > 0) unacknowledged_ = page.through;
    CMQ_TRY(acknowledge());
    is_waiting_ = page.through < counts_.jobs;
    const auto done = std::max(counts_.finished, page.through);
    progress_.show(done, share_of(done, counts_.jobs),
                   std::to_string(counts_.jobs - done) + " to go, " +
                       std::to_string(done - counts_.succeeded) + " failed");
    return taken == broker::result_page_max;
}

Status ResultCollector::acknowledge() {
    if (unacknowledged_ > 0) CMQ_TRY(ticket_.delete_results(unacknowledged_));
    unacknowledged_ = 0;
    return {};
}

Status ResultCollector::print_result(const client::JobResult& result) {
    auto& out = context_.out;
    const bool is_terminal = form_.reader == Reader::terminal;
    if (form_.format == Format::plain) {
        const auto& output = result.run.output;
        if (is_terminal && !output.empty()) {  // The progress would overwrite an unfinished line.
            progress_.clear();
            out << printable(output, Layout::kept) << (output.ends_with('\n') ? "" : "\n");
        } else {
            out << output;
        }
    } else {
        if (is_terminal) progress_.clear();
        const auto record = result_record(result, form_.format);
        if (form_.format == Format::json)
            out << (printed_ == 0 ? "{\"version\":1,\"results\":[\n" : ",")
                << json_line(record, Standing::in_list) << '\n';
        else
            print(out, record, form_);
    }
    CMQ_TRY(context_.flush());
    ++printed_;
    if (result.run.is_open)
        progress_.say("warning: job " + std::to_string(result.job) + " (" +
                      printable(result.body_start) +
                      ") left its output pipe open, so later output is missing");
    const auto complaint = complaint_about(result);
    ++(complaint.empty() ? good_ : bad_);
    if (!complaint.empty())
        progress_.say("job " + std::to_string(result.job) + " (" + printable(result.body_start) +
                      ") " + complaint);
    return {};
}

Status ResultCollector::finish() {
    is_waiting_ = is_waiting_ || sent_ == 0;  // Another command has sent the jobs.
    auto collected = collect([] { return false; });
    progress_.clear();
    const bool is_gone = !collected && collected.error().code == Code::not_found;
    if (!collected)
        collected.error().message = "could not collect results from " + in_quotes(queue_) + ": " +
                                    collected.error().message;
    if (is_gone && sent_ + counts_.jobs == 0) return collected;
    if (form_.format == Format::json)
        context_.out << (printed_ == 0 ? "{\"version\":1,\"results\":[]}\n" : "]}\n");
    if (is_gone) {
        progress_.say(collected.error().message);
        return verdict();
    }
    if (!is_waiting_) {
        (void)ticket_.close();  // It is empty, and otherwise expires.
        return verdict();
    }
    if (!acknowledge()) progress_.say("the last results may be printed again");
    say_how_to_resume();
    if (!stop_.happened()) return collected;
    context_.status = exit_code::interrupted;
    return {};
}

void ResultCollector::say_how_to_resume() {
    progress_.say("the jobs go on; collect the remaining results with: " + resume_command_);
}

/// The ticket also counts what an earlier command has printed, but not results that were lost.
Status ResultCollector::verdict() const {
    const auto all = std::max({sent_, counts_.jobs, good_ + bad_});
    const auto good = is_waiting_ ? good_ : std::clamp(counts_.succeeded, good_, all - bad_);
    if (good == all) return {};
    return fail(good == 0 ? Code::internal : Code::partial,
                std::to_string(all - good) + " of " + counted(all, "job") + " did not succeed");
}

}  // namespace cmq::cmd
