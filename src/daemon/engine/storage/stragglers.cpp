#include "engine/storage/stragglers.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "api/quotas.h"
#include "base/log.h"
#include "broker/codec.h"
#include "broker/queue/block.h"
#include "broker/queue/stripes.h"
#include "engine/core/entry.h"

namespace cmq::engine {
namespace {

/// Messages that one search may find. Each takes 16 bytes until the files are written.
constexpr std::uint64_t living_max = 1'000'000;
/// New files that are sampled at one look: the background worker has more to do.
constexpr unsigned samples_max = 16;
/// A file is rewritten if less of it is live. The first keeps old files within 1.25 times that.
constexpr std::uint64_t usual_live_percent = 80, tight_live_percent = 90;
/// Segments' worth that is copied after one search. Newer files wait meanwhile.
constexpr std::uint64_t copied_segments_max = 16;
/// A file that would be empty within this time is left alone.
constexpr std::chrono::duration<double> dying_time{120};
/// A search reads the blocks of all messages. So those without a likely gain are this far apart,
/// and a second more for each so many messages.
constexpr std::chrono::seconds search_pause{5};
constexpr std::uint64_t messages_a_pause_second = 100'000;

raft::Index stripe_of(raft::Index index) { return {index.value - index.value % live_stripe}; }

struct LiveBody {
    raft::Index index{};
    std::uint32_t slot = 0;
    std::uint32_t bytes = 0;  // 0: not known
};
using Living = std::vector<LiveBody>;

auto bodies_at(const Living& living, raft::Index index) {
    return std::ranges::equal_range(living, index, {}, &LiveBody::index);
}

LiveSize size_between(const Living& living, raft::Index first, raft::Index last) {
    LiveSize size;
    for (auto body = std::ranges::lower_bound(living, first, {}, &LiveBody::index);
         body != living.end() && body->index <= last; ++body) {
        size.bytes += body->bytes;
        ++(body->bytes > 0 ? size.sized : size.unsized);
    }
    return size;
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
                const auto bytes = offset < block.sizes.size() ? block.sizes[offset] : 0;
                living_.push_back({extent.index, extent.slot + offset - extent.offset, bytes});
            }
        }
        return {};
    }
    Status take_stripes(const broker::Row& row) { return known_.load(row); }

    Result<Living> found() && {
        if (counted_.hash(0) != known_.hash(0))
            return fail(Code::corrupt,
                        "the counts of live messages by log entry are not those of the blocks");
        const auto place = [](const LiveBody& body) { return std::pair(body.index, body.slot); };
        std::ranges::sort(living_, {}, place);
        // A message may lie in several queues.
        const auto again = std::ranges::unique(living_, {}, place);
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

std::uint64_t Stragglers::File::estimate() const {
    if (measured_count == 0)
        return count * static_cast<std::uint64_t>(sample.value_or(Sample{}).message_bytes);
    return static_cast<std::uint64_t>(
        static_cast<double>(measured_bytes) *
        (static_cast<double>(count) / static_cast<double>(measured_count)));
}

void Stragglers::each_stripe(
    const log::Archive& archive,
    const std::function<void(std::uint64_t, const log::Stripe&)>& take) const {
    archive.each_file(segments_, [&](std::uint64_t number, const log::Range& range) {
        for (const auto& stripe : range.stripes) {
            if (stripe.first > range.last) break;
            take(number, {stripe.first, std::min(stripe.last, range.last), stripe.bytes});
        }
    });
}

/// Brings `files_` up to the archive and the flush. A new file counts as dying until the next
/// flush.
void Stragglers::update(const log::Archive& archive, const Tidy& tidy, Steady now) {
    std::map<std::uint64_t, File> present;
    each_stripe(archive, [&](std::uint64_t number, const log::Stripe& stripe) {
        auto& file = present[number];
        if (file.bytes == 0) {
            file.first = stripe.first;
            file.bytes = archive.overhead_bytes(number);  // A rewrite frees that, too.
        }
        file.bytes += stripe.bytes;
        file.count += tidy.live.count(stripe.first);
        file.seen = now;
    });
    for (auto& [number, file] : present) {
        const auto found = files_.find(number);
        if (found == files_.end()) continue;
        const auto& before = found->second;
        const auto died = static_cast<double>(before.count - std::min(before.count, file.count));
        const std::chrono::duration<double> time = now - before.seen;
        file.is_dying = died * dying_time.count() > static_cast<double>(file.count) * time.count();
        if (tidy.durable_applied == flushed_) {  // The same counts tell nothing new.
            file.is_dying = before.is_dying;
            file.seen = before.seen;
        }
        if (file.bytes == before.bytes) file.sample = before.sample;
        file.measured_count = before.measured_count;
        file.measured_bytes = before.measured_bytes;
        file.rewritten_bytes = before.rewritten_bytes;
    }
    files_ = std::move(present);
    flushed_ = tidy.durable_applied;
}

/// Looks at the first entry that has any message.
Stragglers::Sample Stragglers::sample_of(log::Archive& archive, const File& file) const {
    for (auto index = file.first; index.value < file.first.value + live_stripe; ++index.value) {
        const auto entry = archive.read(index);
        if (!entry || entry->kind != raft::Kind::command) continue;
        const auto bodies = read_bodies(*entry->payload, broker::newest_format());
        if (!bodies || bodies->empty()) continue;
        auto overhead = std::ssize(*entry->payload);
        for (const auto& [slot, body, block] : *bodies) {
            const auto properties = broker::decode_properties(block);
            overhead -= broker::stored_size(body, properties ? *properties : broker::Properties{});
        }
        return {std::ssize(*entry->payload) / std::ssize(*bodies), overhead / std::ssize(*bodies)};
    }
    return {};
}

/// A rewrite that gained less than was expected, or met damage, is not repeated until more has
/// died.
bool Stragglers::is_worth_rewriting(const File& file, const Circumstances& given) const {
    const auto live = file.estimate();
    const auto percent = given.is_space_short ? tight_live_percent : usual_live_percent;
    return live < file.bytes / 100 * percent && live + segment_bytes_ / 1'024 <= file.bytes &&
           live < file.rewritten_bytes / 100 * tight_live_percent &&
           live + segment_bytes_ / 2 < given.free_bytes;
}

/// Returns the files that seem worth rewriting, or have changed since they were measured.
Stragglers::Ranking Stragglers::rank_suspects(log::Archive& archive, const Circumstances& given) {
    Ranking suspects;
    unsigned samples = 0;
    for (auto& [number, file] : files_) {
        if (file.count == 0 || file.count > living_max || file.bytes <= segment_bytes_ / 1'024)
            continue;
        if (file.count == file.measured_count && !is_worth_rewriting(file, given)) continue;
        const bool is_copied_anyway = segments_.contains(number);
        const bool is_left_alone = file.is_dying && !given.is_idle && !is_copied_anyway;
        if (!is_left_alone && !file.sample && (is_copied_anyway || samples++ < samples_max))
            file.sample = sample_of(archive, file);
        if (is_left_alone || !file.sample) {
            next_look_ = given.now;
            continue;
        }
        suspects.emplace(static_cast<double>(file.estimate()) / static_cast<double>(file.bytes),
                         number);
    }
    return suspects;
}

std::optional<FindLiving> Stragglers::look(log::Archive& archive, const Tidy& tidy,
                                           const Circumstances& given) {
    next_look_ = Steady::max();
    was_space_short_ = given.is_space_short;
    segments_ = archive.segments_to_copy(std::bind_front(&LiveStripes::any, &tidy.live));
    update(archive, tidy, given.now);
    auto wanted = plan_search(archive, given);
    if (!wanted) release_segments();
    return wanted;
}

void Stragglers::release_segments() {
    if (!segments_.empty()) decided_ = std::max(decided_, *segments_.rbegin());
    segments_.clear();
}

std::optional<FindLiving> Stragglers::plan_search(log::Archive& archive,
                                                  const Circumstances& given) {
    FindLiving wanted;
    std::uint64_t living = 0;
    bool gains = false;
    for (const auto& [share, number] : rank_suspects(archive, given)) {
        const auto& file = files_.at(number);
        if (living + file.count > living_max) continue;
        living += file.count;
        gains |= is_worth_rewriting(file, given);
        wanted.files.insert(number);
    }
    if (wanted.files.empty()) return {};
    if (!gains && given.now < next_search_) {
        next_look_ = std::min(next_look_, next_search_);
        return {};
    }
    std::uint64_t all = 0;
    for (const auto& [number, file] : files_) all += std::min(file.count, living_max);
    next_search_ = given.now + search_pause +
                   std::chrono::seconds(static_cast<std::int64_t>(all / messages_a_pause_second));
    searched_ = wanted.files;
    each_stripe(archive, [&](std::uint64_t number, const log::Stripe& stripe) {
        if (wanted.files.contains(number)) wanted.stripes.push_back(stripe_of(stripe.first));
    });
    std::ranges::sort(wanted.stripes);
    return wanted;
}

void Stragglers::choose(const log::Archive& archive, FoundLiving& found,
                        const Circumstances& given) {
    const auto searched = std::exchange(searched_, {});
    std::map<std::uint64_t, std::int64_t> live_bytes;
    each_stripe(archive, [&](std::uint64_t number, const log::Stripe& stripe) {
        if (!searched.contains(number)) return;
        const auto size = found.measure(stripe.first, stripe.last);
        const auto sample = files_.at(number).sample.value_or(Sample{});
        live_bytes[number] += static_cast<std::int64_t>(size.bytes) +
                              static_cast<std::int64_t>(size.sized) * sample.overhead_bytes +
                              static_cast<std::int64_t>(size.unsized) * sample.message_bytes;
    });
    for (const auto number : searched) found.thinned.files.erase(number);
    Ranking worth;
    for (const auto& [number, bytes] : live_bytes) {
        auto& file = files_.at(number);
        file.measured_count = file.count;
        file.measured_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(bytes, 1));
        if (is_worth_rewriting(file, given))
            worth.emplace(static_cast<double>(bytes) / static_cast<double>(file.bytes), number);
    }
    std::uint64_t copied = 0;
    for (const auto& [share, number] : worth) {
        if (copied >= copied_segments_max * segment_bytes_ && !segments_.contains(number)) continue;
        auto& file = files_.at(number);
        copied += file.measured_bytes;
        file.rewritten_bytes = file.measured_bytes;
        found.thinned.files.insert(number);
    }
    release_segments();
}

bool Stragglers::is_due(const Circumstances& given) const {
    return given.is_idle && (given.now >= next_look_ || given.is_space_short != was_space_short_);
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
    const auto measure = [living](raft::Index first, raft::Index last) {
        return size_between(*living, first, last);
    };
    return FoundLiving{{std::move(wanted.files), lives, remainder}, measure};
}

}  // namespace cmq::engine
