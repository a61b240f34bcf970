// `cmq cluster remove-shard` retires an empty shard, or gives up a lost one.
#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cli/progress.h"
#include "client/client.h"
#include "cmd/commands.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds shard_removal_poll{250};

nlohmann::ordered_json shard_removal_json(const broker::RemoveShard& wish,
                                          const broker::ShardContents& contents) {
    using Ordered = nlohmann::ordered_json;
    auto nodes = Ordered::array();
    for (const auto node : contents.nodes) nodes.push_back(std::to_string(node.value));
    auto names = Ordered::array();
    for (const auto& item : contents.items)
        names.push_back({{"kind", item.kind},
                         {"namespace", item.namespace_name},
                         {"name", item.name.empty() ? Ordered() : Ordered(item.name)}});
    return {{"version", output_version},
            {"shard", wish.shard.value},
            {"lost", wish.is_lost},
            {"dry_run", wish.is_dry_run},
            {"nodes", nodes},
            {"names", names},
            {"total_names", contents.total}};
}

/// `rest` says what is meant of a namespace.
void print_shard_items(std::ostream& out, const broker::ShardContents& contents,
                       const std::string& rest) {
    for (const auto& item : contents.items)
        out << "  "
            << printable(item.kind + ' ' + item.namespace_name +
                         (item.name.empty() ? ": " + rest : '/' + item.name))
            << '\n';
    if (contents.total > contents.items.size())
        out << "  and " << contents.total - contents.items.size() << " more\n";
}

std::string node_numbers_in(const broker::ShardContents& contents) {
    std::vector<std::string> numbers;
    for (const auto node : contents.nodes)
        numbers.push_back(std::to_string(broker::number_of(node)));
    return numbers.empty() ? "none" : joined(numbers, ", ");
}

struct ClusterRemoveShard final : Command {
    ClusterRemoveShard()
        : Command("cluster remove-shard", "Retire an empty shard, or give up a lost one") {}
    std::int64_t shard = 0;
    broker::RemoveShard wish;
    bool is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Retires a shard that holds no queue, topic or schedule; --dry-run lists any that "
            "remain. The command waits until the shard's outboxes are empty. Its nodes then erase "
            "their data, including the shard's audit records and traces, and become spares.");
        arguments.about(
            "With --lost, the command abandons a shard that has no leader, and all its messages, "
            "after asking for confirmation. Its nodes are removed from the cluster, and keep their "
            "files. This cannot be undone: if a node or a backup of the shard is left, use `cmq "
            "repair --alone` or `cmq restore` instead.");
        arguments.about(
            "In both cases the names that the shard owned can be used again in shard 1. Shard 1 "
            "itself cannot be removed. The command needs an operator's key, and can be repeated if "
            "it is interrupted.");
        arguments.required("shard", shard, "shard number, as shown by `cmq cluster status`");
        arguments.flag("--lost", wish.is_lost, "give up the shard and everything in it");
        arguments.flag("--yes", is_sure, "do not ask before --lost; required without a terminal");
        arguments.flag("--dry-run", wish.is_dry_run, "show what would happen, and change nothing");
        arguments.output({Format::plain, Format::json}, keys_of(shard_removal_json({}, {})));
        arguments.connects();
        arguments.example("cmq cluster remove-shard 2",
                          "retire an empty shard, so that its nodes become spares");
        arguments.example("cmq cluster remove-shard 2 --lost", "continue without a lost shard");
    }

    Status run(Context& context) override {
        auto outcome = remove(context);
        if (outcome || context.status != exit_code::interrupted) return outcome;
        context.err << "cmq: " << outcome.error().message << '\n';
        return {};
    }

