// cli/consent.h: changes of settings that drop stored messages, and the user's consent to them.
//
// A loss is a clause such as "the change would drop 3 messages"; an empty one means that nothing is
// dropped. The broker counts it. Errors are those of the change itself, and are not explained.
#pragma once

#include <string>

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

/// Returns what the change would drop, and changes nothing.
inline Result<std::string> loss_of(client::Client& client, const std::string& queue,
                                   const broker::AttributeChanges& changes) {
    return try_change(client, queue, changes, broker::LossCheck::dry_run);
}
inline Result<std::string> loss_of(client::Client& client, const std::string& topic,
                                   const std::string& name,
                                   const client::SubscribeOptions& options) {
    return try_change(client, topic, name, options, broker::LossCheck::dry_run);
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
    /// Succeeds if `loss` is empty or the user accepts it, by --yes or when asked on a terminal.
    /// errors  exists: --refuse-loss, or there is no terminal; internal: the answer is no.
    Status ask(const Context& context, const std::string& loss) const;

    /// Makes a change that drops nothing, or that the user accepts. `change` is as for try_change.
    Status change(const Context& context, client::Client& client, const auto&... change) const {
        using enum broker::LossCheck;
        const auto loss = CMQ_TRY(try_change(client, change..., is_given() ? none : refuse));
        if (loss.empty()) return {};
        CMQ_TRY(ask(context, loss));
        CMQ_TRY(try_change(client, change..., none));
        return {};
    }
};

}  // namespace cmq::cmd
