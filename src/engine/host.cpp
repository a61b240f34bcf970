#include "engine/host.h"

#include <algorithm>
#include <utility>

namespace cmq::engine {

Result<std::unique_ptr<Host>> Host::open(Options options, store::Files& files, const Clock& clock,
                                         Ports ports) {
    std::unique_ptr<Host> host(new Host(std::move(options), files, clock, std::move(ports)));
    CMQ_TRY(host->open_stores());
    host->make_workers();
    for (auto& [id, seat] : host->seats_) CMQ_TRY(host->start(id, seat));
    return host;
}

/// Opens the states first: if they are of a newer version, the log is not touched.
Status Host::open_stores() {
    options_.group.directory = options_.directory.string();
    const broker::Options state{.newest = options_.group.newest_format,
                                .planted = options_.planted};
    for (const auto id : options_.groups)
        seats_[id].store = CMQ_TRY(StateStore::open(
            files_, {state_folder(options_.directory, id), id, state, ports_.fatal}));
    options_.log.directory = options_.directory / "log";
    archive_ = std::make_unique<log::Archive>(files_, options_.log);
    log_ = CMQ_TRY(log::Log::open(files_, options_.log, *archive_));
    auto journal = log_->recovered().journal;
    if (log_->recovered().groups.empty()) {
        // From the first start on there is a log, so that one which is lost is missed
        // (cluster/join/identity.h).
        log::Commit first;
        first.hard.emplace_back(options_.groups.front(), raft::HardState{});
        journal = CMQ_TRY(log_->append(first)).journal;
    }
    node_ = std::make_unique<NodeContext>(options_.group, journal);
    return {};
}

void Host::make_workers() {
    const auto tell = [this](raft::Group group, Event event) {
        ports_.event({group, std::move(event)});
    };
    const auto all = [this](const Event& event) { tell_all(event); };
    log_writer_ =
        std::make_unique<LogWriter>(*log_, LogWriter::Ports{tell, all, ports_.background});
    background_ = std::make_unique<BackgroundWorker>(
        *archive_, clock_,
        BackgroundWorker::Options{options_.log.segment_bytes, options_.group.disk_reserve_bytes},
        BackgroundWorker::Ports{tell, all, ports_.state, ports_.tidied});
    for (auto& [id, seat] : seats_) make_state_writer(id, seat);
}

void Host::make_state_writer(raft::Group id, Seat& seat) {
    const StateWriter::Options options{state_folder(options_.directory, id),
                                       track_folder(options_.directory, id),
                                       options_.group.newest_format, options_.snapshots};
    seat.writer = std::make_unique<StateWriter>(
        files_, seat.store, options,
        StateWriter::Ports{[this, id](Event event) {
                               ports_.event({id, std::move(event)});
                           },
                           [this, id](BackgroundJob job) {
                               ports_.background({id, std::move(job)});
                           },
                           ports_.stops});
}

void Host::tell_all(const Event& event) {
    for (const auto id : options_.groups) ports_.event({id, event});
}

/// Starts a group with what the log has beyond its state, and with the entries of the active
/// segment, which cannot be read back while that is being written.
Status Host::start(raft::Group id, Seat& seat) {
    auto from = CMQ_TRY(seat.store.recover(files_, *log_));
    from.self = options_.self;
    if (from.base.index == raft::Index{}) from.base.configuration = options_.first;
    seat.self = options_.group.self;
    begin(id, seat, std::move(from));
    CMQ_TRY(log_->replay_active(log::bodies_of(id),
                                [&](const raft::Entry& body) { seat.group->remember_body(body); }));
    return log_->replay_active(id, [&](const raft::Entry& entry) { seat.group->remember(entry); });
}

void Host::begin(raft::Group id, Seat& seat, raft::Start from) {
    auto options = options_.group;
    options.id = id;
    options.self = seat.self;
    options.seed += id.value + replaced_;
    seat.group =
        std::make_unique<Group>(std::move(options), clock_, *node_, *seat.store.state,
                                std::move(from), ports_of(id, seat), seat.store.bodies_lack);
}

GroupPorts Host::ports_of(raft::Group id, Seat& seat) {
    const auto state = [this, id](auto job) { ports_.state({id, std::move(job)}); };
    GroupPorts ports{ports_.write,
                     [this, id](BackgroundJob job) {
                         ports_.background({id, std::move(job)});
                     },
                     state,
                     state,
                     [this, id, &seat](const raft::Message& message) {
                         if (seat.group) ports_.send(id, message, seat.group->note_for(message.to));
                     },
                     [this, id](raft::NodeId to, BulkRequest request, std::uint64_t question) {
                         ports_.ask(id, to, std::move(request), question);
                     },
                     ports_.fatal};
    if (id == first_group) {
        ports.directory = ports_.directory;
        ports.push = ports_.push;
        ports.tenants = ports_.tenants;
        ports.shard = ports_.shard;
    }
    ports.track = [this, id, &seat](TrackJob job) { take_track(id, seat, std::move(job)); };
    return ports;
}

void Host::take_track(raft::Group id, Seat& seat, TrackJob job) {
    const auto* write = std::get_if<WriteTrack>(&job);
    if (write && ports_.track) ports_.track(*write);
    if (write && !seat.writer->takes_track(write->lines.size())) return;
    ports_.state({id, std::move(job)});
}

void Host::handle(GroupEvent event) {
    auto& [id, what] = event;
    auto& seat = seats_.at(id);
    if (seat.group) return seat.group->handle(std::move(what));
    if (!std::holds_alternative<StateTaken>(what)) return turn_away(seat, std::move(what));
    seat.next.start.complete = seat.store.bodies_lack == raft::Index{};
    begin(id, seat, std::move(seat.next.start));
    if (seat.next.cache) seat.group->take(*std::exchange(seat.next.cache, {}));
    if (std::exchange(seat.next.leaves, false)) seat.group->handle(Leave{});
    if (seat.stops) seat.group->handle(Stop{});
}

void Host::advance() {
    for (auto& [id, seat] : seats_) {
        if (!seat.group) continue;
        if (seat.group->replaced()) {
            replace(id, seat);
        } else {
            seat.group->advance();
        }
    }
}

/// The state belongs to the state writer until the new one is there.
void Host::replace(raft::Group id, Seat& seat) {
    seat.next = seat.group->successor();
    seat.self = seat.group->self();
    seat.stops = seat.group->stops();
    seat.figures = seat.group->figures();
    seat.figures.leads = false;
    seat.group.reset();
    ++replaced_;
    ports_.background({id, TakeState{seat.next.start.base}});
}

/// Handles what comes for a group that is being replaced.
void Host::turn_away(Seat& seat, Event event) {
    engine::turn_away(event, seat.figures.leader);
    if (auto* self = std::get_if<SetSelf>(&event)) seat.self = std::move(self->self);
    if (std::holds_alternative<Leave>(event)) seat.next.leaves = true;
    if (std::holds_alternative<Stop>(event)) seat.stops = true;
}

std::optional<Steady> Host::wake_at() const {
    std::optional<Steady> wake;
    for (const auto& [id, seat] : seats_) {
        if (!seat.group) continue;
        const auto at = seat.group->replaced() ? clock_.steady() : seat.group->wake_at();
        if (at) wake = std::min(wake.value_or(*at), *at);
    }
    return wake;
}

/// A state that is being taken in is on disk already: the next start finishes it.
bool Host::stopped() const {
    return std::ranges::all_of(seats_, [](const auto& one) {
        const auto& seat = one.second;
        return seat.group ? seat.group->stopped() : seat.stops;
    });
}

bool Host::votes_alone() const {
    return std::ranges::all_of(seats_, [](const auto& one) {
        return one.second.group && one.second.group->votes_alone();
    });
}

bool Host::has_backlog() const {
    return std::ranges::any_of(seats_, [](const auto& one) {
        return one.second.group && one.second.group->has_backlog();
    });
}

GroupFigures Host::figures(raft::Group group) const {
    const auto& seat = seats_.at(group);
    return seat.group ? seat.group->figures() : seat.figures;
}

Status Host::check_invariants() const {
    for (const auto& [id, seat] : seats_)
        if (seat.group) CMQ_TRY(seat.group->check_invariants());
    return {};
}

Status Host::run(StateWork work) { return seats_.at(work.group).writer->run(std::move(work.job)); }

void Host::write_tracks() {
    for (auto& [id, seat] : seats_) seat.writer->write_track();
}

}  // namespace cmq::engine
