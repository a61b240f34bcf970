#include "client/answer.h"

#include <rapidjson/document.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/attributes.h"
#include "api/scale_rows.h"
#include "api/webhook.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/text.h"
#include "wire/json_input.h"

namespace cmq::client {
namespace {

using Json = rapidjson::Value;

tl::unexpected<Error> odd(std::string_view what) {
    return fail(Code::internal,
                "not an answer of a CMQ broker: " + std::string(what) + "; check the endpoint");
}

/// Null if there is none.
const Json* member(const Json& object, std::string_view name) {
    if (!object.IsObject()) return nullptr;
    const Json key(rapidjson::StringRef(name.data(), name.size()));
    const auto at = object.FindMember(key);
    return at == object.MemberEnd() ? nullptr : &at->value;
}

bool has(const Json& object, std::string_view name) { return member(object, name) != nullptr; }

std::string text_in(const Json& value) { return {value.GetString(), value.GetStringLength()}; }

/// Any text, such as the body of a message.
Result<std::string> free_text(const Json& object, std::string_view name) {
    const auto* value = member(object, name);
    if (!value || !value->IsString()) return odd(std::string(name) + " is not a text");
    return text_in(*value);
}

/// Names and ids: nothing that a terminal would interpret.
Result<std::string> text(const Json& object, std::string_view name) {
    auto value = CMQ_TRY(free_text(object, name));
    if (has_control_characters(value)) return odd(std::string(name) + " has control characters");
    return value;
}

/// A JSON number, or decimal digits in a string where it may exceed 2^53.
Result<std::int64_t> number(const Json& object, std::string_view name) {
    const auto* value = member(object, name);
    if (value && value->IsInt64()) return value->GetInt64();
    if (value && value->IsString())
        if (const auto digits = parse_digits({value->GetString(), value->GetStringLength()}))
            return static_cast<std::int64_t>(*digits);
    return odd(std::string(name) + " is not a whole number");
}

Result<std::uint64_t> count(const Json& object, std::string_view name) {
    const auto value = CMQ_TRY(number(object, name));
    if (value < 0) return odd(std::string(name) + " is negative");
    return static_cast<std::uint64_t>(value);
}

Result<Stamp> time(const Json& object, std::string_view name) {
    return Stamp{std::chrono::seconds{CMQ_TRY(number(object, name))}};
}

Result<bool> truth(const Json& object, std::string_view name) {
    const auto* value = member(object, name);
    if (!value || !value->IsBool()) return odd(std::string(name) + " is not a truth");
    return value->GetBool();
}

/// Reads a list of objects, each with `read`.
template <class Value>
Result<std::vector<Value>> all_of(const Json& object, std::string_view name,
                                  Result<Value> (*read)(const Json& item)) {
    const auto* list = member(object, name);
    if (!list || !list->IsArray()) return odd(std::string(name) + " is not a list");
    std::vector<Value> values;
    for (const auto& item : list->GetArray()) {
        if (!item.IsObject()) return odd(std::string(name) + " holds what is not an object");
        values.push_back(CMQ_TRY(read(item)));
    }
    return values;
}

struct Envelope {
    rapidjson::Document fields;
    int code = 0;
    std::string message;
    Error error() const { return error_of(code, message); }
};

Result<Envelope> open_envelope(std::string_view answer) {
    Envelope envelope;
    // Iterative: what answers may be anything, nested however deep.
    constexpr auto flags = rapidjson::kParseIterativeFlag;
    protocol::JsonInput input(answer);
    if (is_utf8(answer)) {
        envelope.fields.ParseStream<flags>(input);
    } else {
        envelope.fields.ParseStream<flags | rapidjson::kParseValidateEncodingFlag>(input);
    }
    if (envelope.fields.HasParseError() || !envelope.fields.IsObject())
        return odd("not a JSON object");
    envelope.code = static_cast<int>(CMQ_TRY(number(envelope.fields, "code")));
    envelope.message = CMQ_TRY(free_text(envelope.fields, "message"));
    return envelope;
}

/// errors  the broker's, when the answer carries one.
Result<rapidjson::Document> fields_of(std::string_view answer) {
    auto envelope = CMQ_TRY(open_envelope(answer));
    if (envelope.code != 0) return tl::unexpected(envelope.error());
    return std::move(envelope.fields);
}

/// A change may have been made although the answer cannot be read.
template <class Value>
Result<Value> of_change(Result<Value> read) {
    if (read) return read;
    return fail(Code::unknown_outcome, read.error().message + "; it may have been done");
}

/// As fields_of, for the answer to a change.
Result<rapidjson::Document> fields_of_change(std::string_view answer) {
    auto envelope = CMQ_TRY(of_change(open_envelope(answer)));
    if (envelope.code != 0) return tl::unexpected(envelope.error());
    return std::move(envelope.fields);
}

constexpr int partially_deleted = 6010;
constexpr int nothing_deleted = 6020;
constexpr int not_confirmed = 6040;  // some, or all
constexpr std::string_view no_leader = "(10092)";
constexpr std::array later{no_leader, std::string_view("(10250)"), std::string_view("(10460)")};
constexpr std::size_t error_bytes_max = 4096;  // errors are shorter

bool is_true(const Json& object, std::string_view name) {
    return truth(object, name).value_or(false);
}

/// Attributes that a broker of an older release does not have keep their defaults.
template <class Table>
Result<typename Table::Values> attributes_in(const Json& object, const Table& table) {
    typename Table::Values values;
    for (const auto& row : table.numbers)
        if (row.since == table.oldest || has(object, row.name))
            values.*row.value = CMQ_TRY(number(object, row.name));
    for (const auto& row : table.texts)
        if (broker::is_tagged(row) && has(object, row.name))
            values.*row.value = CMQ_TRY(free_text(object, row.name));
    for (const auto& row : table.booleans) values.*row.value = is_true(object, row.name);
    return values;
}

/// The body, from base64 where the broker says that it is not UTF-8.
Result<std::string> body(const Json& object) {
    if (!has(object, "msgBodyBase64")) return free_text(object, "msgBody");
    const auto encoded = CMQ_TRY(text(object, "msgBodyBase64"));
    return base64_decode(encoded);
}

Result<std::vector<std::string>> texts(const Json& object, std::string_view name) {
    const auto* list = member(object, name);
    if (!list || !list->IsArray()) return odd(std::string(name) + " is not a list");
    std::vector<std::string> all;
    for (const auto& item : list->GetArray()) {
        if (!item.IsString()) return odd(std::string(name) + " holds what is not a text");
        all.push_back(text_in(item));
    }
    return all;
}

Result<KnownMessage> known_of(const Json& fields) {
    KnownMessage message;
    message.id = CMQ_TRY(text(fields, "msgId"));
    message.body = CMQ_TRY(body(fields));
    message.enqueued = CMQ_TRY(time(fields, "enqueueTime"));
    message.receives = CMQ_TRY(count(fields, "dequeueCount"));
    if (has(fields, "msgGroup")) message.group = CMQ_TRY(free_text(fields, "msgGroup"));
    if (has(fields, "msgPriority"))
        message.priority = static_cast<std::int64_t>(CMQ_TRY(count(fields, "msgPriority")));
    if (has(fields, "msgCopy")) message.copy = CMQ_TRY(count(fields, "msgCopy"));
    if (has(fields, "routingKey")) message.routing_key = CMQ_TRY(free_text(fields, "routingKey"));
    if (has(fields, "msgTag")) message.tags = CMQ_TRY(texts(fields, "msgTag"));
    if (const auto* given = member(fields, "msgAttributes")) {
        if (!given->IsObject()) return odd("msgAttributes is not an object");
        for (const auto& [name, value] : given->GetObject()) {
            if (!value.IsString()) return odd("msgAttributes holds what is not a text");
            message.attributes.emplace_back(text_in(name), text_in(value));
        }
    }
    if (!has(fields, "originalQueueName")) return message;
    message.origin.emplace();
    message.origin->queue = CMQ_TRY(text(fields, "originalQueueName"));
    message.origin->enqueued = CMQ_TRY(time(fields, "originalEnqueueTime"));
    message.origin->receives = CMQ_TRY(count(fields, "originalDequeueCount"));
    if (has(fields, "deadLetterReason"))
        message.origin->reason = CMQ_TRY(free_text(fields, "deadLetterReason"));
    if (has(fields, "deadLetterStderr"))
        message.origin->errors = CMQ_TRY(free_text(fields, "deadLetterStderr"));
    return message;
}

Result<Message> message_of(const Json& fields) {
    Message message{CMQ_TRY(known_of(fields)), {}, {}, {}};
    message.handle = CMQ_TRY(text(fields, "receiptHandle"));
    message.next_visible = CMQ_TRY(time(fields, "nextVisibleTime"));
    message.first_received = CMQ_TRY(time(fields, "firstDequeueTime"));
    if (has(fields, "msgSalt")) message.salt = CMQ_TRY(count(fields, "msgSalt"));
    message.wants_report = has(fields, "maxOutputSize");
    if (!message.wants_report) return message;
    message.output_bytes_max = CMQ_TRY(count(fields, "maxOutputSize"));
    message.attempts_max = CMQ_TRY(count(fields, "maxAttempts"));
    return message;
}

/// The holder of a message comes without counts.
Result<broker::ConsumerView> consumer_of(const Json& fields) {
    broker::ConsumerView view;
    view.label.name = CMQ_TRY(free_text(fields, "consumerName"));
    view.label.program = CMQ_TRY(free_text(fields, "program"));
    view.address = CMQ_TRY(free_text(fields, "address"));
    view.key = CMQ_TRY(free_text(fields, "keyId"));
    if (!has(fields, "heldMsgNum")) return view;
    view.held = CMQ_TRY(count(fields, "heldMsgNum"));
    view.waiting = CMQ_TRY(count(fields, "waitingNum"));
    view.last_seen = stamp_of(CMQ_TRY(number(fields, "lastSeenTimeMs")));
    return view;
}

Result<PeekedMessage> peeked_of(const Json& fields) {
    PeekedMessage message{CMQ_TRY(known_of(fields)), 0, {}, {}};
    message.sequence = CMQ_TRY(count(fields, "sequence"));
    message.phase = CMQ_TRY(text(fields, "phase"));
    if (has(fields, "visibleTime")) message.visible = CMQ_TRY(time(fields, "visibleTime"));
    if (has(fields, "blocked")) message.is_blocked = CMQ_TRY(truth(fields, "blocked"));
    if (const auto* holder = member(fields, "holder"))
        message.holder = CMQ_TRY(consumer_of(*holder));
    return message;
}

Result<JobResult> job_result_of(const Json& fields) {
    JobResult result;
    result.job = CMQ_TRY(count(fields, "job"));
    result.id = CMQ_TRY(text(fields, "msgId"));
    result.body_start = CMQ_TRY(free_text(fields, "bodyStart"));
    result.outcome = CMQ_TRY(text(fields, "outcome"));
    result.attempts = CMQ_TRY(count(fields, "attempts"));
    result.reason = CMQ_TRY(free_text(fields, "reason"));
    result.has_run = has(fields, "exitStatus");
    if (!result.has_run) return result;
    result.run.status = CMQ_TRY(number(fields, "exitStatus"));
    result.run.duration =
        std::chrono::milliseconds{CMQ_TRY(number(fields, "durationMilliseconds"))};
    const auto encoded = CMQ_TRY(free_text(fields, "outputBase64"));
    result.run.output = CMQ_TRY(base64_decode(encoded));
    result.run.is_cut = CMQ_TRY(truth(fields, "outputCut"));
    result.run.errors = CMQ_TRY(free_text(fields, "stderr"));
    return result;
}

Result<Moved> moved_in(const Json& fields) {
    Moved moved;
    moved.count = CMQ_TRY(count(fields, "movedMsgNum"));
    moved.left_alone = CMQ_TRY(count(fields, "skippedMsgNum"));
    if (has(fields, "pendingMsgNum")) moved.pending = CMQ_TRY(count(fields, "pendingMsgNum"));
    moved.count -= std::min(moved.count, moved.pending);
    if (has(fields, "nextSequence")) moved.next = CMQ_TRY(count(fields, "nextSequence"));
    if (has(fields, "fullQueueName")) moved.full = CMQ_TRY(text(fields, "fullQueueName"));
    return moved;
}

Result<std::string> message_id_of(const Json& fields) { return text(fields, "msgId"); }

Result<broker::DropCounts::value_type> drop_of(const Json& fields) {
    auto reason = CMQ_TRY(text(fields, "reason"));
    const auto messages = CMQ_TRY(count(fields, "msgNum"));
    return std::pair(std::move(reason), messages);
}

Result<QueueName> queue_name_of(const Json& fields) {
    auto id = CMQ_TRY(text(fields, "queueId"));
    auto name = CMQ_TRY(text(fields, "queueName"));
    QueueName queue{std::move(id), std::move(name)};
    if (!has(fields, "sentMsgNum")) return queue;
    auto& counts = queue.counts.emplace();
    counts.ready = CMQ_TRY(count(fields, "activeMsgNum"));
    counts.in_flight = CMQ_TRY(count(fields, "inactiveMsgNum"));
    counts.delayed = CMQ_TRY(count(fields, "delayMsgNum"));
    counts.oldest = CMQ_TRY(time(fields, "minMsgTime"));
    counts.sent = CMQ_TRY(count(fields, "sentMsgNum"));
    counts.parked = CMQ_TRY(count(fields, "waitingReceives"));
    counts.is_paused = is_true(fields, "paused");
    if (has(fields, "storedBytes")) counts.bytes = CMQ_TRY(count(fields, "storedBytes"));
    counts.takes_dead_letters = CMQ_TRY(truth(fields, "takesDeadLetters"));
    counts.created = stamp_of(CMQ_TRY(number(fields, "createTimeMs")));
    counts.modified = stamp_of(CMQ_TRY(number(fields, "lastModifyTimeMs")));
    if (has(fields, "dropList")) counts.drops = CMQ_TRY(all_of(fields, "dropList", drop_of));
    return queue;
}

Result<QueueName> topic_name_of(const Json& fields) {
    auto id = CMQ_TRY(text(fields, "topicId"));
    auto name = CMQ_TRY(text(fields, "topicName"));
    return QueueName{std::move(id), std::move(name)};
}

/// Returns the target as in SubscribeOptions::to.
std::string target_of(std::string_view protocol, const std::string& endpoint) {
    if (protocol == "queue" || protocol == "function")
        return std::string(protocol) + ':' + endpoint;
    return protocol == "cmq" ? "cmq+" + endpoint : endpoint;
}

Result<SubscriptionName> subscription_name_of(const Json& fields) {
    SubscriptionName subscription;
    subscription.id = CMQ_TRY(text(fields, "subscriptionId"));
    subscription.name = CMQ_TRY(text(fields, "subscriptionName"));
    const auto protocol = CMQ_TRY(text(fields, "protocol"));
    const auto endpoint = CMQ_TRY(text(fields, "endpoint"));
    subscription.to = target_of(protocol, endpoint);
    if (!has(fields, "deliveredMsgNum")) return subscription;
    auto& counts = subscription.counts.emplace();
    counts.waiting = CMQ_TRY(count(fields, "msgCount"));
    counts.is_paused = is_true(fields, "paused");
    counts.delivered = CMQ_TRY(count(fields, "deliveredMsgNum"));
    counts.dead_lettered = CMQ_TRY(count(fields, "deadLetterMsgNum"));
    counts.dropped = CMQ_TRY(count(fields, "droppedMsgNum"));
    if (has(fields, "dropList")) counts.drops = CMQ_TRY(all_of(fields, "dropList", drop_of));
    if (has(fields, "failure")) counts.failure = CMQ_TRY(free_text(fields, "failure"));
    return subscription;
}

Result<NotDeleted> not_deleted_of(const Json& fields) {
    const auto code = static_cast<int>(CMQ_TRY(number(fields, "code")));
    const auto message = CMQ_TRY(free_text(fields, "message"));
    const auto* name = has(fields, "msgId") ? "msgId" : "receiptHandle";
    return NotDeleted{CMQ_TRY(text(fields, name)), error_of(code, message)};
}

Result<TrackEvent> track_event_of(const Json& fields) {
    TrackEvent event;
    event.at = stamp_of(CMQ_TRY(number(fields, "time")));
    event.event = CMQ_TRY(text(fields, "event"));
    event.queue = CMQ_TRY(text(fields, "queueName"));
    event.id = CMQ_TRY(text(fields, "msgId"));
    event.client = CMQ_TRY(text(fields, "clientIp"));
    event.key = CMQ_TRY(text(fields, "secretId"));
    event.detail = CMQ_TRY(free_text(fields, "detail"));
    return event;
}

Result<Schedule> schedule_of(const Json& fields) {
    Schedule schedule;
    schedule.name = CMQ_TRY(text(fields, "scheduleName"));
    schedule.queue = CMQ_TRY(text(fields, "queueName"));
    schedule.body = CMQ_TRY(free_text(fields, "msgBody"));
    schedule.every = std::chrono::seconds{CMQ_TRY(number(fields, "intervalSeconds"))};
    schedule.cron = CMQ_TRY(free_text(fields, "cronExpression"));
    schedule.time_zone = CMQ_TRY(text(fields, "timeZone"));
    const auto next = CMQ_TRY(time(fields, "nextTime"));
    const auto last = CMQ_TRY(time(fields, "lastTime"));
    if (next != Stamp{}) schedule.next = next;
    if (last != Stamp{}) schedule.last = last;
    schedule.sent = CMQ_TRY(count(fields, "sentMsgNum"));
    schedule.missed = CMQ_TRY(count(fields, "missedMsgNum"));
    schedule.failure = CMQ_TRY(text(fields, "failure"));
    return schedule;
}

constexpr std::string_view one_zone = "(11042)";

Result<ClusterNode> node_of(const Json& fields) {
    ClusterNode node;
    node.id = CMQ_TRY(text(fields, "id"));
    node.number = CMQ_TRY(count(fields, "number"));
    node.incarnation = CMQ_TRY(count(fields, "incarnation"));
    node.address = CMQ_TRY(text(fields, "address"));
    node.endpoint = CMQ_TRY(text(fields, "endpoint"));
    node.zone = CMQ_TRY(text(fields, "zone"));
    node.role = CMQ_TRY(text(fields, "role"));
    node.state = CMQ_TRY(text(fields, "state"));
    node.lag = CMQ_TRY(count(fields, "lag"));
    node.in_sync = CMQ_TRY(truth(fields, "in_sync"));
    node.progress = CMQ_TRY(text(fields, "progress"));
    node.newest_format = CMQ_TRY(count(fields, "newest_format"));
    if (has(fields, "digest")) node.digest = CMQ_TRY(text(fields, "digest"));
    if (has(fields, "shard")) node.shard = CMQ_TRY(count(fields, "shard"));
    if (has(fields, "duty")) node.duty = CMQ_TRY(text(fields, "duty"));
    return node;
}

Result<ClusterShard> cluster_shard_of(const Json& fields) {
    ClusterShard shard;
    shard.id = CMQ_TRY(count(fields, "id"));
    shard.stage = CMQ_TRY(text(fields, "stage"));
    shard.epoch = CMQ_TRY(count(fields, "epoch"));
    shard.parent = CMQ_TRY(count(fields, "parent"));
    shard.leader = CMQ_TRY(text(fields, "leader"));
    shard.copies_in_sync = CMQ_TRY(count(fields, "copies_in_sync"));
    shard.queues = CMQ_TRY(count(fields, "queues"));
    shard.messages = CMQ_TRY(count(fields, "messages"));
    shard.stored_bytes = CMQ_TRY(count(fields, "stored_bytes"));
    shard.outbox_messages = CMQ_TRY(count(fields, "outbox_messages"));
    shard.busy_percent = CMQ_TRY(count(fields, "busy_percent"));
    shard.disk_percent = CMQ_TRY(count(fields, "disk_percent"));
    shard.split = CMQ_TRY(text(fields, "split"));
    shard.is_recovering = CMQ_TRY(truth(fields, "recovering"));
    return shard;
}

Result<ShardName> shard_name_of(const Json& fields) {
    ShardName departing;
    departing.kind = CMQ_TRY(text(fields, "kind"));
    departing.namespace_id = CMQ_TRY(count(fields, "namespaceId"));
    departing.name = CMQ_TRY(text(fields, "name"));
    departing.stored_bytes = CMQ_TRY(count(fields, "storedBytes"));
    departing.recent_messages = CMQ_TRY(count(fields, "recentMsgNum"));
    return departing;
}

Result<broker::ShardItem> shard_item_of(const Json& fields) {
    broker::ShardItem item;
    item.kind = CMQ_TRY(text(fields, "kind"));
    item.namespace_name = CMQ_TRY(text(fields, "namespaceName"));
    item.name = CMQ_TRY(text(fields, "name"));
    return item;
}

Result<ClusterReplica> replica_of(const Json& fields) {
    ClusterReplica replica;
    replica.id = CMQ_TRY(text(fields, "id"));
    replica.role = CMQ_TRY(text(fields, "role"));
    replica.lag = CMQ_TRY(count(fields, "lag"));
    replica.in_sync = CMQ_TRY(truth(fields, "in_sync"));
    return replica;
}

Result<ClusterGroup> group_of(const Json& fields) {
    ClusterGroup group;
    group.id = CMQ_TRY(count(fields, "id"));
    group.leader = CMQ_TRY(text(fields, "leader"));
    group.term = CMQ_TRY(count(fields, "term"));
    group.commit = CMQ_TRY(count(fields, "commit"));
    group.replicas = CMQ_TRY(all_of(fields, "replicas", replica_of));
    return group;
}

/// `module` is a number in parentheses: "(10092)".
bool is_error(std::string_view answer, std::string_view module) {
    if (answer.size() > error_bytes_max || answer.find(module) == answer.npos) return false;
    const auto envelope = open_envelope(answer);
    return envelope && envelope->code != 0 && envelope->message.starts_with(module);
}

Result<std::optional<Stamp>> optional_stamp(const Json& object, std::string_view name) {
    if (!has(object, name)) return std::nullopt;
    return stamp_of(CMQ_TRY(number(object, name)));
}

Result<broker::NamespaceView> namespace_view_of(const Json& fields) {
    broker::NamespaceView view;
    view.name = CMQ_TRY(text(fields, "namespaceName"));
    view.number.value = CMQ_TRY(count(fields, "namespaceId"));
    view.created = stamp_of(CMQ_TRY(number(fields, "createTimeMs")));
    view.usage.queues = CMQ_TRY(count(fields, "queueNum"));
    view.usage.topics = CMQ_TRY(count(fields, "topicNum"));
    view.usage.keys = CMQ_TRY(count(fields, "keyNum"));
    view.usage.stored_bytes = CMQ_TRY(count(fields, "storedBytes"));
    if (has(fields, "subscriptionNum")) {
        view.usage.subscriptions = CMQ_TRY(count(fields, "subscriptionNum"));
        view.usage.schedules = CMQ_TRY(count(fields, "scheduleNum"));
        view.usage.delayed = CMQ_TRY(count(fields, "delayedNum"));
    }
    if (has(fields, "quotaScope"))
        view.quotas.scope = broker::parse_quota_scope(CMQ_TRY(text(fields, "quotaScope")));
    if (has(fields, "suspended")) view.quotas.suspended = true;
    for (const auto& row : broker::quota_rows)
        if (has(fields, row.name)) view.quotas.*row.limit = CMQ_TRY(number(fields, row.name));
    if (!has(fields, "shardList")) return view;
    const auto shards = CMQ_TRY(texts(fields, "shardList"));
    for (const auto& shard : shards) {
        const auto digits = parse_digits(shard);
        if (!digits) return odd("shardList holds what is not a number");
        view.shards.push_back(ShardId{*digits});
    }
    return view;
}

Result<broker::NamespaceView> changed_namespace_in(const Json& fields) {
    auto views = CMQ_TRY(all_of(fields, "namespaceList", namespace_view_of));
    if (views.size() != 1) return odd("namespaceList does not hold one namespace");
    return std::move(views.front());
}

/// Puts the roles and grants of a newer release into `unknown`.
Result<broker::Rights> rights_of_key(const Json& fields, std::vector<std::string>& unknown) {
    broker::Rights rights;
    const auto role = CMQ_TRY(text(fields, "role"));
    rights.role = broker::parse_role(role).value_or(broker::Role::none);
    if (role != broker::name_of(rights.role)) unknown.push_back(role);
    const auto grants = CMQ_TRY(texts(fields, "allow"));
    for (const auto& each : grants)
        if (auto grant = broker::parse_grant(each))
            rights.grants.push_back(*std::move(grant));
        else
            unknown.push_back(each);
    return rights;
}

Result<broker::KeyView> key_view_of(const Json& fields) {
    broker::KeyView view;
    auto& key = view.key;
    key.id = CMQ_TRY(free_text(fields, "keyId"));
    key.space.value = CMQ_TRY(count(fields, "namespaceId"));
    key.description = CMQ_TRY(free_text(fields, "description"));
    key.rights = CMQ_TRY(rights_of_key(fields, view.unknown_rights));
    key.enabled = CMQ_TRY(truth(fields, "enabled"));
    key.expires = CMQ_TRY(optional_stamp(fields, "expireTimeMs"));
    key.parent = CMQ_TRY(free_text(fields, "parentKeyId"));
    if (has(fields, "keyName")) key.name = CMQ_TRY(free_text(fields, "keyName"));
    if (has(fields, "originKeyId")) key.origin = CMQ_TRY(free_text(fields, "originKeyId"));
    if (has(fields, "successorKeyId")) key.successor = CMQ_TRY(free_text(fields, "successorKeyId"));
    view.has_origin_in_file = is_true(fields, "originFromFile");
    view.was_removed = is_true(fields, "removed");
    key.for_console = CMQ_TRY(truth(fields, "console"));
    view.namespace_name = CMQ_TRY(text(fields, "namespaceName"));
    view.created = stamp_of(CMQ_TRY(number(fields, "createTimeMs")));
    view.is_from_file = CMQ_TRY(truth(fields, "fromFile"));
    view.last_used = CMQ_TRY(optional_stamp(fields, "lastUseTimeMs"));
    return view;
}

Result<std::vector<ShardId>> unlisted_shards_in(const Json& fields) {
    std::vector<ShardId> shards;
    if (!has(fields, "unlistedShardList")) return shards;
    const auto listed = CMQ_TRY(texts(fields, "unlistedShardList"));
    for (const auto& digits : listed) {
        const auto shard = parse_digits(digits);
        if (!shard) return odd("unlistedShardList holds what is not a number");
        shards.push_back({*shard});
    }
    return shards;
}

Result<broker::Finding> finding_in(const Json& object) {
    broker::Finding finding;
    finding.kind = CMQ_TRY(text(object, "finding"));
    finding.what = CMQ_TRY(free_text(object, "what"));
    finding.why = CMQ_TRY(free_text(object, "why"));
    finding.remedy = CMQ_TRY(free_text(object, "remedy"));
    finding.severity = CMQ_TRY(text(object, "severity"));
    finding.subject_type = CMQ_TRY(text(object, "subjectType"));
    finding.subject = CMQ_TRY(free_text(object, "subject"));
    finding.namespace_name = CMQ_TRY(text(object, "namespace"));
    finding.more = CMQ_TRY(count(object, "more"));
    return finding;
}

/// Returns nothing for a kind of a newer release.
Result<std::optional<broker::ActivityItem>> activity_item_of(const Json& object) {
    const auto& kinds = broker::activity_kinds;
    const auto kind = CMQ_TRY(text(object, "kind"));
    const auto* const known = std::ranges::find(kinds, kind);
    if (known == kinds.end()) return std::nullopt;
    broker::ActivityItem item;
    item.name = CMQ_TRY(text(object, "name"));
    item.kind = static_cast<broker::ActivityKind>(known - kinds.begin());
    item.messages = CMQ_TRY(count(object, "msgCount"));
    item.target = CMQ_TRY(text(object, "target"));
    if (has(object, "dueInMs")) item.due_in.emplace(CMQ_TRY(number(object, "dueInMs")));
    return std::optional(std::move(item));
}

Result<broker::OutboxSummary> outbox_of(const Json& fields) {
    broker::OutboxSummary outbox;
    outbox.shard.value = CMQ_TRY(count(fields, "shard"));
    outbox.namespace_name = CMQ_TRY(text(fields, "namespaceName"));
    outbox.kind = CMQ_TRY(text(fields, "kind"));
    outbox.source = CMQ_TRY(text(fields, "source"));
    outbox.target = CMQ_TRY(text(fields, "target"));
    outbox.messages = CMQ_TRY(count(fields, "msgCount"));
    outbox.oldest = stamp_of(CMQ_TRY(number(fields, "minMsgTimeMs")));
    outbox.failure = CMQ_TRY(text(fields, "failure"));
    return outbox;
}

Result<broker::LinkView> link_view_of(const Json& fields) {
    broker::LinkView link;
    link.kind = CMQ_TRY(text(fields, "kind"));
    link.from = CMQ_TRY(free_text(fields, "from"));
    link.to = CMQ_TRY(free_text(fields, "to"));
    return link;
}

Result<broker::KeyChanged> changed_key_in(const Json& fields) {
    const auto* key = member(fields, "key");
    if (!key) return odd("key is missing");
    broker::KeyChanged changed;
    changed.view = CMQ_TRY(key_view_of(*key));
    if (has(fields, "secretKey")) changed.secret = CMQ_TRY(text(fields, "secretKey"));
    changed.links = CMQ_TRY(all_of(fields, "linkList", link_view_of));
    changed.unlisted_shards = CMQ_TRY(unlisted_shards_in(fields));
    const auto nodes = CMQ_TRY(texts(fields, "lackingNodeList"));
    for (const auto& node : nodes) {
        const auto id = parse_digits(node);
        if (!id) return odd("lackingNodeList holds what is not an id");
        changed.lacking.push_back(*id);
    }
    return changed;
}

Result<broker::AuditRecord> audit_record_of(const Json& fields) {
    broker::AuditRecord record;
    record.number = CMQ_TRY(count(fields, "number"));
    record.at = stamp_of(CMQ_TRY(number(fields, "timeMs")));
    record.space.value = CMQ_TRY(count(fields, "namespaceId"));
    record.namespace_name = CMQ_TRY(text(fields, "namespaceName"));
    record.key = CMQ_TRY(free_text(fields, "keyId"));
    if (has(fields, "parentKeyId")) record.parent_key = CMQ_TRY(free_text(fields, "parentKeyId"));
    record.client = CMQ_TRY(free_text(fields, "client"));
    record.action = CMQ_TRY(free_text(fields, "actionName"));
    record.target = CMQ_TRY(free_text(fields, "target"));
    record.detail = CMQ_TRY(free_text(fields, "detail"));
    return record;
}

}  // namespace

bool says_no_leader(std::string_view answer) { return is_error(answer, no_leader); }

bool is_for_later(std::string_view answer) {
    return std::ranges::any_of(later, [answer](auto number) { return is_error(answer, number); });
}
bool refuses_signature(std::string_view answer) { return is_error(answer, "(10030)"); }

Status decode_done(std::string_view answer) {
    CMQ_TRY(fields_of_change(answer));
    return {};
}

bool lacks_member(std::string_view answer, std::string_view name) {
    const auto fields = fields_of(answer);
    return fields && !has(*fields, name);
}

Result<std::string> decode_queue_id(std::string_view answer) {
    return of_change(text(CMQ_TRY(fields_of_change(answer)), "queueId"));
}

Result<std::string> decode_route(std::string_view answer) {
    constexpr std::string_view no_port = "(10050)";
    if (is_error(answer, no_port))
        return fail(Code::unreachable,
                    "the broker has no port for CMQ's TCP protocol; `tcp_port` in its cmq.yaml "
                    "opens one");
    const auto fields = CMQ_TRY(fields_of(answer));
    const auto addresses = CMQ_TRY(texts(fields, "addr"));
    if (addresses.empty()) return odd("addr is empty");
    return addresses.front();
}

Result<QueueList> decode_queue_list(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    QueueList queues;
    queues.total = CMQ_TRY(count(fields, "totalCount"));
    queues.queues = CMQ_TRY(all_of(fields, "queueList", queue_name_of));
    return queues;
}

Result<QueueDetails> decode_queue_details(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    QueueDetails queue;
    queue.id = CMQ_TRY(text(fields, "queueId"));
    queue.name = CMQ_TRY(text(fields, "queueName"));
    queue.attributes = CMQ_TRY(attributes_in(fields, broker::queue_table));
    // A timeout of 0 holds only for clients of SQS.
    if (queue.attributes.visibility_timeout == 0) queue.attributes.visibility_timeout = 1;
    if (const auto* policy = member(fields, "deadLetterPolicy"))
        queue.attributes.dead_letters = CMQ_TRY(text(*policy, "deadLetterQueueName"));
    if (has(fields, "deadLetterSource"))
        for (const auto& source : CMQ_TRY(all_of(fields, "deadLetterSource", queue_name_of)))
            queue.dead_letter_sources.push_back(source.name);
    queue.unlisted_shards = CMQ_TRY(unlisted_shards_in(fields));
    queue.created = CMQ_TRY(time(fields, "createTime"));
    queue.modified = CMQ_TRY(time(fields, "lastModifyTime"));
    queue.ready = CMQ_TRY(count(fields, "activeMsgNum"));
    queue.in_flight = CMQ_TRY(count(fields, "inactiveMsgNum"));
    queue.delayed = CMQ_TRY(count(fields, "delayMsgNum"));
    queue.rewindable = CMQ_TRY(count(fields, "rewindMsgNum"));
    if (has(fields, "retryMsgNum")) queue.retrying = CMQ_TRY(count(fields, "retryMsgNum"));
    if (has(fields, "dropList")) queue.drops = CMQ_TRY(all_of(fields, "dropList", drop_of));
    if (has(fields, "undecidedMsgNum")) queue.undecided = CMQ_TRY(count(fields, "undecidedMsgNum"));
    if (const auto* policy = member(fields, "transactionPolicy")) {
        auto& its = queue.transactions.emplace();
        its.query_interval = CMQ_TRY(number(*policy, "firstQueryInterval"));
        its.max_queries = CMQ_TRY(number(*policy, "maxQueryCount"));
    }
    queue.oldest = CMQ_TRY(time(fields, "minMsgTime"));
    return queue;
}

Result<QueueList> decode_topic_list(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    QueueList topics;
    topics.total = CMQ_TRY(count(fields, "totalCount"));
    topics.queues = CMQ_TRY(all_of(fields, "topicList", topic_name_of));
    return topics;
}

Result<TopicDetails> decode_topic_details(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    TopicDetails topic;
    topic.id = CMQ_TRY(text(fields, "topicId"));
    topic.name = CMQ_TRY(text(fields, "topicName"));
    topic.by_routing_key = CMQ_TRY(number(fields, "filterType")) == 2;
    topic.subscriptions = CMQ_TRY(count(fields, "subscriptionCount"));
    topic.waiting = CMQ_TRY(count(fields, "msgCount"));
    topic.attributes = CMQ_TRY(attributes_in(fields, broker::topic_table));
    topic.attributes.retention = CMQ_TRY(number(fields, "msgRetentionSeconds"));
    topic.created = CMQ_TRY(time(fields, "createTime"));
    topic.modified = CMQ_TRY(time(fields, "lastModifyTime"));
    return topic;
}

Result<SubscriptionList> decode_subscriptions(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    SubscriptionList list;
    list.total = CMQ_TRY(count(fields, "totalCount"));
    list.subscriptions = CMQ_TRY(all_of(fields, "subscriptionList", subscription_name_of));
    return list;
}

Result<SubscriptionDetails> decode_subscription_details(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    SubscriptionDetails subscription;
    static_cast<SubscriptionName&>(subscription) = CMQ_TRY(subscription_name_of(fields));
    subscription.tags = CMQ_TRY(texts(fields, "filterTags"));
    subscription.bindings = CMQ_TRY(texts(fields, "bindingKey"));
    subscription.waiting = CMQ_TRY(count(fields, "msgCount"));
    subscription.dropped = CMQ_TRY(count(fields, "droppedMsgNum"));
    subscription.attributes = CMQ_TRY(attributes_in(fields, broker::subscription_table));
    const auto strategy = CMQ_TRY(text(fields, "notifyStrategy"));
    subscription.retry = strategy == "BACKOFF_RETRY"             ? "backoff"
                         : strategy == "EXPONENTIAL_DECAY_RETRY" ? "decay"
                                                                 : lower(strategy);
    const auto format = CMQ_TRY(text(fields, "notifyContentFormat"));
    subscription.content = format == "SIMPLIFIED" ? "body" : lower(format);
    if (has(fields, "filterPolicy"))
        subscription.policy = CMQ_TRY(free_text(fields, "filterPolicy"));
    subscription.scope = is_true(fields, "filterBody") ? "body" : "attributes";
    if (has(fields, "headersDigest")) {
        subscription.headers_digest = CMQ_TRY(text(fields, "headersDigest"));
        subscription.header_names = CMQ_TRY(texts(fields, "headerNames"));
    }
    if (has(fields, "basicAuthDigest"))
        subscription.basic_auth_digest = CMQ_TRY(text(fields, "basicAuthDigest"));
    if (has(fields, "secret")) subscription.secret = CMQ_TRY(text(fields, "secret"));
    if (has(fields, "oldSecretExpireTime"))
        subscription.old_secret_expires = CMQ_TRY(time(fields, "oldSecretExpireTime"));
    if (has(fields, "oldSecretDigests"))
        subscription.old_secret_digests = CMQ_TRY(texts(fields, "oldSecretDigests"));
    if (is_true(fields, "secretHidden")) subscription.secret = broker::redacted;
    if (has(fields, "failure")) {
        subscription.failure = CMQ_TRY(free_text(fields, "failure"));
        subscription.failing_since = CMQ_TRY(time(fields, "failingSince"));
    }
    if (has(fields, "nextAttemptTime")) {
        subscription.failed_attempts = CMQ_TRY(count(fields, "failedAttempts"));
        subscription.next_attempt = CMQ_TRY(time(fields, "nextAttemptTime"));
    }
    subscription.created = CMQ_TRY(time(fields, "createTime"));
    subscription.modified = CMQ_TRY(time(fields, "lastModifyTime"));
    return subscription;
}

Result<SubscriptionTest> decode_subscription_test(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    SubscriptionTest test;
    test.request = CMQ_TRY(free_text(fields, "request"));
    test.body = CMQ_TRY(free_text(fields, "body"));
    test.status = CMQ_TRY(number(fields, "status"));
    test.answer = CMQ_TRY(free_text(fields, "answer"));
    test.failure = CMQ_TRY(free_text(fields, "failure"));
    test.took = std::chrono::milliseconds(CMQ_TRY(number(fields, "milliseconds")));
    return test;
}

Result<std::vector<std::string>> decode_message_ids(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of_change(answer));
    if (!has(fields, "msgId")) return of_change(all_of(fields, "msgList", message_id_of));
    return std::vector{CMQ_TRY(of_change(message_id_of(fields)))};
}

