#include "amazon/conversation.h"

#include <algorithm>
#include <array>

#include "amazon/action.h"
#include "amazon/browsers.h"
#include "amazon/content.h"
#include "amazon/kept.h"
#include "amazon/link_token.h"
#include "amazon/peek.h"
#include "amazon/signature.h"
#include "base/byte_search.h"
#include "base/text.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

constexpr std::string_view sqs_version = "2012-11-05", sns_version = "2010-03-31";
constexpr std::string_view sts_version = "2011-06-15";
constexpr std::string_view sqs_target = "AmazonSQS.";

/// Requests of CMQ cannot match: they encode '=' in values.
bool begins_with_amazon_parameter(const Request& request) {
    const auto form = (request.method == "GET" ? request.query : request.body).substr(0, 1'024);
    for (auto at = form.find('='); at != form.npos; at = form.find('=', at + 1)) {
        const auto before = form.substr(0, at), after = form.substr(at + 1);
        if (before.ends_with("Version") &&
            (after.starts_with(sqs_version) || after.starts_with(sns_version) ||
             after.starts_with(sts_version)))
            return true;
        if (before.ends_with("Action") && (after.starts_with("ConfirmSubscription&") ||
                                           after.starts_with("Unsubscribe&SubscriptionArn=")))
            return true;
    }
    return false;
}

/// Set-up tools ask this first, to learn the account.
Next get_caller_identity(Talk& talk) {
    const auto account = talk.scope.account();
    return finish({{"Account", account}, {"Arn", root_arn_of(account)}, {"UserId", account}});
}
constexpr std::array identity_actions{
    Action{"GetCallerIdentity", get_caller_identity, "DescribeCluster"}};

const Action* find_action(Dialect dialect, std::string_view name) {
    const auto among = [name](std::span<const Action> actions) {
        const auto found = std::ranges::find(actions, name, &Action::name);
        return found == actions.end() ? nullptr : &*found;
    };
    if (dialect == Dialect::sns_query) return among(topic_actions());
    if (dialect == Dialect::sts_query) return among(identity_actions);
    for (const auto actions : {message_actions(), queue_actions(), move_actions()})
        if (const auto* found = among(actions)) return found;
    return nullptr;
}

Checked<auth::Parameters> form_in(std::string_view text) {
    if (text.empty()) return {};
    auto parameters = protocol::parse_form(text);
    if (!parameters) return refuse(errors::malformed, parameters.error().text);
    return *std::move(parameters);
}

/// Returns the parameters of the query and the body, with only the beginning of each value.
auth::Parameters outline_of(const Request& request) {
    constexpr std::size_t value_bytes_max = 64;
    auth::Parameters all;
    for (const auto form : {request.query, request.body})
        if (const auto some = protocol::parse_form(form, value_bytes_max))
            all.insert(all.end(), some->begin(), some->end());
    return all;
}

/// Returns the service that an unsigned form is for; empty: none of ours.
std::string_view service_of(const auth::Parameters& parameters) {
    const protocol::Fields fields(parameters);
    if (const auto version = fields.find("Version")) {
        if (version == sqs_version) return "sqs";
        return version == sns_version ? "sns" : version == sts_version ? "sts" : "";
    }
    const auto name = fields.find("Action").value_or("");
    if (has_action(Dialect::sqs_query, name) && !fields.names("TopicArn")) return "sqs";
    if (has_action(Dialect::sns_query, name)) return "sns";
    return has_action(Dialect::sts_query, name) ? "sts" : "";
}

/// In development a request without a signature counts as one with any signature.
Checked<Claim> claim_or_default(const Request& request, const auth::Parameters& query,
                                const Options& options) {
    if (auto given = claim_of(request, query); given || !given.error().is(errors::no_signature))
        return given;
    CMQ_TRY(check_unsigned(request, options));
    Claim claim;
    claim.key_id = options.development_key;
    claim.region = "us-east-1";
    if (request.header("X-Amz-Target").empty()) claim.service = service_of(outline_of(request));
    if (claim.service.empty()) claim.service = "sqs";
    return claim;
}

/// Parsed, a value takes up to a hundred times its size.
bool has_too_many_values(std::string_view json) {
    constexpr int values_max = 10'000;
    if (std::ssize(json) <= values_max) return false;
    int values = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < json.size() && values <= values_max; ++at) {
        if (is_quoted) at += plain_json_bytes(json.substr(at));
        if (at == json.size()) break;
        const char c = json[at];
        if (c == '\\') ++at;
        if (c == '"') is_quoted = !is_quoted;
        if (!is_quoted && (c == '[' || c == '{' || c == ',')) ++values;
    }
    return values > values_max;
}

