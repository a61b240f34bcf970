#include "broker/digest.h"

#include <string>

#include "base/hash.h"
#include "broker/apply/core.h"

namespace cmq::broker {
namespace {

// These three read the fields in memory, not the queue's row: a field that the row leaves out by
// mistake is lost at a restart, and that must show.

void summarize_identity(const Queue& queue, Encoder& out) {
    out.varint(queue.id().value).varint(queue.space.value).text(queue.name);
    out.zigzag(milliseconds_of(queue.created));
}

void summarize_attributes(const Queue& queue, Encoder& out) {
    auto attributes = queue.attributes;
    if (queue.limit_needs_repair) attributes.max_receives = 0;
    for (const auto part : {oldest_format, topic_format, sqs_format})
        fixed_fields(FieldWriter{out}, attributes, part, part);
    encode_tagged(queue_table, attributes, version_of(attributes), out);
    out.u8(queue.in_order ? 1 : 0).zigzag(milliseconds_of(queue.modified));
}

void summarize_counters(const Queue& queue, Encoder& out) {
    // Earlier releases do not count `retrying`, and must get the same digest.
    const auto& [undeleted, leased, delayed, returned, done, retrying] = queue.tally;
    out.varint(undeleted).varint(leased).varint(delayed).varint(returned).varint(done);
    out.varint(queue.next).varint(queue.next_lease).varint(queue.dedup.next);
    if (queue.ledger) FieldWriter{out}(queue.throttle, *queue.ledger);
    if (queue.role == QueueRole::ticket)
        out.varint(queue.jobs.finished).varint(queue.jobs.succeeded);
    if (queue.jobs.needs_successor_format())
        out.text(queue.jobs.owner)
            .u8(queue.jobs.is_complete ? 1 : 0)
            .varint(queue.jobs.ended_prefix);
    if (queue.jobs.control != TicketControl{}) FieldWriter{out}(queue.jobs.control);
    if (queue.failed_attempts > 0) out.varint(queue.failed_attempts);
}

}  // namespace

Digest digest_of(const Core& core) {
    Digest digest;
    digest.index = core.applied;
    digest.catalogue = core.directory.hash(core.topics.hash(core.schedules.hash(0)));
    digest.catalogue = core.shards.hash(core.audit_log.hash(core.tenants.hash(digest.catalogue)));
    std::string bytes;
    Encoder(bytes).varint(core.next_queue).varint(core.next_message);
    digest.counters = xxh3(bytes);
    if (core.format >= tenant_format)  // a sum, as the order of the table may differ
        for (const auto& [space, stored] : core.store.stored_bytes)
            if (stored > 0) digest.counters += xxh3(std::to_string(stored), space);
    const auto add = [&bytes](std::uint64_t& sum, const Queue& queue, auto summarize) {
        bytes.clear();
        Encoder out(bytes);
        summarize(queue, out);
        sum = xxh3(bytes, sum);
    };
    for (const auto& [id, queue] : core.queues) {
        if (queue.ended) continue;
        add(digest.catalogue, queue, summarize_identity);
        add(digest.attributes, queue, summarize_attributes);
        add(digest.counters, queue, summarize_counters);
    }
    return digest;
}

}  // namespace cmq::broker
