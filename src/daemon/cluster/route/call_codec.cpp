#include "cluster/route/call_codec.h"

#include <algorithm>
#include <array>
#include <concepts>
#include <tuple>
#include <type_traits>

#include "api/attributes.h"
#include "api/format_version.h"
#include "base/bytes.h"
#include "broker/codec.h"
#include "broker/reply_fields.h"
#include "broker/tenant_fields.h"

namespace cmq::cluster {
namespace {

AnswerVersion version_in(std::string_view bytes) { return {Decoder(bytes).u8()}; }

template <class T, class Of>
concept is = std::same_as<std::remove_const_t<T>, Of>;
template <class T>
concept Empty = std::is_empty_v<T>;

// The members of each struct, in their order on the wire.
auto members(Empty auto&) { return std::tie(); }
auto members(is<broker::ListQueues> auto& q) {
    return std::tie(q.search, q.offset, q.limit, q.dead_letters_to);
}
auto members(is<broker::ListNames> auto& q) { return std::tie(q.prefix, q.from, q.limit); }
auto members(is<broker::FindSubscriptions> auto& q) { return std::tie(q.topic, q.name, q.target); }
auto members(is<broker::GetQueue> auto& q) { return std::tie(q.queue); }
auto members(is<broker::ListConsumers> auto& q) { return std::tie(q.queue); }
auto members(is<broker::ConsumerLabel> auto& q) { return std::tie(q.program, q.name); }
auto members(is<broker::Peek> auto& q) {
    return std::tie(q.queue, q.phase, q.from, q.count, q.deleted);
}
auto members(is<broker::FindMessages> auto& q) { return std::tie(q.queue, q.ids, q.from); }
auto members(is<broker::GetResults> auto& q) { return std::tie(q.queue, q.ticket); }
auto members(is<broker::ReadTicket> auto& q) {
    return std::tie(q.queue, q.ticket, q.after, q.jobs);
}
auto members(is<broker::ListTickets> auto& q) { return std::tie(q.queue, q.from); }
auto members(is<broker::WatchCursor> auto& q) {
    return std::tie(q.term, q.watch, q.queue, q.complete_from, q.epoch, q.next);
}
auto members(is<broker::Watch> auto& q) {
    return std::tie(q.queue, q.cursor, q.from, q.with_deleted, q.since_creation, q.ends);
}
auto members(is<broker::PeekRewind> auto& q) { return std::tie(q.queue, q.to); }
auto members(is<broker::PeekRestore> auto& q) { return std::tie(q.queue, q.since, q.from); }
auto members(is<broker::CheckCancelled> auto& q) { return std::tie(q.queue, q.handles, q.ids); }
auto members(is<broker::PeekLongestRunning> auto& q) { return std::tie(q.queue); }
auto members(is<broker::GetTraffic> auto& q) { return std::tie(q.queue); }
auto members(is<broker::GetTopic> auto& q) { return std::tie(q.topic); }
auto members(is<broker::GetSubscription> auto& q) { return std::tie(q.topic, q.name); }
auto members(is<broker::ListSubscriptions> auto& q) {
    return std::tie(q.topic, q.search, q.offset, q.limit);
}
auto members(is<broker::Describe> auto& q) {
    return std::tie(q.kind, q.topic, q.search, q.names, q.offset, q.limit);
}
auto members(is<broker::Properties> auto& q) {
    return std::tie(q.routing_key, q.tags, q.group, q.attributes, q.priority);
}
auto members(is<broker::MatchSubscriptions> auto& q) {
    return std::tie(q.topic, q.properties, q.body);
}
auto members(is<broker::ListKeyLinks> auto& q) { return std::tie(q.key, q.is_operator); }
auto members(is<broker::ProbeTargets> auto& q) { return std::tie(q.queues); }
auto members(is<broker::ListSchedulePage> auto& q) { return std::tie(q.offset, q.limit); }
auto members(is<broker::Query> auto& q) { return std::tie(q.space, q.question); }
auto members(is<broker::CountQueues> auto& q) { return std::tie(q.search, q.offset, q.limit); }
auto members(is<engine::AddNode> auto& q) {
    return std::tie(q.token, q.token_expires, q.peer_address, q.endpoint, q.zone, q.replaces,
                    q.knows, q.key);
}
auto members(is<broker::RemoveNode> auto& q) { return std::tie(q.node, q.force); }
auto members(is<broker::TransferLead> auto& q) { return std::tie(q.node); }
auto members(is<broker::DrainNode> auto& q) { return std::tie(q.node); }
auto members(is<broker::QueryTrack> auto& q) {
    return std::tie(q.space, q.id, q.queue, q.from, q.to, q.limit);
}
auto members(is<broker::TestSubscription> auto& q) { return std::tie(q.space, q.topic, q.name); }

auto members(is<broker::Refusal> auto& r) { return std::tie(r.reason, r.field, r.leader, r.shard); }
auto members(is<broker::BodyAt> auto& r) { return std::tie(r.index, r.slot); }
auto members(is<broker::Origin> auto& r) {
    return std::tie(r.queue, r.born, r.receives, r.reason, r.errors);
}
auto members(is<broker::Delivery> auto& r) {
    return std::tie(r.id, r.handle, r.body, r.enqueued, r.next_visible, r.first_received,
                    r.receives, r.origin, r.copy, r.salt, r.report);
}
auto members(is<broker::DeliveryAttempt> auto& r) {
    return std::tie(r.is_redelivery, r.is_last, r.follows_timeout, r.rewound_receives);
}
auto members(is<broker::QueueCreated> auto& r) { return std::tie(r.id); }
auto members(is<broker::Sent> auto& r) {
    return std::tie(r.first, r.count, r.duplicate, r.copies, r.salt);
}
auto members(is<broker::Received> auto& r) { return std::tie(r.deliveries); }
auto members(is<broker::Deleted> auto& r) { return std::tie(r.failed, r.outcomes); }
auto members(is<broker::VisibilityChanged> auto& r) { return std::tie(r.next_visible, r.lease); }
auto members(is<broker::Described> auto& r) {
    return std::tie(r.total, r.queues, r.topics, r.subscriptions);
}
auto members(is<broker::ReportWanted> auto& r) {
    return std::tie(r.output_bytes_max, r.attempts_max, r.is_redriven);
}
auto members(is<broker::Watched> auto& r) { return std::tie(r.page, r.cursor, r.end); }
auto members(is<broker::NodeAdded> auto& r) { return std::tie(r.node); }
auto members(is<broker::NodeList> auto& r) { return std::tie(r.nodes); }
auto members(is<broker::TargetsProbed> auto& r) {
    return std::tie(r.missing, r.taking_dead_letters);
}
auto members(is<broker::CollectFacts> auto& q) { return std::tie(q.from); }
auto members(is<broker::RecentDrop> auto& r) { return std::tie(r.reason, r.messages, r.ago); }
auto members(is<broker::Throughput> auto& r) {
    return std::tie(r.taken, r.arrived, r.span, r.age, r.last);
}
auto members(is<broker::ExpiryStep> auto& r) {
    return std::tie(r.in, r.messages, r.reachable, r.is_near);
}
auto members(is<broker::QueueFacts> auto& r) {
    return std::tie(r.id, r.space, r.type, r.name, r.target, r.dead_letters, r.failure, r.push,
                    r.subscriptions, r.messages, r.ready, r.in_flight, r.parked, r.bytes,
                    r.rewind_bytes, r.waited, r.is_paused, r.has_rate, r.messages_max,
                    r.message_bytes_max, r.bytes_max, r.in_flight_max, r.receives_max,
                    r.most_received, r.receives, r.blocks_group, r.damaged, r.drops, r.accepted,
                    r.waits_by_design, r.attempt.id, r.attempt.receives, r.attempt.state,
                    r.attempt.age, r.consumer_seen, r.throughput, r.expiry, r.oldest, r.failing_for,
                    r.body_bytes, r.delay_fits, r.retired);
}
auto members(is<broker::ShardFacts> auto& r) {
    return std::tie(r.queues, r.next, r.is_partial, r.namespaces, r.key_warnings, r.file_operators);
}
auto members(is<broker::TrackEvent> auto& r) {
    return std::tie(r.what, r.space, r.queue, r.id, r.at, r.caller, r.detail);
}
auto members(is<broker::TrackLine> auto& r) { return std::tie(r.index, r.number, r.event); }

// broker/tenant_fields.h lists the members of a stored struct in up to three parts. Nodes also
// send the usage of a shard.
auto ledger_members(is<broker::ShardState> auto& r) { return std::tie(r.usage); }

/// Writes or reads the listed fields of one struct (api/fields.h), in the order of their positions.
template <class Codec, class Pointer>
class ListedFields {
public:
    static void transfer(Codec& codec, AnswerVersion version, auto& all) {
        ListedFields listed;
        fields(listed, all);
        for (const auto& slot : listed.slots_)
            if (slot.member && version.value >= static_cast<std::uint64_t>(slot.since))
                slot.transfer(codec, slot.member);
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
    struct Slot {
        Pointer member;
        void (*transfer)(Codec&, Pointer);
        broker::Since since;
    };
    template <class T>
    static void transfer_one(Codec& codec, Pointer member) {
        if constexpr (std::is_const_v<T>)
            codec.put(*static_cast<T*>(member));
        else
            codec.get(*static_cast<T*>(member));
    }
    [[gnu::noinline]] void add(broker::FieldPosition at, Pointer member,
                               void (*function)(Codec&, Pointer)) {
        CMQ_CHECK(at.number < std::ssize(slots_));
        CMQ_CHECK(slots_[at.number].member == nullptr);
        slots_[at.number] = {member, function, at.since};
    }

    std::array<Slot, 40> slots_{};
};

template <class T>
concept HasFieldList = requires(int visit, T& all) {
    broker::fields(visit, all);
};

class Writer {
public:
    Writer(std::string& out, AnswerVersion version) : out_(out), version_(version) {
        out_.u8(static_cast<std::uint8_t>(version.value));
    }

