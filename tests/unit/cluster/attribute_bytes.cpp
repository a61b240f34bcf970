// The bytes of attributes in rows, commands and answers. Releases have stored and sent these, so an
// expected value never changes.
#include <doctest/doctest.h>

#include "base/text.h"
#include "broker/catalog/topics.h"
#include "broker/codec.h"
#include "broker/queue/queue.h"
#include "cluster/route/call_codec.h"

using namespace cmq;
using namespace cmq::broker;

namespace {

/// Every attribute that `version` has, each number with a value of its own.
Attributes attributes_up_to(FormatVersion version) {
    Attributes all;
    all.max_messages = 1;
    all.polling_wait = 2;
    all.visibility_timeout = 3;
    all.max_message_bytes = 4;
    all.retention = 5;
    all.rewind = 600;
    all.trace = true;
    if (version < topic_format) return all;
    all.retry_delay = 7;
    all.max_retry_delay = 8;
    all.max_receives = 9;
    all.max_age = 10;
    all.dead_letters = "dead";
    all.fifo = true;
    all.trace = version < sqs_format;
    if (version < sqs_format) return all;
    all.delay = 11;
    all.dedup_by_group = true;
    all.labels = std::make_shared<const Labels>(Labels{{"a", "b"}});
    return all;
}

AttributeChanges changes_up_to(FormatVersion version) {
    AttributeChanges all{.max_messages = 1,
                         .polling_wait = 2,
                         .visibility_timeout = 3,
                         .max_message_bytes = 4,
                         .retention = 5,
                         .rewind = 600,
                         .trace = true};
    if (version < topic_format) return all;
    all.retry_delay = 7;
    all.max_retry_delay = 8;
    all.max_receives = 9;
    all.max_age = 10;
    all.dead_letters = "dead";
    all.fifo = false;
    if (version < transaction_format) return all;
    all.query_interval = 12;
    all.max_queries = 13;
    if (version < sqs_format) return all;
    all.delay = 11;
    all.dedup_by_content = false;
    all.dedup_by_group = true;
    all.labels = {{"a", "b"}, {"c", std::nullopt}};
    all.sqs_ranges = true;
    return all;
}

// Each of these also checks that decoding loses nothing.

std::string command_hex(Action action) {
    std::string bytes, again;
    encode(Command{{1}, std::move(action)}, bytes);
    const auto read = decode(bytes);
    REQUIRE(read);
    encode(*read, again);
    CHECK(again == bytes);
    return hex_encode(bytes);
}

std::string queue_row_hex(const Attributes& attributes, bool needs_repair = false) {
    Totals totals;
    Queue queue({1, 0}, totals), read({1, 0}, totals);
    queue.attributes = attributes;
    queue.limit_needs_repair = needs_repair;
    queue.due.retention = queue.due.rewind = Stamp{};
    REQUIRE(read.decode(queue.encoded()));
    CHECK(read.encoded() == queue.encoded());
    return hex_encode(queue.encoded());
}

std::string subscription_row_hex(const SubscriptionAttributes& attributes,
                                 bool policy_of_body = false, Content content = Content::json) {
    Subscription subscription({1, 2}), read({1, 2});
    subscription.attributes = attributes;
    subscription.filter.policy_of_body = policy_of_body;
    subscription.content = content;
    REQUIRE(read.decode(subscription.encoded()));
    CHECK(read.encoded() == subscription.encoded());
    return hex_encode(subscription.encoded());
}

SubscriptionAttributes some_limits() {
    SubscriptionAttributes limits;
    limits.parallel = 2;
    limits.max_messages = 3;
    limits.max_bytes = 400;
    return limits;
}

void set_example(std::optional<std::int64_t>& change) { change = 4321; }
void set_example(std::optional<bool>& change) { change = true; }
void set_example(std::optional<std::string_view>& change) { change = "example"; }

/// Whether that field of the command's attributes is the same after encoding and decoding.
template <class Kind>
bool replicated(const Kind& command, auto field) {
    std::string bytes;
    encode(Command{{1}, command}, bytes);
    const auto read = decode(bytes);
    return read && std::get<Kind>(read->action).attributes.*field == command.attributes.*field;
}

template <class Kind>
Kind forwarded(const Kind& reply) {
    const auto read = cluster::decode_answer(cluster::encode(Answer{Reply{reply}, {}}));
    REQUIRE(read);
    return std::get<Kind>(*read->outcome);
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("attribute bytes: commands on queues and topics") {
        CHECK(command_hex(CreateQueue{"q", changes_up_to(oldest_format)}) ==
              "0101020171ff020406080ab009");
        CHECK(command_hex(CreateTopic{"q", changes_up_to(oldest_format)}) ==
              "03011201710100ff020406080ab009");
        CHECK(command_hex(CreateQueue{"q", changes_up_to(topic_format)}) ==
              "0301020171ff020406080ab0094f0e101214010464656164");
        CHECK(command_hex(CreateTopic{"q", changes_up_to(topic_format)}) ==
              "03011201710101ff020406080ab0094f0e101214010464656164");
        CHECK(command_hex(CreateQueue{"q", changes_up_to(transaction_format)}) ==
              "0701020171ff020406080ab0097f0e101214010464656164181a");
        CHECK(command_hex(CreateTopic{"q", changes_up_to(transaction_format)}) ==
              "03011201710101ff020406080ab0097f0e101214010464656164181a");
        CHECK(command_hex(CreateQueue{"q", changes_up_to(sqs_format)}) ==
              "0901020171ff020406080ab0097f0e101214010464656164181a011601020102016101016201630000");
        CHECK(command_hex(CreateTopic{"q", changes_up_to(sqs_format)}) ==
              "09011201710101ff020406080ab0097f0e101214010464656164181a0116010201020161010162016300"
              "00");
        CHECK(command_hex(SetQueueAttributes{"q", {}}) == "010103017100");
        CHECK(command_hex(SetQueueAttributes{"q", {.rewind = 1, .trace = false}}) ==
              "01010301716002");
        CHECK(command_hex(SetQueueAttributes{"q", {.max_receives = 1}}) == "030103017100040200");
        CHECK(command_hex(SetQueueAttributes{"q", {.dead_letters = ""}}) == "030103017100000100");
        CHECK(command_hex(SetQueueAttributes{"q", {.fifo = true}}) == "030103017100c000");
        CHECK(command_hex(SetQueueAttributes{"q", {.max_queries = 1}}) == "070103017100200002");
        CHECK(command_hex(SetQueueAttributes{"q", {.delay = 0}}) == "0901030171000000010000000000");
        CHECK(command_hex(SetQueueAttributes{"q", {.dedup_by_content = true}}) ==
              "09010301710000000002000000");
        CHECK(command_hex(SetQueueAttributes{"q", {.sqs_ranges = true}}) ==
              "09010301710000000000000100");
    }

    SCENARIO("attribute bytes: commands on subscriptions") {
        const SubscriptionChanges all{.parallel = 2, .max_messages = 3, .max_bytes = 400};
        Subscribe subscribe{.topic = "t", .name = "s", .attributes = all};
        SetSubscription set{.topic = "t", .name = "s", .attributes = {.max_messages = 3}};
        CHECK(command_hex(subscribe) == "03011401740173010000000000070406a0060101");
        CHECK(command_hex(set) == "03011501740173000000020600000000");
        set.policy = subscribe.policy = "{}";
        CHECK(command_hex(subscribe) == "09011401740173010000000000070406a0060101027b7d00");
        CHECK(command_hex(set) == "0901150174017300000002060000000001027b7d00");
        set.content = subscribe.content = Content::scf;
        CHECK(command_hex(subscribe) == "0b011401740173010000000000070406a0060104027b7d00");
        CHECK(command_hex(set) == "0b01150174017300000002060004000001027b7d00");
    }

    SCENARIO("attribute bytes: rows") {
        CHECK(queue_row_hex(attributes_up_to(oldest_format)) ==
              "010000020406080ab009010000000001010000000000000000000000");
        CHECK(queue_row_hex(attributes_up_to(topic_format)) ==
              "030000020406080ab00901000000000101000000000000000000000000000e1012140464656164010000"
              "0000feffffffffffffffff01");
        CHECK(queue_row_hex(attributes_up_to(sqs_format)) ==
              "090000020406080ab00900000000000101000000000000000000000000000e1012140464656164010000"
              "0000feffffffffffffffff011600010101610162");
        CHECK(queue_row_hex(attributes_up_to(oldest_format), true) ==
              "0b0000020406080ab009010000000001010000000000000000000000000000000000000000000000feff"
              "ffffffffffffff010000000001");
        CHECK(subscription_row_hex(some_limits()) ==
              "03010000000406a00600feffffffffffffffff010000000101000000");
        CHECK(subscription_row_hex(some_limits(), true) ==
              "09010000000406a00600feffffffffffffffff0100000001010000000001");
        CHECK(subscription_row_hex(some_limits(), false, Content::scf) ==
              "0b010000000406a00600feffffffffffffffff0100000001040000000000");
    }

    SCENARIO("attribute bytes: every attribute of a queue is stored, replicated and forwarded") {
        queue_table.for_each([](const auto& row) {
            INFO(row.name);
            AttributeChanges changes;
            set_example(changes.*row.change);
            CHECK(replicated(CreateQueue{"q", changes}, row.change));
            CHECK(replicated(SetQueueAttributes{"q", changes}, row.change));
            CHECK(replicated(CreateTopic{"q", changes}, row.change));
            Totals totals;
            Queue queue({1, 0}, totals), read({1, 0}, totals);
            queue.attributes.*row.value = *(changes.*row.change);
            CHECK(version_of(queue.encoded()) == row.since);
            CHECK(read.decode(queue.encoded()));
            CHECK(read.attributes == queue.attributes);
            const AttributesSet set{{}, queue.attributes};
            CHECK(forwarded(set).attributes == set.attributes);
        });
    }

    SCENARIO("attribute bytes: so is every attribute of a subscription") {
        subscription_table.for_each([](const auto& row) {
            INFO(row.name);
            SubscriptionChanges changes;
            set_example(changes.*row.change);
            CHECK(replicated(Subscribe{.topic = "t", .name = "s", .attributes = changes},
                             row.change));
            CHECK(replicated(SetSubscription{.topic = "t", .name = "s", .attributes = changes},
                             row.change));
            Subscription subscription({1, 2}), read({1, 2});
            subscription.attributes.*row.value = *(changes.*row.change);
            const auto value = subscription.attributes.*row.value;
            CHECK(version_of(subscription.encoded()) == row.since);
            CHECK(read.decode(subscription.encoded()));
            CHECK(read.attributes.*row.value == value);
            SubscriptionView view;
            view.attributes = subscription.attributes;
            CHECK(forwarded(view).attributes.*row.value == value);
        });
    }
}
