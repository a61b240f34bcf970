// Backup, restore and repair of a real cluster with two shards.

#include <doctest/doctest.h>

#include <chrono>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "check/checker.h"
#include "tests/chaos/load.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/remedy.h"
#include "tests/support/shards.h"

using namespace cmq::support;

namespace {

namespace fs = std::filesystem;

cmq::client::Client patient_client(cmq::client::Options options) {
    options.answer_time = std::chrono::minutes{1};
    return cmq::client::Client::open(std::move(options)).value();
}

/// Publishes numbers to "events" and consumes them from "near" and "far", first in the cluster and
/// then in its restored backup. Each queue has a checker, which takes both as one history.
class History {
public:
    explicit History(const cmq::chaos::Nodes& nodes)
        : nodes_(nodes), client_(patient_client(nodes.broker())) {}

    void continue_at(const std::string& endpoint) {
        auto options = nodes_.broker();
        options.endpoints = endpoint;
        client_ = patient_client(options);
    }

    /// A backup need not have what is published while it is made.
    enum class Kept { certainly, perhaps };

    void publish(Kept kept) {
        const cmq::check::Name name{0, next_++};
        const std::vector bodies{std::to_string(name.sequence)};
        const auto call = cmq::client::publishing("events", bodies, {.dedup_id = bodies.front()});
        const auto asked = now();
        nodes_.await("publish", [&] { return client_.put(call.value()).has_value(); });
        for (auto& [queue, checker] : checkers_) {
            checker.add(cmq::check::SendStarted{name, name.sequence, asked});
            if (kept == Kept::certainly)
                checker.add(cmq::check::SendAcknowledged{name, now()});
            else
                checker.add(cmq::check::SendUnknown{name});
        }
    }

    /// Receives and deletes up to the latest message. Returns the numbers, as they came.
    std::vector<std::uint64_t> consume(const std::string& queue) {
        std::vector<std::uint64_t> numbers;
        nodes_.await("latest message in " + queue, [&] {
            while (numbers.empty() || numbers.back() + 1 != next_)
                if (!consume_some(queue, numbers)) return false;
            return true;
        });
        return numbers;
    }

    void check_verdicts() const {
        for (const auto& [queue, checker] : checkers_) {
            const auto verdict = checker.verdict(cmq::check::Checker::Queue::drained, now());
            cmq::chaos::say("restored backup, " + queue + ": " + cmq::chaos::text_of(verdict));
            CHECK(verdict.good());
            CHECK(verdict.duplicates_unexplained() == 0);
        }
    }

private:
    cmq::check::Moment now() const {
        return std::chrono::duration_cast<cmq::check::Moment>(std::chrono::steady_clock::now() -
                                                              start_);
    }

    bool consume_some(const std::string& queue, std::vector<std::uint64_t>& numbers) {
        auto& checker = checkers_.at(queue);
        const auto asked = now();
        const auto messages = client_.receive(queue, {16, std::chrono::seconds{1}});
        const cmq::check::Span span{asked, now()};
        if (!messages) {
            if (messages.error().code != cmq::Code::empty)
                checker.add(cmq::check::ReceiveUnknown{span});
            return false;
        }
        ++answers_;
        for (const auto& message : *messages) {
            const cmq::check::Name name{0, std::stoull(message.body)};
            const auto handle = std::hash<std::string>{}(message.handle);
            const auto receives = static_cast<std::uint32_t>(message.receives);
            numbers.push_back(name.sequence);
            checker.add(cmq::check::Received{name, name.sequence, handle, receives, answers_, span,
                                             std::chrono::seconds{30}});
            const auto deleting = now();
            const auto refused = client_.delete_messages(queue, std::vector{message.handle});
            if (refused && refused->empty())
                checker.add(cmq::check::DeleteAcknowledged{name, handle, {deleting, now()}});
            else
                checker.add(cmq::check::DeleteUnknown{name, handle});
        }
        return true;
    }