    void put(std::unsigned_integral auto number) { out_.varint(number); }
    void put(std::signed_integral auto number) { out_.zigzag(number); }
    void put(std::string_view text) { out_.text(text); }
    void put(const std::string& text) { out_.text(text); }
    void put(Stamp time) { out_.zigzag(milliseconds_of(time)); }
    template <class Tag>
    void put(Id<Tag> id) {
        out_.varint(id.value);
    }
    template <class Period>
    void put(std::chrono::duration<std::int64_t, Period> time) {
        out_.zigzag(time.count());
    }
    template <class T>
    requires std::is_enum_v<T>
    void put(T value) { out_.u8(static_cast<std::uint8_t>(value)); }
    template <class T>
    void put(const std::vector<T>& list) {
        out_.varint(list.size());
        for (const auto& each : list) put(each);
    }
    template <class Name, class T>
    void put(const std::map<Name, T>& named) {
        broker::FieldWriter{out_}.put(named);
    }
    template <class T>
    void put(const std::optional<T>& value) {
        out_.u8(value ? 1 : 0);
        if (value) put(*value);
    }
    template <class T>
    void put(const std::shared_ptr<const T>& value) {
        out_.u8(value ? 1 : 0);
        if (value) put(*value);
    }
    template <class A, class B>
    void put(const std::pair<A, B>& both) {
        put(both.first);
        put(both.second);
    }
    template <class... Kinds>
    void put(const std::variant<Kinds...>& choice) {
        out_.u8(static_cast<std::uint8_t>(choice.index()));
        std::visit([&](const auto& kind) { put(kind); }, choice);
    }
    void put(const broker::Question& question) { put(question.alternatives()); }
    void put(const broker::Reply& reply) { put(reply.alternatives()); }
    void put(const broker::Command& command) {
        std::string bytes;
        broker::encode(command, bytes);
        out_.text(bytes);
    }
    void put(const broker::Delivery& delivery) {
        put_members(delivery);
        if (delivery.report) put(delivery.report->job);
        if (version_ >= AnswerVersion{19}) put(delivery.attempt);
    }
    void put(const broker::Origin& origin) {
        put_members(origin);
        if (version_ >= AnswerVersion{19})
            put_each(std::tie(origin.first_received, origin.earlier_receives));
    }
    void put(const broker::Query& query) {
        put_members(query);
        if (query.asked.empty() && !query.is_follow_up) return;
        put(query.asked);
        put(query.is_follow_up);
    }
    void put(const engine::AddNode& add) {
        put_members(add);
        if (add.copies != ShardId{}) put(add.copies);
    }
    void put(const broker::PlanShard& wish) {
        put_members(wish);
        if (wish.cancels != ShardId{}) put(wish.cancels);
    }
    void put(const broker::Attributes& attributes) {
        encode_fixed(attributes, broker::oldest_format, broker::topic_format, out_);
        encode_fixed(attributes, broker::sqs_format, broker::sqs_format, out_);
        encode_tagged(broker::queue_table, attributes, broker::format_max, out_);
    }
    void put(const broker::SubscriptionAttributes& attributes) {
        encode_fixed(attributes, out_);
        encode_tagged(broker::subscription_table, attributes, broker::format_max, out_);
    }
    void put(const broker::SubscriptionList::Item& item) {
        put_members(item);
        if (item.counts) put_each(std::tie(item.counts->drops, item.counts->is_paused));
    }
    void put(const broker::QueueFacts& facts) {
        put_members(facts);
        if (version_ >= AnswerVersion{19}) put(facts.tickets);
    }
    template <class T>
    requires std::is_class_v<T>
    void put(const T& all) { put_members(all); }

private:
    void put_members(const HasFieldList auto& all) {
        ListedFields<Writer, const void*>::transfer(*this, version_, all);
    }
    void put_members(const auto& all) {
        put_each(members(all));
        if constexpr (requires { ledger_members(all); }) put_each(ledger_members(all));
        if constexpr (requires { successor_members(all); }) put_each(successor_members(all));
    }
    void put_each(const auto& tied) {
        std::apply([&](const auto&... each) { (put(each), ...); }, tied);
    }

