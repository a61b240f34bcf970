// What the cluster knows and says of `cmq backup --follow`: its lag, its key, and its loss.

#include <doctest/doctest.h>

#include <csignal>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/remedy.h"

using namespace cmq::support;
using doctest::Contains;

namespace {

doctest::String as_checked(const std::string& text) { return text.c_str(); }

/// A broker, and a continuous backup that has joined with the operator key "ann".
struct FollowedBroker {
    FollowedBroker() {
        good(broker.cmq({"key", "create", "--name", "ann", "--role", "operator", "--save-secret",
                         site.path() / "ann.key"}));
        key_id = broker.json({"key", "show", "ann"}).at("secret_id");
        auto environment = broker.environment();
        environment.erase("CMQ_SECRET_KEY");
        environment["CMQ_SECRET_ID"] = key_id;
        environment["CMQ_SECRET_KEY_FILE"] = site.path() / "ann.key";
        follower = std::make_unique<Process>(
            std::vector<std::string>{cmq_binary(), "backup", "--follow", site.path() / "copy"},
            ProcessOptions{.environment = environment, .error_file = site.path() / "log"});
        REQUIRE_MESSAGE(!follower->read_line().empty(), read_file(site.path() / "log"));
        await("a backup that follows", [this] {
            return node().at("backup").at("state") == "following" && node().at("state") != "down";
        });
    }

    nlohmann::json node() const { return broker.json({"cluster", "status"}).at("nodes").at(1); }
    std::string removal() const {
        return "cmq cluster remove " + node().at("id").get<std::string>();
    }

    /// The finding fails `doctor` only under --strict.
    void check_needs_attention(const std::string& kind) const {
        CHECK(on_call.await_finding(kind).starts_with(removal()));
        CHECK(broker.cmq({"doctor"}).status == 0);
        CHECK(broker.cmq({"doctor", "--strict"}).status == 1);
    }