    const cmq::chaos::Nodes& nodes_;
    cmq::client::Client client_;
    std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
    std::map<std::string, cmq::check::Checker> checkers_ = [] {
        std::map<std::string, cmq::check::Checker> checkers;
        for (const auto* queue : {"near", "far"}) checkers.try_emplace(queue);
        return checkers;
    }();
    std::uint64_t next_ = 0, answers_ = 0;
};

/// Publishes meanwhile, and returns the path of the backup.
fs::path back_up_under_load(const Shards& shards, History& history) {
    const std::jthread publisher([&history](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            CHECK_NOTHROW(history.publish(History::Kept::perhaps));
            std::this_thread::sleep_for(std::chrono::milliseconds{20});
        }
    });
    const auto backups = shards.nodes().directory() / "backups";
    auto path = good(shards.cmq({"backup", backups.string()})).out;
    path.pop_back();
    return path;
}

void check_refusals(const Shards& shards, const fs::path& backup) {
    const auto data = shards.nodes().directory() / "refused";
    const auto one = shards.cmq({"restore", (backup / "shard-2").string(), "--data", data.string()})
                         .with_status({2});
    CHECK_MESSAGE(one.err.find("is one shard of a backup") != std::string::npos, one.err);
    fs::rename(backup / "shard-2", backup / "aside");
    const auto half =
        shards.cmq({"restore", backup.string(), "--data", data.string()}).with_status({1});
    CHECK_MESSAGE(half.err.find("it lacks shard-2") != std::string::npos, half.err);
    CHECK(shards.cmq({"verify", backup.string()}).status == 1);
    fs::rename(backup / "aside", backup / "shard-2");
    CHECK_FALSE(fs::exists(data));
}

/// One command put each message into "near" and into the outbox towards "far". So the two queues
/// are equal only if the copies of both shards fit together.
void check_restored(const Shards& shards, const fs::path& backup, History& history) {
    const auto data = shards.nodes().directory() / "restored";
    const auto said =
        good(shards.cmq({"restore", backup.string(), "--data", data.string(), "--port=0"})).err;
    auto environment = shards.nodes().environment();
    std::vector<std::unique_ptr<Process>> servers;
    for (const std::string shard : {"shard-1", "shard-2"}) {
        const auto file = (data / shard / "cmq.yaml").string();
        CHECK_MESSAGE(said.find("cmq serve --config " + file) != std::string::npos, said);
        servers.push_back(std::make_unique<Process>(
            Shards::Words{cmq_binary(), "serve", "--config", file},
            ProcessOptions{.environment = {{"HOME", environment.at("HOME")}},
                           .error_file = data / (shard + ".log")}));
    }
    const std::string scheme = "https://127.0.0.1:";
    const auto at = said.find(scheme);
    REQUIRE_MESSAGE(at != std::string::npos, said);
    environment["CMQ_ENDPOINT"] =
        scheme + std::to_string(std::stoi(said.substr(at + scheme.size())));
    const Command restored({.environment = environment});
    shards.nodes().await("both restored shards", [&] {
        return restored.cmq({"queue", "list"}).status == 0;
    });
    history.continue_at(environment.at("CMQ_ENDPOINT"));
    history.publish(History::Kept::certainly);
    const auto local = history.consume("near");
    CHECK(history.consume("far") == local);
    history.check_verdicts();
    good(restored.cmq({"namespace", "create", "later"}));
}

void check_repair(Shards& shards) {
    auto& nodes = shards.nodes();
    good(shards.cmq({"send", "kept", "before the loss"}));
    const auto survivor = shards.leader_of(2);
    for (cmq::chaos::Number member = 3; member < 6; ++member) nodes.kill(member);
    const auto repaired =
        good(shards.cmq({"repair", nodes.data(survivor).string(), "--alone", "--apply"}));
    CHECK_MESSAGE(repaired.out.starts_with("continue its shard alone: "), repaired.out);
    nodes.start(survivor);
    nodes.await("the new epoch", [&] {
        const auto status = shards.status();
        return status.nodes.size() == 4 && status.shards.size() == 2 &&
               status.shards.back().epoch == 1 && !status.shards.back().is_recovering;
    });
    CHECK(good(shards.cmq_at(0, {"receive", "kept", "-o", "template={body}"})).out ==
          "before the loss\n");
}

