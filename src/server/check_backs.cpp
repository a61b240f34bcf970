#include "server/check_backs.h"

#include <algorithm>

#include "broker/limits.h"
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
    void answered(const broker::Answer& answer) override { owner_.on_due(queue_, answer); }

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
        auto& [all, is_news] = at->second;
        const auto is_it = [&](const Producer& known) { return known.is(producer); };
        if (std::ranges::none_of(all, is_it)) all.push_back(producer);
        is_news = true;
        if (!is_new) return;
    }
    watch(name);
}

std::vector<CheckBacks::Producer>* CheckBacks::present(const Queue& queue) {
    const auto found = watched_.find(queue);
    if (found == watched_.end()) return nullptr;
    auto& all = found->second.producers;
    std::erase_if(all, std::mem_fn(&Producer::is_gone));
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
    using std::chrono::milliseconds;
    if (!goes_on(queue, answer)) return;
    const auto* received =
        answer.outcome ? std::get_if<broker::Received>(&*answer.outcome) : nullptr;
    if (received)
        for (const auto& due : received->deliveries) ask(queue, due, producers_for(queue, due));
    const bool is_empty =
        !answer.outcome && answer.outcome.error().reason == broker::Reason::no_message;
    milliseconds pause{1'000};  // until there is a leader again
    if (is_empty) pause = {};
    // Undecided messages become ready again at a fixed interval. Without a random pause, the same
    // node would receive the same ones each time, and only its producers would be asked.
    if (received) pause = milliseconds{random_number() % 100};
    // Not called directly: the engine that answers may be in the middle of its work.
    later_(pause, [this, queue] { watch(queue); });
}

bool CheckBacks::goes_on(const Queue& queue, const broker::Answer& answer) {
    if (answer.outcome || answer.outcome.error().reason != broker::Reason::queue_missing)
        return true;
    const std::lock_guard lock(mutex_);
    const auto found = watched_.find(queue);
    if (found == watched_.end() || found->second.is_news) return true;
    watched_.erase(found);
    return false;
}

std::deque<CheckBacks::Producer> CheckBacks::producers_for(const Queue& queue,
                                                           const broker::Delivery& due) {
    const std::lock_guard lock(mutex_);
    const auto* all = present(queue);
    if (!all || all->empty()) return {};
    std::deque<Producer> in_order(all->begin(), all->end());
    auto first = in_order.begin() + static_cast<std::ptrdiff_t>(due.receives % all->size());
    if (const auto sender = senders_.find(due.id); due.receives == 1 && sender != senders_.end()) {
        const auto own = std::ranges::find_if(in_order, [&](const Producer& known) {
            return known.is({known.line, sender->second});
        });
        if (own != in_order.end()) first = own;
    }
    std::ranges::rotate(in_order, first);
    return in_order;
}

/// If the question cannot be written to a producer, the next one is asked. That producer may only
/// be slow to read, so it is asked again another time.
void CheckBacks::ask(const Queue& queue, const broker::Delivery& due,
                     std::deque<Producer> producers) {
    if (producers.empty())
        return router_.give_back({broker::space_of(queue.first, broker::Kind::transaction),
                                  queue.second,
                                  {due.handle.value}});
    const auto line = producers.front().line;
    producers.pop_front();
    line.tell(protocol::tcp::check_back(queue.second, due.id),
              [this, queue, due, others = std::move(producers)](bool was_written) {
                  if (!was_written) ask(queue, due, others);
              });
}

}  // namespace cmq::server