/// Tracers and proxies add this header without the sender's knowledge, so one that is too long or
/// not printable ASCII is left out, and does not fail the request.
std::string_view trace_header_of(const Request& request) {
    const auto value = request.header("X-Amzn-Trace-Id");
    const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
    if (value.size() > trace_bytes_max || !std::ranges::all_of(value, is_printable)) return {};
    return value;
}

/// Where the client thinks that the broker is, also behind a port mapping or a proxy.
std::string origin_of(const Request& request) {
    const auto forwarded = request.header("X-Forwarded-Proto");
    const bool is_secure = forwarded == "https" || (request.secure && forwarded != "http");
    std::string origin(is_secure ? "https://" : "http://");
    origin += request.header("Host").substr(0, 300);
    return origin;
}

Code class_of(const Failure& failure) {
    using namespace errors;
    const auto is_among = [&failure](const auto&... kinds) { return (failure.is(kinds) || ...); };
    if (is_among(no_queue, no_topic, no_resource, handle, unknown_action)) return Code::not_found;
    if (is_among(name_taken, purged_recently, deleted_recently)) return Code::exists;
    if (is_among(forbidden, not_authorized)) return Code::forbidden;
    if (is_among(over_limit, throttled)) return Code::throttled;
    return failure.may_pass() ? Code::unavailable : Code::invalid;
}

/// Returns the name of the queue or topic that a request is addressed to.
std::string_view addressed_name(const Talk& talk) {
    std::string_view address = talk.path;
    for (const auto* parameter : {"QueueUrl", "SourceArn", "TargetArn", "TopicArn"})
        address = talk.input().text(parameter).value_or(std::nullopt).value_or(address);
    if (address.ends_with('/')) address.remove_suffix(1);
    return address.substr(address.find_last_of("/:") + 1);
}

}  // namespace

bool is_amazon(const Request& request) {
    return request.header("Authorization").starts_with(signing_algorithm) ||
           !request.header("X-Amz-Target").empty() || is_emulator_path(request.path) ||
           request.query.find("X-Amz-Algorithm=") != request.query.npos ||
           begins_with_amazon_parameter(request);
}

/// Some actions have the same name in the CMQ API, whose parameters begin in lower case.
bool is_bare_call(const Request& request) {
    if (request.path == "/v2/index.php" || !request.header("Authorization").empty() ||
        !request.header("X-TC-Action").empty())
        return false;
    for (const auto form : {request.query, request.body})
        if (form.find("SecretId=") != form.npos) return false;
    const auto parameters = outline_of(request);
    const auto is_of_cmq = [](const auto& parameter) {
        const auto& name = parameter.first;
        return name.empty() || (name[0] >= 'a' && name[0] <= 'z') || name == "Signature" ||
               name == "Nonce";
    };
    return std::ranges::none_of(parameters, is_of_cmq) && !service_of(parameters).empty();
}

bool has_action(Dialect dialect, std::string_view name) {
    return find_action(dialect, name) != nullptr;
}

std::vector<ActionNames> all_action_names() {
    std::vector<ActionNames> all;
    for (const auto actions : {message_actions(), queue_actions(), move_actions(), topic_actions(),
                               std::span<const Action>(identity_actions)})
        for (const auto& action : actions) all.push_back({action.like, action.name});
    return all;
}

Failure failure_of(const protocol::WireError& error) {
    Failure failure{&errors::unknown_outcome, error.text};
    for (unsigned number = 0; number <= static_cast<unsigned>(broker::last_reason); ++number)
        if (const broker::Refusal same{static_cast<broker::Reason>(number), {}};
            protocol::wire_error(same).module == error.module)
            failure.kind = refuse(same).value().kind;
    if (failure.is(errors::throttled)) failure.message.insert(0, "Request is throttled. ");
    return failure;
}

