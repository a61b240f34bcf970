// `cmq namespace ...` manages the tenants of a broker, and their quotas.
#include <algorithm>

#include "base/text.h"
#include "cli/attributes.h"
#include "cmd/admin/remaining_access.h"
#include "cmd/admin/tenants.h"
#include "cmd/commands.h"
#include "cmd/plan/plan.h"

namespace cmq::cmd {
namespace {

Record namespace_record(const broker::NamespaceView& view) {
    const auto limit = [](std::optional<std::int64_t> most) {
        return most ? Value{*most} : Value{};
    };
    const auto& quotas = view.quotas;
    const auto scope = quotas.scope.value_or(broker::QuotaScope::shard);
    Record record{
        {{{"namespace", "namespace"}, view.name},
         {{"number", "number"}, view.number.value},
         {{"queues", "queues"}, view.usage.queues},
         {{"max_queues", "max queues", 0, true}, limit(quotas.queues)},
         {{"topics", "topics"}, view.usage.topics},
         {{"max_topics", "max topics", 0, true}, limit(quotas.topics)},
         {{"keys", "keys"}, view.usage.keys},
         {{"max_keys", "max keys", 0, true}, limit(quotas.keys)},
         {{"bytes", "bytes"}, view.usage.stored_bytes},
         {{"max_bytes", "max bytes"}, limit(quotas.stored_bytes)},
         {{"messages_per_second", "messages/s"}, limit(quotas.messages_per_second)},
         {{"control_per_second", "control/s", 0, true}, limit(quotas.control_per_second)},
         {{"created", "created", 0, true}, view.created},
         {{"subscriptions", "subscriptions", 0, true}, view.usage.subscriptions},
         {{"max_subscriptions", "max subscriptions", 0, true}, limit(quotas.subscriptions)},
         {{"schedules", "schedules", 0, true}, view.usage.schedules},
         {{"max_schedules", "max schedules", 0, true}, limit(quotas.schedules)},
         {{"delayed", "delayed", 0, true}, view.usage.delayed},
         {{"max_delayed", "max delayed", 0, true}, limit(quotas.delayed)},
         {{"quota_scope", "quota scope", 0, true}, std::string(broker::name_of(scope))},
         {{"suspended", "suspended"}, quotas.is_suspended()}}};
    if (view.shards.empty()) return record;
    std::vector<std::string> shards;
    for (const auto shard : view.shards) shards.push_back(std::to_string(shard.value));
    record.fields.emplace_back(Column{"shards", "shards"}, std::move(shards));
    return record;
}

Argument& namespace_argument(Arguments& arguments, std::string& space) {
    return arguments.required("namespace", space, "name or number of the namespace")
        .offers(Offer::name_space);
}

struct NamespaceCreate final : Command {
    NamespaceCreate() : Command("namespace create", "Create a namespace for a team or customer") {}
    broker::CreateNamespace command;
    std::optional<std::int64_t> shard;

    void describe(Arguments& arguments) override {
        arguments.about(
            "A namespace has its own queues, topics, schedules and keys. Quotas that you do not "
            "set come from `cmq namespace defaults`. This command needs an operator's key.");
        arguments.required("name", command.name,
                           "a letter, then up to 63 letters, digits, '-' or '_'");
        describe_quotas(arguments, command.quotas);
        arguments.option("--shard", shard,
                         "shard for its queues; by default the one with the fewest namespaces",
                         count_within({1, static_cast<std::int64_t>(broker::shard_max.value), 1}));
        arguments.output({Format::plain, Format::json}, keys_of(namespace_record({})));
        arguments.connects();
        arguments.example("cmq namespace create shop --max-bytes 10GiB --messages-per-second 500",
                          "create a namespace; then: cmq key create --namespace shop --role admin");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        command.home = ShardId{static_cast<std::uint64_t>(shard.value_or(0))};
        const auto view = CMQ_TRY(attempted("create the namespace " + in_quotes(command.name),
                                            client.tenants().create_namespace(command)));
        print(context.out, "created " + view.name, namespace_record(view), form);
        return {};
    }
};

struct NamespaceSet final : Command {
    NamespaceSet() : Command("namespace set", "Change a namespace's quotas or name") {}
    broker::SetNamespace command;

