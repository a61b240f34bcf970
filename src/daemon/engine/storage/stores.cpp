#include "engine/storage/stores.h"

#include "engine/core/context.h"
#include "engine/core/entry.h"
#include "engine/storage/snapshot_files.h"

namespace cmq::engine {
namespace {

std::string number(raft::Index index) { return std::to_string(index.value); }

Result<raft::Base> base_of(store::Files& files, const std::filesystem::path& checkpoint) {
    const auto reader = CMQ_TRY(CheckpointReader::open(files, checkpoint, {}));
    auto head = CMQ_TRY(reader->head());
    const auto& [index, term, chain] = head.position;
    return raft::Base{index, term, chain, std::move(head.configuration)};
}

}  // namespace

std::filesystem::path StateStore::file() const { return options.folder / "0001.db"; }

Result<StateStore> StateStore::open(store::Files& files, Options options) {
    StateStore store;
    store.options = std::move(options);
    CMQ_TRY(files.make_directory(store.options.folder));
    CMQ_TRY(store.open_files(files));
    CMQ_TRY(broker::check_format(*store.reader, store.options.state.newest));
    return store;
}

Status StateStore::open_files(store::Files& files) {
    checkpoint = std::make_unique<CheckpointWriter>(CMQ_TRY(CheckpointWriter::open(files, file())));
    reader =
        CMQ_TRY(CheckpointReader::open(files, file(), options.fatal, checkpoint->block_hashes()));
    return {};
}

Status StateStore::take(store::Files& files, const raft::Base& base) {
    CMQ_TRY(replace_files(files, base));
    CMQ_TRY(load(files));
    return {};
}

/// One rename puts the new file in place, so a crash leaves either the old or the new one.
Status StateStore::replace_files(store::Files& files, const raft::Base& base) {
    const auto incoming = incoming_snapshot(options.folder);
    const auto standing = CMQ_TRY(checkpoint->head()).position.index;
    if (!CMQ_TRY(files.exists(incoming)))
        return fail(Code::corrupt, file().string() + ": was written at entry " + number(standing) +
                                       ", but the log begins after entry " + number(base.index));
    const auto offered = CMQ_TRY(base_of(files, incoming));
    if (offered != base)
        return fail(Code::corrupt, incoming.string() + ": stands at entry " +
                                       number(offered.index) + ", but the log begins after entry " +
                                       number(base.index));
    CMQ_TRY(checkpoint->settle());
    state.reset();
    reader.reset();
    checkpoint.reset();
    CMQ_TRY(files.rename(incoming, file()));
    CMQ_TRY(files.sync_directory(options.folder));
    return open_files(files);
}

Result<CheckpointHead> StateStore::load(store::Files& files) {
    CMQ_TRY(remove_snapshots(files, options.folder));
    state = std::make_unique<broker::State>(first_group.value, *reader, options.state);
    CMQ_TRY(state->load());
    CMQ_TRY(reader->check_whole(*state));
    auto head = CMQ_TRY(reader->head());
    bodies_lack = head.bodies_lack;
    return head;
}

Result<raft::Start> StateStore::recover(store::Files& files, log::Log& log) {
    const auto& tail = log.recovered().tail;
    const auto standing = CMQ_TRY(checkpoint->head()).position.index;
    if (tail && tail->base.index > standing) CMQ_TRY(replace_files(files, tail->base));
    auto head = CMQ_TRY(load(files));
    const auto position = head.position;
    CMQ_TRY(check_order(position, tail ? std::optional(tail->last) : std::nullopt,
                        options.folder.parent_path() / "log"));
    raft::Start start;
    start.complete = bodies_lack == raft::Index{};
    start.base =
        raft::Base{position.index, position.term, position.chain, std::move(head.configuration)};
    if (!tail) return start;
    start.hard = tail->hard;
    const auto take_entry = [&](const raft::Entry& entry) -> Status {
        if (entry.kind == raft::Kind::command)
            CMQ_TRY(check_format(*entry.payload, options.state.newest));
        start.entries.push_back(entry);
        return {};
    };
    CMQ_TRY(log.replay(raft::next(position.index), take_entry));
    return start;
}

Status check_order(const Position& position, std::optional<raft::Index> log_end,
                   const std::filesystem::path& log) {
    if (!log_end && position.index == raft::Index{}) return {};
    if (!log_end)
        return fail(Code::corrupt, log.string() +
                                       ": the log is missing or empty, but the state was "
                                       "written at entry " +
                                       number(position.index));
    if (*log_end < position.index)
        return fail(Code::corrupt, log.string() + ": the log ends at entry " + number(*log_end) +
                                       ", but the state was written at entry " +
                                       number(position.index));
    return {};
}

}  // namespace cmq::engine
