// Commands on queues that also take TOPIC.SUBSCRIPTION, and then work on its backlog.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// Creates a topic whose subscriptions "a" and "b" each have the messages 1, 2 and 3.
std::string publish_to_two(const std::string& topic) {
    good({"topic", "create", topic});
    good({"subscribe", topic, "a"});
    good({"subscribe", topic, "b"});
    return good({"publish", topic, "--lines", "--attribute", "zone=eu"}, numbered_lines(3)).out;
}

nlohmann::json backlog_shown(const std::string& name) {
    return nlohmann::json::parse(good({"queue", "show", name, "-o", "json"}).out);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a subscription's backlog is shown, exported and purged") {
        publish_to_two("news");
        CHECK(backlog_shown("news.a").at("ready") == 3);
        good({"queue", "create", "saved"});
        good({"import", "saved"}, good({"export", "news.a"}).out);
        CHECK(good({"receive", "saved", "--drain"}).out == numbered_lines(3));

        CHECK(broker().cmq({"queue", "purge", "news.a"}).status == 2);
        CHECK(good({"queue", "purge", "news.a", "--yes"}).out == "purged news.a\n");
        CHECK(backlog_shown("news.a").at("ready") == 0);
        CHECK(backlog_shown("news.b").at("ready") == 3);
        good({"publish", "news", "later"});
        CHECK(good({"receive", "news.a", "--drain"}).out == "later\n");

        CHECK(broker().cmq({"queue", "delete", "news.b", "--yes"}).status == 2);
        CHECK(broker().cmq({"queue", "show", "news.c"}).status == 3);
        CHECK(broker().cmq({"export", "news.c"}).status == 3);
        CHECK(broker().cmq({"queue", "purge", "news.c", "--yes"}).status == 3);
    }

    SCENARIO("a subscription's backlog is drained into a queue, and into nothing else") {
        const auto ids = publish_to_two("shop");
        good({"queue", "create", "rescued"});
        const auto refused = broker().cmq({"queue", "drain", "shop.a", "shop.b"});
        CHECK(refused.status == 2);
        CHECK_MESSAGE(has(refused.err, "TO must be a queue"), refused.err);
        CHECK(broker().cmq({"queue", "drain", "shop.a", "nowhere"}).status == 3);

        CHECK(good({"queue", "drain", "shop.a", "rescued"}).out ==
              "moved 3 messages to \"rescued\"\n");
        CHECK(backlog_shown("shop.a").at("ready") == 0);
        CHECK(backlog_shown("shop.b").at("ready") == 3);
        CHECK(good({"queue", "peek", "rescued", "--match", "attributes.zone exists", "-o",
                    "template={id}"})
                  .out == ids);
        CHECK(good({"receive", "rescued", "--drain"}).out == numbered_lines(3));
    }

    SCENARIO("a subscription's backlog is drained to another broker") {
        publish_to_two("bills");
        const Broker other;
        auto options = other.options();
        options.environment["HOME"] = broker().environment().at("HOME");
        good(run({cmq_binary(), "context", "add", "other"}, options));
        good(other.cmq({"queue", "create", "bills"}));
        CHECK(broker().cmq({"queue", "drain", "bills.a", "--to-context", "other"}).status == 2);
        good({"queue", "drain", "bills.a", "bills", "--to-context", "other"});
        CHECK(good(other.cmq({"receive", "bills", "--drain"})).out == numbered_lines(3));
        CHECK(good({"export", "bills.a"}).out.empty());
    }

    SCENARIO("a subscription that was blocked by a failing webhook goes on after a purge") {
        good({"topic", "create", "hooks"});
        good({"subscribe", "hooks", "web", "--to", broker().http() + "/no-such-page"});
        good({"publish", "hooks", "--lines"}, numbered_lines(3));
        const auto is_tried = [] {
            return has(
                good({"queue", "peek", "hooks.web", "--count", "1", "-o", "template={phase}"}).out,
                "delayed");
        };
        await("the first push to fail", is_tried);
        good({"queue", "purge", "hooks.web", "--yes"});
        CHECK(good({"export", "hooks.web"}).out.empty());
        good({"publish", "hooks", "later"});
        await("the next message to be pushed", is_tried);
        CHECK(good({"queue", "peek", "hooks.web"}).out == "later\n");
    }
}
