// tests/simulation/timetable.h: a message that recurs, the nodes that say when it does, and who
// receives it. More than one node may think that it leads: each run comes once all the same.
#pragma once

#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class Timetable {
public:
    Timetable(std::string name, std::uint64_t seed, Counter& counter)
        : name_(std::move(name)), schedule_(name_), chance_(seed), counter_(counter) {}

    void act();    // somebody does something
    bool drain();  // True: nothing has come for longer than any lease
    std::optional<std::string> verdict(bool drained) const;

private:
    struct Run {
        broker::MessageId id{};  // 0: not seen yet
        bool promised = false;   // its message is there, or was
    };

    void open();
    void add();
    void end();
    void look();
    void run(const broker::ScheduleView& schedule, unsigned ends);
    void receive();
    void take(const broker::Answer& answer);
    void remove();
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    const std::string name_;  // of the queue
    std::string schedule_;
    std::mt19937_64 chance_;
    Counter& counter_;
    bool open_ = false, draining_ = false;
    unsigned ends_ = 0;                // asked for: runs that were on their way may come to nothing
    std::map<std::string, Run> runs_;  // by their bodies
    std::vector<std::uint64_t> leases_;
    unsigned asking_ = 0;
    Moment last_came_{};
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
