#include "cmd/admin/remaining_access.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/text.h"
#include "cli/cluster/cluster_view.h"
#include "cli/print.h"
#include "client/client.h"
#include "diagnosis/diagnosis.h"

namespace cmq::cmd {
namespace {

/// Formats before 17 do not record rotations, so the settings are the only evidence.
bool may_share_rotation(const broker::KeyDefinition& one, const broker::KeyDefinition& other) {
    const auto is_guess = [](const auto& key) { return key.origin.empty() && key.is_rotated(); };
    return (is_guess(one) || is_guess(other)) && other.parent.empty() && one.space == other.space &&
           one.rights == other.rights && one.description == other.description;
}

/// Adds the continuous backups that joined with a key of the same series of rotations. With
/// `only_revoked`, that key must be of no more use for joining. Returns whether there are any,
/// including those that the broker is about to remove.
Result<bool> add_backups(client::Client& client, const broker::KeyDefinition& key,
                         bool only_revoked, std::vector<RemainingAccess::Item>& items) {
    const bool is_operator = key.rights.role == broker::Role::cluster_operator;
    if (!is_operator) {  // The broker would log and count a refusal. The owner key has no row.
        const auto caller = client.tenants().key();
        if (caller && caller->key.rights.role != broker::Role::cluster_operator) return false;
    }
    const auto cluster = CMQ_TRY(client.admin().cluster());
    bool has_any = false;
    for (const auto& node : cluster.nodes) {
        const auto& used = node.backup_key;
        const bool is_its = used.id.empty() ? is_operator : used.series == key.series();
        if (!broker::is_following_node(node) || !is_its || (only_revoked && used.revoked.empty()))
            continue;
        has_any = true;
        if (!used.revoked.empty()) continue;
        items.push_back({diagnosis::backup_title(node_view(node)) +
                             (used.id.empty() ? " may have joined with it, and" : "") +
                             " goes on copying all messages, keys and cluster secrets",
                         "cmq cluster remove " + node.id});
    }
    return has_any;
}

class AccessSearch {
public:
    AccessSearch(client::Client& client, broker::KeyView revoked, RemainingAccess& found)
        : client_(client),
          revoked_(std::move(revoked)),
          items_(found.items),
          editors_(found.key_editors) {}

    /// `is_pending`: the key still works, but is about to be disabled or deleted.
    Status run(bool is_pending) {
        const auto& key = revoked_.key;
        const bool is_operator = key.rights.role == broker::Role::cluster_operator;
        const auto space = is_operator ? std::nullopt : std::optional(revoked_.namespace_name);
        keys_ = CMQ_TRY(client_.tenants().keys(space)).keys;
        for (auto& view : keys_)
            if (is_pending && (view.key.id == key.id || view.key.parent == key.id))
                view.key.enabled = false;
        const bool is_only_narrowed = std::ranges::any_of(keys_, [&](const auto& view) {
            return view.key.id == key.id && view.key.enabled && !view.key.expires;
        });
        add_rotated_keys(is_only_narrowed);
        const bool has_followers = CMQ_TRY(add_backups(client_, key, is_only_narrowed, items_));
        if (is_operator || is_only_narrowed)  // A removed backup has got the secrets until then.
            for (const auto end : CMQ_TRY(times_of("EndBackup", '=' + key.series() + " key=")))
                token_ = end;
        if (is_only_narrowed) return add_secrets(has_followers);
        CMQ_TRY(add_deleted_ids());
        CMQ_TRY(read_audit_logs());
        for (const auto& view : keys_)
            if (view.key.parent.empty() && !ids_.contains(view.key.id) &&
                (created_.contains(view.key.id) || created_.contains(view.key.series())))
                add_key(view, "was created with it");
        return add_secrets(has_followers);
    }

private:
    bool works(const broker::KeyDefinition& key) const {
        const auto now = client_.broker_time() + std::chrono::seconds{1};  // It is rounded down.
        return key.enabled && !(key.expires && *key.expires < now);
    }

    void add_key(const broker::KeyView& view, const std::string& relation) {
        const auto& key = view.key;
        if (!works(key)) return;
        const bool is_own = key.id == revoked_.key.id || key.parent == revoked_.key.id;
        items_.push_back({"key " + key.id + (key.name.empty() ? "" : " (" + key.name + ')') + ' ' +
                              relation + (relation.empty() ? "works" : ", and works") +
                              (key.expires ? " until " + to_rfc3339(*key.expires) : ""),
                          "cmq key disable " + shell_word(key.id) + " --namespace " +
                              shell_word(view.namespace_name),
                          is_own && revoked_.key.expires.has_value()});
    }

