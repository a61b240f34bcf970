// Backups of a broker that is in use, and what is restored from them.
#include <doctest/doctest.h>
#include <signal.h>

#include <atomic>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>

#include "auth/join_token.h"
#include "client/join.h"
#include "cluster/join/join.h"
#include "cluster/join/lost_identity.h"
#include "engine/storage/checkpoint.h"
#include "node/identity/joined.h"
#include "node/identity/setup.h"
#include "node/node.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"

using namespace cmq::support;
using Json = nlohmann::json;
namespace fs = std::filesystem;
using namespace std::chrono_literals;

namespace {

std::string numbers(int count) {
    std::string lines;
    for (int at = 1; at <= count; ++at) lines += "number " + std::to_string(at) + '\n';
    return lines;
}

/// Sends to a queue of its own, and moves messages from one queue to another, until it ends.
class Traffic {
public:
    explicit Traffic(const Broker& broker) : broker_(broker) {
        for (const auto* queue : {"busy", "here", "there"})
            good(broker.cmq({"queue", "create", queue}));
        good(broker.cmq({"send", "here", "--lines"}, numbers(moved)));
        sender_ = std::jthread([this] {
            while (!ends_) (void)broker_.cmq({"send", "busy", "--lines"}, numbers(100));
        });
        mover_ = broker.start_cmq({"queue", "redrive", "here", "--to", "there", "--rate", "50"});
    }
    ~Traffic() {
        ends_ = true;
        mover_->signal(SIGINT);
        (void)mover_->finish();
    }
    static constexpr int moved = 1'000;

private:
    const Broker& broker_;
    std::atomic<bool> ends_ = false;
    std::unique_ptr<Process> mover_;
    std::jthread sender_;
};

/// Messages of all kinds: ready, in flight, delayed and deleted.
void fill(const Broker& broker) {
    good(broker.cmq({"queue", "create", "orders", "--rewind", "1h"}));
    good(broker.cmq({"send", "orders", "--lines"}, numbers(60)));
    good(broker.cmq({"send", "orders", "later", "--delay", "1h"}));
    good(broker.cmq({"receive", "orders", "--count", "3"}));
    good(broker.cmq({"receive", "orders", "--no-ack"}));
}

Json messages_in(const Broker& broker, const std::string& queue) {
    const auto seen = good(broker.cmq({"queue", "peek", queue, "--count", "100", "-o", "json"}));
    auto messages = Json::parse(seen.out)["messages"];
    for (auto& message : messages) message.erase("delay");   // what is left of it
    for (auto& message : messages) message.erase("holder");  // only the leader knows it (M23)
    for (auto& message : messages) message.erase("in_flight_for");
    return messages;
}

/// By id: who is a member, and whether it votes.
std::map<std::string, std::string> members_of(const Broker& broker) {
    std::map<std::string, std::string> members;
    const auto status = Json::parse(good(broker.cmq({"cluster", "status", "-o", "json"})).out);
    for (const auto& node : status.at("nodes"))
        members[node.at("id")] = node.at("role") == "learner" ? "learner" : "votes";
    return members;
}

std::string backup(const Broker& broker, const fs::path& to) {
    auto path = good(broker.cmq({"backup", to.string()})).out;
    REQUIRE(path.ends_with("Z\n"));
    path.pop_back();
    CHECK((fs::status(path).permissions() & fs::perms{077}) == fs::perms::none);
    return path;
}

/// Each message is in one of the two queues, whenever it moved.
void check_moved(const Broker& broker) {
    std::multiset<std::string> bodies;
    for (const auto* queue : {"here", "there"}) {
        std::istringstream lines(broker.cmq({"receive", queue, "--drain"}).with_status({0, 4}).out);
        for (std::string line; std::getline(lines, line);) bodies.insert(line);
    }
    CHECK(bodies.size() == Traffic::moved);
    CHECK(std::set(bodies.begin(), bodies.end()).size() == Traffic::moved);
}

/// Returns the data directory.
fs::path restore(const Broker& from, const fs::path& backups, const std::string& name) {
    const auto data = from.directory() / name;
    good(from.cmq({"restore", backups.string(), "--data", data.string()}));
    return data;
}

/// Sends a message to `queue`, which is created if need be, and returns it as it is received.
Json lease_new(const Broker& broker, const std::string& queue) {
    good(broker.cmq({"queue", "create", queue, "--visibility-timeout", "1h"}));
    good(broker.cmq({"send", queue, "new"}));
    const auto received = good(broker.cmq({"receive", queue, "--no-ack", "-o", "json"}));
    return Json::parse(received.out).at("messages").at(0);
}

/// As it was when `expected` was seen.
void check_restored(const Broker& from, const fs::path& backups, const Json& expected) {
    const auto data = from.directory() / "restored";
    const auto restored = good(from.cmq({"restore", backups.string(), "--data", data.string()}));
    CHECK(restored.err.find("warning: keys that were revoked") != std::string::npos);
    CHECK(restored.err.find("cmq serve --config " + (data / "cmq.yaml").string()) !=
          std::string::npos);
    Broker broker(data);
    CHECK(messages_in(broker, "orders") == expected);
    CHECK(members_of(broker).size() == 1);
    const auto audit = [](const Broker& of, const std::string& action) {
        return good(of.cmq({"audit", "--action", action, "-o", "template={action} {detail}"})).out;
    };
    CHECK(audit(broker, "CreateJoinToken").ends_with("backup=true\n"));
    CHECK(audit(broker, "StartBackup").starts_with("StartBackup address="));
    CHECK(audit(broker, "RestoreBackup").starts_with("RestoreBackup asOf="));
    check_moved(broker);
    CHECK(good(broker.cmq({"send", "orders", "new"})).err.empty());
    broker.stop();
    broker.restart();
    CHECK(members_of(broker).size() == 1);
}

Outcome refused_start(const Broker& broker, const fs::path& data) {
    const auto start =
        broker.cmq({"serve", "--dev", "--data", data.string(), "--port=0", "--background"});
    if (start.status == 0) broker.cmq({"stop", "--data", data.string()});
    CHECK(start.status != 0);
    return start;
}

std::string join_token(const Broker& broker) {
    auto token = good(broker.cmq({"cluster", "token"})).out;
    token.pop_back();
    return token;
}

/// A second or third node of a broker's cluster.
struct Joined {
    TemporaryDirectory own;
    std::unique_ptr<Process> process;

