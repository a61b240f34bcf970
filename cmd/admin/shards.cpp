// `cmq cluster set`, `add-shard` and `split` make a cluster grow by shards. `cmq cluster outboxes`
// shows what waits between them.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cli/cluster/shard_table.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "client/client.h"
#include "client/connection.h"
#include "cmd/commands.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds growth_poll{200};
constexpr auto replicas_unset =
    "every node holds a copy of all messages; first run: cmq cluster set --replicas 3";

Result<std::int64_t> parse_scale_value(const broker::ScaleRow& row, const std::string& text) {
    using Unit = broker::ScaleRow::Unit;
    std::int64_t number = 0;
    if (row.unit == Unit::seconds) {
        number = CMQ_TRY(config::parse_seconds(text)).count();
    } else {
        const auto whole =
            row.unit == Unit::bytes ? config::parse_size(text) : config::parse_whole(text);
        if (!whole) return tl::unexpected(whole.error());
        number = number_in(Size{*whole});
    }
    if (number < row.least || number > row.most)
        return fail(Code::invalid, text + " is not within " + row.limits);
    return number;
}

struct ClusterSet final : Command {
    ClusterSet()
        : Command("cluster set", "Set the number of replicas, and when to heal and split") {}
    broker::SetScale scale;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Until --replicas is set, every node holds a copy of all messages. Afterwards each "
            "shard has that many nodes, and all others are spares, which replace lost nodes and "
            "form new shards. Surplus nodes erase their data and become spares. The number can be "
            "changed later, but not unset.");
        arguments.about(
            "Options that are not given keep their values. The command prints all settings; "
            "without an option it changes nothing. It needs an operator's key.");
        for (const auto& row : broker::scale_rows) describe_row(arguments, row);
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(scale_record({})));
        arguments.connects();
        arguments.example("cmq cluster set --replicas 3", "keep three replicas, and use spares");
        arguments.example("cmq cluster set --heal-after 5m --split-at-disk 50",
                          "replace lost nodes sooner, and split earlier");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        auto settings = CMQ_TRY(client.admin().cluster()).settings;
        bool is_change = false;
        for (const auto& row : broker::scale_rows) {
            const auto& given = scale.*row.change;
            if (!given) continue;
            settings.*row.value = *given;
            is_change = true;
        }
        if (is_change && settings.replicas == 0) return fail(Code::invalid, replicas_unset);
        if (is_change) CMQ_TRY(client.admin().set_scale(scale));
        print(context.out, scale_record(settings), form);
        return {};
    }

private:
    void describe_row(Arguments& arguments, const broker::ScaleRow& row) {
        using Unit = broker::ScaleRow::Unit;
        auto& value = scale.*row.change;
        auto& option =
            arguments.option(row.option, value, std::string(row.help) + ", " + row.limits);
        option.placeholder(row.unit == Unit::seconds ? "DURATION"
                           : row.unit == Unit::bytes ? "SIZE"
                                                     : "N");
        option.assign = [&value, &row](const std::string& text) -> Status {
            value = CMQ_TRY(parse_scale_value(row, text));
            return {};
        };
        if (row.change == &broker::SetScale::replicas) option.one_of({"3", "5"});
    }
};

const client::ClusterShard* shard_numbered(const client::ClusterDetails& cluster,
                                           std::uint64_t number) {
    const auto found = std::ranges::find(cluster.shards, number, &client::ClusterShard::id);
    return found == cluster.shards.end() ? nullptr : &*found;
}

/// Whether the shard serves, and both sides of its split have deleted what they do not own.
bool has_grown(const client::ClusterDetails& cluster, const client::ClusterShard& shard) {
    if (shard.stage != "live" || shard.leader == "0") return false;
    const auto* parent = shard_numbered(cluster, shard.parent);
    return !parent || parent->stage == "removed" ||
           (shard.split != "finished" && parent->leader != "0" && parent->split != "finished");
}

