// Subscriptions, dead letters and redrives between the shards of a real cluster.

#include <doctest/doctest.h>

#include <algorithm>
#include <regex>
#include <string>

#include "tests/support/shards.h"

using namespace cmq::support;

namespace {

std::string numbered_lines(int first, int last) {
    std::string lines;
    for (int number = first; number <= last; ++number) lines += std::to_string(number) + '\n';
    return lines;
}

/// The queue "far" has room for three messages. It and "gone" are in the second shard.
class FarQueue : public Shards {
public:
    FarQueue() : Shards(6) {
        out({"queue", "create", "far", "--max-messages", "3", "--max-message-size", "1KiB"});
        for (const auto* queue : {"near", "gone"}) out({"queue", "create", queue});
        out({"topic", "create", "events"});
        for (const auto* queue : {"near", "far"}) {
            out({"send", queue, "draft", "--attribute", "k=v"});
            good(edit_first(queue, "before the split"));
        }
        split({"1", "--queue", "far", "--queue", "gone"});
        for (const auto* queue : {"near", "far"}) {
            CHECK(bodies(queue) == "before the split\n");
            good(edit_first(queue, "after the split"));
            CHECK(out({"receive", queue, "-o", "template={body} {attributes}"}) ==
                  "after the split k=v\n");
        }
    }

