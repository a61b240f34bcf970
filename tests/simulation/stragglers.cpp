// Where one of a thousand messages stays, the disk holds little else.

#include <doctest/doctest.h>

#include <set>

#include "tests/simulation/damage.h"
#include "tests/simulation/machine.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t body_bytes = 4'000;
constexpr unsigned batch = 16, one_of = 1'000;

/// Segments and checkpoints as in production, unless `settings` differ.
class Shift {
public:
    explicit Shift(const Machine::Settings& settings = {}) : machine_(disk_, clock_, settings, 1) {
        REQUIRE(machine_.start());
        broker::AttributeChanges changes;
        changes.visibility_timeout = 43'200;
        ask(broker::CreateQueue{"orders", changes});
    }

    /// Sends and receives messages, and deletes all but one of a thousand.
    void work(unsigned messages) {
        for (unsigned done = 0; done < messages; done += batch) {
            send(batch);
            consume();
        }
        consume_all();
    }

    void pass(std::chrono::seconds time) {
        for (; time > 0s; time -= 10s) {
            clock_.pass(10s);
            machine_.look_around();
            machine_.settle();
        }
        REQUIRE_FALSE(machine_.failed());
    }

    std::uint64_t bytes_of_old_files() {
        std::uint64_t sum = 0;
        for (const auto& path : disk_.paths())
            if (is_old_file(path)) sum += disk_.size_of(path);
        return sum;
    }
    std::uint64_t living_bytes() const { return staying_.size() * body_bytes; }

    void send(unsigned messages) {
        for (unsigned done = 0; done < messages; done += batch) {
            std::vector<std::string> texts;
            for (unsigned at = 0; at < batch; ++at) texts.push_back(text_of(sent_++));
            ask(broker::Send{"orders", 0, {}, {texts.begin(), texts.end()}});
        }
    }
    /// Sends to "orders" and to a new queue in turn; that gets `others` messages each time.
    void interleave(const char* queue, unsigned turns, unsigned others, std::size_t other_bytes) {
        broker::AttributeChanges changes;
        changes.max_message_bytes = broker::max_message_bytes.most;
        REQUIRE(ask(broker::CreateQueue{queue, changes}).outcome);
        const std::string body(other_bytes, 'o');
        const std::vector<std::string_view> bodies(others, body);
        for (unsigned turn = 0; turn < turns; ++turn) {
            for (unsigned at = 0; at < batch; ++at) staying_.insert(text_of(sent_ + at));
            send(batch);
            REQUIRE(ask(broker::Send{queue, 0, {}, bodies}).outcome);
        }
    }
    void remove(const char* queue) { REQUIRE(ask(broker::DeleteQueue{queue}).outcome); }
    void consume_all() {
        while (consume()) continue;
    }
    /// A bit of a message, in a file that lies still.
    void damage(std::uint64_t number) {
        for (const auto& path : disk_.paths()) {
            if (!is_old_file(path)) continue;
            const auto at = disk_.content_of(path).find(text_of(number).substr(0, 200));
            if (at == std::string::npos) continue;
            return disk_.flip_bit(path, at + 100, 1);
        }
        FAIL("no such message in an old file");
    }

    /// All that stay, each once.
    void receive_rest() {
        pass(13h);
        while (!staying_.empty()) {
            const auto received = ask(broker::Receive{"orders", batch});
            REQUIRE(received.outcome);
            for (const auto& body : received.bodies) CHECK(staying_.erase(std::string(body.text)));
        }
    }

    support::Disk& disk() { return disk_; }

private:
    /// A body file, or the WAL of a segment that is kept in its place.
    bool is_old_file(std::filesystem::path path) {
        if (path.extension() != ".seg-wal") return path.extension() == ".body";
        return disk_.exists(path.replace_extension(".kept")).value();
    }

    /// False: there is nothing to receive.
    bool consume() {
        const auto received = ask(broker::Receive{"orders", batch});
        if (!received.outcome) return false;
        const auto& deliveries = std::get<broker::Received>(*received.outcome).deliveries;
        broker::DeleteMessages deletes{"orders", {}};
        for (std::size_t at = 0; at < deliveries.size(); ++at) {
            const std::string text(received.bodies[at].text);
            if (std::stoull(text) % one_of == 0) {
                staying_.insert(text);
            } else {
                deletes.handles.push_back(deliveries[at].handle.value);
            }
        }
        if (!deletes.handles.empty()) ask(deletes);
        return true;
    }

    static std::string text_of(std::uint64_t number) {
        auto text = std::to_string(number);
        return text.append(body_bytes - text.size(), ' ');
    }

    broker::Answer ask(const broker::Action& action) {
        std::optional<broker::Answer> answer;
        machine_.put(action, [&](broker::Answer given) { answer = std::move(given); });
        machine_.settle();
        REQUIRE(answer);
        return *std::move(answer);
    }

    support::Disk disk_;
    VirtualClock clock_;
    Machine machine_;
    std::set<std::string> staying_;
    std::uint64_t sent_ = 0;
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("when one of a thousand messages stays, old files are at most three times as large") {
        Shift shift;
        for (unsigned hours = 0; hours < 24; hours += 4) {
            shift.work(16'000);
            shift.pass(4h - 1min);
        }
        shift.pass(1min);
        MESSAGE("living ", shift.living_bytes(), ", on disk ", shift.bytes_of_old_files());
        CHECK(shift.bytes_of_old_files() <= 3 * shift.living_bytes());
        CHECK_FALSE(damage_on(shift.disk()));
        shift.receive_rest();
    }

    SCENARIO("deleting one of two interleaved queues frees its part of the disk") {
        unsigned others = batch;
        SUBCASE("their messages have the same size") {}
        SUBCASE("the deleted one has few, large messages") { others = 1; }
        Machine::Settings settings;
        settings.log.segment_bytes = 2 << 20;
        Shift shift(settings);
        shift.interleave("returns", 128, others, batch * body_bytes / others);
        shift.pass(2min);
        REQUIRE(shift.bytes_of_old_files() > shift.living_bytes() * 16 / 10);
        shift.remove("returns");
        shift.pass(2min);  // Nothing is sent meanwhile.
        CHECK(shift.bytes_of_old_files() <= shift.living_bytes() * 13 / 10);
        CHECK_FALSE(damage_on(shift.disk()));
        shift.receive_rest();
    }

    SCENARIO("damage where nothing lives stops nobody, and is gone with the rest") {
        Shift shift;
        shift.send(32'000);
        shift.pass(1min);  // settled while all of it lives
        shift.consume_all();
        shift.damage(5'101);  // its neighbours in the entry are deleted, too
        shift.pass(2min);
        CHECK(shift.bytes_of_old_files() <= 3 * shift.living_bytes());
        CHECK_FALSE(damage_on(shift.disk()));
        shift.receive_rest();
    }
}