    void add_rotated_keys(bool only_wider) {
        const auto& key = revoked_.key;
        for (const auto& view : keys_) {
            const auto& other = view.key;
            const bool is_known = other.series() == key.series();
            if (is_known) ids_.insert(other.id);
            if (!is_known && !may_share_rotation(key, other)) continue;
            if (only_wider && key.rights.covers(other.rights)) continue;
            const bool is_earlier = other.successor == key.id || other.id == key.origin ||
                                    (other.id != key.successor && view.created < revoked_.created);
            add_key(view, other.id == key.id ? ""
                          : !is_known        ? "may stem from the same rotation"
                          : is_earlier       ? "is an earlier key of its rotation"
                                             : "is a later key of its rotation");
            for (const auto& child : keys_)
                if (child.key.parent == other.id)
                    add_key(child, "is a temporary key of " + other.id);
        }
    }

    Status add_deleted_ids() {
        std::set<std::string> seen;
        for (auto id = revoked_.key.origin; !id.empty() && seen.insert(id).second;)
            id = CMQ_TRY(client_.tenants().key_history(id)).key.successor;
        ids_.merge(seen);
        return {};
    }

    /// A created key that works is listed, and its own revocation lists what it has created. Any
    /// other is searched here.
    Status read_audit_logs() {
        std::set<std::string> seen = ids_;
        for (const auto& view : keys_)
            if (works(view.key)) seen.insert(view.key.id);
        for (const auto& id : ids_) CMQ_TRY(read_audit_log(id));
        while (!makers_.empty()) {
            const auto id = makers_.extract(makers_.begin()).value();
            if (seen.insert(id).second) CMQ_TRY(read_audit_log(id));
        }
        return {};
    }

    Status read_audit_log(const std::string& id) {
        broker::ListAudit query{.key = id, .limit = broker::audit_page.most};
        do {
            const auto page = CMQ_TRY(client_.tenants().audit(query));
            for (const auto& record : page.records) {
                const auto& detail = record.detail;
                if (record.action == "CreateKey") created_.insert(record.target);
                if (record.action == "SetKey" && !ids_.contains(record.target)) editors_.insert(id);
                if (record.action == "CreateJoinToken") token_ = std::max(token_, record.at);
                if (record.action == "CreateKey" && detail.starts_with("role=") &&
                    detail.find(" parentKeyId=") == std::string::npos)
                    makers_.insert(record.target);
                if (record.action != "RotateKey") continue;
                const auto from = detail.find('=') + 1;
                const auto successor = detail.substr(from, detail.rfind(' ') - from);  // newKeyId
                created_.insert(successor);
                makers_.insert(successor);
            }
            query.before = page.next;
        } while (query.before);
        return {};
    }

    /// Returns the times of the audit records of `action` whose detail contains `part`.
    Result<std::set<Stamp>> times_of(const std::string& action, const std::string& part = "") {
        std::set<Stamp> times;
        broker::ListAudit query{.action = action};
        do {
            const auto page = CMQ_TRY(client_.tenants().audit(query));
            for (const auto& record : page.records)
                if (record.detail.find(part) != std::string::npos) times.insert(record.at);
            query.before = page.next;
        } while (query.before);
        return times;
    }

    /// Whoever has used a join token, or made a backup, has the cluster secrets. A continuous
    /// backup also has those of later rotations, and keeps them when it is removed.
    Status add_secrets(bool has_followers) {
        if (token_ == Stamp{} && !has_followers) return {};
        const auto starts = CMQ_TRY(times_of("StartSecretsRotation"));
        const auto finishes = CMQ_TRY(times_of("FinishSecretsRotation"));
        // A start during a rotation makes no new secrets.
        const auto is_rotating_at = [&](Stamp time) {
            const auto later = starts.lower_bound(time);
            if (later == starts.begin()) return false;
            const auto finish = finishes.lower_bound(*std::prev(later));
            return finish == finishes.end() || *finish >= time;
        };
        const auto replaces = [&](Stamp at) { return at >= token_ && !is_rotating_at(at); };
        if (!has_followers && std::ranges::any_of(starts, replaces)) return {};
        const auto holders =
            has_followers
                ? std::string("its continuous backups, even once removed,")
                : "its join tokens and backups, the latest of " + to_rfc3339(token_) + ',';
        const bool is_rotating = is_rotating_at(Stamp::max());
        items_.push_back(
            {holders +
                 " give access to the cluster secrets, and to all keys until you "
                 "replace them" +
                 (is_rotating ? "; clients first need the CA of the unfinished rotation" : ""),
             std::string(is_rotating ? "cmq cluster rotate finish && " : "") +
                 "cmq cluster rotate start"});
        return {};
    }

