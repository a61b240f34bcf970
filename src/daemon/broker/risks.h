// broker/risks.h: declares the data loss that each broker command can cause, or why it causes none.
// A command with no risk_of overload does not compile. A few settings declare their risks here too.
#pragma once

#include <array>
#include <concepts>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "api/attribute_table.h"
#include "api/cluster.h"
#include "api/risk.h"
#include "broker/codec.h"
#include "broker/command.h"
#include "broker/track.h"

namespace cmq::broker {

struct OtherSetting {
    std::string_view name;  // the setting's name in the HTTP API
    Risk risk;
};
inline constexpr std::array other_queue_settings{
    OtherSetting{"firstQueryInterval", Risk(Loss::transactions, When::lowered)},
    OtherSetting{"maxQueryCount", Risk(Loss::transactions, When::lowered)},
    OtherSetting{"labels", loses_nothing("they mean nothing to the broker")},
};
inline constexpr auto filter_risk = loses_nothing("it only selects among later messages");
inline constexpr std::array other_subscription_settings{
    OtherSetting{"endpoint",
                 Risk(Loss::expiry | Loss::late | Loss::given_up | Loss::undeliverable)},
    OtherSetting{"notifyStrategy", Risk(Loss::given_up)},
    OtherSetting{"notifyContentFormat", Risk(Loss::given_up)},
    OtherSetting{"secret", Risk(Loss::given_up)},
    OtherSetting{"keepOldSecretSeconds", Risk(Loss::given_up, When::lowered)},
    OtherSetting{"filterTag", filter_risk},
    OtherSetting{"bindingKey", filter_risk},
    OtherSetting{"filterPolicy", filter_risk},
    OtherSetting{"filterBody", filter_risk},
};
// Fails if SetSubscription gains a field that other_subscription_settings does not list. The 3
// exempt fields are the topic name, the subscription name and the attributes (api/attributes.h).
static_assert(field_count<SetSubscription>() == other_subscription_settings.size() + 3,
              "a setting does not declare what it can lose");

template <class T, class... Commands>
concept AmongCommands = (std::same_as<T, Commands> || ...);

/// The commands for which a dry run (the query PeekChange) can predict the loss of data.
template <class T>
concept Judged =
    AmongCommands<T, SetQueueAttributes, SetSubscription, DeleteQueue, ClearQueue, Unsubscribe>;

constexpr Risk risk_of(const AmongCommands<SetQueueAttributes, SetSubscription> auto&) {
    return loses_nothing("each setting has a declaration of its own");
}
constexpr Risk risk_of(const DeleteQueue&) {
    return Risk(Loss::removal | Loss::history | Loss::tickets | Loss::late);
}
constexpr Risk risk_of(const ClearQueue& command) {
    return Risk(Loss::removal | Loss::history | (command.resets ? Loss::tickets : 0U));
}
constexpr Risk risk_of(const Unsubscribe&) { return Risk(Loss::removal); }

/// These commands remove only the data that they name, such as messages, job results or schedules.
constexpr Risk risk_of(
    const AmongCommands<DeleteMessages, DeleteSelected, CancelMessage, EditMessage, DeleteResults,
                        ChangeTicket, EndTransactions, RemoveSchedule, SetAuditRetention> auto&) {
    return Risk(Loss::removal);
}
/// These commands advance time, so data may expire. Clients can move the clock only in development.
constexpr Risk risk_of(const AmongCommands<MoveClock, SetTime, Tick> auto&) {
    return Risk(Loss::expiry | Loss::history | Loss::tickets | Loss::transactions);
}
/// These delivery commands may drop messages under configured limits, such as a maximum backlog.
constexpr Risk risk_of(
    const AmongCommands<Publish, RunSchedule, Receive, ChangeVisibility, ReleaseSelected, Settle,
                        DeliverOutbox, ConfirmOutbox> auto&) {
    return Risk(Loss::overflow | Loss::late | Loss::given_up | Loss::undeliverable);
}

constexpr Risk risk_of(const AmongCommands<CreateQueue, CreateTopic, Subscribe, AddSchedule, Send,
                                           Unreceive, RewindQueue> auto&) {
    return loses_nothing("it only adds or restores");
}
constexpr Risk risk_of(const AmongCommands<MoveMessages, RedriveSelected> auto&) {
    return loses_nothing("a message stays where it is unless its target takes it");
}
constexpr Risk risk_of(const AmongCommands<DeleteNamespace, RetireShard, DropShard> auto&) {
    return loses_nothing("it is refused while messages can be there");
}
constexpr Risk risk_of(const AmongCommands<CreateNamespace, SetNamespace, CreateKey, SetKey,
                                           RotateKey, DeleteKey, DeclareKeys> auto&) {
    return loses_nothing("rights and quotas only decide whether a request is refused");
}
constexpr Risk risk_of(
    const AmongCommands<SetScale, ChangeLayout, AdoptDirectory, BeginSplit, DecideSplit,
                        BecomeShard, TrimShard, BeginEpoch, EndRecovery, PauseShard> auto&) {
    return loses_nothing("a shard gives up only what another one has");
}
constexpr Risk risk_of(
    const AmongCommands<FoundCluster, AddNode, SetNode, DropNode, RaiseFormat, SkipNumbers,
                        RepairQueryLimits, RecordCall, AdvanceRotation, Reseal, NoteUsage> auto&) {
    return loses_nothing("it touches no message");
}

// The requests below manage the cluster, and are not commands in the log.
constexpr Risk risk_of(const RemoveShard& request) {
    return request.is_lost ? Risk(Loss::removal)
                           : loses_nothing("it is refused while messages can be there");
}
constexpr Risk risk_of(const AmongCommands<RemoveNode, TransferLead, DrainNode, PlanShard> auto&) {
    return loses_nothing("a majority of the replicas keeps all that was acknowledged");
}
constexpr Risk risk_of(
    const AmongCommands<DescribeCluster, CreateJoinToken, TestSubscription, QueryTrack,
                        RotateSecrets, SurveyCluster, Diagnose> auto&) {
    return loses_nothing("it touches no message");
}

template <class Request>
concept DeclaresRisk = requires(const Request& request) {
    risk_of(request);
};

template <class... Requests>
constexpr bool declare_risks(const std::variant<Requests...>*) {
    return (DeclaresRisk<Requests> && ...);
}
static_assert(declare_risks(static_cast<AnyAction*>(nullptr)), "declare what the command can lose");

/// Builds a query that predicts the data loss from `command`; nothing if its type has no dry run.
/// The prediction assumes that the encoded SetQueueAttributes commands in `declared` run first.
inline std::optional<Query> peek_change(const Command& command,
                                        const std::vector<std::string>& declared = {}) {
    return std::visit(
        [&]<class Asked>(const Asked& action) -> std::optional<Query> {
            if constexpr (Judged<Asked>) {
                Namespace space = command.space;
                PeekChange question{std::string(action.traits().target)};
                encode(command, question.command);
                if constexpr (requires { action.name; }) {
                    space = space_of(space, Kind::subscription);
                    question.queue.append(".").append(action.name);
                }
                if (declared.empty()) return Query{space, question};
                return Query{space, PeekDeclared{question.queue, question.command, declared}};
            } else {
                return std::nullopt;
            }
        },
        command.action);
}

}  // namespace cmq::broker
