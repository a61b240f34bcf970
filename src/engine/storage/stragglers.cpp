#include "engine/storage/stragglers.h"

#include <algorithm>
#include <bit>
#include <memory>
#include <string>

#include "base/log.h"
#include "broker/queue/block.h"
#include "broker/queue/stripes.h"
#include "engine/core/entry.h"

namespace cmq::engine {
namespace {

/// Messages that one search may find. Each takes 16 bytes until the files are written.
constexpr std::uint64_t living_max = 1'000'000;
/// New files that are sampled at one look: the background worker has more to do.
constexpr unsigned samples_max = 16;
constexpr unsigned rests_after_failure = 100;

raft::Index stripe_of(raft::Index index) { return {index.value - index.value % live_stripe}; }

using Living = std::vector<broker::BodyAt>;

auto bodies_at(const Living& living, raft::Index index) {
    return std::ranges::equal_range(living, index, {}, &broker::BodyAt::index);
}

/// Returns what is left of an entry if only its bodies in `living` are kept.
std::string leave(const raft::Entry& entry, const Living& living, broker::FormatVersion newest) {
    std::vector<std::uint32_t> slots;
    for (const auto& body : bodies_at(living, entry.index)) slots.push_back(body.slot);
    auto left = remainder_of(*entry.payload, slots, newest);
    if (left && left->size() < entry.payload->size()) return *std::move(left);
    if (!left)
        log::error("entry_kept_whole",
                   {{"entry", entry.index.value}, {"detail", left.error().message}});
    return *entry.payload;
}

class Search {
public:
    explicit Search(const std::vector<raft::Index>& stripes) : stripes_(stripes) {}

    Status take_block(const broker::Row& row) {
        broker::Block block(row.key);
        if (!block.decode(*row.value)) return fail(Code::corrupt, "a block that cannot be read");
        for (const auto& extent : block.extents) {
            auto bits = extent.bits() & ~block.gone;
            if (bits == 0) continue;
            counted_.add(extent.index, static_cast<std::uint32_t>(std::popcount(bits)));
            if (!std::ranges::binary_search(stripes_, stripe_of(extent.index))) continue;
            for (; bits != 0; bits &= bits - 1) {
                const auto offset = static_cast<std::uint32_t>(std::countr_zero(bits));
                living_.push_back({extent.index, extent.slot + offset - extent.offset});
            }
        }
        return {};
    }
    Status take_stripes(const broker::Row& row) { return known_.load(row); }

    Result<Living> found() && {
        if (counted_.hash(0) != known_.hash(0))
            return fail(Code::corrupt,
                        "the counts of live messages by log entry are not those of the blocks");
        const auto place = [](const broker::BodyAt& body) {
            return std::pair(body.index, body.slot);
        };
        std::ranges::sort(living_, {}, place);
        const auto again = std::ranges::unique(living_);  // a message may lie in several queues
        living_.erase(again.begin(), again.end());
        return std::move(living_);
    }

private:
    const std::vector<raft::Index>& stripes_;
    broker::Flush flush_;  // writes nothing
    broker::Stripes counted_{flush_}, known_{flush_};
    Living living_;
};

}  // namespace

std::map<std::uint64_t, Stragglers::File> Stragglers::files_in(const log::Archive& archive,
                                                               const Tidy& tidy) const {
    std::map<std::uint64_t, File> files;
    for (const auto group : {group_, log::bodies_of(group_)})
        archive.each_body_file(group, [&](std::uint64_t number, const log::Range& range) {
            auto& file = files[number];
            for (const auto& stripe : range.stripes) {
                if (stripe.first > range.last) break;
                if (file.bytes == 0) file.first = stripe.first;
                file.bytes += stripe.bytes;
                file.living += tidy.live.most(stripe.first);
            }
        });
    return files;
}

/// A file that was rewritten holds only what was live then, which tells the size of a message.
void Stragglers::learn(Known& known, const File& file) {
    if (known.rests > 0) --known.rests;
    const auto lived = std::exchange(known.lived, 0);
    if (lived == 0) return;
    if (file.bytes < known.bytes) {
        known.message_bytes = file.bytes / lived + 1;
    } else {
        known.rests = rests_after_failure;
    }
}

/// Estimates the size of a message from the first entry that has any.
std::uint64_t Stragglers::message_bytes(log::Archive& archive, const File& file) const {
    for (auto index = file.first; index.value < file.first.value + live_stripe; ++index.value) {
        const auto entry = archive.read(group_, index);
        if (!entry || entry->kind != raft::Kind::command) continue;
        const auto bodies = read_bodies(*entry->payload, broker::newest_format());
        if (bodies && !bodies->empty()) return entry->payload->size() / bodies->size();
    }
    return 1;
}

std::optional<FindLiving> Stragglers::look(log::Archive& archive, const Tidy& tidy) {
    if (!tidy.thins) return {};
    FindLiving wanted;
    std::uint64_t all = 0, gain = 0, living = 0;
    unsigned samples = 0;
    const auto files = files_in(archive, tidy);
    for (const auto& [number, file] : files) {
        all += file.bytes;
        if (file.living == 0) continue;  // it will be dropped
        auto& known = known_[number];
        learn(known, file);
        if (known.message_bytes == 0 && samples++ < samples_max)
            known.message_bytes = message_bytes(archive, file);
        if (known.message_bytes == 0 || known.rests > 0) continue;
        const auto needed = file.living * known.message_bytes;
        if (needed + needed / 2 >= file.bytes || living + file.living > living_max) continue;
        wanted.files.insert(number);
        living += file.living;
        gain += file.bytes - needed;
    }
    std::erase_if(known_, [&](const auto& entry) { return !files.contains(entry.first); });
    if (gain < std::max(worth_bytes_, all / 4)) return {};
    for (const auto number : wanted.files) {
        known_[number].lived = files.at(number).living;
        known_[number].bytes = files.at(number).bytes;
    }
    for (const auto group : {group_, log::bodies_of(group_)})
        archive.each_body_file(group, [&](std::uint64_t number, const log::Range& range) {
            if (!wanted.files.contains(number)) return;
            for (const auto& stripe : range.stripes)
                wanted.stripes.push_back(stripe_of(stripe.first));
        });
    std::ranges::sort(wanted.stripes);
    return wanted;
}

Result<FoundLiving> find_living(CheckpointWriter& checkpoint, FindLiving wanted,
                                broker::FormatVersion newest, const std::function<bool()>& stops) {
    Search search(wanted.stripes);
    CMQ_TRY(checkpoint.each(broker::Table::block, [&](const broker::Row& row) -> Status {
        if (stops()) return fail(Code::unavailable, "it stops");
        return search.take_block(row);
    }));
    CMQ_TRY(checkpoint.each(broker::Table::stripe,
                            [&](const broker::Row& row) { return search.take_stripes(row); }));
    const auto living = std::make_shared<const Living>(CMQ_TRY(std::move(search).found()));
    const auto lives = [living](raft::Index index) { return !bodies_at(*living, index).empty(); };
    const auto remainder = [living, newest](const raft::Entry& entry) {
        return leave(entry, *living, newest);
    };
    return FoundLiving{{std::move(wanted.files), lives, remainder}};
}

}  // namespace cmq::engine
