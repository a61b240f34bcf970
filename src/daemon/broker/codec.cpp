#include "broker/codec.h"

#include <algorithm>
#include <array>

#include "api/attributes.h"
#include "base/bytes.h"
#include "broker/tenant_fields.h"

namespace cmq::broker {
namespace {

// Logs keep these for ever: a number is never given a new meaning.
enum Tag : std::uint8_t {
    tag_found = 1,
    tag_create_queue = 2,
    tag_set_attributes = 3,
    tag_delete_queue = 4,
    tag_clear_queue = 5,
    tag_rewind_queue = 6,
    tag_send = 7,
    tag_receive = 8,
    tag_delete_messages = 9,
    tag_change_visibility = 10,
    tag_unreceive = 11,
    tag_tick = 12,
    tag_add_node = 13,
    tag_set_node = 14,
    tag_drop_node = 15,
    tag_raise_format = 16,
    tag_set_time = 17,
    tag_create_topic = 18,
    tag_publish = 19,
    tag_subscribe = 20,
    tag_set_subscription = 21,
    tag_unsubscribe = 22,
    tag_settle = 23,
    tag_cancel_message = 24,
    tag_move_messages = 25,
    tag_called = 26,  // before a whole command: the client that asked for it
    tag_add_schedule = 27,
    tag_remove_schedule = 28,
    tag_run_schedule = 29,
    tag_move_clock = 30,
    tag_end_transactions = 31,
    tag_skip_numbers = 32,
    tag_repair_query_limits = 33,
    tag_delete_selected = 34,
    tag_redrive_selected = 35,
    tag_create_namespace = 36,
    tag_set_namespace = 37,
    tag_delete_namespace = 38,
    tag_create_key = 39,
    tag_set_key = 40,
    tag_rotate_key = 41,
    tag_delete_key = 42,
    tag_declare_keys = 43,
    tag_set_audit_retention = 60,
    tag_record_call = 61,
    tag_advance_rotation = 70,
    tag_reseal = 71,
    tag_set_scale = 80,
    tag_change_layout = 81,
    tag_adopt_directory = 82,
    tag_begin_split = 83,
    tag_decide_split = 84,
    tag_become_shard = 85,
    tag_trim_shard = 86,
    tag_begin_epoch = 87,
    tag_end_recovery = 88,
    tag_pause_shard = 89,
    tag_deliver_outbox = 90,
    tag_confirm_outbox = 91,
    tag_delete_results = 92,
    tag_retire_shard = 93,
    tag_drop_shard = 94,
    tag_note_usage = 97,
    tag_reset_queue = 98,
    tag_release_selected = 99,
    tag_change_ticket = 100,
    tag_edit_message = 101,
};

constexpr unsigned trace_given = 1U << 6;
constexpr unsigned trace_on = 1U << 7;

/// Writes the numbers of version `since` that `changes` names: first a byte with a bit for each,
/// combined with the bits of `others`, then the values.
template <const auto& rows>
void put_numbers(Encoder& out, const auto& changes, FormatVersion since, unsigned others = 0) {
    for (unsigned bit = 1; const auto& row : by_tag<rows>) {
        if (row.since != since) continue;
        if (changes.*row.change) others |= bit;
        bit <<= 1;
    }
    out.u8(static_cast<std::uint8_t>(others));
    for (const auto& row : by_tag<rows>)
        if (row.since == since && changes.*row.change) out.zigzag(*(changes.*row.change));
}

/// Returns that first byte.
template <const auto& rows>
unsigned get_numbers(Decoder& in, auto& changes, FormatVersion since) {
    const unsigned given = in.u8();
    for (unsigned bit = 1; const auto& row : by_tag<rows>) {
        if (row.since != since) continue;
        if ((given & bit) != 0) changes.*row.change = in.zigzag();
        bit <<= 1;
    }
    return given;
}

constexpr unsigned interval_given = 1U << 4;
constexpr unsigned queries_given = 1U << 5;
constexpr unsigned fifo_given = 1U << 6;
constexpr unsigned fifo_on = 1U << 7;

/// Whether a command of `version` has the attributes of version 3, which a CreateTopic may omit.
bool has_later(const AttributeChanges& changes, FormatVersion version) {
    return version >= sqs_format || version_of(changes) >= topic_format;
}

void put(Encoder& out, std::optional<bool> choice) { out.u8(choice ? (*choice ? 2 : 1) : 0); }

std::optional<bool> get_choice(Decoder& in) {
    const auto choice = in.u8();
    return choice == 0 ? std::nullopt : std::optional(choice > 1);
}

void put(Encoder& out, std::optional<std::string_view> text) {
    out.u8(text ? 1 : 0).text(text.value_or(""));
}

std::optional<std::string_view> get_optional_text(Decoder& in) {
    const bool is_given = in.u8() != 0;
    const auto text = in.text();
    return is_given ? std::optional(text) : std::nullopt;
}

void put_third(Encoder& out, const AttributeChanges& changes) {
    put_numbers<queue_numbers>(out, changes, sqs_format);
    put(out, changes.dedup_by_content);
    put(out, changes.dedup_by_group);
    out.u8(changes.sqs_ranges).varint(changes.labels.size());
    for (const auto& [name, value] : changes.labels) put(out.text(name), value);
}

void get_third(Decoder& in, AttributeChanges& changes) {
    get_numbers<queue_numbers>(in, changes, sqs_format);
    changes.dedup_by_content = get_choice(in);
    changes.dedup_by_group = get_choice(in);
    changes.sqs_ranges = in.u8() != 0;
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const auto name = in.text();
        changes.labels.emplace_back(name, get_optional_text(in));
    }
}

void put(Encoder& out, const AttributeChanges& changes, FormatVersion version) {
    const auto trace = changes.trace ? trace_given | (*changes.trace ? trace_on : 0U) : 0U;
    put_numbers<queue_numbers>(out, changes, oldest_format, trace);
    if (!has_later(changes, version)) return;
    auto others = changes.fifo ? fifo_given | (*changes.fifo ? fifo_on : 0U) : 0U;
    if (changes.query_interval) others |= interval_given;
    if (changes.max_queries) others |= queries_given;
    put_numbers<queue_numbers>(out, changes, topic_format, others);
    out.u8(changes.dead_letters ? 1 : 0);
    if (changes.dead_letters) out.text(*changes.dead_letters);
    for (const auto& number : {changes.query_interval, changes.max_queries})
        if (number) out.zigzag(*number);
    if (version >= sqs_format) put_third(out, changes);
    if (version >= jobs_format) out.u8(changes.any_range);
    encode_tagged(queue_table, changes, version, out);
}

/// has_later  whether the fields of version 3 follow
AttributeChanges get_changes(Decoder& in, bool has_later, FormatVersion version) {
    AttributeChanges changes;
    const auto given = get_numbers<queue_numbers>(in, changes, oldest_format);
    if ((given & trace_given) != 0) changes.trace = (given & trace_on) != 0;
    if (!has_later) return changes;
    const auto later = get_numbers<queue_numbers>(in, changes, topic_format);
    if ((later & fifo_given) != 0) changes.fifo = (later & fifo_on) != 0;
    if (in.u8() != 0) changes.dead_letters = in.text();
    if ((later & interval_given) != 0) changes.query_interval = in.zigzag();
    if ((later & queries_given) != 0) changes.max_queries = in.zigzag();
    if (version >= sqs_format) get_third(in, changes);
    if (version >= jobs_format) changes.any_range = in.u8() != 0;
    decode_tagged(queue_table, changes, version, in);
    return changes;
}

void put(Encoder& out, const std::vector<std::uint64_t>& handles) {
    out.varint(handles.size());
    for (const auto handle : handles) out.u64(handle);
}

/// Reuses the memory of `handles`.
std::vector<std::uint64_t> get_handles(Decoder& in, std::vector<std::uint64_t>&& handles = {}) {
    const auto count = in.varint();
    handles.clear();
    handles.reserve(std::min<std::uint64_t>(count, in.left() / 8));
    for (std::uint64_t i = 0; i < count && in.ok(); ++i) handles.push_back(in.u64());
    return std::move(handles);
}

void put(Encoder& out, const std::vector<std::string_view>& texts) {
    out.varint(texts.size());
    for (const auto text : texts) out.text(text);
}

/// Reuses the memory of `texts`.
std::vector<std::string_view> get_texts(Decoder& in, std::vector<std::string_view>&& texts = {}) {
    const auto count = in.varint();
    texts.clear();
    texts.reserve(std::min<std::uint64_t>(count, in.left()));
    for (std::uint64_t i = 0; i < count && in.ok(); ++i) texts.push_back(in.text());
    return std::move(texts);
}

void put(Encoder& out, const std::optional<std::vector<std::string_view>>& texts) {
    out.u8(texts ? 1 : 0);
    if (texts) put(out, *texts);
}

std::optional<std::vector<std::string_view>> get_optional_texts(Decoder& in) {
    if (in.u8() == 0) return std::nullopt;
    return get_texts(in);
}

void put(Encoder& out, const Endpoint& endpoint) {
    out.u8(static_cast<std::uint8_t>(endpoint.protocol)).text(endpoint.address);
    out.text(endpoint.secret);
}

Endpoint get_endpoint(Decoder& in) {
    const auto protocol = static_cast<Protocol>(in.u8());
    const auto address = in.text();
    return {protocol, address, in.text()};
}

void put(Encoder& out, const std::vector<Selected>& messages) {
    out.varint(messages.size());
    for (const auto& [sequence, id] : messages) out.varint(sequence.value).varint(id.value);
}

void put(Encoder& out, const Report& report) {
    FieldWriter{out}.put(report.run);
    put(out.text(report.errors), report.bodies);
}

Report get_report(Decoder& in) {
    Report report;
    FieldReader{in}.get(report.run);
    report.errors = in.text();
    report.bodies = get_texts(in);
    return report;
}

std::string block_of(const Properties& properties) {
    std::string block;
    if (properties.empty()) return block;
    Encoder out(block);
    put(out.text(properties.routing_key), properties.tags);
    out.text(properties.group).varint(properties.attributes.size());
    for (const auto& [name, value] : properties.attributes) out.text(name).text(value);
    if (properties.priority != 0) out.u8(properties.priority);
    return block;
}

/// The commands that have `members` (broker/tenant_fields.h).
struct PutFields {
    Encoder& out;

