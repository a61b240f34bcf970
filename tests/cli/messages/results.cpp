// `cmq send --results` and `cmq results`.
#include <doctest/doctest.h>

#include <csignal>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;
using Words = std::vector<std::string>;

namespace {

constexpr auto outcomes = "template={job} {outcome} {status} {attempts} {output}";

void create(const std::string& queue, Words options = {}) {
    options.insert(options.begin(), {"queue", "create", queue, "--results", "on"});
    good(options);
}

/// Returns a sender whose jobs are in the queue. Its input is still open.
std::unique_ptr<Process> start_sender(const std::string& queue, const std::string& lines,
                                      Words options = {}, const Broker& on = broker()) {
    options.insert(options.begin(), {"send", queue, "--lines", "--results"});
    auto sender = on.start_cmq(options);
    sender->type(lines);
    const auto all = std::to_string(count(lines, "\n") - count(lines, "\n\n")) + '\n';
    await("the jobs", [&] {
        return on.cmq({"queue", "show", queue, "-o", "template={ready}"}).out == all;
    });
    return sender;
}

/// Runs each body as a script.
Outcome work(const std::string& queue, const Broker& on = broker(),
             std::source_location place = std::source_location::current()) {
    return on.cmq({"receive", queue, "--until-empty", "--parallel", "3", "--", "sh"}, {}, place);
}

/// Returns its ticket.
std::string interrupt(Process& sender) {
    sender.signal(SIGINT);
    CHECK(sender.read_line().empty());
    const auto ended = sender.finish();
    CHECK(ended.status == 130);
    REQUIRE_MESSAGE(has(ended.err, "cmq results "), ended.err);
    return ended.err.substr(ended.err.size() - 33, 32);
}

std::string first_of(const std::string& queue, const std::string& key) {
    const auto peeked = good({"queue", "peek", queue, "--phase", "ready", "-o", "json"}).out;
    return nlohmann::json::parse(peeked)["messages"][0][key].get<std::string>();
}

/// Returns the output of a command that must end with `status`, and say `part`.
std::string failing(const Words& words, int status, const std::string& part,
                    const std::string& input = {}) {
    const auto ended = broker().cmq(words, input);
    CHECK_MESSAGE(ended.status == status, ended.err);
    CHECK_MESSAGE(has(ended.err, part), ended.err);
    return ended.out;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("results come in the order of the input, byte for byte, while the input is open") {
        create("ordered");
        const auto sender =
            start_sender("ordered",
                         "echo try $CMQ_MESSAGE_RECEIVES; [ $CMQ_MESSAGE_RECEIVES = 2 ]\n"
                         "true\n"
                         R"(printf ' \377\0+\n')"
                         "\n");
        CHECK(work("ordered").out.empty());
        CHECK(sender->read_line() == "try 2");
        CHECK(good(sender->finish()).out == std::string(" \xff\0+\n", 5));
    }

    TEST_CASE("a consumer that runs no program leaves its jobs unreported, over several pages") {
        create("many");
        const auto sender =
            start_sender("many", numbered_lines(600), {"-o", "template={job} {outcome}"});
        good({"receive", "many", "--drain"});
        CHECK(count(sender->finish().with_status({1}).out, " unreported\n") == 600);
    }

    TEST_CASE("a job fails for good after its attempts, and cut output fails the sender") {
        create("failing", {"--max-message-size", "1KiB"});
        const auto sender = start_sender("failing", "echo half; echo why >&2; exit 3\nseq 999\n",
                                         {"--attempts", "2", "-o", "json"});
        work("failing").with_status({10});
        const auto ended = sender->finish();
        CHECK(ended.status == 1);
        CHECK_MESSAGE(has(ended.err, "exit 3) failed after 2 attempts: exit status 3\nwhy\n"),
                      ended.err);
        const auto results = nlohmann::json::parse(ended.out)["results"];
        CHECK(results[0]["status"] == 3);
        CHECK(results[0]["output"] == "half\n");
        CHECK(results[0]["stderr"] == "why\n");
        CHECK(results[1]["output_cut"] == true);
        CHECK(results[1]["output"] == numbered_lines(999).substr(0, 1024));
    }

    TEST_CASE("a dead letter keeps its standard error; a redrive or rewind changes no result") {
        good({"queue", "create", "dead"});
        create("dying", {"--dead-letter", "dead", "--max-receives", "1"});
        const auto ticket = interrupt(
            *start_sender("dying", "echo why >&2; exit 3\nprintf $CMQ_MESSAGE_RECEIVES\n"));
        work("dying").with_status({10});
        CHECK(first_of("dead", "dead_letter_stderr") == "why\n");
        good({"rewind", "dying", "--to", "30m"});
        CHECK(work("dying").out == "2");
        good({"queue", "redrive", "dead"});
        good({"receive", "dying"});
        const auto resumed = broker().cmq({"results", "dying", ticket, "-o", outcomes});
        CHECK(resumed.status == 10);
        CHECK(resumed.out == "1 failed 3 1 \n2 succeeded 0 1 1\n");
        CHECK(broker().cmq({"results", "dying", ticket}).status == 3);
        CHECK(broker().cmq({"send", "dying", "x", "--results", "--attempts", "2"}).status == 2);
    }

    TEST_CASE("a sender never waits for a job that has left its queue") {
        create("left");
        good({"queue", "create", "elsewhere"});
        auto sender = start_sender("left", "a\nb\n", {"-o", "template={outcome}"});
        good({"cancel", "left", first_of("left", "id")});
        good({"queue", "drain", "left", "elsewhere"});
        CHECK(sender->finish().out == "cancelled\nmoved\n");
        for (const auto& words : {Words{"queue", "purge", "left", "--yes"},
                                  Words{"queue", "delete", "left", "--yes"}}) {
            sender = start_sender("left", "a\nb\n");
            good(words);
            const auto ended = sender->finish();
            CHECK(ended.status == 1);
            CHECK_MESSAGE(has(ended.err, "2 of 2 jobs did not succeed"), ended.err);
        }
    }

    TEST_CASE("results need the attribute, and go with deduplication but not with transactions") {
        good({"queue", "create", "plain"});
        const auto refused = broker().cmq({"send", "plain", "x", "--results"});
        CHECK(refused.status == 2);
        CHECK(has(refused.err, "cmq queue set plain --results on"));
        CHECK(broker().cmq({"send", "plain", "x", "-o", outcomes}).status == 2);
        good({"queue", "set", "plain", "--results", "on"});
        CHECK(broker().cmq({"send", "plain", "x", "--results", "--transaction"}).status == 2);
        const auto worker = broker().start_cmq({"receive", "plain", "--follow", "--", "cat"});
        const std::string line = "{\"body\":\"x\",\"dedup_id\":\"once\"}\n";
        CHECK(good({"send", "plain", "--ndjson", "--results"}, line + line).out == "x\n");
        CHECK(broker().cmq({"send", "plain", "x", "--results", "--dedup-id=once"}).status == 7);
    }

    TEST_CASE("results outlast a restart and a quota, and expire a retention after the last job") {
        Broker own;
        good(own.cmq({"queue", "create", "slow", "--results", "on", "--retention", "4d"}));
        const auto sender =
            start_sender("slow", "echo 1; exit 1\nseq 999\n", {"--attempts=1"}, own);
        own.cmq({"receive", "slow", "--", "sh"}).with_status({1});
        CHECK(sender->read_line() == "1");
        const auto ticket = interrupt(*sender);
        good(own.cmq({"clock", "advance", "3d"}));
        good(own.cmq({"namespace", "set", "1", "--max-bytes", "1KiB"}));
        good(work("slow", own));
        CHECK(own.cmq({"send", "slow", "x"}).status == 8);
        own.kill();
        own.restart();
        good(own.cmq({"clock", "advance", "95h"}));
        const auto resumed = own.cmq({"results", "slow", ticket});
        CHECK(resumed.status == 10);  // for the job that the sender has printed
        CHECK(resumed.out == numbered_lines(999));

        const auto forgotten = interrupt(*start_sender("slow", "true\n", {}, own));
        good(work("slow", own));
        good(own.cmq({"clock", "advance", "97h"}));
        await("the expiry", [&] {
            return has(own.cmq({"queue", "show", "slow", "-o", "json"}).out, "uncollected_result");
        });
        CHECK(own.cmq({"results", "slow", forgotten}).status == 3);
    }

    TEST_CASE("uncollected results follow the retention, but last at least a day") {
        Broker own;
        good(own.cmq({"queue", "create", "kept", "--results", "on"}));
        const auto abandon = [&] {
            const auto ticket = interrupt(*start_sender("kept", "echo 1\n", {}, own));
            good(work("kept", own));
            return ticket;
        };
        const auto first = abandon(), second = abandon();
        good(own.cmq({"clock", "advance", "300d"}));
        own.kill();
        own.restart();
        CHECK(good(own.cmq({"results", "kept", first})).out == "1\n");
        const auto young = abandon();
        good(own.cmq({"clock", "advance", "23h"}));
        CHECK(own.cmq({"queue", "set", "kept", "--retention", "2h"}).status == 7);
        good(own.cmq({"queue", "set", "kept", "--retention", "2h", "--yes"}));
        await("the expiry", [&] { return !has(own.cmq({"results", "kept"}).out, second); });
        CHECK(good(own.cmq({"results", "kept", young})).out == "1\n");
    }

    TEST_CASE("--older-than deletes the tickets that are finished and old") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results", "on"}));
        const auto send = [&](const std::string& ticket) {
            good(own.cmq({"send", "q", "true", "--results", "--detach", "--ticket", ticket}));
        };
        interrupt(*start_sender("q", "true\n", {}, own));
        send("old");
        good(work("q", own));
        good(own.cmq({"clock", "advance", "8d"}));
        send("young");
        good(work("q", own));
        send("waiting");
        good(own.cmq({"clock", "advance", "2d"}));
        const auto delete_old = [&](const std::string& age) {
            return good(own.cmq({"results", "q", "--delete", "--older-than", age, "-o",
                                 "template={deleted}"}))
                .out;
        };
        CHECK(delete_old("7d") == "2\n");
        CHECK(delete_old("0s") == "1\n");
        CHECK(own.cmq({"results", "q", "-o", "template={ticket} {waiting}"}).out == "waiting 1\n");
        CHECK(own.cmq({"results", "q", "--older-than", "1d"}).status == 2);
        CHECK(own.cmq({"results", "q", "waiting", "--delete", "--older-than", "1d"}).status == 2);
    }

