#include "client/client.h"

#include "api/attributes.h"
#include "api/trace_context.h"
#include "client/answer.h"
#include "client/attributes.h"
#include "client/session.h"
#include "wire/form_content.h"

namespace cmq::client {
namespace {

using Repeat = Session::Repeat;

auth::Parameters with_attributes(std::string_view queue, const broker::AttributeChanges& changes) {
    auto parameters = of_queue(queue);
    add_numbers(parameters, broker::queue_table, changes);
    if (changes.dead_letters)
        parameters.emplace_back("deadLetterQueueName", std::string(*changes.dead_letters));
    add_given(parameters, "firstQueryInterval", changes.query_interval);
    add_given(parameters, "maxQueryCount", changes.max_queries);
    add_texts_and_booleans(parameters, broker::queue_table, changes);
    if (changes.dead_letters || changes.max_age || changes.retention ||
        broker::exceeds_cmq_ranges(changes))
        add_choice(parameters, "anyRange", true);
    return parameters;
}

/// Sends a request that settles messages once more if the first may have been carried out. Then a
/// handle that is not valid was settled the first time.
Result<LeaseOutcome> settle_release(Session& session, const auth::Parameters& parameters) {
    const auto ask = [&]() -> Result<LeaseOutcome> {
        return decode_released(CMQ_TRY(session.settle("ChangeMessageVisibility", parameters)));
    };
    auto done = ask();
    const bool is_repeated = !done && done.error().code == Code::unknown_outcome;
    if (is_repeated) done = ask();
    const bool is_invalid =
        done ? done->outcome == broker::outcomes::not_held : done.error().code == Code::not_found;
    if (is_repeated && is_invalid) return LeaseOutcome{};
    return done;
}

void add_report(auth::Parameters& parameters, const std::optional<RunReport>& report) {
    if (!report) return;
    parameters.emplace_back("exitStatus", std::to_string(report->status));
    parameters.emplace_back("durationMilliseconds", std::to_string(report->duration.count()));
    if (!report->output.empty()) parameters.emplace_back("output", report->output);
    if (!report->errors.empty()) parameters.emplace_back("stderr", report->errors);
    if (report->is_cut) parameters.emplace_back("outputCut", "true");
    if (report->is_open) parameters.emplace_back("outputOpen", "true");
}

auth::Parameters with_selected(std::string_view queue, std::span<const Selected> messages) {
    std::vector<std::string> ids, sequences;
    for (const auto& [sequence, id] : messages) {
        ids.push_back(id);
        sequences.push_back(std::to_string(sequence));
    }
    auto parameters = of_queue(queue);
    add_list(parameters, "msgId", ids);
    add_list(parameters, "sequence", sequences);
    return parameters;
}

auth::Parameters of_deletions(std::string_view queue, std::optional<Stamp> since) {
    auto parameters = of_queue(queue);
    if (since) {
        parameters.emplace_back("deletedSinceTime", std::to_string(milliseconds_of(*since)));
    } else {
        parameters.emplace_back("oldest", "true");
    }
    return parameters;
}

}  // namespace

Client::Client(std::unique_ptr<Session> session) : session_(std::move(session)) {}
Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;
Client::~Client() = default;

Result<Client> Client::open(Options options) {
    return Client(CMQ_TRY(Session::open(std::move(options))));
}

Call creating_queue(std::string_view queue, const broker::AttributeChanges& with) {
    auto parameters = with_attributes(queue, with);
    if (!broker::is_plain_name(queue)) parameters.emplace_back("anyName", "true");
    return {"CreateQueue", std::move(parameters)};
}

Result<std::string> Client::create_queue(std::string_view queue,
                                         const broker::AttributeChanges& with) {
    CMQ_TRY(check_auto_rewind(*session_, with));
    const auto call = creating_queue(queue, with);
    return decode_queue_id(CMQ_TRY(session_->call(call.action, call.parameters)));
}

Status Client::set_queue(std::string_view queue, const broker::AttributeChanges& changes,
                         broker::LossCheck check) {
    CMQ_TRY(check_auto_rewind(*session_, changes));
    auto others = changes;
    const bool unbinds = changes.dead_letters == "";  // the API treats an empty value as absent
    if (unbinds) others.dead_letters.reset();
    auto parameters = with_attributes(queue, others);
    if (unbinds) add_choice(parameters, "deadLetterQueueNameCleared", true);
    if (check != broker::LossCheck::none) CMQ_TRY(format());  // An old broker would ignore it.
    add_check(parameters, check);
    const auto repeat = is_dry(check) ? Repeat::elsewhere : Repeat::never;
    return decode_done(CMQ_TRY(session_->call("SetQueueAttributes", parameters, repeat)));
}

Status Client::delete_queue(std::string_view queue) {
    const auto answer = CMQ_TRY(session_->call("DeleteQueue", of_queue(queue)));
    return decode_done(answer);
}

Status Client::purge_queue(std::string_view queue) {
    const auto answer = CMQ_TRY(session_->call("ClearQueue", of_queue(queue)));
    return decode_done(answer);
}

Status Client::rewind_queue(std::string_view queue, Stamp to) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("startConsumeTime", std::to_string(milliseconds_of(to)));
    const auto answer = CMQ_TRY(session_->call("RewindQueue", parameters));
    return decode_done(answer);
}

