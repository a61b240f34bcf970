#include "tests/simulation/long_polls.h"

namespace cmq::simulation {
namespace {

using namespace std::chrono_literals;
using Reason = broker::Reason;

constexpr auto glance = 5ms;
/// Beyond its time, or the moment from which somebody leads.
constexpr auto late_most = 300ms;
/// After another one leads, a leader that gives no answer is given up (node/peers/neighbours.cpp).
constexpr auto silent_patience = 300ms;

bool is(const broker::Answer& answer, Reason reason) {
    return !answer.outcome && answer.outcome.error().reason == reason;
}

}  // namespace

struct LongPolls::Poll {
    std::size_t node;  // that its client asked
    Steady asked;
    std::chrono::seconds wait;
    cluster::Routing route{cluster::Routing::Twice::harmless, asked + wait + 30s};
    std::size_t there = 0;                // that it was relayed to; 0: it waits at `node`
    std::uint64_t step = 0;               // what belongs to an earlier one comes too late
    std::optional<Steady> passed_over{};  // `there` leads no more, and says nothing
    Steady::duration excused{0};          // for such silence
    std::array<bool, changes> outlives{};
    bool over = false;
};

LongPolls::LongPolls(Cluster& cluster, std::string queue, std::uint64_t seed)
    : cluster_(cluster), queue_(std::move(queue)), chance_(seed) {}

void LongPolls::wrong(const Poll& poll, const std::string& what) {
    const auto waited =
        std::chrono::duration_cast<std::chrono::milliseconds>(cluster_.now() - poll.asked);
    if (!problem_)
        problem_ = "a receive of " + std::to_string(poll.wait.count()) + " s at node " +
                   std::to_string(poll.node) + ' ' + what + " after " +
                   std::to_string(waited.count()) + " ms";
}

void LongPolls::ask(std::size_t node, std::chrono::seconds wait) {
    const auto poll = std::make_shared<Poll>(Poll{node, cluster_.now(), wait});
    polls_.push_back(poll);
    ask_here(poll, {});
}

void LongPolls::send() {
    const auto body = std::to_string(++sent_);
    if (auto* leader = cluster_.leading())
        leader->put(broker::Send{queue_, 0, {}, {body}}, [](const broker::Answer&) {});
}

engine::Request LongPolls::request(const Poll& poll, bool relayed) const {
    engine::Poll request{broker::Namespace{1}, queue_, poll.wait, poll.asked};
    request.relayed = relayed;
    return request;
}

void LongPolls::go_on(const Shared& poll, const cluster::Routing::Next& next) {
    if (const auto* here = std::get_if<cluster::Routing::Here>(&next))
        return ask_here(poll, here->tried);
    if (const auto* there = std::get_if<cluster::Routing::There>(&next))
        return ask_there(poll, there->leader);
    end(poll, {tl::unexpected(broker::Refusal{std::get<Reason>(next), {}}), {}});
}

void LongPolls::ask_here(const Shared& poll, raft::NodeId tried) {
    poll->there = 0;
    const auto step = ++poll->step;
    cluster_.ask(
        poll->node, request(*poll, false),
        [this, poll, step](const broker::Answer& answer) {
            if (poll->over || step != poll->step) return;
            const auto now = cluster_.now();
            if (is(answer, Reason::not_leader))
                return go_on(poll, poll->route.refused_here(answer.outcome.error().leader, now));
            if (is(answer, Reason::unknown_outcome))
                return go_on(poll, poll->route.failed(Code::unknown_outcome, now));
            end(poll, answer);
        },
        tried);
}

void LongPolls::ask_there(const Shared& poll, raft::NodeId leader) {
    const auto there = cluster_.node_number(leader);
    poll->there = there;
    poll->passed_over.reset();
    const auto step = ++poll->step;
    cluster_.carry(poll->node, there, [this, poll, step, there] {
        cluster_.ask(there, request(*poll, true), [=, this](const broker::Answer& answer) {
            cluster_.carry(there, poll->node, [=, this] {
                if (!poll->over && step == poll->step) answered_there(poll, answer);
            });
        });
    });
}

void LongPolls::answered_there(const Shared& poll, const broker::Answer& answer) {
    const auto now = cluster_.now();
    if (is(answer, Reason::not_leader) || is(answer, Reason::stopping))
        return go_on(poll, poll->route.refused_there(now));
    if (is(answer, Reason::unknown_outcome))
        return go_on(poll, poll->route.failed(Code::unknown_outcome, now));
    end(poll, answer);
}

void LongPolls::end(const Shared& poll, const broker::Answer& answer) {
    poll->over = true;
    const auto deadline = poll->asked + poll->wait;
    const auto now = cluster_.now();
    if (answer.outcome) {
        ++counts_.received;
    } else if (!is(answer, Reason::no_message)) {
        wrong(*poll, "ended with error " +
                         std::to_string(static_cast<int>(answer.outcome.error().reason)));
    } else if (now < deadline) {
        wrong(*poll, "ended too early");
    } else if (now > std::max(deadline, led_since_) + late_most + poll->excused) {
        wrong(*poll, "ended too late");
    } else {
        ++counts_.empty;
    }
    for (std::size_t change = 0; change < changes; ++change)
        counts_.outlived[change] += poll->outlives[change] ? 1 : 0;
}

/// What the links of a node notice: that the other end is gone, or silent while another one leads.
void LongPolls::watch(const Shared& poll) {
    if (poll->there == 0) return;
    const auto now = cluster_.now();
    if (!cluster_.is_up(poll->there))
        return go_on(poll, poll->route.failed(Code::unknown_outcome, now));
    const auto leader = cluster_.machine(poll->node).figures().leader;
    if (leader == raft::NodeId{} || cluster_.node_number(leader) == poll->there) return;
    if (!poll->passed_over) poll->passed_over = now;
    if (now - *poll->passed_over < silent_patience) return;
    poll->excused = silent_patience;
    go_on(poll, poll->route.failed(Code::timed_out, now));
}

void LongPolls::watch_links() {
    const auto* leads = cluster_.leading();
    bool all_know = leads != nullptr;
    for (std::size_t node = 1; node <= cluster_.count() && all_know; ++node)
        all_know =
            node == gone_ || cluster_.machine(node).figures().leader == leads->figures().leader;
    if (!all_know) led_since_ = Steady::max();
    if (all_know) led_since_ = std::min(led_since_, cluster_.now());
    polls_.remove_if([](const Shared& poll) { return poll->over; });
    for (const auto& poll : std::list(polls_)) watch(poll);
}

void LongPolls::live(std::chrono::milliseconds time) {
    for (const auto end = cluster_.now() + time; cluster_.now() < end && !problem_;) {
        cluster_.live(glance);
        watch_links();
    }
}

void LongPolls::change_leader(Change how) {
    const auto leader = cluster_.leader_number();
    if (leader == 0) return;
    if (how != Change::hand_over) gone_ = leader;
    for (const auto& poll : polls_) {
        poll->outlives[static_cast<std::size_t>(how)] = true;
        poll->over = poll->over || poll->node == gone_;
    }
    switch (how) {
        case Change::hand_over:
            return cluster_.hand_over(leader);
        case Change::kill:
            return cluster_.kill(leader);
        case Change::power_cut:
            return cluster_.cut_power(leader);
        case Change::cut_off:
            return cluster_.cut_off(leader);
    }
}

void LongPolls::settle() {
    cluster_.mend_links();
    if (gone_ != 0 && !cluster_.is_up(gone_)) cluster_.start(gone_);
    live(2s);
    gone_ = 0;
    const auto patience = cluster_.now() + 40s;
    while (!polls_.empty() && !problem_ && cluster_.now() < patience) live(100ms);
    if (!polls_.empty()) wrong(*polls_.front(), "has not ended");
}

}  // namespace cmq::simulation