    Encoder& tag(Tag value) const { return out.u8(value); }
    void fields(Tag value, const auto& command) const { FieldWriter{tag(value)}.put(command); }
    void key_change(Tag value, const auto& command) const {
        fields(value, command);
        if (command.traits().format < ledger_format) return;
        out.u8(command.force ? 1 : 0);
        if constexpr (requires { command.name; }) FieldWriter{out}.put(command.name);
    }
    void operator()(const CreateNamespace& command) const {
        fields(tag_create_namespace, command);
        if (command.traits().format >= shard_format) out.varint(command.home.value);
    }
    void operator()(const SetNamespace& command) const { fields(tag_set_namespace, command); }
    void operator()(const DeleteNamespace& command) const { fields(tag_delete_namespace, command); }
    void operator()(const CreateKey& command) const { fields(tag_create_key, command); }
    void operator()(const SetKey& command) const { key_change(tag_set_key, command); }
    void operator()(const RotateKey& command) const { fields(tag_rotate_key, command); }
    void operator()(const DeleteKey& command) const { key_change(tag_delete_key, command); }
    void operator()(const AdvanceRotation& command) const { fields(tag_advance_rotation, command); }
    void operator()(const Reseal& command) const { fields(tag_reseal, command); }
    void operator()(const DeclareKeys& command) const { fields(tag_declare_keys, command); }
    void operator()(const SetAuditRetention& set) const { fields(tag_set_audit_retention, set); }
    void operator()(const RecordCall& command) const { fields(tag_record_call, command); }
    void operator()(const SetScale& command) const { fields(tag_set_scale, command); }
    void operator()(const ChangeLayout& command) const { fields(tag_change_layout, command); }
    void operator()(const AdoptDirectory& command) const { fields(tag_adopt_directory, command); }
    void operator()(const BeginSplit& command) const { fields(tag_begin_split, command); }
    void operator()(const DecideSplit& command) const { fields(tag_decide_split, command); }
    void operator()(const BecomeShard& command) const { fields(tag_become_shard, command); }
    void operator()(const TrimShard& command) const { fields(tag_trim_shard, command); }
    void operator()(const BeginEpoch& command) const { fields(tag_begin_epoch, command); }
    void operator()(const EndRecovery& command) const { fields(tag_end_recovery, command); }
    void operator()(const PauseShard& command) const { fields(tag_pause_shard, command); }
    void operator()(const RetireShard& command) const { fields(tag_retire_shard, command); }
    void operator()(const NoteUsage& command) const { fields(tag_note_usage, command); }
    void operator()(const DropShard& command) const { fields(tag_drop_shard, command); }
    void operator()(const ConfirmOutbox& command) const { fields(tag_confirm_outbox, command); }
    void operator()(const DeleteResults& command) const {
        tag(tag_delete_results).text(command.queue).text(command.ticket);
        out.varint(command.through).u8(command.closes);
    }
    void operator()(const ChangeTicket& command) const {
        tag(tag_change_ticket).text(command.queue).text(command.ticket);
        out.u8(static_cast<std::uint8_t>(command.operation)).varint(command.after);
        if (command.traits().format >= outcome_format) FieldWriter{out}.put(command.halt_after);
    }
    void operator()(const DeliverOutbox& command) const {
        FieldWriter{tag(tag_deliver_outbox).text(command.queue).varint(command.outbox)}.put(
            command.messages);
        out.text(command.block).u8(command.ends).varint(command.after).text(command.source);
        put(out.u8(static_cast<std::uint8_t>(command.intake)), command.bodies);
        if (command.traits().format < ledger_format) return;
        out.u8(command.is_probe);
        for (const auto& message : command.messages) out.text(message.origin_errors);
    }
};

struct Put : PutFields {
    FormatVersion version;  // of the command

