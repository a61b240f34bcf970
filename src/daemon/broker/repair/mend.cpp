#include "broker/repair/mend.h"

#include <algorithm>
#include <bit>
#include <set>
#include <span>

#include "broker/apply/apply_outboxes.h"
#include "broker/apply/core.h"
#include "broker/repair/audit.h"
#include "broker/repair/known_topics.h"
#include "broker/repair/salvage_tenants.h"

namespace cmq::broker {
namespace {

bool lies_before(BodyAt a, BodyAt b) {
    return std::pair(a.index, a.slot) < std::pair(b.index, b.slot);
}

/// All that is known of a queue.
struct Found {
    Found(Key key, Totals& totals) : queue(key, totals) {}

    Queue queue;
    bool nameless = false;  // its own row is lost, and with it how it was called
    std::map<std::uint64_t, Chunk> chunks;
    std::map<std::uint64_t, Block> blocks;
    std::map<std::uint64_t, Block> filled;  // from the log
    std::map<std::uint64_t, Held> held;

    Bits existing(const Block& block) const { return block.below(queue.next); }
    Bits undeleted(const Block& block) const {
        const auto masks = block.masks(queue.rewinds, queue.floors);
        return existing(block) & ~(masks.done | masks.gone);
    }
};

std::vector<MessageId> undeleted_in(const std::map<std::uint64_t, Block>& blocks) {
    std::vector<MessageId> messages;
    for (const auto& [number, block] : blocks)
        for (const auto& extent : block.extents)
            for (auto bits = extent.bits() & ~(block.done | block.gone); bits != 0;
                 bits &= bits - 1) {
                const auto offset = static_cast<std::uint64_t>(std::countr_zero(bits));
                messages.push_back(block.stored(block.base() + offset).id);
            }
    std::ranges::sort(messages);
    return messages;
}

void skip_lost(std::uint64_t& counter, const Evidence& evidence) {
    if (evidence.lost_commands) counter = skipped(counter, evidence.now);
}

bool lacks(const Evidence& evidence, const Found& found, std::uint64_t number) {
    if (found.blocks.contains(number)) return false;
    const auto chunk = found.chunks.find(number / chunk_blocks);
    if (chunk != found.chunks.end()) return chunk->second.has(number);
    return !evidence.knows_block({found.queue.key.major, number});
}

bool lacks_some(const Evidence& evidence, const Found& found, std::uint64_t from,
                std::uint64_t to) {
    for (auto number = from / block_messages; number * block_messages < to; ++number)
        if (lacks(evidence, found, number)) return true;
    return false;
}

/// Whether the queue takes dead letters. The log has where those were sent first, not that they
/// came here.
bool takes_dead_letters(const std::map<std::uint64_t, Found>& queues, const Queue& queue) {
    return std::ranges::any_of(queues, [&](const auto& entry) {
        const auto& other = entry.second.queue;
        return space_of(other.space, Kind::queue) == queue.space &&
               other.attributes.dead_letters == queue.name;
    });
}

bool is_over(const Found& found, const Block& block) {
    const auto existing = found.existing(block);
    const bool can_grow = block.end() > found.queue.next && !found.queue.ended;
    return (block.gone & existing) == existing && !can_grow;
}

/// Drops the damaged rows of the audit log, or all if the rest contradict each other.
void keep_readable_audit(RowMap& rows, Mended& mended) {
    std::size_t lost = 0;
    for (const auto& row : rows.scan(Table::audit)) {
        if (AuditLog::can_load(row)) continue;
        rows.put(Row{row.table, row.key, {}});
        ++lost;
    }
    if (Flush scratch; !AuditLog(scratch).load(rows)) {
        rows.drop(Table::audit);
        mended.forgotten.push_back("the audit log");
    } else if (lost > 0) {
        mended.forgotten.push_back("rows of the audit log: " + std::to_string(lost));
    }
}

/// Ids of queues tell of the shard, too, so the loss of all its rows is noticed.
bool knows_its_shard(std::uint64_t group, RowMap& rows, const Options& options) {
    if (Flush scratch; !Shards(group, scratch).load(rows)) return false;
    RowMap few;
    for (const auto table : {Table::state, Table::shard, Table::owner}) few.write(rows.scan(table));
    Core core(group, few, options);
    return !core.load() || !few.read(Table::state, Key{}) ||
           core.next_queue == core.shards.in_own_range(core.next_queue);
}

const LoggedSend* send_at(const Evidence& evidence, BodyAt body) {
    const auto after =
        std::ranges::upper_bound(evidence.sends, body, lies_before, [](const LoggedSend& send) {
            return BodyAt{send.index, send.slot};
        });
    if (after == evidence.sends.begin()) return nullptr;
    const auto& send = *std::prev(after);
    return send.index == body.index && body.slot < send.slot + send.count ? &send : nullptr;
}

bool is_edit(const Evidence& evidence, BodyAt body) {
    const auto* send = send_at(evidence, body);
    return send != nullptr && send->edited;
}

BodyAt original_of(const Evidence& evidence, BodyAt body) {
    while (is_edit(evidence, body) && lies_before(send_at(evidence, body)->replaced, body))
        body = send_at(evidence, body)->replaced;
    return body;
}

void report_edit(const LoggedSend& edit, Mended& mended) {
    auto loss = lost_edit(edit.queue, edit.edited.value().id);
    if (std::ranges::count(mended.forgotten, loss) == 0)
        mended.forgotten.push_back(std::move(loss));
}

class Mender {
public:
    Mender(std::uint64_t group, RowMap& rows, const Evidence& evidence, const Options& options)
        : rows_(rows), evidence_(evidence), core_(group, own_row_, options), topics_(rows) {}

