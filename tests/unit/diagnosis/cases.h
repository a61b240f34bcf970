// unit/diagnosis/cases.h: for each kind of finding, facts that are just healthy, a change that
// raises the finding, and the facts after its remedy.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "diagnosis/diagnosis.h"

namespace cmq::diagnosis::cases {

using namespace std::chrono_literals;
using broker::QueueFacts, broker::NodeState, broker::Reason;
using Type = QueueFacts::Type;

inline constexpr std::uint64_t mebibyte = 1'048'576;

/// Starts as a healthy cluster: three nodes in three zones, and the empty queue "q".
struct Site : Facts {
    Site() {
        asked.rights.role = broker::Role::cluster_operator;
        has_all_queues = true;
        shard_facts().namespaces = {{.number = {1}, .name = "default"}};
        add({.name = "q"});
        for (const auto* zone : {"a", "b", "c"}) add_node(zone);
    }

    broker::ShardFacts& shard_facts() { return shards[broker::first_shard]; }
    broker::NamespaceView& tenant() { return shard_facts().namespaces.front(); }
    QueueFacts& queue() { return shard_facts().queues.front(); }
    QueueFacts& newest() { return shard_facts().queues.back(); }
    broker::NodeView& node() { return cluster.nodes.back(); }  // the newest
    broker::NodeHealth& health() { return *node().health; }
    broker::ShardSummary& shard() { return cluster.shards.back(); }
    broker::RecentRefusal& refusal() { return health().refusals.back(); }

