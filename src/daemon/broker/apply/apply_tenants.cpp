#include "broker/apply/apply_tenants.h"

#include <algorithm>
#include <chrono>

#include "api/attributes.h"
#include "api/limits.h"
#include "broker/apply/apply_shards.h"
#include "broker/apply/quotas.h"
#include "broker/tenants/key_files.h"

namespace cmq::broker {
namespace {

template <class T = void>
using OrRefusal = tl::expected<T, Refusal>;

Stamp wall_time(const Core& core, Stamp now) { return core.store.time.wall(now); }

// Who may do what.

OrRefusal<Authority> authority_of(const Core& core, std::string_view key, Stamp now) {
    if (core.format < tenant_format) return refuse(Reason::format_too_old);
    auto authority = core.tenants.authority_of(key, wall_time(core, now));
    if (!authority) return refuse(Reason::key_refused);
    return *std::move(authority);
}

OrRefusal<Authority> as_operator(const Core& core, const Context& context) {
    auto who = authority_of(core, context.key, context.now);
    if (who && !who->is_operator()) return refuse(Reason::not_permitted, "it needs an operator");
    return who;
}

OrRefusal<Authority> as_key_manager(const Core& core, const Context& context) {
    auto who = authority_of(core, context.key, context.now);
    if (who && who->rights.role == Role::none)
        return refuse(Reason::not_permitted, "it needs an admin");
    if (who && who->is_temporary && !who->for_console)
        return refuse(Reason::not_permitted, "a temporary key manages no keys");
    return who;
}

OrRefusal<> check_covers(const Authority& who, const Rights& rights) {
    if (who.rights.covers(rights)) return {};
    return refuse(Reason::not_permitted, "that key would have rights that the caller's lacks");
}

/// Only an operator learns whether another namespace exists.
OrRefusal<Namespace> namespace_for(const Core& core, const Authority& who, std::string_view text) {
    const auto space = text.empty() ? std::optional(who.space) : core.tenants.find_namespace(text);
    if (space != who.space && !who.is_operator())
        return refuse(Reason::not_permitted, "another namespace needs an operator");
    if (!space || !core.tenants.find(*space)) return refuse(Reason::namespace_missing, "namespace");
    return *space;
}

/// An admin sees the keys of its namespace; any key sees itself and its temporary keys.
bool may_see(const Authority& who, const KeyDefinition& key, Stamp wall) {
    if (!key.parent.empty() && key.expires.value_or(Stamp{}) <= wall) return false;
    if (key.id == who.id || key.parent == who.id) return true;
    return who.rights.role != Role::none && who.sees(key.space);
}

OrRefusal<KeyRow> key_for(const Core& core, const Authority& who, std::string_view id, Stamp now) {
    const auto* row = core.tenants.find_key(id);
    if (!row || !may_see(who, row->key, wall_time(core, now)))
        return refuse(Reason::key_missing, "keyId");
    return *row;
}

OrRefusal<> check_may_change(const Authority& who, const KeyDefinition& key) {
    if (who.rights.covers(key.rights)) return {};
    return refuse(Reason::not_permitted, "that key has rights that the caller's lacks");
}

/// Returns the key that the caller may disable or delete: as its parent, or as an admin. Before
/// `ledger_format`, an admin may do so to any key of its namespace.
OrRefusal<KeyRow> key_to_revoke(const Core& core, const Context& context, std::string_view id) {
    const auto* known = core.tenants.find_key(id);
    const bool is_parent =
        core.format >= ledger_format && known && known->key.parent == context.key;
    const auto who = CMQ_TRY(is_parent ? authority_of(core, context.key, context.now)
                                       : as_key_manager(core, context));
    auto row = CMQ_TRY(key_for(core, who, id, context.now));
    if (core.format >= ledger_format && !is_parent) CMQ_TRY(check_may_change(who, row.key));
    return row;
}

OrRefusal<KeyRow> key_to_change(const Core& core, const Context& context, std::string_view id) {
    const auto who = CMQ_TRY(as_key_manager(core, context));
    auto row = CMQ_TRY(key_for(core, who, id, context.now));
    CMQ_TRY(check_may_change(who, row.key));
    return row;
}

/// Returns the time until which `key` is an operator of its own; `wall` if it is none.
Stamp operator_until(const KeyDefinition& key, Stamp wall) {
    if (!key.enabled || !key.parent.empty() || key.rights.role != Role::cluster_operator)
        return wall;
    return std::max(wall, key.expires.value_or(Stamp::max()));
}

/// Refuses to end an operator's key sooner, unless another operator outlasts it. `changed` is what
/// would become of the key with its id.
OrRefusal<> check_operator_remains(const Core& core, const KeyDefinition& changed, Stamp now) {
    if (core.format < ledger_format) return {};
    const auto wall = wall_time(core, now), end = operator_until(changed, wall);
    const auto* present = core.tenants.find_key(changed.id);
    if (!present || operator_until(present->key, wall) <= end) return {};
    for (const auto* row : core.tenants.keys())
        if (row != present && operator_until(row->key, wall) > end) return {};
    return refuse(Reason::last_operator);
}

// Checks of values.

OrRefusal<> check_namespace_name(const Core& core, std::string_view name, Namespace own) {
    if (!is_plain_name(name))
        return refuse(Reason::out_of_range,
                      "namespaceName: a letter, then up to 63 letters, digits, - or _");
    if (core.tenants.find_namespace(name).value_or(own) != own)
        return refuse(Reason::namespace_exists, "namespaceName");
    return {};
}

OrRefusal<Quotas> changed_quotas(Quotas quotas, const Quotas& changes) {
    for (const auto& row : quota_rows) {
        const auto& change = changes.*row.limit;
        if (!change) continue;
        if (*change < unlimited) return refuse(Reason::out_of_range, std::string(row.name));
        quotas.*row.limit = *change == unlimited ? std::nullopt : change;
    }
    if (changes.scope) quotas.scope = changes.scope;
    if (changes.suspended.has_value()) quotas.suspended = changes.suspended;
    return without_new_defaults(quotas);
}

OrRefusal<> check_key_id(std::string_view id) {
    const auto is_control = [](unsigned char byte) { return byte < ' ' || byte == 0x7f; };
    if (id.empty() || id.size() > key_id_bytes_max || std::ranges::any_of(id, is_control))
        return refuse(Reason::out_of_range, "keyId: 1 to 128 bytes, no control characters");
    if (id == owner_key_id) return refuse(Reason::out_of_range, "keyId: this id is reserved");
    return {};
}

OrRefusal<> check_key_name(const Core& core, const KeyDefinition& key) {
    if (key.name.empty()) return {};
    if (!is_plain_name(key.name))
        return refuse(Reason::out_of_range,
                      "keyName: a letter, then up to 63 letters, digits, - or _");
    if (!key.parent.empty())
        return refuse(Reason::out_of_range, "keyName: a temporary key has none");
    const auto* other = core.tenants.key_named(key.space, key.name);
    if (other && other->key.id != key.id) return refuse(Reason::key_exists, "keyName");
    return {};
}

OrRefusal<> check_rights(const Rights& rights) {
    if (rights.role > Role::cluster_operator) return refuse(Reason::out_of_range, "role");
    if ((rights.role == Role::none) == rights.grants.empty())
        return refuse(Reason::out_of_range, "role: a key has either a role or grants");
    if (rights.grants.size() > grants_max)
        return refuse(Reason::out_of_range, "allow: at most 100 grants");
    for (const auto& grant : rights.grants)
        if (parse_grant(to_text(grant)) != grant)
            return refuse(Reason::out_of_range, "allow: a verb and a name, which may end in *");
    return {};
}

OrRefusal<> check_description(std::string_view text) {
    if (text.size() <= key_description_bytes_max && is_utf8(text) && !has_control_characters(text))
        return {};
    return refuse(Reason::out_of_range, "description: up to 256 bytes of UTF-8 on one line");
}

OrRefusal<> check_expiry(Stamp expires, Stamp wall) {
    if (expires > wall && expires <= wall + std::chrono::seconds(100 * year)) return {};
    return refuse(Reason::out_of_range, "expireTime: a time in the next 100 years");
}

OrRefusal<> check_room(const Core& core, const KeyDefinition& key) {
    const auto& tenants = core.tenants;
    if (!key.parent.empty()) {
        if (tenants.children_of(key.parent).size() >= temporary_keys_max)
            return refuse(Reason::too_many_keys, "a key may have 100 temporary keys at a time");
        if (tenants.count_temporary_keys(key.space) >= keys_max)
            return refuse(Reason::too_many_keys, "a namespace may have 10000 temporary keys");
        return {};
    }
    const auto count = tenants.count_keys(key.space);
    if (count >= keys_max) return refuse(Reason::too_many_keys, "a namespace may have 10000");
    const auto& quota = tenants.quotas_of(key.space).keys;
    if (quota && static_cast<std::int64_t>(count) >= *quota)
        return refuse(Reason::too_many_keys, "the namespace's quota is " + std::to_string(*quota));
    return {};
}

/// Every key that a namespace may have can have a successor beside it.
OrRefusal<> check_room_for_successor(const Core& core, const KeyDefinition& key) {
    if (core.format < ledger_format) return check_room(core, key);
    const auto pairs = core.tenants.count_keys(key.space) / 2;
    const auto& quota = core.tenants.quotas_of(key.space).keys;
    if (pairs < keys_max && (!quota || static_cast<std::int64_t>(pairs) < *quota)) return {};
    return refuse(Reason::too_many_keys,
                  "rotations may go to twice the namespace's limit; delete its old keys");
}

/// Checks a key that a command adds.
OrRefusal<> check_new_key(const Core& core, const Authority& who, const KeyDefinition& key) {
    CMQ_TRY(check_key_id(key.id));
    if (key.sealed_secret.empty() ||
        key.sealed_secret.size() + key.sealed_token.size() > sealed_key_bytes_max)
        return refuse(Reason::out_of_range, "keySecret");
    CMQ_TRY(check_description(key.description));
    CMQ_TRY(check_rights(key.rights));
    CMQ_TRY(check_covers(who, key.rights));
    if (core.tenants.find_key(key.id)) return refuse(Reason::key_exists, "keyId");
    return {};
}

/// Returns the temporary key that `command` asks for.
OrRefusal<KeyDefinition> temporary_key(const Core& core, const Authority& who,
                                       const CreateKey& command, Stamp wall) {
    const auto* parent = core.tenants.find_key(who.id);
    if (!parent || who.is_temporary)
        return refuse(Reason::not_permitted, "only a permanent key makes temporary keys");
    if (!temporary_key_lifetime.holds(command.lifetime))
        return refuse(Reason::out_of_range, "ttlSeconds: 1 second to 12 hours");
    if (command.key.expires)
        return refuse(Reason::out_of_range, "expireTime: a temporary key has a lifetime instead");
    const auto space = CMQ_TRY(namespace_for(core, who, command.space));
    if (space != who.space)
        return refuse(Reason::out_of_range, "namespace: a temporary key has that of its parent");
    auto key = command.key;
    key.space = space;
    key.parent = who.id;
    key.expires = wall + std::chrono::seconds(command.lifetime);
    if (key.rights == Rights{}) key.rights = who.rights;
    key.allow_sha1 = key.allow_sha1 && parent->key.allow_sha1;
    key.allow_unsigned_at = key.allow_unsigned_at && parent->key.allow_unsigned_at;
    return key;
}

OrRefusal<KeyDefinition> permanent_key(const Core& core, const Authority& who,
                                       const CreateKey& command, Stamp wall) {
    auto key = command.key;
    key.space = CMQ_TRY(namespace_for(core, who, command.space));
    key.parent.clear();
    if (core.format >= successor_format) key.origin = key.id;
    if (key.for_console) return refuse(Reason::out_of_range, "console: only for a temporary key");
    if (key.expires) CMQ_TRY(check_expiry(*key.expires, wall));
    return key;
}

/// Returns the expiry that `expires` of a SetKey gives to the key.
OrRefusal<std::optional<Stamp>> new_expiry(const KeyRow& row, Stamp expires, Stamp wall) {
    const auto latest = row.created + std::chrono::seconds(temporary_key_lifetime.most);
    if (!row.key.parent.empty() && (expires == Stamp{} || expires > latest))
        return refuse(Reason::out_of_range, "expireTime: a temporary key lasts 12 hours at most");
    if (expires == Stamp{}) return std::optional<Stamp>();
    CMQ_TRY(check_expiry(expires, wall));
    return std::optional(expires);
}

/// Ends the guess about an older key that cannot have been rotated.
void fill_origin(const Core& core, KeyDefinition& key) {
    if (core.format >= successor_format && key.parent.empty() && !key.is_rotated())
        key.origin = key.series();
}

void note_former_name(Core& core, Namespace number, const std::string& name) {
    const auto* space = core.tenants.find(number);
    if (core.format >= successor_format && space && !name.empty())
        core.tenants.remember({id_of_name(space->name, name)});
}

// Answers.

NamespaceView with_usage(Core& core, NamespaceView view) {
    view.usage = usage_of(core, view.number);
    if (core.shards.has_several())
        view.shards = owners_of(core.shards.owners(), core.shards.layout(), view.number);
    return view;
}

NamespaceList namespace_list_of(Core& core, Namespace space, LogIndex named_at = {}) {
    const auto* row = core.tenants.find(space);
    if (!row) return {};
    return {1, {with_usage(core, {space, row->name, row->created, row->quotas, {}})}, named_at};
}

NamespaceList defaults_as_list(const Core& core) {
    return {1,
            {NamespaceView{.name = std::string(quota_defaults_name),
                           .quotas = core.tenants.default_quotas()}}};
}

Outcome set_default_quotas(Core& core, const SetNamespace& command) {
    if (core.format < ledger_format) return refuse(Reason::format_too_old);
    if (command.name || command.quotas.suspended.has_value())
        return refuse(Reason::out_of_range, "namespace: the defaults have only quotas");
    const auto quotas = CMQ_TRY(changed_quotas(core.tenants.default_quotas(), command.quotas));
    core.tenants.defaults.edit(0) = quotas;
    return defaults_as_list(core);
}

KeyView key_view_of(const Core& core, const KeyRow& row) {
    const auto* space = core.tenants.find(row.key.space);
    KeyView view{row.key, space ? space->name : "", row.created, row.source != NodeId{}};
    view.key.sealed_secret.clear();
    view.key.sealed_token.clear();
    fill_origin(core, view.key);
    if (row.key.series() != row.key.id)
        for (const auto& [node, file] : core.tenants.files().all())
            view.has_origin_in_file |= file.value.entries.contains(row.key.origin);
    return view;
}

/// Shows a temporary key as it is in force: within its parent's rights, state and expiry.
KeyView effective_view_of(const Core& core, const KeyRow& row) {
    auto view = key_view_of(core, row);
    const auto* parent = core.tenants.find_key(row.key.parent);
    if (!parent) return view;
    auto& key = view.key;
    key.rights = key.rights.within(parent->key.rights);
    key.enabled = key.enabled && parent->key.enabled;
    if (const auto& end = parent->key.expires)
        key.expires = std::min(key.expires.value_or(*end), *end);
    return view;
}

/// Returns what became of the id `text`, or with `space`, of that name.
OrRefusal<KeyView> key_history(const Core& core, const Authority& who, const std::string& text,
                               const std::optional<std::string>& space) {
    if (who.rights.role == Role::none) return refuse(Reason::not_permitted, "it needs an admin");
    const auto& tenants = core.tenants;
    KeyView view{{.id = text}};
    if (space) {
        if (!who.is_operator()) CMQ_TRY(namespace_for(core, who, *space));
        const auto number = parse_digits(*space);
        const bool lost_namespace = tenants.find_deleted(id_of_name(*space)) ||
                                    (number && tenants.is_deleted(Namespace{*number}));
        view.was_removed = tenants.find_deleted(id_of_name(*space, text)) ||
                           (lost_namespace && !text.starts_with(revoked_secret_prefix));
        return view;
    }
    CMQ_TRY(check_key_id(text));
    const auto* deleted = tenants.find_deleted(text);
    if (const auto* row = tenants.find_key(text); row && who.sees(row->key.space)) {
        view = effective_view_of(core, *row);
    } else if (deleted && who.sees(deleted->space)) {
        view.key.origin = deleted->origin;
        view.key.successor = deleted->successor;
    }
    view.was_removed = deleted != nullptr;
    return view;
}

std::optional<std::pair<Namespace, LinkView>> link_view_of(Core& core, std::uint64_t owner) {
    if (const auto* schedule = core.schedules.find(owner)) {
        const auto& view = schedule->view;
        return std::pair(view.space, LinkView{"schedule", view.name, view.queue});
    }
    const auto* queue = core.find(QueueId{owner});
    if (!queue) return std::nullopt;
    const auto space = space_of(queue->space, Kind::queue);
    if (const auto* subscription = core.topics.subscription(queue->id()))
        return std::pair(space, LinkView{"subscription", queue->name, subscription->address});
    if (queue->attributes.dead_letters.empty()) return std::nullopt;
    return std::pair(space,
                     LinkView{"dead-letter queue", queue->name, queue->attributes.dead_letters});
}

/// With the links that the key leaves behind, if it was disabled or deleted, or got an expiry.
KeyChanged key_changed(Core& core, const Context& context, const KeyRow& row,
                       bool got_expiry = false) {
    KeyChanged answer{key_view_of(core, row), core.shards.version_at(context.index)};
    if (row.key.enabled && !got_expiry && core.tenants.find_key(row.key.id)) return answer;
    answer.links = links_made_by(core, row.key.space,
                                 {row.key.id, row.key.rights.role == Role::cluster_operator});
    return answer;
}

/// Counts one more item of a list, and returns whether it belongs to the page that was asked for.
bool is_on_page(std::uint64_t& total, std::uint64_t offset, std::uint64_t limit) {
    const auto place = total++;
    return place >= offset && place - offset < std::min(limit, tenant_page_max);
}

std::string what_remains(const Core& core, Namespace space) {
    if (core.queues_of.contains(space)) return "it has queues";
    if (core.queues_of.contains(space_of(space, Kind::topic))) return "it has topics";
    for (const auto& [id, schedule] : core.schedules.all())
        if (schedule.view.space == space) return "it has schedules";
    return core.tenants.count_keys(space) > 0 ? "it has keys" : "";
}

/// Returns the id of the queue, subscription or schedule whose link `action` made or redirected.
std::optional<std::uint64_t> linked_by(Core& core, Namespace space, const Action& action) {
    const auto id_of = [&core](Namespace where, std::string_view name) {
        const auto* queue = core.find(where, name);
        return queue ? std::optional(queue->id().value) : std::nullopt;
    };
    const auto subscription_of = [&](std::string_view topic, std::string_view name) {
        return id_of(space_of(space, Kind::subscription),
                     std::string(topic).append(".").append(name));
    };
    if (const auto* create = std::get_if<CreateQueue>(&action))
        if (!create->attributes.dead_letters.value_or("").empty())
            return id_of(space, create->queue);
    if (const auto* set = std::get_if<SetQueueAttributes>(&action))
        if (!set->attributes.dead_letters.value_or("").empty()) return id_of(space, set->queue);
    if (const auto* subscribe = std::get_if<Subscribe>(&action))
        return subscription_of(subscribe->topic, subscribe->name);
    if (const auto* set = std::get_if<SetSubscription>(&action)) {
        const auto& named = set->attributes;
        if (set->to || set->tags || set->bindings || set->policy || set->secret || named.headers ||
            named.basic_auth || named.dead_letters || named.redrive_queue)
            return subscription_of(set->topic, set->name);
    }
    if (const auto* add = std::get_if<AddSchedule>(&action))
        if (const auto* schedule = core.schedules.find(space, add->name)) return schedule->view.id;
    return std::nullopt;
}

}  // namespace

Outcome on(Core& core, const Context& context, const CreateNamespace& command) {
    CMQ_TRY(as_operator(core, context));
    CMQ_TRY(check_namespace_name(core, command.name, {}));
    const auto quotas = CMQ_TRY(changed_quotas(core.tenants.default_quotas(), command.quotas));
    if (core.tenants.namespaces().size() >= namespaces_max)
        return refuse(Reason::too_many_namespaces);
    const auto space = core.tenants.unused_namespace();
    const auto home = CMQ_TRY(choose_home(core, space, command.home));
    if (home != first_shard) core.shards.merge({{rest_of(space), home}});
    core.tenants.put(space, NamespaceRow{command.name, wall_time(core, context.now), quotas, true});
    return namespace_list_of(core, space, core.shards.version_at(context.index));
}

Outcome on(Core& core, const Context& context, const SetNamespace& command) {
    const auto who = CMQ_TRY(as_operator(core, context));
    if (command.space == quota_defaults_name) return set_default_quotas(core, command);
    const auto space = CMQ_TRY(namespace_for(core, who, command.space));
    auto row = *core.tenants.find(space);
    if (command.name) {
        CMQ_TRY(check_namespace_name(core, *command.name, space));
        row.name = *command.name;
    }
    row.quotas = CMQ_TRY(changed_quotas(row.quotas, command.quotas));
    follow_suspension(core, space, row.quotas);
    if (const auto& former = core.tenants.find(space)->name;
        core.format >= successor_format && !equal_ignoring_case(former, row.name)) {
        core.tenants.remember({id_of_name(former)});
        if (core.format >= outcome_format) core.tenants.copy_history(former, row.name);
    }
    core.tenants.put(space, std::move(row));
    const bool concerns_nodes = command.name || command.quotas.suspended.has_value();
    return namespace_list_of(core, space,
                             concerns_nodes ? core.shards.version_at(context.index) : LogIndex{});
}

Outcome on(Core& core, const Context& context, const DeleteNamespace& command) {
    const auto who = CMQ_TRY(as_operator(core, context));
    const auto space = CMQ_TRY(namespace_for(core, who, command.space));
    if (space == default_namespace)
        return refuse(Reason::namespace_in_use, "namespace 1 always exists");
    if (auto remains = what_remains(core, space); !remains.empty())
        return refuse(Reason::namespace_in_use, std::move(remains));
    if (!close_namespace(core, space)) core.tenants.put(space, NamespaceRow{});
    return Done{};
}

Outcome on(Core& core, const Context& context, const CreateKey& command) {
    const bool is_temporary = command.lifetime != 0;
    const auto wall = wall_time(core, context.now);
    const auto who = CMQ_TRY(is_temporary ? authority_of(core, context.key, context.now)
                                          : as_key_manager(core, context));
    const auto key = CMQ_TRY(is_temporary ? temporary_key(core, who, command, wall)
                                          : permanent_key(core, who, command, wall));
    core.tenants.remove_expired(wall);
    CMQ_TRY(check_key_name(core, key));
    CMQ_TRY(check_new_key(core, who, key));
    CMQ_TRY(check_room(core, key));
    const KeyRow row{key, wall};
    core.tenants.put(row);
    return key_changed(core, context, row);
}

Outcome on(Core& core, const Context& context, const SetKey& command) {
    const auto who = CMQ_TRY(authority_of(core, context.key, context.now));
    auto row = CMQ_TRY(command.only_disables() ? key_to_revoke(core, context, command.id)
                                               : key_to_change(core, context, command.id));
    auto& key = row.key;
    const auto before = key;
    fill_origin(core, key);
    if (command.description) CMQ_TRY(check_description(*command.description));
    if (command.rights) {
        CMQ_TRY(check_rights(*command.rights));
        CMQ_TRY(check_covers(who, *command.rights));
        const auto* parent = core.tenants.find_key(key.parent);
        if (parent && !parent->key.rights.covers(*command.rights))
            return refuse(Reason::not_permitted, "a temporary key has only its parent's rights");
    }
    if (command.expires)
        key.expires = CMQ_TRY(new_expiry(row, *command.expires, wall_time(core, context.now)));
    key.name = command.name.value_or(key.name);
    if (command.name) CMQ_TRY(check_key_name(core, key));
    key.description = command.description.value_or(key.description);
    key.rights = command.rights.value_or(key.rights);
    key.enabled = command.enabled.value_or(key.enabled);
    if (!command.force) CMQ_TRY(check_operator_remains(core, key, context.now));
    row.source = {};
    if (!equal_ignoring_case(before.name, key.name)) note_former_name(core, key.space, before.name);
    core.tenants.put(row);
    return key_changed(core, context, row, command.expires && key.expires);
}

Outcome on(Core& core, const Context& context, const RotateKey& command) {
    const auto who = CMQ_TRY(as_key_manager(core, context));
    auto old = CMQ_TRY(key_for(core, who, command.id, context.now));
    if (!old.key.parent.empty())
        return refuse(Reason::out_of_range, "keyId: a temporary key cannot be rotated");
    if (!rotation_grace.holds(command.grace))
        return refuse(Reason::out_of_range, "graceSeconds: up to 365 days");
    const auto wall = wall_time(core, context.now);
    if (core.format >= successor_format) {
        if (core.tenants.find_deleted(command.new_id))
            return refuse(Reason::key_exists, "newKeyId");
        old.key.origin = old.key.series();
        old.key.successor = command.new_id;
    }
    const KeyRow row{{.id = command.new_id,
                      .space = old.key.space,
                      .sealed_secret = command.sealed_secret,
                      .description = old.key.description,
                      .rights = old.key.rights,
                      .allow_sha1 = old.key.allow_sha1,
                      .allow_unsigned_at = old.key.allow_unsigned_at,
                      .name = old.key.name,
                      .origin = old.key.origin},
                     wall};
    CMQ_TRY(check_new_key(core, who, row.key));
    CMQ_TRY(check_room_for_successor(core, row.key));
    const Stamp end = wall + std::chrono::seconds(command.grace);
    old.key.expires = std::min(old.key.expires.value_or(end), end);
    old.key.name.clear();
    old.source = {};
    note_former_name(core, row.key.space, command.digest);
    core.tenants.put(std::move(old));
    core.tenants.put(row);
    return key_changed(core, context, row);
}

Outcome on(Core& core, const Context& context, const DeleteKey& command) {
    const auto row = CMQ_TRY(key_to_revoke(core, context, command.id));
    if (!command.force) CMQ_TRY(check_operator_remains(core, {.id = command.id}, context.now));
    core.tenants.remove_key(command.id);
    note_former_name(core, row.key.space, row.key.name);
    if (!row.key.parent.empty() || command.digest.empty()) return key_changed(core, context, row);
    // Tells `cmq apply` that the digest is known. It comes first, so that it is forgotten first.
    if (core.format >= outcome_format)
        note_former_name(core, row.key.space,
                         std::string(revoked_secret_prefix) + "id:" + row.key.id);
    note_former_name(core, row.key.space, command.digest);
    return key_changed(core, context, row);
}

Outcome on(Core& core, const Context& context, const DeclareKeys& command) {
    if (core.format < tenant_format) return refuse(Reason::format_too_old);
    if (core.directory.is_founded() ? !core.directory.holds(command.node)
                                    : command.node == NodeId{})
        return refuse(Reason::node_missing, "node");
    for (const auto& key : command.keys) {
        CMQ_TRY(check_key_id(key.id));
        if (key.space == Namespace{} || key.space > namespace_max)
            return refuse(Reason::out_of_range, "namespace");
        if (key.sealed_secret.empty() || key.fingerprint.empty())
            return refuse(Reason::out_of_range, "keySecret");
    }
    declare_keys(core.tenants, command, core.directory.nodes(), wall_time(core, context.now),
                 core.format);
    core.tenants.finish(core.shards.version_at(context.index));
    auto ignored = ignored_entries(core.tenants, command.node);
    for (auto& sentence : ignored_omissions(core.tenants)) ignored.push_back(std::move(sentence));
    return KeysDeclared{core.tenants.as_of(), std::move(ignored)};
}

Outcome list_namespaces(Core& core, std::string_view key, Stamp now,
                        const ListNamespaces& question) {
    const auto who = CMQ_TRY(authority_of(core, key, now));
    if (question.space == quota_defaults_name && who.is_operator()) return defaults_as_list(core);
    if (question.space) {
        const auto space = CMQ_TRY(namespace_for(core, who, *question.space));
        return namespace_list_of(core, space);
    }
    NamespaceList list;
    for (const auto& view : core.tenants.namespaces())
        if (who.sees(view.number) && is_on_page(list.total, question.offset, question.limit))
            list.namespaces.push_back(with_usage(core, view));
    return list;
}

Outcome list_keys(Core& core, std::string_view key, Stamp now, const ListKeys& question) {
    const auto who = CMQ_TRY(authority_of(core, key, now));
    if (question.id && question.limit == 0) {
        auto view = CMQ_TRY(key_history(core, who, *question.id, question.space));
        return KeyList{1, {std::move(view)}};
    }
    if (question.id) {
        auto id = question.id->empty() ? key : std::string_view(*question.id);
        if (question.space) {
            const auto space = CMQ_TRY(namespace_for(core, who, *question.space));
            const auto* named = core.tenants.key_named(space, id);
            id = named ? std::string_view(named->key.id) : std::string_view();
        }
        const auto row = CMQ_TRY(key_for(core, who, id, now));
        return KeyList{1, {effective_view_of(core, row)}};
    }
    Namespace only;
    if (question.space) only = CMQ_TRY(namespace_for(core, who, *question.space));
    KeyList list;
    const auto wall = wall_time(core, now);
    for (const auto* row : core.tenants.keys())
        if ((!question.space || row->key.space == only) && may_see(who, row->key, wall) &&
            is_on_page(list.total, question.offset, question.limit))
            list.keys.push_back(effective_view_of(core, *row));
    if (who.is_operator() && question.offset == 0) list.warnings = key_file_warnings(core);
    return list;
}

std::vector<std::string> key_file_warnings(Core& core) {
    auto warnings = ignored_omissions(core.tenants);
    for (const auto& [node, file] : core.tenants.files().all())
        for (auto& sentence : ignored_entries(core.tenants, NodeId{node}))
            if (warnings.size() < tenant_page_max) warnings.push_back(std::move(sentence));
    return warnings;
}

std::vector<LinkView> links_made_by(Core& core, Namespace space, const ListKeyLinks& maker) {
    std::vector<LinkView> links;
    for (const auto owner : core.tenants.links_of(maker.key)) {
        if (links.size() == listed_links_max) break;
        auto found = link_view_of(core, owner);
        if (!found) continue;
        auto& [where, link] = *found;
        if (const auto* other = where == space ? nullptr : core.tenants.find(where))
            link.from = other->name + '/' + link.from;
        if (where == space || maker.is_operator) links.push_back(std::move(link));
    }
    return links;
}

void begin_tenants(Core& core) {
    const auto wall = wall_time(core, core.clock);
    core.tenants.mention(default_namespace, wall);
    for (const auto& [space, queues] : core.queues_of)
        core.tenants.mention(space_of(space, Kind::queue), wall);
    for (const auto& [id, schedule] : core.schedules.all())
        core.tenants.mention(schedule.view.space, wall);
    for (const auto& entry : core.directory.nodes()) core.tenants.put(entry.node, KeyFile{});
}

/// A temporary key is soon gone, so its parent answers for its links.
void record_link(Core& core, const Context& context, const Action& action) {
    if (context.key.empty() || core.format < tenant_format) return;
    const auto owner = linked_by(core, context.space, action);
    if (!owner) return;
    const auto* row = core.tenants.find_key(context.key);
    const bool is_temporary = row && !row->key.parent.empty();
    core.tenants.links.edit(*owner) =
        is_temporary ? std::string_view(row->key.parent) : context.key;
}

}  // namespace cmq::broker
