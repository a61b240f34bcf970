#include "engine/repair/repair.h"

#include <algorithm>
#include <map>
#include <set>

#include "api/node_id.h"
#include "api/quotas.h"
#include "base/clock.h"
#include "broker/catalog/schedules.h"
#include "broker/codec.h"
#include "broker/queue/chunk.h"
#include "broker/queue/queue.h"
#include "broker/repair/audit.h"
#include "engine/core/entry.h"
#include "engine/group.h"
#include "engine/repair/checkpoint_remains.h"
#include "log/repair/remains.h"

namespace cmq::engine {
namespace {

namespace fs = std::filesystem;

const broker::Send* send_in(const broker::Command& command) {
    return std::get_if<broker::Send>(&command.action);
}

broker::LoggedSend logged(broker::Namespace space, const broker::Publish& publish,
                          broker::BodyAt first, Stamp born) {
    const auto& properties = publish.properties;
    return {broker::space_of(space, broker::Kind::topic),
            std::string(publish.topic),
            first.index,
            first.slot,
            static_cast<std::uint32_t>(publish.bodies.size()),
            born,
            false,
            false,
            std::string(properties.group),
            std::string(properties.routing_key),
            {properties.tags.begin(), properties.tags.end()},
            publish.has_envelope,
            false,
            properties.priority};
}

using QueueAddress = std::pair<broker::Namespace, std::string>;
/// The queue of each schedule, by the schedule's id; nothing: that queue was deleted.
using ScheduleTargets = std::map<std::uint64_t, std::optional<QueueAddress>>;

ScheduleTargets schedule_targets(broker::RowMap& rows) {
    std::set<QueueAddress> queues;
    broker::Totals totals;
    for (const auto& row : rows.scan(broker::Table::queue)) {
        broker::Queue queue(row.key, totals);
        if (row.key.minor == 0 && queue.decode(*row.value) && !queue.ended)
            queues.emplace(queue.space, queue.name);
    }
    ScheduleTargets targets;
    for (const auto& row : rows.scan(broker::Table::schedule)) {
        broker::Schedule schedule(row.key);
        if (!schedule.decode(*row.value)) continue;
        const auto& view = schedule.view;
        const QueueAddress queue{view.space, view.queue};
        auto& target = targets[view.id];
        // If the last run succeeded, a queue without a row may merely have lost it.
        if (view.failure.empty() || queues.contains(queue)) target = queue;
    }
    return targets;
}

/// Returns null unless the command is a run of a schedule that sends a message.
const broker::RunSchedule* run_in(const broker::Command& command) {
    const auto* run = std::get_if<broker::RunSchedule>(&command.action);
    return run && !run->bodies.empty() ? run : nullptr;
}

/// Decoding the command has checked them.
broker::Properties properties_of(const auto& command) {
    return broker::decode_properties(command.block).value_or(broker::Properties{});
}

/// Returns nothing unless the command has bodies for a queue or topic that is known.
std::optional<broker::LoggedSend> logged(const broker::Command& command,
                                         const ScheduleTargets& schedules, broker::BodyAt first,
                                         Stamp born) {
    if (const auto* publish = std::get_if<broker::Publish>(&command.action))
        return logged(command.space, *publish, first, born);
    const auto count = static_cast<std::uint32_t>(broker::bodies_of(command.action).size());
    if (const auto* send = send_in(command))
        return broker::LoggedSend{command.space,
                                  std::string(send->queue),
                                  first.index,
                                  first.slot,
                                  count,
                                  born,
                                  false,
                                  false,
                                  std::string(send->properties.group),
                                  {},
                                  {},
                                  false,
                                  false,
                                  send->properties.priority};
    if (const auto* delivery = std::get_if<broker::DeliverOutbox>(&command.action)) {
        if (count == 0 || broker::kind_of(command.space) != broker::Kind::queue)
            return std::nullopt;
        broker::LoggedSend send{
            command.space, std::string(delivery->queue), first.index, first.slot, count, born};
        const auto properties = properties_of(*delivery);
        send.group = properties.group;
        send.priority = properties.priority;
        send.is_delivery = true;
        return send;
    }
    if (const auto* edit = std::get_if<broker::EditMessage>(&command.action)) {
        broker::LoggedSend send{
            command.space, std::string(edit->queue), first.index, first.slot, count, born};
        send.group = properties_of(*edit).group;
        send.priority = properties_of(*edit).priority;
        send.edited = edit->message;
        send.replaced = edit->replaced;
        return send;
    }
    const auto* run = run_in(command);
    const auto found = run ? schedules.find(run->id) : schedules.end();
    if (found == schedules.end()) return std::nullopt;
    const auto& target = found->second;
    if (!target) return std::nullopt;
    return broker::LoggedSend{target->first, target->second, first.index, first.slot, count, born};
}

std::vector<std::uint32_t> stored_sizes(const broker::Action& action) {
    broker::Properties properties;
    if (const auto* send = std::get_if<broker::Send>(&action)) properties = send->properties;
    if (const auto* sent = std::get_if<broker::Publish>(&action)) properties = sent->properties;
    if (const auto* delivery = std::get_if<broker::DeliverOutbox>(&action))
        properties = properties_of(*delivery);
    if (const auto* edit = std::get_if<broker::EditMessage>(&action))
        properties = properties_of(*edit);
    const auto& bodies = broker::bodies_of(action);
    std::vector<std::uint32_t> sizes;
    sizes.reserve(bodies.size());
    for (const auto body : bodies) sizes.push_back(broker::stored_size(body, properties));
    return sizes;
}

/// Whether the log does not show how many ids the command used. A commit moves messages, which
/// takes ids; a schedule's run may have been refused, or reported twice.
bool hides_ids(const broker::Command& command) {
    return broker::traits_of(command.action).effect == broker::Effect::uses_ids ||
           std::holds_alternative<broker::EndTransactions>(command.action) || run_in(command);
}

class Planner {
public:
    Planner(store::Files& files, Patient patient) : files_(files), patient_(std::move(patient)) {
        options_.newest = patient_.newest;
        log_options_.directory = patient_.directory / "log";
        log_options_.incarnation = patient_.incarnation;
    }