    Mended run() {
        read_state();
        read_queues();
        read_blocks();
        read_held();
        number_sends();
        find_topics();
        find_subscribers();
        for (auto at = queues_.begin(); at != queues_.end();)
            if (name(at->second)) {
                ++at;
            } else {  // nobody could receive from it
                if (auto messages = undeleted_in(at->second.blocks); !messages.empty())
                    mended_.given_up.push_back({"(name lost)", std::move(messages)});
                at = queues_.erase(at);
            }
        find_lost_queues();
        for (auto& [id, found] : queues_) {
            fill(found);
            give_up_bodyless(found);
            std::erase_if(found.blocks,
                          [&](const auto& entry) { return is_over(found, entry.second); });
            check_held(found);
            move_cursor(found);
        }
        write();
        return std::move(mended_);
    }

private:
    void read_state() {
        for (const auto table : {Table::state, Table::shard, Table::owner})
            own_row_.write(rows_.scan(table));
        const bool known = core_.load() && own_row_.read(Table::state, Key{});
        if (core_.secret.empty()) core_.secret = evidence_.secret;
        if (known) return;
        core_.format = evidence_.format;
        core_.applied = evidence_.applied;
        for (const auto& send : evidence_.sends) core_.clock = std::max(core_.clock, send.born);
        state_lost_ = true;
    }

    /// Nameless until its own row is read.
    Found& queue_of(QueueId id) {
        const auto [at, is_new] =
            queues_.try_emplace(id.value, Key{id.value, 0}, core_.store.totals);
        if (is_new) at->second.nameless = true;
        return at->second;
    }
    Found& queue_of(const Row& row) { return queue_of(QueueId{row.key.major}); }

    void read_queues() {
        for (const auto& row : rows_.scan(Table::queue)) {
            auto& found = queue_of(row);
            if (row.key.minor == 0) {
                found.nameless = !found.queue.decode(*row.value);
                if (found.nameless) found.queue.set_name(found.queue.space, {});
                continue;
            }
            auto& chunk = found.chunks.try_emplace(row.key.minor - 1, row.key).first->second;
            if (!chunk.decode(*row.value)) found.chunks.erase(row.key.minor - 1);
        }
    }

    void read_blocks() {
        for (const auto& row : rows_.scan(Table::block)) {
            auto& blocks = queue_of(row).blocks;
            auto& block = blocks.try_emplace(row.key.minor, row.key).first->second;
            if (!block.decode(*row.value)) blocks.erase(row.key.minor);
        }
    }

    void read_held() {
        for (const auto& row : rows_.scan(Table::held)) {
            auto& all = queue_of(row).held;
            auto& held = all.try_emplace(row.key.minor, row.key).first->second;
            if (!held.decode(*row.value)) all.erase(row.key.minor);
        }
    }

    /// The id of a send's first message, inferred from a known id before or after it.
    struct InferredId {
        std::uint64_t id = 0;      // 0: not known
        bool is_doubtful = false;  // other commands between the two may have used ids
    };

    std::vector<InferredId> ids_from_earlier(const std::vector<std::uint64_t>& known) const {
        const auto& sends = evidence_.sends;
        std::vector<InferredId> all(sends.size());
        for (std::size_t at = 0; at < sends.size(); ++at) {
            all[at].id = known[at];
            if (known[at] != 0 || at == 0 || all[at - 1].id == 0 || !sends[at].follows) continue;
            all[at] = {all[at - 1].id + sends[at - 1].count,
                       all[at - 1].is_doubtful || sends[at].may_skip_ids};
        }
        // The state's counter confirms the last ones, which have no known id after them.
        const auto next = core_.shards.message_prefix() | core_.next_message;
        if (!state_lost_ && !all.empty() && all.back().id + sends.back().count == next)
            for (auto at = all.size(); at-- > 0 && all[at].is_doubtful;)
                all[at].is_doubtful = false;
        return all;
    }