    TEST_CASE("repeating a named batch sends what is missing, and other input is refused") {
        create("named");
        const Words send{"send", "named", "--lines", "--results", "--ticket=friday"};
        start_sender("named", "echo a\n\necho b\n", {"--ticket=friday"})->signal(SIGKILL);
        work("named");
        CHECK(failing({"results", "named", "friday"}, 10, "incomplete") == "a\nb\n");
        CHECK(failing(send, 7, "job 2", "echo a\necho other\n").empty());
        failing(send, 7, "cmq results named friday --delete", "echo a\n");
        failing(send, 2, "line 4", "echo a\n\necho b\n\xff\necho d\n");
        const auto worker = broker().start_cmq({"receive", "named", "--wait=5m", "--", "sh"});
        CHECK(good(send, "echo a\n\necho b\necho c\n").out == "a\nb\nc\n");
        CHECK(good({"results", "named", "friday", "-o", "template={job} {line} {input}"}).out ==
              "1 1 echo a\n2 3 echo b\n3 4 echo c\n");
        CHECK(failing(send, 7, "--resume", "echo a\n\necho b\necho c\n").empty());
        good({"results", "named", "friday", "--delete"});
        failing({"results", "named", "friday"}, 3, "ticket");
        CHECK(good(send).out.empty());
    }

