#include "engine/storage/background_worker.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/log.h"
#include "engine/core/entry.h"
#include "log/pool.h"

namespace cmq::engine {
namespace {

/// How much is read at each look, to find damage while other nodes still have copies.
constexpr std::uint64_t scrub_bytes = 4u << 20;
constexpr std::chrono::hours scrub_interval{24};
/// A round leaves out files that are younger than this when it begins. Most of those are dropped
/// soon, and a round that followed a busy log would never end.
constexpr std::chrono::minutes scrub_age{5};
/// After a change of segment, until the commits that waited for it are written.
constexpr std::chrono::milliseconds change_pause{20};
/// A log without commits for so long is idle: no consumer is at work, and nobody waits for the
/// disk.
constexpr std::chrono::seconds idle_time{3};
/// How long the headroom stays released. Whatever lacked room tries again sooner.
constexpr std::chrono::seconds loan_time{10};

Status unless_full(const Error& error) {
    if (error.code == Code::disk_full) return {};
    return tl::unexpected(error);
}

/// Reads entries for a follower, except those in the segment that is being written. If the first
/// one was dropped, the follower needs a snapshot.
Result<raft::Loaded> read_range(log::Archive& archive, const ReadRange& range) {
    const auto& wanted = range.what;
    raft::Loaded loaded{wanted.peer, wanted.previous, {}, {}, false};
    auto previous_term = range.previous_term;
    if (!previous_term) {
        const auto before = archive.read(wanted.previous);
        if (!before && before.error().code == Code::disk_full)
            return tl::unexpected(before.error());
        if (before) previous_term = before->term;
    }
    std::size_t bytes = 0;
    for (auto index = raft::next(wanted.previous);
         previous_term && bytes < wanted.entries_bytes_max; index = raft::next(index)) {
        auto entry = archive.read(index);
        // The entry is not gone: for lack of disk space it cannot be read now.
        if (!entry && loaded.entries.empty() && entry.error().code == Code::disk_full)
            return tl::unexpected(entry.error());
        if (!entry || is_remainder(*entry)) break;
        bytes += raft::weight_of(*entry);
        loaded.entries.push_back(*std::move(entry));
    }
    loaded.previous_term = previous_term.value_or(raft::Term{});
    loaded.gone = loaded.entries.empty();
    return loaded;
}

/// Which entries are in no sealed file.
Result<MissingFound> find_missing(log::Archive& archive, const FindMissing& wanted) {
    MissingFound found;
    for (const auto first : wanted.stripes)
        for (auto index = first; index.value < first.value + live_stripe && index <= wanted.last;
             ++index.value)
            if (index.value > 0 && !CMQ_TRY(archive.holds(index))) found.indexes.push_back(index);
    return found;
}

/// Reads what another node wants, up to bodies_bytes_max.
/// errors  corrupt: ours is damaged; not_found: this node lacks bodies, too, the first one among
/// them; io.
Result<BodiesFound> find_bodies(log::Archive& archive, const ReadBodies& wanted) {
    BodiesFound found{wanted.applied, 0, {}};
    std::size_t bytes = 0;
    auto at_hand = wanted.at_hand.begin();
    for (const auto index : wanted.indexes) {
        if (bytes >= bodies_bytes_max) break;
        ++found.looked_at;
        if (std::ranges::binary_search(wanted.lost, index)) continue;
        while (at_hand != wanted.at_hand.end() && at_hand->index < index) ++at_hand;
        auto entry = at_hand != wanted.at_hand.end() && at_hand->index == index
                         ? Result<raft::Entry>(*at_hand)
                         : archive.read(index);
        if (!entry && entry.error().code == Code::not_found && wanted.has_all) continue;
        if (!entry && found.looked_at > 1) {  // returns what it has; the rest is asked for again
            --found.looked_at;
            break;
        }
        found.entries.push_back(CMQ_TRY(std::move(entry)));
        bytes += raft::weight_of(found.entries.back());
    }
    return found;
}

}  // namespace

bool LiveStripes::any(raft::Index from, raft::Index to) const {
    for (auto stripe = from.value / live_stripe; stripe <= to.value / live_stripe; ++stripe)
        if (count({stripe * live_stripe}) > 0) return true;
    return false;
}

std::uint64_t LiveStripes::count(raft::Index at) const {
    const auto stripe = at.value / live_stripe;
    if (stripe >= known) return UINT32_MAX;
    const auto after = counts.upper_bound(stripe);
    if (after == counts.begin()) return 0;
    const auto& [first, run] = *std::prev(after);
    return stripe - first < run.size() ? run[stripe - first] : 0;
}

BackgroundWorker::BackgroundWorker(log::Archive& archive, const Clock& clock, Options options,
                                   Ports ports)
    : archive_(archive),
      clock_(clock),
      options_(options),
      ports_(std::move(ports)),
      next_scrub_(clock.steady() + scrub_age),
      last_to_scrub_(archive.newest_file()) {}

/// A job that lacked disk space has done nothing, and is put off.
Status BackgroundWorker::run(BackgroundJob job) {
    const auto done = std::visit([&](auto& kind) { return on(kind); }, job);
    if (done || done.error().code != Code::disk_full) return done;
    log::warn("read_put_off", {{"detail", done.error().message}});
    put_off_.push_back(std::move(job));
    return {};
}

Status BackgroundWorker::on(Adopt& job) {
    archive_.adopt(std::move(job.sealed));
    pace_.sealed(clock_.steady());
    fill_from_ = clock_.steady() + change_pause;  // the segment after it took what was there
    return {};
}

Status BackgroundWorker::on(const VoidFrom& job) {
    archive_.void_from(job.from);
    return {};
}

Status BackgroundWorker::on(const TakeState& job) {
    if (job.lacked_room) {
        put_off_.emplace_back(TakeState{job.base});
        return {};
    }
    put_off_.clear();
    tidying_.reset();
    ports_.state(job);
    return {};
}

Status BackgroundWorker::on(const ReadEntry& job) {
    auto entry = archive_.read(job.index);
    if (!entry && entry.error().code == Code::disk_full) return tl::unexpected(entry.error());
    ports_.tell(EntryRead{job.index, std::move(entry)});
    return {};
}

Status BackgroundWorker::on(const ReadRange& job) {
    auto loaded = CMQ_TRY(read_range(archive_, job));
    ports_.tell(std::move(loaded));
    return {};
}

Status BackgroundWorker::on(Tidy& job) {
    if (!tidying_) tidying_ = Tidying{{}, Stragglers(options_.segment_bytes)};
    auto& tidy = tidying_->tidy;
    if (tidy) job.thinned = std::move(tidy->thinned);
    tidy = std::move(job);
    return {};
}

/// Tidying goes on with what was found and the latest flush. The flush before the search would not
/// do: entries that came after it may be in sealed files by now, and are not live as far as it
/// knows.
Status BackgroundWorker::on(FoundLiving& job) {
    if (!tidying_) return {};  // the group has another state by now
    auto& tidying = *tidying_;
    tidying.finds_living = tidying.search_failed = job.has_failed;
    if (!job.has_failed) tidying.stragglers.choose(archive_, job, circumstances());
    if (!tidying.tidy) tidying.tidy = std::exchange(tidying.done, {});
    if (tidying.tidy) tidying.tidy->thinned = std::move(job.thinned);
    return {};
}

Status BackgroundWorker::on(const FindMissing& job) {
    auto found = CMQ_TRY(find_missing(archive_, job));
    ports_.tell(std::move(found));
    return {};
}

Status BackgroundWorker::on(const ReadBodies& job) {
    auto found = find_bodies(archive_, job);
    if (!found && found.error().code == Code::corrupt)
        ports_.tell(Damaged{job.indexes.front(), found.error(), false});
    job.reply(std::move(found));
    return {};
}

Steady BackgroundWorker::next_work() const {
    const bool tidies = tidying_ && tidying_->tidy;
    return std::min(fill_from_, tidies ? tidy_from_ : Steady::max());
}

/// One bounded piece of each, so that reads need not wait long. The pool comes first: the log goes
/// slower without it.
Status BackgroundWorker::work() {
    if (fill_from_ <= clock_.steady()) CMQ_TRY(fill_pool());
    if (clock_.steady() < tidy_from_ || !tidying_ || !tidying_->tidy) return {};
    return tidy();
}

/// The file that the log needs next is written without pauses.
Status BackgroundWorker::fill_pool() {
    fill_from_ = Steady::max();
    const auto has_time = archive_.has_spare_file();
    if (!has_time) return unless_full(has_time.error());
    const auto now = clock_.steady(), last = std::exchange(filled_at_, now);
    const auto filled = archive_.fill_pool(*has_time ? pace_.piece_bytes(last, now) : UINT64_MAX);
    if (!filled) return unless_full(filled.error());
    if (*filled) fill_from_ = *has_time ? clock_.steady() + Pace::pause : Steady{};
    return {};
}

/// Segments die in bunches, at each flush of the state. The pool keeps as many of their files as
/// the log has used recently. So a busy log goes round in the same files, instead of deleting some
/// and writing others. Extra files are given up well before sends would be refused for their sake.
Status BackgroundWorker::limit_pool() {
    const auto usage = archive_.usage();
    if (!usage) return unless_full(usage.error());
    room_ = usage->room;
    const bool is_short = circumstances().is_space_short;
    const auto limited =
        archive_.keep_extra_files(is_short ? 0 : pace_.recent_segments(clock_.steady()));
    return limited ? limited : unless_full(limited.error());
}

/// The log's spare files go only if the headroom was not enough. An idle node takes the headroom
/// back even from a full disk, before another program does.
Status BackgroundWorker::lend_headroom() {
    if (options_.headroom_bytes == 0) return {};
    auto& pool = archive_.pool();
    const auto now = clock_.steady();
    if (is_room_wanted_.exchange(false)) {
        loan_ = Loan{loan_ ? loan_->began : now, now + loan_time};
        return now - loan_->began < loan_time / 2 ? pool.release_headroom() : pool.release_all();
    }
    if (loan_ && now < loan_->ends) return {};
    loan_.reset();
    const bool rests = circumstances().is_idle && !(tidying_ && tidying_->tidy);
    return pool.hold_headroom(rests ? 0 : options_.headroom_bytes);
}

Stragglers::Circumstances BackgroundWorker::circumstances() const {
    const auto now = clock_.steady();
    return {now, room_.free_bytes + room_.spare_bytes,
            room_.free_bytes / 2 < options_.disk_reserve_bytes, now - last_commit_ >= idle_time};
}

void BackgroundWorker::look_for_dead_bytes(const Tidy& latest) {
    auto& tidying = *tidying_;
    if (tidying.finds_living) return;
    auto wanted = tidying.stragglers.look(archive_, latest, circumstances());
    if (!wanted) return;
    tidying.finds_living = true;
    ports_.state(*std::move(wanted));
}

Status BackgroundWorker::tidy() {
    CMQ_TRY(limit_pool());  // body files can use up the reserve between two looks
    auto& tidying = *tidying_;
    auto& tidy = *tidying.tidy;
    auto last = tidy.durable_applied;
    if (tidy.keep_log_bytes > 0) last = std::min(last, archive_.behind(tidy.keep_log_bytes));
    if (tidy.needed_after) last = std::min(last, *tidy.needed_after);
    const auto live = [&](raft::Index from, raft::Index to) { return tidy.live.any(from, to); };
    const auto given = circumstances();
    // A segment waits to be thinned, unless its space is needed at once.
    const bool waits = !tidying.search_failed && !given.is_space_short;
    const auto decided = tidying.stragglers.last_decided_segment();
    const auto more = archive_.tidy_up({last, tidy.durable_applied, waits ? decided : UINT64_MAX},
                                       live, &tidy.thinned);
    if (more && *more) {
        // The rest counts from the start of the slice, or a busy log could outrun its compaction.
        if (!given.is_space_short && !given.is_idle)
            tidy_from_ = given.now + pace_.rest_after(archive_.thinned_slice_bytes(), given.now);
        return {};
    }
    if (more) look_for_dead_bytes(tidy);
    if (tidying.stragglers.last_decided_segment() != decided) return {};  // needed no search
    if (!more && more.error().code == Code::disk_full) {
        want_room();
        tidy_from_ = clock_.steady() + room_interval;
        return {};
    }
    tidying.done = std::exchange(tidying.tidy, {});
    if (ports_.tidied) ports_.tidied();
    if (more) return {};
    const auto damaged = archive_.damaged();
    if (!damaged || more.error().code != Code::corrupt) return tl::unexpected(more.error());
    ports_.tell(Damaged{*damaged, more.error(), true});
    return {};
}

Result<log::Archive::Scrubbed> BackgroundWorker::scrub(std::uint64_t bytes,
                                                       std::uint64_t last_file) {
    auto scrubbed = CMQ_TRY(archive_.scrub(bytes, last_file));
    for (const auto index : scrubbed.damaged)
        ports_.tell(Damaged{index,
                            {Code::corrupt, "entry " + std::to_string(index.value) +
                                                ": found while reading what lies still"},
                            false});
    return scrubbed;
}

/// A round a day, in small pieces.
Status BackgroundWorker::scrub_daily() {
    if (clock_.steady() + scrub_age < next_scrub_) last_to_scrub_ = archive_.newest_file();
    if (clock_.steady() < next_scrub_) return {};
    const auto scrubbed = scrub(scrub_bytes, last_to_scrub_);
    if (!scrubbed) return unless_full(scrubbed.error());  // the next look goes on
    if (scrubbed->round_ends) next_scrub_ = clock_.steady() + scrub_interval;
    return {};
}

Status BackgroundWorker::look_around(std::uint64_t commits) {
    for (auto& job : std::exchange(put_off_, {})) CMQ_TRY(run(std::move(job)));
    if (!pace_.is_busy(clock_.steady())) archive_.expect_small_commits();
    if (fill_from_ == Steady::max()) fill_from_ = {};
    CMQ_TRY(scrub_daily());
    if (marked_commits_ != commits) {  // the mark is for power cuts; an idle log needs none
        last_commit_ = clock_.steady();
        const auto marked = archive_.sync_mark();
        if (!marked) CMQ_TRY(unless_full(marked.error()));
        if (marked) marked_commits_ = commits;
    }
    if (const auto lent = lend_headroom(); !lent) CMQ_TRY(unless_full(lent.error()));
    CMQ_TRY(limit_pool());
    // An idle log has no flush that would lead to a look.
    if (tidying_ && !tidying_->tidy && tidying_->done &&
        tidying_->stragglers.is_due(circumstances()))
        look_for_dead_bytes(*tidying_->done);
    const auto usage = archive_.usage();
    if (!usage) return unless_full(usage.error());
    ports_.tell(usage->room);
    return {};
}

}  // namespace cmq::engine
