#include "tests/simulation/small_tenant.h"

#include <utility>

#include "api/limits.h"

namespace cmq::simulation {
namespace {

constexpr auto small_namespace = "small", small_queue = "parcels";
constexpr std::uint64_t small_quota = 1'000;  // bytes

bool is_refused_with(const broker::Answer& answer, broker::Reason reason) {
    return !answer.outcome && answer.outcome.error().reason == reason;
}

}  // namespace

void SmallTenant::expect(bool good, const std::string& what) {
    if (good || problem_) return;
    problem_ = "quota of " + std::to_string(small_quota) + " bytes: " + what + ", with " +
               std::to_string(bytes_of(Presence::certain)) + " to " +
               std::to_string(bytes_of(Presence::possible)) + " bytes stored";
}

std::uint64_t SmallTenant::bytes_of(Presence at_least) const {
    std::uint64_t bytes = 0;
    for (const auto& [body, presence] : bodies_)
        if (presence >= at_least) bytes += body.size();
    return bytes;
}

void SmallTenant::call(Operation operation, engine::Request request,
                       const engine::Continuation& answered) {
    waiting_ = true;
    const auto done = [this, answered](const broker::Answer& answer) {
        waiting_ = false;
        answered(answer);
    };
    counter_.call(operation, std::move(request), done, [done] {
        done({tl::unexpected(broker::Refusal{broker::Reason::unknown_outcome, {}}), {}});
    });
}

void SmallTenant::act() {
    if (waiting_ || draining_since_) return;
    if (stage_ == Stage::no_namespace) return create_namespace();
    if (stage_ == Stage::no_queue) return create_queue();
    const auto chosen = chance_() % 10;
    if (stage_ == Stage::no_number || chosen < 2) return look();
    chosen < 7 ? send() : receive();
}

void SmallTenant::create_namespace() {
    const auto caller = "127.0.0.1:1 " + std::string(broker::owner_key_id);
    const broker::CreateNamespace create{small_namespace, {.stored_bytes = small_quota}};
    call(Operation::create_queue, engine::request_of({broker::Namespace{1}, create, caller}, {}),
         [this](const broker::Answer& answer) {
             if (answer.outcome || is_refused_with(answer, broker::Reason::namespace_exists))
                 stage_ = Stage::no_number;
         });
}

void SmallTenant::look() {
    broker::Query query{broker::Namespace{1}, broker::ListNamespaces{small_namespace}};
    query.key = broker::owner_key_id;
    call(Operation::describe_queue, engine::Look{query, {}}, [this](const broker::Answer& answer) {
        if (!answer.outcome) return;
        const auto& view = std::get<broker::NamespaceList>(*answer.outcome).namespaces.at(0);
        space_ = view.number;
        if (stage_ == Stage::no_number) stage_ = Stage::no_queue;
        const auto used = view.usage.stored_bytes;
        expect(used <= small_quota && used >= bytes_of(Presence::certain) &&
                   used <= bytes_of(Presence::possible),
               "the usage is " + std::to_string(used));
    });
}

void SmallTenant::create_queue() {
    broker::CreateQueue create{small_queue, {}};
    create.attributes.retention = broker::forever;  // however the clocks jump
    create.attributes.any_range = true;
    call(Operation::create_queue, engine::request_of({space_, create}, {}),
         [this](const broker::Answer& answer) {
             if (answer.outcome || is_refused_with(answer, broker::Reason::queue_exists))
                 stage_ = Stage::open;
         });
}

void SmallTenant::send() {
    const auto body = std::to_string(++sends_) + std::string(chance_() % 400, '.');
    const broker::Send command{small_queue, 0, {}, {body}};
    call(Operation::send, engine::request_of({space_, command}, {}),
         [this, body](const broker::Answer& answer) {
             const auto size = std::to_string(body.size());
             if (is_refused_with(answer, broker::Reason::queue_full)) {
                 ++refusals_;
                 expect(bytes_of(Presence::possible) + body.size() > small_quota,
                        size + " bytes were refused");
             } else if (answer.outcome) {
                 expect(bytes_of(Presence::certain) + body.size() <= small_quota,
                        size + " bytes were accepted");
                 bodies_[body] = Presence::certain;
             } else if (is_unknown(answer)) {
                 bodies_[body] = Presence::possible;
             }
         });
}

void SmallTenant::receive() {
    const broker::Receive command{small_queue, 1};
    call(Operation::receive, engine::request_of({space_, command}, std::chrono::seconds{0}),
         [this](const broker::Answer& answer) {
             if (!answer.outcome) return;
             const auto& delivery = std::get<broker::Received>(*answer.outcome).deliveries.at(0);
             const std::string body(answer.bodies.at(0).text);
             expect(bodies_.contains(body), "a message came that was refused or deleted");
             bodies_[body] = Presence::certain;
             remove(body, delivery.handle.value);
         });
}

void SmallTenant::remove(const std::string& body, std::uint64_t handle) {
    const broker::DeleteMessages command{small_queue, {handle}};
    call(Operation::remove, engine::request_of({space_, command}, {}),
         [this, body](const broker::Answer& answer) {
             if (is_unknown(answer)) bodies_[body] = Presence::possible;
             if (answer.outcome && std::get<broker::Deleted>(*answer.outcome).failed.empty())
                 bodies_.erase(body);
         });
}

/// It purges its queue once no unanswered send can still arrive.
bool SmallTenant::drain() {
    constexpr std::chrono::seconds late{30};
    if (!draining_since_) draining_since_ = counter_.now();
    if (stage_ != Stage::open) return !waiting_;
    if (waiting_ || counter_.now() - *draining_since_ < late) return false;
    call(Operation::purge, engine::request_of({space_, broker::ClearQueue{small_queue}}, {}),
         [this](const broker::Answer& answer) {
             if (answer.outcome) stage_ = Stage::drained;
         });
    return false;
}

}  // namespace cmq::simulation