    Result<RepairPlan> run(const std::optional<std::string>& state_problem) {
        std::optional<std::string> end_missing;
        if (patient_.has_lost_log) end_missing = "it is gone";
        plan_.log = CMQ_TRY(log::plan_repair(files_, log_options_, end_missing));
        if (plan_.log.steps.empty() && !state_problem && !patient_.goes_on_alone)
            return std::move(plan_);
        CMQ_TRY(read());
        knows_position_ = state_.head || !state_problem;  // a new state has no head
        CMQ_TRY(broker::check_format(state_.rows, patient_.newest));
        CMQ_TRY(look_at_end());
        const bool agrees = !state_problem && !loses_entries() && has_bodies();
        if (agrees && !plan_.log.begins_segment()) return std::move(plan_);
        plan_.state_problem = state_problem.value_or("it has to agree with the log");
        const bool alone = CMQ_TRY(is_alone());
        CMQ_TRY(alone ? write_state() : rely_on_others(state_problem));
        return std::move(plan_);
    }

    Result<raft::Configuration> members() {
        CMQ_TRY(read());
        return configuration();
    }

private:
    Status read() {
        log_ = CMQ_TRY(log::Remains::read(files_, {log_options_.directory}));
        state_ = CMQ_TRY(remains_of_checkpoint(files_, patient_.directory / "state" / "0001.db"));
        return {};
    }

    bool loses_entries() const {
        return std::ranges::any_of(
            plan_.log.steps, [](const log::RepairStep& step) { return !step.given_up.empty(); });
    }

    /// Whether the log has the body of each message. If a file's list of entries is damaged, the
    /// log itself cannot name the lost ones.
    bool has_bodies() {
        const auto lack = state_.head ? state_.head->bodies_lack : raft::Index{};
        if (patient_.goes_on_alone && lack != raft::Index{}) return false;  // they will not come
        const auto has_body = [&](LogIndex index) { return index <= lack || log_->holds(index); };
        return broker::audit(first_group.value, state_.rows, options_, has_body).has_value();
    }

    raft::Index position() const {
        return state_.head ? state_.head->position.index : raft::Index{};
    }

    Position log_end() const {
        const auto found = log_->states().find(first_group);
        if (found == log_->states().end()) return {};
        const auto& [index, term, chain] = found->second.last;
        return {index, term, chain};
    }

    bool has_lost_end() const {
        return plan_.log.begins_segment() &&
               (plan_.log.end > log_->end() || position() > log_end().index);
    }

    /// Without its mark nobody knows how long the log was.
    bool may_have_lost_end() const {
        return has_lost_end() || std::ranges::count(plan_.log.steps, log::Remedy::set_mark,
                                                    &log::RepairStep::what) > 0;
    }