    Broker broker;
    TemporaryDirectory site;
    OnCall on_call{broker.options()};
    std::string key_id;
    std::unique_ptr<Process> follower;
};

/// Six nodes, and a backup of which the firewall lets through only the first port. The backup is
/// restarted during the pause with a copy that seems old, so that the test need not wait for a lag.
constexpr auto blocked_split = R"sh(
ip=$1 nft=$2 pids=
cmq() { "$0" "$@"; }
until_done() {
    for _ in $(seq 600); do if eval "$1"; then return; fi; sleep 0.2; done
    echo "timed out: $1" >&2; cat report follow.log >&2; exit 1
}
finds() { cmq doctor -o 'template={finding}: {what} | {remedy}' > report || :; grep "^$1" report; }
follow() { "$0" backup --follow copy --port 7900 > lines 2>> follow.log & follower=$!; }
trap 'kill -9 $pids $follower; wait' EXIT
$ip link set lo up
$nft 'add table inet site; add chain inet site in { type filter hook input priority 0; }'
$nft add rule inet site in tcp dport 7901 drop

"$0" serve --dev --data n0 --port 7800 --election-timeout 5s 2> n0.log & pids=$!
export CMQ_ENDPOINT=https://127.0.0.1:7800 CMQ_CA_FILE=n0/identity/ca.pem
export CMQ_SECRET_KEY_FILE=n0/identity/secret_key
until_done 'CMQ_SECRET_ID=$(cat n0/identity/secret_id) && export CMQ_SECRET_ID && cmq health' > log 2>&1
cmq cluster set --replicas 3 --split-at-disk 0 --split-at-load 0 > log
for n in 1 2 3 4 5; do
    "$0" serve --dev --data n$n --port 78${n}0 --election-timeout 5s --join "$CMQ_ENDPOINT" \
        --token "$(cmq cluster token)" 2> n$n.log & pids="$pids $!"
done
until_done '[ "$(cmq cluster status -o "template={state} {duty}" | grep -cE "^up (spare|replica)")" = 6 ]'
cmq queue create far > log
cmq queue create near > log
follow
until_done '[ -s lines ]'
until_done 'cmq cluster split 1 --queue far > log 2>&1'
until_done 'finds backup-blocked'
if grep backup-gone report; then exit 1; fi
cmq cluster status -o json > status
grep -o '"state":"paused"' status

kill $follower; wait $follower
printf 2020-01-01T00:00:00.000Z > copy/following
follow
until_done 'finds "backup-behind.*days behind"'

$nft flush chain inet site in
until_done '! finds backup- > log && ! grep not-checked report > log'
)sh";

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a continuous backup is shown with its lag and key, and its loss is reported") {
        FollowedBroker followed;
        const auto& broker = followed.broker;
        const auto node = followed.node();
        CHECK(node.at("role") == "learner");
        CHECK(node.at("state") == "catching up");
        CHECK(node.at("backup").at("lag_ms").is_number());
        CHECK(node.at("backup").at("key_id") == followed.key_id);
        CHECK(node.at("backup").at("key_name") == "ann");
        CHECK(node.at("backup").at("key_revoked").is_null());
        const auto table = as_checked(good(broker.cmq({"cluster", "status", "-o", "table"})).out);
        CHECK(table == Contains("backup  following"));
        CHECK(table == Contains("(node 2, key ann): following, lag "));
        CHECK(table != Contains("catching up"));
        CHECK(as_checked(good(broker.cmq({"cluster", "status", "-o", "plain"})).out) ==
              Contains("learner\tcatching up"));
        good(broker.cmq({"doctor", "--strict"}));

        followed.follower->signal(SIGKILL);
        followed.follower->finish();
        followed.broker.stop();
        followed.broker.restart();
        followed.check_needs_attention("backup-gone");
        CHECK(followed.node().at("backup").at("state") == "down");
        CHECK(followed.node().at("backup").at("key_name") == "ann");
        followed.on_call.cure("backup-gone");
        good(broker.cmq({"doctor", "--strict"}));
    }

    SCENARIO("a continuous backup outlasts a rotation of its key, and ends with the successor") {
        FollowedBroker followed;
        const auto& broker = followed.broker;
        const auto& id = followed.key_id;
        const auto node = followed.node().at("id");
        const auto check_lists_backup = [&](const std::vector<std::string>& words) {
            const auto said = as_checked(good(broker.cmq(words)).err);
            CHECK(said == Contains("(node 2, key ann) goes on copying"));
            CHECK(said == Contains(as_checked(followed.removal())));
        };
        good(broker.cmq({"key", "create", "--name", "bob", "--role", "operator"}));
        CHECK(as_checked(good(broker.cmq({"key", "disable", "bob"})).err) != Contains("backup"));
        check_lists_backup({"key", "rotate", id, "--grace", "0s"});
        check_lists_backup({"key", "delete", id, "--yes"});
        CHECK(followed.node().at("backup").at("key_revoked").is_null());
        good(broker.cmq({"doctor", "--strict"}));

        const auto said = good(broker.cmq({"cluster", "rotate", "start"})).err;
        CHECK(said.find(followed.removal()) < said.find("these members have the new secrets"));
        CHECK(as_checked(said) == Contains("finish this rotation, and then rotate again"));
        CHECK(followed.node().at("id") == node);
        const auto rest = as_checked(good(broker.cmq({"key", "disable", "ann"})).err);
        CHECK(rest != Contains("goes on copying"));
        CHECK(rest == Contains("cmq cluster rotate finish && cmq cluster rotate start"));
        await("the removal", [&] {
            return broker.json({"cluster", "status"}).at("nodes").size() == 1;
        });
        CHECK(followed.on_call.await_finding("backup-key-revoked").starts_with("cmq backup"));
        CHECK(broker.cmq({"doctor", "--strict"}).status == 1);
        const auto root_key_after = [&](const std::string& step) {
            const auto done = good(broker.cmq({"cluster", "rotate", step, "-o", "json"}));
            CHECK(as_checked(done.err) != Contains("backup"));
            return nlohmann::json::parse(done.out).at("root_key").get<std::string>();
        };
        const auto leaked = root_key_after("finish");
        CHECK(root_key_after("start") != leaked);
    }

    SCENARIO("the removal of a continuous backup that still runs says how to stop it") {
        FollowedBroker followed;
        const auto advice = as_checked(good(followed.on_call.shell(followed.removal())).err);
        CHECK(advice == Contains("Stop its cmq backup --follow"));
        CHECK(advice != Contains("stops by itself"));
    }

    SCENARIO("doctor names the port for which a split has paused a continuous backup") {
        const TemporaryDirectory home;
        const auto done = run(
            in_private_network({"/bin/sh", "-ec", blocked_split,
                                std::filesystem::absolute(cmq_binary()), tool("ip"), tool("nft")}),
            {.environment = {{"HOME", home.path()}}, .directory = home.path()});
        REQUIRE_MESSAGE(done.status == 0, done.out, done.err);
        CHECK(as_checked(done.out) == Contains("cannot connect to port 7901"));
        CHECK(as_checked(done.out) == Contains("which is to copy shard 2"));
        CHECK(as_checked(done.out) ==
              Contains("backup-behind: the continuous backup at 127.0.0.1:7900"));
    }
}