    using PutFields::operator();
    void operator()(const FoundCluster& found) const { tag(tag_found).text(found.secret); }
    void operator()(const CreateQueue& create) const {
        put(tag(tag_create_queue).text(create.queue), create.attributes, version);
    }
    void operator()(const SetQueueAttributes& set) const {
        put(tag(tag_set_attributes).text(set.queue), set.attributes, version);
    }
    void operator()(const DeleteQueue& command) const { tag(tag_delete_queue).text(command.queue); }
    void operator()(const ClearQueue& command) const {
        tag(command.resets ? tag_reset_queue : tag_clear_queue).text(command.queue);
    }
    void operator()(const RewindQueue& command) const {
        tag(tag_rewind_queue).text(command.queue).zigzag(milliseconds_of(command.to));
    }
    void operator()(const Send& send) const {
        tag(tag_send).text(send.queue).zigzag(send.delay).text(send.dedup_id);
        put(out, send.bodies);
        if (version < topic_format) return;
        put(out.text(send.stream.source), send.stream.positions);
        out.text(block_of(send.properties));
        if (version >= sqs_format)
            out.u8(static_cast<std::uint8_t>(send.dedup_by))
                .u8(send.skips_delay)
                .u32(send.counted_bytes);
        if (version >= jobs_format) out.zigzag(milliseconds_of(send.at));
        if (version >= ledger_format)
            put(out.text(send.ticket).varint(send.attempts), send.follows);
        if (version >= successor_format)
            put(out.varint(send.redeliveries).varint(send.first_job), send.lines);
        if (version >= outcome_format) FieldWriter{out}.put(send.halt_after);
    }
    void operator()(const Receive& receive) const {
        tag(tag_receive).text(receive.queue).varint(receive.count);
        if (version >= transaction_format) out.zigzag(receive.visibility_timeout);
        if (version == sqs_format) out.varint(receive.attempt);
        if (version < outcome_format) return;
        FieldWriter{out}.put(receive.worker);
        FieldWriter{out}.put(receive.peers);
        if (version >= format_19) FieldWriter{out}.put(receive.just_failed);
    }
    void operator()(const DeleteMessages& command) const {
        put(tag(tag_delete_messages).text(command.queue), command.handles);
        if (command.report) put(out.u8(command.may_be_late), *command.report);
    }
    void operator()(const ChangeVisibility& change) const {
        tag(tag_change_visibility).text(change.queue).u64(change.handle).zigzag(change.timeout);
        if (version >= jobs_format) out.text(change.reason).u8(change.dead_letter);
        if (version >= jobs_format) out.u8(change.delay ? 1 : 0);
        if (change.delay) out.zigzag(*change.delay);
        if (version >= successor_format) out.u8(change.needs_lease).u8(change.report ? 1 : 0);
        if (change.report) put(out, *change.report);
    }
    void operator()(const DeleteSelected& command) const {
        put(tag(tag_delete_selected).text(command.queue), command.messages);
        if (version >= ledger_format) FieldWriter{out}.put(command.consumes);
    }
    void operator()(const ReleaseSelected& command) const {
        put(tag(tag_release_selected).text(command.queue), command.messages);
        FieldWriter{out}.put(command.delay);
        FieldWriter{out}.put(command.only_delayed);
        if (version >= successor_format) put(out, command.attempts);
    }
    void operator()(const EditMessage& edit) const {
        tag(tag_edit_message).text(edit.queue).varint(edit.message.sequence.value);
        put(out.varint(edit.message.id.value), edit.bodies);
        out.varint(edit.replaced.index.value).u32(edit.replaced.slot).text(edit.block);
    }
    void operator()(const RedriveSelected& command) const {
        put(tag(tag_redrive_selected).text(command.queue), command.messages);
        if (version >= ledger_format) FieldWriter{out}.put(command.targets);
    }
    void operator()(const Unreceive& command) const {
        put(tag(tag_unreceive).text(command.queue), command.handles);
    }
    void operator()(const Tick&) const { tag(tag_tick); }
    void operator()(const AddNode& add) const {
        tag(tag_add_node).text(add.token).zigzag(milliseconds_of(add.token_expires));
        out.text(add.peer_address).text(add.endpoint).text(add.zone).varint(add.replaces.value);
        out.varint(add.knows.value).text(add.key);
        if (version >= shard_format) out.varint(add.copies.value);
    }
    void operator()(const SetTime& set) const {
        tag(tag_set_time).zigzag(milliseconds_of(set.now)).zigzag(milliseconds_of(set.wall));
        out.u8(set.confirmed ? 1 : 0);
    }
    void operator()(const SetNode& set) const {
        tag(tag_set_node).varint(set.node.value);
        out.text(set.peer_address).text(set.endpoint).text(set.zone);
        if (version >= FormatVersion{2}) out.text(set.key);
        if (version >= tenant_format) out.text(set.name);
    }
    void operator()(const CreateTopic& create) const {
        tag(tag_create_topic).text(create.topic).u8(static_cast<std::uint8_t>(create.filter));
        out.u8(has_later(create.attributes, version) ? 1 : 0);
        put(out, create.attributes, version);
    }
    void operator()(const Publish& publish) const {
        tag(tag_publish).text(publish.topic).text(publish.dedup_id);
        put(out.text(block_of(publish.properties)), publish.bodies);
        if (version >= sqs_format)
            out.u8(static_cast<std::uint8_t>(publish.dedup_by)).u8(publish.has_envelope);
    }
    void operator()(const Subscribe& subscribe) const {
        tag(tag_subscribe).text(subscribe.topic).text(subscribe.name);
        put(out, subscribe.to);
        put(out, subscribe.tags);
        put(out, subscribe.bindings);
        put_numbers<subscription_numbers>(out.zigzag(subscribe.lifetime), subscribe.attributes,
                                          topic_format);
        out.u8(static_cast<std::uint8_t>(subscribe.retry));
        out.u8(static_cast<std::uint8_t>(subscribe.content));
        if (version >= sqs_format) out.text(subscribe.policy).u8(subscribe.policy_of_body);
        encode_tagged(subscription_table, subscribe.attributes, version, out);
        if (version >= format_19) FieldWriter{out}.put(subscribe.may_lack_queue);
    }
    void operator()(const SetSubscription& set) const {
        tag(tag_set_subscription).text(set.topic).text(set.name);
        put(out, set.tags);
        put(out, set.bindings);
        out.u8(set.to ? 1 : 0);
        if (set.to) put(out, *set.to);
        put_numbers<subscription_numbers>(out, set.attributes, topic_format);
        out.u8(set.retry ? static_cast<std::uint8_t>(*set.retry) : 0);
        out.u8(set.content ? static_cast<std::uint8_t>(*set.content) : 0);
        put(out, set.secret);
        if (version < sqs_format) return;
        put(out, set.policy);
        put(out, set.policy_of_body);
        encode_tagged(subscription_table, set.attributes, version, out);
        if (version >= ledger_format) FieldWriter{out}.put(set.keep_old_secret);
    }
    void operator()(const Settle& settle) const {
        put(tag(tag_settle).text(settle.queue), settle.delivered);
        put(out, settle.untried);
        out.varint(settle.failed).zigzag(settle.retry_after).text(settle.failure);
        out.u8(settle.anew ? 1 : 0);
        if (version >= jobs_format) out.text(settle.reason);
    }
    void operator()(const CancelMessage& cancel) const {
        tag(tag_cancel_message).text(cancel.queue).varint(cancel.id.value);
        out.u8(cancel.delay ? 1 : 0).zigzag(cancel.delay.value_or(0));
    }
    void operator()(const MoveMessages& move) const {
        tag(tag_move_messages).text(move.queue).text(move.to).varint(move.from).varint(move.count);
        if (version >= ledger_format) FieldWriter{out.u8(move.concludes)}.put(move.targets);
        if (version >= successor_format) FieldWriter{out}.put(move.allows_oversize);
    }
    void operator()(const AddSchedule& add) const {
        tag(tag_add_schedule).text(add.name).text(add.queue).text(add.body);
        out.zigzag(add.every).text(add.cron).text(add.time_zone);
    }
    void operator()(const RemoveSchedule& command) const {
        tag(tag_remove_schedule).text(command.name);
    }
    void operator()(const RunSchedule& run) const {
        tag(tag_run_schedule).varint(run.id).zigzag(milliseconds_of(run.due));
        put(out.zigzag(milliseconds_of(run.next)), run.bodies);
        if (run.failure) out.text(*run.failure);
    }
    void operator()(const MoveClock& move) const {
        put(tag(tag_move_clock).zigzag(move.by), move.still);
        if (move.keeps_leases || move.hold) out.u8(move.keeps_leases ? 1 : 0);
        if (move.hold) out.zigzag(*move.hold);
    }
    void operator()(const EndTransactions& command) const {
        put(tag(tag_end_transactions).text(command.queue), command.committed);
        put(out, command.rolled_back);
    }
    void operator()(const SkipNumbers& skip) const {
        tag(tag_skip_numbers).zigzag(milliseconds_of(skip.now));
        if (version >= ledger_format) out.text(skip.audited_as);
    }
    void operator()(const RepairQueryLimits& repair) const {
        tag(tag_repair_query_limits).varint(repair.limits.size());
        for (const auto& [queue, limit] : repair.limits) out.varint(queue.value).zigzag(limit);
    }
    void operator()(const Unsubscribe& command) const {
        tag(tag_unsubscribe).text(command.topic).text(command.name);
    }
    void operator()(const DropNode& drop) const { tag(tag_drop_node).varint(drop.node.value); }
    void operator()(const RaiseFormat& raise) const {
        tag(tag_raise_format).varint(raise.to.value).varint(raise.heard.size());
        for (const auto node : raise.heard) out.varint(node.value);
    }
};

Action get_move_clock(Decoder& in, FormatVersion version) {
    MoveClock move{in.zigzag()};
    move.still = get_choice(in);
    move.keeps_leases = version >= ledger_format && in.u8() != 0;
    if (version >= successor_format) move.hold = in.zigzag();
    return move;
}

Action get_end_transactions(Decoder& in) {
    EndTransactions command;
    command.queue = in.text();
    command.committed = get_handles(in);
    command.rolled_back = get_handles(in);
    return command;
}

Action get_repair_query_limits(Decoder& in) {
    RepairQueryLimits repair;
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const QueueId queue{in.varint()};
        repair.limits.emplace_back(queue, in.zigzag());
    }
    return repair;
}

