#include "cmd/plan/plan.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "cmd/plan/keys.h"
#include "cmd/plan/planning.h"
#include "config/lookalikes.h"

namespace cmq::cmd {
namespace {

broker::Quotas changed_quotas(broker::Quotas quotas, const broker::Quotas& given) {
    for (const auto& row : broker::quota_rows)
        if (const auto& limit = given.*row.limit)
            quotas.*row.limit = *limit == broker::unlimited ? std::nullopt : limit;
    if (given.scope) quotas.scope = given.scope;
    return quotas;
}

broker::QuotaScope scope_of(const broker::Quotas& quotas) {
    return quotas.scope.value_or(broker::QuotaScope::shard);
}

/// Returns the change that leads from `before` to `after`.
broker::Quotas quota_change(const broker::Quotas& before, const broker::Quotas& after) {
    broker::Quotas given;
    for (const auto& row : broker::quota_rows)
        if (before.*row.limit != after.*row.limit)
            given.*row.limit = (after.*row.limit).value_or(broker::unlimited);
    if (scope_of(before) != scope_of(after)) given.scope = scope_of(after);
    return given;
}

Status check_quota(const broker::NamespaceView& view, const Steps& steps,
                   const broker::QuotaRow& row, std::ostream& err) {
    const bool is_keys = row.used == &broker::Usage::keys;
    auto most = static_cast<std::uint64_t>((view.quotas.*row.limit).value_or(INT64_MAX));
    if (is_keys) most = std::min<std::uint64_t>(most, broker::keys_max);
    auto total = view.usage.*row.used;
    bool needs_room = false, deletes = false;
    for (const auto& step : steps) {
        const bool is_added_again = step.kind == "schedule" &&
                                    step.action == Step::Action::change &&
                                    row.used == &broker::Usage::schedules;
        total += step.adds.*row.used;
        needs_room |= step.adds.*row.used > 0 || is_added_again;
        deletes |= step.action == Step::Action::remove;
    }
    if (!needs_room || total <= most) return {};
    const auto text = "namespace " + in_quotes(view.name) + " needs a quota " + key_of(row.option) +
                      " of " + std::to_string(total) + ", and has " + std::to_string(most) +
                      (deletes ? " (deletions come last)" : "");
    // The usage is known only as the sum of all shards.
    const bool is_per_shard = !is_keys && scope_of(view.quotas) == broker::QuotaScope::shard;
    if (!is_per_shard || total > most * view.shards.size())
        return fail(Code::throttled, text + "; nothing was changed");
    err << "cmq: warning: " << text << " in each of its shards, so the run may stop halfway\n";
    return {};
}

class TenantPlanning {
public:
    TenantPlanning(const PlanContext& context, const Description& wanted)
        : context_(context), wanted_(wanted) {}

    Result<Plan> plan() {
        if (!wanted_.namespaces.empty()) CMQ_TRY(read_cluster());
        for (const auto& wish : wanted_.namespaces) CMQ_TRY(add(wish));
        if (!wanted_.is_empty() || wanted_.namespaces.empty()) CMQ_TRY(add_top_level());
        if (context_.options.others == Others::go && defaults_) CMQ_TRY(warn_of_other_teams());
        return std::move(plan_);
    }

private:
    Status read_cluster() {
        if (context_.caller.rights.role != broker::Role::cluster_operator) return {};
        const auto cluster = CMQ_TRY(context_.home.admin().cluster());
        for (const auto& shard : cluster.shards)
            if (shard.stage == "live") shards_.insert(shard.id);
        defaults_ = CMQ_TRY(context_.home.tenants().namespace_defaults());
        return {};
    }

    Status warn_of_other_teams() const {
        std::map<std::string, Words> teams;
        const auto now = context_.home.broker_time();
        const auto all = CMQ_TRY(context_.home.tenants().keys());
        for (const auto& view : all.keys)
            if (const auto& key = view.key; key.enabled && key.parent.empty() &&
                                            key.expires.value_or(Stamp::max()) > now &&
                                            key.space != broker::default_namespace &&
                                            !names_.contains(lower(view.namespace_name)))
                teams[view.namespace_name].push_back(key.name.empty() ? key.id : key.name);
        for (const auto& [name, keys] : teams)
            context_.err << "cmq: warning: namespace " << in_quotes(name)
                         << " is not in the file, and keeps its keys: "
                         << printable(joined(keys, ", "))
                         << "; to delete them, list it with `keys: {}`\n";
        return {};
    }