    explicit Joined(const Broker& broker, const fs::path& elsewhere = {}) {
        const auto place = elsewhere.empty() ? own.path() : elsewhere;
        process = broker.start_cmq({"serve", "--dev", "--join", broker.https(), "--token",
                                    join_token(broker), "--data", (place / "data").string(),
                                    "--port", "0", "--port-file", (place / "ports.json").string()});
    }
    ~Joined() {
        process->signal(SIGTERM);
        (void)process->finish();
    }
};

int copies_in_sync(const Broker& broker) {
    const auto status = broker.cmq({"cluster", "status", "-o", "json"});
    return status.status == 0 ? Json::parse(status.out).at("copies_in_sync").get<int>() : 0;
}

void await_copies(const Broker& broker, int count) {
    await(std::to_string(count) + " in-sync replicas",
          [&] { return copies_in_sync(broker) == count; });
}

/// A node in this process, as `cmq backup` runs one.
std::unique_ptr<cmq::node::Node> open_copier(const Broker& broker, const fs::path& data) {
    const auto files = cmq::store::system_files();
    cmq::node::Options options;
    options.data = data;
    options.dev = options.only_copies = true;
    options.peer_port = cmq::node::choose_ports(*files, data, options.listen, 0)->peer;
    const auto token = join_token(broker);
    const auto key = cmq::net::make_key().value();
    const cmq::cluster::JoinRequest request{token,
                                            *cmq::net::make_request(key),
                                            "127.0.0.1:" + std::to_string(*options.peer_port),
                                            "https://127.0.0.1:1",
                                            "",
                                            {}};
    const auto answer =
        cmq::client::join({broker.https(), cmq::auth::read_token(token)->fingerprint,
                           std::string(cmq::cluster::join_path), cmq::cluster::encode(request)});
    REQUIRE_MESSAGE(answer, answer.error().message);
    REQUIRE(cmq::node::write_joined(*files, data, key, *cmq::cluster::decode_join_answer(*answer)));
    auto node = cmq::node::Node::open(options);
    REQUIRE_MESSAGE(node, node.error().message);
    return *std::move(node);
}

/// Sends `signal` to a backup that has joined, and is not finished. Its exit status.
int cut_short(const Broker& broker, const fs::path& to, int signal) {
    int status = 0;
    await("a backup that the signal interrupts", [&] {
        const auto backup = broker.start_cmq({"backup", to.string()});
        await("the backup to join", [&] { return fs::exists(to / "unfinished" / "log"); },
              {.pause_max = 1ms});
        backup->signal(signal);
        status = backup->finish().status;
        return status != 0;
    });
    return status;
}

/// But for the lock, which stays.
std::size_t entries_in(const fs::path& directory) {
    std::size_t count = 0;
    for (const auto& entry : fs::directory_iterator(directory))
        if (entry.path().filename() != "lock") ++count;
    return count;
}

/// Returns the data directory of a node that has joined `broker`, caught up, and stopped.
fs::path stopped_member(const Broker& broker, const TemporaryDirectory& place) {
    const Joined member(broker, place.path());
    await_copies(broker, 2);
    return place.path() / "data";
}

/// Kills `cmq repair --alone --apply` at its `nth` use of a system call. Returns false if it ended
/// before that.
bool is_killed_leaving(const Broker& broker, const fs::path& data, const std::string& call,
                       int nth) {
    auto options = broker.options();
    options.environment["ASAN_OPTIONS"] = "detect_leaks=0";       // which strace does not allow
    options.environment["TMPDIR"] = data.parent_path().string();  // for what it leaves behind
    const auto done = run({strace(), "-fqq", "-o/dev/null", "-etrace=" + call,
                           "-einject=" + call + ":signal=KILL:when=" + std::to_string(nth),
                           cmq_binary(), "repair", data.string(), "--alone", "--apply"},
                          options);
    REQUIRE_MESSAGE((done.status == 0 || done.status == killed_status), done.err);
    return done.status == killed_status;
}

void check_is_told_to_finish_leaving(const Broker& broker, const std::string& data) {
    const auto verified = broker.cmq({"verify", data});
    const auto repaired = broker.cmq({"repair", data, "--apply"});
    const auto start =
        broker.cmq({"serve", "--dev", "--background", "--port", "0", "--data", data});
    if (start.status == 0) broker.cmq({"stop", "--data", data});
    CHECK(verified.status == 1);
    CHECK(repaired.status == 12);
    CHECK(Json::parse(broker.cmq({"repair", data, "--alone", "-o", "json"})
                          .with_status({0, 1, 7})
                          .out)["sound"] == false);
    for (const auto& said : {verified.out, repaired.err, start.err})
        CHECK_MESSAGE(said.find(data + " --alone --apply") != std::string::npos, said);
}

std::map<fs::path, std::string> contents_of(const fs::path& folder) {
    std::map<fs::path, std::string> contents;
    for (const auto& file : fs::recursive_directory_iterator(folder))
        if (file.is_regular_file())
            contents[file.path().lexically_relative(folder)] = read_file(file.path());
    return contents;
}

std::string cluster_of(const fs::path& data) {
    const auto identity = cmq::cluster::look_at_identity(*cmq::store::system_files(), data);
    REQUIRE((identity && *identity));
    return (*identity)->cluster;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a backup under traffic has all that was acknowledged before, as it was") {
        const Broker broker;
        fill(broker);
        const auto expected = messages_in(broker, "orders");
        const auto backups = broker.directory() / "backups";
        {
            const Traffic traffic(broker);
            backup(broker, backups);
        }
        CHECK(members_of(broker).size() == 1);
        CHECK(good(broker.cmq({"audit"})).out.find("EndBackup") != std::string::npos);
        check_restored(broker, backups, expected);
    }