Action get_set_time(Decoder& in) {
    SetTime set;
    set.now = stamp_of(in.zigzag());
    set.wall = stamp_of(in.zigzag());
    set.confirmed = in.u8() != 0;
    return set;
}

// These read the fields one by one, as function arguments are evaluated in any order.
Status get_send(Decoder& in, FormatVersion version, Send& send,
                std::vector<std::string_view>&& spare) {
    send.queue = in.text();
    send.delay = in.zigzag();
    send.dedup_id = in.text();
    send.bodies = get_texts(in, std::move(spare));
    if (version >= topic_format) {
        send.stream.source = in.text();
        send.stream.positions = get_handles(in);
        send.block = in.text();
        if (!send.block.empty()) send.properties = CMQ_TRY(decode_properties(send.block));
    }
    if (version >= sqs_format) {
        send.dedup_by = static_cast<DedupBy>(in.u8());
        send.skips_delay = in.u8() != 0;
        send.counted_bytes = in.u32();
    }
    if (version >= jobs_format) send.at = stamp_of(in.zigzag());
    if (version >= ledger_format) {
        send.ticket = in.text();
        FieldReader{in}.get(send.attempts);
        send.follows = get_texts(in);
    }
    if (version >= successor_format) {
        FieldReader{in}.get(send.redeliveries);
        send.first_job = in.varint();
        send.lines = get_handles(in);
    }
    if (version >= outcome_format) FieldReader{in}.get(send.halt_after);
    return {};
}