    std::vector<InferredId> ids_from_later(const std::vector<std::uint64_t>& known) const {
        const auto& sends = evidence_.sends;
        std::vector<InferredId> all(sends.size());
        for (auto at = sends.size(); at-- > 0;) {
            all[at].id = known[at];
            const auto next = at + 1;
            if (known[at] != 0 || next == sends.size() || all[next].id == 0) continue;
            const auto id = all[next].id - sends[at].count;
            if (sends[next].follows && is_id(id))
                all[at] = {id, all[next].is_doubtful || sends[next].may_skip_ids};
        }
        return all;
    }

    /// Finds the id of each send's first message. Ids rise by one from body to body, so a known id
    /// gives those of the sends before and after it. Where the two ways differ, a send in between
    /// was refused or another command used ids; nobody knows which, so the id stays unknown. So
    /// does a doubtful id that the other way does not confirm: it may be another message's.
    void number_sends() {
        ids_ = ids_in_blocks();
        const auto forward = ids_from_earlier(ids_);
        const auto backward = ids_from_later(ids_);
        for (std::size_t at = 0; at < ids_.size(); ++at) {
            const bool has_both = forward[at].id != 0 && backward[at].id != 0;
            const auto& found = forward[at].id != 0 ? forward[at] : backward[at];
            const bool holds = has_both ? forward[at].id == backward[at].id : !found.is_doubtful;
            ids_[at] = holds ? found.id : 0;
        }
        if (!state_lost_) return;
        const auto counter = counter_in(last_id_);
        core_.next_message = skipped(counter);
        core_.next_queue =
            core_.shards.in_own_range(queues_.empty() ? 1 : queues_.rbegin()->first + 1);
    }

    /// Of the first message of each send; 0: no block names it.
    std::vector<std::uint64_t> ids_in_blocks() {
        std::map<LogIndex, std::uint64_t> first_ids;
        for (const auto& [id, found] : queues_)
            for (const auto& [number, block] : found.blocks)
                for (const auto& extent : block.extents) {
                    if (!block.results.empty()) break;  // An output has the id of its job.
                    const auto* send = send_at(evidence_, {extent.index, extent.slot});
                    const bool is_envelope = send && send->has_envelope && extent.slot > send->slot;
                    if (send ? !send->is_delivery && !send->edited : extent.earlier == 0)
                        first_ids[extent.index] =
                            extent.shown().value - (extent.slot - is_envelope);
                    last_id_ = std::max(last_id_, extent.first.value + extent.count - 1);
                }
        std::vector<std::uint64_t> ids;
        for (const auto& send : evidence_.sends) {
            const auto known = first_ids.find(send.index);
            ids.push_back(known == first_ids.end() ? 0 : known->second + send.slot);
        }
        return ids;
    }

    bool is_id(std::uint64_t id) const {
        return id > core_.shards.group << shard_shift && id <= last_id_;
    }

    Found* find(Namespace space, std::string_view name) {
        for (auto& [id, found] : queues_)
            if (!found.queue.ended && found.queue.space == space && found.queue.name == name)
                return &found;
        return nullptr;
    }

    void call(Found& found, Namespace space, std::string name) {
        restore(found, {space, std::move(name), {}, 0, 0, {}});
    }

    /// Topics, subscriptions and the queues in which messages wait refer to one another: what is
    /// lost on one side is made anew from the other, as far as possible.
    void find_topics() {
        std::vector<QueueId> waiting;
        for (const auto& [id, found] : queues_) {
            if (found.nameless || found.queue.ended) continue;
            if (found.queue.role == QueueRole::topic && !topics_.has_topic(QueueId{id})) {
                topics_.restore(QueueId{id});
                mended_.forgotten.push_back("whether topic " + found.queue.name +
                                            " chooses by tags or by routing keys");
            }
            if (found.queue.role == QueueRole::subscription) waiting.push_back(QueueId{id});
        }
        for (const auto id : waiting) find_topic_of(queues_.at(id.value));
        for (const auto id : topics_.topics())
            if (queue_of(id).queue.name.empty() && !name_by_messages(id)) {
                mended_.forgotten.push_back("a topic without a name, and its subscriptions");
                topics_.drop(id);
            }
        for (const auto& [id, subscription] : topics_.subscriptions())
            if (auto& found = queue_of(id); found.queue.name.empty()) {
                const auto& topic = queues_.at(subscription.topic().value).queue;
                call(found, space_of(topic.space, Kind::subscription),
                     topic.name + ".recovered-" + std::to_string(id.value));
                adapt(found.queue, subscription);
                auto& kept_for = found.queue.attributes.retention;
                kept_for = std::max(kept_for, subscription.attributes.retention);
            }
    }

