#include "cluster/join/admission.h"

#include <algorithm>
#include <utility>

#include "base/result.h"

namespace cmq::cluster {
namespace {

constexpr std::chrono::seconds question_pause{1};
constexpr unsigned lost_after = 10;  // questions without a result; restarting members answer sooner
/// A single unknown peer may be a former member that still runs; new members are more than one.
constexpr std::size_t several = 2;

bool contains(const broker::DirectoryView& directory, raft::NodeId node) {
    return std::ranges::find(directory.nodes, node, &broker::NodeEntry::node) !=
           directory.nodes.end();
}

}  // namespace

/// A new node gets the current directory when it joins. While it replays the log, its own state
/// lists older ones, with nodes that have left: these are ignored until this node is in them.
bool Admission::learn(broker::DirectoryView directory) {
    const bool is_founded = !directory.nodes.empty();
    const bool is_before_us = contains(known_, self_) && !contains(directory, self_);
    if (!is_founded || is_before_us) return false;
    known_.next_number = directory.next_number =
        std::max(known_.next_number, directory.next_number);
    if (directory.as_of < known_.as_of) return false;
    const bool is_news = directory.nodes != known_.nodes;
    known_ = std::move(directory);
    // A spare never hears a leader, which would clear them.
    std::erase_if(strangers_, [this](raft::NodeId node) { return contains(known_, node); });
    return is_news;
}

/// While an earlier incarnation is listed, `node` may be its successor, which is not known yet.
bool Admission::was_removed(broker::NodeId node) const {
    return broker::number_of(node) < known_.next_number &&
           std::ranges::none_of(known_.nodes, [node](const broker::NodeEntry& entry) {
               return broker::number_of(entry.node) == broker::number_of(node) &&
                      entry.node <= node;
           });
}

Status Admission::judge(raft::NodeId node, std::string_view key, Steady now) {
    const auto entry = std::ranges::find(known_.nodes, node, &broker::NodeEntry::node);
    const bool has_name = entry != known_.nodes.end();
    if (has_name && (entry->key.empty() || entry->key == key)) return {};
    if (was_removed(node)) return fail(Code::not_found, "it was removed from the cluster");
    if (now < certain_until_)
        return fail(Code::forbidden, has_name ? "it does not have the key of that node, and may be "
                                                "somebody else"
                                              : "not a member");
    wanted_ = true;
    if (!has_leader_ && strangers_.size() < several) strangers_.insert(node);
    return fail(Code::unavailable, "not a member, as far as this node knows");
}

std::optional<Steady> Admission::next_question() const {
    if (!wanted_ || unheard_ > 0) return std::nullopt;
    return next_question_;
}

std::vector<raft::NodeId> Admission::ask(Steady now) {
    CMQ_CHECK(unheard_ == 0);
    std::vector<raft::NodeId> others;
    for (const auto& entry : known_.nodes)
        if (entry.node != self_) others.push_back(entry.node);
    wanted_ = answered_ = false;
    unheard_ = others.size();
    next_question_ = now + question_pause;
    if (others.empty()) certain_until_ = next_question_;  // nobody else to ask
    return others;
}

void Admission::follow(bool has_leader) {
    has_leader_ = has_leader;
    if (!has_leader) return;
    strangers_.clear();
    in_vain_ = 0;
}

bool Admission::heard(bool answered, Steady now) {
    CMQ_CHECK(unheard_ > 0);
    answered_ |= answered;
    if (--unheard_ > 0) return false;
    if (answered_) certain_until_ = now + question_pause;
    const bool tells = has_leader_ || (answered_ && strangers_.size() < several);
    in_vain_ = tells ? 0 : in_vain_ + 1;
    return true;
}

bool Admission::is_lost() const { return in_vain_ >= lost_after; }

}  // namespace cmq::cluster