void get_receive(Decoder& in, FormatVersion version, Receive& receive) {
    receive.queue = in.text();
    // More than fits is far out of range anyhow, and stays so.
    receive.count = static_cast<std::uint32_t>(std::min<std::uint64_t>(in.varint(), UINT32_MAX));
    if (version >= transaction_format) receive.visibility_timeout = in.zigzag();
    receive.sqs_rules = version == sqs_format;
    if (receive.sqs_rules) receive.attempt = in.varint();
    if (version < outcome_format) return;
    FieldReader{in}.get(receive.worker);
    FieldReader{in}.get(receive.peers);
    if (version >= format_19) FieldReader{in}.get(receive.just_failed);
}

void get_delete_messages(Decoder& in, FormatVersion version, DeleteMessages& command,
                         std::vector<std::uint64_t>&& spare) {
    command.queue = in.text();
    command.handles = get_handles(in, std::move(spare));
    command.may_be_late = version >= ledger_format ? in.u8() != 0 : version >= sqs_format;
    if (version >= ledger_format) command.report = get_report(in);
}

Action get_rewind(Decoder& in) {
    RewindQueue command;
    command.queue = in.text();
    command.to = stamp_of(in.zigzag());
    return command;
}

Action get_change_visibility(Decoder& in, FormatVersion version) {
    ChangeVisibility change;
    change.queue = in.text();
    change.handle = in.u64();
    change.timeout = in.zigzag();
    bool has_delay = version >= topic_format;
    if (version >= jobs_format) {
        change.reason = in.text();
        change.dead_letter = in.u8() != 0;
        has_delay = in.u8() != 0;
    }
    if (has_delay) change.delay = in.zigzag();
    if (version >= successor_format) change.needs_lease = in.u8() != 0;
    if (version >= successor_format ? in.u8() != 0 : version >= ledger_format)
        change.report = get_report(in);
    return change;
}

template <class WithSelected, class... Field>
Action get_selected(Decoder& in, FormatVersion version, Field WithSelected::*... last) {
    WithSelected command;
    command.queue = in.text();
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const Sequence sequence{in.varint()};
        command.messages.push_back({sequence, MessageId{in.varint()}});
    }
    if (version >= ledger_format) (FieldReader{in}.get(command.*last), ...);
    if constexpr (std::is_same_v<WithSelected, ReleaseSelected>)
        if (version >= successor_format) command.attempts = get_handles(in);
    return command;
}

Result<Action> get_edit(Decoder& in) {
    EditMessage edit{in.text(), {{in.varint()}, {in.varint()}}, get_texts(in)};
    edit.replaced = {{in.varint()}, in.u32()};
    edit.block = in.text();
    CMQ_TRY(decode_properties(edit.block));
    return edit;
}

Action get_add_node(Decoder& in, FormatVersion version) {
    AddNode add;
    add.token = in.text();
    add.token_expires = stamp_of(in.zigzag());
    add.peer_address = in.text();
    add.endpoint = in.text();
    add.zone = in.text();
    add.replaces.value = in.varint();
    add.knows.value = in.varint();
    add.key = in.text();
    if (version >= shard_format) add.copies.value = in.varint();
    return add;
}

Action get_raise_format(Decoder& in) {
    RaiseFormat raise;
    raise.to.value = in.varint();
    const auto count = in.varint();
    for (std::uint64_t i = 0; i < count && in.ok(); ++i) raise.heard.push_back(NodeId{in.varint()});
    return raise;
}

