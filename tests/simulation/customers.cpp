#include "tests/simulation/customers.h"

#include <algorithm>

#include "base/hash.h"

namespace cmq::simulation {
namespace {

constexpr std::chrono::seconds patience{15};

}  // namespace

Customers::Customers(std::uint64_t seed, const VirtualClock& clock, Coverage& coverage, Ask ask,
                     bool has_shards)
    : chance_(seed), clock_(clock), began_(clock.ticks), coverage_(coverage), ask_(std::move(ask)) {
    const bool has_sqs = seed % 3 == 0;
    const Shop::Kind kinds[] = {{.queue = "orders"},
                                {.queue = "reminders", .delays = true},
                                {.queue = "ledger", .rewinds = true},
                                {.queue = "scrap", .purges = true},
                                {.queue = "news", .is_fed = true}};
    for (auto kind : kinds) {
        seed += 7;
        // Each kind has priorities and fairness in every other run.
        kind.is_ranked = seed % 2 == 0;
        kind.has_sqs = has_sqs;
        // A message whose lease lapses is then deleted more than a period after it was sent.
        if (seed % 4 < 2) kind.rewind_period = std::chrono::seconds{30};
        shops_.emplace_back(std::move(kind), seed, *this);
    }
    for (const auto name : {"spring", "summer", "autumn"}) clerks_.emplace_back(name, *this);
    lines_.emplace_back(Line::Kind{"repairs", {}, has_sqs}, seed += 7, *this);
    lines_.emplace_back(Line::Kind{"claims", "disputes", has_sqs}, seed += 7, *this);
    timetables_.emplace_back("rounds", seed += 7, *this);
    webhook_.emplace(seed + 3, *this);
    if (has_shards) return;  // Only the real router merges the usage of quotas.
    metered_.emplace(seed + 11, *this);
    jobs_.emplace(seed + 13, *this, seed % 4 >= 2);
    batch_.emplace(seed + 17, *this);
    small_tenant_.emplace(seed + 5, *this);
}

Moment Customers::now() const { return std::chrono::duration_cast<Moment>(clock_.ticks - began_); }

void Customers::call(Operation operation, engine::Request request, engine::Continuation answered,
                     std::function<void()> lost) {
    const auto call = std::make_shared<Call>(Call{clock_.ticks + patience, false, std::move(lost)});
    calls_.push_back(call);
    ask_(std::move(request),
         [this, operation, call, answered = std::move(answered)](const broker::Answer& answer) {
             if (call->over) return;
             call->over = true;
             const std::uint64_t what[] = {
                 static_cast<std::uint64_t>(operation),
                 answer.outcome ? answer.outcome->index() + 1000
                                : static_cast<std::uint64_t>(answer.outcome.error().reason),
                 static_cast<std::uint64_t>(now().count())};
             hash_ = xxh3({reinterpret_cast<const char*>(what), sizeof what}, hash_);
             ++counts_.answered;
             if (answer.outcome || answer.outcome.error().reason == broker::Reason::no_message)
                 coverage_.answered(operation, clock_.ticks);
             answered(answer);
         });
}

void Customers::end(Call& call) {
    if (std::exchange(call.over, true)) return;
    ++counts_.lost;
    call.lost();
}

void Customers::give_up() {
    while (!calls_.empty() && (calls_.front()->over || calls_.front()->until <= clock_.ticks)) {
        const auto call = calls_.front();
        calls_.pop_front();
        end(*call);
    }
}

void Customers::forget() {
    for (const auto& call : std::exchange(calls_, {})) end(*call);
}

bool Customers::is_open() const {
    return std::ranges::all_of(shops_, [](const Shop& shop) { return shop.is_open(); });
}

void Customers::act() {
    if (draw(8) == 0) return clerks_[draw(clerks_.size())].act();
    if (draw(5) == 0) return lines_[draw(lines_.size())].act();
    if (draw(16) == 0) return timetables_.front().act();
    if (metered_ && draw(24) == 0) return metered_->act();
    if (jobs_ && draw(24) == 0) return jobs_->act();
    if (batch_ && draw(48) == 0) return batch_->act();
    if (webhook_ && draw(16) == 0) return webhook_->act();
    if (small_tenant_ && draw(16) == 0) return small_tenant_->act();
    auto& shop = shops_[draw(shops_.size())];
    shop.is_open() ? act_in(shop) : shop.open();
}

void Customers::act_in(Shop& shop) {
    const auto& kind = shop.kind();
    const auto chosen = draw(100);
    if (kind.delays && chosen < 24) return shop.send(Operation::send_delayed);
    if (kind.rewinds && chosen < 6 && trusts_clocks()) return shop.rewind();
    if (kind.purges && chosen < 6 && !spares_) return shop.purge();
    if (chosen < 26) return shop.send(Operation::send);
    if (chosen < 32) return shop.send(Operation::send_batch);
    if (chosen < 42) return shop.send(Operation::send_once);
    if (chosen < 66) return shop.receive();
    if (chosen < 92) return shop.remove();
    if (chosen < 96) return shop.extend();
    shop.release();
}

bool Customers::trusts_clocks() const {
    constexpr std::chrono::seconds near{3};
    return clock_.ticks < wrong_from_ - near || clock_.ticks > wrong_to_ + near;
}

bool Customers::drain() {
    bool all = true;
    for (auto& shop : shops_) all &= !shop.is_open() || shop.drain();
    for (auto& line : lines_) all &= line.drain();
    for (auto& timetable : timetables_) all &= timetable.drain();
    if (metered_) all &= metered_->drain();
    if (jobs_) all &= jobs_->drain();
    if (batch_) all &= batch_->drain();
    if (webhook_) all &= webhook_->drain();
    if (small_tenant_) all &= small_tenant_->drain();
    return all;
}

std::optional<std::string> Customers::verdict(bool drained) const {
    for (const auto& shop : shops_)
        if (auto wrong = shop.verdict(drained)) return wrong;
    for (const auto& line : lines_)
        if (auto wrong = line.verdict(drained)) return wrong;
    for (const auto& timetable : timetables_)
        if (auto wrong = timetable.verdict(drained)) return wrong;
    if (metered_ && metered_->problem()) return metered_->problem();
    if (jobs_ && jobs_->problem()) return jobs_->problem();
    if (batch_ && batch_->problem()) return batch_->problem();
    if (webhook_)
        if (auto wrong = webhook_->verdict(drained)) return wrong;
    if (small_tenant_ && small_tenant_->problem()) return small_tenant_->problem();
    for (const auto& clerk : clerks_)
        if (clerk.problem()) return clerk.problem();
    return {};
}

std::vector<broker::MessageId> Customers::ended() const {
    std::vector<broker::MessageId> ids;
    for (const auto& line : lines_) {
        const auto more = line.ended();
        ids.insert(ids.end(), more.begin(), more.end());
    }
    return ids;
}

Customers::Counts Customers::counts() const {
    auto counts = counts_;
    if (small_tenant_) counts.over_quota = small_tenant_->refusals();
    if (batch_) counts.batches = batch_->completed();
    for (const auto& shop : shops_) {
        const auto seen = shop.counts();
        counts.sent += seen.acknowledged;
        counts.received += seen.received;
        counts.deleted += seen.deleted;
        counts.sent_after_purges += shop.sent_after_purges();
    }
    return counts;
}

}  // namespace cmq::simulation
