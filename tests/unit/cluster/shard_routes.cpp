// Where calls go in a cluster of shards, in which order, and how the parts of an answer are merged.

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "broker/shards/owners.h"
#include "cluster/route/errand.h"
#include "cluster/route/fan_out.h"
#include "cluster/route/lanes.h"
#include "cluster/route/rate_limit.h"
#include "cluster/route/shard_route.h"

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;
using broker::Reason;

namespace {

constexpr broker::Namespace customer{1};
constexpr NodeId spare{7};
constexpr ShardId second_shard{2};

/// Nodes 1 to 3 are shard 1, 4 to 6 shard 2, and 7 is a spare. Shard 2 owns the queues `departed`.
SharedDirectory two_shards(const std::vector<std::string>& departed, std::uint64_t version = 1) {
    auto copy = std::make_shared<broker::DirectoryCopy>();
    auto& head = copy->head;
    head.version = LogIndex{version};
    head.layout.settings.replicas = 3;
    head.layout.shards[second_shard] = {};
    for (std::uint64_t node = 1; node <= spare.value; ++node) {
        head.nodes.emplace_back().node = NodeId{node};
        if (node > 3) head.layout.posts[NodeId{node}] = {second_shard};
    }
    head.layout.posts[spare] = {ShardId{}, broker::Duty::spare};
    for (const auto& name : departed)
        copy->owners[broker::owned_name(customer, name)] = second_shard;
    return copy;
}

Call send_call(std::string_view queue) {
    return {broker::Command{customer, broker::Send{queue, 0, {}, {"body"}}}};
}

broker::Answer refusal_of(Reason reason, std::uint64_t leader = 0, std::uint64_t shard = 0) {
    return {tl::unexpected(broker::Refusal{reason, {}, NodeId{leader}, ShardId{shard}}), {}};
}

/// One send. Each function returns where it is next, and takes the pauses on the way.
struct Journey {
    Journey(NodeId self, SharedDirectory directory) : routes(self) {
        routes.know(std::move(directory));
    }

    std::string begin() {
        routing = {Routing::Twice::harmful, now + 60s};
        return follow(routes.begin(call, routing, {}, now));
    }
    std::string hear(const broker::Answer& answer) {
        const auto next = routes.after(call, routing, answer, source, now);
        return next ? follow(*next) : "answered";
    }
    std::string fail(Code code) { return follow(routing.failed(code, now)); }

    std::string follow(Routing::Next next) {
        while (const auto* again = std::get_if<Routing::Again>(&next)) {
            now += again->pause;
            next = routes.begin(call, routing, again->tried, now);
        }
        const auto* there = std::get_if<Routing::There>(&next);
        source = there ? ShardRoutes::Source::there : ShardRoutes::Source::here;
        if (there) return "node " + std::to_string(there->leader.value);
        if (std::holds_alternative<Routing::Here>(next)) return "here";
        return std::get<Reason>(next) == Reason::not_leader ? "no leader" : "unknown";
    }

    ShardRoutes routes;
    Call call = send_call("Orders");
    Steady now{1h};
    Routing routing{Routing::Twice::harmful, {}};
    ShardRoutes::Source source = ShardRoutes::Source::here;
};

/// The lanes of one connection. Each function returns the turns that follow, as in lanes.cpp.
struct NamedLanes {
    std::string add(std::uint64_t number, std::uint32_t name) {
        const Lanes::Shared made = std::make_shared<OwnErrand>(Steady{}, Call{}, nullptr);
        errands[number] = made;
        places[made.get()] = {this, number, name};
        return turns(number, lanes.add(place(number), made));
    }
    std::string put_back(std::uint64_t number) {
        return turns(number, lanes.put_back(place(number), errands.at(number)));
    }
    std::string end(std::uint64_t number) { return turns(number, lanes.end(place(number), true)); }