Action get_set_node(Decoder& in, FormatVersion version) {
    SetNode set;
    set.node.value = in.varint();
    set.peer_address = in.text();
    set.endpoint = in.text();
    set.zone = in.text();
    if (version >= FormatVersion{2}) set.key = in.text();
    if (version >= tenant_format) set.name = in.text();
    return set;
}

Action get_create_topic(Decoder& in, FormatVersion version) {
    CreateTopic create;
    create.topic = in.text();
    create.filter = static_cast<FilterType>(in.u8());
    const bool has_later = in.u8() != 0;
    create.attributes = get_changes(in, has_later, version);
    return create;
}

Result<Action> get_publish(Decoder& in, FormatVersion version) {
    Publish publish;
    publish.topic = in.text();
    publish.dedup_id = in.text();
    publish.block = in.text();
    publish.properties = CMQ_TRY(decode_properties(publish.block));
    publish.bodies = get_texts(in);
    if (version >= sqs_format) {
        publish.dedup_by = static_cast<DedupBy>(in.u8());
        publish.has_envelope = in.u8() != 0;
    }
    return publish;
}

Action get_subscribe(Decoder& in, FormatVersion version) {
    Subscribe subscribe;
    subscribe.topic = in.text();
    subscribe.name = in.text();
    subscribe.to = get_endpoint(in);
    subscribe.tags = get_texts(in);
    subscribe.bindings = get_texts(in);
    subscribe.lifetime = in.zigzag();
    get_numbers<subscription_numbers>(in, subscribe.attributes, topic_format);
    subscribe.retry = static_cast<Retry>(in.u8());
    subscribe.content = static_cast<Content>(in.u8());
    if (version >= sqs_format) {
        subscribe.policy = in.text();
        subscribe.policy_of_body = in.u8() != 0;
    }
    decode_tagged(subscription_table, subscribe.attributes, version, in);
    if (version >= format_19) FieldReader{in}.get(subscribe.may_lack_queue);
    return subscribe;
}

Action get_cancel_message(Decoder& in) {
    CancelMessage cancel;
    cancel.queue = in.text();
    cancel.id.value = in.varint();
    const bool has_delay = in.u8() != 0;
    if (const auto delay = in.zigzag(); has_delay) cancel.delay = delay;
    return cancel;
}

Action get_move_messages(Decoder& in, FormatVersion version) {
    MoveMessages move;
    move.queue = in.text();
    move.to = in.text();
    move.from = in.varint();
    move.count = static_cast<std::uint32_t>(std::min<std::uint64_t>(in.varint(), UINT32_MAX));
    if (version < ledger_format) return move;
    move.concludes = in.u8() != 0;
    FieldReader{in}.get(move.targets);
    if (version >= successor_format) FieldReader{in}.get(move.allows_oversize);
    return move;
}

Action get_add_schedule(Decoder& in) {
    AddSchedule add;
    add.name = in.text();
    add.queue = in.text();
    add.body = in.text();
    add.every = in.zigzag();
    add.cron = in.text();
    add.time_zone = in.text();
    return add;
}

Action get_run_schedule(Decoder& in, FormatVersion version) {
    RunSchedule run;
    run.id = in.varint();
    run.due = stamp_of(in.zigzag());
    run.next = stamp_of(in.zigzag());
    run.bodies = get_texts(in);
    if (version >= content_format) run.failure = in.text();
    return run;
}

Action get_unsubscribe(Decoder& in) {
    Unsubscribe command;
    command.topic = in.text();
    command.name = in.text();
    return command;
}

Action get_set_subscription(Decoder& in, FormatVersion version) {
    SetSubscription set;
    set.topic = in.text();
    set.name = in.text();
    set.tags = get_optional_texts(in);
    set.bindings = get_optional_texts(in);
    if (in.u8() != 0) set.to = get_endpoint(in);
    get_numbers<subscription_numbers>(in, set.attributes, topic_format);
    if (const auto retry = in.u8(); retry != 0) set.retry = static_cast<Retry>(retry);
    if (const auto content = in.u8(); content != 0) set.content = static_cast<Content>(content);
    set.secret = get_optional_text(in);
    if (version >= sqs_format) {
        set.policy = get_optional_text(in);
        set.policy_of_body = get_choice(in);
    }
    decode_tagged(subscription_table, set.attributes, version, in);
    if (version >= ledger_format) FieldReader{in}.get(set.keep_old_secret);
    return set;
}

Action get_skip_numbers(Decoder& in, FormatVersion version) {
    SkipNumbers skip{stamp_of(in.zigzag())};
    if (version >= ledger_format) skip.audited_as = in.text();
    return skip;
}

Action get_settle(Decoder& in, FormatVersion version) {
    Settle settle;
    settle.queue = in.text();
    settle.delivered = get_handles(in);
    settle.untried = get_handles(in);
    settle.failed = in.varint();
    settle.retry_after = in.zigzag();
    settle.failure = in.text();
    settle.anew = in.u8() != 0;
    if (version >= jobs_format) settle.reason = in.text();
    return settle;
}

template <class WithAttributes>
Action get_attributes(Decoder& in, FormatVersion version) {
    WithAttributes command;
    command.queue = in.text();
    command.attributes = get_changes(in, version >= topic_format, version);
    return command;
}

Action get_change_ticket(Decoder& in, FormatVersion version) {
    ChangeTicket command{in.text(), in.text(), TicketOperation{in.u8()}, in.varint()};
    if (version >= outcome_format) FieldReader{in}.get(command.halt_after);
    return command;
}

Action get_unreceive(Decoder& in) {
    Unreceive command;
    command.queue = in.text();
    command.handles = get_handles(in);
    return command;
}

template <class WithMembers>
Action get_fields(Decoder& in) {
    WithMembers command;
    FieldReader{in}.get(command);
    return command;
}

