#include "flow/send/batch_sender.h"

#include <algorithm>
#include <utility>

#include "api/errors.h"
#include "api/limits.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/text.h"
#include "client/connection.h"

namespace cmq::cmd {
namespace {

/// Returns the options of a request for `jobs`, which the ticket numbers after job `before`.
client::SendOptions options_of(std::span<const OutgoingMessage> jobs, std::uint64_t before) {
    auto options = jobs.front().options;
    options.first_job = before + 1;
    for (const auto& job : jobs)
        if (job.line > 0) options.lines.push_back(job.line);
    return options;
}

}  // namespace

Status BatchSender::add(OutgoingMessage job) {
    if (std::ssize(waiting_) == broker::batch.most ||
        std::cmp_greater(waiting_bytes_ + job.body.size(), broker::batch_bytes_max))
        CMQ_TRY(flush());
    waiting_bytes_ += job.body.size();
    waiting_.push_back(std::move(job));
    ++lines_;
    return {};
}

void BatchSender::skip() {
    ++lines_;
    if (waiting_.empty()) results_.note_stored(lines_);
}

Status BatchSender::flush() {
    const auto jobs = std::exchange(waiting_, {});
    waiting_bytes_ = 0;
    // The same signal may have ended the program that writes the input, in the middle of a line.
    if (stop_.wait_for({})) return fail(Code::io, "interrupted");
    if (!jobs.empty()) CMQ_TRY(restart_once());
    const auto differ = [](const auto& a, const auto& b) { return a.options != b.options; };
    const bool is_sent = std::ranges::adjacent_find(jobs, differ) != jobs.end() && send_mixed(jobs);
    for (auto first = jobs.begin(); !is_sent && first != jobs.end();) {
        const auto end =
            std::find_if(first, jobs.end(), [&](const auto& job) { return differ(*first, job); });
        CMQ_TRY(send_alike({first, end}));
        first = end;
    }
    if (!jobs.empty()) results_.note_stored(lines_);
    return {};
}

/// Sends jobs with different options as the entries of one request, and returns whether the ticket
/// has them all. Each follows the previous one, so none is stored behind a refused one. After a
/// failure the caller sends them again, which finds the cause and stores no job twice.
bool BatchSender::send_mixed(std::span<const OutgoingMessage> jobs) {
    if (!pipeline_) {
        auto opened = client_.pipeline();
        if (!opened) return false;
        pipeline_.emplace(*std::move(opened));
    }
    // The broker only compares the jobs that it has, and remembers no link for them.
    const bool has_new = jobs_ + jobs.size() > batch_.earlier;
    const auto chain = hex_encode(random_bytes(16));
    std::size_t asked = 0;
    for (; asked < jobs.size(); ++asked) {
        auto call = client::sending(batch_.queue, {&jobs[asked].body, 1},
                                    options_of(jobs.subspan(asked, 1), jobs_ + asked));
        if (!call) break;
        auto& parameters = call->parameters;
        if (has_new && asked > 0) {
            parameters.emplace_back("follows", chain + std::to_string(asked - 1));
            parameters.emplace_back("followsGroup", jobs[asked - 1].options.group);
        }
        if (has_new && asked + 1 < jobs.size())
            parameters.emplace_back("linkId", chain + std::to_string(asked));
        pipeline_->gather(*call, 1);
    }
    std::size_t stored = 0;
    for (; asked > 0 && pipeline_; --asked) {
        const auto outcome = pipeline_->next([this] { return stop_.happened(); });
        if (outcome)
            ++stored;
        else if (outcome.error().number == 0 || client::may_pass(outcome.error()))
            pipeline_.reset();  // The next one goes to the broker that the client finds meanwhile.
    }
    if (stored == jobs.size()) jobs_ += stored;
    return stored == jobs.size();
}

/// Sends jobs with equal options: as a batch, or one by one if some of them may be accepted.
Status BatchSender::send_alike(std::span<const OutgoingMessage> jobs) {
    if (jobs.size() > 1) {
        auto sent = send(jobs);
        if (sent) results_.note_stored(results_.sent() + jobs.size());
        if (sent || (sent.error().code != Code::invalid && !client::lacks_room(sent.error())))
            return sent;
    }
    for (const auto& job : jobs) {
        const auto sent = results_.when_room([&] { return send({&job, 1}); });
        if (!sent && sent.error().code == Code::invalid && job.line > 0)
            return fail_in("line " + std::to_string(job.line), sent.error());
        CMQ_TRY(sent);
        results_.note_stored(results_.sent() + 1);
    }
    return {};
}

/// Carries out `--rerun`. That waits for the first new job, so that bad input costs no results.
Status BatchSender::restart_once() {
    if (std::exchange(batch_.start, Start::resume) == Start::resume) return {};
    return ticket_.rerun();
}

Status BatchSender::send(std::span<const OutgoingMessage> jobs) {
    std::vector<std::string> bodies;
    for (const auto& job : jobs) bodies.push_back(job.body);
    if (const auto sent = ticket_.send(bodies, options_of(jobs, jobs_)); !sent)
        return tl::unexpected(with_size_advice(
            api::about(sent.error(), Error::Subject::queue, batch_.queue), jobs.front()));
    jobs_ += jobs.size();
    return {};
}

Result<BatchVerdict> BatchSender::finish(const Status& read) {
    if (results_.refuses_input() && !read) return results_.finish();
    auto sent = flush();
    if (sent) sent = read;
    if (sent) sent = restart_once();
    if (sent) sent = ticket_.end_input(jobs_);
    if (sent || results_.refuses_input()) return results_.finish();
    return results_.abandon(sent.error());
}

}  // namespace cmq::cmd
