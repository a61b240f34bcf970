#include "client/session.h"

#include <nlohmann/json.hpp>

#include "api/attributes.h"
#include "api/cluster.h"
#include "base/text.h"
#include "client/answer.h"
#include "client/connection.h"
#include "client/discovery.h"
#include "client/requests.h"

namespace cmq::client {
namespace {

using std::chrono::milliseconds;
using Time = std::chrono::steady_clock::time_point;

// Between two rounds of looking for a leader; electing one takes about a second.
constexpr milliseconds pause_first{50}, pause_most{400};

/// How much later than its date an answer of a broker with the same clock may arrive: dates have
/// whole seconds.
constexpr std::chrono::seconds date_error{1};

std::chrono::seconds ahead_of(Stamp date, Stamp now) {
    const auto ahead = std::chrono::round<std::chrono::seconds>(date - now);
    return std::chrono::abs(ahead) > date_error ? ahead : std::chrono::seconds{0};
}

Result<Connection::Answer> checked(Result<Connection::Answer> answer, std::uint64_t nonce,
                                   const Endpoint& endpoint) {
    if (!answer) return answer;
    CMQ_TRY(check_status(answer->status, answer->body, endpoint));
    CMQ_TRY(check_echo(answer->body, nonce, endpoint));
    return answer;
}

/// The reason in a /readyz page, or in the refusal to serve one.
std::string reason_in(const Connection::Answer& page) {
    const auto json = nlohmann::json::parse(page.body, nullptr, false);
    for (const auto* key : {"why", "error"})
        if (const auto why = json.find(key); why != json.end() && why->is_string())
            return ": " + printable(why->get<std::string>());
    return " is not ready";
}

/// Whether the request was certainly not executed.
bool did_nothing(const Error& error) {
    return error.code == Code::unreachable || error.code == Code::unavailable ||
           error.code == Code::throttled;
}

/// A wait may differ from whole seconds by this much: then the broker ends the poll, and not we.
constexpr milliseconds slack{5};

/// How long the broker is asked to hold a poll.
std::chrono::seconds held(Time until) {
    const auto left = std::chrono::ceil<milliseconds>(until - Time::clock::now()) - slack;
    return std::chrono::ceil<std::chrono::seconds>(std::max(milliseconds{0}, left));
}

bool is_over(const std::optional<Time>& end) { return end && Time::clock::now() >= *end; }

/// `limit`, or what is left until `end`: rounded up, so that it is over when that has passed.
milliseconds within(const std::optional<Time>& end, milliseconds limit) {
    if (!end) return limit;
    const auto left = std::chrono::ceil<milliseconds>(*end - Time::clock::now());
    return std::clamp(left, milliseconds{0}, limit);
}

/// A connection that failed at the deadline might have succeeded with more time.
template <class T>
Result<T> late(Result<T> answer, const std::optional<Time>& end) {
    if (!answer && answer.error().code == Code::unreachable && is_over(end))
        answer.error().code = Code::timed_out;
    return answer;
}

class NetworkSession final : public Session {
public:
    NetworkSession(Options options, std::vector<Connection> connections);

    Result<std::string> call(std::string_view action, const auth::Parameters& parameters,
                             Repeat repeat) override;
    Result<std::string> preview(std::string_view action,
                                const auth::Parameters& parameters) override;
    Result<std::string> settle(std::string_view action,
                               const auth::Parameters& parameters) override;
    Result<std::string> receive(std::string_view action, const auth::Parameters& parameters,
                                std::optional<milliseconds> wait) override;
    Result<std::unique_ptr<Pipeline>> pipeline(Calls calls) const override;
    Status ready() override;
    std::string older_release() override;
    Stamp broker_time() const override { return clock_.wall() + ahead_; }
    void cancel() override { waiting_.cancel(); }

private:
    using End = std::optional<std::chrono::steady_clock::time_point>;
    enum class Restart { awaited, told };  // whether to wait for a broker that restarts
    struct Question {
        std::string_view action;
        const auth::Parameters& parameters;
        Repeat repeat = Repeat::never;
        End end{};
        Restart restart = Restart::awaited;
        End polls_until{};      // how long the broker may hold it; nothing: the queue's setting
        bool settles = false;   // a received message: `cancel` does not end the search for a leader
        bool receives = false;  // messages in a lost answer are hidden from the next attempt
    };