    /// A number may be another team's on another broker, so an export has none.
    Result<std::optional<broker::NamespaceView>> find(const NamespaceWish& wish) const {
        auto found = context_.home.tenants().name_space(wish.name);
        if (!found && wish.name.starts_with(unnamed_namespace_prefix)) {
            const auto number = wish.name.substr(unnamed_namespace_prefix.size());
            auto unnamed =
                parse_digits(number) ? context_.home.tenants().name_space(number) : found;
            if (!unnamed || unnamed->name == number) found = std::move(unnamed);
        }
        if (found && parse_digits(wish.name) && !parse_digits(found->name) &&
            found->number != broker::default_namespace) {
            const auto text = "namespace " + wish.name + " is " + in_quotes(found->name) +
                              " on this broker; write its name if you mean that team";
            config::warn_at(wanted_.file, wish.place, text, context_.err);
        }
        return if_there(std::move(found));
    }

    /// Whether a seed's missing namespace cannot be created because of a command: its number was
    /// deleted, or it has another name and the seed's keys.
    Result<bool> was_removed(const NamespaceWish& wish) const {
        if (context_.options.occasion != Occasion::seed) return false;
        const auto is_former = [this](const std::string& name) -> Result<bool> {
            return CMQ_TRY(context_.home.tenants().key_history("-", name)).was_removed;
        };
        if (parse_digits(wish.name)) return is_former(wish.name);
        for (const auto& key : wish.keys)
            if (key.id && CMQ_TRY(if_there(context_.home.tenants().key(key.id))))
                return CMQ_TRY(is_former(wish.name)) ||
                       (wish.name.starts_with(unnamed_namespace_prefix) &&
                        CMQ_TRY(is_former(wish.name.substr(unnamed_namespace_prefix.size()))));
        return false;
    }

    /// Skips a seed's namespace if it lacks room under a quota that only a command can have set.
    void skip_if_over_quota(NamespacePlan& part, const broker::Quotas& given) const {
        if (context_.options.occasion != Occasion::seed || !part.view) return;
        std::ostringstream warnings;  // The check before the run shows them.
        for (const auto& row : broker::quota_rows) {
            if (!row.used || given.*row.limit) continue;
            if (const auto fits = check_quota(*part.view, part.steps, row, warnings); !fits)
                part.steps = {skipped_step("namespace", part.view->name, fits.error().message)};
        }
    }

    Status add(const NamespaceWish& wish) {
        const auto present = find(wish);
        if (!present) return wanted_.wrong(wish.place, present.error());
        auto view = present->value_or(broker::NamespaceView{.name = wish.name});
        CMQ_TRY(check_unique(wish, view.name));
        if (!present->has_value() && CMQ_TRY(was_removed(wish))) {
            plan_.push_back(
                {{}, {skipped_step("namespace", wish.name, "it was renamed or deleted")}});
            return {};
        }
        const auto first =
            CMQ_TRY(present->has_value() ? change(wish, view.name, view.quotas) : creation(wish));
        view.quotas = quotas_after(
            wish, present->has_value() ? view.quotas : defaults_.value_or(view.quotas));
        auto client = CMQ_TRY(connect_to(context_.connection, view.name));
        Steps steps;
        if (wish.resources.has_section)
            steps = CMQ_TRY(plan_resources(context_, client, wish.resources));
        warn_if_emptied(wish, steps);
        if (wish.names_keys) {
            auto keys = CMQ_TRY(plan_keys(context_, client, wish, view.name));
            std::ranges::move(keys, std::back_inserter(steps));
        }
        for (auto& step : steps) step.name = wish.name + '/' + printable(step.name);
        steps.insert(steps.begin(), first);
        plan_.push_back({view.name, std::move(steps), view});
        skip_if_over_quota(plan_.back(), wish.quotas);
        return {};
    }

    /// A section without entries is easily left behind, whereas `queues: {}` is deliberate.
    void warn_if_emptied(const NamespaceWish& wish, const Steps& steps) const {
        if (!wish.resources.is_empty() || wish.resources.lists_queues) return;
        if (std::ranges::count(steps, Step::Action::remove, &Step::action) == 0) return;
        config::warn_at(wanted_.file, wish.place,
                        "the file leaves namespace " + in_quotes(wish.name) +
                            " empty, so --prune deletes all its queues and topics; to keep them, "
                            "remove the empty section",
                        context_.err);
    }

    Status check_unique(const NamespaceWish& wish, const std::string& name) {
        if (!names_.insert(lower(name)).second)
            return wanted_.wrong(wish.place,
                                 "namespace " + in_quotes(name) + " is in the file already");
        for (const auto& key : wish.keys)
            if (key.id && !key_ids_.insert(*key.id).second)
                return wanted_.wrong(key.place,
                                     "id " + in_quotes(*key.id) + " is in the file already");
        return {};
    }

    broker::Quotas quotas_after(const NamespaceWish& wish, const broker::Quotas& before) const {
        const bool resets = context_.options.omitted == Omitted::reset;
        return changed_quotas(resets ? defaults_.value_or(before) : before, wish.quotas);
    }

