#include "recovery/backup_files.h"

#include <algorithm>
#include <set>

#include "base/text.h"
#include "cluster/join/lost_identity.h"
#include "node/identity/cluster_record.h"
#include "recovery/backup.h"
#include "store/inspecting_files.h"

namespace cmq::cmd {

namespace fs = std::filesystem;

std::uint64_t bytes_in(const fs::path& directory) {
    std::uint64_t sum = 0;
    std::error_code failed;
    for (fs::recursive_directory_iterator at(directory, failed), end; !failed && at != end;
         at.increment(failed)) {
        if (at->path().filename() == lost_and_found) at.disable_recursion_pending();
        std::error_code gone;
        const auto size = at->is_regular_file(gone) ? at->file_size(gone) : 0;
        if (!gone) sum += size;
    }
    return sum;
}

Status discard(const fs::path& directory) {
    std::error_code failed;
    fs::remove_all(directory, failed);
    if (!failed) return {};
    return fail(Code::io, directory.string() + ": cannot be removed: " + failed.message());
}

std::string problem_in(const node::VerifyReport& report) {
    for (const auto& finding : report.log.findings)
        if (finding.severity == log::Severity::damage)
            return finding.file.string() + " at byte " + std::to_string(finding.position) + ": " +
                   finding.what;
    for (const auto& problem : {report.state_problem, report.identity_problem,
                                report.certificates_problem, report.secrets_problem})
        if (problem) return *problem;
    return report.membership_problem.value_or("");
}

std::string cluster_of_backup(store::Files& files, const fs::path& backup) {
    store::InspectingFiles read_only(files);
    const auto manifest = read_manifest(read_only, backup);
    if (!manifest) return {};
    const auto& data = manifest->folders.front();
    // A backup that had to leave out damaged messages was repaired as a cluster of its own.
    if (const auto former = node::former_clusters(read_only, data); former && !former->empty())
        return former->front();
    const auto identity = cluster::look_at_identity(read_only, data);
    return identity && *identity ? (*identity)->cluster : "";
}

std::vector<fs::path> backups_of_other_clusters(store::Files& files, const fs::path& directory,
                                                const fs::path& backup) {
    auto names = files.list(directory).value_or(std::vector<std::string>());
    std::erase_if(names, [](const auto& name) { return !parse_rfc3339(name); });
    std::ranges::reverse(names);
    std::vector<fs::path> newest;
    std::set<std::string> seen{"", cluster_of_backup(files, backup)};
    if (seen.size() == 1) return newest;
    for (const auto& name : names)
        if (seen.insert(cluster_of_backup(files, directory / name)).second)
            newest.push_back(directory / name);
    return newest;
}

Result<fs::path> backup_in(store::Files& files, const fs::path& directory, Stamp until) {
    if (!CMQ_TRY(files.exists(directory)))
        return fail(Code::not_found, directory.string() + ": does not exist");
    for (const auto* name : {"node.db", manifest_name})
        if (CMQ_TRY(files.exists(directory / name))) return directory;  // it is one
    std::optional<std::string> first, chosen;
    for (const auto& name : CMQ_TRY(files.list(directory))) {  // sorted, so by time
        const auto moment = parse_rfc3339(name);
        if (!moment) continue;
        if (!first) first = name;
        if (*moment <= until) chosen = name;
    }
    if (chosen) return directory / *chosen;
    if (first)
        return fail(Code::not_found,
                    directory.string() + ": the first backup there is later: " + *first);
    return fail(Code::not_found, directory.string() + ": no backup is there; cmq backup " +
                                     shell_word(directory.string()) + " makes one");
}

std::string ranges(const std::vector<broker::MessageId>& messages) {
    std::string text;
    for (std::size_t at = 0; at < messages.size(); ++at) {
        const auto first = messages[at].value;
        while (at + 1 < messages.size() && messages[at + 1].value == messages[at].value + 1) ++at;
        if (!text.empty()) text += ", ";
        text += std::to_string(first);
        if (messages[at].value > first) text += " to " + std::to_string(messages[at].value);
    }
    return text;
}

}  // namespace cmq::cmd