    SCENARIO(
        "ids and handles since a backup are not given out again, however often it is restored") {
        const Broker broker;
        good(broker.cmq({"clock", "advance", "1h"}));  // the backup seems to be from the future
        const auto kept = lease_new(broker, "older");
        const auto backups = broker.directory() / "backups";
        backup(broker, backups);
        std::multimap<std::string, Json> earlier;
        for (const auto* queue : {"older", "younger"})
            earlier.emplace(queue, lease_new(broker, queue));
        for (const auto* name : {"first", "second"}) {
            const Broker restored(restore(broker, backups, name));
            for (const auto* queue : {"older", "younger"}) {
                const auto leased = lease_new(restored, queue);
                for (auto [at, end] = earlier.equal_range(queue); at != end; ++at) {
                    const auto& stale = at->second;
                    CHECK(leased.at("id") != stale.at("id"));
                    CHECK(restored.cmq({"delete", queue, stale.at("handle")}).status != 0);
                }
                good(restored.cmq({"delete", queue, leased.at("handle")}));
                earlier.emplace(queue, leased);
            }
            good(restored.cmq({"delete", "older", kept.at("handle")}));
        }
    }

    SCENARIO("a key that is taken out of the restored file before the first start is gone") {
        const Broker broker;
        const auto backups = broker.directory() / "backups";
        backup(broker, backups);
        const auto data = restore(broker, backups, "restored");
        std::ofstream(data / "identity/secret_id") << "AKIDheir\n";
        std::ofstream(data / "identity/keys.yaml")
            << "keys: [{id: AKIDheir, secret_key_file: secret_key}]\n";
        const Broker restored(data);
        CHECK(good(restored.cmq({"key", "list", "-o", "plain"})).out == "AKIDheir\n");
    }

