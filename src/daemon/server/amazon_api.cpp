#include "server/amazon_api.h"

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "amazon/browsers.h"
#include "base/log.h"

namespace cmq::server {
namespace {

amazon::Request amazon_request_of(const net::Request& request) {
    return {request.method, request.path,    request.query,
            request.body,   request.headers, request.secure};
}

net::Response net_response_of(amazon::Response&& response) {
    net::Response made{response.status, response.content_type, std::move(response.body)};
    made.fields = std::move(response.fields);
    return made;
}

/// Returns random bytes for one request, valid until this thread's next call. One system call
/// serves many requests.
std::string_view random_for_request() {
    constexpr std::size_t size = amazon::Conversation::random_size, requests = 64;
    thread_local std::string stock;
    thread_local std::size_t used = 0;
    if (used % requests == 0) stock = random_bytes(requests * size);
    return std::string_view(stock).substr(used++ % requests * size, size);
}

}  // namespace

/// One request, until its last turn. Only one turn is under way at a time.
class AmazonApi::Visit : public std::enable_shared_from_this<Visit> {
public:
    Visit(AmazonApi& api, net::Responder&& answer)
        : api_(api), service_(api.service_), answer_(std::move(answer)) {}

    void begin(net::Request&& request);
    /// Takes the answer to one call of the turn. Any thread; the conversation goes on on a loop.
    void take(std::size_t place, broker::Answer&& answer, std::optional<engine::GiveBack> leases);
    void resume() { carry_out(conversation_.go_on(answers_, service_.clock.wall())); }

private:
    void take_fault();
    std::optional<protocol::WireError> entry_fault(broker::Namespace space,
                                                   const broker::Action& action);
    void carry_out(amazon::Turn&& turn);
    void ask(amazon::Turn& turn);  // takes its calls
    void respond(amazon::Response&& response);
    void note_refusal(const amazon::Conversation& refused);

    AmazonApi& api_;
    Service& service_;
    const Steady asked_at_ = service_.clock.steady();
    amazon::Conversation conversation_{
        random_for_request(),
        [this](auto space, const auto& action) { return entry_fault(space, action); }};
    std::optional<net::Responder> answer_;  // until it is used
    std::string remote_, cors_fields_;
    broker::SharedLabel label_;
    std::shared_ptr<const void> memory_;  // the request's share of the budget
    std::vector<broker::Answer> answers_;
    std::atomic<std::size_t> unanswered_ = 0;
    std::optional<engine::GiveBack> leases_;  // of the messages in the response
    std::optional<protocol::Fault> fault_;    // of the whole request
    bool has_taken_fault_ = false;
};

/// One call of a turn.
class AmazonApi::Part final : public cluster::Errand {
public:
    Part(std::shared_ptr<Visit> visit, std::size_t place, Steady now, cluster::Call&& call)
        : Errand(now), visit_(std::move(visit)), place_(place), asked_(std::move(call)) {
        borrow_call(asked_);
    }