    /// Gives a topic the name to which the messages were published that wait for its subscriptions.
    bool name_by_messages(QueueId topic) {
        for (const auto& [id, subscription] : topics_.subscriptions()) {
            if (subscription.topic() != topic) continue;
            for (const auto& [number, block] : queue_of(id).blocks)
                for (const auto& extent : block.extents) {
                    const auto* send = send_at(evidence_, {extent.index, extent.slot});
                    if (!send || !send->is_publish() || find(send->space, send->queue)) continue;
                    call(queue_of(topic), send->space, send->queue);
                    return true;
                }
        }
        return false;
    }

    void find_topic_of(Found& waiting) {
        const auto id = waiting.queue.id();
        const auto space = space_of(waiting.queue.space, Kind::topic);
        const auto name = waiting.queue.name.substr(0, waiting.queue.name.rfind('.'));
        const auto* known = topics_.subscription(id);
        auto* topic = find(space, name);
        if (!topic) {
            topic = &queue_of(known ? known->topic() : QueueId{core_.next_queue++});
            call(*topic, space, name);
        }
        if (known) return;
        topics_.restore(topic->queue.id(), id, core_.format);
        mended_.forgotten.push_back("what subscription " + waiting.queue.name +
                                    " chose, and where it went");
        adapt(waiting.queue, *topics_.subscription(id));
    }

    /// Where each publish went, as far as is known.
    void find_subscribers() {
        for (const auto& send : evidence_.sends) {
            const auto* topic = send.is_publish() ? find(send.space, send.queue) : nullptr;
            subscribers_.push_back(topic ? topics_.subscribers(topic->queue.id(), send)
                                         : std::vector<QueueId>());
        }
    }

    /// The subscription through which a publish came to the queue; null: there is none.
    const Subscription* subscription_to(std::size_t at, const Queue& queue) const {
        for (const auto id : subscribers_[at]) {
            const auto* subscription = topics_.subscription(id);
            const bool names_it = subscription->protocol == Protocol::queue &&
                                  space_of(evidence_.sends[at].space, Kind::queue) == queue.space &&
                                  subscription->address == queue.name;
            if (id == queue.id() || names_it) return subscription;
        }
        return nullptr;
    }

    /// Gives a queue without a row the name that its messages were sent to. False: none is known.
    bool name(Found& found) {
        if (!found.queue.name.empty()) return true;
        if (!found.blocks.empty() && !found.blocks.begin()->second.results.empty())
            return false;  // It was a ticket.
        for (const auto& [number, block] : found.blocks)
            for (const auto& extent : block.extents)
                if (const auto* send = send_at(evidence_, {extent.index, extent.slot})) {
                    if (!send->is_publish()) {
                        restore(found, *send);
                        return true;
                    }
                    if (name_by_subscriber(found, *send)) return true;
                }
        return false;
    }

    /// Of the queues that subscriptions name, it can only be one that is missing.
    bool name_by_subscriber(Found& found, const LoggedSend& publish) {
        const auto space = space_of(publish.space, Kind::queue);
        for (const auto id : subscribers_[static_cast<std::size_t>(&publish - &evidence_.sends[0])])
            if (const auto& to = *topics_.subscription(id);
                to.protocol == Protocol::queue && !find(space, to.address)) {
                call(found, space, to.address);
                return true;
            }
        return false;
    }

    /// Makes queues anew that have no rows left, with what was sent to them.
    void find_lost_queues() {
        std::set<std::pair<Namespace, std::string>> known;
        for (const auto& [id, found] : queues_)
            if (!found.queue.ended) known.emplace(found.queue.space, found.queue.name);
        for (const auto& send : evidence_.sends) {
            const auto owner = owner_of(core_.shards.owners(), core_.shards.layout(),
                                        owned_name(send.space, send.queue));
            if (send.over || send.is_publish() || send.edited || owner != core_.shards.id() ||
                !known.emplace(send.space, send.queue).second)
                continue;
            const Key key{core_.next_queue++, 0};
            auto& found = queues_.try_emplace(key.major, key, core_.store.totals).first->second;
            found.nameless = true;
            restore(found, send);
        }
    }

    void restore(Found& found, const LoggedSend& send) {
        auto& queue = found.queue;
        queue.set_name(send.space, send.queue);
        queue.attributes = usual_attributes();
        queue.attributes.fifo = kind_of(send.space) == Kind::queue && is_fifo_name(send.queue);
        if (kind_of(send.space) == Kind::queue && core_.format >= jobs_format)
            queue.attributes.retention = forever;  // any other might be shorter than the lost one
        if (kind_of(send.space) == Kind::subscription && core_.format >= format_20)
            queue.attributes.retention = forever;
        queue.modified = core_.clock;
        for (const auto& [id, other] : queues_)  // a live queue has the name: this one was deleted
            queue.ended |= !other.nameless && !other.queue.ended &&
                           other.queue.space == send.space && other.queue.name == send.queue;
        if (!found.blocks.empty()) {
            const auto& youngest = found.blocks.rbegin()->second;
            const auto& last = youngest.extents.empty() ? Extent{} : youngest.extents.back();
            queue.next = youngest.base() + last.offset + last.count;
        }
        if (!found.held.empty()) queue.next = std::max(queue.next, found.held.rbegin()->first + 1);
        for (const auto& [sequence, held] : found.held)
            queue.next_lease = std::max(queue.next_lease, held.lease);
        queue.next_lease = skipped(queue.next_lease);
        queue.dedup.next = skipped(0);
        const auto kind = kind_of(queue.space);
        const std::string what = kind == Kind::topic          ? "topic "
                                 : kind == Kind::subscription ? "subscription "
                                                              : "queue ";
        mended_.forgotten.push_back("the settings of " + what + queue.name);
    }

