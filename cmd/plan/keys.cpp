#include "cmd/plan/keys.h"

#include <algorithm>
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
#include "wire/signature.h"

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
                std::ostream& err, broker::KeyChanged* revoked = nullptr) {
    if (!changed) return fail_in("could not " + attempt, changed.error());
    if (revoked) *revoked = *changed;
    if (!changed->lacking.empty())
        err << "cmq: warning: not all nodes have confirmed the change of the key "
            << printable(changed->view.key.id) << "; see: cmq cluster status\n";
    return {};
}

struct PlannedKey {
    broker::KeyDefinition key{};
    std::string secret{}, stem{};
    std::string predecessor{};  // the id to rotate; empty: none
    std::chrono::seconds grace{};
};

/// Saves the secret before the key exists, so that no crash or lost answer can lose it.
Status create_key(client::Client& client, const PlannedKey& planned, std::ostream& err) {
    const auto& key = planned.key;
    const auto& stem = planned.stem;
    if (!stem.empty()) CMQ_TRY(save(stem, key.id, planned.secret));
    const client::NewKey settings{.description = key.description,
                                  .rights = key.rights,
                                  .expires = key.expires,
                                  .name = key.name};
    const auto made = planned.predecessor.empty()
                          ? client.tenants().import_key(settings, key.id, planned.secret)
                          : client.tenants().rotate_key(planned.predecessor, planned.grace, key.id,
                                                        planned.secret);
    for (const auto refusal : {Code::invalid, Code::exists, Code::forbidden, Code::throttled})
        if (!made && made.error().code == refusal && !stem.empty()) remove_saved(stem);
    CMQ_TRY(reported(made, "create the key " + in_quotes(key.name), err));
    if (settings_of(made->view.key) == settings_of(key)) return {};
    broker::SetKey rest{.id = key.id, .enabled = key.enabled};
    if (!planned.predecessor.empty())
        rest = {key.id, key.description, key.rights, key.enabled, key.expires};
    return reported(client.tenants().set_key(rest), "change the key " + in_quotes(key.name), err);
}

/// Whether `later` may stem from a rotation of `earlier` that no broker has recorded.
bool resembles_successor(const broker::KeyView& earlier, const broker::KeyView& later) {
    return earlier.key.origin.empty() && later.key.name.empty() &&
           later.created >= earlier.created && later.key.rights == earlier.key.rights &&
           later.key.description == earlier.key.description;
}

class KeyPlanning {
public:
    KeyPlanning(const PlanContext& context, const NamespaceWish& space, std::string name,
                const broker::KeyList& present)
        : context_(context), space_(space), name_(std::move(name)) {
        for (const auto& view : present.keys) {
            if (view.key.parent.empty()) present_[view.key.id] = view;
            if (!view.key.name.empty()) ids_[lower(view.key.name)] = view.key.id;
        }
    }

    Result<Steps> steps() {
        Steps all;
        for (const auto& wish : space_.keys) {
            if (wish.id || !present_.contains(wish.name))
                CMQ_TRY(space_.resources.check_plain_name(wish.place, wish.name));
            auto step = step_for(wish);
            if (!step) return space_.resources.wrong(wish.place, step.error());
            all.push_back(*std::move(step));
        }
        if (context_.options.others == Others::go) prune(all);
        for (const auto& [id, view] : present_)
            if (const auto& key = view.key;
                key.is_rotated() && key.enabled && !is_callers(id) &&
                (disabled_ids_.contains(id) || disabled_series_.contains(key.origin)))
                all.push_back(CMQ_TRY(disabling(key)));
        return all;
    }

private:
    bool succeeds_kept_key(const broker::KeyView& view) const {
        return view.has_origin_in_file || std::ranges::any_of(rotated_, [&](const auto& old) {
                   return old.key.series() == view.key.series() || resembles_successor(old, view);
               });
    }

    /// A rotated key stays as long as a successor does. It goes first, in case the run is cut off.
    void prune(Steps& all) {
        for (const auto& [id, view] : present_)
            if (is_callers(id) && view.key.is_rotated()) rotated_.push_back(view);
        const auto note = [this](const std::string& id, const char* why) {
            context_.err << "cmq: key " << printable(id) << " of " << space_.name
                         << " stays: " << why << '\n';
        };
        std::set<std::string> kept_series;
        Steps last;
        for (const auto& [id, view] : present_) {
            const bool is_kept = seen_ids_.contains(id) || is_callers(id) || view.is_from_file;
            if (is_kept || succeeds_kept_key(view)) {
                kept_series.insert(view.key.series());
                if (!is_kept && !view.key.is_rotated()) note(id, "it succeeds a rotated key");
            } else if (!view.key.is_rotated()) {
                last.push_back(removal(view.key));
            }
        }
        for (const auto& [id, view] : present_) {
            if (!view.key.is_rotated() || kept_series.contains(view.key.series())) continue;
            if (view.key.origin.empty())
                note(id, "it has an expiry and no name");
            else
                all.push_back(removal(view.key));
        }
        all.insert(all.end(), last.begin(), last.end());
    }