    Lanes::Place place(std::uint64_t number) const { return places.at(errands.at(number).get()); }
    std::string turns(std::uint64_t number, bool serves) {
        auto all = serves ? serve(place(number).lane()) : std::string();
        for (const auto released : lanes.take_released()) all += serve(released);
        return all;
    }
    std::string serve(Lanes::Key key) {
        const auto leader_for = [this](const Errand& errand) {
            return NodeId{leaders[places.at(&errand).name]};
        };
        std::string all;
        while (const auto turn = lanes.next(key, leader_for)) {
            all += std::to_string(places.at(turn->errand.get()).number);
            all += turn->is_refused ? " refused " : '>' + std::to_string(turn->node.value) + ' ';
        }
        return all;
    }

    Lanes lanes;
    std::map<std::uint32_t, std::uint64_t> leaders{{0, 1}, {1, 1}, {3, 1}};  // by name
    std::map<std::uint64_t, Lanes::Shared> errands;
    std::map<const Errand*, Lanes::Place> places;
};

/// The queues "a" to "j", created in this order; "b", "c", "f" and "j" lie in shard 2.
struct TwoShards {
    /// `known`: the departed queues that the asking node knows of.
    explicit TwoShards(const std::vector<std::string>& known = {"b", "c", "f", "j"})
        : routes(spare) {
        routes.know(two_shards(known));
        std::uint64_t number = 0;
        for (const char name : std::string_view("abcdefghij")) {
            const bool is_departed = std::string_view("bcfj").find(name) != std::string_view::npos;
            auto& view = queues[is_departed ? second_shard : broker::first_shard].emplace_back();
            view.id = {++number};
            view.name = std::string(1, name);
            view.created = stamp_of(static_cast<std::int64_t>(number));
        }
    }

    void link(std::string_view source, const std::string& target) {
        for (auto& of_shard : queues)
            for (auto& view : of_shard.second)
                if (view.name == source) view.attributes.dead_letters = target;
    }

    /// Returns nothing if the call has passed its checks.
    std::optional<broker::Answer> ask(Call call) {
        REQUIRE(needs_fan_out(routes, call));
        std::optional<broker::Answer> result;
        int answers = 0;
        const auto ask_part = [this](const Call& part, const engine::Continuation& done) {
            done(serve(part));
        };
        const auto merged = [&](const std::optional<broker::Answer>& answer) {
            result = answer;
            ++answers;
        };
        fan_out({&routes, &clock, ask_part, merged}, std::make_shared<const Call>(std::move(call)));
        REQUIRE(answers == 1);
        return result;
    }
    template <class Wanted>
    Wanted get(const broker::Question& question) {
        const auto answer = ask({broker::Query{customer, question}});
        const auto outcome = answer.value_or(refusal_of(Reason::stopping)).outcome;
        REQUIRE(outcome);
        return std::get<Wanted>(*outcome);
    }
    /// Returns the field of the refusal; "sent": there is none.
    std::string verdict(Call call) {
        const auto answer = ask(std::move(call));
        if (!answer) return "sent";
        return answer->outcome ? "answered" : answer->outcome.error().field;
    }

    broker::Answer serve(const Call& call) {
        const auto shard = routes.shard_of(call);
        if (shard == down) return refusal_of(Reason::not_leader);
        const auto& query = std::get<broker::Query>(call.what);
        if (!query.is_follow_up) ++charged[shard];
        if (!query.asked.empty() && std::ranges::count(query.asked, second_shard) == 0)
            return refusal_of(Reason::moved, 0, second_shard.value);
        if (const auto* audit = std::get_if<broker::ListAudit>(&query.question))
            return {broker::Reply{audit_page(shard, *audit)}, {}};
        const auto has_queues = query.space == customer;
        return answer_from(has_queues ? queues[shard] : std::vector<broker::QueueView>(), query);
    }

