// tests/simulation/line.h: a queue that keeps the order of each group, or one whose messages become
// dead letters and are moved back; its clients, and what they must see:
//
//     a group's message comes when all before it were deleted, or with them in one answer
//     what was deleted or cancelled never comes again, wherever it lay
//     what was deleted by its id is not there for any request that begins later
//     what is delayed does not come before its time
//     when nothing is left every acknowledged message was received and deleted
#pragma once

#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class Line {
public:
    struct Kind {
        std::string queue;
        std::string dead_letters = {};  // where they go; empty: it keeps the order
        bool has_sqs = false;           // its receives and its redrive policy are those of SQS
        bool keeps_order() const { return dead_letters.empty(); }
    };
    Line(Kind kind, std::uint64_t seed, Counter& counter);

    void act();    // somebody does something
    bool drain();  // True: nothing has come for longer than any lease
    std::optional<std::string> verdict(bool drained) const;
    /// What was deleted or cancelled, and so answered.
    std::vector<broker::MessageId> ended() const;

private:
    struct Message {
        Moment sent{}, not_before{};
        broker::MessageId id{};
        bool acknowledged = false, refused = false, deleted = false;
        unsigned deletes = 0;  // that may have been done
        /// Deleted by its id, it may still be in answers to requests that began by then.
        Moment seen_until = Moment::min();
    };
    struct Group {
        std::vector<Message> messages;
        std::size_t settled = 0;  // all before it are deleted, or were never acknowledged
        bool busy = false;        // its producer waits for an answer
    };
    struct Lease {
        Name name;
        std::string queue;
        std::uint64_t handle;
    };

    void open();
    void create(const std::string& queue, std::function<void()> next);
    void send();
    void receive(const std::string& queue);
    void remove();
    void remove_by_id();
    void remove_found(Name name, const std::string& queue, broker::Selected found);
    void release();
    void move_back();
    void cancel();
    void postpone();
    void take(const broker::Answer& answer, const std::string& queue, Moment asked);
    void judge(Name name, const std::vector<Name>& together, Moment asked);
    bool is_settled(const Message& message) const;
    std::optional<Lease> draw_lease();
    std::optional<Name> draw_unread();
    std::optional<Name> draw_delayed();
    /// An answer to what may have ended it.
    void ended(Name name, bool done);
    Message& find(Name name) { return groups_[name.producer].messages[name.sequence]; }
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }
    std::chrono::seconds draw_delay();
    void wrong(const char* what, Name name);

    Kind kind_;
    std::mt19937_64 chance_;
    Counter& counter_;
    bool open_ = false, draining_ = false;
    std::vector<Group> groups_;
    std::vector<Lease> leases_;
    std::vector<Name> unread_;  // perhaps
    unsigned asking_ = 0;       // receives without an answer
    Moment last_came_{};
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
