#include "node/identity/cluster_record.h"

#include <algorithm>

#include "base/log.h"
#include "base/text.h"
#include "base/text_input.h"
#include "node/identity/setup.h"

namespace cmq::node {

constexpr auto former_clusters_name = "former_clusters";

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

void ClusterRecord::compare(store::Files& files, const std::filesystem::path& data,
                            const std::string& cluster) {
    cluster_ = cluster;
    const auto text = read_if_there(files, file_);
    if (!text) return log::warn("cluster_not_recorded", {{"detail", text.error().message}});
    const auto decoded = decode_text(text->value_or(""));
    constexpr std::size_t id_bytes = 32;
    const std::string recorded(bare_value(decoded).substr(0, id_bytes));
    if (recorded == cluster) return;
    const auto former = former_clusters(files, data);
    if (recorded.empty() || (former && std::ranges::count(*former, recorded) > 0))
        return write(files);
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
    write(files);
    log::info("cluster_accepted", {{"cluster", cluster_}});
    const std::lock_guard lock(mutex_);
    mismatch_.clear();
}

std::string ClusterRecord::mismatch() const {
    const std::lock_guard lock(mutex_);
    return mismatch_;
}

void ClusterRecord::write(store::Files& files) {
    auto written = write_whole(files, file_, cluster_ + '\n');
    if (written) written = files.sync_directory(file_.parent_path());
    if (!written) log::info("cluster_not_recorded", {{"detail", written.error().message}});
}

}  // namespace cmq::node