Result<RewindPeeked> Client::peek_rewind(std::string_view queue, const std::string& id) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("startMessageId", id);
    const auto answer = CMQ_TRY(session_->call("PeekRewind", parameters, Repeat::elsewhere));
    return decode_rewind_peeked(answer);
}

Status Client::restore_messages(std::string_view queue, std::optional<Stamp> since) {
    return decode_done(CMQ_TRY(session_->call("RestoreMessages", of_deletions(queue, since))));
}

Result<RewindPeeked> Client::peek_restore(std::string_view queue, std::optional<Stamp> since) {
    const auto page_from = [&](std::uint64_t sequence) -> Result<RewindPeeked> {
        auto parameters = of_deletions(queue, since);
        parameters.emplace_back("startSequence", std::to_string(sequence));
        return decode_rewind_peeked(
            CMQ_TRY(session_->call("PeekRestore", parameters, Repeat::elsewhere)));
    };
    auto all = CMQ_TRY(page_from(0));
    while (all.next) {
        const auto page = CMQ_TRY(page_from(*all.next));
        all.to = page.to;  // The earliest possible time moves on.
        all.count += page.count;
        all.complete_since = std::max(all.complete_since, page.complete_since);
        all.next = page.next;
    }
    return all;
}

Result<QueueDetails> Client::queue(std::string_view queue) {
    auto parameters = of_queue(queue);
    add_choice(parameters, "anyRange", true);
    const auto answer =
        CMQ_TRY(session_->call("GetQueueAttributes", parameters, Repeat::elsewhere));
    auto details = CMQ_TRY(decode_queue_details(answer));
    CMQ_TRY(format());  // Most commands begin here, and so refuse a broker that is too old.
    return details;
}

Result<QueueList> Client::list_queues(std::string_view search, std::uint64_t offset,
                                      std::uint64_t limit, Counts counts) {
    auto parameters = page_from(offset, static_cast<std::int64_t>(limit));
    if (!search.empty()) parameters.emplace_back("searchWord", search);
    if (counts == Counts::wanted) parameters.emplace_back("withCounts", "true");
    const auto answer = CMQ_TRY(session_->call("ListQueue", parameters, Repeat::elsewhere));
    return decode_queue_list(answer);
}

Result<std::vector<QueueName>> Client::all_queues(std::string_view search, Counts counts) {
    const auto page = counts == Counts::wanted ? broker::queue_counts_max : broker::queue_page_max;
    return all_pages<QueueName>([&](std::size_t offset) {
        return list_queues(search, offset, static_cast<std::uint64_t>(page), counts);
    });
}

Result<Stored> Client::put(const Call& call, Calls calls) {
    if (calls == Calls::settling)
        return decode_stored(CMQ_TRY(session_->settle(call.action, call.parameters)));
    return decode_stored(CMQ_TRY(session_->put(call)));
}

Result<std::vector<std::string>> Client::send(std::string_view queue,
                                              std::span<const std::string> bodies,
                                              const SendOptions& options) {
    const auto call = CMQ_TRY(sending(queue, bodies, options));
    return CMQ_TRY(put(call)).ids;
}

Result<std::vector<Message>> Client::receive(std::string_view queue,
                                             const ReceiveOptions& options) {
    auto parameters = of_batch(queue, options.count);
    parameters.emplace_back("numOfMsg", std::to_string(options.count));
    const auto lost_before = session_->lost_answers();
    auto answer = session_->receive("BatchReceiveMessage", parameters, options.wait);
    const bool is_told = !answer && answer.error().code == Code::unknown_outcome;
    if (options.on_lost && !is_told && session_->lost_answers() != lost_before) options.on_lost();
    return decode_messages(CMQ_TRY(std::move(answer)));
}