    /// Messages that the log has for the queue, rising.
    std::vector<Stored> logged(const Queue& queue) const {
        std::vector<Stored> all;
        for (std::size_t at = 0; at < evidence_.sends.size(); ++at) {
            const auto& send = evidence_.sends[at];
            const auto* through = subscription_to(at, queue);
            const bool was_sent =
                !send.is_publish() && send.space == queue.space && send.queue == queue.name;
            if (send.over || send.edited || !(through || was_sent)) continue;
            if (send.born < queue.created || send.born < queue.floor_born) continue;
            const auto first = send.slot + (send.has_envelope && through->wants_envelope());
            for (std::uint32_t body = 0; body < send.count - send.has_envelope; ++body) {
                const MessageId id{ids_[at] == 0 ? 0 : ids_[at] + body};
                all.push_back({{send.index, first + body}, id, send.born});
            }
        }
        return all;
    }

    /// Restores lost blocks: between two known blocks lie the messages that the log has there.
    void fill(Found& found) {
        auto& queue = found.queue;
        const auto from = queue.floors.retention;
        if (!found.nameless && !lacks_some(evidence_, found, from, queue.next)) return;
        const auto* subscription = topics_.subscription(queue.id());
        const bool passes_on = subscription && subscription->protocol == Protocol::queue;
        if (found.nameless && passes_on && found.blocks.empty()) {  // it was probably empty
            mended_.forgotten.push_back("what waited for subscription " + queue.name +
                                        ", if anything did");
            return;
        }
        if (is_outbox(queue))
            mended_.forgotten.push_back("some of the messages on their way to " +
                                        std::string(destination_of(queue)));
        if (takes_dead_letters(queues_, queue))
            mended_.forgotten.push_back("some of the dead letters in queue " + queue.name);
        bool is_filtered = false;  // its lost blocks get all that was published
        for (std::size_t at = 0; at < evidence_.sends.size(); ++at)
            if (const auto* through = subscription_to(at, queue))
                is_filtered |= through->policy.has_value();
        if (is_filtered)
            mended_.forgotten.push_back("which messages a filter policy kept out of queue " +
                                        queue.name);
        const auto all = logged(queue);
        std::vector<Stored> surplus;
        auto first = all.begin();
        auto sequence = from;
        for (const auto& [number, block] : found.blocks) {
            auto extents = block.extents;  // An edited body is out of order in the log.
            std::erase_if(extents, [this](const Extent& one) {
                return is_edit(evidence_, {one.index, one.slot});
            });
            if (extents.empty()) continue;
            const auto& next = extents.front();
            const auto& last = extents.back();
            const auto before = std::lower_bound(
                first, all.end(), BodyAt{next.index, next.slot},
                [](const Stored& stored, BodyAt body) { return lies_before(stored.body, body); });
            place(found, sequence, block.base() + next.offset, {first, before}, surplus);
            sequence = block.base() + last.offset + last.count;
            first = std::lower_bound(
                before, all.end(), BodyAt{last.index, last.slot + last.count},
                [](const Stored& stored, BodyAt body) { return lies_before(stored.body, body); });
        }
        if (found.nameless) {  // nobody knows how many there were
            surplus.insert(surplus.end(), first, all.end());
        } else {
            place(found, sequence, queue.next, {first, all.end()}, surplus);
        }
        account_for_edits(found, surplus);
        found.blocks.merge(found.filled);
        for (const auto& stored : surplus) append(found, stored);
        queue.due.retention = core_.clock;  // the next tick finds the right time
    }