    TEST_CASE("a detached batch is listed, cancelled and retried, over several pages") {
        create("kept");
        const auto all = numbered_lines(600);
        CHECK(good({"send", "kept", "--lines", "--results", "--ticket=t", "--detach"}, all)
                  .out.empty());
        const Words list{"results", "kept", "-o", "template={ticket} {done} {failed} {waiting}"};
        good({"receive", "kept", "--", "true"});
        CHECK(good(list).out == "t 1 0 599\n");
        CHECK(good({"results", "kept", "t", "--cancel"}).out == "cancelled 599 jobs\n");
        CHECK(good(list).out == "t 1 599 0\n");
        good({"results", "kept", "t", "--retry", "--detach"});
        CHECK(good({"receive", "kept", "--drain"}).out == all.substr(2));
        CHECK(failing({"results", "kept", "t", "-o", "template={input}"}, 10, "--rerun") == all);
        CHECK(failing({"results", "kept", "t", "--unordered", "-o", "template={job}"}, 10,
                      "599 of 600") == all);
    }

    TEST_CASE("--unordered and --halt do not wait for an earlier job") {
        create("halting");
        for (Words options : {Words{}, Words{"--ticket=t"}}) {
            options.insert(options.end(), {"--unordered", "--halt=2", "--attempts=1", "-o",
                                           "template={job} {outcome}"});
            const auto sender = start_sender("halting", "true\nfalse\nfalse\ntrue\n", options);
            const auto held =
                good({"receive", "halting", "--no-ack", "-o", "template={handle}"}).out;
            for (const auto* line : {"2 failed", "3 failed"}) {
                broker().cmq({"receive", "halting", "--", "sh"}).with_status({1});
                CHECK(sender->read_line() == line);
            }
            CHECK(sender->read_line() == "4 cancelled");
            good({"delete", "halting", held.substr(0, held.size() - 1)});
            const auto ended = sender->finish();
            CHECK(ended.out == "1 unreported\n");
            CHECK(ended.status == 1);
            CHECK_MESSAGE(has(ended.err, "halted after 2 failures"), ended.err);
        }
    }

