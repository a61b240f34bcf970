// `cmq key ...` manages keys, and what they may do.
#include <algorithm>
#include <filesystem>
#include <set>

#include "base/text.h"
#include "base/text_input.h"
#include "cli/input.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/discovery.h"
#include "cmd/admin/key_names.h"
#include "cmd/admin/remaining_access.h"
#include "cmd/admin/tenants.h"
#include "cmd/commands.h"
#include "cmd/messages/misreading.h"
#include "cmd/plan/plan.h"
#include "config/files.h"
#include "config/invitation.h"
#include "config/lookalikes.h"
#include "config/times.h"

namespace cmq::cmd {
namespace {

std::vector<std::string> node_ids_of(const std::vector<std::uint64_t>& nodes) {
    std::vector<std::string> ids;
    for (const auto node : nodes) ids.push_back(std::to_string(node));
    return ids;
}

void warn_of_lacking(Context& context, const std::vector<std::uint64_t>& nodes) {
    if (nodes.empty()) return;
    context.err << "cmq: warning: these nodes have not confirmed the change, and get it when they "
                   "catch up: "
                << joined(node_ids_of(nodes), ", ") << "; see: cmq cluster status\n";
}

Argument& namespace_option(Arguments& arguments, std::optional<std::string>& space,
                           std::string help) {
    return arguments.option("--namespace", space, std::move(help))
        .placeholder("NAMESPACE")
        .offers(Offer::name_space);
}

/// `now` is the broker's time, in whole seconds.
std::string state_of_key(const broker::KeyDefinition& key, Stamp now) {
    if (!key.enabled) return "disabled";
    return key.expires && *key.expires < now + std::chrono::seconds{1} ? "expired" : "enabled";
}

Record key_record(const broker::KeyView& view, Stamp now) {
    const auto& key = view.key;
    std::vector<std::string> grants;
    for (const auto& grant : key.rights.grants) grants.push_back(broker::to_text(grant));
    return {{{{"secret_id", "id", 0, false, true}, key.id},
             {{"namespace", "namespace"}, view.namespace_name},
             {{"description", "description"}, or_none(key.description)},
             {{"state", "state"}, state_of_key(key, now)},
             {{"role", "role"}, or_none(std::string(broker::name_of(key.rights.role)))},
             {{"allow", "allow"}, grants},
             {{"expires", "expires", 0, true}, or_none(key.expires)},
             {{"last_used", "last used"}, or_none(view.last_used)},
             {{"created", "created", 0, true}, view.created},
             {{"parent", "parent", 0, true}, or_none(key.parent)},
             {{"console", "console", 0, true}, key.for_console},
             {{"from_file", "from file", 0, true}, view.is_from_file},
             {{"name", "name"}, or_none(key.name)}}};
}

std::vector<std::string> links_of_key(const broker::KeyChanged& changed) {
    std::vector<std::string> links;
    for (const auto& link : changed.links)
        links.push_back(link.kind + ' ' + link.from + (link.to.empty() ? "" : " to " + link.to));
    return links;
}

Record changed_key_record(const broker::KeyChanged& changed, Stamp now) {
    auto record = key_record(changed.view, now);
    record.fields.emplace_back(Column{"secret_key", "secret key"}, or_none(changed.secret));
    record.fields.emplace_back(Column{"links", "links"}, links_of_key(changed));
    record.fields.emplace_back(Column{"lacking", "lacking"}, node_ids_of(changed.lacking));
    std::vector<std::string> unlisted;
    for (const auto shard : changed.unlisted_shards)
        unlisted.push_back(std::to_string(shard.value));
    record.fields.emplace_back(Column{"unlisted_shards", ""}, std::move(unlisted));
    return record;
}

/// Prints the outcome of a key command. `sentence` is the plain form.
void print_changed_key(Context& context, const Form& form, const client::Client& client,
                       const std::string& sentence, const broker::KeyChanged& changed) {
    auto record = changed_key_record(changed, client.broker_time());
    if (sentence.starts_with(config::invitation_prefix))
        record.fields.emplace_back(Column{"invite", ""}, sentence);
    print(context.out, sentence, record, form);
    warn_of_lacking(context, changed.lacking);
}

void describe_key_change(Arguments& arguments) {
    arguments.output({Format::plain, Format::json}, keys_of(changed_key_record({}, {})));
    arguments.connects();
}

constexpr auto namespace_of_chosen_key =
    "namespace of the key; needed to find a key by name outside your own namespace";

/// The key that a command is about.
struct ChosenKey {
    std::string word;  // its id or name
    std::optional<std::string> space;

