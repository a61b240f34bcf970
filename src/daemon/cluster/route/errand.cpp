#include "cluster/route/errand.h"

#include <mutex>
#include <utility>

namespace cmq::cluster {
namespace {

/// One for all errands: it is held for a few instructions, and would double the size of UnderWay.
std::mutex under_way_mutex;

}  // namespace

void UnderWay::cancel_with(Step step, std::function<void()> cancel) {
    {
        const std::lock_guard lock(under_way_mutex);
        if (step < spoken_) return;  // this attempt has ended, and a later one is under way
        spoken_ = step;
        if (!is_cancelled_) return cancel_.swap(cancel);
    }
    cancel();
}

void UnderWay::cancel() {
    std::function<void()> cancel;
    {
        const std::lock_guard lock(under_way_mutex);
        is_cancelled_ = true;
        cancel_.swap(cancel);
    }
    if (cancel) cancel();
}

void Errand::set_call(Call&& call) {
    if (receive_in(call)) return borrow_call(call);
    auto owned = std::make_unique<const Call>(std::move(call));
    const auto* kept = owned.get();
    call_ = Whole{kept, std::move(owned)};
}

void Errand::borrow_call(Call& call) {
    if (const auto* receive = receive_in(call)) {
        call_ =
            Receive{.space = std::get<broker::Command>(call.what).space,
                    .queue = std::string(receive->queue),
                    .count = receive->count,
                    .visibility_timeout = static_cast<std::int32_t>(receive->visibility_timeout),
                    .wait = call.wait,
                    .sqs_rules = receive->sqs_rules,
                    .worker = receive->worker.id,
                    .attempt = receive->attempt,
                    .remote = std::string(call.remote),
                    .client = std::move(call.client),
                    .label = std::move(call.label)};
    } else {
        call_ = Whole{&call, nullptr};
    }
}

Errand::CallView::CallView(const Errand& errand) {
    const auto* kept = std::get_if<Receive>(&errand.call_);
    if (!kept) {
        call_ = std::get<Whole>(errand.call_).call;
        return;
    }
    const broker::Receive receive{kept->queue,     kept->count,   kept->visibility_timeout,
                                  kept->sqs_rules, kept->attempt, 0,
                                  {kept->worker}};
    const auto id = kept->client ? std::string_view(kept->client->id) : std::string_view();
    call_ = &rebuilt_.emplace(broker::Command{kept->space, receive}, kept->wait,
                              std::string_view(kept->remote), id, kept->client, ShardId{},
                              std::nullopt, kept->label);
}

std::optional<engine::Receiver> Errand::receiver() const {
    const auto* kept = std::get_if<Receive>(&call_);
    if (!kept || !kept->client) return std::nullopt;
    return engine::Receiver{kept->remote, kept->client->id, kept->label.get()};
}

const auth::Known* Errand::client() const {
    if (const auto* kept = std::get_if<Receive>(&call_)) return kept->client.get();
    return std::get<Whole>(call_).call->client.get();
}

std::optional<engine::GiveBack> Errand::leases_in(const broker::Answer& answer) const {
    const auto* received =
        answer.outcome ? std::get_if<broker::Received>(&*answer.outcome) : nullptr;
    const auto* receive = std::get_if<Receive>(&call_);
    if (!received || !receive) return std::nullopt;
    if (receive->attempt != 0) return std::nullopt;  // a repetition may have got the same ones
    engine::GiveBack given{receive->space, receive->queue, {}};
    given.handles.reserve(received->deliveries.size());
    for (const auto& delivery : received->deliveries)
        given.handles.push_back(delivery.handle.value);
    return given;
}

}  // namespace cmq::cluster
