// engine/members/directory_watch.h: what a group does about the directory of nodes: it tells the
// rest of the node who belongs to the cluster, and sees that the node's own row is right (D13).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "broker/directory_view.h"
#include "broker/state.h"

namespace cmq::engine {

class DirectoryWatch {
public:
    explicit DirectoryWatch(broker::NodeEntry self) : self_(std::move(self)) {}

    const broker::NodeEntry& self() const { return self_; }
    void set_self(broker::NodeEntry self);

    /// Returns the directory as this node knows it, with what nodes have reported since.
    broker::DirectoryView view(const broker::State& state);
    /// Returns `view` if it changed since the last call. The first call always returns it: a
    /// snapshot may have brought another directory than the group before this one reported.
    std::optional<broker::DirectoryView> news(const broker::State& state);

    /// A node reports its own row, as it may have moved. Valid until the directory's row changes.
    void heard(const broker::State& state, broker::NodeEntry row);
    /// Another node, or this one before it was restarted, knew this directory. Ignored if it is
    /// older than the state here.
    void heard(const broker::State& state, const broker::DirectoryView& others);

    /// Returns this node's row if the directory has another one; each second until it is right.
    std::optional<broker::NodeEntry> correction(const broker::State& state, Steady now);

private:
    broker::DirectoryView newest(const broker::State& state) const;  // without what nodes reported
    void note(const broker::State& state, broker::NodeEntry row, bool by_itself);

    struct Said {
        broker::NodeEntry row;
        broker::NodeEntry before;  // its row in the directory then
        bool by_itself = false;    // said by the node itself, not by another
    };
    std::map<broker::NodeId, Said> said_;
    std::optional<broker::DirectoryView> ahead_;  // from a node whose state is newer
    broker::NodeEntry self_;                      // no address: not known yet
    std::optional<std::uint64_t> given_;
    std::optional<std::uint64_t> looked_at_;  // the revision at the last check of our own row
    Steady look_again_;                       // even if nothing changed; max: the row was right
};

}  // namespace cmq::engine
