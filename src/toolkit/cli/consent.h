// cli/consent.h: changes of settings that drop stored messages, and the user's consent to them.
//
// A loss is a clause such as "the change would drop 3 messages"; an empty one means that nothing is
// dropped. The broker counts it. Errors are those of the change itself, and are not explained.
#pragma once

#include <ostream>
#include <string>
#include <string_view>

#include "api/attribute_values.h"
#include "base/result.h"
#include "cli/arguments.h"
#include "cli/cli.h"
#include "client/client.h"

namespace cmq::cmd {

/// Makes the change as `check` says, and returns the loss that has kept it from being made. With
/// LossCheck::none there is never one; with LossCheck::dry_run nothing is changed.
Result<std::string> try_change(client::Client& client, const std::string& queue,
                               const broker::AttributeChanges& changes, broker::LossCheck check);
Result<std::string> try_change(client::Client& client, const std::string& topic,
                               const std::string& name, const client::SubscribeOptions& options,
                               broker::LossCheck check);

/// Returns whether a change may shorten how long deleted messages are kept. A subscription with a
/// target keeps none.
inline bool sets_period(const std::string& /*queue*/, const broker::AttributeChanges& changes) {
    return changes.rewind || changes.rewind_auto.has_value() || changes.retention;
}
inline bool sets_period(const std::string& /*topic*/, const std::string& /*name*/,
                        const client::SubscribeOptions& options) {
    const auto& changes = options.attributes;
    return changes.rewind || changes.rewind_auto.has_value() || changes.retention ||
           !options.to.empty();
}

/// Returns whether a change asks for automatic history. The broker then counts all rewindable
/// messages as lost, although they may well stay.
inline bool sets_auto(const std::string& /*queue*/, const broker::AttributeChanges& changes) {
    return changes.rewind_auto.value_or(false);
}
inline bool sets_auto(const std::string& /*topic*/, const std::string& /*name*/,
                      const client::SubscribeOptions& options) {
    return options.attributes.rewind_auto.value_or(false);
}

/// Returns `loss` for a change that has been made, with `verb` in place of "would drop".
std::string as_done(const std::string& loss, std::string_view verb);

/// Makes a change for which lost history is no obstacle, and says on `err` how much went. `check`
/// and `change` are as for try_change, and so is the result.
Result<std::string> try_change_of_period(client::Client& client, std::ostream& err,
                                         broker::LossCheck check, const auto&... change) {
    // A key may be allowed to make a change, but not to preview it.
    const auto preview =
        sets_period(change...)
            ? try_change(client, change..., broker::LossCheck::dry_run_with_history)
            : std::string();
    auto loss = CMQ_TRY(try_change(client, change..., check));
    if (loss.empty() && preview && !preview->empty())
        err << "cmq: " << as_done(*preview, sets_auto(change...) ? "may drop" : "dropped") << '\n';
    return loss;
}

/// The options --yes and --refuse-loss.
struct Consent {
    bool is_sure = false;  // --yes
    bool refuses = false;  // --refuse-loss

    void describe(Arguments& arguments,
                  const std::string& help_of_yes =
                      "do not ask before dropping messages; required for that without a terminal");
    /// Whether the options alone allow a loss.
    bool is_given() const { return is_sure && !refuses; }
    /// Returns whether lost history needs consent. A script that names a shorter period goes on,
    /// because that is the remedy for a full disk.
    bool guards_history(const Context& context) const {
        return refuses || (!is_sure && context.can_ask());
    }
    /// Succeeds if `loss` is empty or the user accepts it, by --yes or when asked on a terminal.
    /// errors  exists: --refuse-loss, or there is no terminal; internal: the answer is no.
    Status ask(const Context& context, const std::string& loss) const;

    /// Makes a change that drops nothing, or that the user accepts. `change` is as for try_change.
    Status change(const Context& context, client::Client& client, const auto&... change) const {
        using enum broker::LossCheck;
        const auto loss = CMQ_TRY(
            guards_history(context)
                ? try_change(client, change..., refuse_with_history)
                : try_change_of_period(client, context.err, is_given() ? none : refuse, change...));
        if (loss.empty()) return {};
        CMQ_TRY(ask(context, loss));
        CMQ_TRY(try_change(client, change..., none));
        return {};
    }
};

}  // namespace cmq::cmd