    SCENARIO("another cluster takes what a restored one pushes to it") {
        const Broker broker, far;
        const TemporaryDirectory files;
        const auto& key = far.environment();
        good(far.cmq({"queue", "create", "copies"}));
        good(broker.cmq({"topic", "create", "news"}));
        good(broker.cmq({"subscribe", "news", "far", "--to", "cmq+" + far.http() + "/copies",
                         "--secret-file",
                         files.write("key", key.at("CMQ_SECRET_ID") + ':' +
                                                read_file(key.at("CMQ_SECRET_KEY_FILE")))}));
        for (const auto* name : {"older", "newer"}) backup(broker, broker.directory() / name);
        const auto check_pushed = [&far](const Broker& from, const std::string& body) {
            good(from.cmq({"publish", "news", body}));
            await("the push of " + body, [&] {
                return from.cmq({"queue", "peek", "news.far"}).status != 0;
            });
            CHECK(far.cmq({"receive", "copies", "--drain"}).out == body + '\n');
        };
        check_pushed(broker, "original");
        for (const std::string name : {"older", "newer"})
            check_pushed(Broker(restore(broker, broker.directory() / name, name + "-restored")),
                         name);
    }

    SCENARIO("a cluster of three has the same members and votes after a backup") {
        const Broker broker;
        const Joined second(broker), third(broker);
        await_copies(broker, 3);
        fill(broker);
        const auto expected = messages_in(broker, "orders");
        const auto members = members_of(broker);
        const auto backups = broker.directory() / "backups";
        {
            const Traffic traffic(broker);
            backup(broker, backups);
        }
        CHECK(members_of(broker) == members);
        check_restored(broker, backups, expected);
    }

    SCENARIO("a node that takes a backup gets no vote, though a third one would") {
        const Broker broker;
        const Joined second(broker);
        await_copies(broker, 2);
        const auto members = members_of(broker);
        const TemporaryDirectory place;
        const auto node = open_copier(broker, place.path());
        await("the first copied entry", [&] { return node->copied().entries != 0; });
        for (int looks = 0; looks < 40; ++looks) {  // it would have one after a third of them
            auto others = members_of(broker);
            CHECK(others.erase(std::to_string(node->id().value)) == 1);
            CHECK(others == members);
            CHECK(copies_in_sync(broker) == 2);
            std::this_thread::sleep_for(50ms);
        }
        node->stop();
    }

    SCENARIO("one node that is left of three goes on alone, with all that it has") {
        TemporaryDirectory place;
        Json expected;
        {
            Broker broker;
            const Joined third(broker);
            Joined second(broker, place.path());
            await_copies(broker, 3);
            fill(broker);
            expected = messages_in(broker, "orders");
            await_copies(broker, 3);
            broker.kill();
        }
        const auto data = (place.path() / "data").string();
        const Broker other;
        std::string lost;
        SUBCASE("sound") {}
        SUBCASE("without the mark of its log") { lost = "log/mark"; }
        SUBCASE("without its state") { lost = "state"; }
        SUBCASE("with damage that needs no other node") { lost = "log/1.seg"; }
        bool waits = false;
        SUBCASE("waiting for bodies from the others, as after an earlier repair") { waits = true; }
        if (waits) {
            const auto files = cmq::store::system_files();
            auto state =
                cmq::engine::CheckpointWriter::open(*files, fs::path(data) / "state/0001.db");
            REQUIRE((state && state->lack_bodies({1})));
        }
        if (!lost.empty()) REQUIRE(fs::remove_all(fs::path(data) / lost) > 0);
        const auto told = other.cmq({"repair", data, "--alone"});
        CHECK(told.status == (lost.empty() && !waits ? 7 : 1));
        CHECK_MESSAGE(told.err.find("nothing was changed") != std::string::npos, told.err);
        CHECK_MESSAGE(told.err.ends_with(" --alone --apply\n"), told.err);
        good(other.cmq({"repair", data, "--alone", "--apply"}));
        if (lost.empty() && !waits) {  // a new node.db has a new name, and needs a new certificate
            fs::remove(fs::path(data) / "node.db");
            good(other.cmq({"repair", data, "--apply"}));
        }
        const Broker left(data);
        CHECK(members_of(left).size() == 1);
        CHECK(messages_in(left, "orders") == expected);
        CHECK(good(left.cmq({"audit"})).out.find("RepairAlone") != std::string::npos);
    }

