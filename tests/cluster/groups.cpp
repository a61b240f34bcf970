// Real processes: leaders are killed while consumers of a queue with groups crash.

#include <doctest/doctest.h>

#include <atomic>
#include <mutex>
#include <set>
#include <thread>

#include "tests/chaos/amounts.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"

using namespace cmq;
using namespace std::chrono_literals;

namespace {

constexpr auto queue = "parts";
constexpr unsigned messages = 5;  // of each group
constexpr std::chrono::seconds lease{3};
constexpr std::chrono::milliseconds at_work{500};  // so long at least nobody else gets more

/// What consumers saw of each group: 1, 2, 3 ..., where what was not deleted comes again.
class Ledger {
public:
    explicit Ledger(std::size_t groups) : groups_(groups) {}

    /// A consumer has these until `finished`.
    void took(const std::vector<client::Message>& received) {
        const std::lock_guard lock(mutex_);
        const auto now = std::chrono::steady_clock::now();
        std::set<std::size_t> mine;
        for (const auto& message : received) {
            const auto [group, number] = name_of(message);
            auto& seen = groups_.at(group);
            if (mine.insert(group).second && seen.busy_until > now) ++shared;
            seen.busy_until = now + at_work;
            if (number > seen.last + 1) ++out_of_order;
            again += number <= seen.last ? 1 : 0;
            if (number != seen.last + 1) continue;
            ++advanced;
            if (++seen.last == messages) ++complete;
        }
    }
    /// About to be deleted, or left by one who is gone.
    void finished(const std::vector<client::Message>& received) {
        const std::lock_guard lock(mutex_);
        for (const auto& message : received) groups_.at(name_of(message).first).busy_until = {};
    }
    bool is_complete() const { return complete == groups_.size(); }

    std::atomic<std::size_t> advanced = 0, complete = 0;
    std::atomic<unsigned> shared = 0, out_of_order = 0, again = 0;

private:
    struct Group {
        unsigned last = 0;
        std::chrono::steady_clock::time_point busy_until{};
    };
    static std::pair<std::size_t, unsigned> name_of(const client::Message& message) {
        const auto dash = message.body.find('-');
        return {std::stoul(message.body),
                static_cast<unsigned>(std::stoul(message.body.substr(dash + 1)))};
    }

    std::mutex mutex_;
    std::vector<Group> groups_;
};

client::Client client_of(const client::Options& nodes) {
    auto opened = client::Client::open(nodes);
    REQUIRE(opened);
    return *std::move(opened);
}

void send_all(const client::Options& nodes, std::size_t groups) {
    auto client = client_of(nodes);
    for (unsigned number = 1; number <= messages; ++number)
        for (std::size_t group = 0; group < groups; ++group) {
            const std::vector body{std::to_string(group) + '-' + std::to_string(number)};
            client::SendOptions options;
            options.group = std::to_string(group);
            options.dedup_id = body.front();  // once, whatever becomes of an answer
            const auto sent = client.send(queue, body, options);
            REQUIRE_MESSAGE(sent, sent.error().message);
        }
}

/// One of five times it is gone before it deletes anything.
void consume(const client::Options& nodes, unsigned seed, Ledger& ledger) {
    std::mt19937 chance(seed);
    auto client = client_of(nodes);
    const auto consume_batch = [&] {
        const auto received = client.receive(queue, {.count = 8, .wait = 1'000ms});
        if (!received) return;
        ledger.took(*received);
        std::this_thread::sleep_for(std::chrono::milliseconds{chance() % 10});
        const bool crashes = chance() % 5 == 0;
        ledger.finished(*received);
        if (crashes) {
            client = client_of(nodes);
            return;
        }
        std::vector<std::string> handles;
        for (const auto& message : *received) handles.push_back(message.handle);
        (void)client.delete_messages(queue, handles);  // what stays comes again
    };
    while (!ledger.is_complete()) {
        const std::size_t before = ledger.advanced;
        const auto has_advanced = [&] {
            consume_batch();
            return ledger.advanced > before || ledger.is_complete();
        };
        if (!support::check_eventually("the next message of any group", has_advanced)) return;
    }
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("each group comes in order, to one consumer at a time, while leaders are killed") {
        chaos::Nodes nodes;
        const auto groups = chaos::amount(1'000, 60), consumers = chaos::amount(50, 8),
                   kills = chaos::amount(20, 2);
        broker::AttributeChanges changes;
        changes.fifo = true;
        changes.visibility_timeout = lease.count();
        const auto all = nodes.broker();  // nodes keep their ports when they start again
        REQUIRE(client_of(all).create_queue(queue, changes));
        Ledger ledger(groups);
        std::vector<std::jthread> threads;
        threads.emplace_back([&] { send_all(all, groups); });
        for (unsigned number = 0; number < consumers; ++number)
            threads.emplace_back([&, number] { consume(all, number, ledger); });
        for (unsigned kill = 0; kill < kills; ++kill) {
            std::this_thread::sleep_for(300ms);
            const auto leader = nodes.await_leader();
            nodes.kill(leader);
            nodes.start(leader);
        }
        threads.clear();
        CHECK(ledger.out_of_order == 0);
        CHECK(ledger.shared == 0);
        MESSAGE(groups << " groups, " << consumers << " consumers, " << kills << " leaders killed, "
                       << ledger.again.load() << " messages came again");
    }
}