Result<std::vector<Message>> decode_messages(std::string_view answer) {
    return of_change(all_of(CMQ_TRY(fields_of_change(answer)), "msgInfoList", message_of));
}

Result<std::vector<NotDeleted>> decode_deleted(std::string_view answer) {
    const auto envelope = CMQ_TRY(of_change(open_envelope(answer)));
    if (envelope.code == 0) return std::vector<NotDeleted>{};
    const bool of_batch = envelope.code == partially_deleted || envelope.code == nothing_deleted ||
                          envelope.code == not_confirmed;
    if (!of_batch || !has(envelope.fields, "errorList")) return tl::unexpected(envelope.error());
    return of_change(all_of(envelope.fields, "errorList", not_deleted_of));
}

std::vector<Message> decode_next_messages(std::string_view answer) {
    const auto envelope = open_envelope(answer);
    const auto* next = envelope ? member(envelope->fields, "next") : nullptr;
    if (!next) return {};
    return all_of(*next, "msgInfoList", message_of).value_or(std::vector<Message>{});
}

Result<Stamp> decode_next_visible(std::string_view answer) {
    return of_change(time(CMQ_TRY(fields_of_change(answer)), "nextVisibleTime"));
}

Result<broker::ConsumerList> decode_consumers(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::ConsumerList list;
    list.consumers = CMQ_TRY(all_of(fields, "consumerList", consumer_of));
    list.unattributed = CMQ_TRY(count(fields, "unattributedMsgNum"));
    return list;
}