    std::string_view what_the_end_held() const {
        if (patient_.has_lost_log && state_.rows.all().empty()) return "all queues and messages";
        if (patient_.has_lost_log || has_lost_end())
            return "what was sent, received and deleted last";
        return "only what is missing from the end of the log, if anything";
    }

    /// A state that is ahead of its log was written when the log was longer.
    Status look_at_end() {
        if (position() <= log_end().index || plan_.log.begins_segment()) return {};
        plan_.log = CMQ_TRY(log::plan_repair(
            files_, log_options_,
            "it ends with entry " + std::to_string(log_end().index.value) +
                ", but the state was written at entry " + std::to_string(position().value)));
        return {};
    }

    /// The latest configuration that log and state know of. One that goes on alone gets a state
    /// that no other member has, so it leaves them in the same step.
    Result<raft::Configuration> configuration() {
        if (patient_.goes_on_alone) return raft::Configuration{{patient_.self}, {}};
        for (auto index = log_end().index; index > position(); index = raft::previous(index)) {
            if (!log_->holds(index)) continue;
            const auto entry = CMQ_TRY(log_->entry(index));
            if (entry.kind != raft::Kind::configuration) continue;
            return raft::decode_configuration(*entry.payload);
        }
        if (state_.head && !state_.head->configuration.voters.empty())
            return state_.head->configuration;
        const auto group = log_->states().find(first_group);
        if (group != log_->states().end() && !group->second.base.configuration.voters.empty())
            return group->second.base.configuration;
        return raft::Configuration{{patient_.self}, {}};
    }

    /// The entries that added the others may be among those that are lost.
    Result<bool> is_alone() {
        if (patient_.has_others && !patient_.goes_on_alone) return false;
        const auto found = CMQ_TRY(configuration());
        return found.voters.size() + found.learners.size() <= 1;
    }

    /// Whether an entry after the state cannot be read.
    bool lacks_commands() const {
        for (auto index = raft::next(position()); index <= log_end().index;
             index = raft::next(index))
            if (!log_->holds(index)) return true;
        return false;
    }

    Status rely_on_others(const std::optional<std::string>& state_problem) {
        if (state_problem || plan_.log.begins_segment() || lacks_commands())
            return fail(Code::unavailable,
                        patient_.directory.string() +
                            ": more is damaged than old messages, and this node is one of a "
                            "cluster: it may have forgotten what it promised the others, who have "
                            "all that it had. Replace it: cmq cluster replace --help. If the "
                            "others are lost for good, or this is a backup, add --alone");
        plan_.state_problem = "the others have what its log lacks";
        plan_.bodies_lack = position();
        return {};
    }

    /// Builds the new state: from its rows as far as they are left, then from the log after them,
    /// then without the messages whose bodies are lost.
    Status write_state() {
        const auto voters = CMQ_TRY(configuration());
        const auto head = state_.head;
        const bool log_has_all = !state_.whole() && CMQ_TRY(log_tells_all());
        const bool nothing_is_left = !state_.whole() && !log_has_all && state_.rows.all().empty();
        if (log_has_all || nothing_is_left) {
            state_ = {};
            knows_position_ = false;
        }
        exact_ = state_.whole() || state_.rows.all().empty();
        if (!exact_ && loses_entries())
            plan_.forgotten.push_back("messages of which both the state and the log are damaged");
        if (plan_.log.end > log_->end())
            plan_.lost_entries += plan_.log.end.value - log_->end().value;
        if (may_have_lost_end()) plan_.forgotten.emplace_back(what_the_end_held());
        if (!exact_) CMQ_TRY(mend_rows());
        if (!exact_) CMQ_TRY(note_older_rows());
        auto end = std::max(position(), applied_);
        CMQ_TRY(replay(raft::next(end)));
        end = std::max(end, log_end().index);
        broker::Evidence evidence;
        evidence.has_body = [this](LogIndex index) { return log_->holds(index); };
        evidence.lost_commands = !exact_ || may_have_lost_end();
        evidence.now = SystemClock().wall();
        evidence.secret = random_bytes(32);
        const auto mended =
            CMQ_TRY(broker::mend(first_group.value, state_.rows, evidence, options_));
        note(mended);
        if (nothing_is_left) plan_.again = undeleted();  // the log does not have all deletes
        Position stands = head ? head->position : Position{};
        end = std::max(end, stands.index);
        if (end == log_end().index) stands = log_end();
        // The gap tells a later repair that the state does not follow from the log alone.
        if (may_have_lost_end()) end = raft::next(end);
        stands.index = end;
        if (plan_.log.begins_segment())
            plan_.log.begin_at({end, stands.term, stands.chain, voters});
        plan_.state = FlushJob{stands, voters, {}, {}};
        for (const auto& [place, value] : state_.rows.all())
            plan_.state->rows.push_back({place.first, place.second, value});
        return {};
    }