    /// Only an operator learns that a namespace is missing.
    Result<Step> creation(const NamespaceWish& wish) const {
        CMQ_TRY(wanted_.check_plain_name(wish.place, wish.name));
        const ShardId home{static_cast<std::uint64_t>(wish.shard.value_or(0))};
        if (wish.shard && !shards_.contains(home.value))
            return wanted_.wrong(wish.place,
                                 "the cluster has no shard " + std::to_string(home.value));
        const auto run = [&wish, home](client::Client& client) -> Status {
            CMQ_TRY(client.tenants().create_namespace({wish.name, wish.quotas, home}));
            return {};
        };
        const auto after = quotas_after(wish, defaults_.value_or(broker::Quotas{}));
        return Step{Step::Action::create, "namespace", wish.name,
                    differences(quota_settings({}), quota_settings(after)), run};
    }

    Result<Step> change(const NamespaceWish& wish, const std::string& name,
                        const broker::Quotas& before) const {
        const auto after = quotas_after(wish, before);
        const auto all = differences(quota_settings(before), quota_settings(after));
        Step step{action_for(false, all), "namespace", wish.name, all};
        const auto if_new = changed_quotas(defaults_.value_or(before), wish.quotas);
        for (const auto& one : differences(quota_settings(after), quota_settings(if_new)))
            step.omitted.push_back(one.key);
        if (all.empty()) return step;
        step.run = [name, given = quota_change(before, after)](client::Client& client) -> Status {
            CMQ_TRY(client.tenants().set_namespace({.space = name, .quotas = given}));
            return {};
        };
        step.refusal = context_.refusal(broker::Role::cluster_operator);
        return step;
    }

    Status add_top_level() {
        const auto view = CMQ_TRY(context_.home.tenants().name_space());
        if (names_.contains(lower(view.name)))
            return fail(Code::invalid,
                        wanted_.file +
                            ": the queues, topics and schedules at the top are those of " +
                            in_quotes(view.name) +
                            ", which is in namespaces too; move them into that section");
        auto& own = plan_.emplace_back();
        own.steps = CMQ_TRY(plan_resources(context_, context_.home, wanted_));
        own.view = view;
        skip_if_over_quota(own, {});
        return {};
    }

    const PlanContext& context_;
    const Description& wanted_;
    std::optional<broker::Quotas> defaults_;  // for a new namespace, if the caller is an operator
    std::set<std::uint64_t> shards_{1};
    std::set<std::string> names_, key_ids_;
    Plan plan_;
};

}  // namespace

Result<client::Client> connect_to(client::Options options, const std::string& space) {
    if (!space.empty()) options.signer.space = space;
    return client::Client::open(std::move(options));
}

/// The owner's key has no row.
Result<broker::KeyDefinition> caller_of(client::Client& client, const std::string& id) {
    const auto view = client.tenants().key();
    if (view) return view->key;
    if (view.error().code != Code::not_found) return tl::unexpected(view.error());
    return broker::KeyDefinition{.id = id, .rights = {broker::Role::cluster_operator}};
}

Pairs quota_settings(const broker::Quotas& quotas) {
    Pairs settings;
    for (const auto& row : broker::quota_rows) {
        const auto& most = quotas.*row.limit;
        auto text = most ? std::to_string(*most) : "unlimited";
        if (most && row.limit == &broker::Quotas::stored_bytes)
            text = config::format_size(static_cast<std::uint64_t>(*most));
        settings.emplace_back(key_of(row.option), text);
    }
    settings.emplace_back("quota_scope", broker::name_of(scope_of(quotas)));
    return settings;
}

Result<Plan> make_plan(Context& context, const Description& wanted, const PlanOptions& options) {
    const auto connection = CMQ_TRY(context.client_options());
    auto home = CMQ_TRY(client::Client::open(connection));
    const auto caller = CMQ_TRY(caller_of(home, connection.signer.secret_id));
    const PlanContext shared{options, connection, home, caller, context.err};
    return TenantPlanning(shared, wanted).plan();
}

Status check_quotas(const Plan& plan, std::ostream& err) {
    for (const auto& part : plan)
        for (const auto& row : broker::quota_rows)
            if (part.view && row.used) CMQ_TRY(check_quota(*part.view, part.steps, row, err));
    return {};
}

Status check_can_run(const Plan& plan, const PlanOptions& options, std::ostream& err) {
    for (const auto& part : plan)
        for (const auto& step : part.steps) {
            const auto what = step.kind + ' ' + in_quotes(step.name);
            if (step.run && !step.refusal.empty())
                return fail(Code::forbidden, what + ": " + step.refusal + "; nothing was changed");
            if (step.new_secret.empty()) continue;
            if (options.secrets.empty())
                return fail(Code::invalid, what +
                                               " is new: give it an id and a secret_file, or use "
                                               "cmq apply --save-secrets DIRECTORY");
            CMQ_TRY(check_can_save(options.secrets / step.new_secret));
        }
    return check_quotas(plan, err);
}

}  // namespace cmq::cmd