struct Conversation::Parts {
    Next begin(const Request& request, const auth::Credentials& credentials,
               const Options& options) {
        if (!request.header("X-Amz-Target").empty()) talk.dialect = Dialect::sqs_json;
        auto query = CMQ_TRY(form_in(request.query));
        talk.options = &options;
        const bool peeks = is_emulator_path(request.path);
        if (peeks) CMQ_TRY(check_peek_path(request.path, options));
        if (const auto link = link_in(request, query); link && !peeks)
            return follow(*link, credentials);
        const auto claim = CMQ_TRY(claim_or_default(request, query, options));
        if (claim.service == "sns" && talk.dialect != Dialect::sqs_json)
            talk.dialect = Dialect::sns_query;
        if (claim.service == "sts" && talk.dialect != Dialect::sqs_json)
            talk.dialect = Dialect::sts_query;
        auto caller = verify(claim, request, query, credentials, options, talk.now);
        if (!caller) {
            claimed = credentials.share(claim.key_id);
            return tl::unexpected(std::move(caller).error());
        }
        talk.client = std::move(caller->key);
        if (talk.dialect != Dialect::sts_query &&
            claim.service != (talk.dialect == Dialect::sns_query ? "sns" : "sqs"))
            return refuse(errors::unknown_action,
                          "This is a cmq broker. Of Amazon's services it has SQS and SNS, not " +
                              quoted_text(claim.service) + '.');
        talk.space = caller->space;
        talk.scope.region = claim.region;
        talk.scope.account_id = options.account_id;
        talk.origin = origin_of(request);
        talk.path = request.path;
        talk.trace_header = trace_header_of(request);
        talk.strict = options.strict;
        talk.development = !options.development_key.empty();
        if (peeks) return peek(request, query);
        const auto name = CMQ_TRY(read(request, std::move(query)));
        action = find_action(talk.dialect, name);
        if (!action)
            return refuse(errors::unknown_action,
                          "This broker has no action " + quoted_text(name) + ". See cmq-sqs(7).");
        return action->begin(talk);
    }

    /// A peek need not name an action.
    Next peek(const Request& request, const auth::Parameters& query) {
        const auto name = read(request, query);
        if (!name && !name.error().is(errors::missing)) return tl::unexpected(name.error());
        if (name && *name != peek_action.name)
            return refuse(errors::unknown_action,
                          "This endpoint only accepts ReceiveMessage calls.");
        action = &peek_action;
        peeks_in_json = talk.dialect == Dialect::sqs_query &&
                        request.header("Accept").find("application/json") != std::string_view::npos;
        return begin_peek(talk, query);
    }

    /// Serves a SubscribeURL or an UnsubscribeURL.
    Next follow(const auth::Parameters& link, const auth::Credentials& credentials) {
        talk.dialect = Dialect::sns_query;
        const auto owner = CMQ_TRY(verify_link(link, credentials));
        talk.client = owner.key;
        talk.space = owner.space;
        talk.is_link = true;
        talk.parameters = FlatJson(CMQ_TRY(input_of(link, talk.dialect)));
        const auto name = CMQ_TRY(talk.input().required("Action"));
        if (name != "ConfirmSubscription" && name != "Unsubscribe") return refuse_token();
        action = find_action(talk.dialect, name);
        return action->begin(talk);
    }

    /// Reads the parameters, and returns the name of the action.
    Checked<std::string_view> read(const Request& request, auth::Parameters query) {
        if (talk.dialect == Dialect::sqs_json) {
            if (has_too_many_values(request.body))
                return refuse(errors::malformed, "The body may have 10000 JSON values.");
            auto parsed = FlatJson::parse(request.body.empty() ? "{}" : request.body);
            if (!parsed || parsed->root().type != Json::value_t::object)
                return refuse(errors::malformed, "The body must be a JSON object in UTF-8.");
            talk.parameters = *std::move(parsed);
            const auto target = request.header("X-Amz-Target");
            return target.substr(target.starts_with(sqs_target) ? sqs_target.size() : 0);
        }
        for (auto& parameter : CMQ_TRY(form_in(request.body)))
            query.push_back(std::move(parameter));
        talk.parameters = FlatJson(CMQ_TRY(input_of(query, talk.dialect)));
        return talk.input().required("Action");
    }