    void answered(broker::Answer&& answer) override {
        auto leases = leases_in(answer);
        visit_->take(place_, std::move(answer), std::move(leases));
    }

private:
    const std::shared_ptr<Visit> visit_;
    const std::size_t place_;
    cluster::Call asked_;
};

/// Faults are errors that a client asked for, to test itself (server/faults.h).
void AmazonApi::Visit::begin(net::Request&& request) {
    using enum protocol::Fault::Kind;
    auto seen = amazon_request_of(request);
    if (api_.options_.own_user_only) seen.user = [this] { return answer_->user(); };
    auto turn =
        conversation_.begin(seen, *api_.keyring_.table(), api_.options_, service_.clock.wall());
    cors_fields_ = amazon::cors_fields(seen, api_.options_);
    if (conversation_.action() == "ReceiveMessage")
        label_ = broker::make_label(broker::program_in_agent(request.header("User-Agent")));
    remote_ = std::move(request.remote);
    memory_ = std::move(request.memory);
    if (!conversation_.failure().empty() && !conversation_.is_forbidden()) {
        log::warn("refused", {{"key", conversation_.claimed_key()},
                              {"remote", remote_},
                              {"detail", conversation_.failure()}});
        if (conversation_.claimed_key().empty()) {  // The key may have been deleted.
            amazon::Conversation again(random_for_request());
            again.begin(seen, *api_.keyring_.former(), api_.options_, service_.clock.wall());
            note_refusal(again);
        }
    }
    if (!turn.response) take_fault();
    if (fault_ && fault_->kind == refusal) {
        if (!turn.calls.empty())
            service_.note_fault(std::get_if<broker::Command>(&turn.calls.front()), fault_->error);
        return respond(conversation_.refusal(fault_->error));
    }
    if (fault_ && fault_->kind == delay) turn.pause = fault_->delay;
    carry_out(std::move(turn));
}

/// Takes the next fault for the whole request. Only the first call has an effect.
void AmazonApi::Visit::take_fault() {
    using enum protocol::Fault::Kind;
    if (!std::exchange(has_taken_fault_, true))
        fault_ = service_.faults.next({refusal, delay, lost_answer}, conversation_.action_names());
}

/// A fault of the whole request goes first, and would hide a failed entry. That waits for the next
/// batch.
std::optional<protocol::WireError> AmazonApi::Visit::entry_fault(broker::Namespace space,
                                                                 const broker::Action& action) {
    take_fault();
    if (fault_) return std::nullopt;
    const auto fault =
        service_.faults.next({protocol::Fault::Kind::failed_entry}, conversation_.action_names());
    if (!fault) return std::nullopt;
    const broker::Command command{space, action};
    service_.note_fault(&command, fault->error);
    return fault->error;
}

void AmazonApi::Visit::carry_out(amazon::Turn&& turn) {
    if (!turn.unapplied.empty())
        log::warn("not_applied", {{"key", conversation_.key()},
                                  {"action", conversation_.action()},
                                  {"detail", turn.unapplied}});
    for (const auto& [name, detail] : turn.warnings)
        log::warn("lenient", {{"leniency", name}, {"detail", detail}});
    if (turn.response) respond(*std::move(turn.response));
    if (turn.calls.empty()) return;
    if (turn.pause.count() == 0) return ask(turn);
    api_.loops_.post_after(turn.pause,
                           [self = shared_from_this(), turn]() mutable { self->ask(turn); });
}

void AmazonApi::Visit::ask(amazon::Turn& turn) {
    answers_.clear();
    answers_.resize(turn.calls.size());
    unanswered_ = turn.calls.size();
    const auto call_of = [&](auto& what) {
        return cluster::Call{.what = std::move(what),
                             .wait = turn.wait,
                             .remote = remote_,
                             .key = conversation_.key(),
                             .client = conversation_.client(),
                             .label = label_};
    };
    for (std::size_t place = 0; place < turn.calls.size(); ++place) {
        const std::shared_ptr<cluster::Errand> part =
            std::make_shared<Part>(shared_from_this(), place, service_.clock.steady(),
                                   std::visit(call_of, turn.calls[place]));
        if (part->is_receive())
            answer_->on_gone([&router = service_.router, weak = part->weak_from_this()] {
                if (const auto present = weak.lock()) router.drop(present);
            });
        service_.router.ask(part);
    }
}

void AmazonApi::Visit::take(std::size_t place, broker::Answer&& answer,
                            std::optional<engine::GiveBack> leases) {
    answers_[place] = std::move(answer);
    if (leases) leases_ = std::move(leases);  // a receive is alone in its turn
    if (--unanswered_ > 0) return;
    const auto go_on = [self = shared_from_this()] { self->resume(); };
    if (!answer_ || !answer_->post(go_on)) api_.loops_.post(go_on);
}

void AmazonApi::Visit::note_refusal(const amazon::Conversation& refused) {
    using enum RefusedRequest::Access;
    const auto failed = refused.failed();
    if (!failed) return;
    if (refused.is_forbidden())
        service_.note_forbidden(remote_, refused.key(), refused.action(), refused.failure());
    RefusedRequest request{failed->key,
                           admitted,
                           refused.action(),
                           remote_,
                           failed->kind,
                           std::string(failed->code),
                           std::string(refused.failure())};
    if (!refused.client()) request.access = failed->is_signed ? locked_out : unproven;
    // Amazon's codes do not tell a change of leader from a full disk, nor a conflict or a used
    // receipt handle from a mistake.
    for (const auto& answer : answers_)
        if (!answer.outcome &&
            (failed->kind == Code::unavailable || failed->kind == Code::invalid ||
             refused.failure() == protocol::wire_error(answer.outcome.error()).text))
            request.kind = kind_of_refusal(protocol::wire_error(answer.outcome.error()));
    service_.note_refusal(std::move(request));
}

void AmazonApi::Visit::respond(amazon::Response&& response) {
    const auto answer = *std::exchange(answer_, {});
    memory_.reset();
    const auto action = conversation_.action();
    action.empty() ? service_.figures.count_refused()
                   : service_.figures.count(action, response.status == 200,
                                            service_.clock.steady() - asked_at_);
    if (response.status != 200) note_refusal(conversation_);
    if (auto refusal = conversation_.own_refusal())
        service_.router.refusals.add(action, *std::move(refusal), service_.clock.steady());
    if (const auto missing = conversation_.failed_lookup())
        service_.note_lookup(missing->first, missing->second);
    if (fault_ && fault_->kind == protocol::Fault::Kind::lost_answer) return answer.cut();
    auto made = net_response_of(std::move(response));
    made.known = !conversation_.key().empty();
    made.fields += cors_fields_;
    answer.send(std::move(made), leases_ ? service_.giving_back(*std::move(leases_), action)
                                         : Callback<void(bool)>());
}

bool AmazonApi::is_for(const net::Request& request) {
    return amazon::is_amazon(amazon_request_of(request));
}

bool AmazonApi::takes(const net::Request& request) const {
    return is_for(request) ||
           (!options_.development_key.empty() && amazon::is_bare_call(amazon_request_of(request)));
}

std::optional<net::Response> AmazonApi::preflight(const net::Request& request) const {
    auto response = amazon::answer_preflight(amazon_request_of(request), options_);
    if (!response) return std::nullopt;
    return net_response_of(*std::move(response));
}

bool AmazonApi::may_be_rebound(const net::Request& request) const {
    const auto seen = amazon_request_of(request);
    return !request.secure && amazon::is_from_foreign_page(seen, options_) &&
           !amazon::names_own_host(seen, options_);
}

void AmazonApi::on_request(net::Request&& request, net::Responder&& answer) {
    std::make_shared<Visit>(*this, std::move(answer))->begin(std::move(request));
}

}  // namespace cmq::server
