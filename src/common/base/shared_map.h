// base/shared_map.h: a copy-on-write hash trie of immutable items, found by their member `id`.
//
// Copies of a map share trie nodes. A change replaces only the nodes between the root and one
// bucket. So it is cheap to copy a map, to change an item, and to compare two versions: unchanged
// items are not visited. Each copy may belong to a different thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/hash.h"

namespace cmq {

template <class T>
class SharedMap {
public:
    using Item = std::shared_ptr<const T>;

    std::size_t size() const { return root_ ? root_->size : 0; }
    bool empty() const { return !root_; }

    /// Returns a pointer to item `id`, null if absent. The reference lasts until the map changes.
    const Item& find(std::string_view id) const {
        const auto* node = &or_empty(root_);
        auto path = xxh3(id, 0);
        for (int level = 0; level < levels; ++level, path /= fan_out)
            node = &or_empty(node->children[path % fan_out]);
        return item_in(*node, id);
    }

    /// Inserts an item, or replaces the item with the same id.
    void put(const Item& item) { root_ = with(root_, levels, xxh3(item->id, 0), item->id, item); }
    void put(T value) { put(std::make_shared<const T>(std::move(value))); }
    void erase(std::string_view id) { root_ = with(root_, levels, xxh3(id, 0), id, nullptr); }

    /// Calls `visit(before, after)` for each item that differs between this map and `newer`, with
    /// null for an absent item. Items are compared by pointer, so equal copies count as different.
    void compare(const SharedMap& newer, const auto& visit) const {
        compare_nodes(root_, newer.root_, visit);
    }

    /// Returns all items, ordered by id.
    std::vector<Item> items() const {
        std::vector<Item> all;
        all.reserve(size());
        compare(SharedMap(), [&all](const Item& item, const Item&) { all.push_back(item); });
        std::ranges::sort(all, [](const Item& a, const Item& b) { return a->id < b->id; });
        return all;
    }

private:
    static constexpr std::size_t fan_out = 8;
    static constexpr int levels = 4;  // the levels of inner nodes above the buckets

    struct Node;
    using Link = std::shared_ptr<const Node>;  // null: an empty subtree
    struct Node {
        std::array<Link, fan_out> children{};
        std::map<std::string_view, Item> bucket{};  // by id; each key views its item's `id`
        std::size_t size = 0;
    };

    static const Node& or_empty(const Link& link) {
        static const Node none;
        return link ? *link : none;
    }
    static const Item& item_in(const Node& node, std::string_view id) {
        static const Item none;
        const auto found = node.bucket.find(id);
        return found == node.bucket.end() ? none : found->second;
    }

    static Link with(const Link& link, int height, std::uint64_t path, std::string_view id,
                     const Item& item) {
        auto node = or_empty(link);
        if (height == 0) {
            node.bucket.erase(id);
            if (item) node.bucket.emplace(item->id, item);
            node.size = node.bucket.size();
        } else {
            auto& child = node.children[path % fan_out];
            node.size -= or_empty(child).size;
            child = with(child, height - 1, path / fan_out, id, item);
            node.size += or_empty(child).size;
        }
        return node.size == 0 ? nullptr : std::make_shared<const Node>(std::move(node));
    }

    static void compare_nodes(const Link& older, const Link& newer, const auto& visit) {
        if (older == newer) return;
        const auto &before = or_empty(older), &after = or_empty(newer);
        for (std::size_t at = 0; at < fan_out; ++at)
            compare_nodes(before.children[at], after.children[at], visit);
        for (const auto& [id, item] : before.bucket)
            if (const auto& other = item_in(after, id); other != item) visit(item, other);
        for (const auto& [id, item] : after.bucket)
            if (!before.bucket.contains(id)) visit(Item(), item);
    }

    Link root_;
};

}  // namespace cmq