    void describe(Arguments& arguments) {
        arguments.required("id", word, "secret id or name of the key; see cmq key list")
            .offers(Offer::key);
        namespace_option(arguments, space, namespace_of_chosen_key);
    }

    /// Returns `action(id)`. An error says what was attempted.
    template <class Action>
    auto attempt(const Context& context, client::Client& client, const std::string& verb,
                 Action action) const -> decltype(action(word)) {
        const auto what = verb + " the key " + in_quotes(word);
        const auto id =
            CMQ_TRY(attempted(what, resolve_key_id(context, client.tenants(), word, space)));
        auto done = attempted(what, action(id));
        if (!done && done.error().code == Code::not_found && !space && !id.starts_with("AKID"))
            done.error().message += "; a name in another namespace needs --namespace";
        return done;
    }

    Result<broker::KeyView> view(const Context& context, client::Client& client) const {
        return attempt(context, client, "show",
                       [&](const std::string& id) { return client.tenants().key(id); });
    }
};

/// The options that say what a key may do, and until when.
struct KeyTerms {
    std::optional<std::string> role, expires;
    std::vector<std::string> grants;

    void describe(Arguments& arguments) {
        arguments
            .option("--allow", grants,
                    "grant a verb (inspect, peek, send, receive or manage) on the queues and "
                    "topics with "
                    "this name, which may end in *; repeatable")
            .placeholder("VERB:NAME");
        arguments
            .option("--role", role,
                    "give a role instead of grants: an admin controls its namespace, and an "
                    "operator controls the whole cluster")
            .one_of({"admin", "operator"});
        arguments
            .option("--expires", expires,
                    "when the key stops working: a local time ('2030-01-31 12:00'), an RFC 3339 "
                    "time, a duration from now, or never")
            .placeholder("WHEN");
    }

    /// Nothing: neither option was given.
    Result<std::optional<broker::Rights>> rights() const {
        if (!role && grants.empty()) return std::nullopt;
        if (role && !grants.empty())
            return fail(Code::invalid, "give either --role or --allow, not both");
        broker::Rights given{broker::parse_role(role.value_or("")).value_or(broker::Role::none)};
        for (const auto& text : grants) {
            auto grant = broker::parse_grant(text);
            if (!grant)
                return fail(Code::invalid, "--allow: " + in_quotes(text) + " is not " +
                                               std::string(broker::grant_syntax));
            given.grants.push_back(*std::move(grant));
        }
        return given;
    }

    /// Returns Stamp{} for "never", and nothing if the option was not given.
    Result<std::optional<Stamp>> expiry(Stamp now, std::ostream& err) const {
        if (!expires) return std::nullopt;
        if (*expires == "never") return Stamp{};
        const auto duration = config::parse_seconds(*expires);
        const auto time = duration ? Result<Stamp>(now + *duration)
                                   : config::parse_time("--expires", *expires, err,
                                                        ", a duration such as 90d, or never");
        if (!time) return tl::unexpected(time.error());
        if (*time <= now)
            return fail(Code::invalid, "--expires: " + *expires +
                                           " is not in the future; to stop a key now: cmq key "
                                           "disable");
        return *time;
    }

