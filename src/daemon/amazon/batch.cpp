#include "amazon/batch.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "amazon/content.h"
#include "api/attributes.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t entries_max = 10, entry_id_bytes_max = 80;

/// Returns whether the message of a FIFO queue or topic has no deduplication id of its own.
bool is_deduplicated_by_content(const broker::Action& command) {
    if (const auto* send = std::get_if<broker::Send>(&command))
        return send->dedup_by == broker::DedupBy::content;
    const auto* publish = std::get_if<broker::Publish>(&command);
    return publish && publish->dedup_by == broker::DedupBy::content;
}

/// Adds the message or the handle of `next` to `merged`, if one command can do the work of both.
bool merge_into(broker::Action& merged, const broker::Action& next) {
    if (auto* deletion = std::get_if<broker::DeleteMessages>(&merged)) {
        if (!deletion->may_be_late) return false;  // Each entry needs its own outcome.
        deletion->handles.push_back(std::get<broker::DeleteMessages>(next).handles.front());
        return true;
    }
    auto* send = std::get_if<broker::Send>(&merged);
    if (!send || !send->dedup_id.empty()) return false;
    const auto& other = std::get<broker::Send>(next);
    if (send->delay != other.delay || send->skips_delay != other.skips_delay ||
        send->properties != other.properties)
        return false;
    send->bodies.push_back(other.bodies.front());
    send->counted_bytes = std::max(send->counted_bytes, other.counted_bytes);
    return true;
}

/// Returns whether an entry that was submitted with others might succeed by itself. The router
/// does not count these refusals against a rate (comes_again).
bool may_succeed_alone(const broker::Outcome& outcome) {
    using enum broker::Reason;
    if (outcome) return false;
    const auto reason = outcome.error().reason;
    return reason == body_too_large || reason == queue_full || reason == too_many_held ||
           outcome.error().field == broker::follows_field;
}

/// Returns the outcome for the entry at `place` of a merged command.
broker::Outcome share_of(broker::Outcome outcome, std::uint32_t place) {
    if (auto* sent = outcome ? std::get_if<broker::Sent>(&*outcome) : nullptr)
        sent->first.value += place;
    return outcome;
}

/// The entries of a batch, until each has its outcome.
class Batch : public std::enable_shared_from_this<Batch> {
public:
    Batch(const Talk& talk, std::size_t size) : talk_(talk) { entries_.reserve(size); }

    bool has(std::string_view id) const { return std::ranges::count(entries_, id, &Entry::id) > 0; }

    void add(std::string_view id, Checked<Work> work) {
        if (work) return entries_.push_back({id, *std::move(work)});
        entries_.push_back({id, {}, tl::unexpected(std::move(work.error()))});
    }

    /// Fails the entries that `cmq chaos` asks for, which then reach no command. They are the last
    /// ones, so that no entry of a FIFO group gets ahead of one that the client must send again.
    void inject_faults() {
        for (auto entry = entries_.rbegin(); entry != entries_.rend(); ++entry) {
            if (entry->outcome) continue;
            const auto error = talk_.entry_fault(talk_.space, entry->work.command);
            if (!error) return;
            entry->outcome.emplace(tl::unexpected(failure_of(*error)));
            entry->is_injected = true;
        }
    }

    /// An entry that needs a deduplication id and has none fails the whole batch, so the others
    /// must not be stored before that is known. If none has an id, the broker refuses them all.
    Next begin() {
        const broker::Action* without_id = nullptr;
        bool has_id = false;
        for (const auto& entry : entries_) {
            if (entry.outcome) continue;
            if (is_deduplicated_by_content(entry.work.command)) {
                without_id = &entry.work.command;
            } else {
                has_id = true;
            }
        }
        const auto has_order = [](const Entry& entry) { return !entry.work.order.empty(); };
        may_follow_ =
            talk_.dialect != Dialect::sns_query && std::ranges::any_of(entries_, has_order);
        if (!without_id || !has_id) return next_round();
        CMQ_TRY(talk_.permits(*without_id));
        const auto* send = std::get_if<broker::Send>(without_id);
        const auto name = send ? send->queue : std::get<broker::Publish>(*without_id).topic;
        const auto space = send ? talk_.space : space_of(talk_.space, broker::Kind::topic);
        return ask<broker::QueueView>(
            broker::Query{space, broker::GetQueue{name}},
            refuse({send ? broker::Reason::queue_missing : broker::Reason::topic_missing, {}})
                .value(),
            [self = shared_from_this()](const broker::QueueView& view) -> Next {
                if (view.attributes.dedup_by_content) return self->next_round();
                return self->lacks_dedup_id();
            });
    }

private:
    struct Entry {
        std::string_view id;
        Work work{};
        std::optional<Checked<Texts>> outcome{};
        bool is_injected = false;  // Its failure is a fault, which never fails the whole request.
    };
    struct Asked {
        Entry* entry = nullptr;
        std::size_t call = 0;
        std::uint32_t place = 0;   // among the entries of that call
        bool is_combined = false;  // It shares that call, or follows other entries.
    };