    bool is_callers(const std::string& id) const {
        return id == context_.caller.id || id == context_.caller.parent;
    }

    std::string refusal(const broker::Needs& needs, const broker::Rights& rights) const {
        if (context_.caller.rights.covers(rights)) return context_.refusal(needs);
        return "this key lacks the role operator";
    }

    /// Returns what the broker knows of the id that the entry means, even if the key is gone.
    Result<broker::KeyView> history_of(const std::string& id) const {
        if (id == broker::owner_key_id || !is_line_of(id, broker::key_id_bytes_max))
            return broker::KeyView{};
        return context_.home.tenants().key_history(id);
    }

    Result<Step> step_for(const KeyWish& wish) {
        const auto named = ids_.find(lower(wish.name));
        const auto* holder = named == ids_.end() ? nullptr : &present_.at(named->second).key;
        const auto id = wish.id.value_or(holder ? holder->id : wish.name);
        if (!seen_names_.insert(lower(wish.name)).second || !seen_ids_.insert(id).second)
            return fail(Code::exists, "this key is in the file already");
        if (wish.keep_old_secret && !wish.id)
            return fail(Code::invalid, "keep_old_secret needs an id; a new id rotates the key");
        const auto found = present_.find(id);
        const bool exists = found != present_.end();
        const auto known = exists ? found->second : CMQ_TRY(history_of(id));
        const bool is_seed = context_.options.occasion == Occasion::seed;
        const bool has_other_id = holder && holder->id != id;
        if (auto conflict = CMQ_TRY(revival(wish, known, exists)); !conflict.empty()) {
            if (has_other_id && !is_seed) return other_id(*holder);
            if (known.key.is_rotated()) rotated_.push_back(known);
            if (!wish.enabled.value_or(true) && exists) disabled_ids_.insert(id);
            return skipped_step("key", wish.name, std::move(conflict));
        }
        auto step = has_other_id ? rotation(wish, *holder, known)
                                 : update(wish, exists ? known.key : broker::KeyDefinition{});
        const bool lacks_secret = !exists && wish.secret_file.empty();
        if (!is_seed || (!lacks_secret && (step || step.error().code != Code::exists))) return step;
        const bool is_successor = !wish.id && known.key.series() != known.key.id;
        if (!is_successor && !CMQ_TRY(history_of(id)).was_removed &&
            !CMQ_TRY(context_.home.tenants().key_history(wish.name, name_)).was_removed)
            return step;
        return skipped_step("key", wish.name, "it was deleted, renamed or replaced");
    }

    Result<bool> is_revoked(const std::string& secret) const {
        if (context_.options.occasion == Occasion::reset) return false;
        constexpr auto prefix = broker::revoked_secret_prefix;
        const auto digest = std::string(prefix) + auth::sign(secret, auth::Digest::sha256, prefix);
        return CMQ_TRY(context_.home.tenants().key_history(digest, name_)).was_removed;
    }

    /// Whether the entry of a deleted key can create the key, with a secret that it never had.
    Result<bool> has_fresh_secret(const KeyWish& wish, const std::string& id) const {
        const auto secret = config::read_secret(wish.secret_file);
        if (!secret || !wish.id || wish.rights == broker::Rights{}) return false;
        // The broker has this record if it knows the key's last secret in this namespace.
        const auto record = std::string(broker::revoked_secret_prefix) + "id:" + id;
        return CMQ_TRY(context_.home.tenants().key_history(record, name_)).was_removed &&
               !CMQ_TRY(is_revoked(*secret));
    }

    /// `cmq key import` accepts a revoked secret. The next run adds the entry's other settings.
    std::string how_to_restore(const KeyWish& wish) const {
        auto text = "or restore it, and apply the file again: cmq key import " +
                    shell_word(wish.id.value_or(wish.name)) + " --from " +
                    shell_word(wish.secret_file.string()) + " --namespace " + shell_word(name_);
        for (const auto& grant : wish.rights.grants)
            text += " --allow " + shell_word(broker::to_text(grant));
        if (!wish.rights.grants.empty()) return printable(text);
        const auto role = broker::name_of(wish.rights.role);
        return printable(text + " --role " + std::string(role.empty() ? "ROLE" : role));
    }

