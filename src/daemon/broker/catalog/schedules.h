// broker/catalog/schedules.h: recurring messages.
//
// The leader says when the next run is due, and reports each run (node/delivery/recurring.h). The
// state remembers when a run was due, so a run that is reported twice takes effect once.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "broker/reply.h"
#include "broker/rows/flush.h"

namespace cmq::broker {

class Schedule final : public Record {
public:
    explicit Schedule(Key key_) : Record(Table::schedule, key_) {}
    std::string encoded() const override;
    bool decode(std::string_view bytes);

    ScheduleView view;
    bool is_foreign = false;  // see apply/apply_shards.h. Not in the row
};

class Schedules {
public:
    explicit Schedules(Flush& flush) : flush_(flush) {}

    Schedule* find(Namespace space, std::string_view name);
    Schedule* find(std::uint64_t id);
    void change(Schedule& schedule, Stamp next);
    /// Moves all runs, as if so much time had passed.
    void move(std::chrono::milliseconds by, FormatVersion format);
    Schedule& add(std::uint64_t id, Namespace space);
    void remove(Schedule& schedule);
    const std::map<std::uint64_t, Schedule>& all() const { return all_; }
    void set_foreign(std::uint64_t id, bool is_foreign);
    // These three leave out foreign ones.
    std::size_t count_of(Namespace space) const;
    std::size_t count() const { return by_next_.size(); }
    Stamp next_run() const;  // the earliest; max: there is none

    Status load(Rows& rows);
    std::uint64_t hash(std::uint64_t seed) const;

private:
    Flush& flush_;
    std::map<std::uint64_t, Schedule> all_;
    std::set<std::pair<Stamp, std::uint64_t>> by_next_;  // for next_run, which is called often
    std::map<Namespace, std::set<std::uint64_t>> by_space_;
};

}  // namespace cmq::broker