Result<Action> get_deliver_outbox(Decoder& in, FormatVersion version) {
    DeliverOutbox command;
    command.queue = in.text();
    command.outbox = in.varint();
    FieldReader{in}.get(command.messages);
    command.block = in.text();
    CMQ_TRY(decode_properties(command.block));
    command.ends = in.u8() != 0;
    command.after = in.varint();
    command.source = in.text();
    command.intake = static_cast<Intake>(in.u8());
    command.bodies = get_texts(in);
    if (version >= ledger_format) {
        command.is_probe = in.u8() != 0;
        for (auto& message : command.messages) message.origin_errors = in.text();
    }
    return Action{std::move(command)};
}

/// Commands that are new in `shard_format`.
Result<Action> get_shard_action(Decoder& in, unsigned tag, FormatVersion version) {
    switch (tag) {
        case tag_set_scale:
            return get_fields<SetScale>(in);
        case tag_change_layout:
            return get_fields<ChangeLayout>(in);
        case tag_adopt_directory:
            return get_fields<AdoptDirectory>(in);
        case tag_begin_split:
            return get_fields<BeginSplit>(in);
        case tag_decide_split:
            return get_fields<DecideSplit>(in);
        case tag_become_shard:
            return get_fields<BecomeShard>(in);
        case tag_trim_shard:
            return get_fields<TrimShard>(in);
        case tag_begin_epoch:
            return get_fields<BeginEpoch>(in);
        case tag_end_recovery:
            return get_fields<EndRecovery>(in);
        case tag_pause_shard:
            return get_fields<PauseShard>(in);
        case tag_retire_shard:
            return get_fields<RetireShard>(in);
        case tag_note_usage:
            return get_fields<NoteUsage>(in);
        case tag_drop_shard:
            return get_fields<DropShard>(in);
        case tag_deliver_outbox:
            return get_deliver_outbox(in, version);
        case tag_confirm_outbox:
            return get_fields<ConfirmOutbox>(in);
    }
    return fail(Code::corrupt, "command: unknown tag " + std::to_string(tag));
}

Action get_create_namespace(Decoder& in, FormatVersion version) {
    CreateNamespace command;
    FieldReader{in}.get(command);
    if (version >= shard_format) command.home.value = in.varint();
    return command;
}

template <class Change>
Action get_key_change(Decoder& in, FormatVersion version) {
    Change command;
    FieldReader{in}.get(command);
    if (version < ledger_format) return command;
    command.force = in.u8() != 0;
    if constexpr (requires { command.name; }) FieldReader{in}.get(command.name);
    return command;
}

/// Commands that are new in `tenant_format`, or later.
Result<Action> get_tenant_action(Decoder& in, unsigned tag, FormatVersion version) {
    switch (tag) {
        case tag_create_namespace:
            return get_create_namespace(in, version);
        case tag_set_namespace:
            return get_fields<SetNamespace>(in);
        case tag_delete_namespace:
            return get_fields<DeleteNamespace>(in);
        case tag_create_key:
            return get_fields<CreateKey>(in);
        case tag_set_key:
            return get_key_change<SetKey>(in, version);
        case tag_rotate_key:
            return get_fields<RotateKey>(in);
        case tag_delete_key:
            return get_key_change<DeleteKey>(in, version);
        case tag_advance_rotation:
            return get_fields<AdvanceRotation>(in);
        case tag_reseal:
            return get_fields<Reseal>(in);
        case tag_declare_keys:
            return get_fields<DeclareKeys>(in);
        case tag_set_audit_retention:
            return get_fields<SetAuditRetention>(in);
        case tag_record_call:
            return get_fields<RecordCall>(in);
    }
    return get_shard_action(in, tag, version);
}

/// Commands that are new in version 3, or later.
Result<Action> get_later_action(Decoder& in, unsigned tag, FormatVersion version) {
    switch (tag) {
        case tag_create_topic:
            return get_create_topic(in, version);
        case tag_publish:
            return get_publish(in, version);
        case tag_subscribe:
            return get_subscribe(in, version);
        case tag_unsubscribe:
            return get_unsubscribe(in);
        case tag_set_subscription:
            return get_set_subscription(in, version);
        case tag_settle:
            return get_settle(in, version);
        case tag_cancel_message:
            return get_cancel_message(in);
        case tag_move_messages:
            return get_move_messages(in, version);
        case tag_delete_selected:
            return get_selected(in, version, &DeleteSelected::consumes);
        case tag_release_selected:
            return get_selected(in, version, &ReleaseSelected::delay,
                                &ReleaseSelected::only_delayed);
        case tag_redrive_selected:
            return get_selected(in, version, &RedriveSelected::targets);
        case tag_delete_results:
            return Action{DeleteResults{in.text(), in.text(), in.varint(), in.u8() != 0}};
        case tag_edit_message:
            return get_edit(in);
        case tag_change_ticket:
            return get_change_ticket(in, version);
        case tag_add_schedule:
            return get_add_schedule(in);
        case tag_remove_schedule:
            return Action{RemoveSchedule{in.text()}};
        case tag_run_schedule:
            return get_run_schedule(in, version);
        case tag_move_clock:
            return get_move_clock(in, version);
        case tag_end_transactions:
            return get_end_transactions(in);
        case tag_repair_query_limits:
            return get_repair_query_limits(in);
        case tag_skip_numbers:
            return get_skip_numbers(in, version);
    }
    return get_tenant_action(in, tag, version);
}

/// All commands but those that CommandReader decodes in place.
Result<Action> get_action(Decoder& in, unsigned tag, FormatVersion version) {
    switch (tag) {
        case tag_found:
            return Action{FoundCluster{in.text()}};
        case tag_create_queue:
            return get_attributes<CreateQueue>(in, version);
        case tag_set_attributes:
            return get_attributes<SetQueueAttributes>(in, version);
        case tag_delete_queue:
            return Action{DeleteQueue{in.text()}};
        case tag_clear_queue:
        case tag_reset_queue:
            return Action{ClearQueue{in.text(), tag == tag_reset_queue}};
        case tag_rewind_queue:
            return get_rewind(in);
        case tag_change_visibility:
            return get_change_visibility(in, version);
        case tag_unreceive:
            return get_unreceive(in);
        case tag_tick:
            return Action{Tick{}};
        case tag_add_node:
            return get_add_node(in, version);
        case tag_set_node:
            return get_set_node(in, version);
        case tag_drop_node:
            return Action{DropNode{NodeId{in.varint()}}};
        case tag_set_time:
            return get_set_time(in);
        case tag_raise_format:
            return get_raise_format(in);
    }
    return get_later_action(in, tag, version);
}

}  // namespace

