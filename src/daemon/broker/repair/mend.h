// broker/repair/mend.h: rebuilds a consistent state from the rows that can be read, and from the
// log.
//
// Where rows repeat counts, positions or bits, the intact ones are used. The messages of a lost
// block are found in the log, but not which of them were deleted, so all are delivered again. Only
// a message whose body cannot be read is given up. Replicas would each repair differently: this is
// only for a broker that is alone.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/command.h"
#include "broker/rows/row_map.h"

namespace cmq::broker {

/// Bodies that one command put into the log.
struct LoggedSend {
    Namespace space;
    std::string queue;  // of a publish: the topic, and its space
    LogIndex index;
    std::uint32_t slot = 0;  // of the first
    std::uint32_t count = 0;
    Stamp born;
    bool follows = false;  // no entry is missing between this one and the one before it
    bool over = false;     // its queue was deleted or purged since
    std::string group{};
    std::string routing_key{};
    std::vector<std::string> tags{};
    bool has_envelope = false;  // as in Publish
    /// Commands since the send before this one may have used ids that the log does not show.
    bool may_skip_ids = false;
    std::uint8_t priority = 0;
    std::vector<std::uint32_t> sizes{};  // of each body, as stored_size counts it
    bool is_delivery = false;            // from an outbox: clients know its messages by other ids
    // Of an EditMessage, which may have been refused:
    std::optional<Selected> edited{};
    BodyAt replaced{};

    bool is_publish() const { return kind_of(space) == Kind::topic; }
};

/// What is known beside the rows.
struct Evidence {
    std::function<bool(LogIndex)> has_body;
    /// All sends of the log up to the entry that the rows reflect, in log order. Needed when rows
    /// are missing.
    std::vector<LoggedSend> sends;
    /// True: all block rows around this key are left, so a missing one never existed.
    std::function<bool(Key)> knows_block = [](Key) { return true; };
    bool lost_commands = false;  // ids and lease numbers may be in use that no row shows
    Stamp now;                   // by the wall clock, to get past those
    // Where the state's own row cannot be read.
    LogIndex applied;
    FormatVersion format = oldest_format;
    std::string secret;
};

/// Messages of one queue.
struct GivenUp {
    std::string queue;
    std::vector<MessageId> messages;  // rising
};

struct Mended {
    std::vector<GivenUp> given_up;
    std::uint64_t again = 0;             // messages that come again if they were deleted before
    std::vector<std::string> forgotten;  // "the settings of queue orders"
};

/// Returns an item for Mended::forgotten.
std::string lost_edit(std::string_view queue, MessageId id);

/// errors  corrupt: the rows about shards are damaged; or the rows still contradict each other,
///         which is a mistake of this program.
Result<Mended> mend(std::uint64_t group, RowMap& rows, const Evidence& evidence,
                    const Options& options);

}  // namespace cmq::broker