    void describe(Arguments& arguments) override {
        arguments.about(
            "A quota below the present usage deletes nothing: the broker only refuses further "
            "growth. This command needs an operator's key.");
        namespace_argument(arguments, command.space);
        arguments.option("--name", command.name, "new name; the number and the keys stay")
            .placeholder("NAME");
        describe_quotas(arguments, command.quotas);
        arguments.output({Format::plain, Format::json}, keys_of(namespace_record({})));
        arguments.connects();
        arguments.example("cmq namespace set shop --max-queues 50 --max-bytes unlimited",
                          "limit the number of queues, and remove the limit on bytes");
    }

    Status run(Context& context) override {
        if (!command.name && command.quotas == broker::Quotas{})
            return fail(Code::invalid, "nothing to change. See: cmq namespace set --help");
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto view = CMQ_TRY(attempted("change the namespace " + in_quotes(command.space),
                                            client.tenants().set_namespace(command)));
        print(context.out, "changed " + view.name, namespace_record(view), form);
        return {};
    }
};

struct NamespaceDefaults final : Command {
    NamespaceDefaults()
        : Command("namespace defaults", "Show or change the quotas that new namespaces get") {}
    broker::SetNamespace command{std::string(broker::quota_defaults_name)};

    static Record record(const broker::Quotas& quotas) {
        auto all = namespace_record({.quotas = quotas});
        std::erase_if(all.fields, [](const auto& field) {
            const std::string_view key = field.first.key;
            return !key.starts_with("max_") && !key.ends_with("_second") && key != "quota_scope";
        });
        for (auto& field : all.fields) field.first = Column{field.first.key, field.first.title};
        return all;
    }

    void describe(Arguments& arguments) override {
        arguments.about(
            "Existing namespaces keep their quotas. This command needs an operator's key.");
        describe_quotas(arguments, command.quotas);
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(record({})));
        arguments.connects();
        arguments.example("cmq namespace defaults --max-bytes 1GiB --max-delayed 100000",
                          "limit every namespace that is created from now on");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (command.quotas != broker::Quotas{})
            CMQ_TRY(attempted("change the defaults", client.tenants().set_namespace(command)));
        const auto quotas =
            CMQ_TRY(attempted("show the defaults", client.tenants().namespace_defaults()));
        print(context.out, record(quotas), form);
        return {};
    }
};

/// `namespace suspend` and `namespace resume`.
struct NamespaceSwitch final : Command {
    NamespaceSwitch(const std::string& its_verb, const char* its_summary)
        : Command("namespace " + its_verb, its_summary), verb(its_verb) {}
    std::string verb, space;