    client::Client& client_;
    const broker::KeyView revoked_;
    std::vector<RemainingAccess::Item>& items_;
    std::set<std::string>& editors_;
    std::vector<broker::KeyView> keys_;
    std::set<std::string> ids_{revoked_.key.id};  // of all keys of its rotations
    std::set<std::string> created_;               // ids of the keys that those created
    std::set<std::string> makers_;                // those of them that may have created more
    Stamp token_{};                               // when those last created a join token
};

/// Without `revoked`, searches for the caller's key.
RemainingAccess search_access(client::Options connection, const broker::KeyView* revoked) {
    connection.patience = {};      // A revocation waits neither for a rate nor for a shard.
    connection.signer.space = {};  // Access may extend beyond the namespace that we act in.
    RemainingAccess found;
    found.search = [&]() -> Status {
        auto client = CMQ_TRY(client::Client::open(std::move(connection)));
        auto view = revoked ? *revoked : CMQ_TRY(client.tenants().key());
        if (!view.key.parent.empty()) return {};  // A temporary key passes on no access.
        return AccessSearch(client, std::move(view), found).run(revoked == nullptr);
    }();
    return found;
}

/// A link in another namespace than the key's is named NAMESPACE/NAME.
RemainingAccess::Item link_access(const broker::LinkView& link, const std::string& key_space) {
    const auto slash = link.from.find('/');
    const bool is_elsewhere = slash != std::string::npos;
    const auto name = shell_word(is_elsewhere ? link.from.substr(slash + 1) : link.from);
    const auto command = link.kind == "subscription" ? "cmq subscription delete " + name
                         : link.kind == "schedule"   ? "cmq schedule remove " + name
                                                   : "cmq queue set " + name + " --dead-letter ''";
    return {link.kind + ' ' + link.from + (link.to.empty() ? "" : " to " + link.to),
            command + " --namespace " +
                shell_word(is_elsewhere ? link.from.substr(0, slash) : key_space)};
}

}  // namespace

std::optional<RemainingAccess> access_after_own_revocation(const client::Options& connection,
                                                           const std::string& id) {
    if (id != connection.signer.secret_id) return std::nullopt;
    return search_access(connection, nullptr);
}

void report_backups_of_rotated_key(client::Options connection, const broker::KeyView& successor,
                                   std::ostream& err) {
    if (successor.key.rights.role != broker::Role::cluster_operator) return;
    connection.patience = {};
    RemainingAccess found;
    auto client = client::Client::open(connection);
    const auto added = client ? add_backups(*client, successor.key, false, found.items)
                              : Result<bool>(tl::unexpected(client.error()));
    if (!added) found.search = tl::unexpected(added.error());
    report_remaining_access(connection, {successor}, err, std::move(found));
}

void report_remaining_access(const client::Options& connection, const broker::KeyChanged& changed,
                             std::ostream& err, std::optional<RemainingAccess> found) {
    if (!found) found = search_access(connection, &changed.view);
    for (const auto& link : changed.links)
        found->items.push_back(link_access(link, changed.view.namespace_name));
    if (std::ranges::all_of(found->items, &RemainingAccess::Item::expires_with_key))
        found->items.clear();
    const auto key = "the key " + printable(changed.view.key.id);
    if (!found->items.empty())
        err << "cmq: warning: this access of " << key << " remains; each command ends one item:\n";
    for (const auto& item : found->items)
        err << "  " << printable(item.what) << "\n    " << printable(item.command) << '\n';
    for (const auto& id : found->key_editors)
        err << "cmq: warning: keys that the holder of " << key
            << " has widened or enabled again are not listed; see: cmq audit --action SetKey --key "
            << printable(shell_word(id)) << '\n';
    for (const auto shard : changed.unlisted_shards)
        err << "cmq: warning: shard " << shard.value << " did not list what was set up there with "
            << key << '\n';
    if (!found->search)
        err << "cmq: warning: more access of " << key
            << " may remain; see cmq key list and cmq audit. The search failed: "
            << printable(found->search.error().message) << '\n';
}

}  // namespace cmq::cmd