    SCENARIO("a member that was interrupted while it left its cluster only lets that be finished") {
        TemporaryDirectory place;
        const Broker broker;
        fill(broker);
        const auto member = stopped_member(broker, place);
        SUBCASE("sound") {}
        SUBCASE("without its state") { fs::remove_all(member / "state"); }
        SUBCASE("without its CA") { fs::remove(member / "identity" / "ca_key.pem"); }
        const auto data = place.path() / "copy";
        const auto before = contents_of(member);
        int interruptions = 0;
        for (const auto* call : {"fsync", "fdatasync"})
            for (int nth = 1;; ++nth) {
                CAPTURE(call);
                CAPTURE(nth);
                fs::remove_all(data);
                fs::copy(member, data, fs::copy_options::recursive);
                if (!is_killed_leaving(broker, data, call, nth)) break;
                if (contents_of(data) == before) continue;
                ++interruptions;
                if (cluster_of(data) == cluster_of(member))
                    check_is_told_to_finish_leaving(broker, data.string());
                good(broker.cmq({"repair", data.string(), "--alone", "--apply"}));
                good(broker.cmq({"verify", data.string()}));
            }
        CHECK(interruptions > 10);
        CHECK(messages_in(Broker(data), "orders") == messages_in(broker, "orders"));
    }

    SCENARIO("a node that joined is not called sound without what it got then") {
        TemporaryDirectory place;
        const Broker broker;
        const auto data = stopped_member(broker, place);
        const auto identity = data / "identity";
        SUBCASE("its key") { fs::remove(identity / "node_key.pem"); }
        SUBCASE("the CA") {
            for (const auto* name : {"ca.pem", "ca_key.pem"}) fs::remove(identity / name);
        }
        SUBCASE("what it was told of the cluster") {
            std::ofstream(identity / "cluster.json") << 'x';
        }
        SUBCASE("all of that") { fs::remove_all(identity); }
        CHECK(broker.cmq({"verify", data.string()}).status == 1);
        const auto said = refused_start(broker, data).err;
        CHECK_MESSAGE(said.find("cmq repair") != std::string::npos, said);
        CHECK(broker.cmq({"repair", data.string(), "--apply"}).status == 12);
    }

    SCENARIO("a copy goes on alone without what it needed only for the other members") {
        const Broker broker;
        fill(broker);
        const fs::path copy = backup(broker, broker.directory() / "backups");
        SUBCASE("its key") { fs::remove(copy / "identity" / "node_key.pem"); }
        SUBCASE("what it was told of the cluster") {
            std::ofstream(copy / "identity" / "cluster.json") << 'x';
        }
        const auto restored = restore(broker, copy, "restored");
        good(broker.cmq({"repair", copy.string(), "--alone", "--apply"}));
        for (const auto& data : {restored, copy})
            CHECK(messages_in(Broker(data), "orders") == messages_in(broker, "orders"));
    }

    SCENARIO("the last node goes on alone without its node.db or its CA") {
        TemporaryDirectory place;
        Broker broker;
        fill(broker);
        auto data = stopped_member(broker, place);
        const auto expected = messages_in(broker, "orders");
        const Broker other;
        SUBCASE("one that joined") {}
        SUBCASE("the founder") {
            broker.stop();
            data = place.path() / "founder";
            fs::copy(broker.data(), data, fs::copy_options::recursive);
        }
        for (const auto* lost : {"node.db", "identity/ca.pem", "identity/ca_key.pem"}) {
            CAPTURE(lost);
            const auto copy = place.path() / "copy";
            fs::remove_all(copy);
            fs::copy(data, copy, fs::copy_options::recursive);
            fs::remove(copy / lost);
            const auto refused = other.cmq({"repair", copy.string(), "--apply"});
            CHECK(refused.status == 12);
            CHECK_MESSAGE(refused.err.find("add --alone") != std::string::npos, refused.err);
            good(other.cmq({"repair", copy.string(), "--alone", "--apply"}));
            const Broker left(copy);
            CHECK(messages_in(left, "orders") == expected);
            const Joined next(left);
            await_copies(left, 2);
        }
    }

