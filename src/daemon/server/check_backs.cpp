#include "server/check_backs.h"

#include <algorithm>

#include "api/limits.h"
#include "base/bytes.h"
#include "cluster/rpc/notices.h"
#include "protocol/tcp.h"

namespace cmq::server {

class CheckBacks::Watch final : public cluster::Errand {
public:
    Watch(CheckBacks& owner, Queue queue)
        : Errand(owner.clock_.steady()), owner_(owner), queue_(std::move(queue)) {
        constexpr auto most = static_cast<std::uint32_t>(broker::batch.most);
        const auto space = broker::space_of(queue_.first, broker::Kind::transaction);
        set_call({broker::Command{space, broker::Receive{queue_.second, most}},
                  std::chrono::seconds{broker::polling_wait.most}});
    }
    void answered(broker::Answer&& answer) override { owner_.on_due(queue_, answer); }

private:
    CheckBacks& owner_;
    const Queue queue_;
};

void CheckBacks::know(broker::Namespace space, std::string_view queue, const Producer& producer,
                      const broker::Sent& sent) {
    constexpr std::size_t senders_max = 10'000;
    const Queue name{space, std::string(queue)};
    {
        const std::lock_guard lock(mutex_);
        for (std::uint32_t each = 0; each < sent.count; ++each)
            senders_.insert_or_assign({sent.first.value + each}, producer.session);
        while (senders_.size() > senders_max) senders_.erase(senders_.begin());
        const auto [at, is_new] = watched_.try_emplace(name);
        auto& all = at->second.producers;
        const auto is_it = [&](const Producer& known) { return known.is(producer); };
        if (std::ranges::none_of(all, is_it)) all.push_back(producer);
        at->second.is_news = true;
        if (!is_new) return;
    }
    watch(name);
}

std::vector<CheckBacks::Producer>* CheckBacks::present(const Queue& queue) {
    const auto found = watched_.find(queue);
    if (found == watched_.end()) return nullptr;
    auto& all = found->second.producers;
    std::erase_if(all, [&](const Producer& producer) {
        const auto session = producer.session.lock();
        return !session || producer.is_gone() ||
               router_.objection_to(session->key, {broker::Verb::send, queue.second}).has_value();
    });
    return &all;
}

/// Waits for the next undecided messages, as long as there is a producer to ask.
void CheckBacks::watch(const Queue& queue) {
    {
        const std::lock_guard lock(mutex_);
        const auto* all = present(queue);
        if (!all || all->empty()) return void(watched_.erase(queue));
        watched_[queue].is_news = false;
    }
    router_.ask(std::make_shared<Watch>(*this, queue));
}

void CheckBacks::on_due(const Queue& queue, const broker::Answer& answer) {
    if (answer.outcome)
        for (const auto& due : std::get<broker::Received>(*answer.outcome).deliveries) {
            const Question question{queue, due.id, due.receives, due.handle.value};
            ask(question, producers_for(question));
        }
    // Not called directly: the engine that answers may be in the middle of its work.
    if (const auto pause = pause_after(queue, answer))
        later_(*pause, [this, queue] { watch(queue); });
}

std::optional<std::chrono::milliseconds> CheckBacks::pause_after(const Queue& queue,
                                                                 const broker::Answer& answer) {
    using namespace std::chrono_literals;
    const std::lock_guard lock(mutex_);
    auto& watched = watched_[queue];
    if (answer.outcome) return std::exchange(watched.is_congested, false) ? 100ms : 0ms;
    const auto reason = answer.outcome.error().reason;
    if (reason == broker::Reason::no_message) return 0ms;
    if (reason != broker::Reason::queue_missing || watched.is_news) return 1s;
    watched_.erase(queue);
    return std::nullopt;
}

std::deque<CheckBacks::Producer> CheckBacks::producers_for(const Question& question) {
    const std::lock_guard lock(mutex_);
    const auto* all = present(question.queue);
    if (!all || all->empty()) return {};
    std::deque<Producer> in_order(all->begin(), all->end());
    if (const auto sender = senders_.find(question.id); sender != senders_.end()) {
        const auto is_sender = [&](const Producer& known) {
            return known.is({known.line, sender->second});
        };
        std::ranges::rotate(in_order, std::ranges::find_if(in_order, is_sender));
    }
    const auto asked = static_cast<std::ptrdiff_t>((question.round - 1) % all->size());
    std::ranges::rotate(in_order, in_order.begin() + asked);
    return in_order;
}

/// If the question cannot be written to a producer, the next one is asked. That producer may only
/// be slow to read, so it is asked again another time.
void CheckBacks::ask(const Question& question, std::deque<Producer> producers) {
    if (producers.empty()) {
        if (question.lease) give_back(question);
        return;
    }
    const auto line = producers.front().line;
    producers.pop_front();
    line.tell(protocol::tcp::check_back(question.queue.second, question.id),
              [this, question, others = std::move(producers)](bool was_written) {
                  if (!was_written) return ask(question, others);
                  if (question.lease && links_) tell_others(question);
              });
}

void CheckBacks::tell_others(const Question& question) {
    const auto& [space, queue] = question.queue;
    std::string request(1, cluster::check_back_mark);
    Encoder(request)
        .varint(space.value)
        .text(queue)
        .varint(question.id.value)
        .varint(question.round);
    links_->tell_all(request);
}

bool CheckBacks::hear(std::string_view request) {
    if (!request.starts_with(cluster::check_back_mark)) return false;
    Decoder in(request.substr(1));
    const Question question{
        {broker::Namespace{in.varint()}, std::string(in.text())}, {in.varint()}, in.varint()};
    if (!in.done()) return false;
    ask(question, producers_for(question));
    return true;
}

/// A question that nobody got does not count.
void CheckBacks::give_back(const Question& question) {
    {
        const std::lock_guard lock(mutex_);
        const auto found = watched_.find(question.queue);
        if (found != watched_.end()) found->second.is_congested = true;
    }
    const auto& [space, queue] = question.queue;
    router_.give_back(
        {broker::space_of(space, broker::Kind::transaction), queue, {*question.lease}});
}

}  // namespace cmq::server