    static Result<Connection::Answer> judged(const Question& question,
                                             Result<Connection::Answer> answer,
                                             std::size_t endpoints);
    Result<std::string> answer_to(const Question& question);
    Result<std::string> poll(const Question& question);
    Connection::Limit limit_of_poll(const Question& question) const;
    std::chrono::milliseconds answer_time(const Question& question, std::size_t endpoints) const;
    template <class Post>
    Result<std::string> ask(const Question& question, Post post);
    template <class Post>
    Result<std::string> ask_each(const Question& question, Post post, std::optional<Error>& lost);
    bool may_go_on(const Question& question, const Error& error) const;
    bool is_worth_repeating(const Question& question, std::string_view answer) const;
    bool may_come_back(const Question& question, const Result<std::string>& answer) const;
    std::chrono::milliseconds connect_time(End end, std::size_t endpoints) const;
    std::chrono::milliseconds connect_time(const Question& question, std::size_t endpoints) const;
    bool corrects_clock(const Connection::Answer& answer, const Endpoint& endpoint);
    void adopt_discovered();
    void note_answer(const Result<Connection::Answer>& answer);
    void discover(const Question& question);
    Status check_cluster(const Question& question, milliseconds limit);
    void turn_to_next() { current_ = (current_ + 1) % connections_.size(); }

