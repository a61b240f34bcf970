// Decodes actions on messages, one function for each.

#include <algorithm>
#include <iterator>

#include "api/attributes.h"
#include "base/text.h"
#include "broker/running_jobs.h"
#include "protocol/decoding.h"
#include "schedule/cron.h"
#include "schedule/next_run.h"
#include "wire/sqs_message.h"

namespace cmq::protocol {
namespace {

/// A delay out of range has an error of its own.
Decoded<std::int64_t> delay_of(const Fields& fields, broker::Range range) {
    constexpr int out_of_range = 10350;
    const auto delay = within(fields, "delaySeconds", range);
    if (delay) return delay->value_or(range.usual);
    if (delay.error().module != out_of_range) return tl::unexpected(delay.error());
    return refuse(broker::Reason::delay_out_of_range, "delaySeconds");
}

/// Returns how many messages a send, receive or delete may have.
Decoded<broker::Range> batch_range_of(const Fields& fields) {
    return CMQ_TRY(has_any_range(fields)) ? broker::long_batch : broker::batch;
}

/// Seconds until the producer of a transaction is first asked about it; 0: the queue's setting.
constexpr broker::Range first_query{0, broker::query_interval.most, 0};

Decoded<std::vector<std::uint64_t>> unsigned_list(const Fields& fields, const char* name) {
    std::vector<std::uint64_t> numbers;
    for (const auto text : CMQ_TRY(fields.list(name))) {
        const auto number = parse_digits(text);
        if (!number) return refuse(Row::wrong_type, name);
        numbers.push_back(*number);
    }
    return numbers;
}

Decoded<std::uint64_t> unsigned_or_zero(const Fields& fields, const char* name) {
    return static_cast<std::uint64_t>(CMQ_TRY(within(fields, name, {0, INT64_MAX, 0})).value_or(0));
}

/// Ours: where messages that another cluster pushes come from (broker/catalog/streams.h).
Decoded<broker::Stream> stream_of(const Fields& fields) {
    broker::Stream stream{fields.find("streamId").value_or("")};
    if (stream.source.size() > broker::stream_source_bytes_max)
        return refuse(Row::out_of_range, "streamId");
    stream.positions = CMQ_TRY(unsigned_list(fields, "streamPosition"));
    return stream;
}

/// Ours: a copy of a published message keeps its tags and routing key. Topics check them on apply;
/// queues do not, so they are checked here.
Decoded<void> add_topic_properties(const Fields& fields, broker::Properties& properties) {
    properties.tags = CMQ_TRY(fields.list("msgTag"));
    std::erase(properties.tags, "");
    if (properties.tags.size() > broker::filters_max ||
        !std::ranges::all_of(properties.tags, broker::is_tag))
        return refuse(Row::out_of_range, "msgTag");
    properties.routing_key = fields.find("routingKey").value_or("");
    const auto& key = properties.routing_key;
    if (key.size() > broker::routing_key_bytes_max || !is_utf8(key))
        return refuse(Row::out_of_range, "routingKey");
    return {};
}

Decoded<std::string_view> ticket_of(const Fields& fields) {
    const auto ticket = CMQ_TRY(fields.required("ticket"));
    if (!broker::is_ticket(ticket)) return refuse(Row::out_of_range, "ticket");
    return ticket;
}

Decoded<std::string_view> any_ticket_of(const Fields& fields) {
    const auto ticket = CMQ_TRY(fields.required("ticket"));
    return broker::is_ticket_name(ticket) ? ticket : ticket_of(fields);
}

Decoded<std::optional<std::uint64_t>> halt_after_of(const Fields& fields) {
    return std::optional<std::uint64_t>(
        CMQ_TRY(within(fields, "haltAfter", broker::halt_failures)));
}

Decoded<broker::WorkerId> worker_id_of(const Fields& fields) {
    const auto text = fields.find("workerId");
    if (!text) return broker::WorkerId{};
    if (const auto id = handle_of(*text); id != 0) return broker::WorkerId{id};
    return refuse(Row::out_of_range, "workerId");
}

/// Ours: `output` and `stderr` may have any bytes.
Decoded<std::optional<broker::Report>> report_of(const Fields& fields) {
    const auto status = CMQ_TRY(within(fields, "exitStatus", {0, 255, 0}));
    const auto output = fields.find("output").value_or("");
    const auto errors = fields.find("stderr").value_or("");
    if (!status && output.empty() && errors.empty()) return std::nullopt;
    if (!status) return refuse(Row::missing, "exitStatus");
    if (std::ssize(output) > broker::max_message_bytes.most)
        return refuse(Row::out_of_range, "output");
    if (errors.size() > broker::stderr_bytes_max) return refuse(Row::out_of_range, "stderr");
    broker::Report report{{*status}, {output}, errors};
    report.run.duration = CMQ_TRY(fields.number("durationMilliseconds")).value_or(0);
    report.run.is_cut = CMQ_TRY(truth(fields, "outputCut")).value_or(false);
    report.run.is_open = CMQ_TRY(truth(fields, "outputOpen")).value_or(false);
    return report;
}

Decoded<Call> send(const Fields& fields, broker::Namespace space, Bodies how_many) {
    broker::Send send{CMQ_TRY(queue_name(fields)), 0, {}, {}};
    if (fields.names("deliverTime")) {  // ours; it takes the place of delaySeconds
        send.at = std::max(CMQ_TRY(time_of(fields, "deliverTime")), stamp_of(1));
    } else {
        const auto range = CMQ_TRY(has_any_range(fields)) ? broker::delay : broker::cmq_delay;
        send.delay = CMQ_TRY(delay_of(fields, range));
    }
    if (CMQ_TRY(truth(fields, "transaction")).value_or(false)) {
        if (send.delay > 0) return refuse(Row::out_of_range, "delaySeconds");
        if (send.at != Stamp{}) return refuse(Row::out_of_range, "deliverTime");
        const auto interval = CMQ_TRY(within(fields, "firstQueryInterval", first_query));
        send.delay = interval.value_or(0);
        space = space_of(space, broker::Kind::transaction);
    }
    if (fields.names("ticket")) {
        send.first_job = CMQ_TRY(unsigned_or_zero(fields, "firstJob"));
        send.ticket = CMQ_TRY(send.first_job > 0 ? any_ticket_of(fields) : ticket_of(fields));
        send.lines = CMQ_TRY(unsigned_list(fields, "jobLine"));
        if (send.first_job == 0 && !send.lines.empty()) return refuse(Row::missing, "firstJob");
        const auto redeliveries =
            CMQ_TRY(within(fields, "maxRedeliveries", broker::job_redeliveries));
        send.redeliveries = static_cast<std::uint32_t>(redeliveries.value_or(0));
        const auto attempts = CMQ_TRY(within(fields, "maxAttempts", broker::job_attempts));
        send.attempts = static_cast<std::uint32_t>(attempts.value_or(broker::job_attempts.usual));
        send.halt_after = CMQ_TRY(halt_after_of(fields));
    }
    send.dedup_id = CMQ_TRY(dedup_id_of(fields));
    CMQ_TRY(read_chain(fields, send));
    const auto counts = CMQ_TRY(batch_range_of(fields));
    send.bodies = CMQ_TRY(bodies_of(fields, how_many, counts));
    send.stream = CMQ_TRY(stream_of(fields));
    send.properties = CMQ_TRY(properties_of(fields));
    CMQ_TRY(add_topic_properties(fields, send.properties));
    return call_of(space, broker::Action{std::move(send)});
}

Decoded<Call> receive(const Fields& fields, broker::Namespace space, std::uint32_t count) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto wait = CMQ_TRY(within(fields, "pollingWaitSeconds", broker::polling_wait));
    constexpr broker::Range timeouts{0, broker::visibility_timeout.most, 0};
    const auto timeout = CMQ_TRY(within(fields, "visibilityTimeout", timeouts)).value_or(0);
    broker::Receive command{place.queue, count, timeout};
    command.worker.id = CMQ_TRY(worker_id_of(fields));
    auto call = call_of(place.space, broker::Action{std::move(command)});
    if (wait) call.polling_wait = std::chrono::seconds{*wait};
    return call;
}

/// Ours: with nextNumOfMsg a delete also receives (server/next_receive.h).
Decoded<Call> deletion(const Fields& fields, broker::Namespace space,
                       broker::DeleteMessages command) {
    const auto counts = CMQ_TRY(batch_range_of(fields));
    const auto next = CMQ_TRY(within(fields, "nextNumOfMsg", counts));
    command.report = CMQ_TRY(report_of(fields));
    if (command.report && command.handles.size() > 1)
        return refuse(Row::batch_size, "receiptHandle");
    auto call = call_of(space, broker::Action{std::move(command)});
    call.next_count = static_cast<std::uint32_t>(next.value_or(0));
    if (next) call.next_worker = CMQ_TRY(worker_id_of(fields));
    return call;
}

Decoded<std::optional<broker::Phase>> phase_of(const Fields& fields) {
    using broker::Phase;
    const auto name = fields.find("phase");
    if (!name) return std::nullopt;
    for (const auto phase : {Phase::ready, Phase::in_flight, Phase::delayed, Phase::deleted})
        if (*name == name_of(phase)) return phase;
    return refuse(Row::out_of_range, "phase");
}

/// A list of 1 to selected_max numbers. Only a `msgId` may have the form of SQS.
Decoded<std::vector<std::uint64_t>> number_list(const Fields& fields, std::string_view name) {
    const auto texts = CMQ_TRY(fields.list(name));
    if (texts.empty()) return refuse(Row::missing, name);
    if (texts.size() > broker::selected_max) return refuse(Row::out_of_range, name);
    std::vector<std::uint64_t> numbers;
    for (const auto text : texts) {
        const auto number = amazon::parse_message_id(text);
        if (!number || (number->copy && name != "msgId")) return refuse(Row::wrong_type, name);
        numbers.push_back(number->value);
    }
    return numbers;
}

template <class WithSelected>
Decoded<Call> with_selected(const Fields& fields, broker::Namespace space,
                            WithSelected command = {}) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto ids = CMQ_TRY(number_list(fields, "msgId"));
    const auto sequences = CMQ_TRY(number_list(fields, "sequence"));
    if (sequences.size() != ids.size()) return refuse(Row::out_of_range, "sequence");
    command.queue = place.queue;
    for (std::size_t at = 0; at < ids.size(); ++at)
        command.messages.push_back({{sequences[at]}, {ids[at]}});
    return call_of(place.space, broker::Action{std::move(command)});
}

}  // namespace