Result<RewindPeeked> decode_rewind_peeked(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    const auto to = stamp_of(CMQ_TRY(number(fields, "startConsumeTime")));
    const auto messages = CMQ_TRY(count(fields, "rewindMsgNum"));
    return RewindPeeked{to, messages};
}

Result<Moved> decode_moved(std::string_view answer) {
    return of_change(moved_in(CMQ_TRY(fields_of_change(answer))));
}

Result<std::uint64_t> decode_count(std::string_view answer, const char* name) {
    return of_change(count(CMQ_TRY(fields_of_change(answer)), name));
}

Result<std::vector<Schedule>> decode_schedules(std::string_view answer) {
    return all_of(CMQ_TRY(fields_of(answer)), "scheduleList", schedule_of);
}

Result<std::vector<TrackEvent>> decode_track(std::string_view answer) {
    return all_of(CMQ_TRY(fields_of(answer)), "traceList", track_event_of);
}

Result<Peeked> decode_peeked(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    Peeked peeked;
    peeked.messages = CMQ_TRY(all_of(fields, "msgInfoList", peeked_of));
    const auto* next = member(fields, "nextSequence");
    if (next && !next->IsNull()) peeked.next = CMQ_TRY(count(fields, "nextSequence"));
    return peeked;
}

Result<ResultPage> decode_results(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    ResultPage page;
    page.counts.jobs = CMQ_TRY(count(fields, "jobNum"));
    page.counts.finished = CMQ_TRY(count(fields, "finishedJobNum"));
    page.counts.succeeded = CMQ_TRY(count(fields, "succeededJobNum"));
    page.counts.collected = CMQ_TRY(count(fields, "collectedJobNum"));
    page.through = CMQ_TRY(count(fields, "throughJob"));
    page.results = CMQ_TRY(all_of(fields, "resultList", job_result_of));
    return page;
}