    Encoder out_;
    const AnswerVersion version_;
};

/// Texts that it reads may point into the bytes.
class Reader {
public:
    explicit Reader(std::string_view bytes) : in_(bytes.substr(1)), version_(version_in(bytes)) {}

    bool is_good() const { return is_good_ && in_.ok(); }
    bool done() const { return is_good_ && in_.done(); }

    template <std::unsigned_integral T>
    void get(T& number) {
        number = static_cast<T>(in_.varint());
    }
    template <std::signed_integral T>
    void get(T& number) {
        number = static_cast<T>(in_.zigzag());
    }
    void get(std::string_view& text) { text = in_.text(); }
    void get(std::string& text) { text = in_.text(); }
    void get(Stamp& time) { time = stamp_of(in_.zigzag()); }
    template <class Tag>
    void get(Id<Tag>& id) {
        id.value = in_.varint();
    }
    template <class Period>
    void get(std::chrono::duration<std::int64_t, Period>& time) {
        time = std::chrono::duration<std::int64_t, Period>(in_.zigzag());
    }
    template <class T>
    requires std::is_enum_v<T>
    void get(T& value) { value = static_cast<T>(in_.u8()); }
    template <class T>
    void get(std::vector<T>& list) {
        for (auto left = in_.varint(); left > 0 && is_good(); --left) get(list.emplace_back());
    }
    template <class Name, class T>
    void get(std::map<Name, T>& named) {
        broker::FieldReader{in_}.get(named);
    }
    template <class T>
    void get(std::optional<T>& value) {
        if (in_.u8() != 0) get(value.emplace());
    }
    template <class T>
    void get(std::shared_ptr<const T>& value) {
        if (in_.u8() == 0) return;
        T read;
        get(read);
        value = std::make_shared<const T>(std::move(read));
    }
    template <class A, class B>
    void get(std::pair<A, B>& both) {
        get(both.first);
        get(both.second);
    }
    template <class... Kinds>
    void get(std::variant<Kinds...>& choice) {
        const auto place = in_.u8();
        std::size_t at = 0;
        is_good_ &= place < sizeof...(Kinds);
        ((at++ == place ? get(choice.template emplace<Kinds>()) : void()), ...);
    }
    void get(broker::Command& command) {
        auto read = broker::decode(in_.text());
        is_good_ &= read.has_value();
        if (read) command = *std::move(read);
    }
    void get(broker::Delivery& delivery) {
        get_members(delivery);
        if (delivery.report) get(delivery.report->job);
        if (version_ >= AnswerVersion{19}) get(delivery.attempt);
    }
    void get(broker::Origin& origin) {
        get_members(origin);
        if (version_ < AnswerVersion{19}) return;
        get(origin.first_received);
        get(origin.earlier_receives);
    }
    void get(broker::Query& query) {
        get_members(query);
        if (in_.left() == 0) return;
        get(query.asked);
        get(query.is_follow_up);
        is_good_ &= !query.asked.empty() || query.is_follow_up;
    }
    /// Skips the question's fields, which end the call.
    template <int index>
    void get(broker::RetiredQuestion<index>&) {
        in_.raw(in_.left());
    }
    void get(engine::AddNode& add) {
        get_members(add);
        if (in_.left() == 0) return;
        get(add.copies);
        is_good_ &= add.copies != ShardId{};
    }
    void get(broker::PlanShard& wish) {
        get_members(wish);
        if (in_.left() == 0) return;
        get(wish.cancels);
        is_good_ &= wish.cancels != ShardId{};
    }
    void get(broker::Attributes& attributes) {
        decode_fixed(attributes, broker::oldest_format, broker::topic_format, in_);
        decode_fixed(attributes, broker::sqs_format, broker::sqs_format, in_);
        decode_tagged(broker::queue_table, attributes, broker::format_max, in_);
    }
    void get(broker::SubscriptionAttributes& attributes) {
        decode_fixed(attributes, in_);
        decode_tagged(broker::subscription_table, attributes, broker::format_max, in_);
    }
    void get(broker::SubscriptionList::Item& item) {
        get_members(item);
        if (item.counts) get_each(std::tie(item.counts->drops, item.counts->is_paused));
    }
    void get(broker::QueueFacts& facts) {
        get_members(facts);
        if (version_ >= AnswerVersion{19}) get(facts.tickets);
    }
    template <class T>
    requires std::is_class_v<T>
    void get(T& all) {
        if constexpr (requires { all.alternatives(); })
            get(all.alternatives());
        else
            get_members(all);
    }

private:
    void get_members(HasFieldList auto& all) {
        ListedFields<Reader, void*>::transfer(*this, version_, all);
    }
    void get_members(auto& all) {
        get_each(members(all));
        if constexpr (requires { ledger_members(all); }) get_each(ledger_members(all));
        if constexpr (requires { successor_members(all); }) get_each(successor_members(all));
    }
    void get_each(const auto& tied) {
        std::apply([&](auto&... each) { (get(each), ...); }, tied);
    }

