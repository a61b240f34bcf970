#include "flow/run/named_batch.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "flow/send/result_printer.h"

namespace cmq::cmd {
namespace {

/// Encodes what a job gets beside its body. The trace context differs with each command.
std::string encoded_properties(const client::SendOptions& options) {
    auto attributes = options.attributes;
    std::erase_if(attributes, [](const auto& attribute) {
        return attribute.first == "traceparent" || attribute.first == "tracestate";
    });
    std::ranges::sort(attributes);
    std::string bytes;
    Encoder out(bytes);
    out.text(options.group).zigzag(options.priority).text(joined(options.tags, ","));
    for (const auto& [name, value] : attributes) out.text(name).text(value);
    return bytes;
}

std::uint64_t digest_of_job(std::string_view used, std::optional<std::string_view> properties) {
    return xxh3(used, properties ? xxh3(*properties) : 0);
}

}  // namespace

/// Ids stay below 2^53, which every reader of JSON can hold.
std::uint64_t new_id_base() { return Decoder(random_bytes(8)).u64() >> 12U; }

Result<NamedBatch> NamedBatch::open(Options options) {
    auto file = CMQ_TRY(BatchFile::open(options.path));
    NamedBatch batch(std::move(options), std::move(file));
    const auto earlier = CMQ_TRY(batch.file_->header());
    batch.is_new_ = !earlier;
    if (earlier) {
        batch.header_ = *earlier;
        CMQ_TRY(batch.check_earlier());
    }
    if (earlier && batch.options_.mode != Mode::rerun)
        CMQ_TRY(batch.load_jobs());
    else
        batch.header_.id_base = new_id_base();
    return batch;
}

Status NamedBatch::check_earlier() const {
    const auto mode = options_.mode;
    const auto ticket = "ticket " + in_quotes(options_.name);
    const bool has_moved =
        !options_.may_move && !header_.directory.empty() && header_.directory != options_.directory;
    if (has_moved && (mode != Mode::rerun || !header_.has_ended))
        return fail(Code::exists,
                    ticket + " belongs to the directory " + header_.directory + ", not to " +
                        options_.directory + ". Choose another name" +
                        (header_.has_ended ? ", or take this one over with --rerun" : "") +
                        ". If the directory has moved, name the record itself: --ticket " +
                        shell_word(options_.path.string()));
    if (mode == Mode::rerun || mode == Mode::retry) return {};
    if (!header_.command_digest.empty() && header_.command_digest != options_.command_digest)
        return fail(Code::exists,
                    ticket + " has the results of another command (" + header_.program +
                        " ...). To keep what has succeeded, and run the rest with this command, "
                        "use --retry; to start afresh, use --rerun");
    return mode == Mode::same_list && header_.has_ended ? refuse_old_results("has ended")
                                                        : Status{};
}

Status NamedBatch::load_jobs() {
    std::vector<JobMatcher::Job> jobs;
    CMQ_TRY(file_->each_job([&](const BatchFile::Job& job) {
        const auto used = options_.used_part(std::string(job.body));
        jobs.push_back({digest_of_job(used, job.properties), static_cast<std::uint32_t>(job.number),
                        job.state});
        last_number_ = std::max(last_number_, job.number);
    }));
    matcher_ = JobMatcher(std::move(jobs));
    return {};
}

Status NamedBatch::save_header() {
    if (!has_changed_ && !is_new_ && options_.mode == Mode::rerun) CMQ_TRY(file_->clear());
    has_changed_ = true;
    header_.directory = options_.directory;
    header_.command_digest = options_.command_digest;
    header_.program = options_.program;
    header_.changed = SystemClock().wall();
    return file_->set_header(header_);
}

Result<NamedBatch::Claim> NamedBatch::claim(const OutgoingMessage& line) {
    using enum broker::JobState;
    const auto used = options_.used_part(line.body);
    const auto properties = encoded_properties(line.options);
    const auto* job = matcher_.take(digest_of_job(used, properties));
    if (job == nullptr) job = matcher_.take(digest_of_job(used, std::nullopt));
    ++lines_;
    if (job == nullptr && options_.mode == Mode::same_list && matcher_.count_unmatched() > 0)
        return refuse_other_list("it lacks line " +
                                 std::to_string(line.line > 0 ? line.line : line.number));
    if (job != nullptr &&
        (job->state == succeeded || (job->state == failed && options_.mode != Mode::retry)))
        return Claim{job->number, true};
    header_.has_ended = false;
    if (!has_changed_) CMQ_TRY(save_header());
    const auto number = job != nullptr ? std::uint64_t{job->number} : ++last_number_;
    CMQ_TRY(file_->put({number, begun, line.body, properties}));
    return Claim{number, false};
}

Status NamedBatch::end() {
    const bool is_continued = options_.mode == Mode::same_list && matcher_.stored_jobs() > 0;
    if (is_continued && matcher_.count_unmatched() > 0)
        return refuse_other_list("it has " + counted(matcher_.count_unmatched(), "job") +
                                 " that this input lacks");
    auto verdict =
        is_continued && !has_changed_ ? refuse_old_results("had all these jobs") : Status{};
    header_.has_ended = true;
    CMQ_TRY(save_header());
    return verdict;
}

Result<Words> NamedBatch::remarks() {
    constexpr std::size_t named_max = 10;
    if (matcher_.stored_jobs() == 0) return Words{};
    Words all{"ticket " + in_quotes(options_.name) + ": " + matcher_.summary(lines_)};
    const auto begun = matcher_.list_unmatched(broker::JobState::begun);
    Words names;
    for (std::size_t at = 0; at < std::min(begun.size(), named_max); ++at) {
        const auto body = CMQ_TRY(file_->body_of(begun[at]));
        names.push_back(job_label(result_for(begun[at], body)));
    }
    if (!names.empty())
        all.push_back("warning: this input lacks " + counted(begun.size(), "job") +
                      " that had begun, and may be half done: " + joined(names, ", ") +
                      (begun.size() > named_max ? ", ..." : ""));
    return all;
}

tl::unexpected<Error> NamedBatch::refuse_old_results(const std::string& why) const {
    const auto age =
        std::chrono::floor<std::chrono::seconds>(SystemClock().wall() - header_.changed);
    return nothing_ran(options_.name, why, std::max(age, std::chrono::seconds{0}));
}

tl::unexpected<Error> NamedBatch::refuse_other_list(const std::string& how) const {
    return fail(Code::exists, "ticket " + in_quotes(options_.name) +
                                  " began with another list: " + how +
                                  ". To run only the lines that it lacks, add --resume; to start "
                                  "afresh, add --rerun");
}

}  // namespace cmq::cmd
