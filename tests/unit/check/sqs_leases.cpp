// The two rules from which SQS leases are exempt, and that other leases still have them.
#include "story.h"

namespace cmq::check {
namespace {

struct SqsStory : Story {
    void receive_by_sqs(Name name, std::uint64_t handle, unsigned receives, Span span,
                        std::uint64_t group = 0) {
        checker.add(
            Received{name, hash_of(name), handle, receives, ++answers, span, 5s, true, group});
    }
    void remove_by_sqs(Name name, std::uint64_t handle, Span span) {
        checker.add(DeleteAcknowledged{name, handle, span, true});
    }
};

}  // namespace

TEST_SUITE("unit/check") {
    SCENARIO("an earlier SQS handle may delete a message only under another SQS lease") {
        SqsStory story;
        story.send(first, 10ms);
        story.receive_by_sqs(first, 1, 1, {20ms, 21ms});
        SUBCASE("it deletes") {
            story.receive_by_sqs(first, 2, 2, {6000ms, 6001ms});
            story.remove_by_sqs(first, 1, {6002ms, 6003ms});
            CHECK(story.end().good());
        }
        SUBCASE("it does not") {
            story.receive_by_sqs(first, 2, 2, {6000ms, 6001ms});
            story.remove_by_sqs(first, 1, {6002ms, 6003ms});
            story.receive_by_sqs(first, 3, 3, {12000ms, 12001ms});
            story.remove_by_sqs(first, 3, {12002ms, 12003ms});
            CHECK(story.end().good());
        }
        SUBCASE("the answer to the second receive comes after that to the delete") {
            story.remove_by_sqs(first, 1, {6002ms, 6003ms});
            story.receive_by_sqs(first, 2, 2, {6000ms, 6004ms});
            CHECK(story.end().good());
        }
        SUBCASE("the message vanishes under a lease of another API") {
            story.receive(first, 2, 2, {6000ms, 6001ms});
            story.remove_by_sqs(first, 1, {6002ms, 6003ms});
            check_only(story.end(), Violation::vanished);
        }
        SUBCASE("a delete with the latest handle is still final") {
            story.remove_by_sqs(first, 1, {30ms, 31ms});
            story.receive_by_sqs(first, 2, 2, {6000ms, 6001ms});
            check_only(story.end(Checker::Queue::unfinished), Violation::undeleted);
        }
    }

    SCENARIO("SQS leases keep the order of a FIFO queue only within each group") {
        SqsStory story;
        story.send(first, 10ms);
        story.send(second, 12ms);
        const auto receive_backwards = [&story](std::uint64_t group, std::uint64_t other) {
            story.receive_by_sqs(second, 1, 1, {20ms, 21ms}, group);
            story.receive_by_sqs(first, 2, 1, {30ms, 31ms}, other);
            return story.end(Checker::Queue::unfinished);
        };
        SUBCASE("two groups") { CHECK(receive_backwards(1, 2).good()); }
        SUBCASE("one group") { check_only(receive_backwards(1, 1), Violation::out_of_order); }
        SUBCASE("a standard queue") {
            check_only(receive_backwards(0, 0), Violation::out_of_order);
        }
    }
}

}  // namespace cmq::check