    Status add_to(client::NewKey& key, Stamp now, std::ostream& err) const {
        auto given = CMQ_TRY(rights());
        if (!given && !key.lifetime)
            return fail(Code::invalid,
                        "say what the key may do: --allow VERB:NAME, such as --allow send:orders, "
                        "or --role admin");
        if (given) key.rights = *std::move(given);
        key.expires = CMQ_TRY(expiry(now, err));
        return {};
    }
};

/// Asks our endpoints, and then the nodes that we have heard of, which nodes the cluster has now.
/// Fills `silent` with those that it could not reach.
Result<std::vector<std::string>> present_endpoints(const Context& context,
                                                   const std::vector<std::string>& ours,
                                                   std::set<std::string>& silent) {
    const auto options = CMQ_TRY(context.unsigned_options());
    const auto limit = CMQ_TRY(context.timeout()).value_or(std::chrono::hours{1}) / 4;
    const auto discovery = context.discovery();
    const auto known = discovery ? discovery->known() : client::AdvertisedNodes{};
    auto urls = ours;
    urls.insert(urls.end(), known.endpoints.begin(), known.endpoints.end());
    std::vector<std::string> present;
    for (const auto& url : urls) {
        const bool is_ours = std::ranges::count(ours, url) > 0;
        const bool is_in_doubt = discovery && is_ours && std::ranges::count(present, url) == 0;
        if (silent.contains(url) || (!present.empty() && !is_in_doubt)) continue;
        const auto endpoint = CMQ_TRY(client::parse_endpoint(url));
        auto connection = CMQ_TRY(client::Connection::open(endpoint, {.ca_file = options.ca_file}));
        const auto nodes =
            client::advertised_nodes(connection, std::min(limit, options.connect_time));
        if (!nodes && nodes.error().code != Code::not_found) silent.insert(url);
        if (nodes && present.empty() && (is_ours || nodes->cluster == known.cluster))
            present = nodes->endpoints;
    }
    if (!present.empty()) return present;
    silent.clear();  // The nodes are too old to list each other, so none is known to be gone.
    return known.endpoints;
}

/// Returns an invitation that lacks only its key. It has our endpoints, then those that the nodes
/// advertise. Loopback addresses are left out if there are others, and so are former nodes that a
/// context still names.
Result<config::Invitation> draft_invitation(const Context& context) {
    const auto options = CMQ_TRY(context.unsigned_options());
    config::Invitation invitation;
    if (!options.ca_file.empty())
        invitation.authority = CMQ_TRY(config::authority_for_invitation(options.ca_file));
    std::vector<std::string> urls;
    for (const auto& endpoint : CMQ_TRY(client::parse_endpoints(options.endpoints)))
        urls.push_back(endpoint.path == client::Endpoint{}.path ? endpoint.url()
                                                                : endpoint.full_url());
    std::set<std::string> silent;
    const auto advertised = CMQ_TRY(present_endpoints(context, urls, silent));
    for (const auto& url : silent)
        if (context.discovery() && std::ranges::count(advertised, url) == 0 &&
            std::erase(urls, url) > 0)
            context.err << "cmq: the invitation leaves out " << printable(url)
                        << ", which does not answer, and which no node advertises\n";
    for (const auto& url : advertised)
        if (std::ranges::count(urls, url) == 0) urls.push_back(url);
    if (std::ranges::all_of(urls, is_on_this_machine))
        context.err << "cmq: warning: the invitation has only loopback addresses; for another "
                       "machine, give an --endpoint that it can reach\n";
    else
        std::erase_if(urls, is_on_this_machine);
    for (const auto& url : urls) invitation.endpoints += url + ',';
    invitation.endpoints.pop_back();
    return invitation;
}

/// Hands a new secret to the user: on standard output, or in a file.
class SecretDelivery {
public:
    void describe(Arguments& arguments) {
        arguments
            .option("--save-secret", file_,
                    "write the secret key to this new file (mode 0600) instead of printing it")
            .offers(Offer::file);
        arguments.flag("--invite", invites_,
                       "print an invitation: one secret line with the endpoints, the CA and the "
                       "key, for cmq context add --invite or CMQ_INVITE");
    }

    /// Runs `make`, which creates the key. The file is created first, so that no secret is lost to
    /// a path that cannot be written.
    template <class Make>
    Status run(Context& context, const client::Client& client, Make make) const {
        const auto form = CMQ_TRY(context.form());
        CMQ_TRY(reserve());
        config::Invitation invitation;
        if (invites_) invitation = CMQ_TRY(draft_invitation(context));
        Result<broker::KeyChanged> changed = make();
        if (!changed) {
            std::error_code ignored;  // an empty file does no harm
            if (!file_.empty()) std::filesystem::remove(file_, ignored);
            return tl::unexpected(changed.error());
        }
        if (invites_) {
            invitation.secret_id = changed->view.key.id;
            invitation.secret_key = changed->secret;
            print_changed_key(context, form, client, config::encode_invitation(invitation),
                              *changed);
            if (context.reader_of_out() == Reader::terminal)
                context.err << "cmq: this line is a secret; on the other machine, paste it into: "
                               "cmq context add NAME --invite\n";
            return {};
        }
        const auto variable = CMQ_TRY(deliver(*changed));
        const auto id = "CMQ_SECRET_ID=" + shell_word(changed->view.key.id);
        print_changed_key(context, form, client, id + '\n' + variable, *changed);
        if (file_.empty() && context.reader_of_out() == Reader::terminal)
            context.err << "cmq: save the secret key now; it cannot be shown again\n";
        return {};
    }

