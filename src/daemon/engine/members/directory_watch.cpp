#include "engine/members/directory_watch.h"

#include <algorithm>

#include "broker/shards/shard_view.h"

namespace cmq::engine {
namespace {

constexpr std::chrono::seconds correction_pause{1};

/// With shards, nodes have different logs, so only the directory's own version can be compared.
LogIndex directory_as_of(const broker::State& state) {
    const auto shard = state.shard();
    const bool has_version =
        shard.id() != broker::first_shard || shard.layout().settings.replicas != 0;
    return has_version ? shard.version() : state.applied();
}

}  // namespace

void DirectoryWatch::set_self(broker::NodeEntry self) {
    self_ = std::move(self);
    looked_at_.reset();
}

std::optional<broker::DirectoryView> DirectoryWatch::news(const broker::State& state) {
    if (ahead_ && ahead_->as_of <= directory_as_of(state)) {
        ahead_.reset();
        given_.reset();
    }
    const auto changes = state.revisions().nodes;
    if (std::exchange(given_, changes) == changes) return std::nullopt;
    return view(state);
}

broker::DirectoryView DirectoryWatch::newest(const broker::State& state) const {
    if (ahead_ && ahead_->as_of > directory_as_of(state)) return *ahead_;
    return {directory_as_of(state), state.nodes()};
}

broker::DirectoryView DirectoryWatch::view(const broker::State& state) {
    auto view = newest(state);
    view.next_number = state.revisions().next_node_number;
    const bool is_own = view.as_of == directory_as_of(state);
    for (auto& entry : view.nodes) {
        const auto said = said_.find(entry.node);
        if (said == said_.end()) continue;
        if (said->second.before == entry) {
            entry = said->second.row;
        } else if (is_own ||
                   entry != said->second.row) {  // others may know it before our state does
            said_.erase(said);
        }
    }
    return view;
}

void DirectoryWatch::heard(const broker::State& state, broker::NodeEntry row) {
    note(state, std::move(row), true);
}

void DirectoryWatch::note(const broker::State& state, broker::NodeEntry row, bool by_itself) {
    const auto nodes = newest(state).nodes;
    const auto present = std::ranges::find(nodes, row.node, &broker::NodeEntry::node);
    const auto said = said_.find(row.node);
    if (said != said_.end() && said->second.by_itself && !by_itself) return;
    if (present != nodes.end() && !by_itself) row.name = present->name;  // others do not pass it on
    if (present == nodes.end() || (*present == row && said == said_.end())) return;
    if (*present == row) {
        said_.erase(said);
    } else {
        said_[row.node] = {std::move(row), *present, by_itself};
    }
    given_.reset();
}

void DirectoryWatch::heard(const broker::State& state, const broker::DirectoryView& others) {
    if (others.as_of > directory_as_of(state) && (!ahead_ || others.as_of >= ahead_->as_of)) {
        ahead_ = others;
        given_.reset();
        // What nodes said of themselves is newer than the directories of those that also start
        // anew.
        for (const auto& row : others.nodes)
            if (const auto said = said_.find(row.node);
                said != said_.end() && said->second.by_itself && row != said->second.row)
                said->second.before = row;
    }
    if (others.as_of != directory_as_of(state)) return;
    for (const auto& row : others.nodes)
        if (row.node != self_.node) note(state, row, false);
}

std::optional<broker::NodeEntry> DirectoryWatch::correction(const broker::State& state,
                                                            Steady now) {
    if (state.shard().id() != broker::first_shard) return std::nullopt;  // its reports do that
    const auto seen = state.revisions().nodes;
    if (self_.peer_address.empty() || (looked_at_ == seen && now < look_again_))
        return std::nullopt;
    looked_at_ = seen;
    const auto nodes = state.nodes();
    const auto present = std::ranges::find(nodes, self_.node, &broker::NodeEntry::node);
    const bool is_out = !nodes.empty() && present == nodes.end();  // taken out, or not in yet
    const bool is_right = is_out || (present != nodes.end() && *present == self_);
    look_again_ = is_right ? Steady::max() : now + correction_pause;
    if (is_right) return std::nullopt;
    return self_;
}

}  // namespace cmq::engine
