// cmd/plan/loss.h: asks the broker what a change would drop, and warns or refuses.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "cli/arguments.h"
#include "client/client.h"

namespace cmq::cmd {

struct LossForecast {
    std::string certain{};        // "would drop 2 of 5 messages": a loss that --refuse-loss refuses
    std::string possible{};       // "may drop ...": a loss that depends on later events
    std::uint64_t undeleted = 0;  // messages and job batches certainly lost; 1 if uncountable
    std::uint64_t expiring = 0;   // messages that a shorter retention may drop later
};

/// Asks the broker what `changes` would drop. `name` is a queue, or TOPIC.SUBSCRIPTION.
Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const broker::AttributeChanges& changes,
                                   client::DeclaredQueues declared = {});
Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const client::SubscribeOptions& changes,
                                   client::DeclaredQueues declared = {});
/// Asks the broker what `changes` to a topic would drop. Returns an empty forecast if the broker
/// cannot tell, since only future messages are at stake.
LossForecast forecast_topic_loss(client::Client& client, const std::string& topic,
                                 const broker::AttributeChanges& changes,
                                 client::DeclaredQueues declared = {});

/// The option --refuse-loss, and the check that warns of a change that drops data, or refuses it.
struct LossCheck {
    bool refuses = false;  // --refuse-loss was given

    void describe(Arguments& arguments);
    /// Warns of `loss` in the queue `name`. errors  exists: `refuses` is set and a loss is certain.
    Status report(const std::string& name, const LossForecast& loss, std::ostream& err) const;
    Status run(client::Client& client, const std::string& name, const auto& changes,
               std::ostream& err) const {
        const auto loss = CMQ_TRY(forecast_loss(client, name, changes));
        return report(name, loss, err);
    }
};

}  // namespace cmq::cmd
