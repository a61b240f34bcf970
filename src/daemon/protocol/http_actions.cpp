#include "protocol/http_actions.h"

#include <rapidjson/document.h>
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>

#include <algorithm>
#include <array>
#include <bit>
#include <map>

#include "api/attributes.h"
#include "api/trace_context.h"
#include "base/hash.h"
#include "base/text.h"
#include "protocol/action_table.h"
#include "protocol/decoding.h"
#include "protocol/field_writer.h"
#include "protocol/v3.h"
#include "wire/form_content.h"

namespace cmq::protocol {
namespace {

namespace in = decoders;

/// Limited because every answer repeats it, even to clients that are not authenticated.
constexpr std::size_t client_request_id_bytes_max = 256;
constexpr std::size_t signed_address_bytes_max = 512;
/// How much of each value is decoded in a large request whose key may be unknown.
constexpr std::size_t outline_value_bytes = 1 << 10;

Decoded<std::string> client_request_id_of(const Fields& fields) {
    const auto id = fields.find("clientRequestId").value_or("");
    if (id.size() <= client_request_id_bytes_max) return std::string(id);
    auto error = wire_error(Row::out_of_range, "clientRequestId");
    error.text += ": at most " + std::to_string(client_request_id_bytes_max) + " bytes";
    return tl::unexpected(std::move(error));
}

/// A number when it is all digits and fits: the official Go SDK decodes a uint64.
void write_client_request_id(JsonWriter& json, std::string_view id) {
    if (id.empty()) return;
    if (const auto number = parse_digits(id)) {
        json.count("clientRequestId", *number);
    } else {
        json.text("clientRequestId", to_utf8_lossy(id));
    }
}

void begin_envelope(JsonWriter& json, std::string_view client_request_id, const WireError& error,
                    std::string_view request_id) {
    json.begin_object().number("code", error.code);
    json.text("message", error.code == 0 ? "" : to_utf8_lossy(error.message()));
    json.text("requestId", request_id);
    write_client_request_id(json, client_request_id);
}

Decoded<auth::Parameters> parameters_of(const HttpRequest& request) {
    if (request.method != "GET" && request.method != "POST")
        return tl::unexpected(wire_error(Row::method, request.method));
    const auto text = request.method == "GET" ? request.query : request.body;
    if (text.size() > form_bytes_max)
        return tl::unexpected(wire_error(Row::cannot_parse, "request"));
    return signed_form(request, text);
}

/// Returns whether the first SecretId of `form` is that of a known key. Decodes nothing else, so it
/// misses a name that has escapes or blanks.
bool names_known_key(std::string_view form, const auth::Credentials& credentials) {
    constexpr std::string_view name = "SecretId=";
    for (std::size_t count = 0; count < parameters_max && !form.empty(); ++count) {
        const auto pair = form.substr(0, form.find('&'));
        if (pair.starts_with(name))
            return pair.size() <= outline_value_bytes &&
                   credentials.find(form_decode(pair.substr(name.size())).value_or("")) != nullptr;
        form.remove_prefix(std::min(pair.size() + 1, form.size()));
    }
    return false;
}

Decoded<const ActionRow*> action_of(const Fields& fields) {
    const auto name = fields.find("Action");
    if (!name && !fields.names("Action")) return tl::unexpected(wire_error(Row::missing, "Action"));
    if (!name) return tl::unexpected(wire_error(Row::empty_action));
    const bool is_guarded = name->starts_with(namespace_guard) && fields.names("namespace");
    const auto* action = find_action(name->substr(is_guarded ? namespace_guard.size() : 0));
    if (!action) return tl::unexpected(wire_error(Row::unknown_action, *name));
    return action;
}

Decoded<broker::SharedLabel> consumer_label_in(const Fields& fields, std::string_view user_agent) {
    const auto name = fields.find("consumerName").value_or("");
    if (name.size() > broker::consumer_label_bytes_max)
        return refuse(Row::out_of_range, "consumerName");
    const auto library =
        fields.find("RequestClient").value_or(broker::program_in_agent(user_agent));
    return broker::make_label(fields.find("consumerProgram").value_or(library), name);
}

/// Lists the items of a batch that failed. The broker returns the failed handles in the order of
/// the request, so one pass over both finds them as the client wrote them. Text that is not a
/// handle is 0 there.
void write_failed(JsonWriter& json, const char* parameter,
                  const std::vector<std::string_view>& asked, const broker::Deleted& deleted) {
    const bool is_handle = std::string_view(parameter) == "receiptHandle";
    const auto error = wire_error(broker::Refusal{
        is_handle ? broker::Reason::handle_invalid : broker::Reason::message_missing, {}});
    json.begin_list("errorList");
    std::size_t next = 0;
    for (const auto text : asked) {
        if (next == deleted.failed.size()) break;
        if (handle_of(text) != deleted.failed[next]) continue;
        json.begin_object()
            .number("code", error.code)
            .text("message", error.message())
            .text(parameter, to_utf8_lossy(text));
        if (next < deleted.outcomes.size()) JsonFields(json).write(deleted.outcomes[next]);
        json.end_object();
        ++next;
    }
    json.end_list();
}

std::string encode_deleted(const Requested& asked, const broker::Deleted& deleted,
                           std::string_view request_id) {
    const bool ends = asked.action->decode == in::confirm_transaction;
    if (!ends && asked.action->decode != in::batch_delete_message) {
        JsonWriter json;
        begin_envelope(json, asked.client_request_id,
                       wire_error(broker::Refusal{broker::Reason::handle_invalid, {}}), request_id);
        if (!deleted.outcomes.empty()) JsonFields(json).write(deleted.outcomes.front());
        json.end_object();
        return json.take();
    }
    const auto* parameter = ends ? "msgId" : "receiptHandle";
    const auto items =
        Fields(*asked.parameters).list(parameter).value_or(std::vector<std::string_view>{});
    const auto error =
        ends ? transaction_error(deleted, items.size()) : batch_delete_error(deleted, items.size());
    JsonWriter json;
    begin_envelope(json, asked.client_request_id, error, request_id);
    write_failed(json, parameter, items, deleted);
    json.end_object();
    return json.take();
}

/// Returns `reply` with the attributes of queues as clients of the CMQ API see them. Nothing: it
/// has none, or the request asks for them as they are.
std::optional<broker::Reply> narrowed(const Requested& asked, const broker::Reply& reply) {
    const auto narrow = [](auto& queue) {
        if constexpr (requires { queue.transactions; })
            if (auto& policy = queue.transactions)
                policy->max_queries = broker::query_limit(policy->max_queries, queue.attributes);
        queue.attributes = broker::within_cmq_ranges(std::move(queue.attributes));
    };
    std::optional<broker::Reply> seen;
    const auto* view = std::get_if<broker::QueueView>(&reply);
    if (view && !broker::subscription_in(view->name)) {
        narrow(std::get<broker::QueueView>(seen.emplace(reply)));
    } else if (holds<broker::AttributesSet>(reply)) {
        narrow(std::get<broker::AttributesSet>(seen.emplace(reply)));
    } else if (holds<broker::Described>(reply)) {
        std::ranges::for_each(std::get<broker::Described>(seen.emplace(reply)).queues, narrow);
    }
    if (seen && asked.parameters && has_any_range(Fields(*asked.parameters)).value_or(false))
        return std::nullopt;
    return seen;
}

constexpr std::size_t item_digest_bytes = 8, item_digests_max = 1000;

/// Returns the digests of the list items that the client has; nothing: it wants a plain answer.
std::optional<std::string_view> known_digests(const Requested& asked) {
    const auto decode = asked.action->decode;
    const bool is_offered = decode == in::list_queue || decode == in::list_topic ||
                            decode == in::list_subscription_by_topic || decode == in::diagnose;
    if (!is_offered || !asked.parameters) return std::nullopt;
    const Fields fields(*asked.parameters);
    if (!fields.names("knownDigests")) return std::nullopt;
    return fields.find("knownDigests").value_or("");
}

std::string serialized(const rapidjson::Value& value) {
    rapidjson::StringBuffer text;
    rapidjson::Writer<rapidjson::StringBuffer> writer(text);
    value.Accept(writer);
    return {text.GetString(), text.GetSize()};
}

/// Replaces each list item that is `known` by its position there, and gives the others a digest.
std::string without_known_items(std::string answer, std::string_view known) {
    std::map<std::string_view, std::uint64_t> positions;
    for (std::size_t at = 0; at < known.size(); at += item_digest_bytes)
        positions.emplace(known.substr(at, item_digest_bytes), at / item_digest_bytes);
    rapidjson::Document json;
    CMQ_CHECK(!json.ParseInsitu(answer.data()).HasParseError());
    auto& pool = json.GetAllocator();
    for (auto& member : json.GetObject()) {
        if (!member.value.IsArray()) continue;
        for (auto& item : member.value.GetArray()) {
            if (!item.IsObject()) continue;
            const auto is_zero = [&](auto* name) {
                return item.HasMember(name) && item[name].GetUint64() == 0;
            };
            if (is_zero("activeMsgNum") && is_zero("inactiveMsgNum") && is_zero("delayMsgNum"))
                item.EraseMember("minMsgTime");  // It is the current time, so it always differs.
            const auto hash = std::bit_cast<std::array<char, 8>>(xxh3(serialized(item)));
            const auto digest = base64url_encode({hash.data(), item_digest_bytes * 3 / 4});
            if (const auto found = positions.find(digest); found != positions.end()) {
                item.SetUint64(found->second);
            } else {
                item.AddMember("digest", rapidjson::Value(digest.c_str(), pool), pool);
            }
        }
    }
    return serialized(json);
}

void write_entries(JsonWriter& json, const broker::Answer&, const EncodeOptions& options) {
    json.begin_list("entryList");
    for (const auto& outcome : options.entries) {
        json.begin_object().number("code", outcome ? 0 : outcome.error().code);
        if (outcome)
            encoders::message_ids(json, {broker::Reply{*outcome}, {}}, options);
        else
            json.text("message", to_utf8_lossy(outcome.error().message()));
        json.end_object();
    }
    json.end_list();
}

std::string encode_reply(const Requested& asked, const broker::Answer& answer,
                         const EncodeOptions& options) {
    if (asked.api == Api::v3) return v3::encode(asked, answer, options);
    const auto* deleted = std::get_if<broker::Deleted>(&*answer.outcome);
    if (deleted && !deleted->failed.empty())
        return encode_deleted(asked, *deleted, options.request_id);
    JsonWriter json;
    begin_envelope(json, asked.client_request_id, {}, options.request_id);
    (options.entries.empty() ? asked.action->encode : write_entries)(json, answer, options);
    json.end_object();
    const auto known = known_digests(asked);
    return known ? without_known_items(json.take(), *known) : json.take();
}

/// Gives messages the trace context of their HTTP request, unless they have one.
void add_trace(broker::Action& action, std::string_view trace_parent,
               std::string_view trace_state) {
    auto* send = std::get_if<broker::Send>(&action);
    auto* publish = std::get_if<broker::Publish>(&action);
    if (trace_parent.empty() || (!send && !publish)) return;
    auto& attributes = (send ? send->properties : publish->properties).attributes;
    broker::add_trace_context(attributes, trace_parent, trace_state);
}

bool has_entries(const Parsed& parsed) {
    const auto decode = parsed.action->decode;
    return (decode == in::batch_send_message || decode == in::batch_publish_message ||
            (decode == in::publish_message && action_name(parsed) == "SnsPublishMessage")) &&
           parsed.api == Api::legacy &&
           (parsed.fields->names("entry.0") || parsed.fields->names("entry.1"));
}

/// Each entry is the form of a whole request of the same action. A malformed one fails alone.
Decoded<Call> decode_entries(const Parsed& parsed, broker::Namespace space,
                             std::string_view trace_state) {
    for (const auto* name : {"queueName", "topicName"})  // Its other parameters would be ignored.
        if (parsed.fields->names(name)) return refuse(Row::not_repeatable, name);
    const auto texts = CMQ_TRY(parsed.fields->list("entry"));
    std::int64_t bytes = 0;
    for (const auto text : texts) bytes += std::ssize(text);
    if (!broker::long_batch.holds(std::ssize(texts)) || bytes > broker::batch_bytes_max)
        return refuse(Row::out_of_range, "entry");
    const auto read = [&](std::string_view text,
                          auth::Parameters& form) -> Decoded<broker::Command> {
        form = CMQ_TRY(parse_form(text));
        CMQ_TRY(decode_marked_bodies(form));
        const Fields fields(form);
        CMQ_TRY(fields.check_repeats());
        auto call = CMQ_TRY(parsed.action->decode(fields, space));
        auto& command = std::get<broker::Command>(call.what);
        add_trace(command.action, parsed.trace_parent, trace_state);
        return std::move(command);
    };
    auto entries = std::make_shared<std::vector<BatchEntry>>(texts.size());
    for (std::size_t at = 0; at < texts.size(); ++at)
        (*entries)[at].command = read(texts[at], (*entries)[at].form);
    return Call{std::move(entries)};
}

/// The traceparent header; empty if it is missing or malformed.
std::string_view trace_parent_of(const HttpRequest& request) {
    if (!request.headers) return {};
    const auto found = request.headers->find("traceparent");
    return is_trace_parent(found) ? found : std::string_view();
}

/// A tracestate may be split over several headers, and counts only with a valid traceparent.
void read_trace(Parsed& parsed, const HttpRequest& request) {
    parsed.trace_parent = trace_parent_of(request);
    if (parsed.trace_parent.empty()) return;
    std::string state;
    for (const auto& [name, value] : *request.headers)
        if (equal_ignoring_case(name, broker::trace_state_name))
            state.append(state.empty() ? "" : ",").append(value);
    parsed.trace_state = broker::truncated_trace_state(state);
}

}  // namespace

Decoded<auth::Parameters> signed_form(const HttpRequest& request, std::string_view text) {
    constexpr std::size_t large = 16 << 10;
    if (request.credentials && text.size() > large) {
        if (names_known_key(text, *request.credentials))
            if (auto whole = parse_form(text)) return whole;
        auto outline = parse_form(text, outline_value_bytes);
        if (!outline) return outline;
        const std::string id(Fields(*outline).find("SecretId").value_or(""));
        if (!request.credentials->find(id)) return outline;
    }
    return parse_form(text);
}

Decoded<auth::Claim> claim_of(const HttpRequest& request, const auth::Parameters& parameters,
                              const Fields& fields) {
    auth::Claim claim{request.method, request.host, request.path, &parameters, {}, {}, {}, 0};
    const auto timestamp = fields.number("Timestamp");
    if (timestamp && !*timestamp) return refuse(Row::missing, "Timestamp");
    CMQ_TRY(fields.required("Nonce"));
    claim.secret_id = CMQ_TRY(fields.required("SecretId"));
    claim.signature = CMQ_TRY(fields.required("Signature"));
    if (!timestamp) return tl::unexpected(timestamp.error());
    claim.timestamp = **timestamp;
    claim.token = fields.find("Token").value_or("");
    // A proxy may rewrite host and path. A '?' would let the address stand in for parameters.
    if (const auto address = fields.find("SignedAddress")) {
        if (address->size() > signed_address_bytes_max || address->find('?') != address->npos)
            return tl::unexpected(wire_error(Row::out_of_range, "SignedAddress"));
        claim.host = *address;
        claim.path = "";
    }
    return claim;
}

const ActionRow* find_action(std::string_view name) {
    const auto row = std::ranges::find_if(actions::table, [name](const ActionRow& action) {
        return equal_ignoring_case(action.name, name);
    });
    return row == actions::table.end() ? nullptr : &*row;
}

WireError transaction_error(const broker::Deleted& ended, std::size_t asked) {
    return wire_error(ended.failed.size() < asked ? Row::some_not_confirmed : Row::none_confirmed);
}

WireError batch_delete_error(const broker::Deleted& deleted, std::size_t asked) {
    return wire_error(deleted.failed.size() < asked ? Row::some_not_deleted : Row::none_deleted);
}

namespace {

tl::expected<Parsed, Refused> with_trace(tl::expected<Parsed, Refused> parsed,
                                         const HttpRequest& request) {
    if (parsed) read_trace(*parsed, request);
    return parsed;
}

}  // namespace

tl::expected<Parsed, Refused> parse(const HttpRequest& request) {
    if (v3::is_for(request)) return with_trace(v3::parse(request), request);
    auto parameters = parameters_of(request);
    if (!parameters) return tl::unexpected(Refused{parameters.error(), {}});
    Parsed parsed;
    parsed.parameters = std::make_unique<auth::Parameters>(*std::move(parameters));
    const auto& fields = parsed.fields.emplace(*parsed.parameters);
    if (request.is_signed && v3::is_version(fields.find("Version").value_or("")))
        return with_trace(v3::parse(request, std::move(*parsed.parameters)), request);
    auto id = client_request_id_of(fields);
    if (!id) return tl::unexpected(Refused{std::move(id).error(), {}});
    parsed.client_request_id = *std::move(id);
    const auto refuse = [&](WireError error) {
        return tl::unexpected(Refused{std::move(error), std::move(parsed.client_request_id)});
    };
    if (auto once = fields.check_repeats(); !once) return refuse(std::move(once).error());
    auto action = action_of(fields);
    if (!action) return refuse(std::move(action).error());
    parsed.action = *action;
    if (request.is_signed) {
        auto claim = claim_of(request, *parsed.parameters, fields);
        if (!claim) return refuse(std::move(claim).error());
        parsed.claim = *std::move(claim);
    }
    read_trace(parsed, request);
    return parsed;
}

std::optional<std::string_view> named_namespace(const Parsed& asked) {
    if (asked.api != Api::legacy) return std::nullopt;
    const auto& fields = *asked.fields;
    // The legacy signature cannot tell a parameter from the end of the value before it.
    if (!fields.find("Action").value_or("").starts_with(namespace_guard) ||
        asked.action->decode == in::delete_namespace)
        return std::nullopt;
    if (asked.action->encode == encoders::tenants) return std::nullopt;
    return fields.find("namespace").value_or("");
}

Decoded<Call> decode(Parsed& parsed, broker::Namespace space, std::string_view user_agent) {
    if (parsed.read) parsed.parameters = std::make_unique<auth::Parameters>(CMQ_TRY(parsed.read()));
    const auto given = parsed.parameters->size();
    CMQ_TRY(decode_marked_bodies(*parsed.parameters));
    if (const auto bytes = known_digests(parsed).value_or("").size();
        bytes % item_digest_bytes != 0 || bytes > item_digests_max * item_digest_bytes)
        return refuse(Row::out_of_range, "knownDigests");
    std::string_view trace_state;
    if (!parsed.trace_state.empty())  // the call points into the parameters, which outlive `parsed`
        trace_state = parsed.parameters->emplace_back("", std::move(parsed.trace_state)).second;
    if (!parsed.fields || parsed.parameters->size() != given)
        parsed.fields.emplace(*parsed.parameters);
    if (has_entries(parsed)) return decode_entries(parsed, space, trace_state);
    const auto& fields = *parsed.fields;
    auto call = parsed.action->decode(fields, space);
    auto* command = call ? std::get_if<broker::Command>(&call->what) : nullptr;
    if (command) add_trace(command->action, parsed.trace_parent, trace_state);
    if (command && (call->next_count > 0 || holds<broker::Receive>(command->action)))
        call->label = CMQ_TRY(consumer_label_in(fields, user_agent));
    if (call && parsed.api == Api::legacy)
        call->attaches_bodies = CMQ_TRY(truth(fields, "attachBodies")).value_or(false);
    return call;
}

std::string_view action_name(const Requested& asked) { return asked.action->name; }

std::vector<std::string_view> action_names() {
    std::vector<std::string_view> names;
    for (const auto& row : actions::table) names.push_back(row.name);
    return names;
}

bool asks_for_route(const Requested& asked) { return asked.action->encode == encoders::route; }
bool asks_for_node(const Requested& asked) { return asked.action->encode == encoders::node_facts; }

std::string encode(const Requested& asked, const broker::Answer& answer,
                   const EncodeOptions& options) {
    const auto refused = [&](const WireError& error) {
        return encode_error({error, asked.client_request_id, asked.api}, options.request_id);
    };
    if (!answer.outcome) return refused(wire_error(answer.outcome.error()));
    if (asks_for_route(asked) && options.tcp_addresses.empty())
        return refused(wire_error(Row::no_tcp));
    if (holds<broker::Peeked>(*answer.outcome) && asked.parameters) {
        const auto with_bodies = truth(Fields(*asked.parameters), "withBodies");
        if (with_bodies && !with_bodies->value_or(true))
            return encode_reply(asked, answer, {options.request_id, {}, true});
    }
    if (auto seen = narrowed(asked, *answer.outcome))
        return encode_reply(asked, {*std::move(seen), {}}, options);
    return encode_reply(asked, answer, options);
}

std::string encode_error(const Refused& refused, std::string_view request_id) {
    if (refused.api == Api::v3) return v3::encode_error(refused.error, request_id);
    JsonWriter json;
    begin_envelope(json, refused.client_request_id, refused.error, request_id);
    json.end_object();
    return json.take();
}

}  // namespace cmq::protocol