/// After a lost answer only the delete is repeated, so that no more messages can be lost with it.
Result<std::vector<NotDeleted>> Client::delete_messages(std::string_view queue,
                                                        std::span<const std::string> handles,
                                                        const NextMessages& next,
                                                        const std::optional<RunReport>& report,
                                                        const std::function<void()>& on_assumed) {
    const auto ask = [&](std::uint32_t wanted) -> Result<std::vector<NotDeleted>> {
        auto call = deleting(queue, handles);
        add_report(call.parameters, report);
        if (wanted > 0) call.parameters.emplace_back("nextNumOfMsg", std::to_string(wanted));
        if (wanted > broker::batch.most && handles.size() <= broker::batch.most)
            add_choice(call.parameters, "anyRange", true);  // A long delete has it already.
        const auto answer = CMQ_TRY(session_->settle(call.action, call.parameters));
        if (wanted > 0)
            if (auto came = decode_next_messages(answer)) next.take(*std::move(came));
        return decode_deleted(answer);
    };
    const auto since = Steady::clock::now();
    auto failed = ask(next.count);
    const bool is_repeated = !failed && failed.error().code == Code::unknown_outcome;
    if (is_repeated) failed = ask(0);
    while (!failed && failed.error().code == Code::unknown_outcome &&
           session_->await_repeat(failed.error(), since))
        failed = ask(0);
    if (!failed || !is_repeated) return failed;
    std::erase_if(*failed, [](const auto& one) {
        return one.lease.outcome == broker::outcomes::gone && one.lease.ended_by.empty();
    });
    const auto assumed = std::erase_if(*failed, [](const auto& one) {
        return one.error.code == Code::not_found && one.lease.ended_by.empty();
    });
    if (assumed > 0 && on_assumed) on_assumed();
    return failed;
}

Result<Stamp> Client::change_visibility(std::string_view queue, std::string_view handle,
                                        std::chrono::seconds hide_for) {
    const auto call = hiding(queue, handle, hide_for);
    const auto answer = CMQ_TRY(session_->settle(call.action, call.parameters));
    return decode_next_visible(answer);
}

Result<LeaseOutcome> Client::release(std::string_view queue, std::string_view handle,
                                     std::optional<std::chrono::seconds> delay,
                                     const Failure& failure) {
    auto parameters = hiding(queue, handle, std::chrono::seconds{0}).parameters;
    if (delay) parameters.emplace_back("delaySeconds", std::to_string(delay->count()));
    if (!failure.reason.empty()) parameters.emplace_back("reason", failure.reason);
    if (failure.dead_letter) parameters.emplace_back("deadLetter", "true");
    if (!failure.cancelled_id.empty())
        parameters.emplace_back("cancelledMsgId", failure.cancelled_id);
    add_report(parameters, failure.report);
    return settle_release(*session_, parameters);
}

Result<LeaseOutcome> Client::unreceive(std::string_view queue, std::string_view handle) {
    auto parameters = hiding(queue, handle, std::chrono::seconds{0}).parameters;
    parameters.emplace_back("uncounted", "true");
    return settle_release(*session_, parameters);
}

Status Client::cancel_message(std::string_view queue, const std::string& id,
                              std::optional<std::chrono::seconds> delay) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("msgId", id);
    if (delay) parameters.emplace_back("delaySeconds", std::to_string(delay->count()));
    const auto answer = CMQ_TRY(session_->call("CancelMessage", parameters));
    return decode_done(answer);
}

Status Client::cancel_running(std::string_view queue, const std::string& id) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("msgId", id);
    parameters.emplace_back("running", "true");
    return decode_done(CMQ_TRY(session_->call("CancelMessage", parameters)));
}

Status Client::supersede(std::string_view queue, const Selected& message) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("msgId", message.id);
    parameters.emplace_back("sequence", std::to_string(message.sequence));
    parameters.emplace_back("supersede", "true");
    return decode_done(CMQ_TRY(session_->call("CancelMessage", parameters)));
}

