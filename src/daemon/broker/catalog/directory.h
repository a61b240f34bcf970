// broker/catalog/directory.h: the nodes of the cluster, as all replicas know them.
//
// It has the addresses and the zone of each node; not who votes, which the log's configuration
// says, nor who is up. The first node to announce its addresses founds the directory; each later
// one is admitted by a join token, which is valid once. Numbers and incarnations are never reused.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "broker/reply.h"
#include "broker/rows/flush.h"
#include "broker/timeline.h"

namespace cmq::broker {

/// Returns how the id of a join token begins if this client key asked for the token. The token is
/// signed, so the node that brings it cannot name another key.
std::string token_mark_of(std::string_view key_id);

/// The client key with which a following backup joined, as it was then. Since `outcome_format`.
struct JoiningKey {
    std::string id{}, name{}, series{};
    std::string fingerprint{};  // as in KeyRow
    Stamp created{};
};

class Directory {
public:
    explicit Directory(Flush& flush) : flush_(flush) {}

    bool is_founded() const { return head_.has_value(); }
    std::size_t size() const { return members_.size(); }
    bool holds(NodeId node) const { return members_.contains(node.value); }
    bool holds(const NodeEntry& entry) const;  // at these addresses, whatever its key and name
    std::vector<NodeEntry> nodes() const;      // by id
    std::uint64_t changes() const { return changes_; }

    void found(NodeEntry first);  // only once
    NodeId next_number() const;   // id of the next new node
    /// Returns the id of a node that replaces `node`, which must exist; nothing: its incarnations
    /// are used up.
    std::optional<NodeId> next_incarnation(NodeId node) const;
    /// `entry.node` comes from one of the two functions above.
    void add(NodeEntry entry, JoiningKey key = {});
    JoiningKey key_of(NodeId node) const;  // without an id if it is not known
    void skip_to(std::uint64_t number);    // no lower one is given out from now on
    void set(NodeEntry entry);             // the node must exist
    void drop(NodeId node);                // the node must exist

    /// What a token was used for.
    struct Use {
        std::string token;
        Stamp expires;    // in state time
        NodeId node;      // that it admitted; may be gone
        std::string key;  // of that node
    };
    const Use* use_of(std::string_view token) const;  // nothing: it was not used
    std::size_t tokens() const { return tokens_.size(); }
    void use(Use use);
    void forget_tokens(const Timeline& time, Stamp now);  // those that have expired

    Status load(const std::vector<Row>& rows);
    std::uint64_t hash(std::uint64_t seed) const;

private:
    struct Head final : Record {
        Head() : Record(Table::node, Key{}) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);
        std::uint64_t next_number = 0;
        std::uint64_t next_token = 1;
        friend void binary_fields(auto& visit, MaybeConst<Head> auto& v) {
            visit(v.next_number, v.next_token);
        }
    };
    struct Member final : Record {
        static constexpr FormatVersion with_key{2};
        explicit Member(Key key_) : Record(Table::node, key_) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);
        NodeEntry entry;
        JoiningKey joined_with;
        // The same in all members with this node number.
        std::uint64_t next_incarnation = 0;
        friend void binary_fields(auto& visit, MaybeConst<Member> auto& v) {
            visit(v.next_incarnation, v.entry.peer_address, v.entry.endpoint, v.entry.zone);
            visit.since(Member::with_key, v.entry.key);
            visit.since(tenant_format, v.entry.name);
            visit.since(outcome_format, v.joined_with);
        }
    };
    struct Token final : Record {
        explicit Token(Key key_) : Record(Table::node, key_) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);
        Use use;
        friend void binary_fields(auto& visit, MaybeConst<Token> auto& v) {
            visit(v.use.token, v.use.expires, v.use.node, v.use.key);
        }
    };

    Member& make(NodeEntry entry);
    bool load(const Row& row);

    Flush& flush_;
    std::optional<Head> head_;
    std::map<std::uint64_t, Member> members_;  // by node id
    std::map<std::uint64_t, Token> tokens_;    // those used, by the order of their use
    std::uint64_t changes_ = 0;                // since this process began
};

}  // namespace cmq::broker