/// Returns how much of the parent the slowest of the planned nodes has, in percent.
std::uint64_t least_copied(const client::ClusterDetails& cluster, std::uint64_t shard) {
    constexpr std::string_view prefix = "state ";
    std::uint64_t least = 100;
    for (const auto& node : cluster.nodes) {
        if (node.shard != shard) continue;
        const std::string_view text = node.progress;
        const auto digits = text.starts_with(prefix) && text.ends_with('%')
                                ? text.substr(prefix.size(), text.size() - prefix.size() - 1)
                                : std::string_view();
        least = std::min(least, parse_digits(digits).value_or(0));
    }
    return least;
}

void show_growth(Progress& progress, const client::ClusterDetails& cluster,
                 const client::ClusterShard& shard, std::uint64_t bytes_to_copy) {
    const auto* parent = shard_numbered(cluster, shard.parent);
    const auto name = "shard " + std::to_string(shard.id);
    if (!parent) return progress.say_news("waiting for " + name + " to elect a leader");
    if (shard.stage == "live")
        return progress.say_news(name + " serves; each side deletes what it does not own");
    const auto down = std::ranges::find_if(cluster.nodes, [&](const client::ClusterNode& node) {
        return node.state == "down" && node.duty != "released" && !broker::is_backup_node(node) &&
               (node.shard == shard.id || node.shard == parent->id);
    });
    progress.say_news(down == cluster.nodes.end()
                          ? "copying shard " + std::to_string(parent->id) + " to the nodes of " +
                                name
                          : "waiting for node " + std::to_string(down->number) + ", which is down");
    const auto percent = least_copied(cluster, shard.id);
    progress.show((bytes_to_copy / 100 * percent) >> 20, share_of(percent, 100),
                  std::to_string(percent) + '%');
}

/// The cluster does the work. A leader that changes meanwhile does not end the wait. Returns
/// false if a signal has ended it.
Result<bool> await_growth(Context& context, client::Client& client,
                          const client::PlannedShard& plan) {
    const Interrupt interrupt([] {});
    Progress progress(context.err, context.progress(), "MiB copied");
    const auto name = "shard " + std::to_string(plan.shard);
    while (!interrupt.wait_for(growth_poll)) {
        const auto cluster = client.admin().cluster();
        if (!cluster) {
            const auto code = cluster.error().code;
            if (ends_watching(cluster.error()) || code == Code::unreachable)
                return fail(code, cluster.error().message + "; the cluster is still creating " +
                                      name + ", see: cmq cluster status");
            progress.say_news(cluster.error().message);
            continue;
        }
        const auto* shard = shard_numbered(*cluster, plan.shard);
        if (!shard) continue;
        if (shard->stage == "abandoned")
            return fail(
                Code::unavailable,
                name + " was cancelled or given up, and no queue has moved; see: cmq doctor");
        if (shard->stage == "removed") return fail(Code::unavailable, name + " was removed");
        if (has_grown(*cluster, *shard)) return true;
        show_growth(progress, *cluster, *shard, plan.bytes_to_copy);
    }
    return false;
}

const std::vector<Column> departure_columns{{"kind", "KIND"},
                                            {"namespace", "NAMESPACE"},
                                            {"name", "NAME"},
                                            {"bytes", "BYTES"},
                                            {"recent_messages", "RECENT MESSAGES"}};

nlohmann::ordered_json plan_json(const client::PlannedShard& plan, bool is_dry_run) {
    auto departing = nlohmann::ordered_json::array();
    for (const auto& one : plan.departing)
        departing.push_back({{"kind", one.kind},
                             {"namespace", one.namespace_id},
                             {"name", one.name.empty() ? nlohmann::ordered_json()
                                                       : nlohmann::ordered_json(one.name)},
                             {"bytes", one.stored_bytes},
                             {"recent_messages", one.recent_messages}});
    return {{"version", output_version}, {"shard", plan.shard},
            {"nodes", plan.nodes},       {"dry_run", is_dry_run},
            {"departing", departing},    {"bytes_to_copy", plan.bytes_to_copy}};
}

