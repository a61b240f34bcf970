// Keys, tokens and configuration as editors and shells leave them.
#include <doctest/doctest.h>

#include "client/client.h"
#include "tests/support/broker.h"

using namespace cmq::support;

namespace {

constexpr auto plain_key = "made-up-key-0123456789abcdef";
constexpr auto bom = "\xef\xbb\xbf";

Outcome list_queues(const Broker& broker, const Broker::Environment& variables) {
    Command client(broker.options());
    client.environment().erase("CMQ_SECRET_KEY_FILE");
    return client.with(variables).cmq({"queue", "list"});
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a key file from Notepad holds the key that one sees") {
        const TemporaryDirectory home;
        const auto file = home.write("key.txt", std::string(bom) + plain_key + "\r\n");
        const Broker broker({}, {{"CMQ_SECRET_KEY_FILE", file}});
        CHECK(list_queues(broker, {{"CMQ_SECRET_KEY", plain_key}}).status == 0);
        CHECK(list_queues(broker, {{"CMQ_SECRET_KEY_FILE", file}}).status == 0);
        CHECK(list_queues(broker, {{"CMQ_SECRET_KEY", "another"}}).status == 6);

        // A program that reads the same file and keeps the mark is accepted, too.
        cmq::client::Options options;
        options.endpoints = broker.http();
        options.signer.secret_id = broker.environment().at("CMQ_SECRET_ID");
        options.signer.secret_key = std::string(bom) + plain_key;
        auto client = cmq::client::Client::open(options);
        REQUIRE(client);
        CHECK(client->all_queues(""));
    }

    TEST_CASE("variables that were read from a file may bring its line ends along") {
        const Broker broker({}, {{"CMQ_SECRET_KEY", std::string(plain_key) + '\n'}});
        CHECK(list_queues(broker, {{"CMQ_SECRET_KEY", plain_key}}).status == 0);
        const auto& its = broker.environment();
        const auto listed =
            list_queues(broker, {{"CMQ_SECRET_KEY", std::string(bom) + plain_key + '\r'},
                                 {"CMQ_SECRET_ID", its.at("CMQ_SECRET_ID") + '\r'},
                                 {"CMQ_ENDPOINT", its.at("CMQ_ENDPOINT") + "\r\n"}});
        CHECK_MESSAGE(listed.status == 0, listed.err);
    }

    TEST_CASE("a development broker keeps its own key after an editor saved the file") {
        Broker broker;
        const std::filesystem::path file = broker.environment().at("CMQ_SECRET_KEY_FILE");
        broker.stop();
        std::ofstream(file, std::ios::binary) << bom << plain_key << "\r\n";
        broker.restart();
        CHECK(list_queues(broker, {{"CMQ_SECRET_KEY", plain_key}}).status == 0);
    }

    TEST_CASE("a join token may come from a file that Windows wrote") {
        const Broker broker;
        const TemporaryDirectory home;
        auto token = broker.cmq({"cluster", "token"}).out;
        REQUIRE(token.ends_with('\n'));
        token.back() = '\r';
        const auto joined = broker.cmq({"cluster", "join", broker.https(), "--token", bom + token,
                                        "--port", "0", "--data", home.path() / "new node"});
        REQUIRE_MESSAGE(joined.status == 0, joined.err);
        CHECK_MESSAGE(joined.err.ends_with("/new node/cmq.yaml'\n"), joined.err);
    }

    TEST_CASE("the command that init suggests works for any directory") {
        const Command user;
        const auto made = user.cmq({"init", "my broker; $x"});
        REQUIRE_MESSAGE(made.status == 0, made.err);
        CHECK(made.out == "cmq serve --config 'my broker; $x/cmq.yaml'\n");

        const auto odd = user.cmq({"init", "a\x1b[2J"});
        REQUIRE_MESSAGE(odd.status == 0, odd.err);
        CHECK((odd.out + odd.err).find('\x1b') == std::string::npos);

        const auto file = user.directory() / "my broker; $x" / "keys.yaml";
        // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): perms is a bit mask
        std::filesystem::permissions(file, std::filesystem::perms{0644});
        const auto refused =
            user.cmq({"serve", "--config", "my broker; $x/cmq.yaml"}).with_status({2});
        CHECK_MESSAGE(refused.err.find("chmod 600 'my broker; $x/keys.yaml'") != std::string::npos,
                      refused.err);
    }
}