    /// Prints a key that an earlier run has created.
    Status repeat(Context& context, const client::Client& client,
                  const broker::KeyView& view) const {
        const auto form = CMQ_TRY(context.form());
        const auto notice = "key " + in_quotes(view.key.name) +
                            " exists already, and its secret cannot be shown again";
        if (invites_)
            return fail(Code::exists, notice + "; for a new one: cmq key rotate " +
                                          shell_word(view.key.id) + " --invite");
        auto variables = "CMQ_SECRET_ID=" + shell_word(view.key.id);
        if (file_.empty()) {
            context.err << "cmq: " << notice << '\n';
        } else if (config::read_secret(file_)) {
            variables += "\nCMQ_SECRET_KEY_FILE=" + shell_word(file_.string());
        } else {
            return fail(Code::exists,
                        notice + "; for a new one: cmq key rotate " + shell_word(view.key.id));
        }
        print_changed_key(context, form, client, variables, {view});
        return {};
    }

private:
    Status reserve() const {
        if (file_.empty()) return {};
        if (invites_) return fail(Code::invalid, "give either --invite or --save-secret, not both");
        std::error_code ignored;  // writing reports what is wrong with the path
        if (std::filesystem::exists(std::filesystem::symlink_status(file_, ignored)))
            return fail(Code::exists, "--save-secret: " + file_.string() +
                                          " exists already; nothing was changed");
        return config::write_private(file_, "");
    }

    /// Returns the assignment by which commands find the secret.
    Result<std::string> deliver(broker::KeyChanged& changed) const {
        if (file_.empty()) return "CMQ_SECRET_KEY=" + shell_word(changed.secret);
        const auto attempt = "save the secret of the new key " + changed.view.key.id;
        CMQ_TRY(attempted<void>(attempt, config::write_private(file_, changed.secret + '\n')));
        changed.secret.clear();
        return "CMQ_SECRET_KEY_FILE=" + shell_word(file_.string());
    }

    std::filesystem::path file_;
    bool invites_ = false;
};

constexpr auto namespace_of_new_key = "namespace of the key; by default that of your own key";

struct KeyCreate final : Command {
    KeyCreate() : Command("key create", "Create a key, and show its secret once") {}
    client::NewKey key;
    KeyTerms terms;
    SecretDelivery delivery;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Prints the id and the secret as variables for the other commands. The key works on "
            "every reachable node when the command returns. You need an admin's or operator's key, "
            "and cannot give the new key more rights than your own key has.");
        arguments.about(
            "With --ttl, any permanent key can create a temporary one, by default with all its "
            "rights. A temporary key loses any right that its parent key loses, and stops working "
            "when the parent does. A temporary key cannot manage keys, or create join tokens, "
            "backups, subscriptions, dead-letter links or schedules.");
        arguments.optional("description", key.description, "what the key is for");
        arguments
            .option("--name", key.name,
                    "unique name in the namespace; if that key exists with the same settings, "
                    "nothing changes")
            .placeholder("NAME")
            .never_empty();
        namespace_option(arguments, key.space, namespace_of_new_key);
        terms.describe(arguments);
        arguments.option("--ttl", key.lifetime, "create a temporary key that lasts this long",
                         seconds_within(broker::temporary_key_lifetime));
        arguments
            .flag("--console", key.for_console,
                  "for a person's session: let the temporary key also revoke keys and create "
                  "links, such as subscriptions")
            .goes_with("--ttl");
        delivery.describe(arguments);
        describe_key_change(arguments);
        arguments.example(
            "cmq key create billing --allow send:invoices --allow 'receive:billing-*'",
            "create a key for an application");
        arguments.example("cmq key create --ttl 1h --allow 'inspect:*'",
                          "create a read-only key for an hour");
    }

