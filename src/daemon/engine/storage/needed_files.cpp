#include "engine/storage/needed_files.h"

#include <algorithm>
#include <map>

#include "api/cluster.h"
#include "log/directory.h"

namespace cmq::engine {

Result<NeededFiles> NeededFiles::open(const std::filesystem::path& data,
                                      std::filesystem::path checkpoint, Paths others) {
    NeededFiles needed(CMQ_TRY(store::OpenDirectory::open(data)));
    std::erase_if(others, [&](const auto& name) { return needed.directory_.lacks(name); });
    needed.data_ = data;
    needed.checkpoint_ = std::move(checkpoint);
    needed.others_ = std::move(others);
    needed.mark_ = needed.directory_.inode_of(log::Directory{"log"}.mark());
    return needed;
}

/// A segment becomes a body file and then a `gone` file, and each is made before the earlier one is
/// removed. So a look in that order misses none. The `gone` file is removed only after the log has
/// stopped naming the segment.
NeededFiles::Paths NeededFiles::missing_in(const log::Log& log) const {
    const log::Directory names{"log"};
    std::map<std::uint64_t, std::filesystem::path> by_segment;
    for (const auto number : log.named_segments()) {
        Paths files{names.segment(number), names.wal(number)};
        std::erase_if(files, [this](const auto& name) { return !directory_.lacks(name); });
        if (files.empty() || !directory_.lacks(names.body(number)) ||
            !directory_.lacks(names.gone(number)))
            continue;
        // Without either of the two, it may have been a body file.
        by_segment[number] = files.size() == 1 ? files[0] : files[0].replace_extension(".*");
    }
    Paths missing;
    for (const auto number : log.named_segments())
        if (const auto found = by_segment.find(number); found != by_segment.end())
            missing.push_back(found->second);
    const auto mark = directory_.inode_of(names.mark());
    if (directory_.lacks(names.mark()) || (mark && mark_ && mark != mark_))
        missing.push_back(names.mark());
    return missing;
}

NeededFiles::Missing NeededFiles::look(const log::Log& log) const {
    constexpr std::size_t names_max = 3;
    auto names = missing_in(log);
    for (const auto& name : {checkpoint_.string(), checkpoint_.string() + "-wal"})
        if (directory_.lacks(name)) names.emplace_back(name);
    const bool is_storage = !names.empty();
    for (const auto& name : others_)
        if (directory_.lacks(name)) names.push_back(name);
    if (names.empty()) return {};
    auto text = std::string(broker::files_missing_note) + " from " + data_.string();
    for (std::size_t at = 0; at < std::min(names.size(), names_max); ++at)
        text += (at == 0 ? ": " : ", ") + names[at].string();
    if (names.size() > names_max)
        text += " and " + std::to_string(names.size() - names_max) + " more";
    return {text, is_storage, directory_.is_deleted()};
}

}  // namespace cmq::engine
