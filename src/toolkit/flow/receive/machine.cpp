#include "flow/receive/machine.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd::receiving {

Machine::Machine(Rules rules, std::optional<client::QueueDetails> queue, Now now)
    : rules_(std::move(rules)),
      queue_(std::move(queue)),
      now_(now),
      slots_(rules_.slots),
      next_attributes_(queue_ ? now.steady + std::chrono::seconds{10} : Steady{}),
      lost_before_(queue_ ? expired_or_purged(*queue_) : 0) {
    CMQ_CHECK(rules_.slots == 1 || rules_.use == Rules::Use::run);
}

Actions Machine::step(std::vector<Event> events, Now now) {
    now_ = now;
    for (auto& event : events) {
        if (auto* answer = std::get_if<Answered>(&event)) {
            answered(std::move(*answer));
        } else if (const auto* confirmed = std::get_if<Confirmed>(&event)) {
            confirm(confirmed->keys);
        } else if (const auto* reader = std::get_if<ReaderIs>(&event)) {
            if (reader_ != ReaderIs::gone) reader_ = *reader;
        } else if (std::holds_alternative<Signalled>(event)) {
            is_signalled_ = true;
            stop();
        }
    }
    advance();
    return std::exchange(actions_, {});
}

void Machine::answered(Answered&& event) {
    if (event.lane == Lane::slot) --slots_.at(event.slot).tasks;
    std::visit(
        [&]<class Answer>(Answer& answer) {
            if constexpr (std::is_same_v<Answer, Received>) {
                on(event.slot, event.lane, std::move(answer));
            } else if constexpr (std::is_same_v<Answer, Finished>) {
                confirm(answer.confirmed);
                reject(answer.rejected);
                if (answer.is_late) reader_ = ReaderIs::late;
            } else if constexpr (requires { on(event.slot, std::move(answer)); }) {
                on(event.slot, std::move(answer));
            } else if constexpr (!std::is_same_v<Answer, std::monostate>) {
                on(std::move(answer));
            }
        },
        event.answer);
}

/// Gives out all tasks that the state calls for.
void Machine::advance() {
    renew_leases();
    for (std::uint32_t slot = 0; slot < slots_.size(); ++slot) {
        hand_over(slot);
        ask(slot);
    }
    const auto is_done = [this](const Slot& slot) {
        return load(slot) + slot.tasks == 0 && (wanted_ == 0 || slot.rests);
    };
    if (stage_ == Stage::running && std::ranges::all_of(slots_, is_done)) {
        if (wanted_ > 0 && (lost_ > 0 || rules_.end.are_ready))
            give(Lane::slot, 0, Look{Look::For::shortfall});
        stop();
    }
    if (stage_ != Stage::running) wind_up();
    wake_at(next_turn_);
}

/// Asks for no more messages. The first error becomes the exit status.
void Machine::stop(Status why) {
    if (error_) error_ = std::move(why);
    stage_ = std::max(stage_, Stage::stopping);
}

/// Lets the tasks under way end, then finishes the slots, and at last releases what is still held.
void Machine::wind_up() {
    constexpr Duration between_cancels{50};  // A receive may only be starting.
    for (std::uint32_t slot = 0; slot < slots_.size(); ++slot)
        release_waiting(slot, [](const Held&) { return true; });
    const bool is_asking = std::ranges::any_of(slots_, &Slot::asked);
    if (is_asking && (!error_ || is_signalled_)) {
        actions_.cancels_receives = true;
        wake_at(now_.steady + between_cancels);
    }
    if (is_asking || std::ranges::any_of(slots_, &Slot::tasks)) return;
    if (stage_ == Stage::stopping) {
        stage_ = Stage::finishing;
        for (std::uint32_t slot = 0; slot < slots_.size(); ++slot) give(Lane::slot, slot, Finish{});
        return;
    }
    if (std::exchange(stage_, Stage::releasing) == Stage::finishing) {
        std::vector<Key> unread;
        for (const auto& [key, held] : held_)
            if (held.phase == Phase::passed) unread.push_back(key);
        if (rules_.keeps)
            for (const auto key : std::exchange(unread, {})) remove(key);
        unread_ = unread.size();
        release_unseen(unread);
        const bool are_several = deferred_.size() > 1;
        for (auto& task : std::exchange(deferred_, {})) {
            const bool has_report = task.failure && task.failure->report;
            release(are_several && !has_report ? Lane::settles : Lane::slot, std::move(task));
        }
    }
    if (!held_.empty()) return;
    if (has_found_empty_) forgive_taken_jobs();
    actions_.exit = verdict();
}

Status Machine::verdict() const {
    CMQ_TRY(error_);
    CMQ_TRY(verdict_on_jobs());
    const auto were = [](std::uint64_t count) {
        return counted(count, "message") + (count == 1 ? " was" : " were");
    };
    if (unread_ > 0 && rules_.use == Rules::Use::print)
        return fail(
            reader_ == ReaderIs::late ? Code::timed_out : Code::io,
            were(unread_) + " printed but not read; " + (unread_ == 1 ? "it" : "they") +
                (is_release_unanswered_ ? " will be delivered again after the visibility timeout"
                                        : " went back to the queue"));
    if (undeleted_ > 0 && rules_.use == Rules::Use::print)
        return fail(Code::partial, were(undeleted_) + " printed but may not have been deleted");
    if (undeleted_ > 0)
        return fail(Code::partial, counted(undeleted_, "message") +
                                       " moved but not deleted from the source queue");
    if (taken() > 0 || (rules_.end.empty_for && !rules_.end.first_wait)) return {};
    return fail(Code::empty, "no message in " + in_quotes(rules_.queue));
}

void Machine::give(Lane lane, std::uint32_t slot, Work work) {
    if (lane == Lane::slot) ++slots_.at(slot).tasks;
    actions_.tasks.push_back({lane, slot, std::move(work)});
}

void Machine::say(std::string line) {
    actions_.notices.push_back({Notice::Kind::line, std::move(line)});
}

/// Says a line, unless it repeats the previous one.
void Machine::say_news(std::string line) {
    actions_.notices.push_back({Notice::Kind::news, std::move(line)});
}

void Machine::wake_at(Steady time) { actions_.wake_at = std::min(actions_.wake_at, time); }

}  // namespace cmq::cmd::receiving