    void add(QueueFacts added) {
        added.space = {1};
        added.messages_max = 100;
        added.message_bytes_max = 1'024;
        shard_facts().queues.push_back(std::move(added));
    }
    void add_node(const std::string& zone) {
        const auto number = cluster.nodes.size() + 1;
        auto& added = cluster.nodes.emplace_back();
        added.id = NodeId{number};
        added.endpoint = "http://127.0.0.1:" + std::to_string(number);
        added.zone = zone;
        added.in_sync = true;
        added.knows = broker::latest_format;
        added.health = {.disk_free_bytes = 20 * mebibyte, .disk_reserve_bytes = 10 * mebibyte};
    }
    void add_spare() {
        add_node("a");
        node().duty = broker::Duty::spare;
        node().shard = {};
    }
    void add_backup(ShardId of) {
        add_node(std::string(broker::following_zone));
        node().endpoint = broker::copier_endpoint;
        node().address = "127.0.0.1:" + std::to_string(7'900 + of.value);
        node().shard = of;
        health().backup_state = "following";
        health().backup_lag = 2min;
    }
    void use_shards() {
        cluster.settings.replicas = 3;
        cluster.shards = {{.id = broker::first_shard, .leader = NodeId{1}}};
        add_spare();
    }
    void stop_node() {
        node().state = NodeState::down;
        node().health.reset();
    }
    void start_node() {
        node().state = NodeState::up;
        node().health.emplace();
    }
    /// Sets the link that node `from` reports to node `to`.
    void set_link(std::uint64_t from, std::uint64_t to, bool is_up, std::chrono::seconds age) {
        auto& links = cluster.nodes[from - 1].health->links;
        const auto peer = broker::node_id(to, 1);
        std::erase_if(links, [&](const auto& link) { return link.to == peer; });
        links.push_back({broker::node_id(from, 1), peer, is_up, age});
    }
    void remove_node() { cluster.nodes.pop_back(); }
    void refuse(broker::RecentRefusal refused) {
        refused.space = 1;
        refused.code = "10000";
        refused.count = refused.total = 1;
        health().refusals.push_back(std::move(refused));
    }
};

inline void fill(QueueFacts& queue, std::uint64_t messages, std::chrono::seconds waited = {}) {
    queue.messages = queue.ready = messages;
    queue.waited = waited;
}

/// 50 messages have waited for a day. A consumer takes 10 a minute, the oldest first.
inline void work_off(QueueFacts& queue) {
    fill(queue, 50, 24h);
    queue.consumer_seen = 1s;
    queue.throughput = {.taken = 50, .span = 5min, .age = 24h, .last = 1s};
}

/// All 50 expire in ten minutes, which is just enough.
inline void near_expiry(QueueFacts& queue) {
    work_off(queue);
    queue.throughput.span = 10min;
    queue.oldest = 24h;
    queue.expiry = {{9min, 1, 1, true}, {10min, 50, 50, true}};
}

inline void keep_forever(Site& site) { site.newest().expiry.clear(); }

/// Its first attempt has just failed, and the message before it was delivered.
inline void add_webhook(Site& site) {
    site.add({.type = Type::subscription,
              .name = "t.s",
              .failure = "answered with HTTP status 503",
              .push = QueueFacts::Push::active,
              .messages = 1,
              .throughput = {.last = 1h},
              .failing_for = 59s});
}

inline void add_schedule(Site& site) {
    site.add({.type = Type::schedule, .name = "s", .target = "q", .body_bytes = 1'024});
}

inline void add_dead_letter_source(Site& site) {
    site.add({.name = "source", .dead_letters = "q"});
}

using Change = std::function<void(Site&)>;

struct Case {
    std::string kind;
    Change healthy;      // leaves no finding of any kind
    Change trouble;      // on top of that
    std::string remedy;  // without its comment
    Change cure;         // what that command does to the facts, or the action in its comment
};

inline void as_it_is(Site&) {}

inline std::vector<Case> about_queues() {
    const std::string drain = "cmq queue consumers q";
    const std::string dead_letters =
        "cmq queue create q-dead --retention forever && cmq queue set q --dead-letter=q-dead "
        "--max-receives 10";
    const auto empty = [](Site& s) { fill(s.queue(), 0); };
    const auto enlarge = [](Site& s) { s.queue().messages_max = 200; };
    const auto limit_receives = [](Site& s) {
        s.add({.name = "q-dead"});
        s.queue().dead_letters = "q-dead";
        s.queue().receives_max = 10;
    };
    const auto work = [](Site& s) { work_off(s.queue()); };
    const auto work_on_dead_letters = [](Site& s) {
        add_dead_letter_source(s);
        work_off(s.queue());
        s.queue().in_flight = 1;
    };
    const auto rest_between_dead_letters = [](Site& s) {
        add_dead_letter_source(s);
        work_off(s.queue());
    };
    const auto hold_back_senders = [](Site& s) {
        work_off(s.queue());
        fill(s.queue(), 100);
    };
    return {
        {"queue-full", hold_back_senders, [](Site& s) { s.queue().throughput = {.last = 6min}; },
         "cmq queue set q --max-messages 200", enlarge},
        {"queue-full", hold_back_senders, [](Site& s) { s.queue().is_paused = true; },
         "cmq queue set q --max-messages 200", enlarge},
        {"queue-full", [](Site& s) { fill(s.queue(), 99); }, [](Site& s) { fill(s.queue(), 100); },
         "cmq queue set q --max-messages 200", enlarge},
        {"dead-letter-queue-full",
         [](Site& s) {
             add_dead_letter_source(s);
             s.queue().messages = 99;
         },
         [](Site& s) { s.queue().messages = 100; }, "cmq queue set q --max-messages 200", enlarge},
        {"dead-letter-queue-missing", add_dead_letter_source,
         [](Site& s) { s.newest().dead_letters = "d"; }, "cmq queue create d --retention forever",
         [](Site& s) { s.add({.name = "d"}); }},
        {"dead-letters", add_dead_letter_source, [](Site& s) { fill(s.queue(), 1); },
         "cmq queue redrive q", empty},
        {"dead-letters", work_on_dead_letters,
         [](Site& s) { s.queue().throughput = {.last = 6min}; }, "cmq queue redrive q", empty},
        {"dead-letters", rest_between_dead_letters, [](Site& s) { s.queue().throughput.last = 3s; },
         "cmq queue redrive q", empty},
        {"dead-letters", rest_between_dead_letters, [](Site& s) { s.queue().throughput.taken = 4; },
         "cmq queue redrive q", empty},
        {"messages-damaged", as_it_is,
         [](Site& s) {
             s.queue().damaged = {7, 8};
         },
         "cmq delete q --id 7 --id 8", [](Site& s) { s.queue().damaged.clear(); }},
        {"message-fails", [](Site& s) { s.queue().receives = 9; },
         [](Site& s) { s.queue().receives = 10; }, dead_letters, limit_receives},
        {"group-blocked",
         [](Site& s) {
             s.queue().receives = 9;
             s.queue().blocks_group = true;
         },
         [](Site& s) { s.queue().receives = 10; }, dead_letters, limit_receives},
        {"paused",
         [](Site& s) {
             fill(s.queue(), 1, 5min);
             s.queue().is_paused = s.queue().waits_by_design = true;
         },
         [](Site& s) { s.queue().waits_by_design = false; }, "cmq queue resume q",
         [](Site& s) { s.queue().is_paused = false; }},
        {"no-consumer", [](Site& s) { fill(s.queue(), 1, 299s); },
         [](Site& s) { s.queue().waited = 5min; }, drain, empty},
        {"consumers-behind", work, [](Site& s) { s.queue().throughput = {.last = 6min}; }, drain,
         empty},
        {"consumers-behind", work, [](Site& s) { s.queue().throughput.arrived = 50; }, drain,
         empty},
        {"consumers-behind", work, [](Site& s) { s.queue().throughput.age = 1min; }, drain, empty},
        {"consumers-behind", work,
         [](Site& s) {
             s.queue().waited = 15min;
             s.queue().throughput.arrived = 40;
         },
         drain, empty},
        {"no-progress",
         [](Site& s) {
             s.queue().attempt = {7, 1, broker::OldestAttempt::State::in_flight, 899s};
         },
         [](Site& s) { s.queue().attempt.age = 15min; }, "cmq queue peek q --id 7",
         [](Site& s) { s.queue().attempt = {}; }},
        // The remedy prevents further drops, and the finding ends an hour after the last one.
        {"messages-dropped", as_it_is,
         [](Site& s) {
             s.queue().drops = {{"retention", 3, 1min}};
         },
         "cmq queue set q --retention forever", [](Site& s) { s.queue().drops.clear(); }},
    };
}

inline std::vector<Case> about_expiry() {
    const std::string kind = "messages-expire", keep = "cmq queue set q --retention forever";
    const auto in_time = [](Site& s) { near_expiry(s.queue()); };
    const auto at_rate = [](Site& s) {
        near_expiry(s.queue());
        s.queue().throughput = {.last = 6min};
        s.queue().has_rate = s.queue().waits_by_design = true;
    };
    const auto hold_back = [](Site& s) { s.queue().expiry.back().reachable = 49; };
    const auto stall = [](Site& s) { s.newest().throughput = {.last = 6min}; };
    return {
        {kind, in_time, [](Site& s) { s.queue().throughput.taken = 49; }, keep, keep_forever},
        {kind, in_time, stall, keep, keep_forever},
        {kind, in_time, [](Site& s) { s.queue().throughput.age = 1min; }, keep, keep_forever},
        {kind, in_time, [](Site& s) { s.queue().is_paused = true; }, keep, keep_forever},
        {kind, in_time, hold_back, keep, keep_forever},
        {kind, at_rate, hold_back, keep, keep_forever},
        {kind, at_rate, [](Site& s) { s.queue().throughput.last = 2h; }, keep, keep_forever},
        {kind,
         [](Site& s) {
             s.queue().expiry = {{20h, 50, 50, false}};
         },
         hold_back, keep, keep_forever},
        {kind,
         [](Site& s) {
             s.queue().expiry = {{1h, 50, 0, true}};
             s.queue().accepted = "paused,messages-dropped";
         },
         [](Site& s) { s.queue().accepted = "paused"; }, keep, keep_forever},
        {kind,
         [](Site& s) {
             s.add({.type = Type::subscription, .name = "t.s"});
             near_expiry(s.newest());
         },
         stall, "cmq subscription set t.s --retention forever", keep_forever},
        {kind,
         [](Site& s) {
             s.add({.type = Type::outbox, .name = "t.s", .target = "q"});
             near_expiry(s.newest());
         },
         stall, "cmq subscription set t.s --retention forever", keep_forever},
    };
}

/// A schedule keeps its failure until its next run, so these cures leave it in place.
inline std::vector<Case> about_schedules() {
    const auto failing = [](const std::string& failure, const Change& cause) {
        return [=](Site& s) {
            s.newest().failure = failure;
            cause(s);
        };
    };
    const auto lift = [](Site& s) { s.tenant().quotas = {}; };
    const std::string kind = "schedule-fails", quota = "the namespace has reached its quota of ";
    return {
        {kind, add_schedule, failing("the queue is full", [](Site& s) { fill(s.queue(), 100); }),
         "cmq queue set q --max-messages 200", [](Site& s) { s.queue().messages_max = 200; }},
        {kind, add_schedule,
         failing("the queue is missing", [](Site& s) { s.newest().target = "r"; }),
         "cmq queue create r --retention forever", [](Site& s) { s.add({.name = "r"}); }},
        {kind, add_schedule,
         failing("the queue's delay is not shorter than its --retention", as_it_is),
         "cmq queue set q --delay 0s", [](Site& s) { s.queue().delay_fits = true; }},
        {kind, add_schedule,
         failing(quota + "stored bytes", [](Site& s) { s.tenant().quotas.stored_bytes = 1'023; }),
         "cmq namespace set default --max-bytes unlimited", lift},
        {kind, add_schedule,
         failing(quota + "delayed messages", [](Site& s) { s.tenant().quotas.delayed = 0; }),
         "cmq namespace set default --max-delayed unlimited", lift},
        {kind, add_schedule,
         failing(quota + "messages per second",
                 [](Site& s) { s.tenant().quotas.messages_per_second = 1; }),
         "cmq namespace set default --messages-per-second unlimited", lift},
    };
}

inline std::vector<Case> about_links() {
    const std::string repair = "cmq subscription set t.s --to URL";
    const auto deliver = [](Site& s) { s.newest().failure.clear(); };
    const auto add_outbox = [](Site& s) {
        s.add({.type = Type::outbox, .name = "t.s", .target = "q"});
        work_off(s.newest());
    };
    return {
        {"subscription-fails", add_webhook, [](Site& s) { s.newest().failing_for = 1min; }, repair,
         deliver},
        {"subscription-fails", add_webhook, [](Site& s) { s.newest().throughput.last = 61min; },
         repair, deliver},
        {"subscription-fails", add_webhook, [](Site& s) { s.newest().failing_for.reset(); }, repair,
         deliver},
        {"paused", add_webhook,
         [](Site& s) {
             s.newest().failing_for = 1h;
             s.newest().is_paused = true;
         },
         "cmq queue resume t.s", [](Site& s) { s.newest().is_paused = false; }},
        {"subscription-fails", add_webhook,
         [](Site& s) { s.newest().push = QueueFacts::Push::unconfirmed; },
         "cmq subscription show t.s", [](Site& s) { s.newest().push = QueueFacts::Push::active; }},
        {"outbox-blocked", add_outbox,
         [](Site& s) {
             s.newest().failure = "the queue is full";
             fill(s.queue(), 100);
         },
         "cmq queue set q --max-messages 200",
         [](Site& s) {
             s.queue().messages_max = 200;
             s.newest().failure.clear();
         }},
        {"no-progress", add_outbox, [](Site& s) { s.newest().throughput = {}; },
         "cmq cluster status", [](Site& s) { work_off(s.newest()); }},
    };
}

inline std::vector<Case> about_limits() {
    const auto near_quota = [](Site& s) {
        s.tenant().quotas.stored_bytes = 1'000;
        s.tenant().usage.stored_bytes = s.queue().bytes = s.queue().rewind_bytes = 999;
    };
    const auto use_up_quota = [](Site& s) { s.tenant().usage.stored_bytes = 1'000; };
    const auto add_topic = [](Site& s) { s.add({.type = Type::topic, .name = "t"}); };
    return {
        {"quota-exhausted", near_quota, use_up_quota, "cmq namespace set default --max-bytes 1MiB",
         [](Site& s) { s.tenant().quotas.stored_bytes = mebibyte; }},
        {"rewind-holds-space", near_quota, use_up_quota, "cmq queue set q --rewind 0s",
         [](Site& s) { s.queue().rewind_bytes = 0; }},
        {"rewind-holds-space", near_quota,
         [](Site& s) {
             s.tenant().usage.stored_bytes = 1'000;
             s.cluster.format = broker::format_22;
             s.queue().rewind = 3'600;
         },
         "cmq queue set q --rewind auto", [](Site& s) { s.queue().rewind_auto = true; }},
        {"rewind-short", [](Site& s) { s.queue().rewind = 3'600; },
         [](Site& s) { s.cluster.format = broker::format_22; }, "cmq queue set q --rewind auto",
         [](Site& s) { s.queue().rewind_auto = true; }},
        {"quota-reached",
         [](Site& s) {
             s.tenant().quotas.queues = 2;
             s.tenant().usage.queues = 1;
         },
         [](Site& s) { s.tenant().usage.queues = 2; }, "cmq namespace set default --max-queues 4",
         [](Site& s) { s.tenant().quotas.queues = 4; }},
        {"namespace-suspended", as_it_is, [](Site& s) { s.tenant().quotas.suspended = true; },
         "cmq namespace resume default", [](Site& s) { s.tenant().quotas.suspended.reset(); }},
        {"messages-refused", as_it_is,
         [](Site& s) { s.refuse({.reason = Reason::body_too_large, .name = "q", .size = 1'025}); },
         "cmq queue set q --max-message-size 1MiB",
         [](Site& s) { s.queue().message_bytes_max = mebibyte; }},
        // These two, too, end an hour after the last event.
        {"requests-refused",
         [](Site& s) {
             s.refuse({.reason = Reason::queue_missing, .name = "q", .is_receive = true});
         },
         [](Site& s) { s.refuse({.reason = Reason::queue_full, .name = "q", .size = 1}); },
         "cmq queue set q --max-messages 200", [](Site& s) { s.refusal().count = 0; }},
        {"requests-refused",
         [](Site& s) {
             s.health().refused_keys = {{.space = 1,
                                         .reason = Reason::key_refused,
                                         .name = "ann",
                                         .code = "1",
                                         .count = 1,
                                         .total = 1}};
         },
         [](Site& s) { s.cluster.nodes.front().health->refused_keys = s.health().refused_keys; },
         "cmq key list", [](Site& s) { s.health().refused_keys.clear(); }},
        {"wrong-signatures",
         [](Site& s) { s.health().wrong_signatures = {{.space = 1, .name = "ann", .total = 1}}; },
         [](Site& s) { s.health().wrong_signatures[0].count = 1; }, "cmq key list",
         [](Site& s) { s.health().wrong_signatures[0].count = 0; }},
        {"no-subscriber", add_topic,
         [](Site& s) {
             s.refuse({.reason = Reason::nobody_subscribes, .is_topic = true, .name = "t"});
         },
         "cmq subscribe t NAME", [](Site& s) { s.newest().subscriptions = 1; }},
        {"key-not-in-force", as_it_is,
         [](Site& s) { s.shard_facts().key_warnings = {"key ann was deleted"}; }, "cmq key list",
         [](Site& s) { s.shard_facts().key_warnings.clear(); }},
        {"keys-too-wide", [](Site& s) { s.shard_facts().file_operators = {"ann"}; },
         [](Site& s) { s.shard_facts().file_operators.emplace_back("bob"); },
         "cmq key set bob --allow 'send:QUEUE'",
         [](Site& s) { s.shard_facts().file_operators.pop_back(); }},
    };
}

/// Returns the case of a finding that one member of NodeHealth raises.
template <class Value>
Case of_health(std::string kind, Value broker::NodeHealth::*member, std::type_identity_t<Value> bad,
               std::string remedy) {
    return {std::move(kind), as_it_is, [=](Site& s) { s.health().*member = bad; },
            std::move(remedy), [=](Site& s) { s.health().*member = {}; }};
}

inline std::vector<Case> about_nodes() {
    using Health = broker::NodeHealth;
    const auto store = [](Site& s) { s.queue().bytes = 5 * mebibyte; };
    const auto consume = [](Site& s) {
        s.health().disk_free_bytes += std::exchange(s.queue().bytes, 0);
    };
    const auto set_copies = [](Site& s) {
        for (auto& node : s.cluster.nodes) node.health->settings["cluster.copies"] = "all";
    };
    return {
        of_health("faults-pending", &Health::pending_faults, 1,
                  "cmq chaos --clear --endpoint 'http://127.0.0.1:3'"),
        of_health("clock-stopped", &Health::is_clock_stopped, true, "cmq clock resume"),
        of_health("open-files", &Health::lacks_files, true, "ulimit -n 524288"),
        of_health("files-missing", &Health::missing_files, "node.db", "cmq export QUEUE > FILE"),
        of_health("seed-not-in-force", &Health::seed_conflicts, {"key ann"}, "cmq key list"),
        {"cluster-changed", [](Site& s) { s.health().cluster_record = "cmq.yaml.cluster"; },
         [](Site& s) { s.health().cluster_mismatch = "an empty directory"; }, "rm cmq.yaml.cluster",
         [](Site& s) { s.health().cluster_mismatch.clear(); }},
        {"disk-full", store, [](Site& s) { s.health().disk_free_bytes = 10 * mebibyte - 1; },
         "df -h", consume},
        {"disk-nearly-full", store, [](Site& s) { --s.health().disk_free_bytes; }, "df -h",
         consume},
        {"certificate-ends", [](Site& s) { s.health().certificate_expires = s.now + 7 * 24h; },
         [](Site& s) { s.now += 1s; }, "systemctl reload cmq",
         [](Site& s) { s.health().certificate_expires = s.now + 90 * 24h; }},
        {"settings-differ", set_copies, [](Site& s) { s.health().settings["cluster.copies"] = ""; },
         "systemctl restart cmq", set_copies},
        {"node-down", as_it_is, &Site::stop_node, "systemctl start cmq", &Site::start_node},
        {"link-broken",
         [](Site& s) {
             s.set_link(2, 3, false, 9s);
             s.set_link(3, 2, false, 10s);
         },
         [](Site& s) { s.set_link(2, 3, false, 10s); }, "journalctl -u cmq -g link_down",
         [](Site& s) { s.set_link(2, 3, true, 0s); }},
        {"follower-slow",
         [](Site& s) {
             s.node().role = broker::NodeRole::leader;
             s.health().followers = {{NodeId{1}, 500, 500, 0s}, {NodeId{2}, 20'500, 500, 59s}};
         },
         [](Site& s) { s.health().followers.back().slow_for = 60s; }, "cmq cluster status",
         [](Site& s) {
             for (auto& node : s.cluster.nodes)
                 node.health->settings["cluster.copies"] = "majority";
         }},
        {"node-behind", [](Site& s) { s.node().lag = 1; },
         [](Site& s) { s.node().in_sync = false; }, "cmq cluster status",
         [](Site& s) { s.node().in_sync = true; }},
        {"versions-differ", [](Site& s) { s.node().knows = {}; },
         [](Site& s) { s.node().knows = broker::successor_format; }, "systemctl restart cmq",
         [](Site& s) { s.node().knows = broker::latest_format; }},
    };
}

inline std::vector<Case> about_the_cluster() {
    const std::string token = R"x( --token "$(cmq cluster token)" --data )x";
    const auto join = "cmq cluster join ADDRESS" + token + "DIRECTORY";
    const auto replace = [&token](const std::string& node, const std::string& zone) {
        return "cmq cluster replace " + node + " ADDRESS" + token + "NEW_DIRECTORY --zone " + zone;
    };
    const auto plan_split = [](Site& s) {
        s.use_shards();
        s.shard().split = broker::SplitStage::finished;
    };
    return {
        {"replica-differs", as_it_is,
         [](Site& s) { s.node().digest = broker::DigestMatch::differs; }, replace("3", "c"),
         [](Site& s) {
             s.remove_node();
             s.add_node("c");
         }},
        {"zone-critical", as_it_is, [](Site& s) { s.cluster.nodes.pop_back(); },
         join + " --zone ANOTHER_ZONE", [](Site& s) { s.add_node("c"); }},
        {"replicas-unset", [](Site& s) { s.add_node("d"); }, [](Site& s) { s.add_node("e"); },
         "cmq cluster set --replicas 3", [](Site& s) { s.cluster.settings.replicas = 3; }},
        {"no-spare", &Site::use_shards, &Site::remove_node, join, &Site::add_spare},
        {"shard-short", &Site::use_shards,
         [](Site& s) {
             s.remove_node();
             s.remove_node();
         },
         join, &Site::add_spare},
        {"shard-down", &Site::use_shards, [](Site& s) { s.shard().leader = {}; },
         "cmq cluster status", [](Site& s) { s.shard().leader = NodeId{1}; }},
        {"shard-recovering", &Site::use_shards, [](Site& s) { s.shard().is_recovering = true; },
         "cmq cluster status", [](Site& s) { s.shard().is_recovering = false; }},
        {"shard-full",
         [](Site& s) {
             s.use_shards();
             s.shard().disk_percent = 59;
         },
         [](Site& s) { s.shard().disk_percent = 60; }, replace("1", "a"),
         [](Site& s) { s.shard().disk_percent = 30; }},
        {"outbox-backlog",
         [](Site& s) {
             s.use_shards();
             s.shard().outbox_messages = 999;
         },
         [](Site& s) { s.shard().outbox_messages = 1'000; }, "cmq cluster outboxes",
         [](Site& s) { s.shard().outbox_messages = 0; }},
        {"split-waits", plan_split, [](Site& s) { s.cluster.nodes[1].state = NodeState::down; },
         "systemctl start cmq", [](Site& s) { s.cluster.nodes[1].state = NodeState::up; }},
    };
}

inline std::vector<Case> about_backups() {
    const auto follow = [](Site& s) { s.add_backup(broker::first_shard); };
    return {
        {"backup-behind", follow, [](Site& s) { s.health().backup_lag = 121s; },
         "cmq cluster status", [](Site& s) { s.health().backup_lag = 1s; }},
        {"backup-gone", follow, &Site::stop_node, "cmq cluster remove 4", &Site::remove_node},
        {"backup-key-revoked", follow, [](Site& s) { s.node().backup_key.revoked = "deleted"; },
         "cmq cluster remove 4", &Site::remove_node},
        {"backup-key-revoked", follow, [](Site& s) { s.cluster.lost_backups = {"key=deleted"}; },
         "cmq backup --follow DIRECTORY", [](Site& s) { s.cluster.lost_backups.clear(); }},
        {"backup-blocked",
         [](Site& s) {
             s.add_backup(broker::first_shard);
             s.add_backup(ShardId{2});
         },
         &Site::stop_node, "cmq doctor", &Site::start_node},
    };
}

inline std::vector<Case> about_room() {
    constexpr std::uint64_t messages = broker::backlog_messages_capacity;
    constexpr std::uint64_t bytes = broker::backlog_bytes_capacity;
    const std::string drain = "cmq queue drain t.s QUEUE";
    const auto add_backlog = [](Site& s) {
        s.add({.type = Type::topic, .name = "t"});
        s.add({.type = Type::subscription,
               .name = "t.s",
               .messages = messages / 2 - 1,
               .bytes = bytes / 2 - 1});
        s.newest().messages_max = broker::no_backlog_limit;
    };
    const auto add_limited_backlog = [=](Site& s) {
        add_backlog(s);
        s.newest().messages = s.newest().messages_max = messages;
    };
    const auto refuse_publish = [](Site& s) {
        s.newest().messages = messages;
        s.refuse({.reason = Reason::queue_full, .is_topic = true, .name = "t"});
        s.refusal().detail = "the queue is full: " + std::string(broker::backlog_field) + "t.s";
    };
    const auto empty = [](Site& s) { s.newest().messages = s.newest().bytes = 0; };
    const auto add_tickets = [](Site& s) {
        s.queue().tickets = broker::tickets_max / 2 - 2;
        s.add({.name = "few", .tickets = 1});
    };
    return {
        {"backlog-fills", add_backlog, [](Site& s) { ++s.newest().messages; }, drain, empty},
        {"backlog-fills", add_backlog, [](Site& s) { ++s.newest().bytes; }, drain, empty},
        {"queue-full", add_backlog, [](Site& s) { s.newest().bytes = bytes - 1; }, drain, empty},
        {"queue-full", add_limited_backlog,
         [](Site& s) { s.newest().messages_max = broker::no_backlog_limit; }, drain, empty},
        {"messages-refused", add_backlog, refuse_publish, drain, empty},
        {"many-tickets", add_tickets,
         [](Site& s) { s.add({.type = Type::transactions, .name = "q"}); }, "cmq results q",
         [](Site& s) { s.queue().tickets = 0; }},
    };
}

inline std::vector<Case> all() {
    std::vector<Case> joined;
    for (auto* part : {about_queues, about_expiry, about_schedules, about_links, about_limits,
                       about_room, about_nodes, about_the_cluster, about_backups})
        for (auto& one : part()) joined.push_back(std::move(one));
    return joined;
}

/// Returns the finding of that kind; without a kind if there is none.
inline Finding finding_in(const Site& site, const std::string& kind) {
    const auto findings = diagnose(site).findings;
    const auto found = std::ranges::find(findings, kind, &Finding::kind);
    return found == findings.end() ? Finding{} : *found;
}

inline Site in_trouble(const Case& one) {
    Site site;
    one.healthy(site);
    one.trouble(site);
    return site;
}

}  // namespace cmq::diagnosis::cases
