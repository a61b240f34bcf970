// cmd/plan/step.h: the steps of a plan for `cmq apply`, and what the planning functions share.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/permission.h"
#include "cli/attributes.h"
#include "client/client.h"
#include "cmd/plan/defaults.h"

namespace cmq::cmd {

/// One change that `cmq apply` makes to an object, or a note that the object needs none.
struct Step {
    enum class Action { create, send, change, keep, remove };
    Action action = Action::keep;
    std::string kind, name;                        // "queue", "orders"
    std::vector<Difference> differences{};         // changed settings; on create, non-default ones
    std::function<Status(client::Client&)> run{};  // makes the change; empty if there is none
    std::string loses{};                           // what a removal loses, such as "3 messages"
    std::uint64_t undecided = 0;                   // open transactions lost if a queue is deleted
    std::uint64_t history = 0;                     // rewindable messages that a deletion loses
    Words omitted{};        // non-default settings left alone, as the `cmq apply` file omits them
    Words hidden{};         // settings that could not be compared with the broker's
    broker::Usage adds{};   // what the step adds to the namespace's quota usage
    std::string refusal{};  // why the caller may not run the step; empty if allowed
    std::filesystem::path new_secret{};  // where a new key is saved, relative to --save-secrets
    std::string conflict{};              // why the object is skipped; empty if it is not
    bool has_unchecked_secret = false;
    std::string loss{};  // what a change drops (cli/consent.h), or the results that a removal does
    std::shared_ptr<broker::KeyChanged> revoked{};  // the broker's answer, if `run` revokes a key
    std::optional<client::Call> call{};  // the request of `run`, if it may go through a pipeline
};
using Steps = std::vector<Step>;

enum class Others { stay, go };  // whether `cmq apply` deletes queues etc. not in its file

enum class Occasion {
    apply,
    seed,   // A broker applies its seed file at start, skipping conflicts with users' changes.
    reset,  // `cmq reset` applies the seed file; deleted keys are created again.
};

struct PlanOptions {
    Others others = Others::stay;
    Omitted omitted = Omitted::keep;
    std::filesystem::path secrets{};  // the directory for the secrets of new keys
    Occasion occasion = Occasion::apply;
    bool may_drop = false;        // whether the user accepts any loss in advance
    bool guards_history = false;  // as Consent::guards_history
    /// Whether Amazon's rules refuse a new FIFO queue without the suffix .fifo, or only warn.
    bool refuses_hidden_fifo = true;
};

/// What `cmq apply` needs to plan its changes: options, a connection and the user's access key.
struct PlanContext {
    PlanOptions options;
    client::Options connection;
    client::Client& home;  // a client whose namespace exists before the plan is run
    broker::KeyDefinition caller;
    std::ostream& err;

    /// Checks the caller's rights against `needs`. Returns why access is denied; empty if allowed.
    std::string refusal(const broker::Needs& needs, std::string_view target = {}) const {
        if (caller.rights.role < needs.role)
            return "this key lacks the role " + std::string(broker::name_of(needs.role));
        if (const auto lack = broker::check_rights(caller.rights, {needs, target}))
            return lack->field;
        const bool outlives = needs.grants_access || (needs.is_lasting && !caller.for_console);
        return outlives && !caller.parent.empty() ? "a temporary key cannot do that" : "";
    }
};

inline Step::Action action_for(bool is_new, const std::vector<Difference>& all) {
    return is_new ? Step::Action::create : all.empty() ? Step::Action::keep : Step::Action::change;
}

inline Step skipped_step(std::string kind, std::string name, std::string conflict) {
    return {.kind = std::move(kind), .name = std::move(name), .conflict = std::move(conflict)};
}

/// Turns the error not_found into an empty optional.
template <class Details>
Result<std::optional<Details>> if_there(Result<Details> found) {
    if (found) return std::optional(*std::move(found));
    if (found.error().code == Code::not_found) return std::optional<Details>();
    return tl::unexpected(std::move(found).error());
}

/// Turns not_found into an empty list, as for a namespace that the plan has yet to create.
template <class List>
Result<List> or_empty(Result<List> found) {
    return CMQ_TRY(if_there(std::move(found))).value_or(List{});
}

}  // namespace cmq::cmd