    /// Only a row proves that an edit was not refused. Without one, the message gets the oldest
    /// body that the log still has, and the edit is reported.
    void account_for_edits(const Found& found, std::vector<Stored>& surplus) {
        const auto& queue = found.queue;
        for (const auto& edit : evidence_.sends) {
            if (!edit.edited || edit.over || edit.born < queue.created ||
                space_of(edit.space, Kind::queue) != space_of(queue.space, Kind::queue))
                continue;
            const auto sequence = edit.edited->sequence.value;
            const auto is_original = [&](const Stored& one) { return one.body == edit.replaced; };
            const auto keeps = [&](const std::map<std::uint64_t, Block>& blocks) {
                const auto at = blocks.find(sequence / block_messages);
                return at != blocks.end() && at->second.extent(sequence) &&
                       is_edit(evidence_, at->second.stored(sequence).body);
            };
            const auto* original = send_at(evidence_, edit.replaced);
            if (edit.queue != queue.name || edit.space != queue.space) {
                // A dead letter may have been redriven after its edit.
                if (edit.queue == queue.attributes.dead_letters ||
                    (original && original->queue == queue.name))
                    report_edit(edit, mended_);
            } else if (keeps(found.blocks) || keeps(found.filled)) {
                std::erase_if(surplus, is_original);
            } else if (sequence >= queue.floors.retention &&
                       lacks(evidence_, found, sequence / block_messages)) {
                report_edit(edit, mended_);
                if (!original) surplus.push_back({{edit.index, edit.slot}, {}, core_.clock});
            }
        }
    }

    /// Puts `stored` into the sequences [from, to). If they are as many, each gets its own again;
    /// those that do not fit go to `surplus`.
    void place(Found& found, std::uint64_t from, std::uint64_t to, std::span<const Stored> stored,
               std::vector<Stored>& surplus) {
        if (!lacks_some(evidence_, found, from, to)) return;
        const auto space = to - from;
        if (stored.size() > space) {
            const auto many = stored.size() - space;
            surplus.insert(surplus.end(), stored.begin(), stored.begin() + static_cast<long>(many));
            stored = stored.subspan(many);
        }
        const bool exact = stored.size() == space;
        auto sequence = to - stored.size();
        for (const auto& message : stored) {
            const auto number = sequence / block_messages;
            const bool is_known = found.blocks.contains(number);
            if (!is_known && (!exact || lacks(evidence_, found, number)))
                put(found, sequence, message);
            if (is_known && !exact) surplus.push_back(message);  // it may be another one
            ++sequence;
        }
    }

    void put(Found& found, std::uint64_t sequence, Stored stored) {
        const auto number = sequence / block_messages;
        const auto [at, is_new] =
            found.filled.try_emplace(number, Key{found.queue.key.major, number});
        auto& block = at->second;
        if (is_new) block.gone = found.existing(block);
        if (is_new) block.epoch = found.queue.rewinds.epoch();
        const auto held = found.held.find(sequence);
        if (held != found.held.end() &&
            original_of(evidence_, held->second.stored.body) == stored.body)
            stored = held->second.stored;
        add(block, sequence, stored);
    }

    void append(Found& found, const Stored& stored) {
        auto& queue = found.queue;
        const auto number = queue.next / block_messages;
        const auto [at, is_new] = found.blocks.try_emplace(number, Key{queue.key.major, number});
        auto& block = at->second;
        if (is_new) block.gone = block.below(queue.next);
        if (is_new) block.epoch = queue.rewinds.epoch();
        add(block, queue.next++, stored);
    }

    void add(Block& block, std::uint64_t sequence, const Stored& stored) {
        const auto id = stored.id.value != 0
                            ? stored.id
                            : MessageId{core_.shards.message_prefix() | core_.next_message++};
        block.gone &= ~block.bit(sequence);
        block.append({static_cast<std::uint8_t>(sequence - block.base()), 1, 0, stored.body.slot,
                      stored.body.index, id, stored.born});
        const auto* send = send_at(evidence_, stored.body);
        if (send && core_.format >= tenant_format && !send->sizes.empty())
            block.set_size(sequence, send->sizes.at(stored.body.slot - send->slot));
        ++mended_.again;
    }

    void give_up_bodyless(Found& found) {
        std::vector<MessageId> messages;
        for (auto& [number, block] : found.blocks) {
            Bits lost = 0;
            for (const auto& extent : block.extents)
                if (!evidence_.has_body(extent.index)) lost |= extent.bits();
            lost &= found.existing(block) & ~block.gone;
            if (lost == 0) continue;
            for (auto bits = lost & found.undeleted(block); bits != 0; bits &= bits - 1)
                messages.push_back(
                    block.stored(block.base() + static_cast<std::uint64_t>(std::countr_zero(bits)))
                        .id);
            block.gone |= lost;
            block.done &= ~lost;
            block.drop_dead();
        }
        std::ranges::sort(messages);
        if (!messages.empty()) mended_.given_up.push_back({found.queue.name, std::move(messages)});
    }

    /// Drops held messages that contradict their blocks.
    void check_held(Found& found) {
        std::erase_if(found.held, [&](const auto& entry) {
            const auto& [sequence, held] = entry;
            if (sequence < found.queue.floors.retention) return false;  // to be swept
            const auto block = found.blocks.find(sequence / block_messages);
            if (block == found.blocks.end()) return true;
            const bool there = (found.undeleted(block->second) & block->second.bit(sequence)) != 0;
            return !there || block->second.stored(sequence) != held.stored;
        });
    }