/// Shard 1 is repaired while the only node of shard 2 is down.
void check_waiting_repair(Shards& shards) {
    auto& nodes = shards.nodes();
    const auto survivor = shards.leader_of(1), other = shards.leader_of(2);
    nodes.kill(other);
    for (cmq::chaos::Number member = 0; member < 3; ++member) nodes.kill(member);
    good(shards.cmq({"repair", nodes.data(survivor).string(), "--alone", "--apply"}));
    nodes.start(survivor);
    cmq::support::OnCall person{{.environment = nodes.environment()}};
    person.options.environment["CMQ_ENDPOINT"] = nodes.url(survivor, "https");
    person.follow("shard-recovering");
    nodes.start(other);
    person.await_end("shard-recovering");
}

void check_fails(const Outcome& outcome, int status, const std::string& text) {
    CHECK_MESSAGE(outcome.status == status, outcome.err);
    CHECK_MESSAGE(outcome.err.find(text) != std::string::npos, outcome.err);
}

/// Topic "events" in shard 1 feeds "near" there, and "far" in shard 2. The backup has "saved" in
/// both, and lacks "later". It also has a namespace in each shard. Node 6 is a spare.
struct BackedUp {
    BackedUp() {
        good(shards.cmq({"topic", "create", "events"}));
        for (const std::string queue : {"near", "far"}) {
            good(shards.cmq({"queue", "create", queue}));
            good(shards.cmq({"subscribe", "events", queue, "--to", "queue:" + queue}));
        }
        shards.split({"1", "--queue", "far"});
        shards.join();
        publish("saved", "saved\n");
        for (const std::string shard : {"1", "2"}) {
            const auto space = "gone" + shard;
            good(shards.cmq({"namespace", "create", space, "--shard", shard}));
            good(shards.cmq({"queue", "create", "jobs", "--namespace", space}));
            good(shards.cmq({"schedule", "add", "tick", "--every", "1m", "--to", "jobs", "go",
                             "--namespace", space}));
        }
        good(shards.cmq({"backup", path("backups")}));
        publish("later", "saved\nlater\n");
        shards.nodes().await("an empty outbox", [this] {
            return good(shards.cmq({"cluster", "outboxes"})).out.find("far") == std::string::npos;
        });
    }

    std::string path(const std::string& name) const {
        return (shards.nodes().directory() / name).string();
    }

    void await_bodies(const std::string& queue, const std::string& bodies) const {
        shards.nodes().await(bodies + " in " + queue, [&] {
            return shards.cmq_at(spare, {"queue", "peek", queue, "-o", "template={body}"}).out ==
                   bodies;
        });
    }

    void publish(const std::string& body, const std::string& in_far) const {
        good(shards.cmq({"publish", "events", body}));
        await_bodies("far", in_far);
    }

    Outcome restore(const std::string& shard, Shards::Words more = {"--yes"}) const {
        more.insert(more.begin(),
                    {"restore", path("backups"), "--shard", shard, "--join",
                     shards.nodes().url(spare, "https"), "--data", path(shard), "--port=0"});
        return shards.cmq(more);
    }

    void delete_namespace(const std::string& space) const {
        good(shards.cmq({"namespace", "delete", space, "--with-contents", "--yes"}));
    }

    void start_restored(const std::string& shard) {
        auto place = cmq::chaos::steady_place();
        place.data = path(shard);
        shards.nodes().add_joined(place);
    }

    void check_turned_away(cmq::chaos::Number node) const {
        const auto data = shards.nodes().data(node);
        const Process returned(
            {cmq_binary(), "serve", "--dev", "--data", data.string(), "--port=0"},
            {.environment = {{"HOME", path("work")}}, .error_file = path("returned.log")});
        shards.nodes().await("a lost node to be refused",
                             [&] { return fs::exists(data / "removed"); });
        CHECK_FALSE(fs::is_empty(data / "log"));
    }

    static constexpr cmq::chaos::Number spare = 6;
    Shards shards{6};
};

/// It begins before the cluster has missed shard 2.
void check_partial_backup(const BackedUp& site) {
    const auto& shards = site.shards;
    auto partial = shards.cmq({"backup", site.path("backups"), "--partial", "--without-secrets"});
    check_fails(partial, 10, "the backup lacks shard 2");
    REQUIRE_FALSE(partial.out.empty());
    partial.out.pop_back();
    CHECK(good(shards.cmq({"verify", partial.out})).out.find("lacks shard 2") != std::string::npos);
    Shards::Words whole{"restore",          partial.out,     "--data",
                        site.path("whole"), "--new-secrets", "--port=0"};
    check_fails(shards.cmq(whole), 2, "lacks shard 2");
    whole.emplace_back("--partial");
    CHECK(good(shards.cmq(whole)).err.find("remove-shard 2 --lost") != std::string::npos);
}

