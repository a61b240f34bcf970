// cli/cluster/shard_table.h: the shards of a cluster, as `cluster status` and `top` print them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/scale_rows.h"
#include "cli/print.h"
#include "client/messages.h"

namespace cmq::cmd {

inline Record shard_record(const client::ClusterShard& shard) {
    const bool is_led = shard.leader != "0";
    const auto reported = [is_led](std::uint64_t figure) {
        return is_led ? Value{figure} : Value{};
    };
    return {{{{"shard", "SHARD"}, shard.id},
             {{"stage", "STAGE"}, shard.stage},
             {{"leader", "LEADER", 0, true}, is_led ? Value{shard.leader} : Value{}},
             {{"copies_in_sync", "IN SYNC"}, shard.copies_in_sync},
             {{"queues", "QUEUES"}, reported(shard.queues)},
             {{"messages", "MESSAGES"}, reported(shard.messages)},
             {{"bytes", "BYTES"}, reported(shard.stored_bytes)},
             {{"outbox_messages", "OUTBOX"}, reported(shard.outbox_messages)},
             {{"disk_percent", "DISK %"}, shard.disk_percent},
             {{"busy_percent", "BUSY %"}, reported(shard.busy_percent)},
             {{"split", "SPLIT"}, or_none(shard.split)},
             {{"parent", "PARENT", 0, true}, shard.parent == 0 ? Value{} : Value{shard.parent}},
             {{"epoch", "EPOCH", 0, true}, shard.epoch},
             {{"recovering", "RECOVERING", 0, true}, shard.is_recovering}}};
}

/// Returns a table with a row for each shard, except abandoned and removed shards.
inline Table shard_table(const std::vector<client::ClusterShard>& shards) {
    Table table{"shards", {}, {}};
    for (const auto& field : shard_record({}).fields) table.columns.push_back(field.first);
    for (const auto& shard : shards) {
        if (shard.stage == "abandoned" || shard.stage == "removed") continue;
        auto& row = table.rows.emplace_back();
        for (const auto& field : shard_record(shard).fields) row.push_back(field.second);
    }
    table.plain_columns = table.columns.size();
    return table;
}

inline Record scale_record(const broker::ScaleSettings& settings) {
    Record record;
    for (const auto& row : broker::scale_rows) {
        const auto number = settings.*row.value;
        const bool is_time = row.unit == broker::ScaleRow::Unit::seconds;
        record.fields.emplace_back(Column{row.key, std::string(row.option).substr(2)},
                                   is_time ? Value{std::chrono::seconds{number}} : Value{number});
    }
    return record;
}

}  // namespace cmq::cmd