std::string_view name_of(broker::Phase phase) {
    switch (phase) {
        case broker::Phase::ready:
            return "ready";
        case broker::Phase::in_flight:
            return "inflight";
        case broker::Phase::delayed:
            return "delayed";
        case broker::Phase::deleted:
            return "deleted";
    }
    return "ready";
}

std::uint64_t handle_of(std::string_view text) {
    if (text.starts_with('0')) return 0;
    const auto number = parse_digits(text).value_or(0);
    return number > INT64_MAX ? 0 : number;
}

namespace decoders {

Decoded<Call> send_message(const Fields& fields, broker::Namespace space) {
    return send(fields, space, Bodies::one);
}

Decoded<Call> batch_send_message(const Fields& fields, broker::Namespace space) {
    return send(fields, space, Bodies::several);
}

Decoded<Call> receive_message(const Fields& fields, broker::Namespace space) {
    return receive(fields, space, 1);
}

Decoded<Call> batch_receive_message(const Fields& fields, broker::Namespace space) {
    CMQ_TRY(fields.required("numOfMsg"));
    const auto counts = CMQ_TRY(batch_range_of(fields));
    const auto count = *CMQ_TRY(within(fields, "numOfMsg", counts));
    return receive(fields, space, static_cast<std::uint32_t>(count));
}

Decoded<Call> delete_message(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto handle = handle_of(CMQ_TRY(fields.required("receiptHandle")));
    return deletion(fields, place.space, {place.queue, {handle}});
}

Decoded<Call> batch_delete_message(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::DeleteMessages command{place.queue, {}};
    const auto texts = CMQ_TRY(fields.list("receiptHandle"));
    if (texts.empty()) return refuse(Row::missing, "receiptHandle");
    if (std::ssize(texts) > CMQ_TRY(batch_range_of(fields)).most)
        return refuse(broker::Reason::batch_size, "receiptHandle");
    std::ranges::transform(texts, std::back_inserter(command.handles), handle_of);
    return deletion(fields, place.space, std::move(command));
}

Decoded<Call> change_message_visibility(const Fields& fields, broker::Namespace space) {
    constexpr broker::Range timeouts{0, broker::visibility_timeout.most, 0};
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto handle = handle_of(CMQ_TRY(fields.required("receiptHandle")));
    CMQ_TRY(fields.required("visibilityTimeout"));
    const auto timeout = *CMQ_TRY(within(fields, "visibilityTimeout", timeouts));
    const auto delay = CMQ_TRY(within(fields, "delaySeconds", timeouts));
    if (CMQ_TRY(truth(fields, "uncounted")).value_or(false))
        return call_of(place.space, broker::Action{broker::Unreceive{place.queue, {handle}}});
    broker::ChangeVisibility change{place.queue, handle, timeout, delay};
    change.reason = fields.find("reason").value_or("");
    if (change.reason.size() > broker::reason_bytes_max) return refuse(Row::out_of_range, "reason");
    if (!is_utf8(change.reason)) return refuse(Row::wrong_type, "reason");
    change.dead_letter = CMQ_TRY(truth(fields, "deadLetter")).value_or(false);
    change.report = CMQ_TRY(report_of(fields));
    if (change.report && timeout > 0) return refuse(Row::out_of_range, "visibilityTimeout");
    change.cancelled = CMQ_TRY(message_id_in(fields, "cancelledMsgId"));
    if (change.cancelled && !change.report) return refuse(Row::missing, "exitStatus");
    return call_of(place.space, broker::Action{change});
}

Decoded<Call> cancel_message(const Fields& fields, broker::Namespace space) {
    broker::CancelMessage command{CMQ_TRY(queue_name(fields)), {}, {}};
    CMQ_TRY(fields.required("msgId"));
    command.id = *CMQ_TRY(message_id_in(fields, "msgId"));
    if (fields.names("delaySeconds")) {  // an empty value must not delete the message
        CMQ_TRY(fields.required("delaySeconds"));
        command.delay = CMQ_TRY(delay_of(fields, broker::delay));
    }
    command.may_be_running = CMQ_TRY(truth(fields, "running")).value_or(false);
    if (command.may_be_running && command.delay) return refuse(Row::out_of_range, "delaySeconds");
    if (const auto supersedes = CMQ_TRY(truth(fields, "supersede")); supersedes.value_or(false)) {
        CMQ_TRY(fields.required("sequence"));
        command.superseded = CMQ_TRY(unsigned_or_zero(fields, "sequence"));
    }
    return call_of(space, broker::Action{command});
}

Decoded<Call> check_cancelled(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::CheckCancelled question{place.queue};
    question.ids = CMQ_TRY(number_list(fields, "msgId"));
    const auto handles = CMQ_TRY(fields.list("receiptHandle"));
    if (handles.size() != question.ids.size()) return refuse(Row::out_of_range, "receiptHandle");
    std::ranges::transform(handles, std::back_inserter(question.handles), handle_of);
    return call_of(place.space, broker::Question{std::move(question)});
}

Decoded<Call> peek_longest_running(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    return call_of(place.space, broker::Question{broker::PeekLongestRunning{place.queue}});
}

Decoded<Call> find_messages(const Fields& fields, broker::Namespace space) {
    CMQ_TRY(truth(fields, "withBodies"));  // The encoder uses it.
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::FindMessages question{place.queue};
    const auto ids = CMQ_TRY(number_list(fields, "msgId"));
    for (const auto id : ids) question.ids.push_back({id});
    question.deleted = CMQ_TRY(truth(fields, "withDeleted")).value_or(false);
    question.from = static_cast<std::uint64_t>(CMQ_TRY(fields.number("startSequence")).value_or(0));
    return call_of(place.space, broker::Question{std::move(question)});
}

Decoded<Call> delete_by_id(const Fields& fields, broker::Namespace space) {
    const bool consumes = CMQ_TRY(truth(fields, "consume")).value_or(false);
    return with_selected(fields, space, broker::DeleteSelected{{}, {}, consumes});
}

Decoded<Call> release_by_id(const Fields& fields, broker::Namespace space) {
    constexpr broker::Range delays{0, broker::visibility_timeout.most, 0};
    const auto delay = CMQ_TRY(within(fields, "delaySeconds", delays));
    const bool only_delayed = CMQ_TRY(truth(fields, "delayed")).value_or(false);
    broker::ReleaseSelected command{{}, {}, delay, only_delayed};
    command.attempts = CMQ_TRY(unsigned_list(fields, "dequeueCount"));
    return with_selected(fields, space, std::move(command));
}

Decoded<Call> edit_message(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::EditMessage edit{place.queue};
    for (const auto* name : {"msgId", "sequence"}) CMQ_TRY(fields.required(name));
    edit.message.id = *CMQ_TRY(message_id_in(fields, "msgId"));
    edit.message.sequence.value = CMQ_TRY(unsigned_or_zero(fields, "sequence"));
    edit.old_sha256 = CMQ_TRY(fields.required("oldBodySha256"));
    if (edit.old_sha256.size() != 64 ||
        edit.old_sha256.find_first_not_of("0123456789abcdef") != std::string_view::npos)
        return refuse(Row::wrong_type, "oldBodySha256");
    edit.bodies = CMQ_TRY(bodies_of(fields, Bodies::one));
    if (!CMQ_TRY(properties_of(fields)).empty())
        return refuse(broker::Reason::cannot_edit, "its attributes, group and priority are fixed");
    return call_of(place.space, broker::Action{std::move(edit)});
}

Decoded<Call> redrive_by_id(const Fields& fields, broker::Namespace space) {
    return with_selected<broker::RedriveSelected>(fields, space);
}

/// `state` is 1 to commit and 2 to roll back, as in the TCP protocol.
Decoded<Call> confirm_transaction(const Fields& fields, broker::Namespace space) {
    broker::EndTransactions command{CMQ_TRY(queue_name(fields)), {}, {}};
    constexpr broker::Range states{1, 2, 1};
    CMQ_TRY(fields.required("state"));
    const auto state = *CMQ_TRY(within(fields, "state", states));
    auto& ids = state == 1 ? command.committed : command.rolled_back;
    const auto texts = CMQ_TRY(fields.list("msgId"));
    if (texts.empty()) return refuse(Row::missing, "msgId");
    if (texts.size() > static_cast<std::size_t>(broker::batch.most))
        return refuse(broker::Reason::batch_size, "msgId");
    std::ranges::transform(texts, std::back_inserter(ids), handle_of);
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> move_messages(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::MoveMessages command{place.queue};
    command.to = fields.find("targetQueueName").value_or("");
    if (place.space != space && !broker::is_queue_name(command.to))
        return refuse(broker::Reason::queue_name_format, "targetQueueName");
    command.from = static_cast<std::uint64_t>(CMQ_TRY(fields.number("startSequence")).value_or(0));
    command.count = static_cast<std::uint32_t>(
        CMQ_TRY(within(fields, "numOfMsg", broker::redrive)).value_or(broker::redrive.usual));
    command.allows_oversize = CMQ_TRY(truth(fields, "allowOversize")).value_or(false);
    return call_of(place.space, broker::Action{command});
}

namespace {

tl::unexpected<WireError> odd(std::string_view parameter, const std::string& why) {
    auto error = wire_error(Row::out_of_range, parameter);
    error.text += ": " + why;
    return tl::unexpected(std::move(error));
}

}  // namespace

Decoded<Call> create_schedule(const Fields& fields, broker::Namespace space) {
    broker::AddSchedule command;
    command.name = CMQ_TRY(fields.required("scheduleName"));
    command.queue = CMQ_TRY(queue_name(fields));
    command.body = CMQ_TRY(bodies_of(fields, Bodies::one)).front();
    if (!is_utf8(command.body)) return refuse(Row::wrong_type, "msgBody");
    command.every =
        CMQ_TRY(within(fields, "intervalSeconds", broker::schedule_interval)).value_or(0);
    command.cron = fields.find("cronExpression").value_or("");
    command.time_zone = fields.find("timeZone").value_or("");
    if (command.every == 0 && command.cron.empty()) return refuse(Row::missing, "cronExpression");
    const auto most = "at most " + std::to_string(broker::cron_bytes_max) + " bytes";
    if (command.cron.size() > broker::cron_bytes_max) return odd("cronExpression", most);
    if (command.time_zone.size() > broker::cron_bytes_max) return odd("timeZone", most);
    if (command.every > 0 && !command.cron.empty())
        return odd("cronExpression", "it does not go with intervalSeconds");
    if (command.every > 0 && !command.time_zone.empty())
        return odd("timeZone", "it is for cronExpression");
    const schedule::Plan plan{std::chrono::seconds{command.every}, std::string(command.cron),
                              std::string(command.time_zone)};
    if (const auto next = schedule::next_run(plan, {}); !next) {
        const bool is_zone = schedule::next_run({{}, "* * * * *", plan.time_zone}, {}).has_value();
        return odd(is_zone ? "cronExpression" : "timeZone", next.error().message);
    }
    const auto steps = schedule::Cron::check_steps(plan.cron);
    if (!steps && !CMQ_TRY(has_any_range(fields)))
        return odd("cronExpression", steps.error().message);
    return call_of(space, broker::Action{command});
}

Decoded<Call> delete_schedule(const Fields& fields, broker::Namespace space) {
    const auto name = CMQ_TRY(fields.required("scheduleName"));
    return call_of(space, broker::Action{broker::RemoveSchedule{name}});
}

Decoded<Call> list_schedule(const Fields& fields, broker::Namespace space) {
    const auto offset = CMQ_TRY(fields.number("offset"));
    const auto limit = CMQ_TRY(fields.number("limit"));
    if (!offset && !limit) return call_of(space, broker::Question{broker::ListSchedules{}});
    if (limit == 0) return refuse(Row::out_of_range, "limit");
    return call_of(space,
                   broker::Question{broker::ListSchedulePage{
                       static_cast<std::uint64_t>(offset.value_or(0)),
                       limit ? static_cast<std::uint64_t>(*limit) : broker::schedule_page_max}});
}

Decoded<Call> get_results(const Fields& fields, broker::Namespace space) {
    broker::GetResults question{CMQ_TRY(queue_name(fields))};
    question.ticket = CMQ_TRY(ticket_of(fields));
    return call_of(space, broker::Question{question});
}

Decoded<Call> delete_results(const Fields& fields, broker::Namespace space) {
    broker::DeleteResults command{CMQ_TRY(queue_name(fields))};
    command.ticket = CMQ_TRY(ticket_of(fields));
    command.through = static_cast<std::uint64_t>(CMQ_TRY(fields.number("throughJob")).value_or(0));
    command.closes = CMQ_TRY(truth(fields, "close")).value_or(false);
    return call_of(space, broker::Action{command});
}

Decoded<Call> read_ticket(const Fields& fields, broker::Namespace space) {
    broker::ReadTicket question{CMQ_TRY(queue_name(fields))};
    question.ticket = CMQ_TRY(any_ticket_of(fields));
    question.after = CMQ_TRY(unsigned_or_zero(fields, "afterJob"));
    question.jobs = CMQ_TRY(unsigned_list(fields, "job"));
    if (CMQ_TRY(truth(fields, "running")).value_or(false)) {
        if (!question.jobs.empty()) return refuse(Row::out_of_range, "job");
        question.jobs = {broker::running_jobs};
    }
    if (question.after > 0 && !question.jobs.empty()) return refuse(Row::out_of_range, "afterJob");
    return call_of(space, broker::Question{std::move(question)});
}

Decoded<Call> list_job_digests(const Fields& fields, broker::Namespace space) {
    broker::ListJobDigests question{CMQ_TRY(queue_name(fields))};
    question.ticket = CMQ_TRY(any_ticket_of(fields));
    question.after = CMQ_TRY(unsigned_or_zero(fields, "afterJob"));
    return call_of(space, broker::Question{question});
}

Decoded<Call> list_tickets(const Fields& fields, broker::Namespace space) {
    broker::ListTickets question{CMQ_TRY(queue_name(fields))};
    question.from = CMQ_TRY(unsigned_or_zero(fields, "startSequence"));
    return call_of(space, broker::Question{question});
}

Decoded<Call> change_ticket(const Fields& fields, broker::Namespace space) {
    broker::ChangeTicket command{CMQ_TRY(queue_name(fields))};
    command.ticket = CMQ_TRY(any_ticket_of(fields));
    command.after = CMQ_TRY(unsigned_or_zero(fields, "afterJob"));
    const auto& names = broker::ticket_operation_names;
    const auto operation = CMQ_TRY(fields.required("operation"));
    const auto* name = std::ranges::find(names, operation);
    if (name == names.end()) return refuse(Row::out_of_range, "operation");
    command.operation = static_cast<broker::TicketOperation>(name - names.begin());
    if (broker::is_only_replayed(command.operation)) return refuse(Row::out_of_range, "operation");
    if (operation == "setHalt") CMQ_TRY(fields.required("haltAfter"));
    command.halt_after = CMQ_TRY(halt_after_of(fields));
    command.older_than = CMQ_TRY(
        within(fields, "olderThanSeconds", broker::Range{0, broker::finite_retention_max, 0}));
    if (command.older_than && operation != "delete")
        return refuse(Row::out_of_range, "olderThanSeconds");
    return call_of(space, broker::Action{command});
}

/// The trace of one message, or of a queue or topic; or the publish that has an SNS MessageId.
Decoded<Call> query_message_trace(const Fields& fields, broker::Namespace space) {
    broker::QueryTrack query{space, {}, {}, {}, Stamp::max()};
    query.id = CMQ_TRY(message_id_in(fields, "msgId")).value_or(broker::MessageId{});
    query.queue = fields.find("queueName").value_or(fields.find("topicName").value_or(""));
    if (const auto sns_id = fields.find("snsMessageId")) {
        if (!amazon::is_uuid(*sns_id) || query.id.value != 0 || !query.queue.empty())
            return refuse(Row::out_of_range, "snsMessageId");
        query.id = broker::by_sns_id;
        query.queue = *sns_id;
    }
    if (query.id.value == 0 && query.queue.empty()) return refuse(Row::missing, "msgId");
    if (fields.find("startTime")) query.from = CMQ_TRY(time_of(fields, "startTime"));
    if (fields.find("endTime")) query.to = CMQ_TRY(time_of(fields, "endTime"));
    const auto limit = CMQ_TRY(within(fields, "limit", broker::track_page));
    query.limit = static_cast<std::uint64_t>(limit.value_or(broker::track_page.usual));
    return Call{ClusterCall{std::move(query)}, {}};
}

/// Returns the messages that wait for a decision, in the form of PeekMessage.
Decoded<Call> list_transactions(const Fields& fields, broker::Namespace space) {
    CMQ_TRY(truth(fields, "withBodies"));  // The encoder uses it.
    const auto queue = CMQ_TRY(queue_name(fields));
    const auto from = CMQ_TRY(fields.number("startSequence")).value_or(0);
    const auto count = CMQ_TRY(within(fields, "numOfMsg", broker::peek));
    return call_of(space_of(space, broker::Kind::transaction),
                   broker::Question{
                       broker::Peek{queue,
                                    {},
                                    static_cast<std::uint64_t>(from),
                                    static_cast<std::uint32_t>(count.value_or(broker::peek.usual)),
                                    false}});
}

Decoded<Call> peek_message(const Fields& fields, broker::Namespace space) {
    CMQ_TRY(truth(fields, "withBodies"));  // The encoder uses it.
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::Peek peek{place.queue, {}, 0, 1};
    peek.deleted = fields.find("phase") != "undeleted";
    if (peek.deleted) peek.phase = CMQ_TRY(phase_of(fields));
    peek.from = static_cast<std::uint64_t>(CMQ_TRY(fields.number("startSequence")).value_or(0));
    peek.count = static_cast<std::uint32_t>(
        CMQ_TRY(within(fields, "numOfMsg", broker::peek)).value_or(broker::peek.usual));
    return call_of(place.space, broker::Question{peek});
}

}  // namespace decoders
}  // namespace cmq::protocol
