#include "protocol/v3.h"

#include <rapidjson/document.h>

#include <algorithm>
#include <array>

#include "api/attributes.h"
#include "base/text.h"
#include "protocol/decoding.h"
#include "wire/json_input.h"

namespace cmq::protocol::v3 {
namespace {

namespace in = protocol::decoders;
namespace out = protocol::encoders;

enum class Product { cmq, tdmq };
constexpr std::string_view cmq_version = "2019-03-04", tdmq_version = "2020-02-17";

/// A single MsgTag is a tag or a route, and only the topic knows which. So it is sent as both,
/// unless it is too long for a tag: then no subscription filters by that tag.
Decoded<Call> publish_by_tag_or_route(const Fields& fields, broker::Namespace space) {
    auto call = CMQ_TRY(in::publish_message(fields, space));
    auto& properties =
        std::get<broker::Publish>(std::get<broker::Command>(call.what).action).properties;
    if (properties.tags.size() != 1 || !properties.routing_key.empty()) return call;
    const auto text = properties.tags.front();
    if (!is_utf8(text) || has_control_characters(text)) return call;
    properties.routing_key = text;
    if (!broker::is_tag(text)) properties.tags.clear();
    return call;
}

struct Row3 {
    std::string_view cmq, tdmq;  // its names; empty: the product does not have it
    ActionRow action;            // with its name in the legacy API
};
constexpr auto table = std::to_array<Row3>({
    {"CreateQueue", "CreateCmqQueue", {"CreateQueue", in::create_queue, encoders::queue_id}},
    {"DeleteQueue", "DeleteCmqQueue", {"DeleteQueue", in::delete_queue, out::nothing}},
    {"ClearQueue", "ClearCmqQueue", {"ClearQueue", in::clear_queue, out::nothing}},
    {"RewindQueue", "RewindCmqQueue", {"RewindQueue", in::rewind_queue, out::nothing}},
    {"ModifyQueueAttribute",
     "ModifyCmqQueueAttribute",
     {"SetQueueAttributes", in::set_queue_attributes, out::nothing}},
    {"DescribeQueueDetail", "", {"ListQueue", decoders::find_queues, encoders::queues}},
    {"", "DescribeCmqQueues", {"ListQueue", decoders::describe_queues, encoders::queue_list}},
    {"",
     "DescribeCmqQueueDetail",
     {"GetQueueAttributes", decoders::describe_queue, encoders::queue}},
    {"UnbindDeadLetter",
     "UnbindCmqDeadLetter",
     {"UnbindDeadLetter", in::unbind_dead_letter, out::nothing}},
    {"DescribeDeadLetterSourceQueues",
     "DescribeCmqDeadLetterSourceQueues",
     {"ListQueue", decoders::dead_letter_sources, encoders::queue_names}},
    {"CreateTopic", "CreateCmqTopic", {"CreateTopic", in::create_topic, encoders::topic_id}},
    {"DeleteTopic", "DeleteCmqTopic", {"DeleteTopic", in::delete_topic, out::nothing}},
    {"ModifyTopicAttribute",
     "ModifyCmqTopicAttribute",
     {"SetTopicAttributes", in::set_topic_attributes, out::nothing}},
    {"DescribeTopicDetail", "", {"ListTopic", decoders::find_topics, encoders::topics}},
    {"", "DescribeCmqTopics", {"ListTopic", decoders::describe_topics, encoders::topic_list}},
    {"",
     "DescribeCmqTopicDetail",
     {"GetTopicAttributes", in::get_topic_attributes, encoders::topic}},
    {"CreateSubscribe",
     "CreateCmqSubscribe",
     {"Subscribe", in::subscribe, encoders::subscription_id}},
    {"DeleteSubscribe", "DeleteCmqSubscribe", {"Unsubscribe", in::unsubscribe, out::nothing}},
    {"ModifySubscriptionAttribute",
     "ModifyCmqSubscriptionAttribute",
     {"SetSubscriptionAttributes", in::set_subscription_attributes, out::nothing}},
    {"ClearSubscriptionFilterTags",
     "ClearCmqSubscriptionFilterTags",
     {"ClearSubscriptionFilterTags", in::clear_subscription_filter_tags, out::nothing}},
    {"DescribeSubscriptionDetail",
     "",
     {"ListSubscriptionByTopic", decoders::find_subscriptions, encoders::subscriptions}},
    {"",
     "DescribeCmqSubscriptionDetail",
     {"ListSubscriptionByTopic", decoders::describe_subscriptions, encoders::tdmq_subscriptions}},
    {"", "SendCmqMsg", {"SendMessage", in::send_message, encoders::message_id}},
    {"", "PublishCmqMsg", {"PublishMessage", publish_by_tag_or_route, encoders::message_id}},
});

std::string_view header(const HttpRequest& request, std::string_view name) {
    return request.headers ? request.headers->find(name) : std::string_view();
}

tl::unexpected<Refused> refuse(std::string_view name, std::string text) {
    WireError error{4000, 10000, std::move(text), name};
    return tl::unexpected(Refused{std::move(error), {}, Api::v3});
}

using Json = rapidjson::Value;

/// Returns nothing for a fraction: no parameter takes one.
std::optional<std::string> text_of(const Json& value) {
    if (value.IsString()) return std::string(value.GetString(), value.GetStringLength());
    if (value.IsBool()) return value.GetBool() ? "true" : "false";
    if (value.IsUint64()) return std::to_string(value.GetUint64());
    if (value.IsInt64()) return std::to_string(value.GetInt64());
    if (value.IsNull()) return "";
    return std::nullopt;
}

/// Turns JSON into parameters as a GET has them: "Filters.0.Values.1". No parameter is nested
/// deeper, so what is deeper is ignored.
class Flattened {
public:
    Decoded<void> add(const std::string& name, const Json& value, int depth) {
        constexpr int deepest = 4;
        if (depth > deepest) return {};
        if (++values_ > parameters_max) return protocol::refuse(Row::cannot_parse, "request");
        if (name.size() > parameter_name_bytes_max)
            return protocol::refuse(Row::parameter_format, name);
        if (value.IsArray()) {
            for (rapidjson::SizeType at = 0; at < value.Size(); ++at)
                CMQ_TRY(add(name + '.' + std::to_string(at), value[at], depth + 1));
        } else if (value.IsObject()) {
            for (const auto& [own, member] : value.GetObject())
                CMQ_TRY(add((name.empty() ? "" : name + '.') + own.GetString(), member, depth + 1));
        } else {
            auto text = text_of(value);
            if (!text) return protocol::refuse(Row::wrong_type, name);
            all_.emplace_back(name, *std::move(text));
        }
        return {};
    }
    auth::Parameters take() { return std::move(all_); }

private:
    auth::Parameters all_;
    std::size_t values_ = 0;  // so far, empty lists and objects included
};

Decoded<auth::Parameters> json_parameters(std::string_view body) {
    rapidjson::Document document;
    JsonInput input(body);
    document.ParseStream<rapidjson::kParseIterativeFlag>(input);
    if (document.HasParseError() || !document.IsObject())
        return protocol::refuse(Row::cannot_parse, "request");
    Flattened parameters;
    CMQ_TRY(parameters.add("", document, 0));
    return parameters.take();
}

/// Returns the name in the legacy API: "filterTag.0" for "FilterTags.0".
std::string usual_name(std::string_view name) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 3> others{
        {{"FilterTags", "filterTag"}, {"MsgContent", "msgBody"}, {"SourceQueueName", "queueName"}}};
    const auto end = std::min(name.find('.'), name.size());
    for (const auto& [given, usual] : others)
        if (name.substr(0, end) == given) return std::string(usual).append(name.substr(end));
    std::string usual(name);
    if (!usual.empty()) usual[0] = lower(usual.substr(0, 1))[0];
    return usual;
}

/// Sets the defaults of "tdmq" where ours differ, and raises a retention that is valid there but
/// too short here.
void adapt_to_tdmq(const ActionRow& action, auth::Parameters& parameters) {
    const auto find = [&](std::string_view name) {
        return std::ranges::find(parameters, name, &auth::Parameters::value_type::first);
    };
    const bool creates = action.name.starts_with("Create");
    if (creates && find("maxMsgSize") == parameters.end())
        parameters.emplace_back("maxMsgSize", std::to_string(broker::max_message_bytes.most));
    const auto rewind = find("rewindSeconds");
    const auto least = std::max<std::uint64_t>(
        broker::retention.least,
        rewind == parameters.end() ? 0 : parse_digits(rewind->second).value_or(0));
    const auto retention = find("msgRetentionSeconds");
    if (retention == parameters.end()) {
        if (creates && least > static_cast<std::uint64_t>(broker::retention.usual))
            parameters.emplace_back("msgRetentionSeconds", std::to_string(least));
    } else if (const auto given = parse_digits(retention->second);
               given && *given >= 30 && *given < least) {
        retention->second = std::to_string(least);
    }
}

const ActionRow* find_action(Product product, std::string_view name) {
    const auto row = std::ranges::find_if(table, [&](const Row3& each) {
        const auto own = product == Product::cmq ? each.cmq : each.tdmq;
        return !own.empty() && equal_ignoring_case(own, name);
    });
    return row == table.end() ? nullptr : &row->action;
}

auth::Claim tc3_claim(const HttpRequest& request, const auth::Tc3Header& signature) {
    const auto timestamp = header(request, "X-TC-Timestamp");
    auth::Claim claim{request.method, request.host, request.path, nullptr, {}, {}, {}, 0};
    claim.secret_id = signature.secret_id;
    claim.token = header(request, "X-TC-Token");
    claim.timestamp = static_cast<std::int64_t>(parse_digits(timestamp).value_or(0));
    claim.tc3 = {signature,
                 {request.method, request.query, request.body, timestamp,
                  [request](std::string_view name) { return header(request, name); }}};
    return claim;
}

struct Asked {
    Product product;
    const ActionRow* action;
};

tl::expected<Asked, Refused> asked_of(std::string_view version, std::string_view name) {
    if (!is_version(version))
        return refuse("NoSuchVersion", "there is no version " + echo(version));
    const auto product = version == cmq_version ? Product::cmq : Product::tdmq;
    const auto* action = find_action(product, name);
    if (!action) return refuse("InvalidAction", "there is no action " + echo(name));
    return Asked{product, action};
}

auth::Parameters translated(const Asked& asked, const auth::Parameters& given) {
    auth::Parameters parameters;
    for (const auto& [own, value] : given) parameters.emplace_back(usual_name(own), value);
    if (asked.product == Product::tdmq) adapt_to_tdmq(*asked.action, parameters);
    return parameters;
}

struct Name {
    int module;
    std::string_view text;
};
constexpr std::array names{
    Name{10100, "ResourceNotFound"},
    Name{10560, "ResourceNotFound"},
    Name{10600, "ResourceNotFound"},
    Name{10210, "ResourceInUse"},
    Name{10470, "ResourceInUse"},
    Name{10550, "ResourceInUse"},
    Name{10390, "MissingParameter"},
    Name{10430, "InvalidAction"},
    Name{10280, "InvalidAction"},
    Name{10220, "LimitExceeded"},
    Name{10480, "LimitExceeded"},
    Name{10610, "LimitExceeded"},
    Name{10250, "RequestLimitExceeded"},
    Name{10460, "RequestLimitExceeded"},
    Name{10030, "AuthFailure.SignatureFailure"},
    Name{10080, "AuthFailure.InvalidSecretId"},
    Name{10270, "AuthFailure.SecretIdNotFound"},
    Name{10450, "AuthFailure.SecretIdNotFound"},
    Name{10461, "UnauthorizedOperation"},
    Name{10540, "FailedOperation"},
    Name{10670, "FailedOperation"},
    Name{10650, "FailedOperation"},
    Name{10730, "FailedOperation"},
    Name{11180, "FailedOperation"},
    Name{11181, "FailedOperation"},
};

std::string_view error_name_of(const WireError& error) {
    if (!error.name.empty()) return error.name;
    const auto known = std::ranges::find(names, error.module, &Name::module);
    if (known != names.end()) return known->text;
    return error.code >= 6000 ? "InternalError" : "InvalidParameter";
}

}  // namespace

