// cluster/join/admission.h: which nodes this one talks to (D13). Pure.
//
// A former member has the CA's key, and can make a certificate for any name. So the directory
// decides: a node is admitted if it has proven to hold the key whose digest is listed there. A node
// whose entry has no digest yet is admitted by its name.
//
// This node's directory may be old, for example after a long downtime. So before it refuses a peer,
// it asks the members that it knows for theirs:
//
//     judge ── in the directory ─────────────────────────────► admitted
//        ├──── was there once: ids are never reused ─────────► not_found
//        └──── not there ── a member answered lately ────────► forbidden
//                       └── none did ────────────────────────► unavailable, until `ask` and `heard`
//
// Unknown peers cannot cause much work this way: members are asked at most once a second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "broker/directory_view.h"
#include "raft/types.h"

namespace cmq::cluster {

class Admission {
public:
    Admission(raft::NodeId self, broker::DirectoryView known)
        : self_(self), known_(std::move(known)) {}

    const broker::DirectoryView& directory() const { return known_; }
    /// Returns whether this changed the list of nodes. An older directory is ignored.
    bool learn(broker::DirectoryView directory);

    /// Checks that a peer is the member `node`. `key` is the digest of the key that it has proven
    /// to hold. errors  not_found: that node was removed, for certain; forbidden: it is not a
    /// member; unavailable: judge again once the members have been asked.
    Status judge(raft::NodeId node, std::string_view key, Steady now);

    /// When to ask the members for their directory; nothing: no need to.
    std::optional<Steady> next_question() const;
    /// Returns the members to ask now. Call `heard` once for each.
    std::vector<raft::NodeId> ask(Steady now);
    /// Call this when a member has answered, after `learn`, or has failed to. Returns whether it
    /// was the last one.
    bool heard(bool answered, Steady now);
    /// Whether this node hears a leader.
    void follow(bool has_leader);
    /// Whether unknown peers have been connecting for some time while no known member answers; or
    /// several of them, while those that answer hear no leader either. All other members may have
    /// been replaced while this node was away, which it cannot find out by itself.
    bool is_lost() const;

private:
    bool was_removed(broker::NodeId node) const;

    const raft::NodeId self_;
    broker::DirectoryView known_;
    bool wanted_ = false;  // an unknown peer waits for a verdict
    std::size_t unheard_ = 0;
    bool answered_ = false;  // has any member answered the present question?
    unsigned in_vain_ = 0;   // questions in a row that told nothing about the unknown peers
    bool has_leader_ = false;
    std::set<raft::NodeId> strangers_;  // unknown peers since a leader was heard; no more than two
    Steady next_question_;              // not before
    Steady certain_until_;              // until then unknown peers are refused without asking
};

}  // namespace cmq::cluster
