// broker/queue/dedup.h: sends of the last five minutes that carried a dedupId.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/reply.h"
#include "broker/rows/flush.h"
#include "broker/timeline.h"

namespace cmq::broker {

class Dedup {
public:
    explicit Dedup(const Timeline& time) : time_(time) {}

    struct Earlier {
        Sent sent;                             // the answer that it got
        std::optional<std::uint64_t> content;  // a digest; nothing: from before version 2

        /// Whether the id is a Send::link_id, which stands for no message.
        bool is_link() const { return sent.count == 0; }
    };
    /// The send with this id, less than dedup_seconds before `now`.
    std::optional<Earlier> find(std::string_view id, Stamp now) const;
    /// `number` rises within the queue and is never used twice.
    void remember(Flush& flush, QueueId queue, std::uint64_t number, std::string_view id,
                  Earlier earlier, Stamp now);
    /// Sends with lower numbers are no longer found; expire_one drops them one by one.
    void forget_before(std::uint64_t number) { first_ = number; }
    void forget_link(Flush& flush, std::string_view id);  // Other ids stay.
    /// `message` was rolled back. Forgets its send once all of its messages were.
    void withdraw(Flush& flush, std::uint64_t message);
    /// Drops the oldest entry if it has expired or was forgotten. Returns whether it did.
    bool expire_one(Flush& flush, Stamp now);
    void drop_one(Flush& flush);  // there must be one
    bool empty() const { return by_number_.empty(); }
    std::optional<Stamp> due() const;

    bool load(Flush& flush, const Row& row);
    std::uint64_t hash(std::uint64_t seed) const;

private:
    struct Entry;
    using ById = std::map<std::string_view, Entry*>;  // a growing hash table would block everybody
    struct Entry final : Record {
        explicit Entry(Key key_) : Record(Table::dedup, key_) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);
        std::string id;
        Earlier earlier;
        Stamp born;
        ById::iterator place;         // the end: a later send has the same id
        std::uint32_t withdrawn = 0;  // bit n: message n of the send was rolled back
    };
    void link(Entry& entry);
    void drop(Flush& flush, std::map<std::uint64_t, Entry>::iterator at);
    Stamp end_of(const Entry& entry) const;

    const Timeline& time_;
    std::uint64_t first_ = 0;                   // entries with lower numbers are forgotten
    std::map<std::uint64_t, Entry> by_number_;  // so also by age
    ById by_id_;
};

}  // namespace cmq::broker