    SCENARIO("a new CA issues a certificate with the old names, and a configured broker starts") {
        const Broker broker;
        const auto data = broker.directory() / "restored";
        const auto identity = data / "identity";
        good(broker.cmq({"restore", backup(broker, broker.directory() / "backups"), "--data",
                         data.string(), "--port=0", "--name=cmq.example", "--name=192.0.2.1",
                         "--name=2001:db8::1"}));
        fs::remove(identity / "ca_key.pem");
        const auto said = good(broker.cmq({"repair", data.string(), "--apply"})).err;
        CHECK_MESSAGE(said.find((identity / "ca.pem").string()) != std::string::npos, said);
        cmq::net::Identity own;
        own.certificate = read_file(identity / "certificate.pem");
        own.key = read_file(identity / "key.pem");
        CHECK(cmq::net::has_issued(read_file(identity / "ca.pem"), own));
        CHECK(cmq::net::is_for(own.certificate, {"cmq.example", "192.0.2.1", "2001:db8::1"}));
        good(broker.cmq({"serve", "--config", (data / "cmq.yaml").string(), "--background"}));
        good(broker.cmq({"stop", "--data", data.string()}));
    }

    SCENARIO("a configured broker starts after a repair of its certificates") {
        const Broker broker;
        const auto data = broker.directory() / "restored";
        const auto identity = data / "identity";
        good(broker.cmq({"restore", backup(broker, broker.directory() / "backups"), "--data",
                         data.string(), "--port=0"}));
        SUBCASE("its own is lost") { fs::remove(identity / "node.pem"); }
        SUBCASE("its key is another") {
            std::ofstream(identity / "node_key.pem") << cmq::net::make_key().value();
        }
        SUBCASE("all are lost") {
            for (const auto* name : {"ca.pem", "ca_key.pem", "certificate.pem", "node.pem"})
                fs::remove(identity / name);
        }
        CHECK(broker.cmq({"verify", data.string()}).status == 1);
        good(broker.cmq({"repair", data.string(), "--apply"}));
        good(broker.cmq({"serve", "--config", (data / "cmq.yaml").string(), "--background"}));
        good(broker.cmq({"stop", "--data", data.string()}));
    }

    SCENARIO("a node that never ran is not called sound if it cannot find its cluster") {
        const Broker broker;
        const auto data = broker.directory() / "new";
        good(broker.cmq({"cluster", "join", broker.https(), "--token", join_token(broker), "--data",
                         data.string()}));
        good(broker.cmq({"verify", data.string()}));
        fs::remove(data / "identity" / "cluster.json");
        CHECK(broker.cmq({"verify", data.string()}).status == 1);
        CHECK(broker.cmq({"repair", data.string(), "--apply"}).status == 12);
    }

    SCENARIO("a node that goes on alone forgets members that only its log knew of") {
        Broker broker;
        TemporaryDirectory place;
        stopped_member(broker, place);
        broker.kill();
        const auto left =
            good(broker.cmq({"repair", broker.data().string(), "--alone", "--apply"}));
        CHECK_MESSAGE(left.out.starts_with("leave the cluster: "), left.out);
        broker.restart();
        CHECK(members_of(broker).size() == 1);
    }

    SCENARIO("the last node of a cluster can be repaired more than once") {
        TemporaryDirectory place;
        {
            const Broker founder;
            const Joined member(founder, place.path());
            await_copies(founder, 2);
            good(founder.cmq({"cluster", "remove", "1"}));
            const auto files = cmq::store::system_files();
            await("the member to store the removal", [&] {
                return cmq::node::read_nodes(*files, place.path() / "data").value().nodes.size() ==
                       1;
            });
        }
        const Broker other;
        const auto data = place.path() / "data";
        const auto authority = read_file(data / "identity" / "ca.pem");
        for (const auto* lost : {"state", "node.db", "identity/node_key.pem"}) {
            fs::remove_all(data / lost);
            good(other.cmq({"repair", data.string(), "--apply"}));
        }
        CHECK(read_file(data / "identity" / "ca.pem") == authority);
        CHECK(members_of(Broker(data)).size() == 1);
    }