    void describe(Arguments& arguments) override {
        arguments.about(
            "While a namespace is suspended, its keys are refused, its schedules miss their runs, "
            "and nothing is pushed. Its messages stay until they expire, and operators can still "
            "work in it. This command needs an operator's key.");
        namespace_argument(arguments, space);
        arguments.output({Format::plain, Format::json}, keys_of(namespace_record({})));
        arguments.connects();
        arguments.example("cmq namespace " + verb + " shop", verb + " the work of a team");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const bool suspends = verb == "suspend";
        const broker::SetNamespace command{space, {}, {.suspended = suspends}};
        const auto view = CMQ_TRY(attempted(verb + " the namespace " + in_quotes(space),
                                            client.tenants().set_namespace(command)));
        print(context.out, (suspends ? "suspended " : "resumed ") + view.name,
              namespace_record(view), form);
        return {};
    }
};

/// A dead-letter queue is refused until its sources are gone, so this may take several rounds.
Status delete_all_queues(client::Client& client) {
    for (auto left = CMQ_TRY(client.all_queues("")); !left.empty();) {
        const auto tried = std::exchange(left, {});
        for (const auto& queue : tried) {
            auto deleted = client.delete_queue(queue.name);
            if (deleted) continue;
            left.push_back(queue);
            const auto code = deleted.error().code;
            if (left.size() == tried.size() || (code != Code::exists && code != Code::invalid))
                return deleted;
        }
    }
    return {};
}

/// `client` acts in the namespace `space`. Adds the deleted keys of operators to `operators`.
Status delete_contents(client::Client& client, const std::string& space,
                       std::vector<broker::KeyChanged>& operators) {
    for (const auto& schedule : CMQ_TRY(client.schedules()))
        CMQ_TRY(client.remove_schedule(schedule.name));
    for (const auto& topic : CMQ_TRY(client.topics().all(""))) {
        for (const auto& subscription : CMQ_TRY(client.topics().subscriptions(topic.name)))
            CMQ_TRY(client.topics().unsubscribe(topic.name, subscription.name));
        CMQ_TRY(client.topics().remove(topic.name));
    }
    CMQ_TRY(delete_all_queues(client));
    const auto all = CMQ_TRY(client.tenants().keys(space));
    for (const auto& view : all.keys) {
        if (!view.key.parent.empty()) continue;
        auto deleted = CMQ_TRY(client.tenants().delete_key(view.key.id, false));
        if (view.key.rights.role == broker::Role::cluster_operator)
            operators.push_back(std::move(deleted));
    }
    return {};
}

/// Keys are deleted last, and need more rights than the suspension and the other contents.
Status check_may_delete_keys(client::Client& client, const std::string& caller_id,
                             const broker::NamespaceView& view) {
    if (view.usage.keys == 0) return {};
    const auto caller = CMQ_TRY(caller_of(client, caller_id));
    if (!caller.parent.empty() && !caller.for_console)
        return fail(Code::forbidden,
                    "a temporary key cannot delete the namespace's keys; nothing was changed");
    if (caller.id != broker::owner_key_id) return {};  // Any other caller remains as an operator.
    const auto all = CMQ_TRY(client.tenants().keys());
    bool loses_operator = false;
    for (const auto& each : all.keys) {
        const auto& key = each.key;
        if (key.rights.role != broker::Role::cluster_operator || !key.parent.empty() ||
            !key.enabled || (key.expires && *key.expires <= client.broker_time()))
            continue;
        if (key.space != view.number) return {};
        loses_operator = true;
    }
    if (!loses_operator) return {};
    return fail(Code::exists, "it has the last operator key; nothing was changed");
}

struct NamespaceDelete final : Command {
    NamespaceDelete() : Command("namespace delete", "Delete a namespace") {}
    std::string space;
    bool with_contents = false, is_sure = false;

    static Record record(const std::string& name) { return {{{{"namespace", "namespace"}, name}}}; }

    void describe(Arguments& arguments) override {
        arguments.about(
            "Without --with-contents, the namespace must be empty. Its number is never used again, "
            "and its audit records stay. This command needs an operator's key.");
        namespace_argument(arguments, space);
        arguments.flag(
            "--with-contents", with_contents,
            "suspend the namespace, then delete its schedules, topics, queues, messages and keys");
        arguments.flag("--yes", is_sure,
                       "do not ask before deleting contents; required without a terminal");
        arguments.output({Format::plain, Format::json}, keys_of(record({})));
        arguments.connects();
        arguments.example("cmq namespace delete shop", "delete the namespace if it is empty");
        arguments.example("cmq namespace delete shop --with-contents --yes",
                          "remove a team and its data");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto options = CMQ_TRY(context.client_options());
        auto client = CMQ_TRY(client::Client::open(options));
        const auto attempt = "delete the namespace " + in_quotes(space);
        if (with_contents) CMQ_TRY(attempted(attempt, clear(context, client, options)));
        CMQ_TRY(attempted(attempt, client.tenants().delete_namespace(space)));
        print(context.out, "deleted " + space, record(space), form);
        return {};
    }