    /// Returns why the entry would bring back a secret; empty: it would not.
    Result<std::string> revival(const KeyWish& wish, const broker::KeyView& known, bool exists) {
        const auto& key = known.key;
        const bool is_gone = known.was_removed && key.space == broker::Namespace{};
        if (!exists && (!is_gone || context_.options.occasion == Occasion::reset)) return "";
        if (!key.successor.empty()) return "it was rotated to " + in_quotes(key.successor);
        if (!exists && !wish.secret_file.empty() && !CMQ_TRY(has_fresh_secret(wish, key.id)))
            return "it was deleted; give it a new id and secret, " + how_to_restore(wish);
        if (!exists || !key.is_rotated()) return "";
        const auto after = changed_key(key, wish, context_.options.omitted);
        if (!after.is_rotated() || after.expires > key.expires || (after.enabled && !key.enabled))
            return "it has an expiry and no name, as a rotation leaves it; use cmq key set";
        rotated_.push_back(known);
        return "";
    }

    static tl::unexpected<Error> other_id(const broker::KeyDefinition& holder) {
        return fail(
            Code::exists,
            "the key with this name has the id " + in_quotes(holder.id) +
                "; correct the file, or rotate the key with an unused id and keep_old_secret");
    }

    Result<Step> rotation(const KeyWish& wish, broker::KeyDefinition old,
                          const broker::KeyView& known) {
        if (!wish.keep_old_secret || known.was_removed) return other_id(old);
        if (can_check(wish, old) && CMQ_TRY(has_secret(wish, old)))
            return fail(Code::invalid, "secret_file still has the secret of " + in_quotes(old.id));
        seen_ids_.insert(old.id);
        const auto before = settings_of(old);
        old.expires.reset();
        const auto after = changed_key(old, wish, context_.options.omitted);
        CMQ_TRY(check_key(old, after, context_.home.broker_time()));
        auto step = CMQ_TRY(
            creation(wish, {.key = after, .predecessor = old.id, .grace = *wish.keep_old_secret}));
        if (!step.conflict.empty()) return step;
        step.action = Step::Action::change;
        step.differences = differences(before, settings_of(after));
        step.differences.push_back({"id", printable(old.id), printable(wish.id.value_or(""))});
        step.adds = {};
        if (step.refusal.empty()) step.refusal = refusal(needs_to_revoke, old.rights);
        if (is_callers(old.id))
            step.refusal = "a key cannot apply its own rotation; use cmq key rotate";
        return step;
    }

    Result<Step> disabling(const broker::KeyDefinition& key) const {
        auto after = key;
        after.enabled = false;
        return change({key.id, {}}, key, after);
    }

    /// `before` has no id if the key is new.
    Result<Step> update(const KeyWish& wish, const broker::KeyDefinition& before) {
        const bool is_new = before.id.empty();
        const auto now = context_.home.broker_time();
        const auto after = changed_key(before, wish, context_.options.omitted);
        if (after.expires != before.expires && after.expires && *after.expires <= now &&
            (is_new || context_.options.occasion == Occasion::seed))
            return skipped_step("key", wish.name, "its expiry in the file has passed");
        CMQ_TRY(check_key(before, after, now));
        auto step = CMQ_TRY(is_new ? creation(wish, {after}) : change(wish, before, after));
        if (!wish.enabled.value_or(true) && !before.origin.empty())
            disabled_series_.insert(before.origin);
        if (!wish.description && !after.description.empty())
            step.omitted.emplace_back("description");
        if (!wish.expires && after.expires) step.omitted.emplace_back("expires");
        if (!wish.enabled && !after.enabled)
            context_.err << "cmq: warning: key " << in_quotes(space_.name + '/' + wish.name)
                         << " is disabled, and stays so without `enabled: true`\n";
        return step;
    }

    Result<Step> creation(const KeyWish& wish, PlannedKey planned) const {
        auto& key = planned.key;
        if (!wish.id && !wish.secret_file.empty())
            return fail(Code::invalid, "secret_file needs the id that goes with the secret");
        key.id = wish.id.value_or("AKID" + hex_encode(random_bytes(16)));
        if (!is_line_of(key.id, broker::key_id_bytes_max))
            return fail(Code::invalid,
                        "id may have one line of " + counted(broker::key_id_bytes_max, "byte"));
        if (wish.id && (key.id == broker::owner_key_id ||
                        CMQ_TRY(if_there(context_.home.tenants().key(key.id)))))
            return fail(Code::exists, "another key has the id " + in_quotes(key.id));
        planned.secret = CMQ_TRY(secret_of(wish, key.id, context_.err));
        if (!wish.secret_file.empty() && CMQ_TRY(is_revoked(planned.secret)))
            return skipped_step(
                "key", wish.name,
                "a deleted or rotated key had its secret; give it a new one" +
                    (planned.predecessor.empty() ? ", " + how_to_restore(wish) : ""));
        Step step{Step::Action::create, "key", wish.name, differences({}, settings_of(key))};
        if (wish.secret_file.empty()) {
            step.new_secret = std::filesystem::path(space_.name) / wish.name;
            planned.stem = (context_.options.secrets / step.new_secret).string();
        }
        step.run = [planned, &err = context_.err](client::Client& client) {
            return create_key(client, planned, err);
        };
        step.adds.keys = 1;
        step.refusal = refusal(needs_to_revoke.granting(), key.rights);
        return step;
    }