    SCENARIO("a member that has lost all its data does not begin an empty cluster") {
        TemporaryDirectory place;
        Broker broker;
        auto data = stopped_member(broker, place);
        SUBCASE("one that joined") { fs::remove(data / "nodes"); }
        SUBCASE("the founder") {
            broker.stop();
            data = broker.data();
        }
        SUBCASE("the founder, whose list of nodes is damaged") {
            broker.stop();
            data = broker.data();
            std::ofstream(data / "nodes") << "junk";
        }
        for (const auto* lost : {"node.db", "log", "state"}) fs::remove_all(data / lost);
        const auto refused = refused_start(broker, data);
        CHECK(refused.status == 12);
        CHECK_MESSAGE(refused.err.find("cmq cluster replace") != std::string::npos, refused.err);
        CHECK_FALSE(fs::exists(data / "node.db"));
        std::ofstream(data / "node.db").close();
        CHECK(broker.cmq({"verify", data.string()}).status == 1);
    }

    SCENARIO("a broker with a file of another node is not called sound, and can go on alone") {
        TemporaryDirectory place;
        const Broker other;
        const auto member = stopped_member(other, place);
        Broker broker;
        fill(broker);
        const auto expected = messages_in(broker, "orders");
        auto data = restore(broker, backup(broker, place.path() / "backups"), "restored");
        broker.stop();
        const auto take = [&data](const fs::path& from, const char* file) {
            fs::copy_file(from / file, data / file, fs::copy_options::overwrite_existing);
        };
        SUBCASE("the node.db of a founder") { take(broker.data(), "node.db"); }
        SUBCASE("a node.pem, which a founder never has") {
            data = broker.data();
            take(member, "identity/node.pem");
        }
        const auto found = other.cmq({"verify", data.string()}).with_status({1}).out;
        CHECK_MESSAGE(found.find("of another node than node.db") != std::string::npos, found);
        CHECK(other.cmq({"repair", data.string(), "--apply"}).status == 12);
        good(other.cmq({"repair", data.string(), "--alone", "--apply"}));
        CHECK(messages_in(Broker(data), "orders") == expected);
    }

    SCENARIO("a member that has lost all word of the others is not repaired into a second leader") {
        TemporaryDirectory place;
        const Broker broker;
        const auto data = stopped_member(broker, place);
        fs::remove_all(data / "state");
        fs::remove_all(data / "log");
        SUBCASE("its list of nodes tells") {}
        SUBCASE("what it got when it joined tells") { fs::remove(data / "nodes"); }
        const auto refused = broker.cmq({"repair", data.string(), "--apply"});
        CHECK(refused.status == 12);
        CHECK_MESSAGE(refused.err.find("cmq cluster replace") != std::string::npos, refused.err);
        CHECK(broker.cmq({"verify", data.string()}).status == 1);
    }

    SCENARIO("a member that has lost only the database file of its segment need not be replaced") {
        TemporaryDirectory place;
        const Broker broker;
        const auto data = stopped_member(broker, place);
        REQUIRE(fs::remove(data / "log" / "1.seg"));
        const auto repaired = broker.cmq({"repair", data.string(), "--apply"});
        CHECK_MESSAGE(repaired.status == 0, repaired.err);
        CHECK_MESSAGE(repaired.out.ends_with("no message is given up\n"), repaired.out);
    }

    SCENARIO("a broker whose log begins anew after a repair admits other nodes") {
        Broker broker;
        fill(broker);
        const auto backups = (broker.directory() / "backups").string();
        good(broker.cmq({"backup", backups}));
        broker.stop();
        for (const auto* lost : {"log", "state"}) fs::remove_all(broker.data() / lost);
        good(broker.cmq({"repair", broker.data().string(), "--apply"}));
        broker.restart();
        good(broker.cmq({"backup", backups}));
    }

    SCENARIO("a backup that is cut short leaves no copy, and no member for long") {
        const Broker broker;
        fill(broker);
        const auto backups = broker.directory() / "backups";
        CHECK(cut_short(broker, backups, SIGINT) == 130);
        CHECK(members_of(broker).size() == 1);
        CHECK(entries_in(backups) == 0);

        CHECK(cut_short(broker, backups, SIGKILL) == killed_status);
        CHECK(members_of(broker).size() == 2);
        const auto found = broker.cmq({"doctor"});
        CHECK_MESSAGE(found.out.find("node 2") == std::string::npos, found.out);
        const auto none = broker.cmq({"restore", backups.string(), "--data", "none"});
        CHECK(none.status == 3);
        CHECK_MESSAGE(none.err.find("no backup is there") != std::string::npos, none.err);
        backup(broker, backups);
        CHECK(members_of(broker).size() == 1);
        CHECK(entries_in(backups) == 1);

        const auto members = members_of(broker);
        CHECK(cut_short(broker, backups, SIGKILL) == killed_status);
        CHECK(members_of(broker).size() == 2);
        await("the broker to remove the killed backup node",
              [&] { return members_of(broker).size() < 2; });
        CHECK(members_of(broker) == members);
    }

