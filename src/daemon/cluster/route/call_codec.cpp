#include "cluster/route/call_codec.h"

#include <algorithm>
#include <array>
#include <type_traits>

#include "api/attributes.h"
#include "api/format_version.h"
#include "broker/codec.h"
#include "broker/reply_fields.h"
#include "broker/tenant_fields.h"

namespace cmq::cluster {
namespace {

/// Finds the fields of a struct between nodes: in `call_fields` below, else in its list for clients
/// (api/answer_fields.h), else in the list of its stored form.
struct CallLists {
    static void fields(auto& visit, auto& all);
};
using Writer = FieldWriter<AnswerVersion, CallLists>;
using Reader = FieldReader<AnswerVersion, CallLists>;

/// Writes or reads the listed fields of one struct (api/fields.h), in the order of their positions.
template <class Visitor>
class ListedFields {
public:
    static void transfer(Visitor visit, auto& all) {
        ListedFields listed;
        fields(listed, all);
        for (const auto& slot : listed.slots_)
            if (slot.member && visit.version.value >= static_cast<std::uint64_t>(slot.since))
                slot.transfer(visit, slot.member);
    }

    template <class T>
    void operator()(broker::FieldPosition at, T& member) {
        add(at, &member, transfer_one<T>);
    }
    template <class T>
    void operator()(broker::FieldPosition at, const char*, T& member, unsigned = 0) {
        add(at, &member, transfer_one<T>);
    }
    void operator()(const char*, const auto&, unsigned = 0) {}
    static bool within(unsigned) { return false; }
    static bool has(const char*, bool) { return true; }
    static void flatten(const char*, const auto&) {}
    static void computed(const auto&...) {}

private:
    using Pointer = std::conditional_t<reads<Visitor>, void*, const void*>;
    struct Slot {
        Pointer member;
        void (*transfer)(Visitor, Pointer);
        broker::Since since;
    };
    template <class T>
    static void transfer_one(Visitor visit, Pointer member) {
        visit(*static_cast<T*>(member));
    }
    [[gnu::noinline]] void add(broker::FieldPosition at, Pointer member,
                               void (*function)(Visitor, Pointer)) {
        CMQ_CHECK(at.number < std::ssize(slots_));
        CMQ_CHECK(slots_[at.number].member == nullptr);
        slots_[at.number] = {member, function, at.since};
    }