    /// Counts and names come two at a time, so that every list has several pages.
    static broker::Answer answer_from(std::vector<broker::QueueView> all,
                                      const broker::Query& query) {
        const auto page = [&all](const auto& question, std::uint64_t most) {
            std::vector<broker::QueueView> views;
            for (auto at = question.offset; at < all.size() && views.size() < most; ++at)
                if (views.size() < question.limit) views.push_back(all[at]);
            return views;
        };
        if (const auto* one = std::get_if<broker::GetQueue>(&query.question)) {
            for (const auto& view : all)
                if (view.name == one->queue) return {broker::Reply{view}, {}};
            return refusal_of(Reason::queue_missing);
        }
        if (std::holds_alternative<broker::ProbeTargets>(query.question))
            return {broker::Reply{broker::TargetsProbed{}}, {}};
        if (const auto* views = std::get_if<broker::Describe>(&query.question))
            return {broker::Reply{broker::Described{all.size(), page(*views, 50), {}, {}}}, {}};
        if (const auto* names = std::get_if<broker::ListQueues>(&query.question)) {
            const auto to = names->dead_letters_to;
            std::erase_if(all, [to](const auto& view) {
                return !to.empty() && view.attributes.dead_letters != to;
            });
            broker::QueueList list{all.size(), {}};
            for (const auto& view : page(*names, 2)) list.queues.emplace_back(view.id, view.name);
            return {broker::Reply{list}, {}};
        }
        if (const auto* names = std::get_if<broker::ListNames>(&query.question)) {
            broker::QueueList list;
            for (const auto& view : all)
                if (view.name >= names->from && list.queues.size() < names->limit)
                    list.queues.emplace_back(view.id, view.name);
            return {broker::Reply{list}, {}};
        }
        broker::QueuesCounted counted{all.size(), {}};
        for (const auto& view : page(std::get<broker::CountQueues>(query.question), 2)) {
            auto& counts = counted.queues.emplace_back();
            counts.id = view.id;
            counts.name = view.name;
            counts.created = view.created;
        }
        return {broker::Reply{counted}, {}};
    }

    /// Shard 2 has the records 1 to 20 that 3 divides, and gives short pages.
    static broker::AuditPage audit_page(ShardId shard, const broker::ListAudit& question) {
        const bool is_second = shard == second_shard;
        broker::AuditPage page;
        for (auto number = question.before.value_or(21) - 1; number > 0; --number) {
            if ((number % 3 == 0) != is_second) continue;
            if (page.records.size() == (is_second ? 1 : question.limit)) {
                page.next = page.records.back().number;
                break;
            }
            page.records.emplace_back().number = number;
        }
        return page;
    }

    const SystemClock clock{};
    ShardRoutes routes;
    std::map<ShardId, std::vector<broker::QueueView>> queues;
    std::map<ShardId, int> charged;
    ShardId down{};
};

std::string names_in(const std::vector<std::pair<broker::QueueId, std::string>>& queues) {
    std::string all;
    for (const auto& queue : queues) all += queue.second;
    return all;
}

template <class View>
std::string names_in(const std::vector<View>& views) {
    std::string all;
    for (const auto& view : views) all += view.name;
    return all;
}

Call dead_letters_call(std::string_view source, std::string_view target, bool any_range = true) {
    broker::SetQueueAttributes set{source, {}};
    set.attributes.dead_letters = target;
    set.attributes.any_range = any_range;
    return {broker::Command{customer, set}};
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a spare finds the leader of a name's shard, and remembers it") {
        Journey send(spare, two_shards({"orders"}));
        REQUIRE(send.begin() == "node 4");
        CHECK(send.fail(Code::unreachable) == "node 5");
        const auto before = send.now;
        CHECK(send.hear(refusal_of(Reason::not_leader, 4)) == "node 4");
        CHECK(send.now == before);
        CHECK(send.hear(refusal_of(Reason::not_leader, 1)) == "node 5");  // of another shard
        CHECK(send.hear(refusal_of(Reason::stopping)) == "node 6");
        CHECK(send.hear({broker::Reply{broker::Done{}}, {}}) == "answered");
        CHECK(send.begin() == "node 6");
        CHECK(send.fail(Code::unknown_outcome) == "unknown");  // It may have been stored.
    }

    SCENARIO("a shard without a leader is given up after three seconds") {
        Journey send(spare, two_shards({"orders"}));
        const auto began = send.now;
        auto at = send.begin();
        while (at.starts_with("node")) at = send.fail(Code::unreachable);
        CHECK(at == "no leader");
        CHECK(send.now - began > 2900ms);
        CHECK(send.now - began <= 3s);
    }

