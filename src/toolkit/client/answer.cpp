#include "client/answer.h"

#include <rapidjson/document.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/answer_fields.h"
#include "api/attributes.h"
#include "api/webhook.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/text.h"
#include "wire/attachments.h"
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
    // FindMember makes a call for each member that it compares, which slows a drain by a sixth.
    for (const auto& one : object.GetObject())
        if (name == std::string_view(one.name.GetString(), one.name.GetStringLength()))
            return &one.value;
    return nullptr;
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
std::optional<std::int64_t> number_in(const Json& value) {
    if (value.IsInt64()) return value.GetInt64();
    if (!value.IsString()) return std::nullopt;
    return parse_digits({value.GetString(), value.GetStringLength()});
}

Result<std::int64_t> number(const Json& object, std::string_view name) {
    if (const auto* value = member(object, name))
        if (const auto whole = number_in(*value)) return *whole;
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
    if (!value || !value->IsBool()) return odd(std::string(name) + " is not a boolean");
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
    const auto json = protocol::json_part(answer);
    protocol::JsonInput input(json);
    if (is_utf8(json)) {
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
constexpr int not_confirmed = 6040;            // some, or all
constexpr std::size_t error_bytes_max = 4096;  // errors are shorter

bool is_true(const Json& object, std::string_view name) {
    const auto* value = member(object, name);
    return value != nullptr && value->IsTrue();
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

/// The body, from base64 where the broker says that it is not UTF-8. Empty if it is attached.
Result<std::string> body(const Json& object) {
    if (has(object, "msgBodySize")) return std::string();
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
    // A peek without bodies has only their checksums.
    if (has(fields, "msgBody") || !has(fields, "bodyChecksum"))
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
    if (has(fields, "originalFirstDequeueTime"))
        message.origin->first_received = CMQ_TRY(time(fields, "originalFirstDequeueTime"));
    if (has(fields, "earlierDequeueCount"))
        message.origin->earlier_receives = CMQ_TRY(count(fields, "earlierDequeueCount"));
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
    if (has(fields, "sequence")) message.sequence = CMQ_TRY(count(fields, "sequence"));
    message.attempt = {is_true(fields, "redelivered"), is_true(fields, "lastAttempt"),
                       is_true(fields, "followsTimeout")};
    if (has(fields, "rewoundDequeueCount"))
        message.attempt.rewound_receives =
            static_cast<std::uint32_t>(CMQ_TRY(count(fields, "rewoundDequeueCount")));
    message.wants_report = has(fields, "maxOutputSize");
    if (!message.wants_report) return message;
    message.output_bytes_max = CMQ_TRY(count(fields, "maxOutputSize"));
    message.attempts_max = CMQ_TRY(count(fields, "maxAttempts"));
    if (has(fields, "jobNumber")) message.job = CMQ_TRY(count(fields, "jobNumber"));
    message.is_redriven = is_true(fields, "redriven");
    return message;
}

/// Reads the messages in `object`, which is part of `answer`, with their attached bodies.
template <class Value>
Result<std::vector<Value>> messages_in(const Json& object, std::string_view answer,
                                       Result<Value> (*read)(const Json& item)) {
    auto messages = CMQ_TRY(all_of(object, "msgInfoList", read));
    protocol::Attachments attachments(answer);
    const auto* items = member(object, "msgInfoList")->Begin();
    for (std::size_t at = 0; at < messages.size(); ++at) {
        if (!has(items[at], "msgBodySize")) continue;
        const auto attached = attachments.take(CMQ_TRY(count(items[at], "msgBodySize")));
        if (!attached) return odd("a body is shorter than its msgBodySize");
        messages[at].body = *attached;
    }
    if (!attachments.done()) return odd("bytes follow the last body");
    return messages;
}

/// Returns the target as in SubscribeOptions::to.
std::string target_of(std::string_view protocol, const std::string& endpoint) {
    if (protocol == "queue" || protocol == "function")
        return std::string(protocol) + ':' + endpoint;
    return protocol == "cmq" ? "cmq+" + endpoint : endpoint;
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

using broker::Shown;

/// Reads the listed fields of an answer (api/fields.h), and keeps the first error.
class JsonReader : public broker::JsonFieldVisitor<JsonReader> {
public:
    JsonReader(const Json& object, Status& status, unsigned shown = 0)
        : JsonFieldVisitor{shown}, object_(object), status_(status) {}

    bool has(const char* name, bool) const { return member(object_, name) != nullptr; }
    void flatten(const char* name, auto& part) {
        if (has(name, true)) fields(*this, part.emplace());
    }
    template <class T>
    void field(const char*, const T&, unsigned) {}
    template <class T>
    void field(const char* name, T& value, unsigned shown = 0) {
        if constexpr (requires { value.has_value(); }) shown |= Shown::added;
        if (const auto* found = find(name, shown)) read(*found, value);
    }

    void computed(broker::Attributes& attributes) {
        keep(attributes_in(object_, broker::queue_table), attributes);
        // A timeout of 0 holds only for clients of SQS.
        if (attributes.visibility_timeout == 0) attributes.visibility_timeout = 1;
        if (const auto* policy = member(object_, "deadLetterPolicy"))
            keep(text(*policy, "deadLetterQueueName"), attributes.dead_letters);
    }
    void computed(TopicDetails& topic) {
        const auto retention = topic.attributes.retention;
        keep(attributes_in(object_, broker::topic_table), topic.attributes);
        topic.attributes.retention = retention;
        std::int64_t filter = 0;
        field("filterType", filter);
        topic.by_routing_key = filter == 2;
        if (topic.by_routing_key) topic.filter = broker::FilterType::routing_key;
    }
    void computed(broker::SubscriptionAttributes& attributes, broker::QueueView&) {
        keep(attributes_in(object_, broker::subscription_table), attributes);
    }
    void computed(SubscriptionDetails& view, broker::SubscriptionAttributes&) {
        field("headersDigest", view.headers_digest, Shown::if_set);
        if (!view.headers_digest.empty()) field("headerNames", view.header_names);
        field("basicAuthDigest", view.basic_auth_digest, Shown::if_set);
    }
    void computed(SubscriptionDetails& view) {
        field("secret", view.secret, Shown::if_set);
        field("oldSecretDigests", view.old_secret_digests, Shown::if_set);
        if (is_true(object_, "secretHidden")) view.secret = broker::redacted;
    }
    void computed(ClusterNode& node, std::string&) {
        field("number", node.number);
        field("incarnation", node.incarnation);
    }
    void computed(ClusterNode& node) { field("role", node.role); }
    void computed(ClusterNode& node, broker::Catching) { field("progress", node.progress); }
    void computed(ClusterDetails& cluster) { field("groups", cluster.groups); }
    void computed(Rotation& rotation) { field("rootKeyId", rotation.root_key); }
    void computed(broker::KeyView& view) {
        keep(rights_of_key(object_, view.unknown_rights), view.key.rights);
    }

private:
    [[gnu::noinline]] bool expect(bool is_good, const char* problem) {
        if (!is_good && status_) status_ = odd(std::string(name_) + problem);
        return is_good;
    }
    template <class T>
    void keep(Result<T> result, T& value) {
        if (result)
            value = *std::move(result);
        else if (status_)
            status_ = tl::unexpected(result.error());
    }
    [[gnu::noinline]] const Json* find(const char* name, unsigned shown) {
        name_ = name;
        shown_ = shown;
        const auto* found = member(object_, name);
        if (found && !found->IsNull()) return found;
        expect((shown & (Shown::added | Shown::if_set)) && !(shown & Shown::required),
               " is missing");
        return nullptr;
    }

    [[gnu::noinline]] void read(const Json& from, std::string& value) {
        if (expect(from.IsString(), " is not a text")) value = text_in(from);
        if (!(shown_ & (Shown::free_text | Shown::any_bytes)))
            expect(!has_control_characters(value), " has control characters");
    }
    [[gnu::noinline]] std::int64_t integer(const Json& from, bool is_signed = true) {
        const auto value = number_in(from);
        if (expect(value.has_value(), " is not a whole number"))
            expect(is_signed || *value >= 0, " is negative");
        return value.value_or(0);
    }
    void read(const Json& from, bool& value) {
        expect(from.IsBool(), " is not a boolean");
        value = from.IsTrue();
    }
    void read(const Json& from, Stamp& value) {
        value = shown_ & Shown::seconds ? Stamp{std::chrono::seconds{integer(from)}}
                                        : stamp_of(integer(from));
    }
    void read(const Json&, broker::QueueId&) {}  // A client that needs it keeps its text.
    void read(const Json& from, std::optional<broker::QuotaScope>& scope) {
        if (expect(from.IsString(), " is not a text"))
            scope = broker::parse_quota_scope(text_in(from));
    }
    void read(const Json& from, broker::ActivityKind& kind) {
        const auto& kinds = broker::activity_kinds;
        if (!expect(from.IsString(), " is not a text")) return;
        kind = static_cast<broker::ActivityKind>(std::ranges::find(kinds, text_in(from)) -
                                                 kinds.begin());
    }
    template <class T>
    void read(const Json& from, std::vector<T>& list) {
        if (!expect(from.IsArray(), " is not a list")) return;
        shown_ |= Shown::free_text;
        for (const auto& item : from.GetArray()) {
            if constexpr (std::is_same_v<T, broker::ActivityItem>) {
                // An item of a newer kind may have other fields.
                const auto kind = text(item, "kind");
                if (kind && std::ranges::count(broker::activity_kinds, *kind) == 0) continue;
            }
            if (status_) read(item, list.emplace_back());
        }
    }
    template <class T>
    void read(const Json& from, T& value) {
        if constexpr (std::is_integral_v<T>) {
            value = static_cast<T>(integer(from, std::is_signed_v<T>));
        } else if constexpr (requires { value.has_value(); }) {
            read(from, value.emplace());
        } else if constexpr (requires { value.value; }) {
            read(from, value.value);
        } else if constexpr (requires { value.count(); }) {
            value = T{integer(from)};
        } else if (expect(from.IsObject(), " is not an object")) {
            JsonReader nested(from, status_, (context & Shown::topics) | (shown_ & Shown::brief));
            fields(nested, value);
        }
    }

    const Json& object_;
    Status& status_;
    const char* name_ = "";  // of the field that is being read
    unsigned shown_ = 0;
};

void fields(JsonReader& visit, QueueName& queue) {
    name_fields(visit, queue.id, queue.name);
    visit.flatten("sentMsgNum", queue.counts);
}
void fields(JsonReader& visit, SubscriptionName& item) {
    subscription_item_fields(visit, item);
    item.to = target_of(item.protocol, item.address);
}
void fields(JsonReader& visit, SubscriptionDetails& view) {
    fields(visit, static_cast<SubscriptionName&>(view));
    subscription_fields(visit, view, view);
    visit("msgCount", view.waiting);
}
void fields(JsonReader& visit, TopicDetails& topic) {
    topic_fields(visit, topic, topic.waiting, topic);
}
void fields(JsonReader& visit, QueueList& list) { queue_list_fields(visit, list); }
void fields(JsonReader& visit, SubscriptionList& list) { subscription_list_fields(visit, list); }
void fields(JsonReader& visit, PeekedMessage& message) { peeked_fields(visit, message); }
void fields(JsonReader& visit, RunningJob& job) {
    visit("msgId", job.id);
    visit("inFlightSeconds", job.in_flight_for);
    visit("holder", job.holder, Shown::brief);
    visit("inputBase64", job.input);
    visit("visibleTime", job.lease_end, Shown::seconds);
}
void fields(JsonReader& visit, PlannedShard& plan) { shard_plan_fields(visit, plan); }
void fields(JsonReader& visit, Rotation& rotation) { rotation_fields(visit, rotation); }
void fields(JsonReader& visit, std::vector<Schedule>& list) { visit("scheduleList", list); }
void fields(JsonReader& visit, std::vector<TrackEvent>& list) { visit("traceList", list); }

template <class Value>
Result<Value> listed_in(const Json& object, Value value = {}, unsigned shown = 0) {
    Status status;
    JsonReader reader(object, status, shown);
    fields(reader, value);
    if (!status) return tl::unexpected(status.error());
    return value;
}

Result<PeekedMessage> peeked_of(const Json& fields) {
    PeekedMessage message{CMQ_TRY(known_of(fields)), 0, {}, {}};
    message.sequence = CMQ_TRY(count(fields, "sequence"));
    message.phase = CMQ_TRY(text(fields, "phase"));
    if (has(fields, "visibleTime")) message.visible = CMQ_TRY(time(fields, "visibleTime"));
    return listed_in(fields, std::move(message));
}

Result<JobResult> job_result_of(const Json& fields) {
    JobResult result;
    result.job = CMQ_TRY(count(fields, "job"));
    result.id = CMQ_TRY(text(fields, "msgId"));
    result.body_start = CMQ_TRY(free_text(fields, "bodyStart"));
    result.outcome = CMQ_TRY(text(fields, "outcome"));
    result.attempts = CMQ_TRY(count(fields, "attempts"));
    result.reason = CMQ_TRY(free_text(fields, "reason"));
    if (has(fields, "line")) result.line = CMQ_TRY(count(fields, "line"));
    if (has(fields, "inputBase64")) {
        const auto input = CMQ_TRY(free_text(fields, "inputBase64"));
        result.input = CMQ_TRY(base64_decode(input));
    }
    result.has_run = has(fields, "exitStatus");
    if (!result.has_run && result.outcome == "succeeded") result.outcome = "unreported";
    if (!result.has_run) return result;
    result.run.status = CMQ_TRY(number(fields, "exitStatus"));
    result.run.duration =
        std::chrono::milliseconds{CMQ_TRY(number(fields, "durationMilliseconds"))};
    const auto encoded = CMQ_TRY(free_text(fields, "outputBase64"));
    result.run.output = CMQ_TRY(base64_decode(encoded));
    result.run.is_cut = CMQ_TRY(truth(fields, "outputCut"));
    if (has(fields, "outputOpen")) result.run.is_open = CMQ_TRY(truth(fields, "outputOpen"));
    result.run.errors = CMQ_TRY(free_text(fields, "stderr"));
    return result;
}

Result<JobResult> lost_result_of(const Json& fields) {
    const auto job = CMQ_TRY(count(fields, "job"));
    return JobResult{.job = job, .outcome = "gone", .reason = "a repair of the broker has lost it"};
}

Result<std::string> message_id_of(const Json& fields) { return text(fields, "msgId"); }

Result<Stored> stored_of(const Json& fields) {
    const bool is_duplicate = has(fields, "deduplicated");
    if (has(fields, "msgId")) return Stored{{CMQ_TRY(message_id_of(fields))}, is_duplicate};
    return Stored{CMQ_TRY(all_of(fields, "msgList", message_id_of)), is_duplicate};
}

Result<NotDeleted> not_deleted_of(const Json& fields) {
    const auto code = static_cast<int>(CMQ_TRY(number(fields, "code")));
    const auto message = CMQ_TRY(free_text(fields, "message"));
    const auto* name = has(fields, "msgId") ? "msgId" : "receiptHandle";
    auto lease = CMQ_TRY(listed_in<LeaseOutcome>(fields));
    return NotDeleted{CMQ_TRY(text(fields, name)), error_of(code, message), std::move(lease)};
}

bool is_error(std::string_view answer, api::ErrorId id) {
    if (answer.size() > error_bytes_max || !api::may_have_number(answer, id)) return false;
    const auto envelope = open_envelope(answer);
    return envelope && envelope->code != 0 && api::has_number(envelope->message, id);
}

}  // namespace

bool says_no_leader(std::string_view answer) {
    return is_error(answer, broker::Reason::not_leader);
}

std::optional<Error> refusal_in(std::string_view answer) {
    if (answer.size() > error_bytes_max || answer.starts_with(R"({"code":0,)")) return {};
    const auto envelope = open_envelope(answer);
    if (!envelope || envelope->code == 0) return {};
    return envelope->error();
}

Status decode_done(std::string_view answer) {
    CMQ_TRY(fields_of_change(answer));
    return {};
}

Result<std::string> decode_queue_id(std::string_view answer) {
    return of_change(text(CMQ_TRY(fields_of_change(answer)), "queueId"));
}

Result<std::string> decode_route(std::string_view answer) {
    if (is_error(answer, api::Row::no_tcp))
        return fail(Code::unreachable,
                    "the broker has no port for CMQ's TCP protocol; `tcp_port` in its cmq.yaml "
                    "opens one");
    const auto fields = CMQ_TRY(fields_of(answer));
    const auto addresses = CMQ_TRY(texts(fields, "addr"));
    if (addresses.empty()) return odd("addr is empty");
    return addresses.front();
}

Result<QueueList> decode_queue_list(std::string_view answer) {
    return listed_in<QueueList>(CMQ_TRY(fields_of(answer)));
}

Result<QueueDetails> decode_queue_details(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    auto queue = CMQ_TRY(listed_in<QueueDetails>(fields));
    for (const auto& source : queue.sources) queue.dead_letter_sources.push_back(source.second);
    queue.has_zero_timeout = CMQ_TRY(number(fields, "visibilityTimeout")) == 0;
    return queue;
}

Result<QueueList> decode_topic_list(std::string_view answer) {
    return listed_in(CMQ_TRY(fields_of(answer)), QueueList{}, Shown::topics);
}

Result<TopicDetails> decode_topic_details(std::string_view answer) {
    return listed_in<TopicDetails>(CMQ_TRY(fields_of(answer)));
}

Result<bool> decode_development(std::string_view answer) {
    return truth(CMQ_TRY(fields_of(answer)), "development");
}

Result<SubscriptionList> decode_subscriptions(std::string_view answer) {
    return listed_in<SubscriptionList>(CMQ_TRY(fields_of(answer)));
}

Result<SubscriptionDetails> decode_subscription_details(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    auto view = CMQ_TRY(listed_in<SubscriptionDetails>(fields));
    view.retry = view.retry == "BACKOFF_RETRY"             ? "backoff"
                 : view.retry == "EXPONENTIAL_DECAY_RETRY" ? "decay"
                                                           : lower(view.retry);
    view.content = view.content == "SIMPLIFIED" ? "body" : lower(view.content);
    view.scope = view.policy_of_body ? "body" : "attributes";
    if (view.old_secret.expires != Stamp{}) view.old_secret_expires = view.old_secret.expires;
    return view;
}

Result<SubscriptionTest> decode_subscription_test(std::string_view answer) {
    return listed_in<SubscriptionTest>(CMQ_TRY(fields_of(answer)));
}

Result<Stored> decode_stored(std::string_view answer) {
    return of_change(stored_of(CMQ_TRY(fields_of_change(answer))));
}

Result<std::vector<Result<Stored>>> decode_entries(std::string_view answer, std::size_t count) {
    const auto fields = CMQ_TRY(fields_of_change(answer));
    const auto* list = member(fields, "entryList");
    if (!list || !list->IsArray() || list->Size() != count)
        return of_change<std::vector<Result<Stored>>>(odd("entryList lacks entries"));
    std::vector<Result<Stored>> outcomes;
    for (const auto& entry : list->GetArray()) {
        const auto code = static_cast<int>(CMQ_TRY(of_change(number(entry, "code"))));
        if (code == 0) {
            outcomes.push_back(of_change(stored_of(entry)));
            continue;
        }
        const auto message = CMQ_TRY(of_change(free_text(entry, "message")));
        outcomes.emplace_back(tl::unexpected(error_of(code, message)));
    }
    return outcomes;
}

Result<std::vector<Message>> decode_messages(std::string_view answer) {
    return of_change(messages_in(CMQ_TRY(fields_of_change(answer)), answer, message_of));
}

Result<std::vector<NotDeleted>> decode_deleted(std::string_view answer) {
    const auto envelope = CMQ_TRY(of_change(open_envelope(answer)));
    if (envelope.code == 0) return std::vector<NotDeleted>{};
    const bool of_batch = envelope.code == partially_deleted || envelope.code == nothing_deleted ||
                          envelope.code == not_confirmed;
    if (!of_batch || !has(envelope.fields, "errorList")) return tl::unexpected(envelope.error());
    return of_change(all_of(envelope.fields, "errorList", not_deleted_of));
}

Result<std::vector<Message>> decode_next_messages(std::string_view answer) {
    const auto envelope = CMQ_TRY(of_change(open_envelope(answer)));
    const auto* next = member(envelope.fields, "next");
    if (!next) return std::vector<Message>{};
    const auto code = static_cast<int>(CMQ_TRY(of_change(number(*next, "code"))));
    if (code == 0) return of_change(messages_in(*next, answer, message_of));
    auto error = error_of(code, free_text(*next, "message").value_or(""));
    if (error.code == Code::unknown_outcome) return tl::unexpected(std::move(error));
    return std::vector<Message>{};
}

Result<Stamp> decode_next_visible(std::string_view answer) {
    return of_change(time(CMQ_TRY(fields_of_change(answer)), "nextVisibleTime"));
}

Result<LeaseOutcome> decode_released(std::string_view answer) {
    return of_change(listed_in<LeaseOutcome>(CMQ_TRY(fields_of_change(answer))));
}

Result<broker::ConsumerList> decode_consumers(std::string_view answer) {
    return listed_in<broker::ConsumerList>(CMQ_TRY(fields_of(answer)));
}

Result<broker::CancelledHandles> decode_cancelled(std::string_view answer) {
    return listed_in<broker::CancelledHandles>(CMQ_TRY(fields_of(answer)));
}

Result<std::optional<RunningJob>> decode_running(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    if (!has(fields, "msgId")) return std::optional<RunningJob>();
    auto job = CMQ_TRY(listed_in<RunningJob>(fields));
    if (job.input) job.input = CMQ_TRY(base64_decode(*job.input));
    return std::optional(std::move(job));
}

Result<RewindPeeked> decode_rewind_peeked(std::string_view answer) {
    return listed_in<RewindPeeked>(CMQ_TRY(fields_of(answer)));
}

Result<Moved> decode_moved(std::string_view answer) {
    auto moved = of_change(listed_in<Moved>(CMQ_TRY(fields_of_change(answer))));
    if (moved) moved->count -= std::min(moved->count, moved->pending);
    return moved;
}

Result<std::uint64_t> decode_count(std::string_view answer, const char* name) {
    return of_change(count(CMQ_TRY(fields_of_change(answer)), name));
}

Result<std::vector<Schedule>> decode_schedules(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    auto schedules = CMQ_TRY(listed_in<std::vector<Schedule>>(fields));
    for (auto& schedule : schedules)
        for (auto* run : {&schedule.next, &schedule.last})
            if (*run == Stamp{}) run->reset();
    return schedules;
}

Result<std::vector<TrackEvent>> decode_track(std::string_view answer) {
    return listed_in<std::vector<TrackEvent>>(CMQ_TRY(fields_of(answer)));
}

Result<Peeked> decode_peeked(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    Peeked peeked;
    peeked.messages = CMQ_TRY(messages_in(fields, answer, peeked_of));
    const auto* next = member(fields, "nextSequence");
    if (next && !next->IsNull()) peeked.next = CMQ_TRY(count(fields, "nextSequence"));
    return peeked;
}

Result<ResultPage> decode_results(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    ResultPage page;
    page.counts = CMQ_TRY(listed_in<broker::TicketCounts>(fields));
    page.through = CMQ_TRY(count(fields, "throughJob"));
    page.results = CMQ_TRY(all_of(fields, "resultList", job_result_of));
    if (!has(fields, "lostList")) return page;
    const auto lost = CMQ_TRY(all_of(fields, "lostList", lost_result_of));
    page.results.insert(page.results.end(), lost.begin(), lost.end());
    std::ranges::sort(page.results, {}, &JobResult::job);
    return page;
}

Result<broker::JobDigests> decode_job_digests(std::string_view answer) {
    return listed_in<broker::JobDigests>(CMQ_TRY(fields_of(answer)));
}

Result<broker::TicketList> decode_tickets(std::string_view answer) {
    return listed_in<broker::TicketList>(CMQ_TRY(fields_of(answer)));
}

Result<Watched> decode_watched(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    Watched watched;
    watched.messages = CMQ_TRY(messages_in(fields, answer, peeked_of));
    watched.cursor = CMQ_TRY(text(fields, "cursor"));
    watched.next = CMQ_TRY(count(fields, "nextSequence"));
    watched.end = CMQ_TRY(count(fields, "endSequence"));
    return watched;
}

Result<ClusterDetails> decode_cluster(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    auto cluster = CMQ_TRY(listed_in<ClusterDetails>(fields));
    cluster.format_version = cluster.format.value;
    for (auto& node : cluster.nodes) node.newest_format = node.knows.value;
    return cluster;
}

Result<PlannedShard> decode_shard_plan(std::string_view answer) {
    return listed_in<PlannedShard>(CMQ_TRY(fields_of_change(answer)));
}

Result<broker::ShardContents> decode_shard_contents(std::string_view answer) {
    return listed_in<broker::ShardContents>(CMQ_TRY(fields_of_change(answer)));
}

Result<broker::Diagnosis> decode_diagnosis(std::string_view answer) {
    return listed_in<broker::Diagnosis>(CMQ_TRY(fields_of(answer)));
}

Result<broker::FlowList> decode_flow(std::string_view answer) {
    return listed_in<broker::FlowList>(CMQ_TRY(fields_of(answer)));
}

Result<broker::Activity> decode_activity(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of(answer));
    auto activity = CMQ_TRY(listed_in<broker::Activity>(fields));
    // Work of a kind that was skipped still keeps the broker busy.
    if (activity.is_idle() && !truth(fields, "idle").value_or(true))
        activity.items.insert(activity.items.begin(),
                              broker::ActivityItem{"the broker", broker::ActivityKind::firing});
    return activity;
}

Result<broker::OutboxList> decode_outboxes(std::string_view answer) {
    return listed_in<broker::OutboxList>(CMQ_TRY(fields_of(answer)));
}

Result<std::string> decode_join_token(std::string_view answer) {
    return of_change(text(CMQ_TRY(fields_of_change(answer)), "joinToken"));
}

Result<Rotation> decode_rotation(std::string_view answer) {
    return listed_in<Rotation>(CMQ_TRY(fields_of_change(answer)));
}

Result<Removal> decode_removal(std::string_view answer) {
    const auto envelope = CMQ_TRY(of_change(open_envelope(answer)));
    if (envelope.code == 0) return Removal::done;
    if (api::has_number(envelope.message, broker::Reason::one_zone))
        return Removal::would_leave_one_zone;
    return tl::unexpected(envelope.error());
}

Result<broker::NamespaceList> decode_namespaces(std::string_view answer) {
    return listed_in<broker::NamespaceList>(CMQ_TRY(fields_of(answer)));
}

Result<broker::NamespaceView> decode_namespace_changed(std::string_view answer) {
    const auto fields = CMQ_TRY(fields_of_change(answer));
    auto list = CMQ_TRY(of_change(listed_in<broker::NamespaceList>(fields)));
    if (list.namespaces.size() == 1) return std::move(list.namespaces.front());
    return of_change<broker::NamespaceView>(odd("namespaceList does not hold one namespace"));
}

Result<broker::KeyList> decode_keys(std::string_view answer) {
    return listed_in<broker::KeyList>(CMQ_TRY(fields_of(answer)));
}

Result<broker::KeyChanged> decode_key_changed(std::string_view answer) {
    return of_change(listed_in<broker::KeyChanged>(CMQ_TRY(fields_of_change(answer))));
}

Result<broker::AuditPage> decode_audit_page(std::string_view answer) {
    return listed_in<broker::AuditPage>(CMQ_TRY(fields_of(answer)));
}

}  // namespace cmq::client
