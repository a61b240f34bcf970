// What goes into a real broker comes out again: any bytes, trace context, delayed messages.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "tests/support/broker.h"

namespace {

using namespace cmq::support;
using Words = std::vector<std::string>;
using Json = nlohmann::json;

Json messages_in(const Broker& broker, const std::string& queue) {
    return broker.json({"queue", "peek", queue}).at("messages");
}

std::string line_of(const std::string& bytes, Json fields = Json::object()) {
    fields["body_base64"] = cmq::base64_encode(bytes);
    return fields.dump() + '\n';
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("content: bodies that are not UTF-8 are sent, published, peeked and received") {
        const Broker broker;
        const std::string bytes("\xff\x00\xfb\xef\xbe", 5);
        broker.out({"queue", "create", "q", "--max-message-size", "1MiB"});
        broker.out({"send", "q", "--ndjson"}, line_of(bytes) + line_of("text"));
        const auto stored = messages_in(broker, "q");
        CHECK(stored.at(0).at("body_base64") == cmq::base64_encode(bytes));
        CHECK(stored.at(0).value("attributes", Json()).empty());
        CHECK(stored.at(1).at("body") == "text");
        CHECK(broker.out({"receive", "q", "-o", "raw"}) == bytes);
        broker.out({"queue", "purge", "q", "--yes"});

        const std::string largest(std::size_t{1} << 20, '\xff');
        broker.out({"send", "q", "--ndjson"}, line_of(largest));
        CHECK((broker.out({"receive", "q", "-o", "raw"}) == largest));

        broker.out({"topic", "create", "t"});
        broker.out({"subscribe", "t", "s", "--to", "queue:q"});
        Json ten;
        for (char name = 'a'; name < 'k'; ++name) ten[std::string(1, name)] = "1";
        broker.out({"publish", "t", "--ndjson"},
                   line_of(bytes, {{"attributes", ten}, {"routing_key", "a\tb"}}));
        const auto line = broker.out({"receive", "q", "-o", "ndjson"});
        broker.out({"send", "q", "--ndjson"}, line);
        const auto copy = Json::parse(broker.out({"receive", "q", "-o", "ndjson"}));
        CHECK(copy.at("body_base64") == cmq::base64_encode(bytes));
        CHECK(copy.at("attributes") == ten);
        CHECK(copy.at("routing_key") == "a\tb");
    }

    TEST_CASE("content: a full-size message is sent and retried under different trace contexts") {
        const Broker broker;
        broker.out({"queue", "create", "q", "--max-message-size", "1KiB"});
        const std::string trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-";
        const auto send_in = [&](const std::string& span) {
            auto options = broker.options();
            options.environment["TRACEPARENT"] = trace + span;
            options.environment["TRACESTATE"] = "vendor=" + span;
            const auto sent = run(
                {cmq_binary(), "send", "q", "--dedup-id", "id", std::string(1'024, 'x')}, options);
            REQUIRE_MESSAGE(sent.status == 0, sent.err);
            return sent.out;
        };
        const auto id = send_in("00f067aa0ba902b7-01");
        CHECK(send_in("11f067aa0ba902b7-01") == id);
        const auto stored = messages_in(broker, "q");
        REQUIRE(stored.size() == 1);
        CHECK(stored[0].at("attributes") == Json{{"traceparent", trace + "00f067aa0ba902b7-01"},
                                                 {"tracestate", "vendor=00f067aa0ba902b7-01"}});
    }

    TEST_CASE("content: a delay beyond the retention is refused, and the error names the option") {
        const Broker broker;
        broker.out({"queue", "create", "q", "--retention", "1m"});
        auto id = broker.out({"send", "q", "--delay", "50s", "x"});
        id.pop_back();
        for (const auto& words :
             {Words{"send", "q", "--delay", "10m", "x"}, Words{"cancel", "q", id, "--delay", "10m"},
              Words{"queue", "set", "q", "--delay", "10m"}}) {
            const auto refused = broker.cmq(words);
            CAPTURE(refused.err);
            CHECK(refused.status == 2);
            CHECK(refused.err.find("--retention") != std::string::npos);
        }
        CHECK(messages_in(broker, "q").size() == 1);
    }
}
