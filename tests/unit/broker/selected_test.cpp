// Messages that are named by their ids, and the reasons of dead letters.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker_in_memory.h"

namespace cmq::broker::test::selected {
namespace {

/// "q", whose dead letters go to "dead".
void create_both(Broker& broker, AttributeChanges with, FormatVersion format = jobs_format) {
    REQUIRE(broker.apply(RaiseFormat{format, {}}));
    REQUIRE(broker.apply(CreateQueue{"dead", {}}));
    with.dead_letters = "dead";
    REQUIRE(broker.create(with));
}

Outcome fail_next(Broker& broker, std::string_view reason, bool is_final = false) {
    const auto taken = broker.take(1);
    REQUIRE(taken.size() == 1);
    return broker.apply(ChangeVisibility{"q", taken[0].handle.value, 0, {}, reason, is_final});
}

/// "ATTEMPTS REASON" of each dead letter.
std::vector<std::string> failures(Broker& broker) {
    const auto page = broker.state->ask({broker.space, Peek{"dead", {}, 0, 100}}, broker.now);
    std::vector<std::string> all;
    for (const auto& item : std::get<Peeked>(*page).items)
        all.push_back(std::to_string(item.origin->receives) + ' ' + item.origin->reason);
    return all;
}

void restart(Broker& broker) {
    broker.flush();
    const auto before = broker.state->hash();
    REQUIRE(broker.reload());
    CHECK(broker.state->hash() == before);
}

struct Lookup {
    std::vector<Selected> found{};
    int pages = 0;
};

Lookup look_up(Broker& broker, std::string_view queue, MessageId id) {
    Lookup lookup;
    for (std::optional<std::uint64_t> from = 0; from; ++lookup.pages) {
        const Query query{broker.space, FindMessages{queue, {id}, *from}};
        const auto page = std::get<Peeked>(*broker.state->ask(query, broker.now));
        for (const auto& item : page.items) lookup.found.push_back({item.sequence, item.id});
        from = page.next;
    }
    return lookup;
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("selected: the last reason survives restarts until the message is too old") {
        Broker broker;
        create_both(broker, {.max_age = 300});
        REQUIRE(broker.send_many(2));
        REQUIRE(fail_next(broker, "exit status 1"));
        REQUIRE(fail_next(broker, "exit status 2"));
        restart(broker);
        broker.now += 301s;
        broker.settle();
        restart(broker);
        CHECK(failures(broker) == std::vector<std::string>{"2 exit status 2", "0 max age"});
    }

    TEST_CASE("selected: from version 18, each failed attempt is counted and keeps its reason") {
        Broker broker;
        REQUIRE(broker.apply(RaiseFormat{successor_format, {}}));
        REQUIRE(broker.create({.visibility_timeout = 30}));
        const auto id = std::get<Sent>(*broker.send()).first;
        const auto last_error = [&broker] {
            const auto page = broker.state->ask({broker.space, Peek{"q", {}}}, broker.now);
            return std::get<Peeked>(*page).items.at(0).last_error;
        };
        REQUIRE(fail_next(broker, "too early"));
        CHECK(broker.view().failures.value().failed_attempts == 0);
        CHECK(last_error().empty());

        const auto upgraded = broker.now += 1s;
        REQUIRE(broker.apply(RaiseFormat{outcome_format, {}}));
        const auto check = [&](std::uint64_t attempts, std::string_view reason) {
            restart(broker);
            const auto summary = broker.view().failures.value();
            CHECK(summary.failed_attempts == attempts);
            CHECK(summary.counted_from == upgraded);
            CHECK(summary.last_failure == (attempts ? std::optional(broker.now) : std::nullopt));
            CHECK(last_error() == reason);
        };
        check(0, "");
        REQUIRE(fail_next(broker, "exit status 1"));
        check(1, "exit status 1");
        REQUIRE(broker.change(broker.take(1).at(0).handle.value, 10));  // an extension
        check(1, "exit status 1");
        broker.now += 10s;
        broker.settle();
        check(2, "timeout");
        REQUIRE(broker.receive());
        REQUIRE(broker.apply(ReleaseSelected{"q", look_up(broker, "q", id).found}));
        check(3, "released");
        REQUIRE(broker.consume(1) == 1);
        CHECK(broker.view().failures->failed_attempts == 3);
        CHECK(!broker.view().failures->last_drop);
    }

    TEST_CASE("selected: a consumer can make a dead letter at once") {
        Broker broker;
        create_both(broker, {.max_receives = 5});
        REQUIRE(broker.send_many(3));
        const std::string longest(reason_bytes_max, 'x');
        REQUIRE(fail_next(broker, longest, true));
        CHECK(refused(fail_next(broker, longest + 'x', true)) == Reason::out_of_range);
        CHECK(failures(broker) == std::vector{"1 " + longest});
        REQUIRE(broker.set({.dead_letters = ""}));
        CHECK(refused(fail_next(broker, "bad", true)) == Reason::dead_letters);
        CHECK(broker.view().in_flight == 2);
    }

    TEST_CASE("selected: no reason is stored before its format is in force") {
        Broker broker;
        create_both(broker, {.max_receives = 1}, digest_format);
        REQUIRE(broker.send());
        REQUIRE(broker.take(1).size() == 1);
        broker.now += 31s;
        broker.settle();
        CHECK(failures(broker) == std::vector<std::string>{"1 "});
        broker.flush();
        for (const auto table : {Table::block, Table::held})
            for (const auto& row : broker.rows.scan(table))
                CHECK(version_of(row.value.value_or("")) < jobs_format);
    }

    TEST_CASE("selected: a dead letter is found in pages, deep in a cold backlog") {
        Options options;
        options.clean_blocks_max = 2;
        Broker broker(options);
        create_both(broker, {.max_receives = 1});
        const auto id = std::get<Sent>(*broker.send()).first;
        const Send filler{"dead", 0, {}, std::vector<std::string_view>(16, "body")};
        for (int batches = 0; batches < 1'100; ++batches) REQUIRE(broker.apply(filler));
        REQUIRE(fail_next(broker, "bad"));
        restart(broker);

        const auto lookup = look_up(broker, "dead", id);
        CHECK(lookup.pages == 2);
        REQUIRE(lookup.found.size() == 1);
        CHECK(lookup.found[0].sequence.value == 17'600);
        const Selected other{Sequence{5}, id}, beyond{Sequence{UINT64_MAX}, id};
        const DeleteSelected command{"dead", {other, beyond, lookup.found[0], lookup.found[0]}};
        CHECK(std::get<Moved>(*broker.apply(command)).count == 1);
        CHECK(look_up(broker, "dead", id).found.empty());
        CHECK(broker.state->counts().held_in_memory == 0);
        CHECK(broker.state->counts().ready == 17'600);
    }

    TEST_CASE("selected: a redrive stops at a full queue, and loses nothing") {
        Broker broker;
        create_both(broker, {.max_messages = 1, .max_receives = 1, .any_range = true});
        const auto id = std::get<Sent>(*broker.send()).first;
        REQUIRE(fail_next(broker, "bad"));
        REQUIRE(broker.send());
        const RedriveSelected command{"dead", look_up(broker, "dead", id).found};
        CHECK(std::get<Moved>(*broker.apply(command)).full == "q");
        REQUIRE(broker.consume(1) == 1);
        CHECK(std::get<Moved>(*broker.apply(command)).count == 1);
        CHECK(look_up(broker, "q", id).found.size() == 1);
    }
}

}  // namespace cmq::broker::test::selected
