#include "flow/jobs/job_log.h"

#include <fcntl.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "base/text.h"
#include "cli/print.h"

namespace cmq::cmd {
namespace {

std::string job_log_lines(const std::string& queue, std::span<const client::Message> messages,
                          const JobRun& run, Stamp started) {
    std::string lines;
    for (std::size_t at = 0; at < messages.size(); ++at) {
        const auto& message = messages[at];
        const bool is_text = is_utf8(message.body);
        Record record;
        const auto add = [&record](const char* key, Value value) {
            record.fields.emplace_back(Column{key, ""}, std::move(value));
        };
        add("started", started);
        add("queue", queue);
        add("id", message.id);
        add(is_text ? "body" : "body_base64", is_text ? message.body : base64_encode(message.body));
        add("attempt", message.receives);
        add("status", run.report.status);
        add("duration_ms", std::int64_t{run.report.duration.count()});
        add("reason", or_none(run.failures[at].value_or(JobFailure{}).reason));
        lines += json_line(record, Standing::alone) + '\n';
    }
    return lines;
}

}  // namespace

Result<Descriptor> open_job_log(const std::filesystem::path& file) {
    if (file.empty()) return Descriptor();
    Descriptor log(::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
    if (log.is_open()) return log;
    return fail(Code::io, "cannot open " + file.string() + ": " + std::strerror(errno));
}

Status write_job_log(int log, const JobOptions& options, std::span<const client::Message> messages,
                     const JobRun& run, Stamp started) {
    if (log < 0) return {};
    const auto written = write_fully(log, job_log_lines(options.queue, messages, run, started));
    if (written) return {};
    return fail(Code::io,
                "cannot write to " + options.rules.log.string() + ": " + written.error().message);
}

}  // namespace cmq::cmd