Result<Watched> decode_watched(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    Watched watched;
    watched.messages = CMQ_TRY(all_of(fields, "msgInfoList", peeked_of));
    watched.cursor = CMQ_TRY(text(fields, "cursor"));
    watched.next = CMQ_TRY(count(fields, "nextSequence"));
    watched.end = CMQ_TRY(count(fields, "endSequence"));
    return watched;
}

Result<ClusterDetails> decode_cluster(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    ClusterDetails cluster;
    cluster.nodes = CMQ_TRY(all_of(fields, "nodes", node_of));
    cluster.copies_in_sync = CMQ_TRY(count(fields, "copies_in_sync"));
    cluster.groups = CMQ_TRY(all_of(fields, "groups", group_of));
    cluster.format_version = CMQ_TRY(count(fields, "format_version"));
    const auto* settings = member(fields, "settings");
    if (!settings) return cluster;
    for (const auto& row : broker::scale_rows)
        cluster.settings.*row.value = CMQ_TRY(number(*settings, row.name));
    cluster.shards = CMQ_TRY(all_of(fields, "shards", cluster_shard_of));
    return cluster;
}

Result<PlannedShard> decode_shard_plan(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of_change(answer));
    PlannedShard plan;
    plan.shard = CMQ_TRY(count(fields, "shard"));
    plan.nodes = CMQ_TRY(texts(fields, "nodeList"));
    plan.departing = CMQ_TRY(all_of(fields, "departingList", shard_name_of));
    plan.bytes_to_copy = CMQ_TRY(count(fields, "bytesToCopy"));
    return plan;
}

