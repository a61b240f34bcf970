// Real processes: secrets at rest, backups without them, and their rotation.

#include <doctest/doctest.h>

#include <fstream>
#include <nlohmann/json.hpp>

#include "base/clock.h"
#include "base/text.h"
#include "node/identity/secrets_file.h"
#include "tests/chaos/load.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/readiness.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

namespace fs = std::filesystem;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

/// A broker that runs from a configuration file.
class Served {
public:
    explicit Served(const fs::path& file) : folder_(file.parent_path()) {
        Readiness ready;
        ProcessOptions options{.environment = {{"HOME", folder_}}};
        options.inherited = ready.descriptor();
        options.error_file = folder_ / "served.log";
        process_ = std::make_unique<Process>(
            Words{cmq_binary(), "serve", "--config", file, "--port", "0", "--port-file",
                  folder_ / "served.json", "--ready-fd", std::to_string(ready.descriptor())},
            options);
        REQUIRE_MESSAGE(ready.wait(), log());
    }

    std::string log() const { return read_file(folder_ / "served.log"); }
    std::string endpoint() const {
        const auto ports = Json::parse(read_file(folder_ / "served.json"));
        return "https://127.0.0.1:" + std::to_string(ports.at("https").get<int>());
    }
    /// It has no key yet.
    Command user(const fs::path& ca_file) const {
        return Command(
            {.environment = {
                 {"HOME", folder_}, {"CMQ_ENDPOINT", endpoint()}, {"CMQ_CA_FILE", ca_file}}});
    }
    void stop() {
        process_->signal(SIGTERM);
        CHECK(process_->finish().status == 0);
    }

private:
    fs::path folder_;
    std::unique_ptr<Process> process_;
};

/// A web server, and a subscription "t.s" that pushes to it with a secret of each kind.
class Hooked {
public:
    explicit Hooked(const Command& user) {
        good(user.cmq({"topic", "create", "t"}));
        good(user.cmq({"subscribe", "t", "s", "--to", "http://127.0.0.1:" + port_ + "/good",
                       "--secret-file", files_.write("secret", "hunter-signs"), "--header-file",
                       files_.write("headers", "X-Api-Key: hunter-header\n"), "--basic-auth-file",
                       files_.write("auth", "me:hunter-password")}));
    }

    void check_push(const Command& user) {
        good(user.cmq({"publish", "t", "x"}));
        const auto headers = Json::parse(server_.read_line()).at("headers");
        CHECK(headers.at("X-Api-Key") == "hunter-header");
        CHECK(headers.at("Authorization") == "Basic " + cmq::base64_encode("me:hunter-password"));
        CHECK(user.json({"subscription", "show", "t.s", "--reveal"}).at("secret") ==
              "hunter-signs");
    }

private:
    TemporaryDirectory files_;
    Process server_{{python(), "tests/cli/hook.py"}};
    std::string port_ = server_.read_line();
};

/// Returns the names of the files below `directory` that contain one of `secrets`.
std::string files_with(const fs::path& directory, const Words& secrets) {
    std::string found;
    for (const auto& entry : fs::recursive_directory_iterator(directory)) {
        const auto bytes = entry.is_regular_file() ? read_file(entry.path()) : std::string();
        if (std::ranges::any_of(secrets, [&](const auto& secret) { return has(bytes, secret); }))
            found += entry.path().lexically_relative(directory).string() + ' ';
    }
    return found;
}

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }
/// The first line of Base64 in a PEM file.
std::string pem_line(const std::string& text) {
    return first_line(text.substr(text.find('\n') + 1));
}

/// Returns a join token that was signed with the files of a node.
std::string token_from(const fs::path& data, const std::string& authority) {
    const auto secrets = cmq::node::parse_secrets(read_file(data / "identity/secrets.pem"));
    REQUIRE(secrets);
    auto generation = secrets->front();
    generation.authority.certificate = authority;
    const auto token = cmq::node::make_join_token(generation, cmq::SystemClock().wall() + 10min);
    REQUIRE(token);
    return *token;
}

/// Three nodes with an application's key and a webhook, and a node that was removed from them.
struct Rotating {
    Rotating() {
        good(admin.cmq({"queue", "create", "orders"}));
        const auto id = first_line(good(join("removed", nodes.join_token())).out);
        const auto advice = good(admin.cmq({"cluster", "remove", id})).err;
        CHECK_MESSAGE(has(advice, "cmq cluster rotate start"), advice);
    }

