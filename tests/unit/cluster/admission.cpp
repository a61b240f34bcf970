#include "cluster/join/admission.h"

#include <doctest/doctest.h>

namespace {

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;

constexpr raft::NodeId one{65'537}, two{131'073}, three{196'609}, four{262'145};

broker::NodeEntry entry(raft::NodeId node, std::string key) {
    return {node, "a:1", "https://a:2", "", std::move(key)};
}

broker::DirectoryView view(std::uint64_t as_of, std::vector<broker::NodeEntry> nodes) {
    return {LogIndex{as_of}, std::move(nodes)};
}

/// Node 1, which knows the keys of 1 and 2, and 3 by name alone.
struct Member {
    Admission admission{one, view(10, {entry(one, "k1"), entry(two, "k2"), entry(three, "")})};
    Steady now{1h};

    Code judge(raft::NodeId node, std::string_view key) {
        const auto verdict = admission.judge(node, key, now);
        return verdict ? Code::empty : verdict.error().code;  // nothing is wrong
    }
    /// All who are asked say the same, or nothing.
    void ask(const std::optional<broker::DirectoryView>& answer) {
        auto left = admission.ask(now).size();
        for (; left > 0; --left) {
            if (answer) (void)admission.learn(*answer);
            CHECK(admission.heard(answer.has_value(), now) == (left == 1));
        }
    }
};

constexpr auto admitted = Code::empty;

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a node counts as removed only if it cannot be one that is not known yet") {
        constexpr raft::NodeId two_again{two.value + 1}, two_later{two.value + 2};
        Member member;
        const auto later = view(20, {entry(one, "k1"), entry(two_again, "k")});
        CHECK(member.admission.learn(later));
        CHECK(member.judge(three, "") == Code::unavailable);
        auto own = view(15, {entry(one, "k1"), entry(two, "k2"), entry(three, "")});
        own.next_number = 4;
        CHECK_FALSE(member.admission.learn(own));
        member.ask(later);
        CHECK(member.judge(three, "") == Code::not_found);
        CHECK(member.judge(two, "k2") == Code::not_found);
        CHECK(member.judge(two_again, "forged") == Code::forbidden);
        CHECK(member.judge(two_later, "k") == Code::forbidden);
        CHECK(member.judge(four, "k4") == Code::forbidden);
        THEN("a directory that is ignored proves nothing") {
            auto without_us = view(30, {entry(four, "k4")});
            without_us.next_number = 5;
            CHECK_FALSE(member.admission.learn(without_us));
            CHECK(member.judge(four, "k4") == Code::forbidden);
        }
    }

    SCENARIO("a member is known by its key, or by its name until it has told that") {
        Member member;
        CHECK(member.judge(two, "k2") == admitted);
        CHECK(member.judge(three, "any") == admitted);
        CHECK_FALSE(member.admission.next_question());
        THEN("nobody is turned away before the members were asked") {
            CHECK(member.judge(two, "forged") == Code::unavailable);
            CHECK(member.judge(four, "k4") == Code::unavailable);
            REQUIRE(member.admission.next_question());
            CHECK(*member.admission.next_question() <= member.now);
            member.ask(member.admission.directory());
            CHECK(member.judge(two, "forged") == Code::forbidden);
            CHECK(member.judge(four, "k4") == Code::forbidden);
            CHECK(member.judge(two, "k2") == admitted);
        }
    }

    SCENARIO("a leader that joined while this node was away is let in") {
        Member member;
        CHECK(member.judge(four, "k4") == Code::unavailable);
        member.ask(view(20, {entry(one, "k1"), entry(four, "k4")}));
        CHECK(member.judge(four, "k4") == admitted);
        CHECK(member.judge(four, "k2") == Code::forbidden);
        AND_THEN("who was taken out meanwhile is not") {
            CHECK(member.judge(two, "k2") == Code::forbidden);
        }
        AND_THEN("the own state, which is behind, does not bring the old directory back") {
            CHECK_FALSE(member.admission.learn(view(15, {entry(one, "k1"), entry(two, "k2")})));
            CHECK(member.judge(four, "k4") == admitted);
        }
    }

    SCENARIO("a new node's state, which begins long ago, does not part it from who is there now") {
        Admission newcomer(four, view(0, {entry(three, "k3"), entry(four, "k4")}));
        CHECK_FALSE(newcomer.learn(view(10, {entry(one, "k1"), entry(two, "k2")})));
        CHECK(newcomer.judge(three, "k3", Steady{1h}));
        CHECK(newcomer.learn(view(20, {entry(two, "k2"), entry(three, "k3"), entry(four, "k4")})));
        CHECK(newcomer.judge(two, "k2", Steady{1h}));
    }

    SCENARIO("strangers make one question a second at most") {
        Member member;
        unsigned questions = 0;
        for (unsigned knocks = 0; knocks < 10'000; ++knocks, member.now += 1ms) {
            (void)member.judge(raft::NodeId{(knocks + 9) << 16 | 1}, "k");
            const auto at = member.admission.next_question();
            if (!at || *at > member.now) continue;
            ++questions;
            member.ask(member.admission.directory());
        }
        CHECK(questions >= 9);
        CHECK(questions <= 10);
    }

    SCENARIO("while no member answers nobody is judged, and they are asked again") {
        Member member;
        CHECK(member.judge(four, "k4") == Code::unavailable);
        member.ask({});
        CHECK(member.judge(four, "k4") == Code::unavailable);
        REQUIRE(member.admission.next_question());
        CHECK(*member.admission.next_question() == member.now + 1s);
    }

    SCENARIO("a node whose members were all replaced meanwhile notices that it is lost") {
        Member member;
        for (int question = 0; question < 10; ++question, member.now += 1s) {
            CHECK_FALSE(member.admission.is_lost());
            CHECK(member.judge(four, "k4") == Code::unavailable);
            member.ask({});
        }
        CHECK(member.admission.is_lost());
        member.ask(member.admission.directory());
        CHECK_FALSE(member.admission.is_lost());
    }

    SCENARIO("a node that hears a leader is not lost, though a former member still connects") {
        Member member;
        const auto ask_in_vain = [&member](int times) {
            for (; times > 0; --times, member.now += 1s) {
                CHECK(member.judge(four, "k4") == Code::unavailable);
                member.ask({});
            }
        };
        ask_in_vain(10);
        REQUIRE(member.admission.is_lost());
        member.admission.follow(true);
        CHECK_FALSE(member.admission.is_lost());
        ask_in_vain(10);
        CHECK_FALSE(member.admission.is_lost());
        AND_THEN("the count starts again with the next outage") {
            member.admission.follow(false);
            ask_in_vain(9);
            CHECK_FALSE(member.admission.is_lost());
            ask_in_vain(1);
            CHECK(member.admission.is_lost());
        }
    }

    SCENARIO("who knows no other has nobody to ask") {
        Admission founder(one, view(1, {entry(one, "k1")}));
        CHECK(founder.judge(two, "k2", Steady{1h}).error().code == Code::unavailable);
        CHECK(founder.ask(Steady{1h}).empty());
        CHECK(founder.judge(two, "k2", Steady{1h}).error().code == Code::forbidden);
    }

    SCENARIO("what is older, or says the same, is no news; the later view counts") {
        Member member;
        const auto same = member.admission.directory().nodes;
        CHECK_FALSE(member.admission.learn(view(12, same)));
        CHECK_FALSE(member.admission.learn(view(11, {entry(one, "k1")})));
        CHECK_FALSE(member.admission.learn(view(13, {})));  // nobody founded it yet
        CHECK(member.admission.directory().nodes == same);
        CHECK(member.admission.learn(view(12, {entry(one, "k1")})));
    }
}