void print_growth(std::ostream& out, const client::PlannedShard& plan, bool is_dry_run,
                  const Form& form) {
    if (form.format == Format::json || form.format == Format::pattern)
        return print(out, plan_json(plan, is_dry_run), form);
    std::vector<std::string> numbers;
    for (const auto& node : plan.nodes)
        numbers.push_back(
            std::to_string(broker::number_of(NodeId{parse_digits(node).value_or(0)})));
    out << (is_dry_run ? "would create shard " : "created shard ") << plan.shard << " on nodes "
        << joined(numbers, ", ") << '\n';
    if (is_dry_run && plan.bytes_to_copy > 0)
        out << "each would copy " << counted(plan.bytes_to_copy, "byte") << '\n';
    if (plan.departing.empty()) return;
    Table table{"departing", departure_columns, {}, departure_columns.size()};
    for (const auto& one : plan.departing)
        table.rows.push_back(
            {one.kind, one.namespace_id, or_none(one.name), one.stored_bytes, one.recent_messages});
    print(out, table, form);
}

void describe_growth(Arguments& arguments, bool& is_dry_run) {
    arguments.flag("--dry-run", is_dry_run, "show what would happen, and change nothing");
    arguments.output({Format::table, Format::plain, Format::json}, keys_of(plan_json({}, false)));
    arguments.connects();
}

/// Waits for nodes that are about to become spares.
Result<client::PlannedShard> plan_growth(Context& context, client::Client& client,
                                         const client::Admin::ShardWish& wish) {
    Progress progress(context.err, context.progress(), {});
    for (client::Waiting waiting;; waiting.pause(growth_poll)) {
        auto plan = client.admin().plan_shard(wish);
        if (plan || plan.error().cause != Error::Cause::spares_pending) return plan;
        progress.say_news("waiting for spares: " + std::string(broker::spares_pending));
    }
}

/// The parent can finish a split until it hears of the cancellation. Its nodes are released then.
Status await_cancellation(Context& context, client::Client& client, std::uint64_t number) {
    Progress progress(context.err, context.progress(), {});
    const auto name = "shard " + std::to_string(number);
    const auto copies = [number](const client::ClusterNode& node) {
        return node.shard == number && node.duty == "incoming";
    };
    for (client::Waiting waiting;; waiting.pause(growth_poll)) {
        const auto cluster = CMQ_TRY(client.admin().cluster());
        const auto* shard = shard_numbered(cluster, number);
        if (shard && shard->stage == "live")
            return fail(Code::exists,
                        "the split finished before it could be cancelled; " + name + " serves");
        if (std::ranges::none_of(cluster.nodes, copies)) return {};
        progress.say_news("waiting for the nodes of " + name + " to be released");
    }
}

Status grow(Context& context, client::Client& client, const client::Admin::ShardWish& wish) {
    const auto form = CMQ_TRY(context.form());
    const auto plan = CMQ_TRY(plan_growth(context, client, wish));
    if (!wish.is_dry_run && !CMQ_TRY(await_growth(context, client, plan))) {
        context.err << "cmq: the cluster is still creating shard " << plan.shard
                    << "; see: cmq cluster status\n";
        context.status = exit_code::interrupted;
        return {};
    }
    print_growth(context.out, plan, wish.is_dry_run, form);
    return {};
}

struct ClusterAddShard final : Command {
    ClusterAddShard() : Command("cluster add-shard", "Form an empty shard from spare nodes") {}
    client::Admin::ShardWish wish;

    void describe(Arguments& arguments) override {
        arguments.about(
            "A new namespace goes to the shard with the fewest namespaces; existing queues stay "
            "where they are. To move existing queues, use `cmq cluster split`. The command needs "
            "as many spares as a shard has replicas, and returns when the new shard has a leader.");
        describe_growth(arguments, wish.is_dry_run);
        arguments.example("cmq cluster add-shard", "then: cmq namespace create shop");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        if (CMQ_TRY(client.admin().cluster()).settings.replicas == 0)
            return fail(Code::exists, replicas_unset);
        return grow(context, client, wish);
    }
};