Result<broker::ShardContents> decode_shard_contents(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of_change(answer));
    const auto nodes = CMQ_TRY(texts(fields, "nodeList"));
    broker::ShardContents contents;
    for (const auto& node : nodes) contents.nodes.push_back(NodeId{parse_digits(node).value_or(0)});
    contents.total = CMQ_TRY(count(fields, "totalCount"));
    contents.items = CMQ_TRY(all_of(fields, "nameList", shard_item_of));
    return contents;
}

Result<broker::Diagnosis> decode_diagnosis(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::Diagnosis all;
    all.findings = CMQ_TRY(all_of(fields, "findingList", finding_in));
    all.unchecked = CMQ_TRY(texts(fields, "unchecked"));
    return all;
}

Result<broker::Activity> decode_activity(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::Activity activity;
    auto items = CMQ_TRY(all_of(fields, "activityList", activity_item_of));
    for (auto& item : items)
        if (item) activity.items.push_back(*std::move(item));
    // Work of a kind that was skipped still keeps the broker busy.
    if (activity.is_idle() && !truth(fields, "idle").value_or(true))
        activity.items.insert(activity.items.begin(),
                              broker::ActivityItem{"the broker", broker::ActivityKind::firing});
    activity.is_frozen = CMQ_TRY(truth(fields, "frozen"));
    return activity;
}

