// cmd/plan/loss.h: asks the broker what a change would drop, and warns or refuses.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "cli/arguments.h"
#include "client/client.h"

namespace cmq::cmd {

struct LossForecast {
    std::string certain{};        // describes a sure or uncountable loss; --refuse-loss then fails
    std::string possible{};       // describes a loss that depends on future events
    std::uint64_t undeleted = 0;  // unconsumed messages and job result sets lost; 1 if uncountable
    std::uint64_t expiring = 0;   // messages that a shorter retention may drop later
};

/// Asks the broker which messages `changes` would drop. `name` is a queue, or TOPIC.SUBSCRIPTION.
Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const broker::AttributeChanges& changes,
                                   client::DeclaredQueues declared = {});
Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const client::SubscribeOptions& changes,
                                   client::DeclaredQueues declared = {});
/// Asks the broker what `changes` to a topic would drop. If the request fails, the forecast is
/// empty. That is safe, because changing a topic can only affect future messages.
LossForecast forecast_topic_loss(client::Client& client, const std::string& topic,
                                 const broker::AttributeChanges& changes,
                                 client::DeclaredQueues declared = {});

/// The option --refuse-loss, and the check that warns of a change that drops data, or refuses it.
struct LossCheck {
    bool refuses = false;  // --refuse-loss was given

    void describe(Arguments& arguments);
    /// Warns of `loss` in the queue `name`. If --refuse-loss was given and the loss is certain,
    /// fails with the code `exists` instead.
    Status report(const std::string& name, const LossForecast& loss, std::ostream& err) const;
    Status run(client::Client& client, const std::string& name, const auto& changes,
               std::ostream& err) const {
        const auto loss = CMQ_TRY(forecast_loss(client, name, changes));
        return report(name, loss, err);
    }
};

}  // namespace cmq::cmd
