#include "broker/repair/audit.h"

#include <algorithm>
#include <bit>

#include "broker/apply/core.h"
#include "broker/repair/salvage_tenants.h"

namespace cmq::broker {
namespace {

tl::unexpected<Error> corrupt(const std::string& what) { return fail(Code::corrupt, what); }

std::string name_of(const Queue& queue) { return "queue " + queue.name; }

std::string name_of(const Block& block) {
    return "block " + std::to_string(block.key.major) + "/" + std::to_string(block.key.minor);
}

class Auditor {
public:
    Auditor(Core& core, const std::function<bool(LogIndex)>& has_body)
        : core_(core), has_body_(has_body) {}

    Result<Audit> run() {
        for (const auto& [id, queue] : core_.queues) CMQ_TRY(check(queue));
        if (live_.hash(0) != core_.store.stripes.hash(0))
            return corrupt("the counts of live messages by log entry are not those of the blocks");
        found_.applied = core_.applied;
        return found_;
    }

private:
    Status check(const Queue& queue) {
        firsts_.clear();
        if (!queue.ended && !queue.is_foreign && kind_of(queue.space) == Kind::queue)
            ++found_.queues;
        for (const auto& [number, chunk] : queue.chunks) CMQ_TRY(check(queue, chunk));
        for (const auto& [sequence, held] : queue.held.by_sequence())
            if (sequence >= queue.floors.retention) CMQ_TRY(check(queue, held));
        if (queue.ledger && queue.ledger->balance() != queue.tally.undeleted)
            return corrupt(name_of(queue) + ": its ledger does not account for its messages");
        if (queue.groups && queue.swept.regroup_from == Group::none) return check_groups(queue);
        return {};
    }

    /// Notes Group::first of the chains that have undeleted messages in `block`.
    void note_firsts(const Queue& queue, const Block& block, Bits deleted) {
        for (const auto& member : block.members.all()) {
            const auto sequence = block.base() + member.offset;
            if ((deleted & block.bit(sequence)) != 0) continue;
            const auto chain = chain_of(queue.attributes, member.grouping());
            auto& first = firsts_.try_emplace(chain, Group::none).first->second;
            if (!is_ranked(queue.attributes) || !queue.held.by_sequence().contains(sequence))
                first = std::min(first, sequence);
        }
    }

    /// Each group begins with its first undeleted message, or with an expired one not swept yet.
    Status check_groups(const Queue& queue) {
        for (const auto& [digest, group] : queue.groups->all()) {
            const auto found = firsts_.find(digest);
            const auto first = found == firsts_.end() ? Group::none : found->second;
            if (group.first == first || group.first < queue.floors.retention) continue;
            return corrupt(name_of(queue) + ": a group begins with message " +
                           std::to_string(group.first) + ", not " + std::to_string(first));
        }
        for (const auto& [digest, first] : firsts_)
            if (!queue.groups->has(digest))
                return corrupt(name_of(queue) + ": a message has no group");
        return {};
    }

    Status check(const Queue& queue, const Chunk& chunk) {
        Tally counted;
        Chunk summary(chunk.key);
        summary.deletions = chunk.deletions;
        for (auto number = chunk.next(0); number; number = chunk.next(*number + 1)) {
            const auto block = CMQ_TRY(read(queue, *number));
            ++found_.blocks;
            CMQ_TRY(check_extents(queue, *block));
            CMQ_TRY(check_cursor(queue, *block));
            const auto masks = block->masks(queue.rewinds, queue.floors);
            if (queue.groups) note_firsts(queue, *block, masks.done | masks.gone);
            summarize(*block, summary);
            if (queue.dates_deletions()) summary.deletions.include(block->deletions(masks.done));
            counted.done += ones(masks.done);
            counted.undeleted += ones(existing(queue, *block) & ~(masks.done | masks.gone));
        }
        if (summary.deletions != chunk.deletions || summary.added != chunk.added ||
            summary.added_blocks != chunk.added_blocks)
            return corrupt(name_of(queue) + ": the deletions from message " +
                           std::to_string(chunk.base()) + " on are not those of its blocks");
        if (summary.bytes != chunk.bytes)
            return corrupt(name_of(queue) + ": its blocks from message " +
                           std::to_string(chunk.base()) + " on hold " +
                           std::to_string(summary.bytes) + " bytes, not " +
                           std::to_string(chunk.bytes));
        found_.messages += counted.undeleted + counted.done;
        if (counted.undeleted == chunk.tally.undeleted && counted.done == chunk.tally.done)
            return {};
        return corrupt(
            name_of(queue) + ": its blocks from message " + std::to_string(chunk.base()) +
            " on hold " + std::to_string(counted.undeleted) + " messages and " +
            std::to_string(counted.done) + " deleted ones, not " +
            std::to_string(chunk.tally.undeleted) + " and " + std::to_string(chunk.tally.done));
    }

