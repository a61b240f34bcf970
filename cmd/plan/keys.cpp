#include "cmd/plan/keys.h"

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <system_error>
#include <utility>

#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "config/files.h"
#include "config/lookalikes.h"

namespace cmq::cmd {
namespace {

constexpr auto needs_to_revoke = broker::Needs(broker::Role::admin).lasting();

bool is_line_of(std::string_view text, std::size_t bytes_max) {
    return text.size() <= bytes_max && is_utf8(text) && !has_control_characters(text);
}

/// Returns `key` with the settings that the file gives. Only the file's word enables a key again.
broker::KeyDefinition changed_key(broker::KeyDefinition key, const KeyWish& wish, Omitted omitted) {
    const bool resets = omitted == Omitted::reset;
    if (wish.name != key.id) key.name = wish.name;
    if (wish.rights != broker::Rights{}) key.rights = wish.rights;
    if (wish.description || resets) key.description = wish.description.value_or("");
    if (wish.expires || resets) key.expires = wish.expires;
    if (key.expires == Stamp{}) key.expires.reset();
    key.enabled = wish.enabled.value_or(key.enabled);
    return key;
}

/// Refuses what the broker would refuse.
Status check_key(const broker::KeyDefinition& before, const broker::KeyDefinition& key, Stamp now) {
    if ((key.rights.role == broker::Role::none) == key.rights.grants.empty())
        return fail(Code::invalid, "give either role or allow");
    if (key.rights.grants.size() > broker::grants_max)
        return fail(Code::invalid, "allow may have " + counted(broker::grants_max, "grant"));
    if (!is_line_of(key.description, broker::key_description_bytes_max))
        return fail(Code::invalid, "description may have one line of " +
                                       counted(broker::key_description_bytes_max, "byte"));
    if (key.expires && key.expires != before.expires &&
        (*key.expires <= now || *key.expires > now + std::chrono::seconds(100 * broker::year)))
        return fail(Code::invalid, "expires must be in the next 100 years");
    return {};
}

Result<std::string> secret_of(const KeyWish& wish, const std::string& id, std::ostream& err) {
    constexpr std::size_t bytes_max = 1'024;
    if (wish.secret_file.empty()) return hex_encode(random_bytes(20));
    auto secret = CMQ_TRY(config::read_secret(wish.secret_file));
    config::warn_of_key_secret(id, secret, wish.secret_file.string(), err);
    if (is_line_of(secret, bytes_max)) return secret;
    return fail(Code::invalid, "the secret must be text of up to " + counted(bytes_max, "byte"));
}

void remove_saved(const std::string& stem) {
    std::error_code ignored;  // The next run names a file that remains.
    for (const auto* suffix : {".id", ".key"}) std::filesystem::remove(stem + suffix, ignored);
}

Status save(const std::string& stem, const std::string& id, const std::string& secret) {
    CMQ_TRY(config::write_private(stem + ".id", id + '\n'));
    return config::write_private(stem + ".key", secret + '\n');
}

Status reported(const Result<broker::KeyChanged>& changed, const std::string& attempt,
                std::ostream& err) {
    if (!changed)
        return fail(changed.error().code, "could not " + attempt + ": " + changed.error().message);
    for (const auto& link : changed->links)
        err << "cmq: warning: this was set up with the key " << printable(changed->view.key.id)
            << ", and goes on working: " << printable(link.kind + ' ' + link.from) << '\n';
    if (!changed->lacking.empty() || !changed->unlisted_shards.empty())
        err << "cmq: warning: not all nodes have confirmed the change of the key "
            << printable(changed->view.key.id) << "; see: cmq cluster status\n";
    return {};
}

/// Saves the secret before the key exists, so that no crash or lost answer can lose it.
Status create_key(client::Client& client, const broker::KeyDefinition& key,
                  const std::string& secret, const std::string& stem, std::ostream& err) {
    if (!stem.empty()) CMQ_TRY(save(stem, key.id, secret));
    const auto made = client.tenants().import_key({.description = key.description,
                                                   .rights = key.rights,
                                                   .expires = key.expires,
                                                   .name = key.name},
                                                  key.id, secret);
    for (const auto refusal : {Code::invalid, Code::exists, Code::forbidden, Code::throttled})
        if (!made && made.error().code == refusal && !stem.empty()) remove_saved(stem);
    CMQ_TRY(reported(made, "create the key " + in_quotes(key.name), err));
    if (key.enabled) return {};
    return reported(client.tenants().set_key({.id = key.id, .enabled = false}),
                    "disable the key " + in_quotes(key.name), err);
}

class KeyPlanning {
public:
    KeyPlanning(const PlanContext& context, const NamespaceWish& space,
                const broker::KeyList& present)
        : context_(context), space_(space) {
        for (const auto& view : present.keys) {
            if (view.key.parent.empty()) unlisted_[view.key.id] = view;
            if (!view.key.name.empty()) ids_[lower(view.key.name)] = view.key.id;
        }
    }