Result<Properties> decode_properties(std::string_view block) {
    if (block.empty()) return Properties{};
    Decoder in(block);
    Properties properties;
    properties.routing_key = in.text();
    properties.tags = get_texts(in);
    properties.group = in.text();
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const auto name = in.text();
        properties.attributes.emplace_back(name, in.text());
    }
    if (in.left() > 0) properties.priority = in.u8();
    if (!in.done()) return fail(Code::corrupt, "properties of a message: not what was written");
    return properties;
}

Traits traits_of(const Action& action) {
    return std::visit([](const auto& command) { return command.traits(); }, action);
}

const std::vector<std::string_view>& bodies_of(const Action& action) {
    static const std::vector<std::string_view> none;
    const auto* bodies =
        std::visit([](const auto& command) { return command.traits().payload.bodies; }, action);
    return bodies ? *bodies : none;
}

Command with_bodies(Command command, std::size_t first, std::size_t count) {
    command.caller = {};
    // The traits point into `command`, which is not const.
    if (auto* bodies =
            const_cast<std::vector<std::string_view>*>(traits_of(command.action).payload.bodies)) {
        const auto begin = bodies->begin() + static_cast<std::ptrdiff_t>(first);
        *bodies = {begin, begin + static_cast<std::ptrdiff_t>(count)};
    }
    if (auto* send = std::get_if<Send>(&command.action)) {
        send->dedup_id = {};
        send->stream = {};
        send->follows.clear();
        send->lines.clear();
    }
    if (auto* publish = std::get_if<Publish>(&command.action)) {
        publish->dedup_id = {};
        publish->has_envelope &= count == 2;
    }
    if (auto* deliver = std::get_if<DeliverOutbox>(&command.action)) deliver->messages.clear();
    return command;
}

void encode(const Command& command, std::string& out) {
    Encoder encoder(out);
    if (!command.caller.empty()) {
        std::string called;
        encode(Command{command.space, command.action}, called);
        encoder.u8(byte_of(std::max(version_of(called), topic_format)));
        encoder.varint(command.space.value).u8(tag_called).text(command.caller).text(called);
        return;
    }
    const auto version = version_of(command.action);
    encoder.u8(byte_of(version)).varint(command.space.value);
    std::visit(Put{{encoder}, version}, command.action);
}

/// Picks the field inside the visit, so that the compiler leaves out the other traits.
FormatVersion version_of(const Action& action) {
    return std::visit([](const auto& command) { return command.traits().format; }, action);
}

FormatVersion version_of(std::string_view bytes) { return {Decoder(bytes).u8()}; }

Namespace namespace_in(std::string_view bytes) {
    Decoder in(bytes);
    (void)in.u8();  // the version
    return {in.varint()};
}

bool is_publish(std::string_view bytes) {
    const auto tag_in = [](Decoder& in) {
        (void)in.u8();      // the version
        (void)in.varint();  // the namespace
        return in.u8();
    };
    Decoder in(bytes);
    if (const auto tag = tag_in(in); tag != tag_called) return tag == tag_publish;
    (void)in.text();  // the caller
    Decoder called(in.text());
    return tag_in(called) == tag_publish;
}

Status CommandReader::read_action(Decoder& in, FormatVersion version) {
    auto& action = command_.action;
    if (auto* last = std::get_if<Send>(&action)) spare_bodies_.swap(last->bodies);
    if (auto* last = std::get_if<DeleteMessages>(&action)) spare_handles_.swap(last->handles);
    const auto tag = in.u8();
    if (tag == tag_send)
        return get_send(in, version, action.emplace<Send>(), std::move(spare_bodies_));
    if (tag == tag_receive) {
        get_receive(in, version, action.emplace<Receive>());
    } else if (tag == tag_delete_messages) {
        get_delete_messages(in, version, action.emplace<DeleteMessages>(),
                            std::move(spare_handles_));
    } else {
        action = CMQ_TRY(get_action(in, tag, version));
    }
    return {};
}

Status CommandReader::read_bare(std::string_view bytes) {
    Decoder in(bytes);
    const FormatVersion version{in.u8()};
    if (!in.ok()) return fail(Code::corrupt, "command: no bytes");
    if (version > newest_format()) return tl::unexpected(too_new(version, newest_format()));
    command_.space = {in.varint()};
    command_.caller = {};
    CMQ_TRY(read_action(in, version));
    if (!in.done()) {
        return fail(Code::corrupt, in.ok() ? "command: bytes after its end" : "command: cut short");
    }
    if (version != version_of(command_.action))
        return fail(Code::corrupt, "command: says nothing of version " +
                                       std::to_string(version.value) + ", which it begins with");
    return {};
}

Status CommandReader::read(std::string_view bytes) {
    Decoder in(bytes);
    const FormatVersion version{in.u8()};
    const Namespace space{in.varint()};
    if (in.u8() != tag_called || version < topic_format || version > newest_format())
        return read_bare(bytes);
    const auto caller = in.text();
    const auto called = in.text();
    if (!in.done() || caller.empty()) return fail(Code::corrupt, "command: no caller");
    CMQ_TRY(read_bare(called));
    if (command_.space != space || std::max(version_of(called), topic_format) != version)
        return fail(Code::corrupt, "command: is not what its caller asked for");
    command_.caller = caller;
    return {};
}

Result<Command> decode(std::string_view bytes) {
    CommandReader reader;
    CMQ_TRY(reader.read(bytes));
    return std::move(reader.command());
}

}  // namespace cmq::broker
