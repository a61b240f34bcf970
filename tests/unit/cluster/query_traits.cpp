// What each query needs, where it is served, and what it costs.

#include <doctest/doctest.h>

#include <set>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <vector>

#include "broker/permission.h"
#include "broker/shards/owners.h"
#include "cluster/route/fan_out.h"
#include "cluster/route/rate_limit.h"

namespace cmq::broker::query_traits_test {
namespace {

using cluster::Call;

constexpr Namespace customer{1};
constexpr ShardId second_shard{2};

struct WithoutTraits {};
template <class Candidate>
concept CanBeAQuery = requires {
    typename OneQueryOf<GetQueue, Candidate>;
};
static_assert(CanBeAQuery<Peek> && !CanBeAQuery<WithoutTraits> && !CanBeAQuery<Send>);

// No trait can be left out.
static_assert(!std::is_constructible_v<QueryTraits, FormatVersion, QueryCost, Scope, CallerKey,
                                       std::string_view>);
static_assert(!std::is_default_constructible_v<QueryTraits> && !std::is_aggregate_v<QueryTraits>);

/// The name whose shard serves a query.
enum class Owner { none, queue, topic, rest };
/// When a query fans out.
enum class Spread {
    never,
    links,   // if its namespace has several shards
    all,     // if the cluster has several shards
    merged,  // if sharding is on
};
/// How the control rate limits a query.
enum class Rate { limited, no_quota, reserve, free };

struct Row {
    Question question;
    Needs needs;
    std::string_view target;
    Owner owner;
    Spread spread = Spread::never;
    Rate rate = Rate::limited;
    FormatVersion format = format_19;
    bool awaits_keys = false;
};

std::vector<Row> rows_of_queues() {
    using enum Verb;
    const auto ticket_needs = Needs(send).or_else(manage);
    return {
        {GetQueue{"q"}, inspect, "q", Owner::queue, Spread::links, Rate::no_quota},
        {ListConsumers{"q"}, inspect, "q", Owner::queue},
        {GetTraffic{"q"}, inspect, "q", Owner::queue},
        {Peek{"q", {}}, browse, "q", Owner::queue},
        {FindMessages{"q"}, browse, "q", Owner::queue},
        {Watch{"q"}, browse, "q", Owner::queue},
        {PeekRewind{"q", {}}, inspect, "q", Owner::queue},
        {PeekRestore{"q", {}}, inspect, "q", Owner::queue, Spread::never, Rate::limited, format_20},
        {PeekLongestRunning{"q"}, inspect, "q", Owner::queue, Spread::never, Rate::limited,
         format_20},
        {CheckCancelled{"q"}, receive, "q", Owner::queue, Spread::never, Rate::free, format_20},
        {GetResults{"q"}, send, "q", Owner::queue},
        {ReadTicket{"q"}, ticket_needs, "q", Owner::queue},
        {ListTickets{"q"}, ticket_needs, "q", Owner::queue},
    };
}

std::vector<Row> rows_of_topics() {
    using enum Verb;
    return {
        {GetTopic{"t"}, inspect, "t", Owner::topic},
        {GetSubscription{"t", "s"}, inspect, "t", Owner::topic, Spread::links, Rate::no_quota},
        {ListSubscriptions{"t", {}}, inspect, "t", Owner::topic, Spread::links},
        {Describe{Kind::subscription, "t", {}}, inspect, "t", Owner::topic, Spread::links},
        {MatchSubscriptions{"t"}, inspect, "t", Owner::topic, Spread::links},
        {FindSubscriptions{"t"}, inspect, "t", Owner::topic, Spread::never, Rate::limited,
         format_20},
    };
}

std::vector<Row> rows_of_namespaces() {
    return {
        {ListQueues{}, any_key, "", Owner::none, Spread::merged},
        {ListQueues{{}, 0, 1, "q"}, Verb::inspect, "q", Owner::none, Spread::merged},
        {CountQueues{}, any_key, "", Owner::none, Spread::merged},
        {ListNames{}, any_key, "", Owner::none, Spread::merged, Rate::limited, format_20},
        {ListSubscriptions{}, any_key, "", Owner::none, Spread::merged},
        {Describe{Kind::queue, {}, {}}, any_key, "", Owner::none, Spread::merged},
        {Describe{Kind::topic, {}, {}}, any_key, "", Owner::none, Spread::merged},
        {SumTraffic{}, any_key, "", Owner::none, Spread::merged},
        {DescribeFlow{}, any_key, "", Owner::none, Spread::merged},
        {ListSchedules{}, any_key, "", Owner::rest},
        {ListSchedulePage{}, any_key, "", Owner::rest},
    };
}

std::vector<Row> rows_of_cluster() {
    using enum Role;
    return {
        {ListKeys{}, any_key, "", Owner::none, Spread::never, Rate::reserve, format_19, true},
        {ListNamespaces{}, any_key, "", Owner::none, Spread::all, Rate::reserve, format_19, true},
        {ListAudit{}, admin, "", Owner::none, Spread::all, Rate::limited, format_19, true},
        {ListOutboxes{}, cluster_operator, "", Owner::none, Spread::all},
        {DescribeActivity{}, cluster_operator, "", Owner::none, Spread::all},
        {ListNodes{}, cluster_operator, "", Owner::none},
        {ReadOutbox{}, cluster_operator, "", Owner::none},
        {ListKeyLinks{}, cluster_operator, "", Owner::none},
        {ProbeTargets{}, cluster_operator, "", Owner::none},
        {CollectFacts{}, cluster_operator, "", Owner::none},
        {RetiredQuestion<30>{}, any_key, "", Owner::none},
        {RetiredQuestion<32>{}, any_key, "", Owner::none},
        {RetiredQuestion<33>{}, any_key, "", Owner::none},
    };
}

/// Calls `check` with each row, and with its query.
void for_each_row(const auto& check) {
    for (const auto& rows :
         {rows_of_queues(), rows_of_topics(), rows_of_namespaces(), rows_of_cluster()})
        for (const auto& row : rows) {
            CAPTURE(row.question.index());
            check(row, Query{customer, row.question});
        }
}

Call call_by_admin(const Query& query) {
    const auth::KeyFacts facts{.space = customer, .rights = {Role::admin}};
    return {.what = query, .client = std::make_shared<const auth::Known>(facts)};
}

std::optional<OwnedName> name_of(Owner owner) {
    if (owner == Owner::none) return std::nullopt;
    if (owner == Owner::rest) return rest_of(customer);
    if (owner == Owner::queue) return owned_name(customer, "q");
    return owned_name(space_of(customer, Kind::topic), "t");
}

/// Adds shards step by step, until `query` fans out.
Spread spread_of(const Query& query) {
    DirectoryCopy directory;
    const auto fans_out = [&] {
        cluster::ShardRoutes routes(NodeId{1});
        routes.know(std::make_shared<DirectoryCopy>(directory));
        return needs_fan_out(routes, call_by_admin(query));
    };
    REQUIRE_FALSE(fans_out());
    directory.head.version = LogIndex{1};
    directory.head.layout.settings.replicas = 3;
    if (fans_out()) return Spread::merged;
    directory.head.layout.shards[second_shard] = {};
    if (fans_out()) return Spread::all;
    directory.owners[owned_name(customer, "departed")] = second_shard;
    return fans_out() ? Spread::links : Spread::never;
}

/// Returns how many of 100 simultaneous calls pass.
int passing(const Query& query, cluster::RateLimits limits, const Quotas& quotas) {
    cluster::RateLimit limit(limits);
    const auto call = call_by_admin(query);
    int passed = 0;
    for (int each = 0; each < 100; ++each) passed += limit.take(call, Steady{}, quotas) ? 0 : 1;
    return passed;
}

Rate rate_of(const Query& query) {
    const auto within_limit = passing(query, {.control = 1}, {});
    if (within_limit == 100) return Rate::free;
    if (within_limit > 1) return Rate::reserve;
    return passing(query, {}, {.control_per_second = 1}) == 100 ? Rate::no_quota : Rate::limited;
}

}  // namespace

TEST_SUITE("unit/cluster") {
    TEST_CASE("query traits: every query has a row") {
        std::set<std::size_t> listed;
        for_each_row([&](const Row& row, const Query&) { listed.insert(row.question.index()); });
        CHECK(listed.size() == std::variant_size_v<AnyQuestion>);
    }

    TEST_CASE("query traits: rights") {
        const auto parts_of = [](const Needs& needs) {
            return std::tie(needs.role, needs.verb, needs.second, needs.alternative, needs.sends_to,
                            needs.is_lasting, needs.grants_access);
        };
        for_each_row([&](const Row& row, const Query& query) {
            const auto demand = demand_of(query);
            CHECK((parts_of(demand.needs) == parts_of(row.needs)));
            CHECK(demand.target == row.target);
        });
    }

    TEST_CASE("query traits: the shards that answer") {
        for_each_row([](const Row& row, const Query& query) {
            CHECK(owned_name_of(query) == name_of(row.owner));
            CHECK(spread_of(query) == row.spread);
        });
        CHECK_FALSE(owned_name_of(Query{{}, ListSchedules{}}));
        CHECK(spread_of({space_of(customer, Kind::subscription), GetQueue{"t.s"}}) ==
              Spread::never);
    }

    TEST_CASE("query traits: rate limits") {
        for_each_row([](const Row& row, const Query& query) { CHECK(rate_of(query) == row.rate); });
    }

    TEST_CASE("query traits: formats, and waiting for declared keys") {
        for_each_row([](const Row& row, const Query& query) {
            const auto traits = traits_of(query.question);
            CHECK(traits.format == row.format);
            CHECK((traits.key == CallerKey::stored) == row.awaits_keys);
        });
    }
}

}  // namespace cmq::broker::query_traits_test