Result<broker::OutboxList> decode_outboxes(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::OutboxList list;
    list.total = CMQ_TRY(count(fields, "totalCount"));
    list.outboxes = CMQ_TRY(all_of(fields, "outboxList", outbox_of));
    list.unlisted_shards = CMQ_TRY(unlisted_shards_in(fields));
    return list;
}

Result<std::string> decode_join_token(std::string_view answer) {
    return of_change(text(CMQ_TRY(fields_of_change(answer)), "joinToken"));
}

Result<Rotation> decode_rotation(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of_change(answer));
    Rotation rotation;
    rotation.phase = CMQ_TRY(text(fields, "phase"));
    rotation.root_key = CMQ_TRY(text(fields, "rootKeyId"));
    rotation.authorities = CMQ_TRY(free_text(fields, "caCertificates"));
    rotation.nodes = CMQ_TRY(texts(fields, "nodeList"));
    rotation.lacking = CMQ_TRY(texts(fields, "lackingNodeList"));
    return rotation;
}

Result<Removal> decode_removal(std::string_view answer) {
    const auto envelope = CMQ_TRY(of_change(open_envelope(answer)));
    if (envelope.code == 0) return Removal::done;
    if (envelope.message.starts_with(one_zone)) return Removal::would_leave_one_zone;
    return tl::unexpected(envelope.error());
}