private:
    Status remove(Context& context) {
        if (shard == 0) return fail(Code::invalid, "shards are numbered from 1");
        wish.shard = ShardId{static_cast<std::uint64_t>(shard)};
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto cluster = CMQ_TRY(client.admin().cluster());
        std::optional<broker::ShardContents> loss;
        if (wish.is_lost && !wish.is_dry_run && !has_ended(cluster)) {
            loss = CMQ_TRY(ask(context, client, {wish.shard, true, true}));
            print_loss(context.err, cluster, *loss);
            if (!is_sure) CMQ_TRY(context.confirm("Give up " + subject() + " for good?"));
        }
        const auto contents = CMQ_TRY(ask(context, client, wish));
        if (!wish.is_dry_run && !wish.is_lost) CMQ_TRY(await_spares(context, client));
        if (form.format == Format::json || form.format == Format::pattern) {
            print(context.out, shard_removal_json(wish, loss.value_or(contents)), form);
        } else {
            print_outcome(context.out, cluster, contents);
        }
        return {};
    }

    std::string subject() const { return "shard " + std::to_string(shard); }

    /// Whether the shard is gone, and its running nodes have left it.
    bool has_ended(const client::ClusterDetails& cluster) const {
        const auto is_gone = [this](const client::ClusterShard& one) {
            return one.id == wish.shard.value &&
                   (one.stage == "removed" || one.stage == "abandoned");
        };
        const auto remains = [this](const client::ClusterNode& node) {
            return node.shard == wish.shard.value &&
                   (node.duty != "released" || node.state != "down");
        };
        return std::ranges::any_of(cluster.shards, is_gone) &&
               std::ranges::none_of(cluster.nodes, remains);
    }

    static Status pause(Context& context, const Interrupt& interrupt) {
        if (!interrupt.wait_for(shard_removal_poll)) return {};
        context.status = exit_code::interrupted;
        return fail(Code::unknown_outcome, "interrupted; repeat the command to finish the removal");
    }

    /// Repeats the request for as long as the cluster says that it must wait.
    static Result<broker::ShardContents> ask(Context& context, client::Client& client,
                                             const broker::RemoveShard& request) {
        Progress progress(context.err, context.progress(), "");
        const Interrupt interrupt([] {});
        for (;;) {
            auto contents = client.admin().remove_shard(request);
            if (contents || contents.error().code != Code::throttled) return contents;
            progress.say_news(contents.error().message);
            CMQ_TRY(pause(context, interrupt));
        }
    }

    /// The node that is asked may be one of those that start again.
    Status await_spares(Context& context, client::Client& client) const {
        Progress progress(context.err, context.progress(), "");
        const Interrupt interrupt([] {});
        for (;;) {
            CMQ_TRY(pause(context, interrupt));
            const auto cluster = client.admin().cluster();
            if (cluster && has_ended(*cluster)) return {};
            progress.say_news(cluster
                                  ? "waiting for the nodes of " + subject() + " to become spares"
                                  : cluster.error().message);
            if (cluster) continue;
            const auto code = cluster.error().code;
            if (ends_watching(cluster.error()) || code == Code::unreachable)
                return fail(code, "the cluster is still removing " + subject() +
                                      "; see: cmq cluster status");
        }
    }

    void print_loss(std::ostream& out, const client::ClusterDetails& cluster,
                    const broker::ShardContents& contents) const {
        out << "Giving up " << subject() << " loses its outboxes, audit records and traces"
            << (contents.total == 0 ? ".\n" : ", and these with all their messages:\n");
        print_shard_items(out, contents, "its schedules, and all that no other shard holds");
        out << "Nodes that are removed, and keep their files: " << node_numbers_in(contents)
            << "\nNodes that are merely cut off go on serving old data; stop them first.\n";
        for (const auto& node : cluster.nodes)
            if (node.shard == wish.shard.value && node.duty == "replica" && node.state != "down" &&
                !broker::is_backup_node(node))
                out << "Node " << node.number
                    << " is running, and could continue the shard; see: cmq repair --alone\n";
    }

    void print_outcome(std::ostream& out, const client::ClusterDetails& before,
                       const broker::ShardContents& contents) const {
        if (has_ended(before)) {
            out << subject() << " was removed already\n";
        } else if (!wish.is_dry_run) {
            out << "removed " << subject() << "; its names are free in shard 1\n";
        } else if (wish.is_lost) {
            print_loss(out, before, contents);
        } else if (contents.total == 0) {
            out << "would remove " << subject() << "; new spares: " << node_numbers_in(contents)
                << '\n';
        } else {
            out << subject() << " still holds:\n";
            print_shard_items(out, contents, "its schedules");
        }
    }
};

}  // namespace

MadeCommand make_cluster_remove_shard() { return std::make_unique<ClusterRemoveShard>(); }

}  // namespace cmq::cmd
