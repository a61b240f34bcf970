#include "broker/catalog/directory.h"

#include <algorithm>
#include <utility>

#include "api/limits.h"
#include "base/hash.h"
#include "base/result.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {
namespace {

// Kinds of rows in the table, by Key::major.
constexpr std::uint64_t head_part = 0, member_part = 1, token_part = 2;

}  // namespace

std::string token_mark_of(std::string_view key_id) {
    std::string mark;
    Encoder(mark).u64(xxh3(key_id));
    return mark;
}

void binary_fields(auto& visit, MaybeConst<JoiningKey> auto& v) {
    visit(v.id, v.name, v.series, v.fingerprint, v.created);
}

std::string Directory::Head::encoded() const { return encode_row(oldest_format, *this); }

bool Directory::Head::decode(std::string_view bytes) {
    return decode_row(bytes, oldest_format, *this) && next_number > 1;
}

std::string Directory::Member::encoded() const {
    auto version = entry.key.empty() ? oldest_format : with_key;
    if (!entry.name.empty()) version = tenant_format;
    if (!joined_with.id.empty()) version = outcome_format;
    return encode_row(version, *this);
}

bool Directory::Member::decode(std::string_view bytes) {
    entry.node = NodeId{key.minor};
    return decode_row(bytes, outcome_format, *this) && is_node_id(entry.node) &&
           next_incarnation > incarnation_of(entry.node);
}

std::string Directory::Token::encoded() const { return encode_row(oldest_format, *this); }

bool Directory::Token::decode(std::string_view bytes) {
    return decode_row(bytes, oldest_format, *this);
}

std::vector<NodeEntry> Directory::nodes() const {
    std::vector<NodeEntry> entries;
    entries.reserve(members_.size());
    for (const auto& [id, member] : members_) entries.push_back(member.entry);
    return entries;
}

bool Directory::holds(const NodeEntry& entry) const {
    const auto found = members_.find(entry.node.value);
    if (found == members_.end()) return false;
    auto known = found->second.entry;
    known.key = entry.key;
    known.name = entry.name;
    return known == entry;
}

void Directory::found(NodeEntry first) {
    CMQ_CHECK(!head_);
    head_.emplace();
    head_->next_number = number_of(first.node) + 1;
    flush_.add(*head_);
    make(std::move(first));
}

NodeId Directory::next_number() const { return node_id(head_->next_number, 1); }

std::optional<NodeId> Directory::next_incarnation(NodeId node) const {
    const auto next = members_.at(node.value).next_incarnation;
    if (next > incarnation_max) return std::nullopt;
    return node_id(number_of(node), next);
}

Directory::Member& Directory::make(NodeEntry entry) {
    const Key key{member_part, entry.node.value};
    auto& member = members_.try_emplace(key.minor, key).first->second;
    member.next_incarnation = incarnation_of(entry.node) + 1;
    member.entry = std::move(entry);
    flush_.add(member);
    ++changes_;
    return member;
}

JoiningKey Directory::key_of(NodeId node) const {
    const auto found = members_.find(node.value);
    return found == members_.end() ? JoiningKey{} : found->second.joined_with;
}

void Directory::add(NodeEntry entry, JoiningKey key) {
    const auto number = number_of(entry.node);
    if (number >= head_->next_number) {
        flush_.touch(*head_);
        head_->next_number = number + 1;
    }
    auto& added = make(std::move(entry));
    added.joined_with = std::move(key);
    const auto next = added.next_incarnation;
    for (auto& [id, member] : members_) {
        if (number_of(member.entry.node) != number || member.next_incarnation == next) continue;
        flush_.touch(member);
        member.next_incarnation = next;
    }
}

void Directory::skip_to(std::uint64_t number) {
    if (number <= head_->next_number) return;
    flush_.touch(*head_);
    head_->next_number = number;
    ++changes_;
}

void Directory::set(NodeEntry entry) {
    auto& member = members_.at(entry.node.value);
    if (entry.key.empty()) entry.key = member.entry.key;
    if (member.entry == entry) return;
    flush_.touch(member);
    member.entry = std::move(entry);
    ++changes_;
}

void Directory::drop(NodeId node) {
    const auto at = members_.find(node.value);
    flush_.forget(at->second);
    members_.erase(at);
    ++changes_;
}

const Directory::Use* Directory::use_of(std::string_view token) const {
    const auto found = std::ranges::find_if(
        tokens_, [token](const auto& used) { return used.second.use.token == token; });
    return found == tokens_.end() ? nullptr : &found->second.use;
}

void Directory::use(Use use) {
    flush_.touch(*head_);
    const Key key{token_part, head_->next_token++};
    auto& used = tokens_.try_emplace(key.minor, key).first->second;
    used.use = std::move(use);
    flush_.add(used);
}

/// Goes by age, not by the clock: a token counts once, even if clocks go back to before its end.
void Directory::forget_tokens(const Timeline& time, Stamp now) {
    constexpr std::chrono::seconds longest{token_lifetime.most};
    for (auto at = tokens_.begin(); at != tokens_.end();) {
        if (time.aged(at->second.use.expires - longest, longest) > now) {
            ++at;
            continue;
        }
        flush_.forget(at->second);
        at = tokens_.erase(at);
    }
}

bool Directory::load(const Row& row) {
    const auto key = row.key;
    if (key == Key{head_part, 0}) {
        head_.emplace();
        flush_.loaded(*head_);
        return head_->decode(*row.value);
    }
    if (!head_) return false;
    if (key.major == member_part) {
        auto& member = members_.try_emplace(key.minor, key).first->second;
        flush_.loaded(member);
        return member.decode(*row.value) && number_of(member.entry.node) < head_->next_number;
    }
    if (key.major != token_part || key.minor >= head_->next_token) return false;
    auto& used = tokens_.try_emplace(key.minor, key).first->second;
    flush_.loaded(used);
    return used.decode(*row.value);
}

/// `rows` are in key order, so the head comes first.
Status Directory::load(const std::vector<Row>& rows) {
    for (const auto& row : rows)
        if (!load(row))
            return fail(Code::corrupt, "node row (" + std::to_string(row.key.major) + ", " +
                                           std::to_string(row.key.minor) +
                                           ") is not what was written");
    ++changes_;
    return {};
}

std::uint64_t Directory::hash(std::uint64_t seed) const {
    if (!head_) return seed;
    seed = xxh3(head_->encoded(), seed);
    for (const auto& [id, member] : members_) seed = xxh3(member.encoded(), seed + id);
    for (const auto& [number, used] : tokens_) seed = xxh3(used.encoded(), seed + number);
    return seed;
}

}  // namespace cmq::broker