    Result<Steps> steps() {
        Steps all;
        for (const auto& wish : space_.keys) {
            if (wish.id || !unlisted_.contains(wish.name))
                CMQ_TRY(space_.resources.check_plain_name(wish.place, wish.name));
            auto step = step_for(wish);
            if (!step) return space_.resources.wrong(wish.place, step.error());
            all.push_back(*std::move(step));
        }
        if (context_.options.others == Others::stay) return all;
        for (const auto& [id, view] : unlisted_) {
            if (is_callers(id) || view.is_from_file) continue;
            if (is_managed(view))
                all.push_back(removal(view.key));
            else
                context_.err << "cmq: key " << printable(id) << " of " << space_.name
                             << " stays: it has an expiry and no name\n";
        }
        return all;
    }

private:
    bool is_callers(const std::string& id) const {
        return id == context_.caller.id || id == context_.caller.parent;
    }

    std::string refusal(const broker::Needs& needs, const broker::Rights& rights) const {
        if (context_.caller.rights.covers(rights)) return context_.refusal(needs);
        return "this key lacks the role operator";
    }

    Result<Step> step_for(const KeyWish& wish) {
        const auto named = ids_.find(lower(wish.name));
        const auto id = named == ids_.end() ? wish.id.value_or(wish.name) : named->second;
        if (wish.id.value_or(id) != id)
            return fail(Code::exists, "the key with this name has the id " + in_quotes(id) +
                                          "; correct the file, or take another name");
        if (!seen_names_.insert(lower(wish.name)).second || !seen_ids_.insert(id).second)
            return fail(Code::exists, "this key is in the file already");
        const auto present = unlisted_.extract(id);
        const auto before = present ? present.mapped().key : broker::KeyDefinition{};
        const auto after = changed_key(before, wish, context_.options.omitted);
        CMQ_TRY(check_key(before, after, context_.home.broker_time()));
        auto step = CMQ_TRY(present ? change(wish, before, after) : creation(wish, after));
        if (!wish.description && !after.description.empty())
            step.omitted.emplace_back("description");
        if (!wish.expires && after.expires) step.omitted.emplace_back("expires");
        if (!wish.enabled && !after.enabled)
            context_.err << "cmq: warning: key " << in_quotes(space_.name + '/' + wish.name)
                         << " is disabled, and stays so without `enabled: true`\n";
        return step;
    }

    Result<Step> creation(const KeyWish& wish, broker::KeyDefinition key) const {
        if (!wish.id && !wish.secret_file.empty())
            return fail(Code::invalid, "secret_file needs the id that goes with the secret");
        key.id = wish.id.value_or("AKID" + hex_encode(random_bytes(16)));
        if (!is_line_of(key.id, broker::key_id_bytes_max))
            return fail(Code::invalid,
                        "id may have one line of " + counted(broker::key_id_bytes_max, "byte"));
        if (wish.id && (key.id == broker::owner_key_id ||
                        CMQ_TRY(if_there(context_.home.tenants().key(key.id)))))
            return fail(Code::exists, "another key has the id " + in_quotes(key.id));
        const auto secret = CMQ_TRY(secret_of(wish, key.id, context_.err));
        Step step{Step::Action::create, "key", wish.name, differences({}, settings_of(key))};
        std::string stem;
        if (wish.secret_file.empty()) {
            step.new_secret = std::filesystem::path(space_.name) / wish.name;
            stem = (context_.options.secrets / step.new_secret).string();
        }
        step.run = [key, secret, stem, &err = context_.err](client::Client& client) {
            return create_key(client, key, secret, stem, err);
        };
        step.adds.keys = 1;
        step.refusal = refusal(needs_to_revoke.granting(), key.rights);
        return step;
    }

