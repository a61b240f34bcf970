#include "broker/catalog/schedules.h"

#include <algorithm>

#include "base/hash.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {

void binary_fields(auto& visit, MaybeConst<Schedule> auto& v) {
    auto& view = v.view;
    visit(view.space, view.name, view.queue, view.body, view.every, view.cron, view.time_zone);
    visit(view.next, view.last, view.runs, view.missed, view.failure);
    visit.since(ledger_format, view.advanced);
}

std::string Schedule::encoded() const {
    return encode_row(view.advanced.count() != 0 ? ledger_format : topic_format, *this);
}

bool Schedule::decode(std::string_view bytes) {
    view.id = key.major;
    return decode_row(bytes, ledger_format, *this);
}

Schedule* Schedules::find(Namespace space, std::string_view name) {
    const auto found = std::ranges::find_if(all_, [&](const auto& entry) {
        return entry.second.view.space == space && entry.second.view.name == name;
    });
    return found == all_.end() ? nullptr : &found->second;
}

Schedule* Schedules::find(std::uint64_t id) {
    const auto found = all_.find(id);
    return found == all_.end() ? nullptr : &found->second;
}

Schedule& Schedules::add(std::uint64_t id, Namespace space) {
    auto& schedule = all_.try_emplace(id, Key{id, 0}).first->second;
    schedule.view.id = id;
    schedule.view.space = space;
    set_foreign(id, false);
    flush_.add(schedule);
    return schedule;
}

void Schedules::change(Schedule& schedule, Stamp next) {
    flush_.touch(schedule);
    by_next_.erase({schedule.view.next, schedule.view.id});
    schedule.view.next = next;
    if (!schedule.is_foreign) by_next_.emplace(next, schedule.view.id);
}

void Schedules::set_foreign(std::uint64_t id, bool is_foreign) {
    auto& schedule = all_.at(id);
    schedule.is_foreign = is_foreign;
    if (is_foreign) {
        by_next_.erase({schedule.view.next, id});
        by_space_[schedule.view.space].erase(id);
    } else {
        by_space_[schedule.view.space].insert(id);
        by_next_.emplace(schedule.view.next, id);
    }
}

/// Leaves out schedules whose first run is not known yet.
void Schedules::move(std::chrono::milliseconds by, FormatVersion format) {
    for (auto& [id, schedule] : all_) {
        flush_.touch(schedule);
        if (format >= ledger_format) schedule.view.advanced += by;
        if (schedule.view.next == Stamp{}) continue;
        if (schedule.view.last != Stamp{}) schedule.view.last -= by;
        change(schedule, schedule.view.next - by);
    }
}

std::size_t Schedules::count_of(Namespace space) const {
    const auto found = by_space_.find(space);
    return found == by_space_.end() ? 0 : found->second.size();
}

Stamp Schedules::next_run() const {
    return by_next_.empty() ? Stamp::max() : by_next_.begin()->first;
}

void Schedules::remove(Schedule& schedule) {
    flush_.forget(schedule);
    by_next_.erase({schedule.view.next, schedule.view.id});
    by_space_[schedule.view.space].erase(schedule.view.id);
    all_.erase(schedule.view.id);
}

Status Schedules::load(Rows& rows) {
    for (const auto& row : rows.scan(Table::schedule)) {
        auto& schedule = all_.try_emplace(row.key.major, row.key).first->second;
        if (!schedule.decode(*row.value))
            return fail(Code::corrupt, "schedule row " + std::to_string(row.key.major) +
                                           " is not what was written");
        by_next_.emplace(schedule.view.next, schedule.view.id);
        by_space_[schedule.view.space].insert(schedule.view.id);
        flush_.loaded(schedule);
    }
    return {};
}

std::uint64_t Schedules::hash(std::uint64_t seed) const {
    for (const auto& [id, schedule] : all_) seed = xxh3(schedule.encoded(), seed + id);
    return seed;
}

}  // namespace cmq::broker
