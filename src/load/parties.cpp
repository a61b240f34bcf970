#include "load/parties.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/hash.h"
#include "client/answer.h"
#include "client/requests.h"
#include "load/wire.h"

namespace cmq::load {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// A line with a single endpoint waits longer, since it cannot go to another one.
constexpr std::chrono::seconds patience_alone{15}, patience_among{5};
constexpr std::chrono::seconds connect_time{1};
// Short, because the length of an outage is part of the result.
constexpr auto backoff_max = 50ms;
constexpr int http_unavailable = 503;

/// Whether the request was certainly not executed.
bool did_nothing(const LoadLine::Response& response) {
    if (!response) return response.error().code == Code::unreachable;
    return response->status == http_unavailable || says_no_leader(response->body);
}

/// Whether the endpoint is gone or silent.
bool is_gone(const LoadLine::Response& response) {
    return !response && response.error().code != Code::throttled;
}

constexpr int http_ok = 200;
constexpr int no_message = 7000;
// Short, so that receivers notice soon that a run is over.
constexpr auto poll_wait = 1s;
// The same for senders that wait for their turn.
constexpr auto pause_max = 100ms;
// Senders at a fixed rate wake up at most this often. A timer for each message would take a core
// from a broker on the same machine. The delay counts as latency.
constexpr check::Moment tick = 500us;

/// Returns when to wake up for a request that is due at `due`.
check::Moment wake_for(check::Moment due, const LoadShape& shape) {
    const bool is_dense = shape.rate.value_or(0) / shape.batch > std::uint64_t{1s / tick};
    return is_dense ? (due + tick - 1us) / tick * tick : due;
}

// The name of messages that another run left behind; they are deleted, too.
constexpr check::Name foreign{65'535, 0};

/// errors  internal: the response is no answer of the API.
Result<LoadAnswer> answer_in(net::HttpClient::Response& response) {
    if (response.status != http_ok)
        return fail(Code::internal, "HTTP status " + std::to_string(response.status));
    return read_load_answer(response.body);
}

}  // namespace

Result<LoadLine> LoadLine::open(net::Loops& loops, const std::vector<LoadTarget>& targets,
                                std::size_t first, const client::Signer& signer,
                                net::HttpClient::Options options) {
    LoadLine line(loops, targets);
    line.current_ = first % targets.size();
    options.backoff_max = backoff_max;
    if (targets.size() > 1) {
        options.unreachable = net::HttpClient::Unreachable::fail_fast;
        options.connect_time = connect_time;
    }
    for (const auto& target : targets)
        line.clients_.push_back(
            CMQ_TRY(client::open_http_client(loops, target.endpoint, signer, options)));
    return line;
}

/// A failure is not reported here: the requests of the run meet it again, and count it.
void LoadLine::connect(LoadCourse& course) {
    course.join(LoadCourse::Party::connecting);
    post([this, &course] {
        send([](const LoadRequests& requests) { return requests.probe(); }, 0ms,
             [&course](Response&) { course.leave(LoadCourse::Party::connecting); });
    });
}

void LoadLine::post(std::function<void()> task) { loops_->post(std::move(task)); }

std::chrono::milliseconds LoadLine::patience() const {
    return has_others() ? patience_among : patience_alone;
}

void LoadLine::send(Make make, std::chrono::milliseconds held, Answered answered) {
    const auto question = questions_.insert(
        questions_.end(),
        Question{std::move(make), std::move(answered), held, Clock::now() + held + patience()});
    if (!turning_) return write(question);
    next_.push_back(question);
}

void LoadLine::write(Questions::iterator question) {
    ++under_way_;
    auto request = question->make((*targets_)[current_].requests);
    request.timeout = question->held + patience();
    clients_[current_].send(std::move(request), [this, question](Response&& response) {
        on_answered(question, response);
    });
}

void LoadLine::on_answered(Questions::iterator question, Response& response) {
    --under_way_;
    const bool may_repeat = has_others() && did_nothing(response);
    if (may_repeat || (has_others() && is_gone(response))) turning_ = true;
    if (may_repeat && Clock::now() < question->give_up) {
        next_.push_back(question);
    } else {
        question->answered(response);
        questions_.erase(question);
    }
    if (turning_ && under_way_ == 0) turn();
}

void LoadLine::turn() {
    current_ = next();
    turning_ = false;
    for (auto& question : std::exchange(next_, {})) write(question);
}

LoadSender::LoadSender(std::uint16_t number, LoadShape shape, LoadCourse& course, LoadLine line)
    : number_(number),
      shape_(shape),
      course_(course),
      line_(std::move(line)),
      alarm_(line_.loops(), [this] {
          if (!over_) fill();
      }) {
    course_.join(LoadCourse::Party::sender);
}

void LoadSender::start() {
    line_.post([this] { fill(); });
}

void LoadSender::fill() {
    while (!over_ && outstanding_ < shape_.window) {
        const auto due = next_due();
        if (const auto now = course_.now(); due > now && course_.sending())
            return alarm_.ring_at(
                course_.time_of(std::min(wake_for(due, shape_), now + pause_max)));
        const auto count = course_.take(shape_.batch);
        over_ = count == 0;
        if (!over_) send(count, due);
    }
    if (over_ && outstanding_ == 0) course_.leave(LoadCourse::Party::sender);
}

/// At a fixed rate the senders take turns.
check::Moment LoadSender::next_due() const {
    if (!shape_.rate) return course_.now();
    const auto earlier = next_ * shape_.senders + std::uint64_t{number_} * shape_.batch;
    return check::Moment{1s} * static_cast<std::int64_t>(earlier) /
           static_cast<std::int64_t>(*shape_.rate);
}

void LoadSender::send(std::uint64_t count, check::Moment due) {
    const Sent sent{next_, count, due};
    next_ += count;
    if (course_.verifies()) {
        auto sequence = sent.first;
        for (const auto& body : bodies_of(sent))
            course_.record(check::SendStarted{{number_, sequence++}, xxh3(body), sent.at, {}});
    }
    ++outstanding_;
    line_.send(
        [this, sent](const LoadRequests& requests) { return requests.send(bodies_of(sent)); }, 0ms,
        [this, sent](Result<net::HttpClient::Response>& response) { answered(sent, response); });
}

/// Returns the same bodies for a repeated request.
const std::vector<std::string>& LoadSender::bodies_of(const Sent& sent) {
    if (bodies_first_ == sent.first) return bodies_;
    bodies_first_ = sent.first;
    bodies_.clear();
    for (std::uint64_t at = 0; at < sent.count; ++at)
        bodies_.push_back(
            write_load_body({course_.run(), number_, sent.first + at, sent.at}, shape_.body_bytes));
    return bodies_;
}

void LoadSender::answered(const Sent& sent, Result<net::HttpClient::Response>& response) {
    --outstanding_;
    const auto outcome = judge(response);
    // Without an answer the request took at least as long as we waited.
    if (outcome == LoadOutcome::done || outcome == LoadOutcome::unknown)
        counts_.took.add(course_.now() - sent.at);
    settle(sent, outcome);
    fill();
}

LoadOutcome LoadSender::judge(Result<net::HttpClient::Response>& response) {
    if (!response) {
        course_.unanswered(response.error());
        counts_.failure = "send: " + response.error().message;
        return response.error().code == Code::unknown_outcome ? LoadOutcome::unknown
                                                              : LoadOutcome::refused;
    }
    course_.answered();
    const auto answer = answer_in(*response);
    if (!answer || answer->code != 0)
        counts_.failure =
            "send: " + (answer ? std::string(answer->message) : answer.error().message);
    if (!answer) return LoadOutcome::unknown;
    const auto outcome = outcome_of(*answer);
    if (outcome == LoadOutcome::hopeless)
        course_.give_up(client::error_of(answer->code, answer->message));
    return outcome;
}

void LoadSender::settle(const Sent& sent, LoadOutcome outcome) {
    switch (outcome) {
        case LoadOutcome::done:
            counts_.sent += sent.count;
            course_.acknowledged(sent.count);
            return record_each(sent, check::SendAcknowledged{{}, course_.now()});
        case LoadOutcome::unknown:
            counts_.unknown += sent.count;
            return record_each(sent, check::SendUnknown{});
        case LoadOutcome::refused:
        case LoadOutcome::hopeless:
            counts_.refused += sent.count;
            return record_each(sent, check::SendRefused{});
    }
}

template <class Event>
void LoadSender::record_each(const Sent& sent, Event event) {
    for (std::uint64_t at = 0; at < sent.count; ++at) {
        event.name = {number_, sent.first + at};
        course_.record(event);
    }
}

LoadReceiver::LoadReceiver(std::uint64_t number, LoadShape shape, LoadCourse& course,
                           LoadLine polls, std::optional<LoadLine> deletes)
    : shape_(shape),
      course_(course),
      polls_(std::move(polls)),
      deletes_(std::move(deletes)),
      answers_(number << 40) {
    course_.join(LoadCourse::Party::receiver);
}

void LoadReceiver::connect() {
    polls_.connect(course_);
    if (deletes_) deletes_->connect(course_);
}

void LoadReceiver::start() {
    polls_.post([this] { fill(); });
}

void LoadReceiver::fill() {
    if (over_) return;
    // The next polls go out with a window of deletes. Beyond that they wait, because more messages
    // than the receiver can delete in time would come again.
    while (course_.receiving() && polling_ < shape_.window && deleting_ <= shape_.window) poll();
    if (polling_ > 0 || deleting_ > 0 || course_.receiving()) return;
    over_ = true;
    course_.leave(LoadCourse::Party::receiver);
}

void LoadReceiver::poll() {
    ++polling_;
    const auto receive = [this](const LoadRequests& requests) {
        return requests.receive(shape_.batch, poll_wait);
    };
    polls_.send(receive, poll_wait, [this, asked = course_.now()](Response& response) {
        --polling_;
        polled(asked, response);
        fill();
    });
}

void LoadReceiver::unknown_receive(check::Moment asked) {
    course_.received_unknown();
    course_.record(check::ReceiveUnknown{{asked, course_.now()}});
}

void LoadReceiver::polled(check::Moment asked, Response& response) {
    if (!response) {
        course_.unanswered(response.error());
        if (response.error().code == Code::unknown_outcome) unknown_receive(asked);
        return failed("receive", response.error().message);
    }
    course_.answered();
    auto answer = answer_in(*response);
    if (!answer) {
        unknown_receive(asked);
        failed("receive", answer.error().message);
        return course_.receive_failed(answer.error());
    }
    if (answer->code == no_message) {
        course_.record(check::ReceivedNothing{{asked, course_.now()}, poll_wait});
        return course_.received_nothing(asked);
    }
    judge(asked, *answer);
}

/// `answer` is that of a receive, and is not "no message".
void LoadReceiver::judge(check::Moment asked, LoadAnswer& answer) {
    const auto outcome = outcome_of(answer);
    if (outcome == LoadOutcome::done) return take(asked, answer);
    const auto error = client::error_of(answer.code, answer.message);
    if (outcome == LoadOutcome::hopeless) return course_.give_up(error);
    if (outcome == LoadOutcome::unknown) unknown_receive(asked);
    failed("receive", answer.message);
    course_.receive_failed(error);
}

/// `answer` is that of a delete that also receives. Beside a delete that it refuses, the broker may
/// have leased messages and given them back.
void LoadReceiver::take_next(const Leased& leased, LoadAnswer answer) {
    const bool has_next = answer.next_code >= 0;
    if (!has_next && answer.code == 0) combines_ = false;
    if (leased.attempts > 1 || (!has_next && answer.code != 0)) unknown_receive(leased.asked);
    // "No message" does not show an empty queue here: the delete may just have freed a FIFO group.
    if (!has_next || answer.next_code == no_message) return;
    answer.code = answer.next_code;
    answer.message = answer.next_message;
    judge(leased.asked, answer);
}

void LoadReceiver::take(check::Moment asked, LoadAnswer& answer) {
    const check::Span span{asked, course_.now()};
    ++answers_;
    counts_.received += answer.messages.size();
    counts_.receive.add(span.answered - asked);
    Leased leased;
    leased.handles.reserve(answer.messages.size());
    leased.names.reserve(answer.messages.size());
    leased.has_backlog = answer.messages.size() == shape_.batch;
    for (auto& item : answer.messages) take_one(span, item, leased);
    course_.received_some();
    if (!leased.handles.empty()) remove(std::move(leased));
}

void LoadReceiver::take_one(check::Span span, LoadAnswer::Item& item, Leased& leased) {
    const auto body = read_load_body(item.body);
    if (!body) return course_.met_foreign(std::move(item.handle));
    const auto& handle = leased.handles.emplace_back(std::move(item.handle));
    if (body->run != course_.run()) {
        if (course_.verifies())
            course_.record(check::ReceivedForeign{xxh3(item.body), span.answered});
        return leased.names.push_back(foreign);
    }
    const check::Name name{body->sender, body->sequence};
    counts_.delivery.add(span.answered - body->started);
    if (course_.verifies())
        course_.received(check::Received{name, xxh3(item.body), xxh3(handle), item.receives,
                                         answers_, span, course_.lease()});
    leased.names.push_back(name);
    if (body->started > span.asked) leased.has_backlog = false;
}

void LoadReceiver::remove(Leased leased) {
    ++deleting_;
    leased.asked = course_.now();
    leased.receives =
        combines_ && leased.has_backlog && polling_ < shape_.window && course_.receiving();
    if (leased.receives) ++polling_;
    auto shared = std::make_shared<Leased>(std::move(leased));
    auto& line = deletes_ ? *deletes_ : polls_;
    line.send(
        [this, shared](const LoadRequests& requests) {
            ++shared->attempts;
            return requests.remove(shared->handles, shared->receives ? shape_.batch : 0);
        },
        0ms,
        [this, shared](Response& response) {
            --deleting_;
            if (shared->receives) --polling_;
            removed(*shared, response);
            fill();
        });
}

void LoadReceiver::removed(const Leased& leased, Response& response) {
    if (!response) {
        course_.unanswered(response.error());
        // A delete that was never sent did nothing: the message comes back when its lease is over.
        if (response.error().code == Code::unknown_outcome)
            return unknown(leased, response.error().message);
        return failed("delete", response.error().message);
    }
    course_.answered();
    auto answer = answer_in(*response);
    if (!answer) return unknown(leased, answer.error().message);
    settle(leased, *answer);
    if (leased.receives) take_next(leased, *std::move(answer));
}

void LoadReceiver::settle(const Leased& leased, const LoadAnswer& answer) {
    constexpr int in_part = 6010, not_one = 6020;
    const bool of_batch = answer.code == in_part || answer.code == not_one;
    const auto outcome = of_batch ? LoadOutcome::done : outcome_of(answer);
    if (outcome == LoadOutcome::unknown) return unknown(leased, answer.message);
    if (outcome == LoadOutcome::hopeless)
        return course_.give_up(client::error_of(answer.code, answer.message));
    if (outcome == LoadOutcome::refused) failed("delete", answer.message);
    const check::Span span{leased.asked, course_.now()};
    const auto was_refused = [&](const std::string& handle) {
        return outcome == LoadOutcome::refused ||
               std::find(answer.refused.begin(), answer.refused.end(), handle) !=
                   answer.refused.end();
    };
    std::uint64_t gone = 0;
    for (std::size_t at = 0; at < leased.handles.size(); ++at) {
        const auto handle = course_.verifies() ? xxh3(leased.handles[at]) : 0;
        if (was_refused(leased.handles[at])) {
            course_.record(check::DeleteRefused{leased.names[at], handle});
        } else {
            course_.record(check::DeleteAcknowledged{leased.names[at], handle, span});
            ++gone;
        }
    }
    counts_.deleted += gone;
    counts_.remove.add(span.answered - span.asked);
    course_.deleted(gone);
}

void LoadReceiver::failed(std::string_view what, std::string_view why) {
    ++counts_.failed;
    counts_.failure.assign(what).append(": ").append(why);
}

void LoadReceiver::unknown(const Leased& leased, std::string_view why) {
    failed("delete", why);
    counts_.remove.add(course_.now() - leased.asked);
    if (leased.receives) unknown_receive(leased.asked);
    for (std::size_t at = 0; at < leased.handles.size(); ++at)
        course_.record(check::DeleteUnknown{leased.names[at], xxh3(leased.handles[at])});
}

}  // namespace cmq::load
