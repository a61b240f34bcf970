// Where each query is served, and how it is limited.

#include <doctest/doctest.h>

#include <set>
#include <string_view>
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
    Owner owner;
    Spread spread = Spread::never;
    Rate rate = Rate::limited;
};

std::vector<Row> rows_of_queues() {
    return {
        {GetQueue{"q"}, Owner::queue, Spread::links, Rate::no_quota},
        {ListConsumers{"q"}, Owner::queue},
        {GetTraffic{"q"}, Owner::queue},
        {Peek{"q", {}}, Owner::queue},
        {FindMessages{"q"}, Owner::queue},
        {Watch{"q"}, Owner::queue},
        {PeekRewind{"q", {}}, Owner::queue},
        {PeekRestore{"q", {}}, Owner::queue},
        {PeekLongestRunning{"q"}, Owner::queue},
        {CheckCancelled{"q"}, Owner::queue, Spread::never, Rate::free},
        {GetResults{"q"}, Owner::queue},
        {ReadTicket{"q"}, Owner::queue},
        {ListJobDigests{"q"}, Owner::queue},
        {ListTickets{"q"}, Owner::queue},
    };
}

std::vector<Row> rows_of_topics() {
    return {
        {GetTopic{"t"}, Owner::topic},
        {GetSubscription{"t", "s"}, Owner::topic, Spread::links, Rate::no_quota},
        {ListSubscriptions{"t", {}}, Owner::topic, Spread::links},
        {Describe{Kind::subscription, "t", {}}, Owner::topic, Spread::links},
        {MatchSubscriptions{"t"}, Owner::topic, Spread::links},
        {FindSubscriptions{"t"}, Owner::topic},
    };
}

std::vector<Row> rows_of_namespaces() {
    return {
        {ListQueues{}, Owner::none, Spread::merged},
        {ListQueues{{}, 0, 1, "q"}, Owner::none, Spread::merged},
        {CountQueues{}, Owner::none, Spread::merged},
        {ListNames{}, Owner::none, Spread::merged},
        {ListSubscriptions{}, Owner::none, Spread::merged},
        {Describe{Kind::queue, {}, {}}, Owner::none, Spread::merged},
        {Describe{Kind::topic, {}, {}}, Owner::none, Spread::merged},
        {SumTraffic{}, Owner::none, Spread::merged},
        {DescribeFlow{}, Owner::none, Spread::merged},
        {ListSchedules{}, Owner::rest},
        {ListSchedulePage{}, Owner::rest},
    };
}

std::vector<Row> rows_of_cluster() {
    return {
        {ListKeys{}, Owner::none, Spread::never, Rate::reserve},
        {ListNamespaces{}, Owner::none, Spread::all, Rate::reserve},
        {ListAudit{}, Owner::none, Spread::all},
        {ListOutboxes{}, Owner::none, Spread::all},
        {DescribeActivity{}, Owner::none, Spread::all},
        {ListNodes{}, Owner::none},
        {ReadOutbox{}, Owner::none},
        {ListKeyLinks{}, Owner::none},
        {ProbeTargets{}, Owner::none},
        {CollectFacts{}, Owner::none},
        {RetiredQuestion<30>{}, Owner::none},
        {RetiredQuestion<32>{}, Owner::none},
        {RetiredQuestion<33>{}, Owner::none},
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
}

}  // namespace cmq::broker::query_traits_test