    /// The broker never shows a secret, so this signs a request with the one of the file.
    Status check_secret(const KeyWish& wish, const broker::KeyDefinition& key) const {
        const auto soon = context_.home.broker_time() + std::chrono::minutes{1};
        if (wish.secret_file.empty() || !key.enabled || key.expires.value_or(soon) < soon)
            return {};
        const auto secret = CMQ_TRY(secret_of(wish, key.id, context_.err));
        auto options = context_.connection;
        options.signer = {key.id, secret};
        options.patience = {};  // Any other refusal, such as for a rate, shows that it is right.
        auto client = CMQ_TRY(client::Client::open(options));
        const auto answer = client.tenants().key();
        if (!answer && is_silence(answer.error().code)) return tl::unexpected(answer.error());
        if (answer || answer.error().code != Code::unauthenticated) return {};
        return fail(Code::exists,
                    "the key has another secret than secret_file, and that cannot be changed; take "
                    "another name and id");
    }

    Result<Step> change(const KeyWish& wish, const broker::KeyDefinition& before,
                        const broker::KeyDefinition& after) const {
        if (after.enabled) CMQ_TRY(check_secret(wish, before));
        auto all = differences(settings_of(before), settings_of(after));
        if (after.name != before.name)
            all.push_back({"name", before.name.empty() ? "none" : before.name, after.name});
        Step step{action_for(false, all), "key", wish.name, all};
        if (all.empty()) return step;
        broker::SetKey command{before.id};
        for (auto& one : step.differences) {
            if (one.key == "name") command.name = after.name;
            if (one.key == "description") command.description = after.description;
            if (one.key == "role" || one.key == "allow") command.rights = after.rights;
            if (one.key == "expires") command.expires = after.expires.value_or(Stamp{});
            if (one.key != "enabled") continue;
            command.enabled = after.enabled;
            (after.enabled ? one.after : one.before) = "true";
        }
        step.run = [command, &wish, &err = context_.err](client::Client& client) {
            return reported(client.tenants().set_key(command),
                            "change the key " + in_quotes(wish.name), err);
        };
        step.refusal =
            refusal(command.traits().needs, {std::max(before.rights.role, after.rights.role)});
        if (is_callers(before.id) && (command.rights || command.expires || command.enabled))
            step.refusal = "a key cannot apply a change of its own access; use cmq key set";
        return step;
    }

    Step removal(const broker::KeyDefinition& key) const {
        Step step{Step::Action::remove, "key", key.name.empty() ? key.id : key.name};
        step.run = [id = key.id, &err = context_.err](client::Client& client) {
            return reported(client.tenants().delete_key(id, false),
                            "delete the key " + in_quotes(id), err);
        };
        step.refusal = refusal(needs_to_revoke, key.rights);
        return step;
    }

    const PlanContext& context_;
    const NamespaceWish& space_;
    std::map<std::string, broker::KeyView> unlisted_;  // by id; not met in the file so far
    std::map<std::string, std::string> ids_;           // by lower-case name
    std::set<std::string> seen_names_, seen_ids_;
};

}  // namespace

bool is_managed(const broker::KeyView& view) {
    return !view.is_from_file && (!view.key.name.empty() || !view.key.expires);
}

Result<Steps> plan_keys(const PlanContext& context, client::Client& client,
                        const NamespaceWish& space) {
    if (const auto refusal = context.refusal(broker::Role::admin); !refusal.empty())
        return space.resources.wrong(space.place, Error{Code::forbidden, "keys: " + refusal});
    const auto present = CMQ_TRY(or_empty(client.tenants().keys(space.name)));
    return KeyPlanning(context, space, present).steps();
}

Status check_can_save(const std::filesystem::path& stem) {
    std::error_code ignored;  // Writing reports what is wrong with the path.
    for (const auto& file : {stem.string() + ".key", stem.string() + ".id"})
        if (std::filesystem::exists(std::filesystem::symlink_status(file, ignored)))
            return fail(Code::exists,
                        "--save-secrets: " + file +
                            " is from another key; move it away. Nothing was changed");
    auto saved = save(stem.string(), "", "");
    remove_saved(stem.string());
    return saved;
}

}  // namespace cmq::cmd