    Status run(Context& context) override {
        if (key.lifetime && terms.expires)
            return fail(Code::invalid, "give either --ttl or --expires, not both");
        if (key.lifetime && !key.name.empty())
            return fail(Code::invalid, "give either --ttl or --name, not both");
        CMQ_TRY(check_time_is_quoted(context, "--expires", "description", key.description));
        if (!key.space && !key.lifetime) key.space = context.worker_namespace();
        auto client = CMQ_TRY(context.connect());
        CMQ_TRY(terms.add_to(key, client.broker_time(), context.err));
        if (!key.name.empty())
            if (const auto present = CMQ_TRY(client.tenants().key_named(key.name, key.space))) {
                CMQ_TRY(check_same_key(present->key, client.broker_time()));
                return delivery.repeat(context, client, *present);
            }
        return delivery.run(context, client, [&] {
            return attempted("create the key", client.tenants().create_key(key));
        });
    }

private:
    /// A duration in --expires ends later with each run, so any expiry until then matches it.
    Status check_same_key(const broker::KeyDefinition& present, Stamp now) const {
        const auto what = "key " + in_quotes(key.name), id = shell_word(present.id);
        if (const auto state = state_of_key(present, now); state != "enabled")
            return fail(Code::exists, what + " exists already, and is " + state +
                                          ". Replace it: cmq key rotate " + id);
        auto wanted = present;
        wanted.rights = key.rights;
        if (!key.description.empty()) wanted.description = key.description;
        const auto latest = key.expires.value_or(Stamp{}) + std::chrono::minutes{1};
        const bool is_in_time = config::parse_seconds(terms.expires.value_or("")) &&
                                present.expires && *present.expires <= latest;
        if (key.expires && !is_in_time) wanted.expires = key.expires;
        if (wanted.expires == Stamp{}) wanted.expires.reset();
        return check_same(what, settings_of(present), settings_of(wanted),
                          "Change it: cmq key set " + id);
    }
};

struct KeyImport final : Command {
    KeyImport() : Command("key import", "Add a key whose id and secret exist already") {}
    std::string id, source;
    client::NewKey key;
    KeyTerms terms;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Lets clients keep the key that they use elsewhere. The secret is sent to the broker, "
            "so use an endpoint with TLS. A secret that is short or repetitive causes a warning.");
        arguments.required("id", id, "secret id of the key");
        arguments.option("--from", source, "file with the secret key; - reads standard input")
            .placeholder("PATH")
            .offers(Offer::file)
            .is_required = true;
        arguments.option("--description", key.description, "what the key is for");
        namespace_option(arguments, key.space, namespace_of_new_key);
        terms.describe(arguments);
        describe_key_change(arguments);
        arguments.example("cmq key import AKIDbilling --from billing.key --allow send:invoices",
                          "let an application's present key send to invoices");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        CMQ_TRY(terms.add_to(key, client.broker_time(), context.err));
        if (!key.space) key.space = context.worker_namespace();
        const auto secret = CMQ_TRY(secret_from(context));
        const auto changed = CMQ_TRY(attempted("import the key " + in_quotes(id),
                                               client.tenants().import_key(key, id, secret)));
        print_changed_key(context, form, client, "imported " + id, changed);
        config::warn_of_key_secret(id, secret, source == "-" ? "stdin" : source, context.err);
        return {};
    }

private:
    Result<std::string> secret_from(const Context& context) const {
        if (source != "-") return config::read_secret(source);
        const auto text = CMQ_TRY(read_all(context.in, config::file_bytes_max));
        return std::string(bare_value(text));
    }
};

struct KeyRotate final : Command {
    KeyRotate() : Command("key rotate", "Replace a key with a new one that has the same rights") {}
    ChosenKey key;
    std::chrono::seconds grace{broker::rotation_grace.usual};
    SecretDelivery delivery;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Prints the new key as cmq key create does. Both keys work during the grace period; "
            "cmq key list shows when the old one was last used.");
        key.describe(arguments);
        arguments.option("--grace", grace, "how long the old key still works",
                         seconds_within(broker::rotation_grace));
        delivery.describe(arguments);
        describe_key_change(arguments);
        arguments.example("cmq key rotate AKIDbilling --grace 1h --save-secret billing.key",
                          "create a new key, and let the old one expire in an hour");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        const auto connection = CMQ_TRY(context.client_options());
        broker::KeyView successor;
        const auto rotation = [&](const std::string& id) {
            auto rotated = client.tenants().rotate_key(id, grace);
            if (rotated) successor = rotated->view;
            return rotated;
        };
        auto done = delivery.run(context, client,
                                 [&] { return key.attempt(context, client, "rotate", rotation); });
        report_backups_of_rotated_key(connection, successor, context.err);
        return done;
    }
};

