// cmd/plan/step.h: what a plan is made of.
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
#include "cmd/plan/loss.h"

namespace cmq::cmd {

/// One change to make, or something that is as wanted already.
struct Step {
    enum class Action { create, send, change, keep, remove };
    Action action = Action::keep;
    std::string kind, name;                        // "queue", "orders"
    std::vector<Difference> differences{};         // from what exists, or from the defaults
    std::function<Status(client::Client&)> run{};  // nothing to do: empty
    std::string loses{};                           // with `remove`: "3 messages"
    std::uint64_t undecided = 0;                   // transactions that `remove` deletes
    Words omitted{};  // keys that the file lacks, and that keep a value other than the default
    Words hidden{};   // keys that could not be compared
    broker::Usage adds{};
    std::string refusal{};               // why the caller may not run it; empty: it may
    std::filesystem::path new_secret{};  // where it saves one, relative to --save-secrets
    std::string conflict{};              // why the file's entry is skipped
    bool has_unchecked_secret = false;
    LossForecast loss{};
    std::shared_ptr<broker::KeyChanged> revoked{};  // the answer to `run`, if that revokes a key
};
using Steps = std::vector<Step>;

enum class Others { stay, go };  // what the file does not name

enum class Occasion {
    apply,
    seed,   // skips every conflict that a command has caused
    reset,  // creates deleted keys again
};

class SeedHistory;

struct PlanOptions {
    Others others = Others::stay;
    Omitted omitted = Omitted::keep;
    std::filesystem::path secrets{};  // the directory for those of new keys
    Occasion occasion = Occasion::apply;
    const SeedHistory* history = nullptr;  // of a seed
};

/// What all parts of a plan go by.
struct PlanContext {
    PlanOptions options;
    client::Options connection;
    client::Client& home;  // acts in a namespace that exists
    broker::KeyDefinition caller;
    std::ostream& err;

    /// Returns why the broker would refuse the caller; empty: it would not.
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

template <class Details>
Result<std::optional<Details>> if_there(Result<Details> found) {
    if (found) return std::optional(*std::move(found));
    if (found.error().code == Code::not_found) return std::optional<Details>();
    return tl::unexpected(std::move(found).error());
}

/// A namespace that the plan has yet to create has nothing.
template <class List>
Result<List> or_empty(Result<List> found) {
    return CMQ_TRY(if_there(std::move(found))).value_or(List{});
}

}  // namespace cmq::cmd