Result<std::vector<std::string>> Client::cancelled_handles(std::string_view queue,
                                                           std::span<const Receipt> receipts) {
    std::vector<std::string> all;
    while (!receipts.empty()) {
        const auto page =
            receipts.first(std::min<std::size_t>(receipts.size(), broker::selected_max));
        receipts = receipts.subspan(page.size());
        auto parameters = of_queue(queue);
        for (std::size_t at = 0; at < page.size(); ++at) {
            parameters.emplace_back("msgId." + std::to_string(at), page[at].id);
            parameters.emplace_back("receiptHandle." + std::to_string(at), page[at].handle);
        }
        const auto answer =
            CMQ_TRY(session_->call("CheckCancelled", parameters, Repeat::elsewhere));
        const auto cancelled = CMQ_TRY(decode_cancelled(answer));
        all.insert(all.end(), cancelled.handles.begin(), cancelled.handles.end());
    }
    return all;
}

Result<std::optional<RunningJob>> Client::longest_running(std::string_view queue) {
    return decode_running(
        CMQ_TRY(session_->call("PeekLongestRunning", of_queue(queue), Repeat::elsewhere)));
}

Result<Moved> Client::move_messages(std::string_view queue, std::string_view to, std::uint64_t from,
                                    std::uint32_t count, Oversize oversize) {
    auto parameters = of_queue(queue);
    if (!to.empty()) parameters.emplace_back("targetQueueName", to);
    parameters.emplace_back("startSequence", std::to_string(from));
    parameters.emplace_back("numOfMsg", std::to_string(count));
    if (oversize == Oversize::allow) parameters.emplace_back("allowOversize", "true");
    const auto answer = CMQ_TRY(session_->call("MoveMessages", parameters));
    return decode_moved(answer);
}

Result<Peeked> Client::find_messages(std::string_view queue, std::span<const std::string> ids,
                                     std::uint64_t from) {
    auto parameters = of_queue(queue);
    add_list(parameters, "msgId", ids);
    parameters.emplace_back("startSequence", std::to_string(from));
    const auto answer = CMQ_TRY(session_->call("FindMessages", parameters, Repeat::elsewhere));
    return decode_peeked(answer);
}

Result<std::uint64_t> Client::delete_selected(std::string_view queue,
                                              std::span<const Selected> messages, Deletion how) {
    auto parameters = with_selected(queue, messages);
    if (how == Deletion::consume) parameters.emplace_back("consume", "true");
    const auto answer = CMQ_TRY(session_->call("DeleteMessagesById", parameters));
    return decode_count(answer, "deletedMsgNum");
}

Result<std::uint64_t> Client::release_selected(std::string_view queue,
                                               std::span<const Selected> messages,
                                               std::optional<std::chrono::seconds> delay,
                                               Releasable which) {
    auto parameters = with_selected(queue, messages);
    if (which == Releasable::delayed) parameters.emplace_back("delayed", "true");
    if (delay) parameters.emplace_back("delaySeconds", std::to_string(delay->count()));
    const auto answer = CMQ_TRY(session_->call("ReleaseMessagesById", parameters));
    return decode_count(answer, "releasedMsgNum");
}

Status Client::edit_message(std::string_view queue, const Selected& message,
                            std::string_view old_sha256, std::string_view body) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("msgId", message.id);
    parameters.emplace_back("sequence", std::to_string(message.sequence));
    parameters.emplace_back("oldBodySha256", old_sha256);
    protocol::add_content(parameters, protocol::BodyNames::single, {&body, 1}, {});
    return decode_done(CMQ_TRY(session_->call("EditMessage", parameters)));
}

Result<Moved> Client::redrive_selected(std::string_view queue, std::span<const Selected> messages) {
    const auto answer =
        CMQ_TRY(session_->call("RedriveMessagesById", with_selected(queue, messages)));
    return decode_moved(answer);
}

Status Client::add_schedule(const Schedule& schedule) {
    auto parameters = of_queue(schedule.queue);
    parameters.emplace_back("scheduleName", schedule.name);
    parameters.emplace_back("msgBody", schedule.body);
    if (schedule.every.count() > 0)
        parameters.emplace_back("intervalSeconds", std::to_string(schedule.every.count()));
    if (!schedule.cron.empty()) parameters.emplace_back("cronExpression", schedule.cron);
    if (!schedule.time_zone.empty()) parameters.emplace_back("timeZone", schedule.time_zone);
    if (schedule.allows_any_step) add_choice(parameters, "anyRange", true);
    const auto answer = CMQ_TRY(session_->call("CreateSchedule", parameters));
    return decode_done(answer);
}

Status Client::remove_schedule(const std::string& name) {
    const auto answer = CMQ_TRY(session_->call("DeleteSchedule", {{"scheduleName", name}}));
    return decode_done(answer);
}