void await_queues(const Shards& shards, std::size_t shard, std::uint64_t count) {
    shards.nodes().await(std::to_string(count) + " queues in shard " + std::to_string(shard), [&] {
        const auto all = shards.status().shards;
        return all.size() >= shard && all[shard - 1].queues == count;
    });
}

/// Node 5 usually dies before the new shard has trimmed, which then waits for it.
void split_and_lose_founder(Shards& shards) {
    const auto leader = shards.leader_of(1);
    const Process split(
        {cmq_binary(), "cluster", "split", "1", "--queue", "far", "--queue", "kept"},
        shards.options());
    await("the end of the split",
          [&] { return shards.nodes().log(leader).find("split_finishes") != std::string::npos; },
          {.pause_max = std::chrono::milliseconds{1}});
    shards.nodes().kill(5);
    await_queues(shards, 2, 2);
    cmq::chaos::say("the split is " + shards.status().shards.front().split);
}

void check_restore_from_parent(Shards& shards, const std::string& backups) {
    auto& nodes = shards.nodes();
    const auto lost_id = std::stoull(good(shards.cmq({"send", "kept", "lost"})).out);
    for (cmq::chaos::Number node = 3; node < 5; ++node) nodes.kill(node);
    good(shards.cmq({"publish", "events", "waits"}));
    auto place = cmq::chaos::steady_place();
    place.data = nodes.directory() / "child";
    const auto said =
        good(shards.cmq({"restore", backups, "--shard", "2", "--join", nodes.url(0, "https"),
                         "--data", place.data.string(), "--port=0", "--yes"}))
            .err;
    CHECK_MESSAGE(said.find("from before the split") != std::string::npos, said);
    const auto restored = nodes.add_joined(place);
    nodes.await("the waiting message", [&] {
        return shards.cmq({"receive", "far", "--drain"}).out.ends_with("waits\n");
    });
    CHECK(std::stoull(good(shards.cmq({"send", "kept", "new"})).out) > lost_id);
    for (int spare = 0; spare < 2; ++spare) shards.join();
    shards.await_settled();
    await_queues(shards, 2, 2);
    CHECK(good(shards.cmq({"receive", "kept", "--drain"})).out == "saved\nnew\n");
    nodes.stop(restored);
    good(shards.cmq({"verify", place.data.string()}));
}

