// broker/tenants/row_table.h: a map with integer keys, whose entries are saved in checkpoints.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "base/hash.h"
#include "broker/rows/flush.h"
#include "broker/tenant_fields.h"

namespace cmq::broker {

/// A map from integers to values. A checkpoint (the broker's state on disk) stores each entry as
/// one database row. `Value` needs a list of its fields (base/fields.h).
template <class Value, FormatVersion since = tenant_format>
class RowTable {
public:
    struct Item final : Record {
        Item(Table its_table, Key its_key) : Record(its_table, its_key) {}
        std::string encoded() const override { return encode_fields(since, value); }
        Value value{};
    };

    RowTable(Flush& flush, Table table, std::uint64_t section)
        : flush_(flush), table_(table), section_(section) {}

    const Value* find(std::uint64_t number) const {
        const auto found = items_.find(number);
        return found == items_.end() ? nullptr : &found->second.value;
    }
    const std::map<std::uint64_t, Item>& all() const { return items_; }
    /// Returns a number above all that are in use.
    std::uint64_t next_number() const { return items_.empty() ? 1 : items_.rbegin()->first + 1; }

    /// Finds or adds a value, and marks it dirty. Do not keep the reference across a checkpoint.
    Value& edit(std::uint64_t number) {
        const auto [at, is_new] = items_.try_emplace(number, table_, Key{section_, number});
        is_new ? flush_.add(at->second) : flush_.touch(at->second);
        return at->second.value;
    }
    void erase(std::uint64_t number) {
        const auto found = items_.find(number);
        if (found == items_.end()) return;
        flush_.forget(found->second);
        items_.erase(found);
    }
    void clear() {
        while (!items_.empty()) erase(items_.begin()->first);
    }

    /// Loads a checkpoint row. Returns false, and changes nothing, if the row is damaged or belongs
    /// to another table or section.
    bool load(const Row& row) {
        if (row.table != table_ || row.key.major != section_ || !row.value) return false;
        FormatVersion version{};
        Value value{};
        if (!decode_fields(*row.value, version, value) || version != since) return false;
        auto& item = items_.try_emplace(row.key.minor, table_, row.key).first->second;
        item.value = std::move(value);
        flush_.loaded(item);
        return true;
    }
    std::uint64_t hash(std::uint64_t seed) const {
        for (const auto& [number, item] : items_) seed = xxh3(item.encoded(), seed + number);
        return seed;
    }

private:
    Flush& flush_;
    const Table table_;
    const std::uint64_t section_;
    std::map<std::uint64_t, Item> items_;
};

}  // namespace cmq::broker