    TEST_CASE("the broker halts a batch without its sender, until a command changes the limit") {
        create("steps.fifo");
        Words send{"send",         "steps.fifo", "--lines",  "--results", "--group=g",
                   "--attempts=1", "--ticket=t", "--detach", "--halt=1"};
        const std::string steps = "false\necho removed\n";
        const auto report = [](int status, const std::string& part) {
            work("steps.fifo").with_status({0, 1, 10});
            return failing({"results", "steps.fifo", "t"}, status, part);
        };
        good(send, steps);
        CHECK(report(1, "halted after 1 failure\n").empty());
        good({"results", "steps.fifo", "t", "--retry", "--detach", "--halt=1"});
        CHECK(report(1, "cancelled 1 job").empty());
        failing({"results", "steps.fifo", "t"}, 1, "cmq results steps.fifo t --halt 1 --retry\n");
        send.back() = "--resume";
        good(send, steps + "echo more\n");
        CHECK(report(10, "2 of 3 jobs") == "more\n");
        good({"results", "steps.fifo", "t", "--retry", "--detach"});
        broker().cmq({"receive", "steps.fifo", "--", "sh"}).with_status({1});
        failing({"results", "steps.fifo", "t", "--halt=1"}, 10, "halted after 1 failure\n");
        good({"results", "steps.fifo", "t", "--retry", "--detach"});
        CHECK(report(10, "1 of 3 jobs") == "removed\nmore\n");
    }