    Options options_;
    std::vector<Connection> connections_;
    std::vector<std::shared_ptr<Pipeline::Findings>> findings_;  // of each connection's endpoint
    std::size_t current_ = 0;                                    // the connection that worked last
    std::size_t configured_;  // so many connections are to Options::endpoints; the rest, discovered
    AdvertisedNodes adopted_;
    std::optional<std::size_t> answered_;  // the connection that answered last, if it still works
    Time answered_at_{};
    bool has_answered_ = false;
    std::chrono::seconds ahead_{0};  // of the broker's clock, compared with ours
    SystemClock clock_;
    Waiting waiting_;
};

}  // namespace

NetworkSession::NetworkSession(Options options, std::vector<Connection> connections)
    : options_(std::move(options)),
      connections_(std::move(connections)),
      findings_(connections_.size()),
      configured_(connections_.size()) {
    if (options_.discovery && !options_.discovery->is_for(options_.endpoints))
        options_.discovery.reset();
    std::ranges::generate(findings_, [] { return std::make_shared<Pipeline::Findings>(); });
}

Result<std::unique_ptr<Session>> Session::open(Options options) {
    if (!options.signer.secret_key.empty())
        CMQ_TRY(auth::check_signing_key(options.signer.secret_key));
    std::vector<Connection> connections;
    auto endpoints = CMQ_TRY(parse_endpoints(options.endpoints));
    for (auto& endpoint : endpoints)
        connections.push_back(
            CMQ_TRY(Connection::open(std::move(endpoint), {.ca_file = options.ca_file,
                                                           .connect_time = options.connect_time,
                                                           .signer = options.signer})));
    return std::unique_ptr<Session>(
        std::make_unique<NetworkSession>(std::move(options), std::move(connections)));
}

/// Replaces the connections to discovered nodes if their list has changed.
void NetworkSession::adopt_discovered() {
    if (!options_.discovery) return;
    auto known = options_.discovery->known();
    if (known == adopted_) return;
    adopted_ = std::move(known);
    const auto url_of = [](const Connection& connection) { return connection.endpoint().url(); };
    const auto index_of = [&](const std::string& url) {
        return static_cast<std::size_t>(std::ranges::find(connections_, url, url_of) -
                                        connections_.begin());
    };
    const auto in_use = url_of(connections_[current_]);
    while (connections_.size() > configured_) connections_.pop_back();
    findings_.resize(configured_);
    for (const auto& url : adopted_.endpoints) {
        const auto endpoint = parse_endpoint(url);
        if (!endpoint || !url.starts_with("https://") || index_of(url) < connections_.size())
            continue;
        auto connection = Connection::open(*endpoint, {.ca_file = options_.ca_file});
        if (!connection) continue;  // The CA file is gone, which the next command reports.
        connections_.push_back(*std::move(connection));
        findings_.push_back(std::make_shared<Pipeline::Findings>());
    }
    if (current_ >= configured_) current_ = index_of(in_use) % connections_.size();
    answered_.reset();
}

void NetworkSession::note_answer(const Result<Connection::Answer>& answer) {
    if (answer) {
        answered_ = current_;
        answered_at_ = Time::clock::now();
    } else if (answered_ == current_) {
        answered_.reset();
    }
}

void NetworkSession::discover(const Question& question) {
    constexpr milliseconds limit{1'000};
    if (options_.discovery && answered_ && !is_over(question.end))
        options_.discovery->refresh(connections_[*answered_], within(question.end, limit));
}

/// A discovered address may belong to another cluster by now. If that was restored from a backup,
/// it even has the same CA and keys.
Status NetworkSession::check_cluster(const Question& question, milliseconds limit) {
    constexpr milliseconds trusted_for{250};  // too short to replace a broker
    if (current_ < configured_) return {};
    if (answered_ == current_ && !is_over(answered_at_ + trusted_for)) return {};
    auto& connection = connections_[current_];
    const auto read = [&] { return advertised_nodes(connection, limit); };
    const auto nodes = question.receives ? waiting_.on(connection, read) : read();
    if (question.receives && waiting_.was_cancelled())
        return fail(Code::unknown_outcome, "the receive was cancelled");
    if (nodes && nodes->cluster == adopted_.cluster) return {};
    const auto url = connection.endpoint().url();
    return fail(Code::unreachable,
                nodes ? url + " belongs to another cluster" : "cannot connect to " + url);
}

/// After a timeout the outcome is unknown, unless the request changes nothing.
Result<Connection::Answer> NetworkSession::judged(const Question& question,
                                                  Result<Connection::Answer> answer,
                                                  std::size_t endpoints) {
    if (answer || answer.error().code != Code::timed_out) return answer;
    if (question.repeat != Repeat::elsewhere)
        return fail(Code::unknown_outcome, answer.error().message + "; it may have been done");
    const bool was_long = is_over(question.polls_until) && endpoints == 1;
    if (!was_long && !is_over(question.end)) answer.error().code = Code::unreachable;
    return answer;
}

bool NetworkSession::may_go_on(const Question& question, const Error& error) const {
    if (did_nothing(error)) return true;
    return error.code == Code::unknown_outcome && question.repeat != Repeat::never &&
           !waiting_.was_cancelled();
}

/// No election brings a majority back. Only callers that ask for more patience wait for its nodes.
bool NetworkSession::is_worth_repeating(const Question& question, std::string_view answer) const {
    return is_for_later(answer) && (!api::says_majority_lost(answer) || question.settles ||
                                    options_.patience > Options{}.patience);
}

/// Whether to try again later: no leader yet, overload, or a restart.
bool NetworkSession::may_come_back(const Question& question,
                                   const Result<std::string>& answer) const {
    if (answer) return is_worth_repeating(question, *answer);
    const auto code = answer.error().code;
    if (code == Code::unavailable || code == Code::throttled) return true;
    const bool is_lost = code == Code::unknown_outcome && may_go_on(question, answer.error());
    if (is_lost) return question.restart == Restart::awaited;
    return has_answered_ && question.restart == Restart::awaited && did_nothing(answer.error());
}

/// An equal share of the time left for each of the remaining `endpoints`.
milliseconds NetworkSession::connect_time(End end, std::size_t endpoints) const {
    const auto share = within(end, milliseconds::max()) / static_cast<std::int64_t>(endpoints);
    return std::clamp(share, milliseconds{1}, options_.connect_time);
}

/// For a poll it may exceed what is left to wait: the broker is asked once in any case.
milliseconds NetworkSession::connect_time(const Question& question, std::size_t endpoints) const {
    constexpr milliseconds least{1'000};
    const auto usual = connect_time(question.end, endpoints);
    if (!question.polls_until) return usual;
    return std::min(usual, std::max(least, connect_time(question.polls_until, endpoints)));
}

/// Whether `answer` refuses a request because of our clock, and the next one is signed with the
/// broker's time. Not over HTTP, where an attacker on the way could choose the time that we sign.
bool NetworkSession::corrects_clock(const Connection::Answer& answer, const Endpoint& endpoint) {
    constexpr std::chrono::minutes near{1};  // no broker refuses a smaller difference
    if (!answer.date || !refuses_signature(answer.body)) return false;
    const auto behind = std::chrono::round<std::chrono::seconds>(*answer.date - clock_.wall());
    if (std::chrono::abs(behind - options_.clock_behind) < near) return false;
    if (options_.on_clock_off) options_.on_clock_off(behind);
    if (endpoint.secure) options_.clock_behind = behind;
    return endpoint.secure;
}

/// One round: the endpoint that worked last, then the others if the request may be repeated.
template <class Post>
Result<std::string> NetworkSession::ask_each(const Question& question, Post post,
                                             std::optional<Error>& lost) {
    std::optional<Result<std::string>> unanswered;
    const Connection* corrected = nullptr;  // only once: nodes behind one address may differ
    std::optional<std::size_t> hurried;     // was silent for its share of the time; gets the rest
    for (auto left = connections_.size(); left > 0 && !is_over(question.end); --left) {
        auto& connection = connections_[current_];
        const auto& endpoint = connection.endpoint();
        auto parameters = question.parameters;
        if (question.polls_until)
            parameters.emplace_back("pollingWaitSeconds",
                                    std::to_string(held(*question.polls_until).count()));
        const auto nonce = random_number();
        const auto form = form_for(endpoint, question.action, std::move(parameters),
                                   options_.signer, {clock_.wall() + options_.clock_behind, nonce});
        connection.set_connect_time(connect_time(question, left));
        const auto member = check_cluster(question, connect_time(question, left));
        auto answer = member ? post(connection, form, left)
                             : Result<Connection::Answer>(tl::unexpected(member.error()));
        note_answer(answer);
        const bool is_silent = !answer && answer.error().code == Code::timed_out;
        if (is_silent && left > 1 && question.end && !question.receives) hurried = current_;
        answer = checked(judged(question, std::move(answer), left), nonce, endpoint);
        if (answer && corrected != &connection && corrects_clock(*answer, endpoint)) {
            corrected = &connection;
            ++left;  // the same broker again
            continue;
        }
        has_answered_ = has_answered_ || answer;
        if (answer && answer->date) ahead_ = ahead_of(*answer->date, clock_.wall());
        const bool is_refused = answer && is_for_later(answer->body);
        if (answer && !is_refused) return std::move(answer->body);
        // Later requests begin with the next endpoint, too, unless we ended this one ourselves.
        const bool is_ours =
            !answer && (answer.error().code == Code::empty || waiting_.was_cancelled());
        if (!is_ours) turn_to_next();
        if (!answer && !may_go_on(question, answer.error()))
            return tl::unexpected(std::move(answer).error());
        // Report the most informative result: a refusal, then an unknown outcome, then no
        // connection. A majority counts as lost only if all nodes that answer say so.
        const bool is_unknown = !answer && answer.error().code == Code::unknown_outcome;
        if (is_unknown && !lost) lost = answer.error();
        if (is_refused) {
            if (!unanswered || !*unanswered || !api::says_majority_lost(answer->body))
                unanswered = std::move(answer->body);
        } else if (!unanswered || (is_unknown && !*unanswered)) {
            unanswered = tl::unexpected(std::move(answer).error());
        }
        if (left > 1 || !hurried || *unanswered) continue;
        current_ = *std::exchange(hurried, {});
        ++left;
    }
    if (unanswered) return *std::move(unanswered);
    return fail(Code::timed_out, "the time was up before the broker was asked");
}

template <class Post>
Result<std::string> NetworkSession::ask(const Question& question, Post post) {
    if (options_.signer.secret_id.empty() || options_.signer.secret_key.empty())
        return fail(Code::unauthenticated,
                    "no secret id or secret key is given: --secret-id and --secret-key-file, "
                    "CMQ_SECRET_ID and CMQ_SECRET_KEY, or a context (cmq context add)");
    if (findings_[current_]->lost_answer.exchange(false)) turn_to_next();
    std::optional<Error> lost;  // an attempt that may have been executed
    const auto verdict = [&](Result<std::string> answer) -> Result<std::string> {
        // A refusal now does not mean that an earlier attempt was not executed.
        const bool needs_success = question.repeat == Repeat::once || question.receives;
        const bool is_answered =
            answer && (needs_success ? decode_done(*answer).has_value() : !is_for_later(*answer));
        const bool is_done =
            answer ? is_answered
                   : !did_nothing(answer.error()) && answer.error().code != Code::timed_out;
        if (is_done || !lost) return answer;
        return tl::unexpected(*std::move(lost));
    };
    Waiting undisturbed;  // what settles a message goes on after a signal
    auto& pauses = question.settles ? undisturbed : waiting_;
    auto end = Time::clock::now() + options_.patience;
    if (question.end) end = std::min(end, *question.end);
    std::optional<std::string> refusal;
    for (auto pause = pause_first;; pause = std::min(2 * pause, pause_most)) {
        if (options_.check_broker) CMQ_TRY(options_.check_broker());
        adopt_discovered();
        auto answer = ask_each(question, post, lost);
        if (answer) discover(question);
        if (!answer && options_.check_broker) CMQ_TRY(options_.check_broker());
        if (!answer && refusal && is_over(question.end)) return verdict(*std::move(refusal));
        const bool is_last = Time::clock::now() + pause > end;
        if (!may_come_back(question, answer) || is_last || !pauses.pause(pause))
            return verdict(std::move(answer));
        if (answer) refusal = *std::move(answer);
    }
}

Result<std::string> NetworkSession::call(std::string_view action,
                                         const auth::Parameters& parameters, Repeat repeat) {
    return answer_to({action, parameters, repeat, options_.deadline});
}

Result<std::string> NetworkSession::preview(std::string_view action,
                                            const auth::Parameters& parameters) {
    auto end = options_.deadline;
    if (end) *end -= (*end - Time::clock::now()) / 2;
    return answer_to({action, parameters, Repeat::elsewhere, end});
}

/// A processed message must not be delivered again because its delete began after the deadline.
Result<std::string> NetworkSession::settle(std::string_view action,
                                           const auth::Parameters& parameters) {
    auto end = options_.deadline;
    if (end) end = std::max(*end, Time::clock::now() + options_.settle_time);
    Question question{action, parameters, Repeat::never, end};
    question.settles = true;
    return answer_to(question);
}

Result<std::string> NetworkSession::answer_to(const Question& question) {
    auto answer =
        ask(question, [&](Connection& connection, const std::string& form, std::size_t endpoints) {
            return connection.post(form, {answer_time(question, endpoints), {}, question.end});
        });
    return late(std::move(answer), question.end);
}

Result<std::string> NetworkSession::poll(const Question& question) {
    return ask(question, [&](Connection& connection, const std::string& form, std::size_t) {
        return waiting_.on(connection,
                           [&] { return connection.post(form, limit_of_poll(question)); });
    });
}

/// A request that may be repeated waits less for a silent endpoint, so that the others get their
/// turn. `endpoints` are left, this one included.
milliseconds NetworkSession::answer_time(const Question& question, std::size_t endpoints) const {
    constexpr milliseconds among_others{5'000};
    const auto usual = within(question.end, options_.answer_time);
    if (question.repeat == Repeat::never || connections_.size() == 1) return usual;
    const auto share = connect_time(question.end, endpoints);
    return question.end ? std::min(usual, share) : std::min(usual, among_others);
}

/// The broker ends a poll itself, after whole seconds. We hang up when the wait, or the deadline,
/// comes first; what is on its way then still arrives.
Connection::Limit NetworkSession::limit_of_poll(const Question& question) const {
    constexpr std::chrono::seconds longest{broker::polling_wait.most};
    const auto& [until, end] = std::tie(question.polls_until, question.end);
    const auto asked = until ? held(*until) : longest;
    const auto left = std::min(within(until, longest), within(end, longest));
    if (left + slack < asked) return {left, late_answer_time};
    return {asked + answer_time(question, 1), {}, end ? End(*end + late_answer_time) : End()};
}

/// Callers that wait for messages learn about an outage, and decide how long to wait.
Result<std::string> NetworkSession::receive(std::string_view action,
                                            const auth::Parameters& parameters,
                                            std::optional<milliseconds> wait) {
    Question question{action, parameters,
                      options_.repeats_receives ? Repeat::elsewhere : Repeat::never,
                      options_.deadline, Restart::told};
    question.receives = true;
    if (wait) question.polls_until = Time::clock::now() + *wait;
    return late(poll(question), options_.deadline);
}

Result<std::unique_ptr<Pipeline>> NetworkSession::pipeline(Calls calls) const {
    // A pipeline does not check which cluster a discovered node belongs to.
    const auto at = current_ < configured_ ? current_ : answered_.value_or(0);
    const auto& connection = connections_[at];
    Pipeline::Options options{options_.ca_file,     options_.signer,   options_.clock_behind,
                              options_.answer_time, options_.deadline, connection.offer(),
                              findings_[at]};
    if (calls == Calls::settling) {
        options.answer_time = options_.settle_time;
        options.deadline.reset();
    }
    return Pipeline::open(connection.endpoint(), std::move(options));
}

Status NetworkSession::ready() {
    Status why_not = fail(Code::timed_out, "the time was up before the broker was asked");
    const auto has_pages = [](const Connection& connection) {
        return connection.endpoint().speaks == net::Speaks::http;
    };
    const bool has_any = std::ranges::any_of(connections_, has_pages);
    for (auto left = connections_.size(); left > 0 && !is_over(options_.deadline); --left) {
        auto& connection = connections_[current_];
        if (has_any && !has_pages(connection)) {
            turn_to_next();
            continue;
        }
        const auto share = connect_time(options_.deadline, left);
        connection.set_connect_time(share);
        const auto limit =
            options_.deadline ? std::min(share, options_.answer_time) : options_.answer_time;
        const auto answer = waiting_.on(connection, [&] {
            return connection.get("/readyz", {limit, {}, Time::clock::now() + limit});
        });
        if (answer && answer->status == 200) return {};
        // A node that is there knows more about the reason than one that is not.
        if (!answer && why_not.error().code != Code::unavailable)
            why_not = tl::unexpected(answer.error());
        if (answer)
            why_not = fail(Code::unavailable, connection.endpoint().url() + reason_in(*answer));
        turn_to_next();
    }
    return late(std::move(why_not), options_.deadline);
}

/// Only the metrics name the release, and a TCP port does not serve them.
std::string NetworkSession::older_release() {
    constexpr std::string_view label = "cmq_build_info{version=\"";
    const auto limit = within(options_.deadline, options_.connect_time);
    const auto page =
        connections_[current_].get("/metrics", {limit, {}, Time::clock::now() + limit});
    const auto at = page ? page->body.find(label) : std::string::npos;
    if (at == std::string::npos) return Session::older_release();
    const auto rest = std::string_view(page->body).substr(at + label.size());
    return "cmq " + printable(rest.substr(0, rest.find('"')));
}

}  // namespace cmq::client