    /// The rows may be older than the head, if the disk lost the rest of the last flush. What was
    /// sent between the two is in no row.
    Status note_older_rows() {
        for (auto index = raft::next(applied_); index <= position(); index = raft::next(index)) {
            if (!log_->holds(index)) continue;
            if (CMQ_TRY(log_->entry(index)).kind != raft::Kind::command) continue;
            ++plan_.lost_entries;
        }
        return {};
    }

    /// Whether the log has all entries, like that of a young broker: the state follows from them.
    Result<bool> log_tells_all() {
        if (position() > log_end().index) return false;
        for (auto index = raft::next({}); index <= log_end().index; index = raft::next(index))
            if (!log_->holds(index) || is_remainder(CMQ_TRY(log_->entry(index)))) return false;
        return true;
    }

    void note(const broker::Mended& mended) {
        plan_.again += mended.again;
        plan_.given_up.insert(plan_.given_up.end(), mended.given_up.begin(), mended.given_up.end());
        plan_.forgotten.insert(plan_.forgotten.end(), mended.forgotten.begin(),
                               mended.forgotten.end());
    }

    Status mend_rows() {
        broker::Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        evidence.sends = CMQ_TRY(sends_up_to(state_.head ? position() : log_end().index));
        evidence.knows_block = [this](broker::Key key) { return state_.knows_block(key); };
        evidence.applied = position();
        evidence.format = format_;
        evidence.secret = random_bytes(32);
        note(CMQ_TRY(broker::mend(first_group.value, state_.rows, evidence, options_)));
        broker::State state(first_group.value, state_.rows, options_);
        CMQ_TRY(state.load());
        applied_ = state.applied();
        return {};
    }

    /// Whether any queue has a dead-letter queue: then any command may move messages there.
    bool has_dead_letters() {
        broker::Totals totals;
        return std::ranges::any_of(state_.rows.scan(broker::Table::queue), [&](const auto& row) {
            broker::Queue queue(row.key, totals);
            return row.key.minor == 0 && queue.decode(*row.value) &&
                   !queue.attributes.dead_letters.empty();
        });
    }

    std::uint64_t undeleted() {
        std::uint64_t all = 0;
        for (const auto& row : state_.rows.scan(broker::Table::queue)) {
            broker::Chunk chunk(row.key);
            if (row.key.minor > 0 && chunk.decode(*row.value)) all += chunk.tally.undeleted;
        }
        return all;
    }

    Result<std::vector<broker::LoggedSend>> sends_up_to(raft::Index last) {
        std::vector<broker::LoggedSend> sends;
        std::map<QueueAddress, std::size_t> emptied_at;
        raft::Index before;                          // 0: not known
        bool follows = false, may_skip_ids = false;  // of the next send
        bool lacks_schedules = false;
        const bool moves = !state_.rows.scan(broker::Table::subscription).empty();
        const bool buries = has_dead_letters();
        const auto schedules = schedule_targets(state_.rows);
        for (auto index = log_->next({}); index && *index <= last;
             index = log_->next(raft::next(*index))) {
            const auto entry = CMQ_TRY(log_->entry(*index));
            follows = follows && before.value > 0 && raft::next(before) == *index;
            before = *index;
            if (entry.kind != raft::Kind::command) continue;
            const auto view = CMQ_TRY(read_remainder(*entry.payload, patient_.newest));
            format_ = std::max(format_, view.format);
            std::uint32_t slot = 0;
            for (std::size_t at = 0; at < view.commands.size(); ++at) {
                const auto command = CMQ_TRY(broker::decode(view.commands[at]));
                if (!view.slots.empty()) {  // others are missing around it
                    slot = view.slots[at];
                    follows = false;
                    before = {};
                }
                const auto traits = broker::traits_of(command.action);
                if (traits.effect == broker::Effect::empties)
                    emptied_at[{command.space, std::string(traits.target)}] = sends.size();
                const auto* run = run_in(command);
                if (auto send = logged(command, schedules, {*index, slot}, view.stamp)) {
                    send->sizes = stored_sizes(command.action);
                    send->follows = std::exchange(follows, true);
                    send->may_skip_ids = std::exchange(may_skip_ids, false) || run;
                    sends.push_back(*std::move(send));
                }
                lacks_schedules |= run && !schedules.contains(run->id);
                may_skip_ids |= buries || hides_ids(command) ||
                                (moves && traits.effect == broker::Effect::may_use_ids);
                slot += static_cast<std::uint32_t>(broker::bodies_of(command.action).size());
            }
        }
        if (lacks_schedules)
            plan_.forgotten.emplace_back(
                "messages of removed schedules, if their part of the state is damaged");
        for (std::size_t at = 0; at < sends.size(); ++at) {
            const auto found = emptied_at.find({sends[at].space, sends[at].queue});
            sends[at].over = found != emptied_at.end() && at < found->second;
        }
        return sends;
    }

