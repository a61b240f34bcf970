#include "amazon/conversation.h"

#include <algorithm>

#include "amazon/action.h"
#include "amazon/content.h"
#include "amazon/signature.h"
#include "base/text.h"
#include "protocol/form.h"

namespace cmq::amazon {
namespace {

constexpr std::string_view sqs_version = "Version=2012-11-05", sns_version = "Version=2010-03-31";
constexpr std::string_view sqs_target = "AmazonSQS.";

/// Requests of CMQ cannot match: they encode '=' in values.
bool begins_with_parameter(const Request& request, std::string_view parameter) {
    const auto form = request.method == "GET" ? request.query : request.body;
    return form.substr(0, 1'024).find(parameter) != form.npos;
}

const Action* find_action(Dialect dialect, std::string_view name) {
    const auto among = [name](std::span<const Action> actions) {
        const auto found = std::ranges::find(actions, name, &Action::name);
        return found == actions.end() ? nullptr : &*found;
    };
    if (dialect == Dialect::sns_query) return among(topic_actions());
    for (const auto actions : {message_actions(), queue_actions(), move_actions()})
        if (const auto* found = among(actions)) return found;
    return nullptr;
}

Checked<auth::Parameters> form_in(std::string_view text) {
    auto parameters = protocol::parse_form(text);
    if (!parameters) return refuse(errors::malformed, parameters.error().text);
    return *std::move(parameters);
}

/// Parsed, a value takes up to a hundred times its size.
bool has_too_many_values(std::string_view json) {
    constexpr int values_max = 10'000;
    int values = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < json.size() && values <= values_max; ++at) {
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
    const bool is_secure = request.secure || request.header("X-Forwarded-Proto") == "https";
    return (is_secure ? "https://" : "http://") +
           std::string(request.header("Host").substr(0, 300));
}

}  // namespace

std::string_view Request::header(std::string_view name) const {
    for (const auto& [own, value] : headers)
        if (equal_ignoring_case(own, name)) return value;
    return {};
}

bool is_amazon(const Request& request) {
    return request.header("Authorization").starts_with(signing_algorithm) ||
           !request.header("X-Amz-Target").empty() ||
           request.query.find("X-Amz-Algorithm=") != request.query.npos ||
           begins_with_parameter(request, sqs_version) ||
           begins_with_parameter(request, sns_version);
}

struct Conversation::Parts {
    Next begin(const Request& request, const auth::Credentials& credentials,
               const Options& options) {
        if (!request.header("X-Amz-Target").empty()) talk.dialect = Dialect::sqs_json;
        auto query = CMQ_TRY(form_in(request.query));
        const auto claim = CMQ_TRY(claim_of(request, query));
        if (claim.service == "sns" && talk.dialect != Dialect::sqs_json)
            talk.dialect = Dialect::sns_query;
        const auto caller = CMQ_TRY(verify(claim, request, query, credentials, options, talk.now));
        key = caller.id;
        if (claim.service != (talk.dialect == Dialect::sns_query ? "sns" : "sqs"))
            return refuse(errors::unknown_action,
                          "This is a cmq broker. Of Amazon's services it has SQS and SNS, not " +
                              quoted_text(claim.service) + '.');
        talk.space = caller.space;
        talk.region = claim.region;
        talk.origin = origin_of(request);
        talk.path = request.path;
        talk.trace_header = trace_header_of(request);
        talk.development = !options.development_key.empty();
        const auto name = CMQ_TRY(read(request, std::move(query)));
        action = find_action(talk.dialect, name);
        if (!action)
            return refuse(errors::unknown_action,
                          "This broker has no action " + quoted_text(name) + ". See cmq-sqs(7).");
        return action->begin(talk);
    }

    /// Reads the parameters, and returns the name of the action.
    Checked<std::string_view> read(const Request& request, auth::Parameters query) {
        if (talk.dialect == Dialect::sqs_json) {
            if (has_too_many_values(request.body))
                return refuse(errors::malformed, "The body may have 10000 JSON values.");
            talk.parameters =
                request.body.empty() ? Json::object() : Json::parse(request.body, nullptr, false);
            if (!talk.parameters.is_object())
                return refuse(errors::malformed, "The body must be a JSON object in UTF-8.");
            const auto target = request.header("X-Amz-Target");
            return target.substr(target.starts_with(sqs_target) ? sqs_target.size() : 0);
        }
        for (auto& parameter : CMQ_TRY(form_in(request.body)))
            query.push_back(std::move(parameter));
        talk.parameters = CMQ_TRY(input_of(query, talk.dialect));
        return talk.input().required("Action");
    }

    Turn take(Next step) {
        Turn turn;
        const bool answers = !step || step->result;
        if (answers && !std::exchange(has_answered, true)) {
            if (!step) failure = step.error().message;
            turn.response = step ? encode(talk.dialect, action->name, *step->result, id)
                                 : encode(talk.dialect, step.error(), id);
        }
        if (!step) return turn;
        then = std::move(step->then);
        turn.calls = std::move(step->calls);
        turn.wait = step->wait;
        turn.pause = step->pause;
        return turn;
    }

    Talk talk;
    std::string id;
    std::string_view key;
    const Action* action = nullptr;
    std::function<Next(const Answers&)> then;
    bool has_answered = false;
    std::string failure;
};

Conversation::Conversation(std::string random) : parts_(std::make_unique<Parts>()) {
    parts_->talk.random = std::move(random);
    parts_->id = parts_->talk.new_uuid();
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
    Failure failure{&errors::unknown_outcome, error.text};
    for (unsigned number = 0; number <= static_cast<unsigned>(broker::last_reason); ++number)
        if (const broker::Refusal same{static_cast<broker::Reason>(number), {}};
            protocol::wire_error(same).module == error.module)
            failure.kind = refuse(same).value().kind;
    return encode(parts_->talk.dialect, failure, parts_->id);
}

std::string_view Conversation::key() const { return parts_->key; }
std::string_view Conversation::action() const { return parts_->action ? parts_->action->like : ""; }
std::string_view Conversation::failure() const { return parts_->failure; }

}  // namespace cmq::amazon