Result<broker::NamespaceList> decode_namespaces(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::NamespaceList list;
    list.total = CMQ_TRY(count(fields, "totalCount"));
    list.namespaces = CMQ_TRY(all_of(fields, "namespaceList", namespace_view_of));
    return list;
}

Result<broker::NamespaceView> decode_namespace_changed(std::string_view answer) {
    return of_change(changed_namespace_in(CMQ_TRY(fields_of_change(answer))));
}

Result<broker::KeyList> decode_keys(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::KeyList list;
    list.total = CMQ_TRY(count(fields, "totalCount"));
    list.keys = CMQ_TRY(all_of(fields, "keyList", key_view_of));
    list.warnings = CMQ_TRY(texts(fields, "warningList"));
    return list;
}

Result<broker::KeyChanged> decode_key_changed(std::string_view answer) {
    return of_change(changed_key_in(CMQ_TRY(fields_of_change(answer))));
}

Result<broker::AuditPage> decode_audit_page(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    broker::AuditPage page;
    page.records = CMQ_TRY(all_of(fields, "recordList", audit_record_of));
    if (has(fields, "next")) page.next = CMQ_TRY(count(fields, "next"));
    page.limits.retention = CMQ_TRY(number(fields, "retentionSeconds"));
    page.limits.records_max = CMQ_TRY(number(fields, "maxRecords"));
    return page;
}

}  // namespace cmq::client