    std::string bodies(const std::string& queue) const {
        const auto peeked =
            cmq({"queue", "peek", queue, "--count", "500", "-o", "template={body}"});
        return peeked.status == 4 ? std::string() : good(peeked).out;  // 4: it is empty
    }
    Outcome edit_first(const std::string& queue, const std::string& body) const {
        const auto ids = out({"queue", "peek", queue, "-o", "template={id}"});
        return cmq({"edit", queue, ids.substr(0, ids.find('\n')), body});
    }
    void await_bodies(const std::string& queue, const std::string& expected) const {
        nodes().await(queue + " with " + expected, [&] { return bodies(queue) == expected; });
    }
    void purge(const std::string& queue) const { out({"queue", "purge", queue, "--yes"}); }
    void await_failure(const std::string& subscription, const std::string& text) const {
        nodes().await(text, [&] {
            return out({"subscription", "show", subscription}).find(text) != std::string::npos;
        });
    }
    /// Replaces the subscription events.all by one whose messages wait for room in "far".
    void block(const std::string& lines) const {
        cmq({"subscription", "delete", "events.all", "--yes"}).with_status({0, 3});
        out({"subscribe", "events", "all", "--to", "queue:far"});
        out({"publish", "events", "--lines"}, lines);
        await_failure("events.all", "the queue is full");
    }
    void fail(const std::string& queue, const std::string& body) const {
        out({"send", queue, body});
        REQUIRE(cmq({"receive", queue, "--", "false"}).status == 1);
    }
};

/// Leaves "far" full.
void check_drain_and_redrive(const FarQueue& far) {
    far.out({"queue", "create", "failed"});
    for (const auto* queue : {"gone", "far"}) {
        far.out({"queue", "set", queue, "--max-receives", "1", "--dead-letter", "failed"});
        far.fail(queue, queue);
        far.await_bodies(queue, "");
    }
    far.out({"queue", "delete", "gone", "--yes"});

    far.out({"send", "near", std::string(2'000, 'x')});
    const auto large = far.cmq({"queue", "drain", "near", "far"}).with_status({0, 2});
    CHECK_MESSAGE(large.err.find("queue far takes 1024") != std::string::npos, large.err);
    far.out({"queue", "drain", "near", "far", "--allow-oversize"});
    REQUIRE(far.cmq({"receive", "far", "--", "false"}).status == 1);
    far.await_bodies("far", "");
    far.out({"queue", "redrive", "failed", "--match", "~ xxx"});
    CHECK(far.out({"receive", "far"}) == std::string(2'000, 'x') + '\n');

    far.out({"send", "near", "--lines"}, numbered_lines(1, 20));
    const auto drain = far.cmq({"queue", "drain", "near", "far"});
    CHECK(drain.status == 10);
    CHECK(drain.out == "moved 3 messages to \"far\"; 17 left in \"near\"; run it again\n");
    CHECK(far.bodies("far") == numbered_lines(1, 3));
    CHECK(far.bodies("near") == numbered_lines(4, 20));
    CHECK(far.cmq({"queue", "drain", "near", "gone"}).status == 3);
    far.purge("near");

    for (const auto& words : {Shards::Words{"queue", "redrive", "failed"},
                              Shards::Words{"queue", "redrive", "failed", "--match", "== far"}}) {
        const auto refused = far.cmq(words).with_status({0, 7});
        CHECK_MESSAGE(refused.err.find("\"far\" is full") != std::string::npos, refused.err);
    }
    far.out({"receive", "far"});
    CHECK(far.out({"queue", "redrive", "failed", "-o", "template={moved} {left}"}) == "1 1\n");
    CHECK(far.bodies("failed") == "gone\n");
    CHECK(far.bodies("far") == "2\n3\nfar\n");
}

void check_waiting_subscription(const FarQueue& far) {
    far.block(numbered_lines(1, 250) + "unwanted\n");
    far.out({"delete", "events.all", "--match", "== unwanted"});
    CHECK(far.bodies("events.all") == numbered_lines(1, 250));
    CHECK(std::ranges::count(far.out({"export", "events.all"}), '\n') == 250);
    far.out({"queue", "drain", "events.all", "near"});
    CHECK(far.bodies("near") == numbered_lines(1, 250));
    far.purge("near");

    far.block("outlives its subscription\n");
    far.block("joins it\n");
    CHECK(far.bodies("events.all") == "outlives its subscription\njoins it\n");
    far.purge("events.all");
    far.block(numbered_lines(1, 5));
    far.out({"subscription", "set", "events.all", "--to", "queue:near"});
    far.out({"publish", "events", "6"});
    far.await_bodies("near", numbered_lines(1, 6));
    CHECK(far.out({"subscription", "show", "events.all", "-o", "template={delivered} {dropped}"}) ==
          "6 0\n");
    far.purge("near");
}

/// "jobs" has a message in its outbox.
void check_tail_beside_outbox(const FarQueue& far) {
    Process tail({cmq_binary(), "tail", "jobs", "--phase", "ready", "-o", "template={body}"},
                 far.options());
    for (const auto* body : {"first", "second"}) {
        far.out({"send", "jobs", body});
        REQUIRE(tail.read_line().starts_with(body));
    }
}

void check_waiting_dead_letters(const FarQueue& far) {
    far.out({"queue", "create", "jobs", "--max-receives", "1", "--dead-letter", "far"});
    far.fail("jobs", "purged");
    CHECK(far.edit_first("jobs", "x").with_status({7}).err.find("to another shard") !=
          std::string::npos);
    check_tail_beside_outbox(far);
    far.purge("jobs");
    for (const auto* body : {"deleted", "redirected"}) far.fail("jobs", body);
    CHECK(far.out({"queue", "show", "jobs", "-o", "template={ready}"}) == "2\n");
    const auto ids = far.out({"queue", "peek", "jobs", "-o", "template={id}"});
    far.out({"delete", "jobs", "--id", ids.substr(0, ids.find('\n'))});
    far.out({"queue", "set", "jobs", "--dead-letter", "near"});
    far.await_bodies("near", "redirected\n");
    CHECK(far.out({"receive", "near", "-o", "template={dead_letter_from}"}) == "jobs\n");

    far.out({"queue", "set", "jobs", "--dead-letter", "far"});
    far.fail("jobs", "returned");
    far.out({"queue", "set", "jobs", "--dead-letter", ""});
    CHECK(far.out({"receive", "jobs", "--wait", "30s", "-o", "template={body} {receives}"}) ==
          "returned 2\n");
}

void check_purge_of_deleted_sources(const FarQueue& far) {
    const auto check_prompt = [&far](const std::string& kind, const std::string& source) {
        const auto prompt = far.cmq({kind, "delete", source}).with_status({0, 2}).err;
        CHECK_MESSAGE(prompt.find("another shard are still delivered") != prompt.npos, prompt);
    };
    far.block("purged\n");
    check_prompt("subscription", "events.all");
    far.out({"subscription", "delete", "events.all", "--yes"});
    far.out({"queue", "create", "deleted", "--max-receives", "1", "--dead-letter", "far"});
    far.fail("deleted", "purged");
    check_prompt("queue", "deleted");
    far.out({"queue", "delete", "deleted", "--yes"});
    CHECK(far.out({"cluster", "outboxes", "-o", "template={messages}"}) == "1\n1\n");
    for (const auto* source : {"events.all", "deleted"}) {
        far.purge(source);
        CHECK(far.cmq({"queue", "purge", source, "--yes"}).status == 3);
    }
}

void check_reset_of_deleted_source(const FarQueue& far) {
    far.block("stale\n");
    far.out({"subscription", "delete", "events.all", "--yes"});
    far.out({"reset"});
    CHECK(far.out({"cluster", "outboxes", "-o", "template={source}"}).empty());
    for (const auto* queue : {"near", "far"}) far.out({"queue", "create", queue});
    far.out({"topic", "create", "events"});
}

/// Nothing that the other checks removed arrives once there is room. Messages whose source was
/// deleted do.
void check_room_and_outage(FarQueue& far) {
    far.block("last\n");
    far.out({"subscription", "delete", "events.all", "--yes"});
    far.out({"queue", "set", "jobs", "--max-receives", "1", "--dead-letter", "far"});
    far.fail("jobs", "last");
    const Shards::Words failures{"cluster", "outboxes", "-o", "template={failure}"};
    far.nodes().await("two stopped outboxes", [&] {
        return far.out(failures) == "the queue is full\nthe queue is full\n";
    });
    far.out({"queue", "delete", "jobs", "--yes"});
    far.purge("far");
    far.nodes().await("empty outboxes", [&] {
        return far.out(failures).empty() && far.status().shards.at(0).outbox_messages == 0;
    });
    CHECK(far.bodies("far") == "last\nlast\n");

    far.out({"send", "far", "fills it"});
    check_reset_of_deleted_source(far);
    far.out({"subscribe", "events", "all", "--to", "queue:far"});
    for (const auto node : far.nodes_of(2)) far.nodes().kill(node);
    far.out({"publish", "events", "1"});
    far.out({"subscription", "set", "events.all", "--to", "queue:near"});
    far.out({"publish", "events", "2"});
    far.await_bodies("near", numbered_lines(1, 2));
    const auto shown = good(far.cmq({"queue", "show", "near"}));
    CHECK_MESSAGE(shown.err.find("shard 2 did not say") != std::string::npos, shown.err);
    const auto unmet = far.cmq({"expect", "near", "--none"});
    CHECK(unmet.status == 11);
    CHECK_MESSAGE(unmet.err.find("rows may be missing") != std::string::npos, unmet.err);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO(
        "messages cross between shards in order with their ids; pauses, limits and results move "
        "along") {
        const Shards shards(6);
        const auto await_output = [&](const Shards::Words& words, const std::string& expected) {
            shards.nodes().await(expected, [&] { return shards.cmq(words).out == expected; });
        };
        for (const auto* queue : {"inbox", "failed"}) shards.out({"queue", "create", queue});
        shards.out({"topic", "create", "events"});
        shards.out({"subscribe", "events", "all", "--to", "queue:inbox"});
        shards.out({"queue", "create", "slow", "--rate", "1/h", "--max-in-flight", "1",
                    "--visibility-timeout", "12h"});
        shards.out({"queue", "create", "paused"});
        shards.out({"queue", "pause", "paused", "--for", "50m"});
        for (const auto* queue : {"slow", "paused"})
            shards.out({"send", queue, "--lines"}, "1\n2\n3\n");
        shards.out({"receive", "slow"});
        shards.out({"queue", "create", "unconverted"});
        shards.out({"queue", "create", "convert", "--results", "on", "--max-receives", "1",
                    "--dead-letter", "unconverted"});
        Process sender({cmq_binary(), "send", "convert", "--lines", "--results"}, shards.options());
        sender.type("echo first; printf why >&2; false\necho second\n");
        await_output({"queue", "show", "convert", "-o", "template={ready}"}, "2\n");
        sender.signal(SIGSTOP);  // so that a result is stored during the split
        shards.cmq({"receive", "convert", "--", "sh"}).with_status({1});
        shards.split({"1", "--queue", "inbox", "--queue", "failed", "--queue", "slow", "--queue",
                      "paused", "--queue", "convert"});
        for (const auto* queue : {"slow", "paused"})
            CHECK(shards.cmq({"receive", queue}).status == 4);
        sender.signal(SIGCONT);
        shards.out({"send", "convert", "printf far >&2; false"});
        shards.cmq({"receive", "convert", "--drain", "--", "sh"}).with_status({10});
        CHECK(sender.finish().out == "first\nsecond\n");
        await_output({"queue", "peek", "unconverted", "-o", "template={dead_letter_stderr}"},
                     "why\nfar\n");
        shards.out({"queue", "create", "jobs", "--max-receives", "1", "--dead-letter", "failed"});

        const auto ids = shards.out({"publish", "events", "--lines"}, "one\ntwo\nthree\n");
        await_output({"queue", "peek", "inbox", "-o", "template={id}"}, ids);
        CHECK(shards.out({"receive", "inbox", "--drain", "-o", "template={body}"}) ==
              "one\ntwo\nthree\n");
        await_output({"subscription", "show", "events.all", "-o", "template={delivered}"}, "3\n");
        const auto flow = shards.cmq({"expect", "inbox", "--within", "0s"}).with_status({11}).err;
        for (const auto* row : {"events.all +3 +0 +0 +0 +3 ", "queue inbox +3 +0 +0 +3 +3 "})
            CHECK_MESSAGE(std::regex_search(flow, std::regex(row)), flow);

        const auto id = shards.out({"send", "jobs", "work"});
        CHECK(shards.cmq({"receive", "jobs", "--", "false"}).status == 1);
        await_output({"queue", "peek", "failed", "-o", "template={dead_letter_from} {id}"},
                     "jobs " + id);
        CHECK(shards.out({"queue", "redrive", "failed", "-o", "template={moved}"}) == "1\n");
        await_output({"queue", "peek", "jobs", "-o", "template={id}"}, id);

        shards.out({"queue", "set", "inbox", "--delay", "1h"});
        shards.out({"subscribe", "events", "slow", "--retention", "1m", "--dead-letter", "failed",
                    "--max-receives", "9"});
        const auto late = shards.out({"publish", "events", "late"});
        await_output({"queue", "show", "inbox", "-o", "template={delayed}"}, "1\n");
        shards.out({"clock", "advance", "1h"});
        await_output({"queue", "peek", "failed", "-o", "template={dead_letter_reason} {id}"},
                     "retention " + late);
        await_output({"receive", "inbox", "-o", "template={id}"}, late);

        CHECK(shards.out({"receive", "paused", "--drain"}) == "1\n2\n3\n");
        shards.out({"receive", "slow", "--no-ack"});
        shards.out({"clock", "advance", "1h"});
        CHECK(shards.cmq({"receive", "slow"}).status == 4);
    }

    SCENARIO("messages that a queue of another shard does not take stay with their source") {
        FarQueue far;
        check_drain_and_redrive(far);
        check_waiting_subscription(far);
        check_waiting_dead_letters(far);
        check_purge_of_deleted_sources(far);
        check_room_and_outage(far);
    }
}