Result<std::vector<Schedule>> Client::schedules() {
    constexpr auto limit = broker::schedule_page_max;
    std::vector<Schedule> all;
    while (true) {
        const auto parameters = page_from(all.size(), static_cast<std::int64_t>(limit));
        const auto answer = CMQ_TRY(session_->call("ListSchedule", parameters, Repeat::elsewhere));
        auto page = CMQ_TRY(decode_schedules(answer));
        const bool is_last = page.size() < limit;
        for (auto& schedule : page) all.push_back(std::move(schedule));
        if (is_last) return all;
    }
}

Result<std::vector<NotDeleted>> Client::end_transactions(std::string_view queue,
                                                         std::span<const std::string> ids,
                                                         Decision decision) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("state", std::to_string(static_cast<int>(decision)));
    add_list(parameters, "msgId", ids);
    const auto answer = CMQ_TRY(session_->call("ConfirmTransaction", parameters));
    return decode_deleted(answer);
}

Result<Peeked> Client::transactions(std::string_view queue, const PeekOptions& options) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("numOfMsg", std::to_string(options.count));
    if (options.from != 0) parameters.emplace_back("startSequence", std::to_string(options.from));
    const auto answer = CMQ_TRY(session_->call("ListTransactions", parameters, Repeat::elsewhere));
    return decode_peeked(answer);
}

Result<Peeked> Client::peek(std::string_view queue, const PeekOptions& options) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("numOfMsg", std::to_string(options.count));
    if (!options.phase.empty()) parameters.emplace_back("phase", options.phase);
    if (options.from != 0) parameters.emplace_back("startSequence", std::to_string(options.from));
    if (!options.with_bodies) parameters.emplace_back("withBodies", "false");
    const auto answer = CMQ_TRY(session_->call("PeekMessage", parameters, Repeat::elsewhere));
    return decode_peeked(answer);
}

Result<Watched> Client::watch(std::string_view queue, const WatchOptions& options) {
    auto parameters = of_queue(queue);
    if (!options.cursor.empty()) parameters.emplace_back("cursor", options.cursor);
    if (options.from != 0) parameters.emplace_back("startSequence", std::to_string(options.from));
    if (options.with_deleted) parameters.emplace_back("withDeleted", "true");
    if (options.since_creation) parameters.emplace_back("sinceCreation", "true");
    const auto answer = CMQ_TRY(session_->call("WatchMessages", parameters, Repeat::elsewhere));
    return decode_watched(answer);
}

Status Client::unwatch(std::string_view queue, const std::string& cursor) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("cursor", cursor);
    return decode_done(CMQ_TRY(session_->call("UnwatchMessages", parameters, Repeat::elsewhere)));
}

Result<broker::FormatVersion> Client::format() { return session_->format(); }

Status Client::require_format(broker::FormatVersion needed, std::string_view what) {
    return check_format(*session_, needed, what);
}

Status check_format(Session& session, broker::FormatVersion needed, std::string_view what) {
    const auto in_force = CMQ_TRY(session.format());
    if (in_force >= needed) return {};
    return fail(Code::exists, std::string(what) + " needs format " + std::to_string(needed.value) +
                                  ", but the broker has format " + std::to_string(in_force.value) +
                                  " in force; upgrade all nodes");
}

Result<std::unique_ptr<Pipeline>> Client::pipeline(Calls calls) const {
    return session_->pipeline(calls);
}

Stamp Client::broker_time() const { return session_->broker_time(); }

void Client::set_deadline(Steady deadline) { session_->set_deadline(deadline); }

std::size_t counted_bytes_of(const MessageAttributes& attributes) {
    std::size_t bytes = 0;
    for (const auto& [name, value] : attributes)
        if (!name.starts_with(broker::note_prefix) && !broker::is_trace_context(name, value))
            bytes += name.size() + value.size();
    return bytes;
}

void Client::cancel() { session_->cancel(); }

void Client::abandon() { session_->abandon(); }

void Client::retry_until_abandoned(std::function<void(const Error&)> on_retry) {
    session_->on_retry = std::move(on_retry);
}

SkippingFaults::SkippingFaults(Client& client)
    : session_(*client.session_), before_(std::exchange(session_.skips_faults, true)) {}

SkippingFaults::~SkippingFaults() { session_.skips_faults = before_; }