    bool can_check(const KeyWish& wish, const broker::KeyDefinition& key) const {
        const auto soon = context_.home.broker_time() + std::chrono::minutes{1};
        return !wish.secret_file.empty() && key.enabled && key.expires.value_or(soon) >= soon;
    }

    /// The broker never shows a secret, so this signs a request with the one of the file.
    Result<bool> has_secret(const KeyWish& wish, const broker::KeyDefinition& key) const {
        const auto secret = CMQ_TRY(secret_of(wish, key.id, context_.err));
        auto options = context_.connection;
        options.signer = {key.id, secret};
        options.patience = {};  // Any other refusal, such as for a rate, shows that it is right.
        auto client = CMQ_TRY(client::Client::open(options));
        const auto answer = client.tenants().key();
        if (!answer && is_silence(answer.error().code)) return tl::unexpected(answer.error());
        return answer || answer.error().code != Code::unauthenticated;
    }

    Result<Step> change(const KeyWish& wish, const broker::KeyDefinition& before,
                        const broker::KeyDefinition& after) const {
        const bool checks = after.enabled && can_check(wish, before);
        if (checks && !CMQ_TRY(has_secret(wish, before)))
            return fail(Code::exists,
                        "the key's secret differs from secret_file; to rotate it, give it a new id "
                        "and keep_old_secret");
        auto all = differences(settings_of(before), settings_of(after));
        if (after.name != before.name)
            all.push_back({"name", before.name.empty() ? "none" : before.name, after.name});
        Step step{action_for(false, all), "key", wish.name, all};
        step.has_unchecked_secret = !checks && !wish.secret_file.empty();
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
        if (!command.enabled.value_or(true) || !after.rights.covers(before.rights) ||
            after.expires.value_or(Stamp::max()) < before.expires.value_or(Stamp::max()))
            step.revoked = std::make_shared<broker::KeyChanged>();
        step.run = [command, name = wish.name, revoked = step.revoked,
                    &err = context_.err](client::Client& client) {
            return reported(client.tenants().set_key(command), "change the key " + in_quotes(name),
                            err, revoked.get());
        };
        step.refusal =
            refusal(command.traits().needs, {std::max(before.rights.role, after.rights.role)});
        if (is_callers(before.id) && (command.rights || command.expires || command.enabled))
            step.refusal = "a key cannot apply a change of its own access; use cmq key set";
        return step;
    }

    Step removal(const broker::KeyDefinition& key) const {
        Step step{Step::Action::remove, "key", key.name.empty() ? key.id : key.name};
        step.revoked = std::make_shared<broker::KeyChanged>();
        step.run = [id = key.id, revoked = step.revoked,
                    &err = context_.err](client::Client& client) {
            return reported(client.tenants().delete_key(id, false),
                            "delete the key " + in_quotes(id), err, revoked.get());
        };
        step.refusal = refusal(needs_to_revoke, key.rights);
        return step;
    }

    const PlanContext& context_;
    const NamespaceWish& space_;
    const std::string name_;                          // of the namespace at the broker
    std::map<std::string, broker::KeyView> present_;  // the permanent keys, by id
    std::map<std::string, std::string> ids_;          // by lower-case name
    std::set<std::string> seen_names_, seen_ids_, disabled_ids_, disabled_series_;
    std::vector<broker::KeyView> rotated_;  // keys whose successors stay
};

}  // namespace

Result<Steps> plan_keys(const PlanContext& context, client::Client& client,
                        const NamespaceWish& space, const std::string& name) {
    if (const auto refusal = context.refusal(broker::Role::admin); !refusal.empty())
        return space.resources.wrong(space.place, Error{Code::forbidden, "keys: " + refusal});
    const auto present = CMQ_TRY(or_empty(client.tenants().keys(name)));
    return KeyPlanning(context, space, name, present).steps();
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