    /// Moves the cursor back to the first undeleted message that it passed and that nobody holds.
    void move_cursor(Found& found) {
        auto& cursor = found.queue.cursor;
        for (const auto& [number, block] : found.blocks)
            for (auto bits = found.undeleted(block) & block.below(cursor); bits != 0;
                 bits &= bits - 1) {
                const auto sequence =
                    block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
                if (found.held.contains(sequence)) continue;
                cursor = sequence;
                return;
            }
    }

    void write() {
        Flush flush;
        Stripes stripes{flush};
        keep_readable_others();
        for (const auto table :
             {Table::queue, Table::block, Table::held, Table::stripe, Table::group})
            rows_.drop(table);
        for (auto& [id, found] : queues_) write(found, stripes);
        skip_lost(core_.next_message, evidence_);
        auto queue_counter = counter_in(core_.next_queue);
        skip_lost(queue_counter, evidence_);
        core_.next_queue = core_.shards.in_own_range(queue_counter);
        flush.begin(core_.row());
        std::vector<Row> rows;
        while (flush.take(1'000, rows)) continue;
        rows_.write(std::move(rows));
    }

    /// Drops other rows that State::load would refuse.
    void keep_readable_others() {
        Flush scratch;
        for (auto& row : rows_.scan(Table::dedup))
            if (!queues_.contains(row.key.major) || !Dedup(core_.store.time).load(scratch, row))
                rows_.put(Row{row.table, row.key, {}});
        topics_.write(rows_);
        std::set<Namespace> in_use;
        for (const auto& [id, found] : queues_)
            if (!found.queue.ended && !is_outbox(found.queue))
                in_use.insert(space_of(found.queue.space, Kind::queue));
        for (auto& loss : salvage_tenants(rows_, core_, std::move(in_use)))
            mended_.forgotten.push_back(std::move(loss));
        keep_readable_audit(rows_, mended_);
        if (!Streams(scratch).load(rows_)) {
            rows_.drop(Table::stream);
            mended_.forgotten.push_back(
                "how far other clusters have pushed: what was under way may come again");
        }
        if (!Outboxes(scratch).load(rows_)) {
            rows_.drop(Table::outbox);
            mended_.forgotten.emplace_back(
                "how far other shards have delivered: what was under way may come again");
        }
        if (!Schedules(scratch).load(rows_)) {
            rows_.drop(Table::schedule);
            mended_.forgotten.push_back("messages that recur: add them again");
        }
        if (Directory(scratch).load(rows_.scan(Table::node))) return;
        rows_.drop(Table::node);
        mended_.forgotten.push_back("the directory of nodes");
    }

    /// A message without its links. The log has the groups and priorities of those in lost blocks.
    Member unlinked(const Queue& queue, const Block& block, std::uint64_t sequence) const {
        Member member{static_cast<std::uint8_t>(sequence - block.base()), digest_of_group({})};
        std::uint8_t priority = 0;
        if (const auto known = block.member(sequence)) {
            member.group = known->group;
            priority = known->grouping().priority;
        } else if (const auto* send = send_at(evidence_, block.stored(sequence).body)) {
            member.group = digest_of_group(send->group);
            priority = send->priority;
        }
        if (priority != 0 || is_ranked(queue.attributes)) member.priority = priority;
        return member;
    }

    /// Rebuilds the chains of a queue's groups.
    void chain(Found& found) {
        const auto& attributes = found.queue.attributes;
        std::map<std::uint64_t, Group> groups;
        for (auto& [number, block] : found.blocks) {
            block.drop_dead();
            const auto undeleted = found.undeleted(block);
            for (auto bits = found.existing(block) & ~block.gone; bits != 0; bits &= bits - 1) {
                const auto sequence =
                    block.base() + static_cast<std::uint64_t>(std::countr_zero(bits));
                auto member = unlinked(found.queue, block, sequence);
                const auto key = chain_of(attributes, member.grouping());
                const auto [at, is_new] = groups.try_emplace(key, Key{block.key.major, key});
                auto& group = at->second;
                if (is_new) {
                    group.since = sequence;
                } else {
                    auto& its_block = found.blocks.at(group.last / block_messages);
                    auto older = its_block.member(group.last).value();
                    older.after = member.before = sequence - group.last;
                    its_block.members.put(older);
                }
                const bool is_passed = is_ranked(attributes) && found.held.contains(sequence);
                if (!is_passed && (undeleted & block.bit(sequence)) != 0)
                    group.first = std::min(group.first, sequence);
                block.members.put(member);
                group.last = sequence;
            }
        }
        for (const auto& [digest, group] : groups)
            rows_.put(Row{Table::group, group.key, group.encoded()});
        found.queue.swept.regroup_from = Group::none;
    }

    /// Counts the messages that the repair has lost, or has brought back.
    static void balance_ledger(Queue& queue, const std::map<std::uint64_t, Chunk>& chunks,
                               Stamp now) {
        auto& ledger = queue.ledger ? *queue.ledger : queue.ledger.emplace();
        std::uint64_t present = 0;
        for (const auto& [number, chunk] : chunks) present += chunk.tally.undeleted;
        const auto expected = ledger.balance();
        const auto lost = expected - std::min(expected, present);
        ledger[Ending::damage] += lost;
        ledger.add_to_run(Ending::damage, lost, now);
        ledger.restored += present - std::min(expected, present);
    }

    /// `chunks` have the counts after the repair.
    static bool has_lost_some(const Found& found, const std::map<std::uint64_t, Chunk>& chunks) {
        Tally before, after;
        for (const auto& [number, chunk] : found.chunks) before += chunk.tally;
        for (const auto& [number, chunk] : chunks) after += chunk.tally;
        if (found.queue.ledger) before.undeleted = found.queue.ledger->balance();
        return after.undeleted + after.done < before.undeleted + before.done;
    }

    void write(Found& found, Stripes& stripes) {
        auto& queue = found.queue;
        if (queue.attributes.fifo || is_ranked(queue.attributes)) chain(found);
        std::map<std::uint64_t, Chunk> chunks;
        if (core_.format >= format_20 && !queue.dates_deletions()) {  // Its row was lost.
            queue.floors.undated = 0;
            if (queue.attributes.rewind > 0) queue.due.rewind = core_.clock;
            for (auto& [number, block] : found.blocks) block.epoch = queue.rewinds.epoch();
        }
        for (const auto& [number, block] : found.blocks) {
            count(found, block, chunks);
            for (const auto& extent : block.extents) {
                const auto living = ones(extent.bits() & found.existing(block) & ~block.gone);
                if (living > 0) stripes.add(extent.index, living);
            }
            rows_.put(Row{Table::block, block.key, block.encoded()});
        }
        // What a repair gives up leaves no trace of when it was sent.
        if (core_.format >= outcome_format && has_lost_some(found, chunks)) {
            queue.complete_since = core_.clock;
            if (queue.dates_deletions())
                queue.lost_until = std::max(queue.lost_until, second_of(core_.clock) + 1);
        }
        if (queue.ledger || core_.format >= ledger_format)
            balance_ledger(queue, chunks, core_.clock);
        skip_lost(queue.next_lease, evidence_);
        skip_lost(queue.dedup.next, evidence_);
        rows_.put(Row{Table::queue, queue.key, queue.encoded()});
        for (const auto& [number, chunk] : chunks)
            rows_.put(Row{Table::queue, chunk.key, chunk.encoded()});
        for (const auto& [sequence, held] : found.held)
            rows_.put(Row{Table::held, held.key, held.encoded()});
    }

    void count(const Found& found, const Block& block, std::map<std::uint64_t, Chunk>& chunks) {
        const auto number = block.key.minor / chunk_blocks;
        const auto [at, is_new] = chunks.try_emplace(number, Key{block.key.major, 1 + number});
        auto& chunk = at->second;
        const auto before = found.chunks.find(number);
        if (is_new && before != found.chunks.end()) {
            chunk.born = before->second.born;
        } else if (is_new && !block.extents.empty()) {
            chunk.born = block.extents.front().born;
        }
        chunk.set(block.key.minor);
        const auto masks = block.masks(found.queue.rewinds, found.queue.floors);
        chunk.tally.undeleted += ones(found.undeleted(block));
        chunk.tally.done += ones(masks.done);
        summarize(block, chunk);
        if (found.queue.dates_deletions()) chunk.deletions.include(block.deletions(block.done));
    }

    RowMap& rows_;
    const Evidence& evidence_;
    RowMap own_row_;
    Core core_;  // of the state's own row: it has no queues
    KnownTopics topics_;
    std::vector<std::vector<QueueId>> subscribers_;  // of each publish among the sends
    std::map<std::uint64_t, Found> queues_;
    std::vector<std::uint64_t> ids_;  // of the first message of each send; 0: not known
    std::uint64_t last_id_ = 0;
    bool state_lost_ = false;
    Mended mended_;
};

}  // namespace

std::string lost_edit(std::string_view queue, MessageId id) {
    return "possibly the edit of message " + std::to_string(id.value) + " in " + std::string(queue);
}

Result<Mended> mend(std::uint64_t group, RowMap& rows, const Evidence& evidence,
                    const Options& options) {
    if (!knows_its_shard(group, rows, options))
        return fail(Code::corrupt,
                    "this node has lost which shard owns what, and a guess could give a queue two "
                    "owners: replace the node, or restore a backup");
    auto mended = Mender(group, rows, evidence, options).run();
    (void)CMQ_TRY(audit(group, rows, options, evidence.has_body));
    return mended;
}

}  // namespace cmq::broker
