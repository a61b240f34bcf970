// Who votes, in clusters of one to five nodes: what a leader does, played to the end.

#include "engine/members/membership.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <sstream>

#include "api/node_id.h"

namespace cmq::engine {
namespace {

using namespace std::chrono_literals;

raft::NodeId id_of(std::uint64_t number, std::uint64_t incarnation = 1) {
    return {broker::node_id(number, incarnation).value};
}

/// Nodes as a word each, by number: L leads, V votes, - has no vote; v and . are down.
struct Group {
    explicit Group(const std::string& words, bool all_vote = false) {
        std::istringstream in(words);
        char role{};
        while (in >> role) {
            const bool up = role == 'L' || role == 'V' || role == '-';
            const auto id = id_of(view.members.size() + 1);
            view.members.push_back({id, role != '-' && role != '.', up, up});
            view.directory.push_back(id);
            if (role == 'L') view.leader = id;
        }
        view.all_vote = all_vote;
        view.now = Steady{1h};
    }

    std::string text() const {
        std::string all;
        for (const auto& member : view.members) {
            const char* role =
                is_well(member) ? (member.votes ? "V" : "-") : (member.votes ? "v" : ".");
            all += all.empty() ? "" : " ";
            all += member.id == view.leader ? "L" : role;
        }
        return all;
    }
    Member* find(raft::NodeId id) {
        const auto found = std::ranges::find(view.members, id, &Member::id);
        return found == view.members.end() ? nullptr : &*found;
    }
    void add(raft::NodeId id) {
        view.members.push_back({id, false});
        std::ranges::sort(view.members, {}, &Member::id);
        view.directory.push_back(id);
    }
    void fail(raft::NodeId id) { find(id)->heard = find(id)->keeps_up = false; }

    /// The promise: there is a leader, and it hears a majority, whatever is under way.
    void check_service() {
        CAPTURE(text());
        const auto votes = std::ranges::count_if(view.members, &Member::votes);
        const auto well = std::ranges::count_if(
            view.members, [](const Member& member) { return member.votes && is_well(member); });
        CHECK(2 * well > votes);
        REQUIRE(find(view.leader));
        CHECK(find(view.leader)->votes);
    }

    void make(const raft::Change& change) {
        CHECK(raft::check(change.configuration));
        std::size_t changed = 0;
        std::vector<Member> members;
        for (const auto& member : view.members) {
            const bool stays = raft::is_member(change.configuration, member.id);
            const bool votes = raft::is_voter(change.configuration, member.id);
            if (!stays || votes != member.votes) ++changed;
            if (votes && !member.votes) CHECK(is_well(member));
            if (!stays) continue;
            members.push_back(member);
            members.back().votes = votes;
        }
        CHECK(changed == 1);
        view.members = std::move(members);
    }
    /// The next leader knows nothing of what the last one was asked; its client asks again.
    void make(const raft::Transfer& transfer) {
        const auto next = std::ranges::find_if(view.members, [&](const Member& member) {
            const bool chosen = transfer.to == raft::NodeId{} || transfer.to == member.id;
            return chosen && member.votes && is_well(member) && member.id != view.leader;
        });
        REQUIRE(next != view.members.end());
        view.leader = next->id;
        for (auto& member : view.members) member.silent = {};  // it begins to listen
        for (auto& request : membership.end()) membership.ask(std::move(request));
    }
    void make(const Forget& forget) {
        CHECK_FALSE(find(forget.node));
        std::erase(view.directory, forget.node);
        if (forget.done) forget.done({});
    }
    void make(const Settled& settled) {
        if (settled.refusal) refused = *settled.refusal;
    }

    /// Until nothing happens for longer than anybody waits.
    std::string settle() {
        for (auto idle = 0; idle < 400; ++idle, view.now += 50ms) {
            for (auto& member : view.members)
                if (!member.heard) member.silent += 50ms;
            while (const auto move = membership.next(view)) {
                idle = 0;
                REQUIRE(++moves < 100);
                std::visit([this](const auto& kind) { make(kind); }, *move);
                check_service();
            }
        }
        CHECK(view.directory.size() == view.members.size());
        if (!refused) return text();
        return refused->field.empty() ? "refused" : "needs " + refused->field;
    }
    std::string remove(std::uint64_t number) {
        membership.ask({Membership::Request::Kind::remove, id_of(number), {}, view.now + 10s});
        return settle();
    }
    std::string replace(std::uint64_t number) {
        add(id_of(number, 2));
        return settle();
    }