    TEST_CASE("a retry removes a dead letter, and an edited one rejoins its ticket") {
        good({"queue", "create", "typos"});
        create("typed", {"--dead-letter=typos", "--max-receives=1"});
        const Words send{"send", "typed", "ehco a", "--results", "--ticket=t", "--detach"};
        good(send);
        work("typed").with_status({1});
        CHECK(has(good({"results", "typed", "t", "--retry", "--detach"}).err,
                  "retrying 1 job; removed 1 dead letter\n"));
        work("typed").with_status({1});
        good({"edit", "typos", first_of("typos", "id"), "echo a"});
        CHECK(good({"queue", "redrive", "typos"}).out == "moved 1 message\n");
        CHECK(work("typed").out == "a\n");
        CHECK(good({"results", "typed", "t"}).out == "a\n");
        failing(send, 7, "nothing ran");
    }

    TEST_CASE("old results say their age and expire, and --rerun starts afresh once they end") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results=on", "--retention=3d"}));
        const auto worker = own.start_cmq({"receive", "q", "--follow", "--", "sh"});
        const auto send = [&](Words words) {
            words.insert(words.begin(), {"send", "q", "echo >> runs; wc -l < runs", "--results",
                                         "--ticket=nightly"});
            return good(own.cmq(words));
        };
        send({"--rerun", "--detach"});
        await("the job", [&] {
            return own.cmq({"results", "q", "-o", "template={done}"}).out == "1\n";
        });
        CHECK(send({"--resume"}).out == "1\n");
        CHECK(own.cmq({"send", "q", "--file=missing", "--results", "--ticket=nightly", "--rerun"})
                  .status == 2);
        CHECK(good(own.cmq({"results", "q", "nightly"})).out == "1\n");
        const auto fresh = send({"--rerun"});
        CHECK(fresh.out == "2\n");
        CHECK_FALSE(has(fresh.err, "nothing ran"));
        good(own.cmq({"clock", "advance", "2d"}));
        const auto stale = own.cmq({"send", "q", "true", "--ticket=nightly"}).with_status({7});
        CHECK_MESSAGE(has(stale.err, " 2d"), stale.err);
        CHECK(send({"--resume"}).out == "2\n");
        good(own.cmq({"clock", "advance", "2d"}));
        await("the expiry", [&] { return own.cmq({"results", "q"}).out.empty(); });
        CHECK(send({}).out == "3\n");
    }

    TEST_CASE("--rerun resumes a night that timed out, and starts afresh once it has ended") {
        create("nights");
        const auto send = [](const std::string& jobs, Words words) {
            words.insert(words.begin(),
                         {"send", "nights", "--lines", "--ticket=n", "--attempts=1"});
            return broker().cmq(words, jobs);
        };
        const auto tickets = [] {
            return good({"results", "nights", "-o", "template={done} {failed} {waiting}"}).out;
        };
        good(send("echo 1\nfalse\n", {"--rerun", "--detach"}));
        CHECK(send("echo 1\nfalse\n", {"--rerun", "--timeout=1s"}).status == 5);
        CHECK(send("echo 2\n", {"--rerun"}).status == 7);
        CHECK(tickets() == "0 0 2\n");
        work("nights").with_status({10});
        CHECK(tickets() == "1 1 0\n");
        const auto refused = send("echo 2\n", {});
        CHECK(refused.status == 7);
        CHECK(has(refused.err, "--rerun"));
        for (int night = 0; night < 2; ++night) {  // Nobody reads the results.
            good(send("echo 2\n", {"--rerun", "--detach"}));
            CHECK(tickets() == "0 0 1\n");
            work("nights");
        }
        CHECK(good({"results", "nights", "n"}).out == "2\n");
    }

    TEST_CASE("a ticket that lacks only the end of its input is not taken for a new batch") {
        create("almost");
        const auto sender = start_sender("almost", "echo a\n", {"--ticket=n"});
        sender->signal(SIGKILL);
        sender->finish();
        work("almost");
        failing({"send", "almost", "--lines", "--ticket=n"}, 7, "--resume", "echo a\n");
    }

    TEST_CASE("--rerun resumes a ticket whose input has not ended") {
        create("unended");
        const auto sender = start_sender("unended", "echo a\n", {"--ticket=n"});
        sender->signal(SIGKILL);
        sender->finish();
        work("unended");
        good({"send", "unended", "--lines", "--ticket=n", "--rerun", "--detach"},
             "echo a\necho b\n");
        CHECK(good({"results", "unended", "-o", "template={done} {waiting}"}).out == "1 1\n");
    }

    TEST_CASE("--ticket, --halt and --attempts imply --results") {
        create("implied");
        const auto worker = broker().start_cmq({"receive", "implied", "--follow", "--", "cat"});
        for (const auto* option : {"--ticket=t", "--halt=1", "--attempts=1"})
            CHECK(good({"send", "implied", "output", option}).out == "output\n");
        CHECK(has(good({"results", "implied", "-o", "table"}).out, "ALL SENT"));
    }

    TEST_CASE("--failed prints only the unsuccessful jobs, and keeps the exit status") {
        create("sifted");
        good({"send", "sifted", "--lines", "--ticket=t", "--attempts=1", "--detach"},
             "echo a\nexit 3\necho c\nexit 4\n");
        good({"send", "sifted", "echo fine", "--ticket=fine", "--detach"});
        work("sifted").with_status({10});
        CHECK(failing({"results", "sifted", "t", "--failed", "-o", "template={input}"}, 10,
                      "2 of 4") == "exit 3\nexit 4\n");
        const auto listed = failing({"results", "sifted", "t", "--failed", "-o", "json"}, 10, "");
        CHECK(nlohmann::json::parse(listed)["results"].size() == 2);
        CHECK(broker().json({"results", "sifted", "fine", "--failed"})["results"].empty());
    }

    TEST_CASE("a waiting sender names the job that has run longest") {
        create("stuck", {"--visibility-timeout=1h"});
        auto options = broker().options();
        const auto log = broker().directory() / "stuck";
        options.error_file = log;
        const Process sender({cmq_binary(), "send", "stuck", "slow-input", "--ticket=t"}, options);
        auto id = good({"receive", "stuck", "--wait=5m", "--no-ack", "-o", "template={id}"}).out;
        id.pop_back();
        await("the job", [&] { return has(read_file(log), id + " (slow-input)"); });
    }

    TEST_CASE("a sender prints later results after another reader has closed its ticket") {
        create("reopened");
        const auto sender = start_sender("reopened", "echo a\n", {"--unordered"});
        work("reopened");
        CHECK(sender->read_line() == "a");
        const auto ticket = good({"results", "reopened"}).out.substr(0, 32);
        good({"results", "reopened", ticket});
        sender->type("echo b\n");
        good({"receive", "reopened", "--wait=20s", "--", "sh"});
        CHECK(good(sender->finish()).out == "b\n");
    }

    TEST_CASE("a sender whose results another reader took exits with 10") {
        create("shared");
        const auto sender = start_sender("shared", "echo a\necho b\n");
        good({"receive", "shared", "--", "sh"});
        CHECK(sender->read_line() == "a");
        sender->signal(SIGSTOP);
        work("shared");
        good({"results", "shared", good({"results", "shared"}).out.substr(0, 32)});
        sender->signal(SIGCONT);
        const auto ended = sender->finish();
        CHECK(ended.status == 10);
        CHECK_MESSAGE(has(ended.err, "another reader took or deleted 1 of 2 results"), ended.err);
    }

    TEST_CASE("--unordered finds a result behind several pages of unfinished jobs") {
        create("overtaken", {"--priorities"});
        std::string jobs;
        for (int job = 1; job <= 900; ++job)
            jobs += job == 600 ? "{\"body\":\"x\",\"priority\":9}\n" : "{\"body\":\"x\"}\n";
        good({"send", "overtaken", "--ndjson", "--results", "--ticket=t", "--detach"}, jobs);
        const auto reader = broker().start_cmq(
            {"results", "overtaken", "t", "--unordered", "-o", "template={job}"});
        good({"receive", "overtaken"});
        CHECK(reader->read_line() == "600");
        good({"receive", "overtaken", "--drain"});
        CHECK(count(reader->finish().with_status({1}).out, "\n") == 899);
    }

    TEST_CASE("--retry waits for room, and queues each failed job once") {
        create("narrow");
        good({"send", "narrow", "--lines", "--results", "--ticket=t", "--detach", "--attempts=1"},
             numbered_lines(9));
        good({"results", "narrow", "t", "--cancel"});
        good({"queue", "set", "narrow", "--max-messages=2"});
        const auto worker =
            broker().start_cmq({"receive", "narrow", "--follow", "--", "grep", "-v", "1"});
        CHECK(failing({"results", "narrow", "t", "--retry"}, 10, "retrying 9 jobs\n") ==
              numbered_lines(9).substr(2));
        CHECK_FALSE(has(broker().cmq({"doctor"}).with_status({0, 1}).out, "\"narrow\" dropped"));
    }

    TEST_CASE("a function's batch is split, so that no sender reads about another message") {
        create("split.fifo");
        good({"send", "split.fifo", "job-plain", "--group=other"});
        for (const std::string name : {"a", "bad", "c"})
            good({"send", "split.fifo", "job-" + name, "--group=g", "--results", "--detach",
                  "--ticket", name});
        const auto run = [](const std::string& end) {
            return broker().cmq(
                {"receive", "split.fifo", "--lambda-event", "--", "sh", "-c",
                 R"(all=$(grep -o 'job-[a-z]*' | xargs); echo $all >&2; echo "\"$all\""; )" + end});
        };
        CHECK(run("[ $all != job-bad ]").with_status({10}).out ==
              "\"job-plain\"\n\"job-a\"\n\"job-bad\"\n");
        for (const auto* job : {"job-bad", "job-c"}) REQUIRE(has(good(run("true")).out, job));
        for (const std::string name : {"a", "c"})
            CHECK(good({"results", "split.fifo", name, "-o", "template={stderr}{output}{attempts}"})
                      .out == "job-" + name + "\n\"job-" + name + "\"\n1\n");
    }

    TEST_CASE("an unnamed ticket is listed, and the command to resume keeps its options") {
        create("resumed");
        good({"context", "add", "other"});
        const auto sender =
            start_sender("resumed", "a\n", {"--context=other", "-o", "template={job}"});
        sender->signal(SIGINT);
        const auto said = sender->finish().err;
        const auto ticket = good({"results", "resumed"}).out.substr(0, 32);
        CHECK_MESSAGE(has(said, ticket + " --context other -o 'template={job}'\n"), said);
        failing({"results", "resumed", ticket, "--retry"}, 2, "named ticket");
        good({"results", "resumed", ticket, "--delete"});
        CHECK(broker().cmq({"receive", "resumed"}).status == 4);
    }

    TEST_CASE("options that do not fit a batch are refused, and so is -0") {
        create("unfit");
        for (const auto* option : {"--unordered", "--redeliveries=1", "--await-reader"})
            failing({"send", "unfit", "x", option}, 2, "--results");
        failing({"send", "unfit", "x", "--halt=1", "--transaction"}, 2, "--transaction");
        failing({"results", "unfit", "--failed"}, 2, "TICKET");
        failing({"results", "unfit", std::string(32, 'a'), "--failed"}, 2, "named ticket");
        failing({"results", "unfit", "t", "--failed", "--retry", "--detach"}, 2, "--failed");
        failing({"send", "unfit", "x", "--results", "--rerun"}, 2, "--ticket");
        failing({"send", "unfit", "x", "--results", "--detach"}, 2, "--ticket");
        failing({"send", "unfit", "x", "--results", "--ticket=a b"}, 2, "64 letters");
        failing({"send", "unfit", "x", "--results", "-o", "template={line}"}, 2, "named ticket");
        failing({"results", "unfit", ""}, 2, "TICKET");
        failing({"results", "unfit", "--delete"}, 2, "TICKET");
        failing({"results", "unfit", "t", "--retry", "--delete"}, 2, "with --retry");
        failing({"results", "unfit", "-o", "template={job}"}, 2, "{job}");
        failing({"send", "-0", "unfit"}, 2, "--null");
        failing({"send", "unfit", "-0", "--lines"}, 2, "--null");
        failing({"send", "unfit", "-0"}, 2, "--null");
        good({"send", "unfit", "--", "-0"});
        CHECK(good({"receive", "unfit", "--drain"}).out == "-0\n");
    }

    TEST_CASE("a job without a report may not have run, and --redeliveries gives it another try") {
        const Broker own;
        good(own.cmq({"queue", "create", "lost", "--results", "on"}));
        for (const std::string spare : {"0", "1"}) {
            const auto sender = start_sender("lost", "true\n",
                                             {"--attempts=1", "--redeliveries", spare, "-o",
                                              "template={outcome} {may_not_have_run:json}"},
                                             own);
            good(own.cmq({"receive", "lost", "--no-ack"}));
            good(own.cmq({"clock", "advance", "1m"}));
            work("lost", own);
            const auto ended = sender->finish();
            CHECK(ended.out == (spare == "0" ? "failed true\n" : "succeeded false\n"));
            CHECK(has(ended.err, "may not have run") == (spare == "0"));
        }
    }

    TEST_CASE("a sender without progress says why, and a named one waits for room") {
        good({"queue", "create", "crowded", "--max-messages=1"});
        good({"send", "crowded", "x"});
        create("blocked", {"--dead-letter=crowded", "--max-receives=1"});
        create("small", {"--max-messages=2"});
        create("paused");
        good({"queue", "pause", "paused"});
        auto options = broker().options();
        const auto log = broker().directory() / "stalls";
        options.error_file = log;
        const Process blocked({cmq_binary(), "send", "blocked", "x", "--results"}, options);
        const Process paused({cmq_binary(), "send", "paused", "x", "--results"}, options);
        Process small({cmq_binary(), "send", "small", "--lines", "--results", "--ticket=t"},
                      options);
        small.type(numbered_lines(20));
        broker().cmq({"receive", "blocked", "--wait=5m", "--", "false"}).with_status({1});
        for (const auto* cause : {"waiting for room", "no worker is receiving from \"small\"",
                                  "is paused", "\"crowded\" is full"})
            await(cause, [&] { return has(read_file(log), cause); });
        const auto worker =
            broker().start_cmq({"receive", "small", "--follow", "--arg", "--", "echo"});
        CHECK(good(small.finish()).out == numbered_lines(20));
    }

    TEST_CASE("kept results show as bytes, and a sender that they block names --delete") {
        const Broker own;
        good(own.cmq({"queue", "create", "big", "--results=on", "--rewind=0s"}));
        const auto worker = own.start_cmq({"receive", "big", "--follow", "--", "sh"});
        const auto size =
            good(own.cmq({"send", "big", "seq 9999", "--results", "--ticket=old"})).out.size();
        CHECK(std::stoull(own.cmq({"queue", "list", "-o", "template={bytes}"}).out) >= size);
        CHECK(std::stoull(own.cmq({"results", "big", "-o", "template={bytes}"}).out) >= size);
        good(own.cmq({"namespace", "set", "1", "--max-bytes", "10KiB"}));
        for (const auto* option : {"--ticket=new", "--attempts=1"}) {
            const auto refused = own.cmq({"send", "big", "true", "--results", option});
            CHECK(refused.status == 8);
            CHECK_MESSAGE(has(refused.err, "cmq results big TICKET --delete"), refused.err);
        }
        good(own.cmq({"results", "big", "old", "--delete"}));
        good(own.cmq({"send", "big", "true", "--results", "--ticket=new"}));
    }
}