    SCENARIO("the latest backup that is sound, and not later than asked for, is restored") {
        const Broker broker;
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"send", "orders", "first"}));
        const auto backups = broker.directory() / "backups";
        const auto first = backup(broker, backups);
        good(broker.cmq({"send", "orders", "second"}));
        const auto second = backup(broker, backups);

        const auto verified = broker.cmq({"verify", backups.string()});
        CHECK(verified.status == 3);
        CHECK_MESSAGE(verified.err.find("the latest is " + second) != std::string::npos,
                      verified.err);

        const auto wal = fs::path(second) / "log" / "1.seg-wal";
        const auto content = read_file(wal);
        {
            std::fstream bytes(wal, std::ios::in | std::ios::out | std::ios::binary);
            bytes.seekp(static_cast<std::streamoff>(content.find("first")));
            bytes << "worst";
        }
        const auto data = broker.directory() / "restored";
        const std::vector<std::string> restore{"restore", backups.string(), "--data",
                                               data.string()};
        const auto refused = broker.cmq(restore);
        CHECK(refused.status == 1);
        CHECK_MESSAGE(refused.err.find(second + " is damaged") != std::string::npos, refused.err);
        CHECK(fs::is_empty(data));

        auto earlier = restore;
        earlier.insert(earlier.end(), {"--to-time", fs::path(first).filename().string()});
        const auto done = good(broker.cmq(earlier));
        const auto& told = done.err;
        CHECK(done.out == "restored " + first + '\n');
        const auto add = told.find("cmq context add 'restored' --endpoint https://127.0.0.1:");
        REQUIRE_MESSAGE(add != std::string::npos, told);
        const Broker restored(data);
        CHECK(restored.cmq({"receive", "orders", "--drain"}).out == "first\n");

        fs::rename(first, backups / "2001-01-01T00:00:00Z");
        auto oldest = restore;
        oldest.insert(oldest.end(), {"--to-time", "2001-01-02T00:00:00+01:00"});
        oldest[3] = (broker.directory() / "old").string();
        const auto said = good(broker.cmq(oldest)).err;
        CHECK_MESSAGE(said.find("cmq queue set QUEUE --retention") != std::string::npos, said);

        const auto again = broker.cmq(earlier);
        CHECK(again.status == 7);
        CHECK_MESSAGE(again.err.find("is not empty") != std::string::npos, again.err);
        auto too_early = restore;
        too_early.insert(too_early.end(), {"--to-time", "2000-01-01T00:00:00Z"});
        too_early[3] = (broker.directory() / "other").string();
        const auto none = broker.cmq(too_early);
        CHECK(none.status == 3);
        CHECK_MESSAGE(none.err.find("the first backup there is later") != std::string::npos,
                      none.err);
    }

    SCENARIO("a wrong option is found before anything is restored, set up or joined") {
        const Broker broker;
        const auto copy = backup(broker, broker.directory() / "backups");
        const auto token = join_token(broker);
        std::vector<std::string> words;
        SUBCASE("restore") { words = {"restore", copy, "--data", "new"}; }
        SUBCASE("init") { words = {"init", "new"}; }
        SUBCASE("join") {
            words = {"cluster", "join", broker.https(), "--token", token, "--data", "new"};
        }
        for (const auto* wrong : {"--name=a b", "--zone=a b", "--port=65535", "--listen=a b"}) {
            CAPTURE(wrong);
            words.push_back(wrong);
            CHECK(broker.cmq(words).status == 2);
            words.pop_back();
        }
        good(broker.cmq(words));
    }

    TEST_CASE("backup and restore say what is missing") {
        const Broker broker;
        CHECK(broker.cmq({"backup"}).status == 2);
        CHECK(broker.cmq({"restore", "backups"}).status == 2);
        CHECK(broker.cmq({"restore", "backups", "--data", "new"}).status == 3);
        const auto wrong =
            broker.cmq({"restore", "backups", "--data", "new", "--to-time", "yesterday"});
        CHECK(wrong.status == 2);
        CHECK_MESSAGE(wrong.err.find("--to-time") != std::string::npos, wrong.err);
    }
}