    SCENARIO("a call follows its name through a split that the node has not heard of") {
        Journey send(NodeId{2}, two_shards({}));
        REQUIRE(send.begin() == "here");
        REQUIRE(send.hear(refusal_of(Reason::not_leader, 1)) == "node 1");
        for (int tries = 0; tries < 500; ++tries)  // longer than it would wait for a leader
            REQUIRE(send.hear(refusal_of(Reason::moving)) == "here");
        WHEN("the split finishes") {
            const auto before = send.now;
            CHECK(send.hear(refusal_of(Reason::moved, 0, 2)) == "node 4");
            CHECK(send.now == before);
            CHECK(send.hear(refusal_of(Reason::moved, 0, 1)) == "node 4");  // It never goes back.
            CHECK(send.now > before);
            send.routes.know(two_shards({}, 2));
            CHECK(send.routes.shard_of(send_call("ORDERS")) == second_shard);
            CHECK(send.routes.shard_of(send_call("other")) == broker::first_shard);
        }
        WHEN("the name stays frozen") {
            send.now += 50s;
            CHECK(send.hear(refusal_of(Reason::moving)) == "no leader");
        }
    }

    SCENARIO("only a new hint replaces the leader of another shard") {
        Journey send(NodeId{1}, two_shards({"orders"}));
        CHECK(send.routes.hint_leader(second_shard, NodeId{5}) == NodeId{});
        REQUIRE(send.begin() == "node 5");
        REQUIRE(send.hear(refusal_of(Reason::not_leader, 6)) == "node 6");
        CHECK(send.routes.hint_leader(second_shard, NodeId{5}) == NodeId{});
        CHECK(send.routes.hint_leader(second_shard, spare) == NodeId{});
        CHECK(send.begin() == "node 6");
        CHECK(send.routes.hint_leader(second_shard, NodeId{4}) == NodeId{5});
        CHECK(send.begin() == "node 4");
    }

    SCENARIO("a name that changes its shard keeps its order, and holds up no other") {
        NamedLanes lanes;
        REQUIRE(lanes.add(1, 0) == "1>1 ");  // before there is a second shard
        REQUIRE(lanes.add(2, 1) == "");
        REQUIRE(lanes.add(3, 3) == "");
        REQUIRE(lanes.add(4, 1) == "");
        REQUIRE(lanes.end(1) == "2>1 4>1 3>1 ");
        REQUIRE(lanes.put_back(2) == "");  // frozen
        CHECK(lanes.add(5, 1) == "");
        CHECK(lanes.add(6, 3) == "6>1 ");
        WHEN("the split finishes") {
            CHECK(lanes.put_back(4) == "2>0 ");
            lanes.leaders[1] = 4;
            CHECK(lanes.end(2) == "4>4 5>4 ");
        }
        WHEN("it is cancelled") {
            CHECK(lanes.put_back(4) == "2>0 ");
            CHECK(lanes.end(2) == "4>1 5>1 ");
        }
        WHEN("a later command has passed all the same") {
            CHECK(lanes.end(4).starts_with("2 refused "));
        }
    }

    SCENARIO("waiting out a freeze costs nothing of a rate") {
        RateLimit limit({.messages = 1});
        const Steady now{1h};
        const broker::Quotas quotas{.messages_per_second = 1};
        for (int tries = 0; tries < 3; ++tries) {
            CHECK_FALSE(limit.take(send_call("orders"), now, quotas));
            limit.refund(send_call("orders"), quotas);
        }
        CHECK_FALSE(limit.take(send_call("orders"), now, quotas));
        CHECK(limit.take(send_call("orders"), now, quotas));
    }