    /// After a lost entry nobody knows which lease belongs to which message. So receives are left
    /// out: a delete finds the lease that it was for, or none.
    Status replay(raft::Index from) {
        CMQ_TRY(load());
        for (auto index = from; index <= log_end().index; index = raft::next(index)) {
            if (log_->holds(index)) {
                const auto entry = CMQ_TRY(log_->entry(index));
                if (is_remainder(entry)) CMQ_TRY(pass_gap());
                CMQ_TRY(apply(entry));
            } else if (log_->is_damaged(index)) {
                exact_ = false;
                ++plan_.lost_entries;
                const auto payload = CMQ_TRY(log_->payload_of_damaged(index));
                if (!apply_damaged(index, payload)) CMQ_TRY(skip_numbers());
            } else {
                CMQ_TRY(pass_gap());
                index = raft::previous(pass_over(index));
            }
        }
        for (const auto& topic : lost_topics_)
            plan_.forgotten.push_back("topic " + topic + ", and who subscribed to it");
        lost_topics_.clear();
        return unload();
    }

    Status load() {
        replayed_ = std::make_unique<broker::State>(first_group.value, state_.rows, options_);
        return replayed_->load();
    }

    Status unload() {
        std::vector<broker::Row> rows;
        replayed_->begin_flush();
        while (replayed_->take_rows(1'000, rows)) continue;
        replayed_.reset();
        state_.rows.write(std::move(rows));
        return {};
    }

    /// Goes past commands that were dropped on purpose, or lost.
    Status pass_gap() {
        if (std::exchange(exact_, false) && !knows_position_)
            plan_.forgotten.push_back("which messages were deleted");
        return skip_numbers();
    }

    /// An unknown number of messages got ids here, which later ones must not get again. Once is
    /// enough: from here on no id is known.
    Status skip_numbers() {
        if (!std::exchange(knows_numbers_, false)) return {};
        plan_.forgotten.push_back("the ids of messages that were sent after a damaged entry");
        CMQ_TRY(unload());
        broker::Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        evidence.lost_commands = true;
        (void)CMQ_TRY(broker::mend(first_group.value, state_.rows, evidence, options_));
        return load();
    }

    /// Goes past entries of which nothing is left, and returns the first index after them. If the
    /// state is lost, those before it were dropped on purpose, and do not count.
    raft::Index pass_over(raft::Index from) {
        const auto next = log_->next(from).value_or(raft::next(log_end().index));
        auto index = raft::next(from);
        while (index < next && !log_->is_damaged(index)) index = raft::next(index);
        if (knows_position_) plan_.lost_entries += index.value - from.value;
        return index;
    }

    Status apply(const raft::Entry& entry) {
        if (entry.kind != raft::Kind::command) return {};
        const auto view = CMQ_TRY(read_remainder(*entry.payload, patient_.newest));
        std::uint32_t slot = 0;
        for (std::size_t at = 0; at < view.commands.size(); ++at) {
            const auto command = CMQ_TRY(broker::decode(view.commands[at]));
            if (!view.slots.empty()) slot = view.slots[at];
            if (!exact_ && std::holds_alternative<broker::Receive>(command.action)) continue;
            if (!exact_) restore_queue(command, view.stamp, entry.index);
            const auto outcome = replayed_->apply(command, view.stamp, entry.index, slot);
            if (!exact_ && outcome) note_undeleted(*outcome);
            const auto* edit = std::get_if<broker::EditMessage>(&command.action);
            if (edit && !exact_ && !outcome)
                plan_.forgotten.push_back(broker::lost_edit(edit->queue, edit->message.id));
        }
        return {};
    }

    /// The receives that these deletes belong to were lost or left out.
    void note_undeleted(const broker::Reply& reply) {
        if (const auto* deleted = std::get_if<broker::Deleted>(&reply))
            plan_.again += deleted->failed.size();
    }

    /// A queue whose creation is lost is there again with the first message to it; of a topic
    /// nobody knows who subscribed to it.
    void restore_queue(const broker::Command& command, Stamp stamp, raft::Index index) {
        const auto* publish = std::get_if<broker::Publish>(&command.action);
        const auto topics = broker::space_of(command.space, broker::Kind::topic);
        if (publish && !replayed_->find(topics, publish->topic))
            lost_topics_.emplace(publish->topic);
        const auto* send = send_in(command);
        if (!send || replayed_->find(command.space, send->queue)) return;
        std::uint32_t slot = 0;
        const broker::Command create{command.space, broker::CreateQueue{send->queue, {}}};
        if (replayed_->apply(create, stamp, index, slot))
            plan_.forgotten.push_back("the settings of queue " + std::string(send->queue));
    }

    /// Applies the commands of a damaged entry, so that its messages get their ids. They are given
    /// up later, as their bodies cannot be read. Returns false if there may have been others.
    bool apply_damaged(raft::Index index, std::string_view payload) {
        Decoder in(payload);
        (void)in.u8();
        (void)in.i64();
        std::uint32_t slot = 0;
        while (in.ok() && in.left() > 0) {
            const auto command = broker::decode(in.text());
            if (!command) return false;
            if (!broker::bodies_of(command->action).empty())
                (void)replayed_->apply(*command, replayed_->clock(), index, slot);
        }
        return in.done();
    }

    store::Files& files_;
    const Patient patient_;
    broker::Options options_;
    log::Options log_options_;
    std::optional<log::Remains> log_;
    CheckpointRemains state_;
    std::unique_ptr<broker::State> replayed_;  // while the log is replayed
    raft::Index applied_;                      // according to the rows, if their head is lost
    broker::FormatVersion format_ = broker::oldest_format;
    std::set<std::string> lost_topics_;
    bool knows_position_ = true;
    bool knows_numbers_ = true;  // the ids of the next message and lease are known
    bool exact_ = true;          // the state is what it was when the last entry was written
    RepairPlan plan_;
};

/// SQLite would take a WAL that is left beside the new file for its own.
Status replace_state(store::Files& files, const fs::path& directory, const FlushJob& job) {
    const auto folder = directory / "state";
    const auto file = folder / "0001.db";
    const auto fresh = folder / "repaired.db";
    CMQ_TRY(files.make_directory(folder));
    for (const auto* tail : {"", "-wal", "-shm", "-journal"})
        CMQ_TRY(files.remove_if_there(fresh.string() + tail));
    {
        auto checkpoint = CMQ_TRY(CheckpointWriter::open(files, fresh));
        CMQ_TRY(checkpoint.write(job));
    }
    const auto written = CMQ_TRY(files.open(fresh, store::Open::existing));
    CMQ_TRY(written->sync());
    for (const auto* tail : {"", "-wal"})
        if (CMQ_TRY(files.exists(file.string() + tail)))
            CMQ_TRY(log::copy_aside(files, {directory / "log"}, file.string() + tail));
    for (const auto* tail : {"-wal", "-shm", "-journal"})
        CMQ_TRY(files.remove_if_there(file.string() + tail));
    CMQ_TRY(files.rename(fresh, file));
    return files.sync_directory(folder);
}

}  // namespace

Result<raft::Configuration> members_of(store::Files& files, const fs::path& directory) {
    const auto founder = broker::node_id(1, 1);
    return Planner(files, {directory, founder}).members();
}

Result<RepairPlan> plan_repair(store::Files& files, const Patient& patient,
                               const std::optional<std::string>& state_problem) {
    return Planner(files, patient).run(state_problem);
}

Status apply_repair(store::Files& files, const fs::path& directory, const RepairPlan& plan) {
    if (plan.state) CMQ_TRY(replace_state(files, directory, *plan.state));
    if (plan.bodies_lack != raft::Index{}) {
        auto checkpoint = CMQ_TRY(CheckpointWriter::open(files, directory / "state" / "0001.db"));
        CMQ_TRY(checkpoint.lack_bodies(plan.bodies_lack));
    }
    if (plan.log.steps.empty()) return {};
    return log::apply_repair(files, plan.log);
}

}  // namespace cmq::engine