    /// Every message that is not gone has a position in the log, and its body is there.
    Status check_extents(const Queue& queue, const Block& block) {
        const auto alive = existing(queue, block) & ~block.gone;
        Bits placed = 0;
        for (const auto& extent : block.extents) {
            if ((placed & extent.bits()) != 0)
                return corrupt(name_of(block) + " holds a message twice");
            placed |= extent.bits();
            const auto living = ones(extent.bits() & alive);
            if (living == 0) continue;
            live_.add(extent.index, static_cast<std::uint32_t>(living));
            if (!has_body_(extent.index))
                return corrupt(name_of(block) + ": the log does not have entry " +
                               std::to_string(extent.index.value) + ", to which it points");
        }
        if ((alive & ~placed) == 0) return {};
        return corrupt(name_of(block) + " does not say where all of its messages lie");
    }

    /// An undeleted message before the cursor must be held: else nobody would ever receive it.
    Status check_cursor(const Queue& queue, const Block& block) const {
        const auto masks = block.masks(queue.rewinds, queue.floors);
        auto passed = block.below(queue.cursor) & ~(masks.done | masks.gone);
        for (; passed != 0; passed &= passed - 1) {
            const auto sequence =
                block.base() + static_cast<std::uint64_t>(std::countr_zero(passed));
            if (!queue.held.by_sequence().contains(sequence))
                return corrupt(name_of(queue) + ": message " + std::to_string(sequence) +
                               " was passed by, and nobody holds it");
        }
        return {};
    }

    Status check(const Queue& queue, const Held& held) {
        const auto sequence = held.sequence();
        const auto number = sequence / block_messages;
        const auto chunk = queue.chunks.find(sequence / chunk_messages);
        const auto bad = [&](const char* what) {
            return corrupt(name_of(queue) + ": held message " + std::to_string(sequence) + ' ' +
                           what);
        };
        if (chunk == queue.chunks.end() || !chunk->second.has(number)) return bad("has no block");
        const auto block = CMQ_TRY(read(queue, number));
        const auto masks = block->masks(queue.rewinds, queue.floors);
        if (sequence >= queue.next || ((masks.done | masks.gone) & block->bit(sequence)) != 0)
            return bad("is over");
        if (block->stored(sequence) != held.stored) return bad("lies elsewhere");
        return {};
    }

    /// Keeps the block that was read last, as neighbouring held messages are checked in turn.
    Result<const Block*> read(const Queue& queue, std::uint64_t number) {
        const Key key{queue.id().value, number};
        if (latest_ && latest_->key == key) return &*latest_;
        const auto bytes = core_.rows.read(Table::block, key);
        latest_.emplace(key);
        if (!bytes) return corrupt(name_of(*latest_) + " is missing");
        if (!latest_->decode(*bytes))
            return corrupt(name_of(*latest_) + " is not what was written");
        return &*latest_;
    }

    static Bits existing(const Queue& queue, const Block& block) { return block.below(queue.next); }

    Core& core_;
    const std::function<bool(LogIndex)>& has_body_;
    Flush flush_;  // of live_, and never written
    Stripes live_{flush_};
    std::optional<Block> latest_;
    std::map<std::uint64_t, std::uint64_t> firsts_;  // of each group: its first undeleted message
    Audit found_;
};

}  // namespace

Result<Audit> audit(std::uint64_t group, Rows& rows, const Options& options,
                    const std::function<bool(LogIndex)>& has_body) {
    Core core(group, rows, options);
    CMQ_TRY(core.load());
    if (core.next_queue != core.shards.in_own_range(core.next_queue))
        return corrupt("the row that says which shard this is, is missing");
    CMQ_TRY(audit_tenants(core.tenants));
    return Auditor(core, has_body).run();
}

}  // namespace cmq::broker
