// `cmq expect` and `cmq tail` beside consumers that are faster than they are. The tests suspend the
// watcher while messages come and go, so no sampling could see them.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

constexpr int status_unmet = 11, status_gap = 12;

const Broker& shared_broker() {
    static const Broker one;
    return one;
}

std::string succeed(const Words& words, const std::string& input = {},
                    const Broker& broker = shared_broker()) {
    const auto outcome = broker.cmq(words, input);
    REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
    return outcome.out;
}

/// Without rewind, as SQS creates queues in production: nothing is left of a deleted message.
void create_plain(const std::string& queue, Words options = {},
                  const Broker& broker = shared_broker()) {
    options.insert(options.begin(), {"queue", "create", queue, "--rewind", "0s"});
    succeed(options, {}, broker);
}

/// `cmq expect`, suspended from the moment that it watches until `finish`.
class SuspendedExpect {
public:
    explicit SuspendedExpect(Words words, const Broker& broker = shared_broker()) {
        const auto ready = directory_.path() / "ready";
        words.insert(words.begin(), "expect");
        words.insert(words.end(), {"--ready-file", ready.string(), "--junit", report().string()});
        process_ = broker.start_cmq(words);
        await("the ready file", [&] { return std::filesystem::exists(ready); },
              {.pause_max = std::chrono::milliseconds{1}});
        process_->signal(SIGSTOP);
    }
    Outcome finish() {
        process_->signal(SIGCONT);
        return process_->finish();
    }
    std::filesystem::path report() const { return directory_.path() / "report.xml"; }

private:
    TemporaryDirectory directory_;
    std::unique_ptr<Process> process_;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("expect sees messages that a consumer has deleted before it looks") {
        create_plain("quick");
        succeed({"send", "quick", "before"});
        succeed({"receive", "quick"});
        SuspendedExpect none({"quick", "--none", "--within", "1h"});
        SuspendedExpect all({"quick", "--count", "250", "--no-extra", "--within", "1h"});
        succeed({"send", "quick", "--lines"}, numbered_lines(250));
        succeed({"receive", "quick", "--drain"});
        // What is buffered for the others was deleted before this one started.
        succeed({"expect", "quick", "--none", "--within", "0s"});
        const auto unmet = none.finish();
        CHECK(unmet.status == status_unmet);
        CHECK_MESSAGE(has(unmet.err, "found 250 messages"), unmet.err);
        const auto met = all.finish();
        CHECK_MESSAGE(met.status == 0, met.err);
    }

    SCENARIO("tail prints every message, however it came and went") {
        create_plain("hub");
        create_plain("feeder", {"--max-receives", "1", "--dead-letter", "hub"});
        create_plain("parked");
        create_plain("origin", {"--max-receives", "1", "--dead-letter", "parked"});
        succeed({"topic", "create", "bulletin"});
        succeed({"subscribe", "bulletin", "copy", "--to", "queue:hub"});
        succeed({"send", "hub", "first"});
        const auto tail = shared_broker().start_cmq({"tail", "hub", "--count", "8"});
        REQUIRE(tail->read_line() == "first");
        tail->signal(SIGSTOP);
        const auto id_of = [](const std::string& line) { return line.substr(0, line.find('\n')); };
        succeed({"send", "hub", "sent"});
        succeed({"publish", "bulletin", "published"});
        succeed({"cancel", "hub", id_of(succeed({"send", "hub", "delayed", "--delay", "1h"}))});
        succeed({"transaction", "commit", "hub",
                 id_of(succeed({"send", "hub", "committed", "--transaction"}))});
        for (const auto& [queue, body] : {std::pair{"feeder", "dead"}, {"origin", "redriven"}}) {
            succeed({"send", queue, body});
            CHECK(shared_broker().cmq({"receive", queue, "--", "false"}).status != 0);
        }
        succeed({"queue", "drain", "parked", "hub"});
        succeed({"receive", "hub", "--drain"});
        succeed({"send", "hub", "purged"});
        succeed({"queue", "purge", "hub", "--yes"});
        tail->signal(SIGCONT);
        const auto printed = tail->finish();
        CHECK_MESSAGE(printed.status == 0, printed.err);
        CHECK(printed.out == "sent\npublished\ndelayed\ncommitted\ndead\nredriven\npurged\n");
    }

    SCENARIO("all expectations of a file watch from the start, or from their queue's creation") {
        create_plain("signal");
        create_plain("silent");
        const TemporaryDirectory home;
        const auto file = home.write("three.yaml",
                                     "- {queue: signal, within: 1h}\n"
                                     "- {queue: silent, none: true, within: 0s}\n"
                                     "- {queue: late, within: 1h}\n");
        SuspendedExpect expect({"--file", file.string()});
        succeed({"send", "silent", "noise"});
        succeed({"receive", "silent"});
        create_plain("late");
        for (const auto* queue : {"late", "signal"}) succeed({"send", queue, "here"});
        const auto outcome = expect.finish();
        CHECK(outcome.status == status_unmet);
        CHECK(outcome.out == "ok: 1 message in \"signal\"\nok: 1 message in \"late\"\n");
        CHECK_MESSAGE(has(outcome.err, ": noise"), outcome.err);
    }

    SCENARIO("a watch goes on after a restart, and fails if messages were lost to it") {
        Broker own;
        succeed({"queue", "create", "kept"}, {}, own);
        create_plain("lost", {}, own);
        SuspendedExpect kept({"kept", "--within", "1h"}, own);
        SuspendedExpect lost({"lost", "--none", "--within", "1h"}, own);
        succeed({"send", "lost", "first"}, {}, own);
        succeed({"send", "kept", "first"}, {}, own);
        for (const auto* queue : {"kept", "lost"}) succeed({"receive", queue}, {}, own);
        own.stop();
        own.restart();
        CHECK(kept.finish().status == 0);
        const auto failed = lost.finish();
        CHECK(failed.status == status_gap);
        CHECK(failed.out.empty());
        CHECK_MESSAGE(has(failed.err, "may have been missed: the leader changed or restarted"),
                      failed.err);
        CHECK(has(read_file(lost.report()), "errors=\"1\""));
    }

    SCENARIO("--consume is met by a message that another consumer has deleted") {
        create_plain("raced");
        SuspendedExpect expect({"raced", "--consume", "--within", "1h"});
        succeed({"send", "raced", "one"});
        succeed({"receive", "raced"});
        const auto outcome = expect.finish();
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(has(read_file(expect.report()), "failures=\"0\""));
    }
}