bool is_for(const HttpRequest& request) { return !header(request, "X-TC-Action").empty(); }
bool is_version(std::string_view text) { return text == cmq_version || text == tdmq_version; }

/// A TC3 signature is in a header, so the parameters can be read after the check. A legacy
/// signature is one of the parameters and covers them all: they are read first.
tl::expected<Parsed, Refused> parse(const HttpRequest& request,
                                    std::optional<auth::Parameters> form) {
    const auto text = request.method == "GET" ? request.query : request.body;
    Parsed parsed;
    parsed.api = Api::v3;
    if (const auto signature = auth::parse_tc3(header(request, "Authorization"))) {
        const auto asked =
            CMQ_TRY(asked_of(header(request, "X-TC-Version"), header(request, "X-TC-Action")));
        const bool is_json = request.method == "POST" &&
                             header(request, "Content-Type").starts_with("application/json");
        parsed.action = asked.action;
        parsed.claim = tc3_claim(request, *signature);
        parsed.read = [asked, is_json, text]() -> Decoded<auth::Parameters> {
            const auto given = CMQ_TRY(is_json ? json_parameters(text) : parse_form(text));
            return translated(asked, given);
        };
        return parsed;
    }
    auto given = form ? *std::move(form) : signed_form(request, text);
    if (!given) return tl::unexpected(Refused{given.error(), {}, Api::v3});
    parsed.signed_parameters = std::make_unique<auth::Parameters>(*std::move(given));
    const Fields fields(*parsed.signed_parameters);
    const auto named = [&](std::string_view of_header, std::string_view of_parameter) {
        const auto value = header(request, of_header);
        return value.empty() ? fields.find(of_parameter).value_or("") : value;
    };
    const auto asked =
        CMQ_TRY(asked_of(named("X-TC-Version", "Version"), named("X-TC-Action", "Action")));
    parsed.action = asked.action;
    parsed.parameters =
        std::make_unique<auth::Parameters>(translated(asked, *parsed.signed_parameters));
    auto claim = claim_of(request, *parsed.signed_parameters, fields);
    if (!claim) return refuse("AuthFailure.InvalidAuthorization", "the request is not signed");
    parsed.claim = *std::move(claim);
    return parsed;
}

