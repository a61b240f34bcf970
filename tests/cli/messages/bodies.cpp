// Bodies of any bytes come back exactly, whichever way they travel. SEED=n replays one run, and
// SEEDS=n tries more.
#include <doctest/doctest.h>

#include <array>
#include <nlohmann/json.hpp>
#include <random>

#include "client/answer.h"
#include "client/client.h"
#include "tests/simulation/settings.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/temporary.h"

namespace cmq::client {
namespace {

using namespace std::string_view_literals;
using BodyList = std::vector<std::string>;

/// Pieces of text that mean something in a form, in an answer, or to the choice of an API.
constexpr std::array meaningful_pieces{"%"sv,
                                       "%41"sv,
                                       "&"sv,
                                       "+"sv,
                                       "="sv,
                                       " "sv,
                                       "\0"sv,
                                       "\r\n\r\n"sv,
                                       R"("\}@)"sv,
                                       "\xe4\xb8\xad"sv,
                                       "&queueName=other&"sv,
                                       "Version=2012-11-05"sv,
                                       "Action=ConfirmSubscription&"sv,
                                       R"(,"clientRequestId":1,"msgBodySize":1})"sv,
                                       R"({"code":6000,"message":"(10092)no leader"})"sv};

/// Returns text, or one time in four bytes that are not UTF-8; up to 32 KiB.
std::string random_body(std::mt19937_64& random) {
    const auto size = 1 + random() % (std::size_t{1} << (random() % 16));
    const bool is_binary = random() % 4 == 0;
    std::string body;
    while (body.size() < size) {
        if (random() % 4 == 0) {
            body += meaningful_pieces.at(random() % meaningful_pieces.size());
        } else {
            body += static_cast<char>(random() % (is_binary ? 256 : 128));
        }
    }
    return body;
}

BodyList random_bodies(std::mt19937_64& random, std::size_t count) {
    BodyList bodies(count);
    for (auto& body : bodies) body = random_body(random);
    return bodies;
}

template <class T>
T value_in(Result<T> result) {
    REQUIRE_MESSAGE(result, (result ? "" : result.error().message));
    return *std::move(result);
}

void check_bodies_of(const auto& messages, std::span<const std::string> sent) {
    CHECK(std::ranges::equal(messages, sent, {}, [](const auto& one) { return one.body; }));
}

std::vector<std::string> handles_in(const std::vector<Message>& messages) {
    std::vector<std::string> handles;
    for (const auto& message : messages) handles.push_back(message.handle);
    return handles;
}

std::vector<std::string> endpoints_of(const support::Broker& broker) {
    const auto ports = nlohmann::json::parse(support::read_file(broker.directory() / "ports.json"));
    std::vector endpoints{broker.https(), broker.http()};
    for (const std::string scheme : {"tcp", "tcps"})
        endpoints.push_back(scheme + "://127.0.0.1:" + ports.at(scheme).dump());
    return endpoints;
}

Client client_at(const std::string& endpoint, const support::Broker& broker) {
    const auto ports = nlohmann::json::parse(support::read_file(broker.directory() / "ports.json"));
    auto secret = support::read_file(ports.at("secret_key_file").get<std::string>());
    if (secret.ends_with('\n')) secret.pop_back();
    const auto& variables = broker.environment();
    return value_in(Client::open({.endpoints = endpoint,
                                  .ca_file = variables.at("CMQ_CA_FILE"),
                                  .signer = {variables.at("CMQ_SECRET_ID"), secret}}));
}

/// Sends twelve bodies alone, in a batch and in a pipeline, and reads them with each action.
void check_each_action(Client& client, std::mt19937_64& random) {
    const auto bodies = random_bodies(random, 12);
    const std::span all(bodies);
    const auto ids = value_in(client.send("q", all.first(1)));
    value_in(client.send("q", all.subspan(1, 5)));
    const auto pipeline = value_in(client.pipeline());
    for (const auto part : {all.subspan(6, 1), all.subspan(7)})
        pipeline->ask(value_in(sending("q", part, {})));
    for (int sends = 0; sends < 2; ++sends) value_in(decode_stored(value_in(pipeline->next())));

    check_bodies_of(value_in(client.peek("q", {.count = 12, .phase = "ready"})).messages, all);
    check_bodies_of(value_in(client.find_messages("q", ids, 0)).messages, all.first(1));
    const auto watched = value_in(client.watch("q", {}));
    check_bodies_of(watched.messages, all);
    CHECK(client.unwatch("q", watched.cursor));

    auto received = value_in(client.receive("q", {.count = 4}));
    check_bodies_of(received, all.first(4));
    const auto remove = [&](const NextMessages& next) {
        CHECK(value_in(client.delete_messages("q", handles_in(received), next)).empty());
    };
    remove({4, [&](std::vector<Message> next) { received = std::move(next); }});
    check_bodies_of(received, all.subspan(4, 4));
    remove({});
    pipeline->ask(receiving("q", 16));
    received = value_in(decode_messages(value_in(pipeline->next())));
    check_bodies_of(received, all.subspan(8));
    remove({});
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("bodies of any bytes come back exactly from each action, over each protocol") {
        const support::Broker broker;
        support::good(broker.cmq({"queue", "create", "q"}));
        simulation::for_seeds(5, [&](std::uint64_t seed) {
            std::mt19937_64 random(seed);
            for (const auto& endpoint : endpoints_of(broker)) {
                INFO("SEED=", seed, " ", endpoint);
                auto client = client_at(endpoint, broker);
                check_each_action(client, random);
            }
        });
    }

    TEST_CASE("the commands pass bodies of any bytes unchanged, also those of the largest size") {
        const support::Broker broker;
        support::good(broker.cmq({"queue", "create", "q", "--max-message-size", "1MiB"}));
        const auto check_round_trip = [&](const std::string& body) {
            support::good(broker.cmq({"send", "q", "--exact"}, body));
            CHECK((support::good(broker.cmq({"receive", "q", "--exact"})).out == body));
        };
        for (const auto piece : meaningful_pieces) check_round_trip(std::string(piece));
        for (const char byte : {'%', '\0', '\xfb'}) check_round_trip(std::string(1 << 20, byte));
        simulation::for_seeds(5, [&](std::uint64_t seed) {
            INFO("SEED=", seed);
            std::mt19937_64 random(seed);
            check_round_trip(random_body(random));
        });
    }
}

}  // namespace cmq::client