    Turn take(Next step) {
        Turn turn;
        const bool answers = !step || step->result;
        if (answers && !std::exchange(has_answered, true)) {
            if (!step) failure = step.error();
            if (!step && !has_command && step.error().kind->is_senders_fault())
                talk.own_refusal = step.error();
            turn.response =
                step ? encode(talk.dialect, action->name, *step->result, id(), step->more)
                     : encode(talk.dialect, step.error(), id());
            if (step && peeks_in_json)
                turn.response = peek_in_json(*std::move(turn.response), *step->result, id());
        }
        turn.warnings = std::exchange(talk.warnings, {});
        if (!step) return turn;
        then = std::move(step->then);
        turn.calls = std::move(step->calls);
        has_command |=
            !turn.calls.empty() && std::holds_alternative<broker::Command>(turn.calls[0]);
        turn.wait = step->wait;
        turn.pause = step->pause;
        if (turn.response) turn.unapplied = std::move(talk.unapplied);
        return turn;
    }

    std::string_view id() const { return {uuid.data(), uuid.size()}; }

    Talk talk;
    Uuid uuid{};
    const Action* action = nullptr;
    std::function<Next(const Answers&)> then;
    bool has_answered = false, has_command = false;
    bool peeks_in_json = false;
    Failure failure;    // without a kind: there is none
    auth::Key claimed;  // only if the signature was refused
};

Conversation::Conversation(std::string_view random, EntryFault entry_fault)
    : parts_(std::make_unique<Parts>()) {
    CMQ_CHECK(random.size() == random_size);
    std::array<char, random_size> digits{};
    write_hex(digits.data(), random.substr(0, random_size / 2));
    parts_->uuid = uuid_with({digits.data(), digits.size()});
    random.copy(parts_->talk.random.data(), random_size);
    parts_->talk.entry_fault = std::move(entry_fault);
}
Conversation::~Conversation() = default;

Turn Conversation::begin(const Request& request, const auth::Credentials& credentials,
                         const Options& options, Stamp now) {
    parts_->talk.now = now;
    return parts_->take(parts_->begin(request, credentials, options));
}

Turn Conversation::go_on(const Answers& answers, Stamp now) {
    parts_->talk.now = now;
    return parts_->take(parts_->then(answers));
}

Response Conversation::refusal(const protocol::WireError& error) const {
    return encode(parts_->talk.dialect, failure_of(error), parts_->id());
}

std::optional<Conversation::Failed> Conversation::failed() const {
    const auto& failure = parts_->failure;
    if (!failure.kind) return std::nullopt;
    const bool is_signed =
        !failure.is(errors::wrong_signature) && !failure.is(errors::incomplete_signature);
    auto key = client() ? client() : parts_->claimed;
    if (parts_->talk.is_link) key = nullptr;  // Whoever visits a link does not hold its key.
    return Failed{std::move(key), is_signed, class_of(failure),
                  code_of(*failure.kind, parts_->talk.dialect)};
}

std::optional<broker::RecentRefusal> Conversation::own_refusal() const {
    const auto& talk = parts_->talk;
    if (!talk.own_refusal || !parts_->action) return std::nullopt;
    return broker::RecentRefusal{
        .space = talk.space.value,
        .name = std::string(addressed_name(talk)),
        .code = std::string(code_of(*talk.own_refusal->kind, talk.dialect)),
        .detail = talk.own_refusal->message};
}

std::optional<std::pair<broker::Namespace, std::string_view>> Conversation::failed_lookup() const {
    if (!parts_->failure.is(errors::no_queue) || action() != "GetQueueAttributes")
        return std::nullopt;
    const auto& talk = parts_->talk;
    const auto name = talk.input().text("QueueName").value_or(std::nullopt);
    return std::pair(talk.space, name.value_or(addressed_name(talk)));
}

const auth::Key& Conversation::client() const { return parts_->talk.client; }
std::string_view Conversation::key() const {
    return client() ? std::string_view(client()->id) : std::string_view();
}
std::string_view Conversation::claimed_key() const {
    return parts_->claimed ? std::string_view(parts_->claimed->id) : key();
}
std::string_view Conversation::action() const { return parts_->action ? parts_->action->like : ""; }
ActionNames Conversation::action_names() const {
    const bool is_amazons = parts_->action && parts_->action != &peek_action;
    return {action(), is_amazons ? parts_->action->name : ""};
}
std::string_view Conversation::failure() const { return parts_->failure.message; }
bool Conversation::is_forbidden() const { return parts_->failure.is(errors::forbidden); }

}  // namespace cmq::amazon