std::string encode(const Requested& asked, const broker::Answer& answer,
                   const EncodeOptions& options) {
    JsonWriter json;
    json.begin_object().begin_object("Response");
    asked.action->encode(json, answer, options);
    json.text("RequestId", options.request_id).end_object().end_object();
    return json.take();
}

std::string encode_error(const WireError& error, std::string_view request_id) {
    JsonWriter json;
    json.begin_object().begin_object("Response").begin_object("Error");
    json.text("Code", error_name_of(error)).text("Message", to_utf8_lossy(error.text)).end_object();
    json.text("RequestId", request_id).end_object().end_object();
    return json.take();
}

namespace decoders {
namespace {

/// Returns the text to search for: the parameter `name`, or else the value of the filter named
/// `filter`. Refuses every other filter, since the answer would hold the wrong objects.
Decoded<std::string_view> search_of(const Fields& fields, const char* name, const char* filter) {
    const auto own = fields.find(name).value_or("");
    const auto value = fields.find("filters.0.Values.0").value_or(own);
    if (!equal_ignoring_case(fields.find("filters.0.Name").value_or(filter), filter) ||
        fields.find("filters.0.Values.1") || fields.find("filters.1.Name") ||
        (!own.empty() && own != value))
        return protocol::refuse(Row::out_of_range, "Filters");
    if (!fields.find("tagKey").value_or("").empty())
        return protocol::refuse(Row::out_of_range, "TagKey");
    return value;
}

/// Searches as "tdmq" does: by a part of the name, or for the names in `list`.
Decoded<Call> describe(const Fields& fields, broker::Namespace space, broker::Kind kind,
                       const char* name, const char* list) {
    const auto search = CMQ_TRY(search_of(fields, name, name));
    broker::Describe question{kind, {}, search, {}, 0, 20};
    if (kind == broker::Kind::subscription) question.topic = CMQ_TRY(topic_name(fields));
    if (list) question.names = CMQ_TRY(fields.list(list));
    question.offset = static_cast<std::uint64_t>(CMQ_TRY(fields.number("offset")).value_or(0));
    question.limit = static_cast<std::uint64_t>(CMQ_TRY(fields.number("limit")).value_or(20));
    return call_of(space, broker::Question{std::move(question)});
}

/// Searches as "cmq" does: by the whole name.
Decoded<Call> find(const Fields& fields, broker::Namespace space, broker::Kind kind,
                   const char* name) {
    auto call = CMQ_TRY(describe(fields, space, kind, name, nullptr));
    auto& question = std::get<broker::Describe>(std::get<broker::Query>(call.what).question);
    if (const auto all = std::exchange(question.search, {}); !all.empty()) question.names = {all};
    return call;
}

}  // namespace

Decoded<Call> describe_queue(const Fields& fields, broker::Namespace space) {
    return call_of(space, broker::Question{broker::GetQueue{CMQ_TRY(queue_name(fields))}});
}

Decoded<Call> describe_queues(const Fields& fields, broker::Namespace space) {
    return describe(fields, space, broker::Kind::queue, "queueName", "queueNameList");
}
Decoded<Call> describe_topics(const Fields& fields, broker::Namespace space) {
    return describe(fields, space, broker::Kind::topic, "topicName", "topicNameList");
}
Decoded<Call> describe_subscriptions(const Fields& fields, broker::Namespace space) {
    const auto type = fields.find("queryType").value_or("");
    if (!type.empty() && !equal_ignoring_case(type, "topic"))
        return protocol::refuse(Row::out_of_range, "QueryType");
    if (!fields.find("queueName").value_or("").empty())
        return protocol::refuse(Row::out_of_range, "QueueName");
    return describe(fields, space, broker::Kind::subscription, "subscriptionName", nullptr);
}

Decoded<Call> dead_letter_sources(const Fields& fields, broker::Namespace space) {
    CMQ_TRY(fields.required("deadLetterQueueName"));
    auto call = CMQ_TRY(in::list_queue(fields, space));
    auto& list = std::get<broker::ListQueues>(std::get<broker::Query>(call.what).question);
    list.search = CMQ_TRY(search_of(fields, "queueName", "sourceQueueName"));
    return call;
}

Decoded<Call> find_queues(const Fields& fields, broker::Namespace space) {
    return find(fields, space, broker::Kind::queue, "queueName");
}
Decoded<Call> find_topics(const Fields& fields, broker::Namespace space) {
    return find(fields, space, broker::Kind::topic, "topicName");
}
Decoded<Call> find_subscriptions(const Fields& fields, broker::Namespace space) {
    return find(fields, space, broker::Kind::subscription, "subscriptionName");
}

}  // namespace decoders
}  // namespace cmq::protocol::v3