Result<std::vector<broker::TicketCounts>> Ticket::list(Client& client, std::string_view queue) {
    std::vector<broker::TicketCounts> all;
    for (std::optional<std::uint64_t> from = 0; from;) {
        auto parameters = of_queue(queue);
        parameters.emplace_back("startSequence", std::to_string(*from));
        const auto answer =
            CMQ_TRY(client.session_->call("ListTickets", parameters, Repeat::elsewhere));
        const auto page = CMQ_TRY(decode_tickets(answer));
        all.insert(all.end(), page.tickets.begin(), page.tickets.end());
        from = page.next;
    }
    return all;
}

Ticket::Ticket(Client& client, std::string_view queue, std::string_view ticket)
    : session_(*client.session_), parameters_(of_queue(queue)) {
    parameters_.emplace_back("ticket", ticket);
}

Result<ResultPage> Ticket::results() {
    return decode_results(CMQ_TRY(session_.call("GetResults", parameters_, Repeat::elsewhere)));
}

Status Ticket::delete_results(std::uint64_t through_job) {
    return delete_with("throughJob", std::to_string(through_job));
}

Status Ticket::close() { return delete_with("close", "true"); }

Status Ticket::send(std::span<const std::string> bodies, SendOptions options) {
    options.ticket = parameters_.back().second;
    const auto call = CMQ_TRY(sending(parameters_.front().second, bodies, options));
    return decode_done(CMQ_TRY(session_.call(call.action, call.parameters, Repeat::once)));
}

Status Ticket::end_input(std::uint64_t jobs) {
    CMQ_TRY(change("endInput", jobs));
    return {};
}

Result<broker::JobDigests> Ticket::digests_after(std::uint64_t job) {
    auto parameters = parameters_;
    parameters.emplace_back("afterJob", std::to_string(job));
    return decode_job_digests(
        CMQ_TRY(session_.call("ListJobDigests", parameters, Repeat::elsewhere)));
}

Status Ticket::rerun() {
    CMQ_TRY(change("rerun", 0));
    return {};
}

Status Ticket::set_halt(std::int64_t failures) {
    CMQ_TRY(change("setHalt", 0, failures));
    return {};
}

Result<Moved> Ticket::retry(std::uint64_t after, std::int64_t halt) {
    return change("retry", after, halt);
}
Result<std::uint64_t> Ticket::cancel() { return change_all("cancel"); }
Result<std::uint64_t> Ticket::remove() { return change_all("delete"); }

Result<bool> Ticket::remove_if_older(std::int64_t seconds) {
    auto parameters = parameters_;
    parameters.emplace_back("operation", "delete");
    parameters.emplace_back("olderThanSeconds", std::to_string(seconds));
    const auto answer = CMQ_TRY(session_.call("ChangeTicket", parameters, Repeat::once));
    return CMQ_TRY(decode_moved(answer)).count > 0;
}

Result<Moved> Ticket::change(std::string_view operation, std::uint64_t after,
                             std::optional<std::int64_t> halt) {
    const auto repeat = operation == "retry" ? Repeat::never : Repeat::once;
    auto parameters = parameters_;
    parameters.emplace_back("operation", operation);
    if (halt) parameters.emplace_back("haltAfter", std::to_string(*halt));
    parameters.emplace_back("afterJob", std::to_string(after));
    return decode_moved(CMQ_TRY(session_.call("ChangeTicket", parameters, repeat)));
}

Result<std::uint64_t> Ticket::change_all(std::string_view operation) {
    std::uint64_t count = 0;
    for (std::optional<std::uint64_t> next = 0; next;) {
        const auto step = CMQ_TRY(change(operation, *next));
        count += step.count;
        next = step.next;
    }
    return count;
}

Result<ResultPage> Ticket::results_after(std::uint64_t job) {
    auto parameters = parameters_;
    parameters.emplace_back("afterJob", std::to_string(job));
    return decode_results(CMQ_TRY(session_.call("ReadTicket", parameters, Repeat::elsewhere)));
}

Result<ResultPage> Ticket::results_of(std::span<const std::uint64_t> jobs) {
    auto parameters = parameters_;
    for (std::size_t at = 0; at < jobs.size(); ++at)
        parameters.emplace_back("job." + std::to_string(at), std::to_string(jobs[at]));
    return decode_results(CMQ_TRY(session_.call("ReadTicket", parameters, Repeat::elsewhere)));
}

Status Ticket::delete_with(std::string name, std::string value) {
    auto parameters = parameters_;
    parameters.emplace_back(std::move(name), std::move(value));
    return decode_done(CMQ_TRY(session_.settle("DeleteResults", parameters)));
}

}  // namespace cmq::client