/// Runs `change`. If that would leave no operator, asks the user, and runs it again with force.
template <class Change>
Result<broker::KeyChanged> confirming_last_operator(Context& context, bool is_sure, Change change) {
    auto changed = change(false);
    if (changed || !client::is_last_operator(changed.error())) return changed;
    if (!is_sure)
        CMQ_TRY(
            context.confirm("it is the last operator key, and only the cluster secrets could "
                            "replace it. Continue?"));
    changed = change(true);
    if (changed)
        context.err << "cmq: warning: this was the last operator key; to get another, see: cmq key "
                       "owner --help\n";
    return changed;
}

Result<broker::KeyChanged> change_key(Context& context, client::Client& client,
                                      broker::SetKey command, bool is_sure) {
    return confirming_last_operator(context, is_sure, [&](bool force) {
        command.force = force;
        return client.tenants().set_key(command);
    });
}

constexpr auto yes_for_last_operator =
    "do not ask for confirmation if no operator key would be left";

struct KeySet final : Command {
    KeySet() : Command("key set", "Change a key's rights, expiry or description") {}
    ChosenKey key;
    broker::SetKey command;
    KeyTerms terms;
    bool is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about("--allow and --role replace all the rights that the key had.");
        key.describe(arguments);
        arguments.option("--name", command.name, "unique name in the namespace; '' removes it")
            .placeholder("NAME");
        arguments.option("--description", command.description, "what the key is for");
        terms.describe(arguments);
        arguments.flag("--yes", is_sure, yes_for_last_operator);
        describe_key_change(arguments);
        arguments.example("cmq key set AKIDbilling --allow send:invoices --expires 90d",
                          "narrow the key to one queue, and let it expire in 90 days");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        command.rights = CMQ_TRY(terms.rights());
        command.expires = CMQ_TRY(terms.expiry(client.broker_time(), context.err));
        if (!command.name && !command.description && !command.rights && !command.expires)
            return fail(Code::invalid, "nothing to change. See: cmq key set --help");
        const auto change = [&](const std::string& id) {
            command.id = id;
            return change_key(context, client, command, is_sure);
        };
        const auto changed = CMQ_TRY(key.attempt(context, client, "change", change));
        print_changed_key(context, form, client, "changed " + key.word, changed);
        if (command.rights || command.expires.value_or(Stamp{}) != Stamp{})
            report_remaining_access(CMQ_TRY(context.client_options()), changed, context.err);
        return {};
    }
};

/// `verb` is enable or disable.
Status switch_key(Context& context, const ChosenKey& key, const std::string& verb,
                  bool is_sure = false) {
    const auto form = CMQ_TRY(context.form());
    auto client = CMQ_TRY(context.connect());
    const auto connection = CMQ_TRY(context.client_options());
    const bool enables = verb == "enable";
    std::optional<RemainingAccess> own;
    const auto change = [&](const std::string& id) {
        if (!enables) own = access_after_own_revocation(connection, id);
        return change_key(context, client, {.id = id, .enabled = enables}, is_sure);
    };
    const auto changed = CMQ_TRY(key.attempt(context, client, verb, change));
    print_changed_key(context, form, client, verb + "d " + key.word, changed);
    if (!enables) report_remaining_access(connection, changed, context.err, std::move(own));
    return {};
}

struct KeyDisable final : Command {
    KeyDisable() : Command("key disable", "Refuse all requests with a key") {}
    ChosenKey key;
    bool is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "When the command returns, every reachable node refuses the key and its temporary "
            "keys, and ends their long polls and TCP connections. The other keys of its rotations, "
            "and the keys, subscriptions, dead-letter links and schedules that it created, keep "
            "working. The command lists them, each with the command that ends it.");
        key.describe(arguments);
        arguments.flag("--yes", is_sure, yes_for_last_operator);
        describe_key_change(arguments);
        arguments.example("cmq key disable AKIDbilling",
                          "revoke the key; cmq key enable undoes it");
    }

    Status run(Context& context) override { return switch_key(context, key, "disable", is_sure); }
};