    std::array<Slot, 40> slots_{};
};

void call_fields(auto& visit, MaybeConst<broker::ListQueues> auto& v) {
    visit(v.search, v.offset, v.limit, v.dead_letters_to);
}
void call_fields(auto& visit, MaybeConst<broker::ListNames> auto& v) {
    visit(v.prefix, v.from, v.limit);
}
void call_fields(auto& visit, MaybeConst<broker::FindSubscriptions> auto& v) {
    visit(v.topic, v.name, v.target);
}
void call_fields(auto& visit, MaybeConst<broker::GetQueue> auto& v) { visit(v.queue); }
void call_fields(auto& visit, MaybeConst<broker::ListConsumers> auto& v) { visit(v.queue); }
void call_fields(auto& visit, MaybeConst<broker::ConsumerLabel> auto& v) {
    visit(v.program, v.name);
}
void call_fields(auto& visit, MaybeConst<broker::Peek> auto& v) {
    visit(v.queue, v.phase, v.from, v.count, v.deleted);
}
void call_fields(auto& visit, MaybeConst<broker::FindMessages> auto& v) {
    visit.marked(broker::format_22, v.deleted);
    visit(v.queue, v.ids, v.from);
}
void call_fields(auto& visit, MaybeConst<broker::GetResults> auto& v) { visit(v.queue, v.ticket); }
void call_fields(auto& visit, MaybeConst<broker::ReadTicket> auto& v) {
    visit(v.queue, v.ticket, v.after, v.jobs);
}
void call_fields(auto& visit, MaybeConst<broker::ListJobDigests> auto& v) {
    visit(v.queue, v.ticket, v.after);
}
void call_fields(auto& visit, MaybeConst<broker::ListTickets> auto& v) { visit(v.queue, v.from); }
void call_fields(auto& visit, MaybeConst<broker::WatchCursor> auto& v) {
    visit(v.term, v.watch, v.queue, v.complete_from, v.epoch, v.next);
}
void call_fields(auto& visit, MaybeConst<broker::Watch> auto& v) {
    visit(v.queue, v.cursor, v.from, v.with_deleted, v.since_creation, v.ends);
}
void call_fields(auto& visit, MaybeConst<broker::PeekRewind> auto& v) { visit(v.queue, v.to); }
void call_fields(auto& visit, MaybeConst<broker::PeekRestore> auto& v) {
    visit(v.queue, v.since, v.from);
}
void call_fields(auto& visit, MaybeConst<broker::CheckCancelled> auto& v) {
    visit(v.queue, v.handles, v.ids);
}
void call_fields(auto& visit, MaybeConst<broker::PeekLongestRunning> auto& v) { visit(v.queue); }
void call_fields(auto& visit, MaybeConst<broker::GetTraffic> auto& v) { visit(v.queue); }
void call_fields(auto& visit, MaybeConst<broker::GetTopic> auto& v) { visit(v.topic); }
void call_fields(auto& visit, MaybeConst<broker::GetSubscription> auto& v) {
    visit(v.topic, v.name);
}
void call_fields(auto& visit, MaybeConst<broker::ListSubscriptions> auto& v) {
    visit(v.topic, v.search, v.offset, v.limit);
}
void call_fields(auto& visit, MaybeConst<broker::Describe> auto& v) {
    visit(v.kind, v.topic, v.search, v.names, v.offset, v.limit);
}
void call_fields(auto& visit, MaybeConst<broker::Properties> auto& v) {
    visit(v.routing_key, v.tags, v.group, v.attributes, v.priority);
}
void call_fields(auto& visit, MaybeConst<broker::MatchSubscriptions> auto& v) {
    visit(v.topic, v.properties, v.body);
}
void call_fields(auto& visit, MaybeConst<broker::ListKeyLinks> auto& v) {
    visit(v.key, v.is_operator);
}
void call_fields(auto& visit, MaybeConst<broker::ProbeTargets> auto& v) { visit(v.queues); }
void call_fields(auto& visit, MaybeConst<broker::ListSchedulePage> auto& v) {
    visit(v.offset, v.limit);
}
void call_fields(auto& visit, MaybeConst<broker::Query> auto& v) {
    visit(v.space, v.question);
    visit.tail(v.asked, v.is_follow_up);
}
void call_fields(auto& visit, MaybeConst<broker::CountQueues> auto& v) {
    visit(v.search, v.offset, v.limit);
}
void call_fields(auto& visit, MaybeConst<engine::AddNode> auto& v) {
    visit(v.token, v.token_expires, v.peer_address, v.endpoint, v.zone, v.replaces, v.knows, v.key);
    visit.tail(v.copies);
}
void call_fields(auto& visit, MaybeConst<broker::RemoveNode> auto& v) { visit(v.node, v.force); }
void call_fields(auto& visit, MaybeConst<broker::TransferLead> auto& v) { visit(v.node); }
void call_fields(auto& visit, MaybeConst<broker::DrainNode> auto& v) { visit(v.node); }
void call_fields(auto& visit, MaybeConst<broker::QueryTrack> auto& v) {
    visit(v.space, v.id, v.queue, v.from, v.to, v.limit);
}
void call_fields(auto& visit, MaybeConst<broker::TestSubscription> auto& v) {
    visit(v.space, v.topic, v.name);
}

void call_fields(auto& visit, MaybeConst<broker::Refusal> auto& v) {
    visit(v.reason, v.field, v.leader, v.shard);
}
void call_fields(auto& visit, MaybeConst<broker::BodyAt> auto& v) { visit(v.index, v.slot); }
void call_fields(auto& visit, MaybeConst<broker::Origin> auto& v) {
    visit(v.queue, v.born, v.receives, v.reason, v.errors, v.first_received, v.earlier_receives);
}
void call_fields(auto& visit, MaybeConst<broker::Delivery> auto& v) {
    visit(v.id, v.handle, v.body, v.enqueued, v.next_visible, v.first_received, v.receives,
          v.origin, v.copy, v.salt, v.report);
    if (v.report) visit(v.report->job);
    visit(v.attempt, v.sequence);
}
void call_fields(auto& visit, MaybeConst<broker::DeliveryAttempt> auto& v) {
    visit(v.is_redelivery, v.is_last, v.follows_timeout, v.rewound_receives);
}
void call_fields(auto& visit, MaybeConst<broker::QueueCreated> auto& v) { visit(v.id); }
void call_fields(auto& visit, MaybeConst<broker::Sent> auto& v) {
    visit(v.first, v.count, v.duplicate, v.copies, v.salt);
}
void call_fields(auto& visit, MaybeConst<broker::Received> auto& v) { visit(v.deliveries); }
void call_fields(auto& visit, MaybeConst<broker::Deleted> auto& v) { visit(v.failed, v.outcomes); }
void call_fields(auto& visit, MaybeConst<broker::VisibilityChanged> auto& v) {
    visit(v.next_visible, v.lease);
}
void call_fields(auto& visit, MaybeConst<broker::Described> auto& v) {
    visit(v.total, v.queues, v.topics, v.subscriptions);
}
void call_fields(auto& visit, MaybeConst<broker::ReportWanted> auto& v) {
    visit(v.output_bytes_max, v.attempts_max, v.is_redriven);
}
void call_fields(auto& visit, MaybeConst<broker::Watched> auto& v) {
    visit(v.page, v.cursor, v.end);
}
void call_fields(auto& visit, MaybeConst<broker::NodeAdded> auto& v) { visit(v.node); }
void call_fields(auto& visit, MaybeConst<broker::NodeList> auto& v) { visit(v.nodes); }
void call_fields(auto& visit, MaybeConst<broker::TargetsProbed> auto& v) {
    visit(v.missing, v.taking_dead_letters);
}
void call_fields(auto& visit, MaybeConst<broker::CollectFacts> auto& v) { visit(v.from); }
void call_fields(auto& visit, MaybeConst<broker::RecentDrop> auto& v) {
    visit(v.reason, v.messages, v.ago);
}
void call_fields(auto& visit, MaybeConst<broker::Throughput> auto& v) {
    visit(v.taken, v.arrived, v.span, v.age, v.last);
}
void call_fields(auto& visit, MaybeConst<broker::ExpiryStep> auto& v) {
    visit(v.in, v.messages, v.reachable, v.is_near);
}
void call_fields(auto& visit, MaybeConst<broker::QueueFacts> auto& v) {
    visit(v.id, v.space, v.type, v.name, v.target, v.dead_letters, v.failure, v.push,
          v.subscriptions, v.messages, v.ready, v.in_flight, v.parked, v.bytes, v.rewind_bytes,
          v.waited, v.is_paused, v.has_rate, v.messages_max, v.message_bytes_max, v.bytes_max,
          v.in_flight_max, v.receives_max, v.most_received, v.receives, v.blocks_group, v.damaged,
          v.drops, v.accepted, v.waits_by_design, v.attempt.id, v.attempt.receives, v.attempt.state,
          v.attempt.age, v.consumer_seen, v.throughput, v.expiry, v.oldest, v.failing_for,
          v.body_bytes, v.delay_fits, v.retired, v.tickets);
    visit.since(AnswerVersion{21}, v.rewind, v.rewind_auto);
}
void call_fields(auto& visit, MaybeConst<broker::ShardFacts> auto& v) {
    visit(v.queues, v.next, v.is_partial, v.namespaces, v.key_warnings, v.file_operators);
}
void call_fields(auto& visit, MaybeConst<broker::TrackEvent> auto& v) {
    visit(v.what, v.space, v.queue, v.id, v.at, v.caller, v.detail);
}
void call_fields(auto& visit, MaybeConst<broker::TrackLine> auto& v) {
    visit(v.index, v.number, v.event);
}

void call_fields(auto& visit, MaybeConst<broker::PlanShard> auto& v) {
    binary_fields(visit, v);
    visit.tail(v.cancels);
}
void call_fields(auto& visit, MaybeConst<broker::SubscriptionList::Item> auto& v) {
    ListedFields<decltype(visit)>::transfer(visit, v);
    if (v.counts) visit(v.counts->drops, v.counts->is_paused);
}
void call_fields(auto& visit, MaybeConst<broker::Attributes> auto& v) {
    fixed_fields(visit, v, broker::oldest_format, broker::topic_format);
    fixed_fields(visit, v, broker::sqs_format, broker::sqs_format);
    tagged_fields(visit, broker::queue_table, v, broker::format_max);
}
void call_fields(auto& visit, MaybeConst<broker::SubscriptionAttributes> auto& v) {
    fixed_fields(visit, v);
    tagged_fields(visit, broker::subscription_table, v, broker::format_max);
}

// Unlike their stored forms, these structs have their newer fields last, and no marks. The
// fields that format 18 added to JobResult stay at the leader.
void call_fields(auto& visit, MaybeConst<broker::Quotas> auto& v) {
    visit(v.queues, v.topics, v.keys, v.stored_bytes, v.messages_per_second, v.control_per_second,
          v.subscriptions, v.schedules, v.delayed, v.scope, v.suspended);
}
void call_fields(auto& visit, MaybeConst<broker::Usage> auto& v) {
    visit(v.queues, v.topics, v.keys, v.stored_bytes, v.subscriptions, v.schedules, v.delayed);
}
void call_fields(auto& visit, MaybeConst<broker::KeyDefinition> auto& v) {
    visit(v.id, v.space, v.sealed_secret, v.sealed_token, v.description, v.rights, v.enabled,
          v.allow_sha1, v.allow_unsigned_at, v.expires, v.parent, v.for_console, v.name, v.origin,
          v.successor);
}
void call_fields(auto& visit, MaybeConst<broker::JobRun> auto& v) {
    visit(v.status, v.duration, v.is_cut, v.is_open);
}
void call_fields(auto& visit, MaybeConst<broker::JobResult> auto& v) {
    visit(v.sequence, v.body_start, v.attempts_max, v.outcome, v.attempts, v.reason, v.run, v.line,
          v.digest, v.redeliveries_max, v.redeliveries, v.is_cancelled, v.lacks_output);
}

// A command and the usage of a shard travel in their stored forms.
void call_fields(Writer& visit, const broker::Command& command) {
    std::string bytes;
    broker::encode(command, bytes);
    visit(bytes);
}
void call_fields(Reader& visit, broker::Command& command) {
    auto read = broker::decode(visit.in.text());
    visit.require(read.has_value());
    if (read) command = *std::move(read);
}
void call_fields(Writer& visit, const broker::ShardState& state) {
    visit(state.report, state.owners, state.loads);
    FieldWriter{visit.out}(state.usage);
}
void call_fields(Reader& visit, broker::ShardState& state) {
    visit(state.report, state.owners, state.loads);
    FieldReader{visit.in}(state.usage);
}

/// Skips the question's fields, which end the call.
template <int index>
void call_fields(Reader& visit, broker::RetiredQuestion<index>&) {
    visit.in.raw(visit.in.left());
}

void CallLists::fields(auto& visit, auto& all) {
    if constexpr (requires { call_fields(visit, all); }) {
        call_fields(visit, all);
    } else if constexpr (requires { broker::fields(visit, all); }) {
        ListedFields<decltype(visit)>::transfer(visit, all);
    } else {
        OwnLists::fields(visit, all);
    }
}

}  // namespace

std::string encode(const Call& call, std::chrono::milliseconds waited) {
    std::string bytes(1, static_cast<char>(newest_answers.value));
    Writer out(Encoder(bytes), newest_answers);
    out(waited, call.wait, call.remote, call.key, call.what);
    if (receive_in(call)) out.implied(call.label);
    return bytes;
}

Result<WaitingCall> decode_call(std::string_view bytes) {
    Decoder in(bytes);
    Reader visit(in, {in.u8()});
    if (visit.version < oldest_answers) return fail(Code::corrupt, "not a call");
    WaitingCall read;
    read.version = std::min(visit.version, newest_answers);
    visit(read.waited, read.call.wait, read.call.remote, read.call.key, read.call.what);
    if (!in.done() && receive_in(read.call)) visit.implied(read.call.label);
    if (!in.done()) return fail(Code::corrupt, "not a call");
    return read;
}

std::string encode(const broker::Answer& answer, AnswerVersion version) {
    std::size_t size = 256;
    for (const auto& body : answer.bodies) size += body.text.size() + body.properties.size() + 16;
    std::string bytes;
    bytes.reserve(size);
    Writer out(Encoder(bytes).u8(static_cast<std::uint8_t>(version.value)), version);
    out(answer.outcome.has_value());
    answer.outcome ? out(*answer.outcome) : out(answer.outcome.error());
    out(answer.bodies.size());
    for (const auto& body : answer.bodies) out(body.is_damaged(), body.text, body.properties);
    return bytes;
}

namespace {

bool has_its_bodies(const broker::Answer& answer) {
    if (!answer.outcome) return true;
    const auto* received = std::get_if<broker::Received>(&*answer.outcome);
    const auto* peeked = std::get_if<broker::Peeked>(&*answer.outcome);
    if (const auto* watched = std::get_if<broker::Watched>(&*answer.outcome))
        peeked = &watched->page;
    const auto count = received ? received->deliveries.size() : peeked ? peeked->items.size() : 0;
    return answer.bodies.size() == count;
}

}  // namespace

Result<broker::Answer> decode_answer(std::string bytes) {
    const auto owner = make_blob(std::move(bytes));
    const auto corrupt = [] { return fail(Code::corrupt, "not an answer to a call"); };
    Decoder in(*owner);
    Reader visit(in, {in.u8()});
    if (visit.version < oldest_answers) return corrupt();
    broker::Answer answer;
    if (in.u8() != 0) {
        broker::Reply reply;
        visit(reply);
        answer.outcome = std::move(reply);
    } else {
        broker::Refusal refusal;
        visit(refusal);
        // A reason of a newer release, whose meaning is unknown here.
        if (refusal.reason > broker::last_reason) refusal.reason = broker::Reason::unknown_outcome;
        answer.outcome = tl::unexpected(std::move(refusal));
    }
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        bool is_damaged = false;
        broker::Body body{owner, {}, {}};
        visit(is_damaged, body.text, body.properties);
        if (is_damaged) body = {};
        answer.bodies.push_back(std::move(body));
    }
    if (!in.done() || !has_its_bodies(answer)) return corrupt();
    return answer;
}

}  // namespace cmq::cluster