    SCENARIO("every page of a merged list is that of a single state") {
        TwoShards shards;
        const std::string all = "abcdefghij";
        for (std::size_t offset = 0; offset <= all.size() + 1; ++offset)
            for (const std::size_t limit : {1U, 3U, 20U}) {
                CAPTURE(offset);
                CAPTURE(limit);
                const auto page = all.substr(std::min(offset, all.size()), limit);
                const auto names =
                    shards.get<broker::QueueList>(broker::ListQueues{{}, offset, limit});
                CHECK(names_in(names.queues) == page);
                CHECK(names.total == all.size());
                const auto counts =
                    shards.get<broker::QueuesCounted>(broker::CountQueues{{}, offset, limit});
                CHECK(names_in(counts.queues) == page);
                const std::string from(1, static_cast<char>('a' + offset));
                const auto sorted =
                    shards.get<broker::QueueList>(broker::ListNames{{}, from, limit});
                CHECK(names_in(sorted.queues) == page);
                shards.charged.clear();
                const auto views = shards.get<broker::Described>(
                    broker::Describe{broker::Kind::queue, {}, {}, {}, offset, limit});
                CHECK(names_in(views.queues) == page);
                CHECK(views.total == all.size());
                CHECK(shards.charged[second_shard] == 1);
            }
        const auto named = shards.get<broker::Described>(
            broker::Describe{broker::Kind::queue, {}, {}, {"f", "x", "a", "b"}, 1, 5});
        CHECK(names_in(named.queues) == "ab");
        CHECK(named.total == 3);
    }

    SCENARIO("a list misses no name") {
        TwoShards shards(std::vector<std::string>{});
        const Call list{broker::Query{customer, broker::ListQueues{}}};
        WHEN("the node has not heard of the split") {
            const auto names = shards.get<broker::QueueList>(broker::ListQueues{});
            CHECK(names_in(names.queues) == "abcdefghij");
        }
        WHEN("one of its shards is down") {
            shards.down = second_shard;
            CHECK(shards.verdict(list) == "shard 2");
        }
    }

    SCENARIO("the sources of a dead-letter queue are found in every shard") {
        TwoShards shards;
        for (const auto* source : {"b", "c", "d", "j"}) shards.link(source, "a");
        const auto sources = shards.get<broker::QueueList>(broker::ListQueues{{}, 1, 20, "a"});
        CHECK(names_in(sources.queues) == "cdj");
        CHECK(sources.total == 4);
        const auto views =
            shards.get<broker::Described>(broker::Describe{broker::Kind::queue, {}, {}, {"a"}});
        CHECK(names_in(views.queues.at(0).sources) == "bcj");  // The fake views have none.
    }

    SCENARIO("a link to a queue of another shard is checked first") {
        TwoShards shards;
        CHECK(shards.verdict(dead_letters_call("b", "a")) == "sent");
        CHECK(shards.verdict(dead_letters_call("b", "x")) ==
              "there is no queue \"x\" to take them");
        shards.link("a", "c");
        shards.link("c", "d");
        CHECK(shards.verdict(dead_letters_call("d", "a")).ends_with("there are no cycles"));
        CHECK(shards.verdict(dead_letters_call("b", "a")) == "sent");
        CHECK(shards.verdict(dead_letters_call("b", "a", false)).ends_with("choose one without"));
        CHECK(shards.verdict(dead_letters_call("d", "f", false)) ==
              "this queue takes dead letters itself");
        CHECK(shards.verdict({broker::Command{customer, broker::MoveMessages{"b", "x"}}}) ==
              "targetQueueName");
        CHECK_FALSE(needs_fan_out(shards.routes,
                                  {broker::Command{customer, broker::MoveMessages{"b", "c"}}}));
    }

    SCENARIO("a queue is not deleted while one of another shard needs it for its dead letters") {
        TwoShards shards;
        const Call deletion{broker::Command{customer, broker::DeleteQueue{"a"}}};
        CHECK(shards.verdict(deletion) == "sent");
        shards.link("b", "a");
        shards.queues[second_shard].front().attributes.sqs_redrive = true;
        CHECK(shards.verdict(deletion) == "sent");
        shards.link("f", "a");
        CHECK(shards.verdict(deletion).starts_with("\"f\" sends its dead letters to this queue"));
        shards.down = second_shard;
        CHECK(shards.verdict(deletion) == "sent");
    }

    SCENARIO("the pages of the audit log have each record of each shard once, the newest first") {
        TwoShards shards;
        broker::ListAudit question;
        question.limit = 4;
        std::uint64_t expected = 20;
        do {
            const auto page = shards.get<broker::AuditPage>(question);
            CHECK(page.records.size() <= question.limit);
            for (const auto& record : page.records) REQUIRE(record.number == expected--);
            question.before = page.next;
        } while (question.before);
        CHECK(expected == 0);
    }
}
