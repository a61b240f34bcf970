#include "engine/host.h"

#include <utility>

namespace cmq::engine {

Result<std::unique_ptr<Host>> Host::open(Options options, store::Files& files, const Clock& clock,
                                         Ports ports) {
    std::unique_ptr<Host> host(new Host(std::move(options), files, clock, std::move(ports)));
    CMQ_TRY(host->open_stores());
    host->make_workers();
    CMQ_TRY(host->start());
    return host;
}

/// Opens the state first: if it is of a newer version, the log is not touched.
Status Host::open_stores() {
    options_.group.directory = options_.directory.string();
    const broker::Options state{.newest = options_.group.newest_format,
                                .planted = options_.planted,
                                .traces_all = options_.group.traces_all};
    store_ =
        CMQ_TRY(StateStore::open(files_, {state_folder(options_.directory), state, ports_.fatal}));
    options_.log.directory = options_.directory / "log";
    archive_ = std::make_unique<log::Archive>(files_, options_.log);
    log_ = CMQ_TRY(log::Log::open(files_, options_.log, *archive_));
    auto journal = log_->recovered().journal;
    if (!log_->recovered().tail) {
        // From the first start on there is a log, so that one which is lost is missed
        // (cluster/join/identity.h).
        log::Commit first;
        first.hard.push_back(raft::HardState{});
        journal = CMQ_TRY(log_->append(first)).journal;
    }
    node_ = std::make_unique<NodeContext>(options_.group, journal);
    return {};
}

void Host::make_workers() {
    const auto tell = [this](Event event) {
        if (holds<LogWaits>(event) || holds<NotFlushed>(event)) background_->want_room();
        ports_.event(std::move(event));
    };
    log_writer_ = std::make_unique<LogWriter>(*log_, LogWriter::Ports{tell, ports_.background});
    background_ = std::make_unique<BackgroundWorker>(
        *archive_, clock_,
        BackgroundWorker::Options{options_.log.segment_bytes, options_.group.disk_reserve_bytes,
                                  options_.log.headroom_bytes},
        BackgroundWorker::Ports{ports_.event, ports_.state, ports_.tidied});
    const StateWriter::Options options{
        state_folder(options_.directory),
        track_folder(options_.directory),
        options_.group.newest_format,
        options_.snapshots,
        {options_.group.track_bytes, options_.group.track_free_bytes}};
    state_writer_ = std::make_unique<StateWriter>(
        files_, store_, options, StateWriter::Ports{tell, ports_.background, ports_.stops});
}

/// Starts the group with what the log has beyond its state, and with the entries of the active
/// segment, which cannot be read back while that is being written.
Status Host::start() {
    auto from = CMQ_TRY(store_.recover(files_, *log_));
    from.self = options_.self;
    if (from.base.index == raft::Index{}) from.base.configuration = options_.first;
    begin(std::move(from));
    CMQ_TRY(log_->replay_active(log::bodies_of(first_group),
                                [&](const raft::Entry& body) { group_->remember_body(body); }));
    return log_->replay_active(first_group,
                               [&](const raft::Entry& entry) { group_->remember(entry); });
}

void Host::begin(raft::Start from) {
    auto options = options_.group;
    options.seed += 1 + replaced_;
    group_ = std::make_unique<Group>(std::move(options), clock_, *node_, *store_.state,
                                     std::move(from), group_ports(), store_.bodies_lack);
}

GroupPorts Host::group_ports() {
    const auto send = [this](const raft::Message& message) {
        if (group_) ports_.send(message, group_->note_for(message.to));
    };
    const auto snapshot = [this](SnapshotJob job) {
        if (node_->disk.level() >= DiskLevel::scarce) background_->want_room();
        ports_.state(std::move(job));
    };
    return {.write = ports_.write,
            .background = ports_.background,
            .flush = ports_.state,
            .snapshot = snapshot,
            .send = send,
            .ask = ports_.ask,
            .fatal = ports_.fatal,
            .directory = ports_.directory,
            .push = ports_.push,
            .track = [this](TrackJob job) { take_track(std::move(job)); },
            .tenants = ports_.tenants,
            .shard = ports_.shard};
}

void Host::take_track(TrackJob job) {
    const auto* write = std::get_if<WriteTrack>(&job);
    if (write && ports_.track) ports_.track(*write);
    if (write && !state_writer_->takes_track(write->lines)) return;
    ports_.state(std::move(job));
}

void Host::handle(Event&& event) {
    if (group_) return group_->handle(std::move(event));
    if (!holds<StateTaken>(event)) return turn_away(std::move(event));
    next_.start.complete = store_.bodies_lack == raft::Index{};
    begin(std::move(next_.start));
    if (next_.cache) group_->take(*std::exchange(next_.cache, {}));
    if (std::exchange(next_.leaves, false)) group_->handle(Leave{});
    if (stops_) group_->handle(Stop{});
}

void Host::advance() {
    if (!group_) return;
    if (group_->replaced()) return replace();
    group_->advance();
}

/// The state belongs to the state writer until the new one is there.
void Host::replace() {
    next_ = group_->successor();
    options_.group.self = group_->self();
    stops_ = group_->stops();
    figures_ = group_->figures();
    figures_.leads = figures_.has_caught_up = false;
    group_.reset();
    ++replaced_;
    ports_.background(TakeState{next_.start.base});
}

/// Handles what comes while the group is being replaced.
void Host::turn_away(Event event) {
    engine::turn_away(event, figures_.leader);
    if (auto* self = std::get_if<SetSelf>(&event)) options_.group.self = std::move(self->self);
    if (holds<Leave>(event)) next_.leaves = true;
    if (holds<Stop>(event)) stops_ = true;
}

std::optional<Steady> Host::wake_at() const {
    if (!group_) return std::nullopt;
    return group_->replaced() ? clock_.steady() : group_->wake_at();
}

/// A state that is being taken in is on disk already: the next start finishes it.
bool Host::stopped() const { return group_ ? group_->stopped() : stops_; }

Status Host::check_invariants() const { return group_ ? group_->check_invariants() : Status{}; }

}  // namespace cmq::engine
