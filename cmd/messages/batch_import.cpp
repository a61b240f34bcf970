#include "cmd/messages/batch_import.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <numeric>
#include <set>
#include <string_view>
#include <system_error>
#include <vector>

#include "base/hash.h"
#include "base/text.h"
#include "cli/errors.h"
#include "config/files.h"
#include "config/values.h"
#include "flow/inspect/observing.h"
#include "flow/process/child.h"
#include "flow/run/batch_file.h"
#include "flow/run/named_batch.h"
#include "flow/send/job_matcher.h"
#include "launch/restart_advice.h"
#include "store/files.h"

namespace cmq::cmd {
namespace {

constexpr std::string_view batch_queue_prefix = "run-";

/// Runs another cmq command to its end. Its output appears only in the error.
Status run_own_command(Words words) {
    words.insert(words.begin(), own_program());
    std::string said;
    const auto keep = [&said](std::string_view bytes) {
        said += bytes;
        return true;
    };
    const auto child =
        CMQ_TRY(start_child({.words = words, .on_output = keep, .merges_errors = true}));
    std::optional<ChildEnd> end;
    while (!end) end = child->wait_until(SystemClock().steady() + std::chrono::hours{1});
    if (end->is_good()) return {};
    return fail(Code::unavailable, "cmq " + words[1] + " failed: " + std::string(trimmed(said)));
}

/// A ticket has only the digests of unfinished jobs, so their lines come from the queue. If the key
/// may not look there, those lines become new jobs.
Status copy_unfinished_jobs(client::Client& client, const std::string& queue,
                            client::Ticket& ticket, BatchFile& file) {
    using enum broker::JobState;
    auto jobs = CMQ_TRY(JobMatcher::list_jobs(ticket));
    std::erase_if(jobs, [](const auto& job) { return job.state != waiting && job.state != begun; });
    JobMatcher matcher(std::move(jobs));
    std::uint64_t next = 0;
    const auto copied =
        look_through(client, queue, "undeleted", next, [&](const auto& message) -> Result<bool> {
            if (const auto* job = matcher.take(xxh3(message.body)))
                CMQ_TRY(file.put({job->number, job->state, message.body}));
            return true;
        });
    return !copied && copied.error().code == Code::forbidden ? Status{} : copied;
}

/// A job that was cancelled, as by --halt, has yet to run.
Status copy_result(client::JobResult result, BatchFile& file) {
    if (!result.input) return {};
    CMQ_TRY(file.put({result.job, broker::JobState::waiting, *result.input}));
    if (result.outcome == "cancelled") return {};
    if (result.outcome == "succeeded" && result.run.is_cut) {
        result.outcome = "failed";
        result.reason = "its output was cut at " + counted(result.run.output.size(), "byte");
    }
    Spool output;
    CMQ_TRY(output.append(result.run.output));
    return file.finish(result, output, BatchFile::Sync::later);
}

Status copy_ticket(client::Client& client, const std::string& queue,
                   const broker::TicketCounts& counts, const std::filesystem::path& path) {
    const auto file = CMQ_TRY(BatchFile::open(path));
    client::Ticket ticket(client, queue, counts.name);
    CMQ_TRY(copy_unfinished_jobs(client, queue, ticket, *file));
    for (std::uint64_t first = 1; first <= counts.jobs;) {
        std::vector<std::uint64_t> jobs(
            std::min<std::uint64_t>(broker::result_page_max, counts.jobs - first + 1));
        std::iota(jobs.begin(), jobs.end(), first);
        auto page = CMQ_TRY(ticket.results_of(jobs));
        first = (page.results.empty() ? jobs.back() : page.results.back().job) + 1;
        for (auto& result : page.results) CMQ_TRY(copy_result(std::move(result), *file));
    }
    const std::chrono::seconds age{counts.unchanged_for.value_or(counts.age)};
    return file->set_header({.id_base = new_id_base(),
                             .has_ended = counts.has_ended(),
                             .changed = SystemClock().wall() - age});
}

class BatchImport {
public:
    BatchImport(Context& context, std::filesystem::path directory, std::string wanted)
        : context_(context), directory_(std::move(directory)), wanted_(std::move(wanted)) {}