    GroupView view;
    Membership membership;
    int moves = 0;
    std::optional<broker::Refusal> refused;
};

/// Nodes with one letter each for their zones.
Group in_zones(const std::string& words, const std::string& zones) {
    Group group(words);
    for (std::size_t at = 0; at < zones.size(); ++at)
        group.view.members[at].zone = zones.substr(at, 1);
    return group;
}

/// Whether a majority of the votes is left, whichever zone is lost.
bool survives_any_zone(const std::string& zones_of_voters) {
    return std::ranges::all_of(zones_of_voters, [&](char zone) {
        return 2 * std::ranges::count(zones_of_voters, zone) < std::ssize(zones_of_voters);
    });
}

/// Tries every subset: the most nodes that can vote so that any zone may be lost; 0: none can.
std::size_t most_safe_voters(std::string zones) {
    static std::map<std::string, std::size_t> known;
    std::ranges::sort(zones);
    const auto [most, is_new] = known.try_emplace(zones, 0);
    for (unsigned subset = 1; is_new && subset < 1U << zones.size(); ++subset) {
        std::string chosen;
        for (std::size_t at = 0; at < zones.size(); ++at)
            if ((subset >> at & 1U) != 0) chosen += zones[at];
        if (chosen.size() % 2 == 1 && survives_any_zone(chosen))
            most->second = std::max(most->second, chosen.size());
    }
    return most->second;
}

/// Lets the leader work until it has nothing to do, and checks its choice of voters.
void check_voters(Group& group, const std::string& zones) {
    CAPTURE(zones);
    for (int moves = 0; const auto move = group.membership.next(group.view); ++moves) {
        REQUIRE(moves < 20);
        std::visit([&group](const auto& kind) { group.make(kind); }, *move);
        group.check_service();
    }
    std::string voters;
    for (const auto& member : group.view.members)
        if (member.votes) voters += member.zone;
    const auto safe = most_safe_voters(zones);
    REQUIRE(voters.size() == (safe > 0 ? safe : (zones.size() - 1) | 1));
    REQUIRE(survives_any_zone(voters) == (safe > 0));
}

/// Lets nodes join `group` in every order of zones, up to nine. Returns the number of layouts.
std::size_t check_layouts(const Group& group, const std::string& zones) {
    std::size_t layouts = 1;
    if (zones.size() == 9) return layouts;
    for (char zone = 'a'; zone <= std::ranges::max(zones) + 1; ++zone) {
        auto grown = group;
        grown.add(id_of(zones.size() + 1));
        grown.view.members.back().zone = std::string(1, zone);
        check_voters(grown, zones + zone);
        if (std::ranges::is_sorted(zones + zone)) {  // as a release that ignores zones left it
            auto upgraded = grown;
            for (auto& member : upgraded.view.members) member.votes = true;
            check_voters(upgraded, zones + zone);
        }
        layouts += check_layouts(grown, zones + zone);
    }
    return layouts;
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("an odd number of nodes votes, as far as they keep up") {
        Group group("L");
        std::vector<std::string> grown;
        for (std::uint64_t number = 2; number <= 7; ++number) {
            group.add(id_of(number));
            grown.push_back(group.settle());
        }
        CHECK(grown == std::vector<std::string>{"L -", "L V V", "L V V -", "L V V V V",
                                                "L V V V V -", "L V V V V V V"});
        CHECK(Group("L . -").settle() == "L . -");
        CHECK(Group("L V").settle() == "L -");  // as an earlier release left it
        CHECK(Group("L V V V").settle() == "L V V -");
        CHECK(Group("L V V v").settle() == "L V V .");
        CHECK(Group("L -", true).settle() == "L V");  // with all copies asked for
    }

    SCENARIO("no zone has a majority if the nodes allow that, in all layouts of up to nine") {
        constexpr std::size_t partitions_of_one_to_nine = 26'442;
        CHECK(check_layouts(in_zones("L", "a"), "a") == partitions_of_one_to_nine);
        CHECK(in_zones("L V V -", "aabc").settle() == "L - V V");
        CHECK(in_zones("L V V V V", "aaabc").settle() == "L - - V V");
        CHECK(in_zones("L V V V V V V", "aaaabbc").settle() == "L V - - V V V");
    }

    SCENARIO("votes stay spread over zones while nodes fail, return, leave and lead") {
        auto group = in_zones("L - V V", "aabc");
        WHEN("a zone is gone for long, and returns") {
            group.fail(id_of(4));
            CHECK(group.settle() == "L V V .");
            *group.find(id_of(4)) = {.id = id_of(4), .zone = "c"};
            CHECK(group.settle() == "L - V V");
        }
        WHEN("the standby is to lead") {
            group.membership.let_lead(id_of(2), group.view.now + 1s);
            CHECK(group.settle() == "- L V V");
        }
        WHEN("the only node of a zone is drained") {
            group.find(id_of(4))->stands_back = true;
            CHECK(group.settle() == "L - V V");
        }
        WHEN("the leader is removed") { CHECK(group.remove(1) == "L V V"); }
        WHEN("the only node of a zone is removed") { CHECK(group.remove(4) == "L V V"); }
        WHEN("a backup is made from a third zone") {
            group = in_zones("L V V -", "aabc");
            group.find(id_of(4))->is_copier = true;
            CHECK(group.settle() == "L V V -");
        }
    }

    SCENARIO("a node without a vote takes over that of one that is gone for long") {
        Group group("L V v -");
        group.view.now += 1s;
        CHECK_FALSE(group.membership.next(group.view));
        CHECK(group.settle() == "L V . V");
        group.fail(id_of(2));  // there is a majority still
        CHECK(group.settle() == "L v . V");
    }

    SCENARIO("the node of a silent backup is removed, after a day if the backup is continuous") {
        const auto is_removed = [](bool is_following, std::chrono::hours silent) {
            Group group("L .");
            auto& backup = *group.find(id_of(2));
            backup.is_copier = true;
            backup.is_following = is_following;
            backup.silent = silent;
            const auto move = Membership().next(group.view);
            return move && std::holds_alternative<raft::Change>(*move);
        };
        CHECK(is_removed(false, std::chrono::hours{1}));
        CHECK(!is_removed(true, std::chrono::hours{23}));
        CHECK(is_removed(true, std::chrono::hours{24}));
    }

    SCENARIO("a node is removed, up or down, in clusters of one to five") {
        const auto remove = [](const char* group, std::uint64_t number) {
            return Group(group).remove(number);
        };
        CHECK(remove("L", 1) == "refused");
        CHECK(remove("L -", 1) == "L");
        CHECK(remove("L -", 2) == "L");
        CHECK(remove("L .", 1) == "needs 2");
        CHECK(remove("L .", 2) == "L");
        CHECK(remove("L V V", 1) == "L -");
        CHECK(remove("L V V", 3) == "L -");
        CHECK(remove("L V v", 1) == "needs 3");
        CHECK(remove("L V v", 2) == "needs 3");
        CHECK(remove("L V v", 3) == "L -");
        CHECK(remove("L V V -", 2) == "L V V");
        CHECK(remove("L V v -", 2) == "L v V");
        CHECK(remove("L V v -", 3) == "L V V");
        CHECK(remove("L V v -", 4) == "L V v");
        CHECK(remove("L V V .", 2) == "L - .");
        CHECK(remove("L V V V V", 5) == "L V V -");
        CHECK(remove("L V V V v", 1) == "L V V .");
        CHECK(remove("L V V V v", 5) == "L V V -");
        CHECK(remove("L V V v v", 2) == "needs 4, 5");
        CHECK(remove("L V V v v", 4) == "L V V .");
    }

    SCENARIO("a node is replaced, up or down, in clusters of one to five") {
        for (const std::string group : {"L", "L -", "L .", "L V V", "L V v", "L V V -", "L V v -",
                                        "L V V V V", "L V V V v", "L V V v v"})
            for (std::uint64_t number = 1; number <= (group.size() + 1) / 2; ++number) {
                CAPTURE(group);
                CAPTURE(number);
                Group replaced(group);
                const auto before = replaced.view.members.size();
                replaced.replace(number);
                CHECK(replaced.view.members.size() == before);
                CHECK_FALSE(replaced.find(id_of(number)));
                CHECK(replaced.find(id_of(number, 2)));
            }
    }

    SCENARIO("who is up leaves after its successor votes, who is down before") {
        const auto voters_between = [](const char* words) {
            Group group(words);
            group.add(id_of(3, 2));
            const auto first = group.membership.next(group.view);
            REQUIRE(first);
            return std::get<raft::Change>(*first).configuration.voters.size();
        };
        CHECK(voters_between("L V V") == 4);
        CHECK(voters_between("L v V") == 4);
        CHECK(voters_between("L V v") == 2);
    }

    SCENARIO("the successor fails before its predecessor has left") {
        Group group("L V V");
        group.add(id_of(3, 2));
        group.make(std::get<raft::Change>(*group.membership.next(group.view)));
        REQUIRE(group.text() == "L V V V");
        group.fail(id_of(3, 2));
        CHECK(group.settle() == "L V V .");
    }

    SCENARIO("a node whose coming or going nobody finishes is forgotten after a while") {
        Group group("L V V");
        group.view.directory.push_back(id_of(4));
        Membership membership;
        const auto forgets = [&] {
            const auto move = membership.next(group.view);
            return move && std::holds_alternative<Forget>(*move);
        };
        CHECK_FALSE(forgets());
        group.view.now += unfinished_max - 1s;
        CHECK_FALSE(forgets());
        WHEN("it is asked for again") {
            membership.ask({Membership::Request::Kind::add, id_of(4), {}, group.view.now + 10s});
            const auto move = membership.next(group.view);
            REQUIRE(move);
            CHECK(std::holds_alternative<raft::Change>(*move));  // not until this is committed
            group.view.now += 5s;
            CHECK_FALSE(forgets());
        }
        WHEN("nobody does") {
            group.view.now += 1s;
            CHECK(forgets());
        }
    }

    SCENARIO("a node without a vote is to lead") {
        Group group("L -");
        group.membership.let_lead(id_of(2), group.view.now + 1s);
        CHECK(group.settle() == "- L");
        WHEN("it does not take leadership") {
            Group other("L -");
            other.membership.let_lead(id_of(2), other.view.now + 1s);
            other.make(std::get<raft::Change>(*other.membership.next(other.view)));
            REQUIRE(other.text() == "L V");
            REQUIRE(std::holds_alternative<raft::Transfer>(*other.membership.next(other.view)));
            THEN("it is not asked all the time, and loses its vote in the end") {
                CHECK_FALSE(other.membership.next(other.view));
                other.view.now += 1s;
                CHECK(other.settle() == "L -");
            }
        }
    }

    SCENARIO("leadership goes to a node that stays, and waits for one") {
        Group group("L V v");
        group.add(id_of(2, 2));
        group.membership.ask(
            {Membership::Request::Kind::remove, id_of(1), {}, group.view.now + 20s});
        CHECK(group.settle() == "L .");
        CHECK(group.view.leader == id_of(2, 2));
    }

    SCENARIO("a node that is behind has time to get in sync before a removal is refused") {
        Group group("L V V");
        group.find(id_of(2))->keeps_up = false;
        group.membership.ask(
            {Membership::Request::Kind::remove, id_of(3), {}, group.view.now + 10s});
        CHECK_FALSE(group.membership.next(group.view));
        CHECK_FALSE(group.refused);
        WHEN("it gets there") {
            group.find(id_of(2))->keeps_up = true;
            CHECK(group.settle() == "L -");
        }
        WHEN("it does not") { CHECK(group.settle() == "needs 2"); }
    }
}

}  // namespace cmq::engine
