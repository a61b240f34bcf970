#include "client/send_pipeline.h"

#include <utility>

#include "api/limits.h"
#include "client/answer.h"
#include "wire/form.h"

namespace cmq::client {
namespace {

/// A request is full with so many messages, so that several are under way in a copy's window, too.
constexpr std::size_t full_messages = 64, full_bytes = 256 << 10;
/// Once so many requests are under way, later ones are as long as allowed, which saves commits.
constexpr std::size_t several_requests = 4;
constexpr auto long_messages = static_cast<std::size_t>(broker::long_batch.most);
constexpr std::size_t entry_bytes_max = 64 << 10;  // Escapes may triple it.
static_assert(full_bytes + 4 * entry_bytes_max <= broker::batch_bytes_max);

}  // namespace

void SendPipeline::ask(const Call& call) {
    send_gathered();
    pipeline_->ask(call);
    entries_.push_back(0);
}

void SendPipeline::gather(const Call& call, std::size_t messages) {
    std::size_t bytes = 0;
    for (const auto& parameter : call.parameters) bytes += parameter.second.size();
    if (messages >= full_messages || bytes > entry_bytes_max) return ask(call);
    // A request of SNS can also carry bare publishes, but no other request can carry envelopes.
    const bool has_envelope = call.action.starts_with("Sns");
    if (has_envelope && batch_.action != call.action) send_gathered();
    if (gathered() == 0)
        batch_.action =
            (has_envelope || call.action.starts_with("Batch") ? "" : "Batch") + call.action;
    auto form = protocol::to_form(call.parameters);
    if (!has_envelope && batch_.action.starts_with("Sns")) form += "&envelope=false";
    bytes_ += form.size();
    messages_ += messages;
    batch_.parameters.emplace_back("entry." + std::to_string(gathered()), std::move(form));
    const auto full = entries_.size() < several_requests ? full_messages : long_messages;
    if (messages_ >= full || bytes_ >= full_bytes) send_gathered();
}

void SendPipeline::send_gathered() {
    if (gathered() == 0) return;
    entries_.push_back(gathered());
    pipeline_->ask(std::exchange(batch_, {}));
    messages_ = bytes_ = 0;
}

Result<Stored> SendPipeline::next(const std::function<bool()>& gives_up) {
    if (outcomes_.empty()) {
        if (entries_.empty()) send_gathered();
        const auto count = entries_.front();
        entries_.pop_front();
        auto answer = pipeline_->next(gives_up);
        if (count == 0) return decode_stored(CMQ_TRY(std::move(answer)));
        auto each = answer ? decode_entries(*answer, count) : tl::unexpected(answer.error());
        for (std::size_t at = 0; at < count; ++at)
            outcomes_.push_back(each ? std::move((*each)[at]) : tl::unexpected(each.error()));
    }
    auto outcome = std::move(outcomes_.front());
    outcomes_.pop_front();
    return outcome;
}

}  // namespace cmq::client
