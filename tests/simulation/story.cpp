#include "tests/simulation/story.h"

#include <algorithm>

#include "tests/simulation/damage.h"

namespace cmq::simulation {

using namespace std::chrono_literals;

Machine::Settings small_settings(log::Planted planted) {
    Machine::Settings settings;
    settings.log.segment_bytes = 256 << 10;
    settings.log.pool_files = 1;
    settings.log.planted = planted;
    settings.group.flush_interval = 2s;
    settings.group.flush_log_bytes = 64 << 10;
    settings.group.cold_cache_bytes = 16 << 10;
    settings.group.disk_reserve_bytes = 0;
    return settings;
}

Story::Story(std::uint64_t seed, Faults faults, log::Planted planted)
    : chance_(seed),
      faults_(faults),
      disk_(seed),
      settings_(small_settings(planted)),
      clients_(seed + 1, clock_) {
    support::Disk::seed_sqlite(static_cast<int>(seed & 0x7fffffff));
}

std::optional<std::string> Story::run(unsigned lives, unsigned steps) {
    auto& promises = clients_.promises;
    if (!restart()) return promises.problem();
    clients_.create_queue(*machine_);
    for (unsigned life = 0; life < lives && !promises.problem(); ++life) {
        live(steps);
        crash();
        if (faults_.damage) damage();
        if (restart() && life % 4 == 3) (void)promises.drain(*machine_, clock_, orders);
    }
    if (promises.problem()) return promises.problem();
    return promises.drain(*machine_, clock_, orders);
}

void Story::live(unsigned steps) {
    const auto calls = 1 + draw(40 + 4ull * steps);
    if (faults_.io_errors && draw(2) == 0) {
        disk_.fail_after(calls, draw(2) == 0 ? support::Fault::io : support::Fault::short_write);
    } else {
        disk_.stop_after(calls);
    }
    for (unsigned step = 0; step < steps; ++step) {
        if (machine_->failed() || clients_.promises.problem()) return;
        clients_.act(*machine_);
        for (auto work = draw(4); work > 0; --work) machine_->step();
    }
}

void Story::crash() {
    judge_end();
    flushes_ += machine_->figures().flushes;
    const auto dead = std::move(machine_);  // goes after its files: nothing of it reaches the disk
    disk_.clear_faults();
    ++crashes_;
    lost_power_ = faults_.power_cuts && (!faults_.kills || draw(2) == 0);
    if (!lost_power_) return disk_.kill();
    constexpr support::Survive kinds[] = {support::Survive::none, support::Survive::random,
                                          support::Survive::torn, support::Survive::all};
    disk_.power_cut(kinds[draw(4)], chance_());
}

/// A process may end before it is killed: at a call of its disk that failed, and with that error.
void Story::judge_end() {
    if (!machine_->failed() || disk_.stopped()) return;
    const auto& failure = machine_->failure();
    if (failure.code == Code::io && disk_.failed_a_call()) return;
    clients_.promises.wrong("ends by itself: " + failure.message);
}

/// With the power goes the mark that tells a damaged last commit from an unfinished one (D3b): the
/// segment that was being written, and the mark, are then left alone. The files of the next one may
/// be in place already; it has begun only when its WAL has a header.
bool Story::can_be_told(const std::vector<support::Disk::Path>& paths,
                        const support::Disk::Path& path) {
    if (!lost_power_) return true;
    const auto is_segment = [](const auto& each) { return each.extension() == ".seg-wal"; };
    const auto number = [](const auto& each) { return std::stoull(each.filename().string()); };
    if (!is_segment(path)) return path.filename() != "mark";
    return std::ranges::any_of(paths, [&](const auto& each) {
        if (!is_segment(each) || number(each) <= number(path)) return false;
        const auto content = disk_.content_of(each);
        return !content.empty() && content.front() != '\0';
    });
}

/// One bit, or a sector, of any file that matters.
void Story::damage() {
    const auto all = disk_.paths();
    auto paths = all;
    std::erase_if(paths, [&](const auto& path) {
        const auto folder = path.parent_path().filename();
        return folder == "pool" || folder == "damaged" || disk_.size_of(path) == 0 ||
               !can_be_told(all, path);
    });
    if (paths.empty()) return;
    const auto path = paths[draw(paths.size())];
    const auto content = disk_.content_of(path);
    const auto end = content.find_last_not_of('\0');  // what lies behind matters to nobody
    const auto at = draw(end == content.npos ? content.size() : end + 1);
    if (draw(2) == 0) {
        disk_.flip_bit(path, at, static_cast<unsigned>(draw(8)));
    } else {
        constexpr std::uint64_t sector = 512;
        const auto begin = at / sector * sector;
        for (auto byte = begin; byte < std::min(begin + sector, content.size()); ++byte)
            disk_.flip_bit(path, byte, static_cast<unsigned>(draw(8)));
    }
    const auto plan = repair(disk_);
    const auto where = path.string() + " at byte " + std::to_string(at);
    if (!plan) return clients_.promises.wrong(where + ", repair: " + plan.error().message);
    clients_.promises.repaired(*plan);
    if (plan->empty()) return;
    const auto name = path.filename().string();
    ++repairs_[name.substr(name.find('.') == name.npos ? 0 : name.find('.') + 1)];
}

bool Story::restart() {
    clock_.pass(std::chrono::milliseconds{draw(5'000)});
    clients_.forget_leases();
    machine_ = std::make_unique<Machine>(disk_, clock_, settings_, chance_());
    if (machine_->start()) return true;
    clients_.promises.wrong("does not start again: " + machine_->failure().message);
    return false;
}

}  // namespace cmq::simulation