struct KeyEnable final : Command {
    KeyEnable() : Command("key enable", "Accept a disabled key again") {}
    ChosenKey key;

    void describe(Arguments& arguments) override {
        key.describe(arguments);
        describe_key_change(arguments);
        arguments.example("cmq key enable AKIDbilling", "undo cmq key disable");
    }

    Status run(Context& context) override { return switch_key(context, key, "enable"); }
};

struct KeyDelete final : Command {
    KeyDelete() : Command("key delete", "Delete a key and its temporary keys") {}
    ChosenKey key;
    bool is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "The command lists the access that remains, as cmq key disable does. A keys file "
            "cannot bring the key back.");
        key.describe(arguments);
        arguments.flag("--yes", is_sure,
                       "do not ask for confirmation; required without a terminal");
        describe_key_change(arguments);
        arguments.example("cmq key delete AKIDbilling --yes",
                          "delete the key without asking for confirmation");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (!is_sure) {
            const auto view = key.view(context, client);  // An error recurs below.
            const auto where = view ? " of namespace " + in_quotes(view->namespace_name) : "";
            CMQ_TRY(context.confirm("Delete key " + in_quotes(key.word) + where + '?'));
        }
        const auto connection = CMQ_TRY(context.client_options());
        std::optional<RemainingAccess> own;
        const auto deletion = [&](const std::string& id) {
            own = access_after_own_revocation(connection, id);
            return confirming_last_operator(context, is_sure, [&](bool force) {
                return client.tenants().delete_key(id, force);
            });
        };
        const auto changed = CMQ_TRY(key.attempt(context, client, "delete", deletion));
        print_changed_key(context, form, client, "deleted " + key.word, changed);
        report_remaining_access(connection, changed, context.err, std::move(own));
        return {};
    }
};

struct KeyShow final : Command {
    KeyShow() : Command("key show", "Show a key's rights and state") {}
    std::optional<std::string> id, space;

    void describe(Arguments& arguments) override {
        arguments.about("Every key may show itself. The secret is never shown.");
        arguments.optional("id", id, "secret id or name of the key; by default your own")
            .offers(Offer::key);
        namespace_option(arguments, space, namespace_of_chosen_key);
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(key_record({}, {})));
        arguments.connects();
        arguments.example("cmq key show", "show what your own key may do");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (space && !id) return fail(Code::invalid, "--namespace needs the id or name of a key");
        const ChosenKey key{id.value_or(""), space};
        const auto view = CMQ_TRY(id ? key.view(context, client)
                                     : attempted("show the key", client.tenants().key()));
        print(context.out, key_record(view, client.broker_time()), form);
        return {};
    }
};

struct ListAllKeys final : Command {
    ListAllKeys() : Command("key list", "List keys with their rights and last use") {}
    std::optional<std::string> space;

    void describe(Arguments& arguments) override {
        arguments.about(
            "An operator sees the keys of all namespaces, and an admin sees the keys of its own "
            "namespace. Nodes keep the time of last use in memory, so a restart forgets it.");
        namespace_option(arguments, space, "only keys of this namespace");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(key_record({}, {})));
        arguments.connects();
        arguments.example("cmq key list --namespace shop -o wide",
                          "show the keys of shop, with their expiry");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto all = CMQ_TRY(attempted("list keys", client.tenants().keys(space)));
        Table table{"keys", columns_of_list(key_record({}, {})), {}};
        for (const auto& view : all.keys)
            table.rows.push_back(row_of_list(key_record(view, client.broker_time())));
        print(context.out, table, form);
        return {};
    }
};

}  // namespace

MadeCommand make_key_create() { return std::make_unique<KeyCreate>(); }
MadeCommand make_key_list() { return std::make_unique<ListAllKeys>(); }
MadeCommand make_key_show() { return std::make_unique<KeyShow>(); }
MadeCommand make_key_set() { return std::make_unique<KeySet>(); }
MadeCommand make_key_rotate() { return std::make_unique<KeyRotate>(); }
MadeCommand make_key_disable() { return std::make_unique<KeyDisable>(); }
MadeCommand make_key_enable() { return std::make_unique<KeyEnable>(); }
MadeCommand make_key_delete() { return std::make_unique<KeyDelete>(); }
MadeCommand make_key_import() { return std::make_unique<KeyImport>(); }

}  // namespace cmq::cmd
