// cmd/plan/loss.h: asks the broker what a change would drop, and warns or refuses.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "cli/arguments.h"
#include "client/client.h"

namespace cmq::cmd {

struct LossForecast {
    std::string certain{};        // "would drop 2 of 5 messages"; --refuse-loss refuses it
    std::string possible{};       // "may drop ...": that needs further bad luck
    std::uint64_t undeleted = 0;  // stored messages and tickets in `certain`; 1 if nobody can count
    std::uint64_t expiring = 0;   // messages in `possible` that a shorter retention puts at risk
};

/// `name` is a queue, or TOPIC.SUBSCRIPTION.
Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const broker::AttributeChanges& changes,
                                   client::DeclaredQueues declared = {});
Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const client::SubscribeOptions& changes,
                                   client::DeclaredQueues declared = {});
/// It is empty if the broker cannot tell: only later messages are at stake.
LossForecast forecast_topic_loss(client::Client& client, const std::string& topic,
                                 const broker::AttributeChanges& changes,
                                 client::DeclaredQueues declared = {});

struct LossCheck {
    bool refuses = false;

    void describe(Arguments& arguments);
    /// Warns of a forecast for `name`. errors  exists: it `refuses` instead.
    Status report(const std::string& name, const LossForecast& loss, std::ostream& err) const;
    Status run(client::Client& client, const std::string& name, const auto& changes,
               std::ostream& err) const {
        const auto loss = CMQ_TRY(forecast_loss(client, name, changes));
        return report(name, loss, err);
    }
};

}  // namespace cmq::cmd