    Status clear(const Context& context, client::Client& client, client::Options options) const {
        auto tenants = client.tenants();
        const auto view = CMQ_TRY(tenants.name_space(space));
        const auto own = CMQ_TRY(tenants.name_space());
        if (view.number == broker::default_namespace)
            return fail(Code::exists, "namespace 1 always exists");
        if (view.number == own.number)
            return fail(Code::forbidden, "that needs an operator's key from another namespace");
        CMQ_TRY(check_may_delete_keys(client, options.signer.secret_id, view));
        const auto& used = view.usage;
        if (!is_sure)
            CMQ_TRY(context.confirm(
                "Delete the namespace " + in_quotes(view.name) + " with " +
                counted(used.queues, "queue") + ", " + counted(used.topics, "topic") + ", " +
                counted(used.schedules, "schedule") + ", " + counted(used.keys, "key") + " and " +
                counted(used.stored_bytes, "byte") + " of messages?"));
        const auto number = std::to_string(view.number.value);
        options.signer.space = number;
        auto inside = CMQ_TRY(client::Client::open(options));
        const broker::SetNamespace suspension{number, {}, {.suspended = true}};
        CMQ_TRY(tenants.set_namespace(suspension));
        std::vector<broker::KeyChanged> operators;  // Their access extends beyond the namespace.
        auto done = delete_contents(inside, number, operators);
        for (const auto& key : operators) report_remaining_access(options, key, context.err);
        if (!done) done.error().message += "; it stays suspended: repeat the command to continue";
        return done;
    }
};

struct NamespaceShow final : Command {
    NamespaceShow() : Command("namespace show", "Show a namespace's usage and quotas") {}
    std::optional<std::string> space;

    void describe(Arguments& arguments) override {
        arguments.about("A quota that is shown as -, or as null in JSON, is unlimited.");
        arguments.optional("namespace", space, "name or number; by default that of your key")
            .offers(Offer::name_space);
        arguments.output({Format::table, Format::plain, Format::json},
                         keys_of(namespace_record({})));
        arguments.connects();
        arguments.example("cmq namespace show shop", "show how much of its quotas shop uses");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (!space) space = context.worker_namespace();
        const auto attempt = "show the namespace" + (space ? ' ' + in_quotes(*space) : "");
        const auto view = CMQ_TRY(attempted(attempt, client.tenants().name_space(space)));
        print(context.out, namespace_record(view), form);
        return {};
    }
};

struct ListAllNamespaces final : Command {
    ListAllNamespaces() : Command("namespace list", "List namespaces with their usage") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "An operator sees all namespaces. Any other key sees only its own namespace.");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(namespace_record({})));
        arguments.connects();
        arguments.example("cmq namespace list -o wide", "show every namespace with all its quotas");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto all = CMQ_TRY(attempted("list namespaces", client.tenants().namespaces()));
        Table table{"namespaces", columns_of_list(namespace_record({})), {}};
        // A shard may be added between two pages; all rows need the same columns.
        const auto lacks_shards = [](const auto& view) { return view.shards.empty(); };
        if (!all.empty() && std::ranges::none_of(all, lacks_shards))
            table.columns = columns_of_list(namespace_record(all.front()));
        for (const auto& view : all) {
            table.rows.push_back(row_of_list(namespace_record(view)));
            table.rows.back().resize(table.columns.size());
        }
        print(context.out, table, form);
        return {};
    }
};

}  // namespace

MadeCommand make_namespace_create() { return std::make_unique<NamespaceCreate>(); }
MadeCommand make_namespace_list() { return std::make_unique<ListAllNamespaces>(); }
MadeCommand make_namespace_show() { return std::make_unique<NamespaceShow>(); }
MadeCommand make_namespace_set() { return std::make_unique<NamespaceSet>(); }
MadeCommand make_namespace_suspend() {
    return std::make_unique<NamespaceSwitch>("suspend",
                                             "Stop a namespace's keys, schedules and pushes");
}
MadeCommand make_namespace_resume() {
    return std::make_unique<NamespaceSwitch>("resume", "End the suspension of a namespace");
}
MadeCommand make_namespace_defaults() { return std::make_unique<NamespaceDefaults>(); }
MadeCommand make_namespace_delete() { return std::make_unique<NamespaceDelete>(); }

}  // namespace cmq::cmd