    /// Returns whether no batch is left to copy. `is_idle`: no worker can be connected.
    Result<bool> copy_all(bool is_idle) {
        auto client = CMQ_TRY(context_.connect());
        std::set<std::string> names{wanted_};
        const auto queues = client.all_queues(batch_queue_prefix);
        if (queues || queues.error().code != Code::forbidden)
            for (const auto& queue : CMQ_TRY(queues))
                if (queue.name.starts_with(batch_queue_prefix))
                    names.insert(queue.name.substr(batch_queue_prefix.size()));
        bool is_whole = true;
        for (const auto& name : names) {
            const auto copied = copy(client, name, is_idle);
            if (copied || is_queue_missing(copied.error())) continue;
            if (copied.error().code == Code::forbidden) continue;
            if (copied.error().code != Code::exists || name == wanted_) CMQ_TRY(copied);
            is_whole = false;
        }
        return is_whole;
    }

private:
    /// The file gets its name only when it is whole.
    Status copy(client::Client& client, const std::string& name, bool is_idle) {
        const auto files = store::system_files();
        const auto path = batch_path(directory_, name);
        const auto name_of_queue = std::string(batch_queue_prefix) + name;
        if (!broker::is_ticket_name(name) || CMQ_TRY(files->exists(path))) return {};
        const auto queue = CMQ_TRY(client.queue(name_of_queue));
        if (!queue.attributes.results) return {};
        const auto tickets = CMQ_TRY(client::Ticket::list(client, name_of_queue));
        const auto counts = std::ranges::find(tickets, name, &broker::TicketCounts::name);
        if (counts == tickets.end()) return {};
        if (queue.in_flight > 0 && !is_idle)
            return fail(Code::exists,
                        "a worker holds " + counted(queue.in_flight, "job") + " of " +
                            in_quotes(name_of_queue) + "; if it has died, repeat the command in " +
                            config::format_duration(
                                std::chrono::seconds{queue.attributes.visibility_timeout}));
        const auto draft = directory_ / ".draft";
        for (const auto* leftover : {".draft-wal", ".draft"})
            CMQ_TRY(files->remove_if_there(directory_ / leftover));
        CMQ_TRY(copy_ticket(client, name_of_queue, *counts, draft));
        if (CMQ_TRY(files->exists(directory_ / ".draft-wal")))  // Closing could not merge it.
            return fail(Code::disk_full, "cannot complete " + draft.string());
        std::error_code failure;
        std::filesystem::create_hard_link(draft, path, failure);
        if (failure && failure != std::errc::file_exists)
            return fail(Code::io, "cannot write " + path.string() + ": " + failure.message());
        CMQ_TRY(files->remove(draft));
        context_.err << "cmq: copied the batch " << in_quotes(name) << " from the broker to "
                     << printable(path.string())
                     << "; to delete it from the broker: cmq queue delete " << name_of_queue
                     << '\n';
        return files->sync_directory(directory_);
    }

    Context& context_;
    std::filesystem::path directory_;
    std::string wanted_;
};

Result<bool> import_from_stopped_broker(BatchImport& import) {
    const auto data = CMQ_TRY(config::dev_directory(config::surroundings_of_process()));
    CMQ_TRY(run_own_command({"serve", "--dev", "--background", "--if-not-running"}));
    auto is_whole = import.copy_all(true);
    CMQ_TRY(run_own_command({"stop", "--data", data.string()}));
    return is_whole;
}

}  // namespace

std::filesystem::path batch_path(const std::filesystem::path& directory, const std::string& name) {
    return directory / (name + ".db");
}

Status import_batches(Context& context, const std::filesystem::path& directory,
                      const std::string& wanted) {
    const auto files = store::system_files();
    if (CMQ_TRY(files->exists(batch_path(directory, wanted)))) return {};
    const auto settings = CMQ_TRY(context.settings());
    const auto endpoint = settings.value(config::setting::endpoint);
    if (endpoint.empty()) return {};
    // The key stands for its namespace, which only the broker could name.
    const auto source = endpoint + ' ' + settings.value(config::setting::secret_id) + '\n';
    const auto note = directory / (".imported-" + hex_sha256(source).substr(0, 16));
    auto imported = config::with_lock(directory / ".import", [&]() -> Status {
        if (CMQ_TRY(files->exists(note))) return {};
        BatchImport import(context, directory, wanted);
        const bool is_stopped =
            is_stopped_dev_broker(endpoint, settings.value(config::setting::ca_file));
        const bool is_whole =
            CMQ_TRY(is_stopped ? import_from_stopped_broker(import) : import.copy_all(false));
        return is_whole ? config::write_private(note, source) : Status{};
    });
    if (imported) return {};
    return fail(imported.error().code,
                "cannot take over the batches that cmq 0.8.0 may have left in the broker: " +
                    imported.error().message +
                    ". To go on without them, use --rerun once, or name a file: --ticket ./" +
                    wanted + ".db");
}

}  // namespace cmq::cmd