    /// Commands that are under way together could pass each other when the leader changes. So an
    /// entry that cannot name those before it in its order waits for a later round.
    Next next_round() {
        const bool combines = std::exchange(is_first_round_, false);
        Step step;
        std::vector<Asked> asked;
        const auto last_command = [&]() -> auto& {
            return std::get<broker::Command>(step.calls.back()).action;
        };
        for (auto& entry : entries_) {
            if (entry.outcome) continue;
            if (combines && !asked.empty() && merge_into(last_command(), entry.work.command)) {
                asked.back().is_combined = true;
                asked.push_back({&entry, asked.back().call, asked.back().place + 1, true});
                continue;
            }
            const auto precedes = [order = entry.work.order](const Asked& other) {
                return !order.empty() && other.entry->work.order == order;
            };
            const bool follows = std::ranges::any_of(asked, precedes);
            if (follows && !(combines && may_follow_)) continue;
            step.calls.emplace_back(broker::Command{talk_.space, entry.work.command});
            for (const auto& other : asked)
                if (precedes(other))
                    std::get<broker::Send>(last_command())
                        .follows.push_back(
                            std::get<broker::Send>(other.entry->work.command).dedup_id);
            asked.push_back({&entry, step.calls.size() - 1, 0, follows});
        }
        if (asked.empty()) return summary();
        step.then = [self = shared_from_this(), all = std::move(asked)](const Answers& answers) {
            for (const auto& [entry, call, place, is_combined] : all)
                if (!is_combined || !may_succeed_alone(answers[call].outcome))
                    self->settle(*entry, share_of(answers[call].outcome, place));
            return self->next_round();
        };
        return step;
    }

    tl::unexpected<Failure> lacks_dedup_id() const {
        return refuse_without_dedup_id(talk_.dialect == Dialect::sns_query ? "topic" : "queue");
    }

    /// If the client is to send an entry again, those behind it in its order must not get ahead.
    void settle(Entry& entry, const broker::Outcome& outcome) {
        const auto& result = entry.outcome.emplace(entry.work.result(outcome));
        if (result || entry.work.order.empty()) return;
        if (!result.error().may_pass() && !result.error().is(errors::over_limit)) return;
        for (auto& other : entries_)
            if (&other > &entry && !other.outcome && other.work.order == entry.work.order)
                other.outcome = result;
    }

    /// If nothing was done for a reason that is no entry's own, the whole request fails.
    Next summary() const {
        std::vector<const Entry*> done;
        auto failed = Json::array();
        const Failure* of_all = nullptr;
        for (const auto& entry : entries_) {
            if (*entry.outcome) {
                done.push_back(&entry);
                continue;
            }
            const auto& failure = entry.outcome->error();
            const bool concerns_all = failure.may_pass() || failure.is(errors::no_queue) ||
                                      failure.is(errors::no_topic) ||
                                      failure.is(errors::no_dedup_id) ||
                                      failure.is(errors::forbidden);
            if (concerns_all && !entry.is_injected) of_all = &failure;
            failed.push_back({{"Id", entry.id},
                              {"SenderFault", !failure.may_pass()},
                              {"Code", code_of(*failure.kind, talk_.dialect)},
                              {"Message", failure.message}});
        }
        if (done.empty() && of_all) return tl::unexpected(*of_all);
        return finish_writing([self = shared_from_this(), done, failed](Output& out) {
            out.member("Failed", failed);
            out.list("Successful", done.size(), [&](std::size_t at) {
                out.text("Id", done[at]->id);
                for (const auto& [name, value] : **done[at]->outcome) out.text(name, value);
            });
        });
    }

    const Talk& talk_;
    std::vector<Entry> entries_;
    bool is_first_round_ = true;
    bool may_follow_ = false;  // Its commands are sends, which have Send::follows.
};

}  // namespace

Step finish_with(const Talk& talk, Work&& work) {
    Step step;
    step.calls.emplace_back(broker::Command{talk.space, std::move(work.command)});
    step.then = [result = std::move(work.result),
                 texts = Texts()](const Answers& answers) mutable -> Next {
        texts = CMQ_TRY(result(answers[0].outcome));
        if (texts.empty()) return finish();
        return finish_writing([&texts](Output& out) {
            for (const auto& [name, value] : texts) out.text(name, value);
        });
    };
    return step;
}

Next finish_batch(Talk& talk, std::string_view list, std::size_t bytes_max,
                  const std::function<Checked<Work>(Input)>& work_of) {
    const auto entries = CMQ_TRY(talk.input().objects(list));
    if (entries.empty()) return refuse(errors::empty_batch, "The batch has no entries.");
    if (entries.size() > entries_max)
        return refuse(errors::large_batch, "A batch may have 10 entries, and this has " +
                                               std::to_string(entries.size()) + '.');
    const auto batch = std::make_shared<Batch>(talk, entries.size());
    std::size_t bytes = 0;
    for (const auto& entry : entries) {
        const auto id = CMQ_TRY(entry.text("Id")).value_or("");
        if (id.size() > entry_id_bytes_max || !has_only(id, "-_"))
            return refuse(
                errors::entry_id,
                "The Id of an entry has 1 to 80 letters, digits, hyphens or underscores.");
        if (batch->has(id))
            return refuse(errors::same_ids, "The Id " + quoted_text(id) + " is repeated.");
        auto work = work_of(entry);
        // SNS checks all entries first. SQS does so only for the group, and with another code.
        if (!work && talk.dialect == Dialect::sns_query) return tl::unexpected(work.error());
        if (!work && work.error().is(errors::no_group))
            return refuse(errors::invalid, work.error().message);
        if (!work) talk.own_refusal = work.error();
        if (work) bytes += work->bytes;
        batch->add(id, std::move(work));
    }
    if (bytes > bytes_max)
        return refuse(errors::long_batch, "Batch requests cannot be longer than " +
                                              std::to_string(bytes_max) + " bytes. You have sent " +
                                              std::to_string(bytes) + " bytes.");
    if (talk.entry_fault) batch->inject_faults();
    return batch->begin();
}

}  // namespace cmq::amazon