struct ClusterSplit final : Command {
    ClusterSplit() : Command("cluster split", "Move part of a shard to spare nodes") {}
    std::optional<std::int64_t> shard;
    std::vector<std::string> namespaces, queues, topics;
    bool is_dry_run = false, cancels = false, is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Spares copy the shard while it keeps serving, and then take over some of its queues "
            "and topics as a new shard. Requests for these queues and topics pause briefly; "
            "receipt handles, order and deduplication are preserved. Unless you name what moves, "
            "the shard chooses about half of its load, and keeps linked queues and topics "
            "together.");
        arguments.about(
            "The command returns when both shards have deleted the data that they do not own. If "
            "the command is interrupted, the split continues: see `cmq cluster status`. A split "
            "needs as many spares as a shard has replicas, and an operator's key.");
        arguments.optional("shard", shard,
                           "shard to split; by default the shard that owns the named namespaces, "
                           "queues or topics, or else the shard with the most data");
        arguments.option("--namespace", namespaces, "move this namespace; repeatable")
            .placeholder("NAMESPACE")
            .offers(Offer::name_space);
        arguments
            .option("--queue", queues,
                    "move this queue of your key's namespace, or NAMESPACE/QUEUE; repeatable")
            .placeholder("QUEUE")
            .offers(Offer::queue);
        arguments
            .option("--topic", topics,
                    "move this topic with its subscriptions, or NAMESPACE/TOPIC; repeatable")
            .placeholder("TOPIC");
        arguments.flag("--cancel", cancels,
                       "cancel a split that is still copying, and free its nodes");
        arguments.flag("--yes", is_sure,
                       "do not ask for confirmation if none of the named queues and topics exists");
        describe_growth(arguments, is_dry_run);
        arguments.example("cmq cluster split --dry-run", "show what would move, and where");
        arguments.example("cmq cluster split --queue orders", "give orders a shard of its own");
    }

    Status run(Context& context) override {
        if (shard == 0) return fail(Code::invalid, "shards are numbered from 1");
        const bool has_names = !namespaces.empty() || !queues.empty() || !topics.empty();
        if (cancels && has_names)
            return fail(Code::invalid, "--cancel takes a shard, but no names");
        auto client = CMQ_TRY(context.connect());
        const auto cluster = CMQ_TRY(client.admin().cluster());
        if (cluster.shards.empty()) return fail(Code::exists, replicas_unset);
        if (cancels) return cancel(context, client, cluster);
        client::Admin::ShardWish wish;
        wish.is_dry_run = is_dry_run;
        for (const auto& space : namespaces)
            wish.namespaces.push_back(CMQ_TRY(number_of_namespace(client, space)));
        for (const auto& queue : queues) wish.queues.push_back(CMQ_TRY(numbered(client, queue)));
        for (const auto& topic : topics) wish.topics.push_back(CMQ_TRY(numbered(client, topic)));
        wish.parent = static_cast<std::uint64_t>(shard.value_or(0));
        if (!shard && !has_names)
            wish.parent =
                std::ranges::max_element(cluster.shards, {}, &client::ClusterShard::stored_bytes)
                    ->id;
        if (has_names && namespaces.empty() && !is_sure)
            CMQ_TRY(check_names(context, client, wish));
        return grow(context, client, wish);
    }