    Command at(cmq::chaos::Number node) const {
        return admin.with({{"CMQ_ENDPOINT", nodes.url(node, "https")}});
    }
    Outcome join(const std::string& name, const std::string& token) const {
        return admin.cmq({"cluster", "join", nodes.url(0, "https"), "--token", token, "--data",
                          files.path() / name, "--port", "0"});
    }
    void check_sends(const fs::path& ca_file, const std::vector<cmq::chaos::Number>& asked) const {
        for (const auto node : asked) {
            const auto user = at(node).with({{"CMQ_CA_FILE", ca_file}});
            good(user.cmq({"health", "--wait", "1m"}));
            good(user.with_key(key).cmq({"send", "orders", "x"}));
        }
    }

    cmq::chaos::Nodes nodes{cmq::chaos::steady_places()};
    TemporaryDirectory files;
    const Command admin{{.environment = nodes.environment()}};
    const Json key = admin.json({"key", "create", "--allow", "send:orders"});
    Hooked hook{admin};
    const fs::path old_ca = files.write("old.pem", read_file(nodes.data(0) / "identity/ca.pem"));
    const fs::path removed = files.path() / "removed";
};

/// Starts while a node is down, and returns the file with both CAs.
fs::path start_with_interruptions(Rotating& site) {
    auto& nodes = site.nodes;
    const auto early = nodes.join_token();
    const auto unstarted = site.admin.cmq({"cluster", "rotate", "finish"});
    CHECK(unstarted.status == 7);
    CHECK_MESSAGE(has(unstarted.err, "cmq cluster rotate start"), unstarted.err);

    nodes.kill(2);
    const auto started = site.at(1).json({"cluster", "rotate", "start"});
    CHECK(started.at("phase") == "started");
    CHECK(started.at("nodes") == Json{nodes.id(0), nodes.id(1)});
    CHECK(started.at("lacking") == Json::array({nodes.id(2)}));
    const auto both = started.at("ca").get<std::string>();
    CHECK(count(both, "BEGIN CERTIFICATE") == 2);
    CHECK(both.starts_with(read_file(site.old_ca)));
    CHECK(site.join("early", early).status == 6);
    CHECK(site.join("forged", token_from(site.removed, both)).status == 6);
    const auto refused = site.at(0).cmq({"cluster", "rotate", "finish"});
    CHECK(refused.status == 7);
    CHECK_MESSAGE(has(refused.err, "lack the new secrets: node 3"), refused.err);
    site.check_sends(site.old_ca, {0, 1});

    nodes.start(2);
    nodes.kill(1);
    nodes.start(1);
    nodes.await_in_sync();
    CHECK(site.at(2).json({"cluster", "rotate", "start"}).at("root_key") == started.at("root_key"));
    site.check_sends(site.old_ca, {0, 1, 2});
    return site.files.write("both.pem", both);
}

/// One node cannot switch, and the node that was asked dies meanwhile.
void interrupt_finish(Rotating& site, const fs::path& both) {
    auto& nodes = site.nodes;
    const auto obstacle = nodes.data(2) / "identity/certificate.pem.new";
    fs::create_directory(obstacle);
    Process finishing({cmq_binary(), "cluster", "rotate", "finish"},
                      {.environment = site.at(1).environment()});
    nodes.await("switch", [&] {
        return has(nodes.log(1), "secrets_switched") && has(nodes.log(2), "secrets_failed");
    });
    finishing.signal(SIGKILL);
    nodes.kill(1);
    site.check_sends(both, {0, 2});
    fs::remove(obstacle);
    nodes.start(1);
    nodes.await_in_sync();
    site.check_sends(both, {0, 1, 2});
}

