// expect/expectation.h: what must come into a queue or topic, and whether it has. Pure: messages
// and times go in, a verdict comes out.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "expect/pointer_search.h"
#include "match/condition.h"

namespace cmq::expect {

struct Expectation {
    std::string name;                         // in reports; empty: text()
    std::string queue, topic;                 // one of them
    std::vector<std::string> tags, bindings;  // of a topic: messages with one of these; empty: all
    std::optional<std::uint64_t> count;       // at least this many; nothing: 1
    std::vector<Condition> conditions;        // a message counts when all are fulfilled
    std::string order_by;   // JSON pointer: its value never falls; empty: any order
    bool is_none = false;   // no message may match until `within` is over
    bool no_extra = false;  // no more than `count`, and none that does not match
    std::chrono::milliseconds within{10'000};
    std::chrono::milliseconds settle{0};   // how long it must stay met
    std::chrono::milliseconds advance{0};  // how far the broker's clock may be moved
    std::string unique_by{};  // JSON pointer or "body": no two matching messages share its value
    bool ends_empty = false;  // the queue; not for the Judge
    bool has_within = false;  // the user has set `within`
    std::optional<std::uint64_t> exactly{};  // in place of `count`; other messages may arrive, too
    std::string order_per{};  // JSON pointer: `order_by` holds for each of its values separately
    std::string check{};      // a shell command that gets all matching messages; empty: none

    /// Returns how many messages must match.
    std::uint64_t wanted() const { return is_none ? 0 : exactly.value_or(count.value_or(1)); }
    /// Returns whether one more match than `wanted` is a failure.
    bool has_limit() const { return is_none || no_extra || exactly; }
    bool has_check() const { return !check.empty(); }
    /// Returns whether a match beyond `wanted` must not be missed.
    bool needs_all() const { return has_limit() || has_check(); }
    /// Returns whether, outside strict mode, a pass must be followed by a wait for an idle broker.
    /// `advance` includes such a wait, and a `within` of 0 asks only about the present.
    bool awaits_idle() const { return needs_all() && advance.count() == 0 && within.count() > 0; }
    std::string text() const;  // `3 messages in "orders" where /type == "paid"`
};

/// A message, as it is shown to every judge of its queue.
struct Arrival {
    std::size_t number =
        0;  // among the messages of its queue, from 0; the same if it is seen again
    std::string id;
    Body body;
    std::vector<std::pair<std::string, std::string>> attributes{}, origin{};
};

class Judge {
public:
    enum class Verdict { open, met, failed };
    using Time = std::chrono::milliseconds;  // since the beginning

    explicit Judge(Expectation expectation);

    /// Takes a message; one that was taken before changes nothing. Returns whether it is one of the
    /// `count` that are expected.
    bool take(const Arrival& message, Time now);
    /// Counts a message that arrives after the expectation is met for good, without judging it.
    void count_surplus(const Arrival& message);
    std::uint64_t matches() const { return counted_; }
    /// Whether fewer than `count` messages have matched.
    bool needs_more() const { return counted_ < expectation_.wanted(); }
    /// The verdict if no later message can change it, else `open`.
    Verdict verdict_so_far() const;
    /// To be called once all messages that are there were taken. The verdict stays once it is met
    /// or failed.
    Verdict verdict(Time now);
    bool is_met_at_end() const { return verdict_so_far() != Verdict::failed && !needs_more(); }
    /// Says what came instead, in lines.
    std::vector<std::string> difference() const;
    /// Returns lines with the first matching messages or, if there are none, the first others.
    std::vector<std::string> samples() const;
    /// Warnings about what the payload of an SNS envelope would have decided otherwise.
    const std::set<std::string>& envelope_warnings() const { return envelope_warnings_; }
    /// Returns warnings about conditions of `is_none` whose pointer no message had.
    std::vector<std::string> pointer_warnings() const;

private:
    Verdict judge(Time now) const;
    void note_envelope(const std::string& written, const std::string& meant);
    bool mark_seen(std::size_t number);  // false: it was seen before
    std::string faults_in(const Arrival& message) const;
    void check_payload(const Body& body);
    void check_order(const Arrival& message);
    void check_unique(const Arrival& message);

    const Expectation expectation_;
    /// By number: whether a message was seen, and whether it is one of those that are expected.
    std::vector<bool> seen_, expected_;
    std::vector<std::string> first_matches_, first_others_;
    std::uint64_t counted_ = 0, others_ = 0;
    std::optional<Time> complete_;  // when the last that was needed came
    std::string unwanted_;          // the first of the others
    std::string nearest_;           // the one of them that comes nearest to what is expected
    int nearest_distance_ = 0;
    /// The latest value of order_by, by the value of order_per; without that, under "".
    std::map<std::string, std::shared_ptr<const nlohmann::json>> last_;
    std::string surplus_;   // the first message beyond those that are wanted
    std::string disorder_;  // the first message that came too late; empty: none
    std::map<std::string, std::string> first_with_;  // ids, by the value of unique_by
    std::string repeated_;            // the first message whose value is not unique; empty: none
    std::set<std::string> payloads_;  // of the envelopes so far, if whole bodies must be unique
    std::set<std::string> envelope_warnings_;
    std::vector<PointerSearch> searches_;
    Verdict verdict_ = Verdict::open;
};

/// Results of several expectations for CI systems.
struct Outcome {
    std::string name, failure;  // empty: it was met
    std::chrono::milliseconds took{};
    bool is_error = false;  // it could not be judged
    std::string success{};  // what follows "ok:"; empty: `name`
};
/// Returns JUnit XML. Each outcome that is not met gets `output` as its standard output.
std::string junit_report(const std::vector<Outcome>& outcomes, const std::string& output = {});

}  // namespace cmq::expect
