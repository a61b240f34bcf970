#include "client/session.h"

#include <atomic>
#include <deque>
#include <nlohmann/json.hpp>

#include "api/attributes.h"
#include "api/cluster.h"
#include "api/limits.h"
#include "base/text.h"
#include "client/answer.h"
#include "client/connection.h"
#include "client/discovery.h"
#include "client/race.h"
#include "client/requests.h"
#include "client/retry.h"

namespace cmq::client {
namespace {

using std::chrono::milliseconds;
using Time = std::chrono::steady_clock::time_point;

/// A shorter wait, as for an election, is not announced.
constexpr milliseconds quiet_wait{1'000};
/// How long a node may be silent before it is left for another one.
constexpr milliseconds silence_max{5'000};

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

/// Of the errors of a round, the most informative is reported. A majority counts as lost only if
/// all nodes that answer say so.
enum class Insight { no_connection, unknown_outcome, majority_lost, refusal };
Insight insight_of(const Error& error) {
    if (error.code == Code::unknown_outcome) return Insight::unknown_outcome;
    if (error.number == 0) return Insight::no_connection;
    return api::says_majority_lost(error.message) ? Insight::majority_lost : Insight::refusal;
}

/// A wait may differ from whole seconds by this much: then the broker ends the poll, and not we.
constexpr milliseconds slack{5};

/// How long the broker is asked to hold a poll.
std::chrono::seconds held(Time until) {
    const auto left = std::chrono::ceil<milliseconds>(until - Time::clock::now()) - slack;
    return std::chrono::ceil<std::chrono::seconds>(std::max(milliseconds{0}, left));
}

bool speaks_http(const Connection& connection) {
    return connection.endpoint().speaks == net::Speaks::http;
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
    Result<std::string> put(const Call& sent) override;
    Result<std::string> preview(std::string_view action,
                                const auth::Parameters& parameters) override;
    Result<std::string> settle(std::string_view action,
                               const auth::Parameters& parameters) override;
    Result<std::string> receive(std::string_view action, const auth::Parameters& parameters,
                                std::optional<milliseconds> wait) override;
    Result<std::unique_ptr<Pipeline>> pipeline(Calls calls) const override;
    std::uint64_t lost_answers() const override { return lost_answers_; }
    bool await_repeat(const Error& why, Steady since) override;
    void set_deadline(Steady deadline) override { options_.deadline = deadline; }
    Status ready() override;
    Result<broker::FormatVersion> format() override;
    Stamp broker_time() const override { return clock_.wall() + ahead_; }
    void cancel() override { waiting_.cancel(); }
    void abandon() override;

private:
    using End = std::optional<std::chrono::steady_clock::time_point>;
    struct Question {
        std::string_view action;
        const auth::Parameters& parameters;
        Repeat repeat = Repeat::never;
        End end{};
        End polls_until{};      // how long the broker may hold it; nothing: the queue's setting
        bool settles = false;   // a received message: `cancel` does not end the search for a leader
        bool receives = false;  // messages in a lost answer are hidden from the next attempt
        const Call* sent = nullptr;  // if it stores messages
    };
    /// What the attempts at one question have found.
    struct Search {
        std::optional<LostAttempt> lost{};
        std::deque<std::size_t> untried{};  // the connections that are left in this round
        std::optional<std::size_t>
            hurried{};               // was silent for its share of the time; gets the rest
        bool has_overtaken = false;  // This round has not heard every endpoint.
    };

    static Result<Connection::Answer> judged(const Question& question,
                                             Result<Connection::Answer> answer,
                                             std::size_t endpoints);
    Result<std::string> answer_to(const Question& question);
    Connection::Limit limit_of_poll(const Question& question) const;
    std::chrono::milliseconds answer_time(const Question& question, std::size_t endpoints) const;
    Result<std::string> ask(const Question& question, Search& search);
    Result<std::string> ask_each(const Question& question, Search& search);
    Result<std::string> ask_current(const Question& question, Search& search);
    Result<Connection::Answer> post(const Question& question, Search& search);
    Result<std::string> after_loss(const Question& question, const LostAttempt& lost,
                                   Result<std::string> answer) const;
    bool may_split(const Question& question, const Error& error) const {
        return options_.retry_for && question.repeat == Repeat::once &&
               question.action.starts_with("Batch") && error.code == Code::throttled &&
               lacks_room(error);
    }
    Situation situation_of(const Question& question, const Search& search) const;
    std::deque<std::size_t> round() const;
    void follow_other_sessions();
    bool has_new_key();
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
    std::size_t served_ = 0;                // the connection that served the last call
    std::string followed_;                  // the latest URL of Options::last_endpoints
    milliseconds head_start_ = race_delay;  // grows while no winner can serve
    std::uint64_t lost_answers_ = 0;
    Time gave_up_at_ = Time::min();
    bool has_announced_ = false;                   // a wait, and not yet its end
    std::chrono::seconds ahead_{0};                // of the broker's clock, compared with ours
    std::optional<broker::FormatVersion> format_;  // in force, by the latest answer that told it
    SystemClock clock_;
    Waiting waiting_;
    Waiting changing_;  // for the requests that `cancel` spares
    std::atomic<bool> is_abandoned_ = false;
};

}  // namespace

NetworkSession::NetworkSession(Options options, std::vector<Connection> connections)
    : options_(std::move(options)),
      connections_(std::move(connections)),
      findings_(connections_.size()),
      configured_(connections_.size()) {
    if (options_.discovery && !options_.discovery->is_for(options_.endpoints))
        options_.discovery.reset();
    if (options_.retry_for)
        options_.answer_time =
            std::min(options_.answer_time, std::max(*options_.retry_for, silence_max));
    std::ranges::generate(findings_, [] { return std::make_shared<Pipeline::Findings>(); });
}

Result<std::unique_ptr<Session>> Session::open(Options options) {
    if (!options.signer.secret_key.empty())
        CMQ_TRY(auth::check_signing_key(options.signer.secret_key));
    std::vector<Connection> connections;
    auto endpoints = CMQ_TRY(parse_endpoints(options.endpoints));
    for (auto& endpoint : endpoints)
        connections.push_back(CMQ_TRY(
            Connection::open(std::move(endpoint), {.ca_file = options.ca_file,
                                                   .connect_time = options.connect_time,
                                                   .signer = options.signer,
                                                   .prefers_socket = options.prefers_socket})));
    return std::unique_ptr<Session>(
        std::make_unique<NetworkSession>(std::move(options), std::move(connections)));
}

void NetworkSession::abandon() {
    is_abandoned_ = true;
    waiting_.cancel();
    changing_.cancel();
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

/// A consumer must learn of an outage, and waits by itself.
Situation NetworkSession::situation_of(const Question& question, const Search& search) const {
    if (question.receives)
        return {.may_repeat = false, .was_reached = false, .awaits_nodes = false};
    const bool is_stream =
        options_.patience > Options{}.patience || (options_.notices && has_answered_) || on_retry;
    return {.may_repeat = question.repeat != Repeat::never && !waiting_.was_cancelled(),
            .was_reached = has_answered_ || on_retry || (is_stream && search.lost),
            .awaits_nodes = is_stream || question.settles,
            .insists = options_.retry_for.has_value()};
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
    if (!question.polls_until || is_over(question.polls_until)) return usual;
    return std::min(usual, std::max(least, connect_time(question.polls_until, endpoints)));
}

/// Whether `answer` refuses a request because of our clock, and the next one is signed with the
/// broker's time. Not over HTTP, where an attacker on the way could choose the time that we sign.
bool NetworkSession::corrects_clock(const Connection::Answer& answer, const Endpoint& endpoint) {
    constexpr std::chrono::minutes near{1};  // no broker refuses a smaller difference
    if (!answer.date) return false;
    const auto behind = std::chrono::round<std::chrono::seconds>(*answer.date - clock_.wall());
    if (std::chrono::abs(behind - options_.clock_behind) < near) return false;
    if (options_.on_clock_off) options_.on_clock_off(behind);
    if (endpoint.secure) options_.clock_behind = behind;
    return endpoint.secure;
}

bool NetworkSession::has_new_key() {
    if (!options_.read_key) return false;
    auto& ours = options_.signer;
    const auto read = options_.read_key().value_or(ours);  // Otherwise the refusal is reported.
    if (read.secret_id == ours.secret_id && read.secret_key == ours.secret_key) return false;
    ours.secret_id = read.secret_id;
    ours.secret_key = read.secret_key;
    for (auto& connection : connections_) connection.set_signer(ours);
    return true;
}

void NetworkSession::follow_other_sessions() {
    if (!options_.last_endpoints || connections_.size() == 1) return;
    const auto url = options_.last_endpoints->get(options_.endpoints);
    if (std::exchange(followed_, url) == url) return;
    for (std::size_t at = 0; at < connections_.size(); ++at)
        if (connections_[at].endpoint().url() == url) current_ = at;
}

std::deque<std::size_t> NetworkSession::round() const {
    std::deque<std::size_t> order;
    for (std::size_t step = 0; step < connections_.size(); ++step)
        order.push_back((current_ + step) % connections_.size());
    return order;
}

/// Sends one request to the current endpoint.
Result<Connection::Answer> NetworkSession::post(const Question& question, Search& search) {
    auto& connection = connections_[current_];
    const auto left = search.untried.size() + 1;
    auto parameters = question.parameters;
    if (question.polls_until)
        parameters.emplace_back("pollingWaitSeconds",
                                std::to_string(held(*question.polls_until).count()));
    const auto nonce = random_number();
    const auto form = form_for(connection.endpoint(), question.action, std::move(parameters),
                               options_.signer, {clock_.wall() + options_.clock_behind, nonce});
    connection.set_connect_time(connect_time(question, left));
    const auto send = [&]() -> Result<Connection::Answer> {
        if (is_abandoned_) return fail(Code::unreachable, "the broker does not answer");
        CMQ_TRY(check_cluster(question, connect_time(question, left)));
        if (!question.receives)
            return changing_.on(connection, [&] {
                return connection.post(form, {answer_time(question, left), {}, question.end});
            });
        return waiting_.on(connection,
                           [&] { return connection.post(form, limit_of_poll(question)); });
    };
    Race race(connections_, current_, head_start_);
    auto answer = send();
    if (const auto winner = race.finish()) {
        search.has_overtaken = true;
        if (std::erase(search.untried, *winner) > 0) search.untried.push_front(*winner);
    }
    note_answer(answer);
    const bool is_silent = !answer && answer.error().code == Code::timed_out;
    if (is_silent) ++lost_answers_;
    if (is_silent && left > 1 && question.end && !question.receives) search.hurried = current_;
    return checked(judged(question, std::move(answer), left), nonce, connection.endpoint());
}

/// Asks again with a new key, once for the cluster behind a proxy, and once with a corrected clock:
/// nodes behind one address may differ. Returns a refusal that may pass as an error, and any other
/// as the text of the answer.
Result<std::string> NetworkSession::ask_current(const Question& question, Search& search) {
    const auto& endpoint = connections_[current_].endpoint();
    for (bool may_correct = true, may_rebind = true;;) {
        const auto cluster = endpoint.cluster;
        auto answer = post(question, search);
        if (!answer && endpoint.cluster != cluster && std::exchange(may_rebind, false)) continue;
        const auto error = answer ? refusal_in(answer->body) : answer.error();
        if (error && error->code == Code::unauthenticated && has_new_key()) continue;
        if (!answer) return tl::unexpected(answer.error());
        if (error && api::is(*error, api::Row::bad_signature) &&
            std::exchange(may_correct, false) && corrects_clock(*answer, endpoint))
            continue;
        if (answer->date) ahead_ = ahead_of(*answer->date, clock_.wall());
        if (error && may_pass(*error)) return tl::unexpected(*error);
        // A refusal without a format may come from a part of the broker that never states it.
        if (answer->format || !error) format_ = answer->format.value_or(broker::FormatVersion{});
        return std::move(answer->body);
    }
}

/// One round: the endpoint that worked last, then the others if they may do better.
Result<std::string> NetworkSession::ask_each(const Question& question, Search& search) {
    search = {std::move(search.lost), round()};
    std::optional<Error> best;
    while (!search.untried.empty() && !is_over(question.end)) {
        current_ = search.untried.front();
        search.untried.pop_front();
        const auto asked_at = clock_.wall();
        auto answer = ask_current(question, search);
        if (answer) return answer;
        const auto& error = answer.error();
        if (error.code == Code::unknown_outcome && !search.lost) search.lost = {error, asked_at};
        // Later requests begin with the next endpoint, too, unless this one is not to blame.
        const bool was_cancelled = waiting_.was_cancelled();
        const bool is_ours = error.code == Code::empty || (was_cancelled && error.number == 0);
        if (!is_ours && !lacks_room(error)) turn_to_next();
        const Situation elsewhere{.may_repeat = question.repeat != Repeat::never && !was_cancelled,
                                  .awaits_nodes = insight_of(error) == Insight::majority_lost};
        if (error.code == Code::timed_out || next_after(error, elsewhere) != Next::retry) {
            search.has_overtaken = false;
            return answer;
        }
        if (!best || insight_of(error) > insight_of(*best)) best = error;
        if (search.untried.empty() && search.hurried && best->number == 0)
            search.untried.push_back(*std::exchange(search.hurried, {}));
    }
    if (search.has_overtaken) head_start_ = std::min(2 * head_start_, options_.connect_time);
    if (best) return tl::unexpected(*std::move(best));
    return fail(Code::timed_out, "--timeout has passed");
}

/// Repeats rounds for as long as the rule and the time allow.
Result<std::string> NetworkSession::ask(const Question& question, Search& search) {
    const auto begun = Time::clock::now();
    auto limit = options_.retry_for.value_or(options_.patience);
    if (options_.retry_for && question.receives) limit = std::min(limit, quiet_wait);
    // The requests with which a command winds up do not each get the time again.
    if (options_.retry_for && begun < gave_up_at_ + quiet_wait) limit = {};
    std::optional<Error> refusal;
    for (auto waited = milliseconds{0};;) {
        if (options_.check_broker) CMQ_TRY(options_.check_broker());
        adopt_discovered();
        follow_other_sessions();
        auto answer = ask_each(question, search);
        const auto situation = situation_of(question, search);
        const bool is_answered = answer || answer.error().number != 0;
        has_answered_ = has_answered_ || is_answered;
        if (is_answered) discover(question);
        if (answer) return answer;
        const auto& error = answer.error();
        if (is_answered) refusal = error;
        if (!is_answered && options_.check_broker) CMQ_TRY(options_.check_broker());
        if (is_over(question.end) || is_abandoned_) return tl::unexpected(refusal.value_or(error));
        // The caller waits for room, as it can split a batch. One that may be stored already gets
        // some time to fit as a whole.
        if (lacks_room(error) &&
            (!search.lost || (may_split(question, error) && waited >= quiet_wait)))
            return answer;
        if (next_after(error, situation) != Next::retry && !search.has_overtaken) return answer;
        const auto now = Time::clock::now();
        const auto pause = retry_pause(waited);
        if (question.end && now + pause > *question.end) {
            if (options_.notices) options_.notices->give_up(RetryNotices::Limit::timeout);
            return answer;
        }
        if (on_retry && !question.receives) {
            on_retry(error);
        } else if (now + pause > begun + limit) {
            if (!question.receives) gave_up_at_ = now;
            if (!question.receives && options_.notices) options_.notices->give_up();
            return answer;
        }
        if (options_.notices && now - begun >= quiet_wait) {
            options_.notices->waiting(error);
            has_announced_ = true;
        }
        Waiting undisturbed;  // What settles a message goes on for a while after a signal.
        const bool goes_on = question.settles && now - begun < Options{}.patience;
        if (!(goes_on ? undisturbed : waiting_).pause(pause)) return answer;
        waited += pause;
    }
}

/// A failure now does not mean that the lost attempt was not executed, unless the broker refuses
/// the message itself.
Result<std::string> NetworkSession::after_loss(const Question& question, const LostAttempt& lost,
                                               Result<std::string> answer) const {
    const auto warn = [&](const char* why) {
        if (question.sent && options_.notices)
            options_.notices->say("warning: " + question.sent->messages +
                                  " may be stored twice: " + why);
    };
    if (!answer && may_split(question, answer.error())) {
        warn("an answer was lost, and the batch must be split to fit");
        return answer;
    }
    const bool changes = question.repeat == Repeat::once;
    if (!answer && (changes || may_pass(answer.error()))) return tl::unexpected(lost.error);
    if (!answer || !(changes || question.receives)) return answer;
    const auto done = decode_done(*answer);
    const bool is_forgotten =
        clock_.wall() - lost.at >= std::chrono::seconds{broker::dedup_seconds};
    if (done && is_forgotten) warn("repeated after the deduplication window of 5 minutes");
    if (done || (question.sent && !is_forgotten && next_after(done) == Next::skip)) return answer;
    return tl::unexpected(lost.error);
}

Result<std::string> NetworkSession::put(const Call& sent) {
    Question question{sent.action, sent.parameters, sent.may_repeat ? Repeat::once : Repeat::never,
                      options_.deadline};
    question.sent = &sent;
    return answer_to(question);
}

Result<std::string> NetworkSession::call(std::string_view action,
                                         const auth::Parameters& parameters, Repeat repeat) {
    if (!skips_faults) return answer_to({action, parameters, repeat, options_.deadline});
    auto marked = parameters;
    marked.emplace_back("skipFaults", "true");
    return answer_to({action, marked, repeat, options_.deadline});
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

bool NetworkSession::await_repeat(const Error& why, Steady since) {
    if (!options_.retry_for || !options_.notices || is_over(options_.deadline)) return false;
    if (is_over(since + *options_.retry_for)) {
        options_.notices->give_up();
        return false;
    }
    options_.notices->waiting(why);
    has_announced_ = true;
    return waiting_.pause(retry_pause(Time::clock::now() - since));
}

Result<std::string> NetworkSession::answer_to(const Question& question) {
    if (options_.signer.secret_id.empty() || options_.signer.secret_key.empty())
        return fail(Code::unauthenticated,
                    "no secret id or secret key is given: --secret-id and --secret-key-file, "
                    "CMQ_SECRET_ID and CMQ_SECRET_KEY, or a context (cmq context add)");
    if (findings_[current_]->lost_answer.exchange(false)) turn_to_next();
    Search search{question.sent ? question.sent->lost : std::nullopt};
    if (search.lost && is_over(answered_at_ + silence_max) && options_.notices &&
        clock_.wall() - search.lost->at >= silence_max) {
        options_.notices->waiting(search.lost->error);
        has_announced_ = true;
    }
    auto answer = ask(question, search);
    if (answer) {
        head_start_ = race_delay;
        if (std::exchange(has_announced_, false)) options_.notices->resumed();
        if (std::exchange(served_, current_) != current_ && options_.last_endpoints)
            options_.last_endpoints->set(options_.endpoints,
                                         followed_ = connections_[current_].endpoint().url());
    }
    if (search.lost) ++lost_answers_;
    if (search.lost) answer = after_loss(question, *search.lost, std::move(answer));
    return late(std::move(answer), question.end);
}

/// A request that may be repeated waits less for a silent endpoint, so that the others get their
/// turn. `endpoints` are left, this one included.
milliseconds NetworkSession::answer_time(const Question& question, std::size_t endpoints) const {
    const auto usual = within(question.end, options_.answer_time);
    if (question.settles && connections_.size() > 1) return std::min(usual, silence_max);
    if (question.repeat == Repeat::never || connections_.size() == 1) return usual;
    const auto share = connect_time(question.end, endpoints);
    return question.end ? std::min(usual, share) : std::min(usual, silence_max);
}

/// The broker ends a poll itself, after whole seconds. We hang up when the wait, or the deadline,
/// comes first; what is on its way then still arrives.
Connection::Limit NetworkSession::limit_of_poll(const Question& question) const {
    constexpr std::chrono::seconds longest{broker::polling_wait.most};
    const auto& [until, end] = std::tie(question.polls_until, question.end);
    const auto asked = until ? held(*until) : longest;
    const auto left = std::min(within(until, longest), within(end, longest));
    if (left + slack < asked) return {left, late_answer_time};
    if (!end) return {asked + answer_time(question, 1)};
    return {asked + answer_time(question, 1) + late_answer_time, {}, *end + late_answer_time};
}

/// Callers that wait for messages learn about an outage, and decide how long to wait.
Result<std::string> NetworkSession::receive(std::string_view action,
                                            const auth::Parameters& parameters,
                                            std::optional<milliseconds> wait) {
    Question question{action, parameters,
                      options_.repeats_receives ? Repeat::elsewhere : Repeat::never,
                      options_.deadline};
    question.receives = true;
    if (wait && (connections_.size() > 1 || options_.retry_for))
        wait = std::min(*wait, silence_max);
    if (wait) question.polls_until = Time::clock::now() + *wait;
    return answer_to(question);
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
    const bool has_any = std::ranges::any_of(connections_, speaks_http);
    auto order = round();  // An endpoint that is overtaken gets a second turn, without rivals.
    for (std::size_t turn = 0; turn < order.size() && !is_over(options_.deadline); ++turn) {
        const auto left = order.size() - turn;
        current_ = order[turn];
        auto& connection = connections_[current_];
        if (has_any && !speaks_http(connection)) {
            turn_to_next();
            continue;
        }
        const auto share = connect_time(options_.deadline, left);
        connection.set_connect_time(share);
        const auto limit =
            options_.deadline ? std::min(share, options_.answer_time) : options_.answer_time;
        const bool has_rivals = turn + 1 < connections_.size();
        Race race(connections_, current_, has_rivals ? race_delay : 2 * limit);
        const auto answer = waiting_.on(connection, [&] {
            return connection.get("/readyz", {limit, {}, Time::clock::now() + limit});
        });
        if (race.finish() && has_rivals) order.push_back(current_);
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

/// Asks what any key may ask, and what only the first shard answers, so that the outage of another
/// does not matter. The request waits for a leader: a node that starts does not know the format.
Result<broker::FormatVersion> NetworkSession::format() {
    if (!format_) {
        const auth::Parameters parameters{{"limit", "1"}, {"skipFaults", "true"}};
        const Question question{"ListKeys", parameters, Repeat::elsewhere, options_.deadline};
        const auto answer = CMQ_TRY(answer_to(question));
        if (!format_) CMQ_TRY(decode_done(answer));
    }
    const auto in_force = format_.value_or(broker::FormatVersion{});
    if (in_force >= broker::oldest_served_format) return in_force;
    return fail(
        Code::exists,
        "this command needs cmq 0.8.0 or later on all nodes of the broker; if they have it, "
        "let the proxy pass on the response header X-Cmq-Format");
}

}  // namespace cmq::client
