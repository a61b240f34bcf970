#include "engine/storage/log_writer.h"

namespace cmq::engine {
namespace {

std::size_t bytes_of(const log::Commit& commit) {
    std::size_t bytes = 0;
    for (const auto* list : {&commit.entries, &commit.bodies})
        for (const auto& entry : *list) bytes += entry.payload->size();
    return bytes;
}

template <class List>
void append(List& to, const List& from) {
    to.insert(to.end(), from.begin(), from.end());
}

}  // namespace

std::size_t fit_together(std::span<const WriteJob> jobs) {
    std::size_t count = 1;
    auto bytes = bytes_of(jobs.front().commit);
    for (; count < jobs.size() && jobs[count].commit.bases.empty(); ++count) {
        bytes += bytes_of(jobs[count].commit);
        if (bytes > write_batch_bytes) break;
    }
    return count;
}

log::Commit together(std::span<const WriteJob> jobs) {
    log::Commit all;
    for (const auto& job : jobs) {
        append(all.entries, job.commit.entries);
        append(all.bodies, job.commit.bodies);
        append(all.hard, job.commit.hard);
        append(all.bases, job.commit.bases);
    }
    return all;
}

Result<LogWriter::Done> LogWriter::write(std::span<WriteJob> jobs) {
    jobs = jobs.first(fit_together(jobs));
    auto appended = log_.append(jobs.size() == 1 ? jobs.front().commit : together(jobs));
    if (!appended) {
        if (appended.error().code == Code::disk_full)
            ports_.tell(LogWaits{appended.error().message});
        return tl::unexpected(appended.error());
    }
    if (appended->room) ports_.tell(*appended->room);
    Done done{jobs.size(), appended->sealed ? appended->room : std::nullopt};
    if (appended->sealed) {  // the archive gets it before the group relies on that
        ports_.background(Adopt{std::move(appended->sealed)});
        ports_.tell(SegmentSealed{});
    }
    for (const auto from : appended->voided) ports_.background(VoidFrom{from});
    for (auto& job : jobs)
        ports_.tell(Written{job.persisted, std::move(job.commit.bodies), appended->journal});
    return done;
}

}  // namespace cmq::engine
