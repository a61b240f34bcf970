#include <doctest/doctest.h>

#include <set>
#include <string>
#include <type_traits>
#include <utility>

#include "broker/codec.h"

namespace cmq::broker::traits_test {
namespace {

struct WithoutTraits {
    std::string_view queue;
};
struct WithOtherTraits {
    FormatVersion format;
    [[maybe_unused]] FormatVersion traits() const { return format; }
};
template <class Candidate>
concept CanBeAnAction = requires {
    typename OneOf<Tick, Candidate>;
};

static_assert(HasTraits<Send> && CanBeAnAction<Send>);
static_assert(!HasTraits<WithoutTraits> && !CanBeAnAction<WithoutTraits>);
static_assert(!HasTraits<WithOtherTraits> && !CanBeAnAction<WithOtherTraits>);

// No trait can be left out.
static_assert(std::is_constructible_v<Traits, FormatVersion, Repetition, Issuer, Cost, Effect,
                                      std::string_view, Payload, Needs>);
static_assert(!std::is_constructible_v<Traits, FormatVersion, Repetition, Issuer, Cost, Effect,
                                       std::string_view, Payload>);
static_assert(!std::is_default_constructible_v<Traits> && !std::is_aggregate_v<Traits>);

template <std::size_t... places>
std::vector<Action> default_actions(std::index_sequence<places...>) {
    return {std::variant_alternative_t<places, AnyAction>{}...};
}

/// One of each command, with default values.
std::vector<Action> default_actions() {
    return default_actions(std::make_index_sequence<std::variant_size_v<AnyAction>>());
}

using Places = std::set<std::size_t>;

template <class... Commands>
Places places_of() {
    return {Action(Commands{}).index()...};
}

/// The places in Action of the commands that have `value` for `trait` by default.
template <class Value>
Places having(Value Traits::*trait, Value value) {
    Places places;
    for (const auto& action : default_actions())
        if (traits_of(action).*trait == value) places.insert(action.index());
    return places;
}

/// Returns the version of a command after `change`, and checks that it can be read back.
template <class Changed>
std::uint64_t version_with(void (*change)(Changed&)) {
    Changed command{};
    change(command);
    std::string bytes;
    encode({Namespace{1}, command}, bytes);
    CHECK(decode(bytes).has_value());
    CHECK(version_of(bytes) == command.traits().format);
    return version_of(bytes).value;
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("traits: the codec reads every command of Action") {
        for (const auto& action : default_actions()) {
            CAPTURE(action.index());
            std::string bytes;
            encode({Namespace{1}, action}, bytes);
            const auto back = decode(bytes);
            REQUIRE(back);
            CHECK(back->action.index() == action.index());
        }
    }

    TEST_CASE("traits: each command has the version that introduced it") {
        const auto since = [](std::uint64_t version) {
            return having(&Traits::format, FormatVersion{version});
        };
        CHECK(since(1) ==
              places_of<FoundCluster, CreateQueue, SetQueueAttributes, DeleteQueue, ClearQueue,
                        RewindQueue, Send, Receive, DeleteMessages, ChangeVisibility, Unreceive,
                        Tick, AddNode, SetNode, DropNode, RaiseFormat>());
        CHECK(since(2) == places_of<SetTime>());
        CHECK(since(3) ==
              places_of<CreateTopic, Publish, Subscribe, SetSubscription, Unsubscribe, Settle,
                        CancelMessage, MoveMessages, AddSchedule, RemoveSchedule, RunSchedule>());
        CHECK(since(7) == places_of<MoveClock, EndTransactions>());
        CHECK(since(10) == places_of<SkipNumbers>());
        CHECK(since(11) == places_of<RepairQueryLimits>());
        CHECK(since(12) == places_of<DeleteSelected, RedriveSelected>());
        CHECK(since(14) == places_of<CreateNamespace, SetNamespace, DeleteNamespace, CreateKey,
                                     SetKey, RotateKey, DeleteKey, DeclareKeys, SetAuditRetention,
                                     RecordCall, AdvanceRotation, Reseal>());
        CHECK(since(15) == places_of<SetScale, ChangeLayout, AdoptDirectory, BeginSplit,
                                     DecideSplit, BecomeShard, TrimShard, BeginEpoch, EndRecovery,
                                     PauseShard, DeliverOutbox, ConfirmOutbox>());
        CHECK(since(16) ==
              places_of<ReleaseSelected, DeleteResults, RetireShard, DropShard, NoteUsage>());
        CHECK(since(17) == places_of<ChangeTicket, EditMessage>());
        CHECK(since(20) == places_of<RestoreMessages, EndAddedHistory>());
        CHECK(since(22) == places_of<TrimHistory>());
    }

    TEST_CASE("traits: a later field raises the version of its command") {
        CHECK(version_with<MoveClock>([](auto& c) { c.hold = 0; }) == 17);
        CHECK(version_with<SetNode>([](auto& c) { c.key = "k"; }) == 2);
        CHECK(version_with<CreateQueue>([](auto& c) { c.attributes.rewind = 1; }) == 1);
        CHECK(version_with<CreateQueue>([](auto& c) { c.attributes.rewind_auto = false; }) == 22);
        CHECK(version_with<SetQueueAttributes>([](auto& c) {
                  c.attributes.rewind_auto = true;
                  c.loss_check = LossCheck::refuse_with_history;
              }) == 22);
        CHECK(version_with<CreateQueue>([](auto& c) { c.attributes.fifo = false; }) == 3);
        CHECK(version_with<CreateQueue>([](auto& c) { c.attributes.max_queries = 1; }) == 7);
        CHECK(version_with<SetQueueAttributes>([](auto& c) { c.attributes.delay = 0; }) == 9);
        CHECK(version_with<CreateTopic>([](auto& c) { c.attributes.max_queries = 1; }) == 3);
        CHECK(version_with<CreateTopic>([](auto& c) { c.attributes.sqs_ranges = true; }) == 9);
        CHECK(version_with<Send>([](auto& c) { c.stream.source = "s"; }) == 3);
        CHECK(version_with<Send>([](auto& c) { c.properties.group = "g"; }) == 3);
        CHECK(version_with<Send>([](auto& c) { c.dedup_by = DedupBy::id; }) == 9);
        CHECK(version_with<Send>([](auto& c) { c.skips_delay = true; }) == 9);
        CHECK(version_with<Send>([](auto& c) { c.counted_bytes = 1; }) == 9);
        CHECK(version_with<Receive>([](auto& c) { c.visibility_timeout = 1; }) == 7);
        CHECK(version_with<Receive>([](auto& c) { c.sqs_rules = true; }) == 9);
        CHECK(version_with<DeleteMessages>([](auto& c) { c.may_be_late = true; }) == 9);
        CHECK(version_with<ChangeVisibility>([](auto& c) { c.delay = 0; }) == 3);
        CHECK(version_with<ChangeVisibility>([](auto& c) { c.reason = "timeout"; }) == 12);
        CHECK(version_with<ChangeVisibility>([](auto& c) { c.dead_letter = true; }) == 12);
        CHECK(version_with<DeleteSelected>([](auto& c) { c.consumes = true; }) == 16);
        CHECK(version_with<ReleaseSelected>([](auto& c) { c.attempts = {1}; }) == 17);
        CHECK(version_with<ReleaseSelected>([](auto& c) { c.delay = 0; }) == 16);
        CHECK(version_with<Publish>([](auto& c) { c.dedup_by = DedupBy::content; }) == 9);
        CHECK(version_with<Publish>([](auto& c) { c.has_envelope = true; }) == 9);
        CHECK(version_with<Publish>([](auto& c) { c.follows.push_back("id"); }) == 22);
        CHECK(version_with<Publish>([](auto& c) { c.follows_group = ""; }) == 22);
        CHECK(version_with<Publish>([](auto& c) { c.link_id = "id"; }) == 22);
        CHECK(version_with<Subscribe>([](auto& c) { c.policy = "{}"; }) == 9);
        CHECK(version_with<Subscribe>([](auto& c) { c.policy_of_body = true; }) == 9);
        CHECK(version_with<Subscribe>([](auto& c) { c.content = Content::envelope; }) == 9);
        CHECK(version_with<Subscribe>([](auto& c) { c.content = Content::scf; }) == 11);
        CHECK(version_with<Subscribe>([](auto& c) { c.may_lack_queue = true; }) == 19);
        CHECK(version_with<SetSubscription>([](auto& c) { c.policy = ""; }) == 9);
        CHECK(version_with<SetSubscription>([](auto& c) { c.policy_of_body = false; }) == 9);
        CHECK(version_with<SetSubscription>([](auto& c) { c.content = Content::envelope; }) == 9);
        CHECK(version_with<SetSubscription>([](auto& c) { c.content = Content::scf; }) == 11);
        CHECK(version_with<RunSchedule>([](auto& c) { c.failure = ""; }) == 11);
        CHECK(version_with<AddNode>([](auto& c) { c.copies = first_shard; }) == 15);
        CHECK(version_with<CreateNamespace>([](auto& c) { c.home = first_shard; }) == 15);
        CHECK(version_with<SetNamespace>([](auto& c) { c.quotas.suspended = false; }) == 16);
        CHECK(version_with<Send>([](auto& c) { c.follows.push_back("id"); }) == 16);
        CHECK(version_with<Send>([](auto& c) { c.follows_group = ""; }) == 20);
        CHECK(version_with<Send>([](auto& c) { c.ticket = "t"; }) == 16);
        CHECK(version_with<Send>([](auto& c) { c.first_job = 1; }) == 17);
        CHECK(version_with<Send>([](auto& c) { c.redeliveries = 1; }) == 17);
        CHECK(version_with<DeleteMessages>([](auto& c) { c.report = Report{}; }) == 16);
        CHECK(version_with<ChangeVisibility>([](auto& c) { c.cancelled = MessageId{1}; }) == 21);
        CHECK(version_with<DeleteMessages>([](auto& c) { c.is_damaged = true; }) == 21);
        CHECK(version_with<ChangeTicket>([](auto& c) { c.older_than = 0; }) == 21);
        CHECK(version_with<SetQueueAttributes>(
                  [](auto& c) { c.loss_check = LossCheck::refuse_with_history; }) == 21);
        CHECK(version_with<ChangeVisibility>([](auto& c) { c.report = Report{}; }) == 16);
        CHECK(version_with<ChangeVisibility>([](auto& c) { c.needs_lease = true; }) == 17);
        CHECK(version_with<DeleteMessages>([](auto& c) { c.report = Report{{.is_open = true}}; }) ==
              17);
        CHECK(version_with<Send>([](auto& c) { c.halt_after = 0; }) == 18);
        CHECK(version_with<Receive>([](auto& c) { c.worker.id = {1}; }) == 18);
        CHECK(version_with<ChangeTicket>([](auto& c) { c.halt_after = 0; }) == 18);
        CHECK(ChangeTicket{"q", "t", TicketOperation::restart}.traits().format == outcome_format);
        CHECK(ChangeTicket{"q", "t", TicketOperation::mark_read}.traits().format == format_19);
        CHECK(ChangeTicket{"q", "t", TicketOperation::rerun}.traits().format == format_20);
        CHECK(version_with<CancelMessage>([](auto& c) { c.may_be_running = true; }) == 20);
        CHECK(version_with<CancelMessage>([](auto& c) { c.superseded = 0; }) == 22);
    }

    TEST_CASE("traits: only receives and commands that name what they change can be repeated") {
        CHECK(having(&Traits::repetition, Repetition::harmless) ==
              places_of<Receive, DeclareKeys, DeliverOutbox>());
        CHECK(
            having(&Traits::repetition, Repetition::no_effect) ==
            places_of<DeleteMessages, ChangeVisibility, Unreceive, EndTransactions, AdvanceRotation,
                      Reseal, PauseShard, DeleteResults, RetireShard, ChangeTicket>());
        CHECK(Send{"q", 0, "id", {}}.traits().repetition == Repetition::no_effect);
        CHECK(Publish{"t", "id", {}, {}}.traits().repetition == Repetition::no_effect);
    }

    TEST_CASE("traits: what a leader proposes by itself is internal") {
        CHECK(
            having(&Traits::issuer, Issuer::internal) ==
            places_of<FoundCluster, Tick, AddNode, SetNode, DropNode, RaiseFormat, SetTime, Settle,
                      RunSchedule, SkipNumbers, RepairQueryLimits, ChangeLayout, AdoptDirectory,
                      BeginSplit, DecideSplit, BecomeShard, TrimShard, BeginEpoch, EndRecovery,
                      ConfirmOutbox, DropShard, NoteUsage, EndAddedHistory, TrimHistory>());
    }

    TEST_CASE("traits: messages are charged to their queue or topic, and making room is free") {
        CHECK(having(&Traits::cost, Cost::send) == places_of<Send>());
        CHECK(having(&Traits::cost, Cost::publish) == places_of<Publish>());
        CHECK(having(&Traits::cost, Cost::receive) == places_of<Receive>());
        CHECK(having(&Traits::cost, Cost::free) ==
              places_of<DeleteMessages, DeleteSelected, ChangeVisibility, Unreceive,
                        EndTransactions, DeclareKeys, RecordCall, AdvanceRotation, Reseal,
                        PauseShard, DeliverOutbox, DeleteResults, RetireShard>());
        CHECK(Send{"q", 0, "id", {}}.traits().target == "q");
        CHECK(Receive{"q"}.traits().target == "q");
        CHECK(Publish{"t", "id", {}, {}}.traits().target == "t");
    }

    TEST_CASE("traits: commands say what they do to messages and their ids") {
        CHECK(having(&Traits::effect, Effect::enqueues) ==
              places_of<Send, Publish, EndTransactions, RunSchedule>());
        CHECK(having(&Traits::effect, Effect::empties) == places_of<ClearQueue, DeleteQueue>());
        CHECK(having(&Traits::effect, Effect::uses_ids) ==
              places_of<MoveMessages, RedriveSelected, SkipNumbers, BecomeShard, DeliverOutbox,
                        ConfirmOutbox, EditMessage>());
        CHECK(having(&Traits::effect, Effect::may_use_ids) == places_of<Tick>());
        CHECK(ClearQueue{"q"}.traits().target == "q");
        CHECK(DeleteQueue{"q"}.traits().target == "q");
    }

    TEST_CASE("traits: the payload has a command's bodies, properties and endpoint") {
        const auto is_whole = [](const auto& command) {
            const auto payload = command.traits().payload;
            if constexpr (requires { command.bodies; })
                return payload.bodies == &command.bodies;
            else
                return payload.bodies == nullptr;
        };
        for (const auto& action : default_actions()) {
            CAPTURE(action.index());
            CHECK(std::visit(is_whole, action));
        }
        CHECK(Send{"q", 0, "", {}, {}, {}, "block"}.traits().payload.properties == "block");
        CHECK(Publish{"t", "", {}, {}, "block"}.traits().payload.properties == "block");

        const Subscribe subscribe{"t", "s"};
        CHECK(subscribe.traits().payload.endpoint == &subscribe.to);
        SetSubscription set{"t", "s"};
        CHECK(set.traits().payload.endpoint == nullptr);
        const auto& endpoint = set.to.emplace();
        CHECK(set.traits().payload.endpoint == &endpoint);

        const auto part = with_bodies({{}, RunSchedule{1, {}, {}, {"a", "b", "c"}}}, 1, 1);
        CHECK(bodies_of(part.action) == std::vector<std::string_view>{"b"});
    }
}

}  // namespace cmq::broker::traits_test