void check_removed_node_is_useless(Rotating& site, const fs::path& new_ca) {
    CHECK(site.join("forged", token_from(site.removed, read_file(new_ca))).status == 6);
    const auto owner = site.admin.json({"key", "owner", site.removed / "identity/secrets.pem"});
    CHECK(site.admin.with_key(owner).cmq({"cluster", "status"}).status == 6);

    const auto folder = site.files.path() / "server" / "identity";
    fs::create_directories(folder);
    fs::permissions(folder, fs::perms{0700});
    fs::permissions(folder.parent_path(), fs::perms{0700});
    for (const auto* name : {"ca.pem", "ca_key.pem"})
        fs::copy_file(site.removed / "identity" / name, folder / name);
    const Broker server(folder.parent_path());
    const Command client{{.environment = server.environment()}};
    good(client.with({{"CMQ_CA_FILE", site.old_ca}}).cmq({"queue", "list"}));
    CHECK(client.with({{"CMQ_CA_FILE", new_ca}}).cmq({"queue", "list"}).status == 9);
}

/// Replaces a file as Kubernetes does: a new version, read-only, behind two symbolic links.
void mount_secret(const fs::path& volume, const std::string& version, const std::string& text) {
    fs::create_directories(volume / version);
    std::ofstream(volume / version / "secrets") << text;
    fs::permissions(volume / version / "secrets", fs::perms{0400});
    fs::create_directory_symlink(version, volume / "..next");
    fs::rename(volume / "..next", volume / "..data");
    if (!fs::exists(volume / "secrets")) fs::create_symlink("..data/secrets", volume / "secrets");
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("secrets: a rotation that is interrupted in every phase shuts out a removed node") {
        Rotating site;
        auto& nodes = site.nodes;
        const auto both = start_with_interruptions(site);
        interrupt_finish(site, both);

        auto options = nodes.broker();
        options.ca_file = both;
        options.connect_time = options.answer_time = 1min;
        cmq::chaos::Load load(cmq::chaos::verified(options, "load"));
        nodes.await("load", [&] {
            return site.admin.json({"queue", "show", "load"}).at("oldest") != nullptr;
        });
        const auto finished = good(site.at(2).cmq({"cluster", "rotate", "finish"})).out;
        site.check_sends(both, {0, 1, 2});
        const auto report = load.finish();
        CHECK_MESSAGE((report.verdict && report.verdict->good()), cmq::chaos::text_of(report));
        CHECK_MESSAGE(report.refused + report.unknown == 0, report.failure);
        CHECK(count(finished, "BEGIN CERTIFICATE") == 1);
        CHECK(good(site.at(0).cmq({"cluster", "rotate", "finish"})).out == finished);

        const auto new_ca = site.files.write("new.pem", finished);
        const Words old{pem_line(read_file(site.removed / "identity/ca_key.pem")),
                        pem_line(read_file(site.removed / "identity/secrets.pem"))};
        for (cmq::chaos::Number node = 0; node < nodes.count(); ++node) {
            CHECK(files_with(nodes.data(node) / "identity", old) == "");
            nodes.kill(node);
        }
        for (cmq::chaos::Number node = 0; node < nodes.count(); ++node) nodes.start(node);
        nodes.await_in_sync();
        site.check_sends(new_ca, {0, 1, 2});
        site.hook.check_push(site.admin);
        CHECK(site.at(0).with({{"CMQ_CA_FILE", site.old_ca}}).cmq({"queue", "list"}).status == 9);
        for (cmq::chaos::Number node = 0; node < nodes.count(); ++node)
            CHECK_FALSE(has(nodes.log(node), "keys_unreadable"));
        check_removed_node_is_useless(site, new_ca);
        good(site.join("new", nodes.join_token()));
        CHECK(has(good(site.admin.cmq({"audit"})).out, "FinishSecretsRotation"));
    }

    SCENARIO("secrets: none is in the log, the state or a backup without secrets") {
        Broker broker;
        const TemporaryDirectory files;
        const Command admin{{.environment = broker.environment()}};
        good(admin.cmq({"queue", "create", "orders"}));
        good(admin.cmq({"send", "orders", "kept"}));
        const auto key = admin.json({"key", "create", "--allow", "send:orders"});
        Hooked hook(admin);
        const auto wrong = admin.cmq({"subscription", "set", "t.s", "--header-file",
                                      files.write("twice", "Authorization: hunter-refused\n")});
        CHECK(wrong.status == 2);
        const auto whole = good(admin.cmq({"backup", files.path() / "whole"}));
        CHECK(has(whole.err, "contains the cluster secrets"));
        const fs::path backup =
            first_line(good(admin.cmq({"backup", files.path() / "bare", "--without-secrets"})).out);
        broker.stop();

        const auto identity = broker.data() / "identity";
        const Words secrets{key.at("secret_key").get<std::string>(),
                            first_line(read_file(identity / "secret_key")), "hunter",
                            pem_line(read_file(identity / "ca_key.pem")),
                            pem_line(read_file(identity / "secrets.pem"))};
        for (const auto& place : {broker.data() / "log", broker.data() / "state", backup})
            CHECK(files_with(place, secrets) == "");
        CHECK(files_with(broker.data() / "log", {"orders"}) != "");
        CHECK(files_with(files.path() / "whole", secrets) != "");
        CHECK_FALSE(has(broker.log(), "hunter"));
        good(admin.cmq({"verify", backup}));

        const auto data = files.path() / "restored";
        const auto restore = [&](Words words) {
            words.insert(words.begin(), {"restore", backup, "--data", data, "--port", "0"});
            return admin.cmq(words);
        };
        CHECK(has(restore({}).with_status({2}).err, "--secrets FILE"));
        good(admin.cmq({"init", "--secrets", files.path() / "other"}));
        CHECK(has(restore({"--secrets", files.path() / "other"}).with_status({2}).err,
                  "lacks the root key"));
        good(restore(
            {"--secrets", files.write("secrets", read_file(identity / "ca.pem") +
                                                     read_file(identity / "ca_key.pem") +
                                                     read_file(identity / "secrets.pem"))}));
        std::ofstream(data / "cmq.yaml") << "data: .\nhttps_port: 0\nkeys: identity/keys.yaml\n"
                                            "tls: {certificate: identity/certificate.pem, key: "
                                            "identity/key.pem}\npush: {private_networks: true}\n";
        Served same(data / "cmq.yaml");
        const auto again = admin.with({{"CMQ_ENDPOINT", same.endpoint()}});
        good(again.with_key(key).cmq({"send", "orders", "x"}));
        hook.check_push(again);
        same.stop();

        fs::remove_all(data);
        good(restore({"--new-secrets"}));
        Served anew(data / "cmq.yaml");
        const auto user = anew.user(data / "identity/ca.pem");
        CHECK(user.with_key(key).cmq({"send", "orders", "x"}).status == 6);
        const auto heir =
            user.with({{"CMQ_SECRET_ID", first_line(read_file(data / "identity/secret_id"))}})
                .with({{"CMQ_SECRET_KEY_FILE", data / "identity/secret_key"}});
        CHECK(has(good(heir.cmq({"receive", "orders"})).out, "kept"));
        good(heir.cmq({"key", "create", "--role", "admin"}));
        const auto tested = heir.cmq({"subscription", "test", "t.s"}).with_status({9});
        CHECK_MESSAGE(has(tested.out + tested.err, "set them again"), tested.out, tested.err);
        anew.stop();
    }

    SCENARIO("secrets: a backup from the middle of a rotation can finish it") {
        Broker broker;
        const TemporaryDirectory files;
        good(broker.cmq({"cluster", "rotate", "start"}));
        broker.stop();
        broker.restart();
        const fs::path whole = first_line(good(broker.cmq({"backup", files.path() / "whole"})).out);
        CHECK(count(read_file(whole / "identity/secrets.pem"), "BEGIN CMQ ROOT KEY") == 2);

        const auto data = files.path() / "restored";
        good(broker.cmq({"backup", files.path() / "bare", "--without-secrets"}));
        good(broker.cmq({"restore", files.path() / "bare", "--data", data, "--port", "0",
                         "--secrets", broker.data() / "identity/secrets.pem"}));
        const Broker restored(data);
        good(restored.cmq({"cluster", "rotate", "finish"}));
    }

    SCENARIO("secrets: the root key lets the owner back in, and its loss is noticed") {
        Broker broker;
        const Command admin{{.environment = broker.environment()}};
        const auto file = broker.data() / "identity/secrets.pem";
        const auto owner = admin.with_key(admin.json({"key", "owner", file}));
        const auto id = admin.environment().at("CMQ_SECRET_ID");
        good(owner.cmq({"key", "disable", id, "--yes"}));
        CHECK(admin.cmq({"queue", "list"}).status == 6);
        CHECK(owner.cmq({"key", "disable", owner.environment().at("CMQ_SECRET_ID")}).status != 0);
        good(owner.cmq({"key", "enable", id}));
        good(admin.cmq({"queue", "list"}));
        CHECK(admin.cmq({"key", "owner", broker.data() / "identity/ca.pem"}).status == 2);
        broker.stop();

        auto text = read_file(file);
        auto& letter = text.at(text.find('\n') + 1);
        letter = letter == 'A' ? 'B' : 'A';
        std::ofstream(file) << text;
        const auto start =
            admin.cmq({"serve", "--dev", "--data", broker.data(), "--port", "0"}).with_status({1});
        CHECK_MESSAGE(has(start.err, "a root key in it is damaged"), start.err);
        CHECK(has(admin.cmq({"verify", broker.data()}).with_status({1}).out, "secrets.pem"));
        CHECK(
            has(good(admin.cmq({"repair", broker.data(), "--apply"})).out, "give up the root key"));
        broker.restart();
        good(broker.cmq({"queue", "list"}));
    }

    SCENARIO("secrets: with cluster.secrets they stay out of the data, and the operator rotates") {
        const TemporaryDirectory files;
        const auto& home = files.path();
        const Command local{{.environment = {{"HOME", home}}}};
        const auto first = good(local.cmq({"init", "--secrets", home / "first"})).out;
        const auto second = good(local.cmq({"init", "--secrets", home / "second"})).out;
        CHECK(local.cmq({"init", "--secrets", home / "first"}).status == 7);
        mount_secret(home / "volume", "..1", read_file(home / "first"));
        fs::permissions(files.write("keys.yaml", "keys: [{id: AKIDadmin, secret_key: hunter}]\n"),
                        fs::perms::owner_read | fs::perms::owner_write);
        const auto config = files.write("cmq.yaml",
                                        "https_port: 0\nkeys: keys.yaml\n"
                                        "cluster: {peer_port: 0, secrets: volume/secrets}\n");
        const Json key{{"secret_id", "AKIDadmin"}, {"secret_key", "hunter"}};
        fs::create_directory(home / "data");
        Served broker(config);
        const auto admin = broker.user(files.write("both.pem", first + second)).with_key(key);
        const auto made = admin.json({"key", "create", "--role", "operator"});
        const auto unsupplied = admin.cmq({"cluster", "rotate", "start"});
        CHECK(unsupplied.status == 7);
        CHECK_MESSAGE(has(unsupplied.err, "cmq init --secrets"), unsupplied.err);

        mount_secret(home / "volume", "..2",
                     read_file(home / "first") + read_file(home / "second"));
        CHECK(good(admin.cmq({"cluster", "rotate", "start"})).out == first + second);
        CHECK(good(admin.cmq({"cluster", "rotate", "finish"})).out == second);
        good(admin.with({{"CMQ_CA_FILE", files.write("second.pem", second)}})
                 .cmq({"queue", "list"}));
        broker.stop();
        for (const auto* name : {"first", "second"}) {
            const auto text = read_file(home / name);
            CHECK(files_with(home / "data/identity",
                             {pem_line(text.substr(text.find("BEGIN PRIVATE"))),
                              pem_line(text.substr(text.find("BEGIN CMQ")))}) == "");
        }
        good(local.cmq({"verify", home / "data"}));

        mount_secret(home / "volume", "..3", read_file(home / "first"));
        const auto outdated = local.cmq({"serve", "--config", config}).with_status({2});
        CHECK_MESSAGE(has(outdated.err, "lacks the root key that this node uses"), outdated.err);
        mount_secret(home / "volume", "..4", read_file(home / "second"));
        Served again(config);
        good(again.user(home / "second.pem").with_key(made).cmq({"cluster", "status"}));
        again.stop();
    }

    SCENARIO("secrets: a node that must derive its root key does not start without the CA's key") {
        cmq::chaos::Nodes nodes(std::vector<cmq::chaos::Place>(1));
        nodes.stop(0);
        const auto identity = nodes.data(0) / "identity";
        for (const auto* name : {"secrets.pem", "ca_key.pem"}) REQUIRE(fs::remove(identity / name));
        REQUIRE_FALSE(fs::exists(identity / "secrets_in_use"));
        const Command local{{.environment = {{"HOME", nodes.directory()}}}};
        CHECK(local.cmq({"serve", "--dev", "--data", nodes.data(0), "--port", "0"}).status != 0);
        CHECK_FALSE(fs::exists(identity / "secrets.pem"));
    }
}