private:
    Status check_names(Context& context, client::Client& client,
                       client::Admin::ShardWish wish) const {
        wish.is_dry_run = true;
        if (!CMQ_TRY(plan_growth(context, client, wish)).departing.empty()) return {};
        auto names = queues;
        names.insert(names.end(), topics.begin(), topics.end());
        const auto text =
            "no such queue or topic: " + joined(names, ", ") + "; the new shard will be empty";
        if (!is_dry_run && context.can_ask()) return context.confirm(text + ". Split anyway?");
        context.err << "cmq: warning: " << printable(text) << '\n';
        return {};
    }

    /// `shard` may name either side of the split.
    Status cancel(Context& context, client::Client& client,
                  const client::ClusterDetails& cluster) const {
        const auto form = CMQ_TRY(context.form());
        auto planned = cluster.shards;
        std::erase_if(planned, [this](const client::ClusterShard& one) {
            return one.stage != "planned" || (shard && std::cmp_not_equal(*shard, one.id) &&
                                              std::cmp_not_equal(*shard, one.parent));
        });
        if (planned.empty())
            return fail(Code::not_found, "there is no split to cancel; see: cmq cluster status");
        if (planned.size() > 1)
            return fail(Code::invalid,
                        "several shards are splitting; name one: cmq cluster split SHARD --cancel");
        const client::Admin::ShardWish wish{.is_dry_run = is_dry_run,
                                            .cancels = planned.front().id};
        const auto plan = CMQ_TRY(client.admin().plan_shard(wish));
        if (!is_dry_run) CMQ_TRY(await_cancellation(context, client, plan.shard));
        if (form.format == Format::json || form.format == Format::pattern) {
            print(context.out, plan_json(plan, is_dry_run), form);
        } else {
            context.out << (is_dry_run ? "would cancel shard " : "cancelled shard ") << plan.shard
                        << '\n';
        }
        return {};
    }

    static Result<std::string> number_of_namespace(client::Client& client,
                                                   const std::string& space) {
        const auto view = client.tenants().name_space(space);
        if (view) return std::to_string(view->number.value);
        return fail_in(in_quotes(space), view.error());
    }

    /// Replaces the name in front of a slash by the namespace's number.
    static Result<std::string> numbered(client::Client& client, const std::string& name) {
        const auto slash = name.find('/');
        if (slash == name.npos) return name;
        return CMQ_TRY(number_of_namespace(client, name.substr(0, slash))) + name.substr(slash);
    }
};

const std::vector<Column> outbox_columns{{"shard", "SHARD"},        {"namespace", "NAMESPACE"},
                                         {"kind", "KIND", 0, true}, {"source", "SOURCE"},
                                         {"target", "TARGET"},      {"messages", "MESSAGES"},
                                         {"oldest_age", "OLDEST"},  {"failure", "LAST ERROR"}};

struct ClusterOutboxes final : Command {
    ClusterOutboxes()
        : Command("cluster outboxes", "List the messages that wait for other shards") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Messages for a queue in another shard wait in an outbox, a hidden queue in the source "
            "shard. The command lists the outboxes that hold messages, in all shards and "
            "namespaces, the oldest first. It needs an operator's key.");
        arguments.about(
            "If a shard does not answer, the command lists the outboxes of the others, and exits "
            "with status 12.");
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(outbox_columns));
        arguments.connects();
        arguments.example("cmq cluster outboxes",
                          "show which messages are waiting, since when, and why");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto list = CMQ_TRY(client.admin().outboxes());
        const auto now = client.broker_time();
        Table table{"outboxes", outbox_columns, {}, outbox_columns.size()};
        for (const auto& outbox : list.outboxes) {
            const auto age =
                std::chrono::floor<std::chrono::seconds>(now - std::min(now, outbox.oldest));
            table.rows.push_back({outbox.shard.value, outbox.namespace_name, outbox.kind,
                                  outbox.source, outbox.target, outbox.messages, age,
                                  or_none(outbox.failure)});
        }
        print(context.out, table, form);
        if (list.total > list.outboxes.size())
            context.err << "cmq: these are the oldest " << list.outboxes.size() << " of "
                        << list.total << " outboxes\n";
        for (const auto shard : list.unlisted_shards) {
            context.err << "cmq: shard " << shard.value
                        << " does not answer, so its outboxes are not listed\n";
            context.status = exit_code::unavailable;
        }
        return {};
    }
};

}  // namespace

MadeCommand make_cluster_set() { return std::make_unique<ClusterSet>(); }
MadeCommand make_cluster_add_shard() { return std::make_unique<ClusterAddShard>(); }
MadeCommand make_cluster_split() { return std::make_unique<ClusterSplit>(); }
MadeCommand make_cluster_outboxes() { return std::make_unique<ClusterOutboxes>(); }

}  // namespace cmq::cmd