/// The other shard serves, but not in place of the survivor's.
void check_doctor_at_survivor(Shards& shards, cmq::chaos::Number survivor) {
    std::string told;
    shards.nodes().await("the survivor to miss its leader", [&] {
        const auto url = shards.nodes().url(survivor, "https");
        told = shards.cmq({"doctor", "--endpoint", url, "-o", "json"}).with_status({0, 1}).out;
        return told.find("\"not-ready\"") != told.npos;
    });
    CHECK_MESSAGE(told.find("the cluster serves") == told.npos, told);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("each of two shards is lost whole, and restored into the running cluster") {
        BackedUp site;
        auto& shards = site.shards;
        check_fails(site.restore("2", {}), 2, "give --yes");
        check_fails(site.restore("2"), 7, "of shard 2 is running");
        check_fails(site.restore("3"), 3, "has no backup of shard 3");
        auto parent = good(shards.cmq({"backup", site.path("parent"), "--shard", "1"})).out;
        parent.pop_back();
        check_fails(shards.cmq({"restore", parent + "/shard-1", "--shard", "2", "--join",
                                shards.nodes().url(0, "https"), "--data", site.path("2"),
                                "--port=0", "--yes"}),
                    3, "lacks the queues of shard 2");

        site.delete_namespace("gone2");
        for (cmq::chaos::Number node = 4; node < 6; ++node) shards.nodes().kill(node);
        check_doctor_at_survivor(shards, 3);
        shards.nodes().kill(3);
        good(shards.cmq({"publish", "events", "waits"}));
        check_partial_backup(site);
        good(site.restore("2"));  // from the backup before the partial one
        site.check_turned_away(3);
        site.start_restored("2");
        site.await_bodies("far", "saved\nwaits\n");
        site.publish("unsaved", "saved\nwaits\nunsaved\n");
        site.await_bodies("near", "saved\nlater\nwaits\nunsaved\n");
        await_queues(shards, 2, 1);
        site.delete_namespace("gone1");
        good(shards.cmq({"namespace", "create", "newer"}));
        const auto create = [&shards](const std::string& space) {
            return std::stoull(
                good(shards.cmq({"namespace", "create", space, "-o", "template={number}"})).out);
        };
        const auto deleted_number = create("brief");  // No backup of shard 1 knows it.
        site.delete_namespace("brief");
        good(shards.cmq({"backup", site.path("backups"), "--shard", "2"}));

        for (cmq::chaos::Number node = 0; node < 3; ++node) shards.nodes().kill(node);
        check_fails(site.restore("1"), 2, "--secrets");
        const auto secrets = shards.nodes().data(BackedUp::spare) / "identity" / "secrets.pem";
        good(site.restore("1", {"--yes", "--secrets", secrets.string()}));
        site.start_restored("1");
        site.await_bodies("near", "saved\nlater\nwaits\n");
        site.check_turned_away(1);
        site.publish("new", "saved\nwaits\nunsaved\nnew\n");
        good(shards.cmq({"namespace", "show", "newer"}));
        CHECK(create("newest") == deleted_number + 1);
        await_queues(shards, 1, 1);
    }

    SCENARIO("a shard without a backup is not found, even if the cluster cannot be asked") {
        Broker broker;
        const TemporaryDirectory place;
        const std::string whole = place.path() / "whole", bare = place.path() / "bare";
        auto named = good(broker.cmq({"backup", whole})).out;
        named.pop_back();
        good(broker.cmq({"backup", bare, "--without-secrets"}));
        broker.stop();
        for (const auto& backup : {whole, named, bare})
            check_fails(broker.cmq({"restore", backup, "--shard", "2", "--join", broker.https(),
                                    "--data", place.path() / "new", "--port=0", "--yes"}),
                        3, backup == bare ? "--secrets FILE" : "cannot connect");
    }

    SCENARIO("a split that loses a node is backed up, and its shard restored from before it") {
        Shards shards(6);
        good(shards.cmq({"topic", "create", "events"}));
        for (const auto* queue : {"near", "far", "kept"})
            good(shards.cmq({"queue", "create", queue}));
        for (const std::string queue : {"near", "far"})
            good(shards.cmq({"subscribe", "events", queue, "--to", "queue:" + queue}));
        good(shards.cmq({"send", "kept", "saved"}));
        const auto early = (shards.nodes().directory() / "early").string();
        good(shards.cmq({"backup", early}));

        split_and_lose_founder(shards);
        History history(shards.nodes());
        history.publish(History::Kept::certainly);
        check_restored(shards, back_up_under_load(shards, history), history);
        check_restore_from_parent(shards, early);
    }

    SCENARIO("two shards are backed up at one moment and restored, and one is repaired") {
        Shards shards(6);
        for (const auto* queue : {"near", "far", "kept"})
            good(shards.cmq({"queue", "create", queue}));
        good(shards.cmq({"topic", "create", "events"}));
        for (const std::string queue : {"near", "far"})
            good(shards.cmq({"subscribe", "events", queue, "--to", "queue:" + queue}));
        shards.split({"1", "--queue", "far", "--queue", "kept"});
        History history(shards.nodes());
        for (int deleted = 0; deleted < 3; ++deleted) history.publish(History::Kept::certainly);
        for (const auto* queue : {"near", "far"}) history.consume(queue);
        for (int waiting = 0; waiting < 5; ++waiting) history.publish(History::Kept::certainly);

        const auto backup = back_up_under_load(shards, history);
        shards.nodes().await("the copiers to leave",
                             [&] { return shards.status().nodes.size() == 6; });
        good(shards.cmq({"verify", backup.string()}));
        check_refusals(shards, backup);
        check_restored(shards, backup, history);
        check_repair(shards);
        check_waiting_repair(shards);
    }
}
