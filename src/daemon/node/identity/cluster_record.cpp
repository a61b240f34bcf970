#include "node/identity/cluster_record.h"

#include <algorithm>

#include "base/log.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cluster/join/identity.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

constexpr auto former_clusters_name = "former_clusters";

/// Returns the recorded id; empty if there is no record.
Result<std::string> read_cluster_record(store::Files& files, const std::filesystem::path& file) {
    constexpr std::size_t id_bytes = 32;
    const auto bytes = CMQ_TRY(read_if_there(files, file));
    const auto text = decode_text(bytes.value_or(""));
    return std::string(bare_value(text).substr(0, id_bytes));
}

}  // namespace

Result<std::vector<std::string>> former_clusters(store::Files& files,
                                                 const std::filesystem::path& data) {
    return read_words(files, data / former_clusters_name);
}

Status add_former_cluster(store::Files& files, const std::filesystem::path& data,
                          const std::string& cluster) {
    const auto file = data / former_clusters_name;
    const auto earlier = CMQ_TRY(read_if_there(files, file));
    return write_whole(files, file, earlier.value_or("") + cluster + '\n');
}

ClusterRecord::ClusterRecord(const std::filesystem::path& configuration)
    : file_(std::filesystem::absolute(configuration).lexically_normal().string() + ".cluster") {}

Status ClusterRecord::check_may_found(store::Files& files,
                                      const std::filesystem::path& data) const {
    // The start reports a record or an identity that cannot be read.
    const auto recorded = read_cluster_record(files, file_).value_or("");
    if (recorded.empty() || cluster::has_identity(files, data).value_or(true)) return {};
    return fail(Code::unavailable,
                std::filesystem::absolute(data).lexically_normal().string() +
                    " has no data, but this configuration ran cluster " + printable(recorded) +
                    "; starting it would create a new, empty cluster. If a volume is not mounted, "
                    "mount it. If the data is lost and other nodes have it, replace this node: "
                    "cmq cluster replace --help; if none has it, restore a backup: "
                    "cmq restore --help. To start afresh, without the data: rm " +
                    shell_word(file_.string()));
}

void ClusterRecord::compare(store::Files& files, const std::filesystem::path& data,
                            const std::string& cluster) {
    cluster_ = cluster;
    const auto record = read_cluster_record(files, file_);
    if (!record) return log::warn("cluster_not_recorded", {{"detail", record.error().message}});
    const auto& recorded = *record;
    if (recorded == cluster) return;
    const auto former = former_clusters(files, data);
    if (recorded.empty() || (former && std::ranges::count(*former, recorded) > 0))
        return write(files, cluster);
    const auto found = std::filesystem::absolute(data).lexically_normal().string() +
                       " holds cluster " + cluster + ", but this configuration ran cluster " +
                       printable(recorded) + " before";
    log::warn("cluster_changed",
              {{"detail", found +
                              ". If a volume is not mounted, stop the broker and mount it; to "
                              "accept the new cluster: rm " +
                              shell_word(file_.string())}});
    const std::lock_guard lock(mutex_);
    mismatch_ = found;
}

void ClusterRecord::refresh(store::Files& files) {
    if (mismatch().empty() || files.exists(file_).value_or(true)) return;
    write(files, cluster_);
    log::info("cluster_accepted", {{"cluster", cluster_}});
    const std::lock_guard lock(mutex_);
    mismatch_.clear();
}

std::string ClusterRecord::mismatch() const {
    const std::lock_guard lock(mutex_);
    return mismatch_;
}

void ClusterRecord::write(store::Files& files, const std::string& cluster) const {
    auto written = write_whole(files, file_, cluster + '\n');
    if (written) written = files.sync_directory(file_.parent_path());
    if (!written) log::info("cluster_not_recorded", {{"detail", written.error().message}});
}

}  // namespace cmq::node