    Decoder in_;
    const AnswerVersion version_;
    bool is_good_ = true;
};

}  // namespace

std::string encode(const Call& call, std::chrono::milliseconds waited) {
    std::string bytes;
    Writer out(bytes, newest_answers);
    out.put(waited);
    out.put(call.wait);
    out.put(call.remote);
    out.put(call.key);
    out.put(call.what);
    if (call.label && receive_in(call)) out.put(*call.label);
    return bytes;
}

Result<WaitingCall> decode_call(std::string_view bytes) {
    if (version_in(bytes) < oldest_answers) return fail(Code::corrupt, "not a call");
    Reader in(bytes);
    WaitingCall read;
    read.version = std::min(version_in(bytes), newest_answers);
    in.get(read.waited);
    in.get(read.call.wait);
    in.get(read.call.remote);
    in.get(read.call.key);
    in.get(read.call.what);
    if (!in.done() && receive_in(read.call)) {
        broker::ConsumerLabel label;
        in.get(label);
        read.call.label = std::make_shared<const broker::ConsumerLabel>(std::move(label));
    }
    if (!in.done()) return fail(Code::corrupt, "not a call");
    return read;
}

std::string encode(const broker::Answer& answer, AnswerVersion version) {
    std::size_t size = 256;
    for (const auto& body : answer.bodies) size += body.text.size() + body.properties.size() + 16;
    std::string bytes;
    bytes.reserve(size);
    Writer out(bytes, version);
    out.put(answer.outcome.has_value());
    answer.outcome ? out.put(*answer.outcome) : out.put(answer.outcome.error());
    out.put(answer.bodies.size());
    for (const auto& body : answer.bodies) {
        out.put(body.is_damaged());
        out.put(body.text);
        out.put(body.properties);
    }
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
    if (version_in(*owner) < oldest_answers) return corrupt();
    Reader in(*owner);
    bool is_good = false;
    in.get(is_good);
    broker::Answer answer;
    if (is_good) {
        broker::Reply reply;
        in.get(reply);
        answer.outcome = std::move(reply);
    } else {
        broker::Refusal refusal;
        in.get(refusal);
        // A reason of a newer release, whose meaning is unknown here.
        if (refusal.reason > broker::last_reason) refusal.reason = broker::Reason::unknown_outcome;
        answer.outcome = tl::unexpected(std::move(refusal));
    }
    std::uint64_t count = 0;
    for (in.get(count); count > 0 && in.is_good(); --count) {
        bool is_damaged = false;
        broker::Body body{owner, {}, {}};
        in.get(is_damaged);
        in.get(body.text);
        in.get(body.properties);
        if (is_damaged) body = {};
        answer.bodies.push_back(std::move(body));
    }
    if (!in.done() || !has_its_bodies(answer)) return corrupt();
    return answer;
}

}  // namespace cmq::cluster
