#include "node/shards/sharding.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "base/log.h"
#include "cluster/join/join.h"
#include "cluster/shards/overview.h"
#include "cluster/shards/restoration.h"
#include "engine/members/posts.h"
#include "node/shards/directory_file.h"

namespace cmq::node {
namespace {

constexpr std::chrono::seconds shard_call_timeout{2};
constexpr std::chrono::seconds disk_measurement_interval{5};
constexpr std::chrono::milliseconds overview_interval{500};
constexpr std::chrono::milliseconds replicas_retry_pause{100};
constexpr std::chrono::seconds surplus_check_interval{5};
/// A node that has not reported this long after an election in the first shard is shown as down.
constexpr std::chrono::seconds status_reports_timeout{1};

bool copy_lists(const cluster::SharedDirectory& copy, NodeId node) {
    return copy && std::ranges::count(copy->head.nodes, node, &broker::NodeEntry::node) > 0;
}

/// The engine hears the nodes of the first shard itself.
bool has_reports_of_others(const broker::DirectoryCopy& copy, const cluster::Reports& reports) {
    return std::ranges::all_of(copy.head.nodes, [&](const broker::NodeEntry& row) {
        const auto post = engine::post_of(copy.head.layout, row.node);
        return reports.contains(row.node) || post.shard == broker::first_shard ||
               post.duty == broker::Duty::released;
    });
}

/// A leader's own report is the first that it collects. While its shard recovers it collects none.
std::chrono::milliseconds time_left_for_reports(const cluster::ShardAgent& agent, NodeId leader,
                                                Steady time) {
    if (!agent.awaited().empty()) return {};
    const auto own = agent.reports().find(leader);
    const auto since = own == agent.reports().end() ? time : own->second.well_since;
    return std::chrono::ceil<std::chrono::milliseconds>(since + status_reports_timeout - time);
}

/// Opens no file: closing it would release SQLite's locks. Files come and go meanwhile, so one that
/// cannot be examined counts as empty.
std::uint64_t bytes_under(const std::filesystem::path& folder) {
    std::uint64_t sum = 0;
    std::error_code error, missing;
    const std::filesystem::recursive_directory_iterator end;
    for (std::filesystem::recursive_directory_iterator at(folder, error); !error && at != end;
         at.increment(error))
        if (const auto size = at->file_size(missing); !missing) sum += size;
    return sum;
}

}  // namespace

Sharding::Sharding(Options options, store::Files& files, const Clock& clock)
    : options_(std::move(options)), files_(files), clock_(clock) {
    const auto stored = read_directory(files_, options_.data, options_.cluster_id);
    if (!stored) log::warn("directory_not_read", {{"detail", stored.error().message}});
    // That of an earlier incarnation says nothing about this one's post.
    if (stored && copy_lists(*stored, options_.self)) directory_ = *stored;
    standing_.is_spare = directory_ != nullptr;  // so it is not ready before the agent has run
}

Sharding::~Sharding() { stop(); }

void Sharding::connect(Ports ports) {
    ports_ = std::make_unique<Ports>(std::move(ports));
    if (const auto copy = directory()) hand_out(copy);
}

void Sharding::start(broker::NodeEntry row) {
    self_ = std::move(row);
    cluster::Surroundings& surroundings = *this;
    agent_ = std::make_unique<cluster::ShardAgent>(surroundings, directory());
    thread_ = std::jthread([this] { run(); });
}

void Sharding::stop() {
    {
        const std::lock_guard lock(mutex_);
        if (std::exchange(stops_, true)) return;
        tasks_.push({});
    }
    if (thread_.joinable()) thread_.join();
    for (const auto& waiter : std::exchange(waiters_, {})) waiter.then(false);
}

/// Under the lock, so that no task follows the empty one that ends the thread.
bool Sharding::post(std::function<void()> task) {
    const std::lock_guard lock(mutex_);
    if (!stops_) tasks_.push(std::move(task));
    return !stops_;
}

void Sharding::run() {
    name_thread("shards");
    std::vector<std::function<void()>> batch;
    for (std::optional<Steady> wake = now();; wake = next_wake()) {
        tasks_.take(batch, wake);
        for (const auto& task : batch) {
            if (!task) return;
            task();
        }
        batch.clear();
        measure_disk();
        agent_->advance();
        set_replicas();
        publish();
        end_waits();
    }
}

std::optional<Steady> Sharding::next_wake() const {
    auto wake = agent_->next_wake();
    const auto sooner = [&wake](Steady at) { wake = std::min(wake.value_or(at), at); };
    for (const auto& waiter : waiters_) sooner(waiter.deadline);
    if (should_set_replicas() && next_proposal_ != Steady::max()) sooner(next_proposal_);
    return wake;
}

void Sharding::know(engine::ShardNews news) {
    (void)post([this, latest = std::move(news)]() mutable { note(std::move(latest)); });
}

void Sharding::note(engine::ShardNews news) {
    local_.label = news.label;
    local_.leader = news.leader;
    local_.leads = news.leads;
    local_.is_log_empty = news.is_log_empty;
    local_.directory = std::move(news.directory);
    local_.outboxes = std::move(news.outboxes);
}

bool Sharding::hear(NodeId from, std::string_view request, const cluster::Responder& reply) {
    if (!request.starts_with(cluster::shards_mark)) return false;
    // A node that is gone needs no answer.
    const auto answered = [reply](const Result<cluster::ShardAnswer>& answer) {
        (void)(answer ? reply.send(cluster::encode(*answer)) : reply.fail(answer.error()));
    };
    auto decoded = cluster::decode_shard_call(request);
    if (!decoded) {
        answered(tl::unexpected(decoded.error()));
        return true;
    }
    const auto task = [this, from, asked = *std::move(decoded), answered] {
        agent_->on_call(from, asked, answered);
    };
    if (!post(task)) answered(fail(Code::unreachable, "this node stops"));
    return true;
}

bool Sharding::serve(const engine::ClusterRequest& request, const engine::Continuation& done) {
    if (std::holds_alternative<broker::DescribeCluster>(request)) {
        describe(done);
        return true;
    }
    std::function<void()> task;
    if (const auto* wish = std::get_if<broker::PlanShard>(&request))
        task = [this, what = *wish, done] { agent_->plan(what, done); };
    if (const auto* wish = std::get_if<broker::RemoveShard>(&request))
        task = [this, what = *wish, done] { agent_->remove(what, done); };
    if (!task) return false;
    if (!post(std::move(task)))
        done({tl::unexpected(broker::Refusal{broker::Reason::stopping, {}}), {}});
    return true;
}

/// The engine knows the first shard's members, and the agent what all others have reported. A new
/// leader waits for their first reports, or it would show them as down.
void Sharding::describe(const engine::Continuation& done) {
    const auto complete = [this, done](const broker::Answer& answer) {
        if (!answer.outcome) return done(answer);
        const auto first = std::get<broker::ClusterView>(*answer.outcome);
        if (first.settings.replicas == 0) return done(answer);
        const auto merge = [this, done, first](bool) {
            const auto copy = local_.directory ? local_.directory : agent_->directory();
            auto view =
                copy ? cluster::overview_of(*copy, agent_->reports(), now(), &first) : first;
            done({broker::Reply{std::move(view)}, {}});
        };
        const auto await_reports = [this, done, first, merge] {
            if (local_.label.shard > broker::first_shard) return done({broker::Reply{first}, {}});
            const auto left = time_left_for_reports(*agent_, options_.self, now());
            if (left.count() <= 0) return merge(false);
            const auto has_all = [this](const cluster::LocalShard&,
                                        const broker::DirectoryCopy& copy) {
                return has_reports_of_others(copy, agent_->reports());
            };
            when(has_all, left, merge);
        };
        if (!post(await_reports)) done(answer);
    };
    (void)ports_->engine.submit(engine::ClusterRequest{broker::DescribeCluster{}}, complete);
}

void Sharding::survey(const engine::Continuation& done) {
    const auto ask_all = [this, done, copy = directory()] {
        cluster::Surroundings& surroundings = *this;
        cluster::survey_cluster(surroundings, copy, done);
    };
    if (!post(ask_all)) done({tl::unexpected(broker::Refusal{broker::Reason::stopping, {}}), {}});
}

void Sharding::restore(const cluster::RestoreShard& request,
                       const std::function<void(Result<broker::DirectoryCopy>)>& done) {
    const auto admit = [this, request, done] {
        cluster::Surroundings& surroundings = *this;
        cluster::admit_restored(surroundings, *agent_, request, done);
    };
    if (!post(admit)) done(fail(Code::unavailable, "this node stops"));
}

void Sharding::when(Condition holds, std::chrono::milliseconds timeout,
                    std::function<void(bool)> then) {
    const Waiter waiter{std::move(holds), now() + timeout, std::move(then)};
    if (!post([this, waiter] { waiters_.push_back(waiter); })) waiter.then(false);
}

void Sharding::end_waits() {
    const auto copy = agent_->directory();
    for (auto& waiter : std::exchange(waiters_, {})) {
        const bool is_so = copy && waiter.holds(local_, *copy);
        if (is_so || waiter.deadline <= now()) {
            waiter.then(is_so);
        } else {
            waiters_.push_back(std::move(waiter));
        }
    }
}

cluster::SharedDirectory Sharding::directory() const {
    const std::lock_guard lock(mutex_);
    return directory_;
}

Sharding::Standing Sharding::standing() const {
    const std::lock_guard lock(mutex_);
    return standing_;
}

void Sharding::publish() {
    const auto& copy = agent_->directory();
    if (!copy) return;
    const auto own = engine::post_of(copy->head.layout, options_.self);
    if (now() >= next_overview_) {
        next_overview_ = now() + overview_interval;
        const auto& reports = agent_->reports();
        ports_->on_overview(own.shard, reports.empty()
                                           ? broker::ClusterView{}
                                           : cluster::overview_of(*copy, reports, now()));
    }
    const auto contact = agent_->contact();
    const bool is_replica = own.duty == broker::Duty::replica;
    const bool is_member = local_.label.shard == own.shard;
    const bool has_state = is_member && copy_lists(local_.directory, options_.self);
    const std::lock_guard lock(mutex_);
    standing_ = {!is_replica || !is_member, is_replica ? has_state : contact.is_replicated,
                 contact.misses_first, contact.reaches_leader};
}

/// The disk is what this node can use: its own files, and the free space. Spare log files are free.
void Sharding::measure_disk() {
    // A new node's first report must have the size, although it has no directory yet.
    if ((!agent_->directory() && local_.disk_bytes != 0) || now() < next_measurement_) return;
    next_measurement_ = now() + shortened(disk_measurement_interval);
    const auto& data = options_.data;
    const auto free_bytes = files_.free_bytes(data);
    if (!free_bytes) return;  // the engine reports a disk that fails
    const auto own = bytes_under(data / "log") + bytes_under(data / "state");
    local_.used_bytes = own - std::min(own, bytes_under(data / "log" / "pool"));
    local_.disk_bytes = own + *free_bytes;
}

bool Sharding::should_set_replicas() const {
    return options_.replicas != 0 && local_.leads && !local_.directory && !agent_->directory();
}

/// It waits while the cluster has more nodes than `replicas`:
/// only an operator's command may make a node give up its copy. A refusal is repeated like that.
void Sharding::set_replicas() {
    if (!should_set_replicas() || now() < next_proposal_) return;
    next_proposal_ = Steady::max();
    submit(engine::ClusterRequest{broker::DescribeCluster{}}, [this](const broker::Answer& answer) {
        next_proposal_ = now() + replicas_retry_pause;
        if (!answer.outcome) return;
        const auto& view = std::get<broker::ClusterView>(*answer.outcome);
        if (view.settings.replicas != 0) return;
        const auto nodes = std::ranges::count_if(
            view.nodes, [](const auto& node) { return !broker::is_backup_node(node); });
        if (nodes <= options_.replicas) return propose_replicas();
        next_proposal_ = now() + surplus_check_interval;
        if (std::exchange(has_warned_of_surplus_, true)) return;
        log::warn("replicas_not_set",
                  {{"replicas", options_.replicas},
                   {"nodes", nodes},
                   {"detail",
                    "more nodes hold a copy; to make the others spares, run: cmq cluster "
                    "set --replicas " +
                        std::to_string(options_.replicas)}});
    });
}

void Sharding::propose_replicas() {
    next_proposal_ = Steady::max();
    broker::SetScale scale;
    scale.replicas = options_.replicas;
    submit(engine::request_of({{}, scale}, {}), [this](const broker::Answer& answer) {
        next_proposal_ = now() + replicas_retry_pause;
        if (answer.outcome) log::info("replicas_set", {{"replicas", options_.replicas}});
    });
}

// The agent's surroundings.

engine::Continuation Sharding::on_own_thread(engine::Continuation done) {
    return [this, then = std::move(done)](broker::Answer answer) {
        (void)post([then, heard = std::move(answer)]() mutable {
            if (then) then(std::move(heard));
        });
    };
}

void Sharding::submit(engine::Request request, engine::Continuation done) {
    (void)ports_->engine.submit(std::move(request), on_own_thread(std::move(done)));
}

void Sharding::route(broker::Command command, std::shared_ptr<const void> owner,
                     engine::Continuation done) {
    auto answered = [kept = std::move(owner), then = on_own_thread(std::move(done))](
                        broker::Answer answer) { then(std::move(answer)); };
    ports_->router.ask(std::make_shared<cluster::OwnErrand>(
        now(), cluster::Call{std::move(command)}, std::move(answered)));
}

void Sharding::call(NodeId to, cluster::ShardCall request,
                    std::function<void(Result<cluster::ShardAnswer>)> done) {
    const auto answered = [this, then = std::move(done)](Result<std::string> bytes) {
        (void)post([then, heard = std::move(bytes)] {
            if (!heard) return then(tl::unexpected(heard.error()));
            then(cluster::decode_shard_answer(*heard));
        });
    };
    (void)ports_->links.call(to, cluster::Stream::calls, cluster::encode(request),
                             now() + shard_call_timeout, answered);
}

/// A copy that cannot be written is used all the same: a full disk must not keep a key alive.
void Sharding::keep(cluster::SharedDirectory copy) {
    if (const auto written = writer_.write(files_, options_.data, options_.cluster_id, *copy);
        !written)
        log::warn("directory_not_written", {{"detail", written.error().message}});
    hand_out(copy);
    const auto& head = copy->head;
    ports_->engine.set_self(self_, {head.version, head.nodes, head.next_node_number});
    const std::lock_guard lock(mutex_);
    directory_ = std::move(copy);
}

/// Keys come last: whoever waits for a new key may use it at once.
void Sharding::hand_out(const cluster::SharedDirectory& copy) {
    const auto& head = copy->head;
    ports_->engine.assume(head.format, head.secret);
    ports_->on_nodes({head.version, head.nodes, head.next_node_number});
    ports_->router.know(copy);
    auto tenants = copy->tenants;
    tenants.as_of = head.version;
    ports_->keys.know(std::move(tenants));
}

void Sharding::hint_leader(ShardId shard, NodeId leader) {
    ports_->router.hint_leader(shard, leader);
}

void Sharding::found_shard(engine::ForkOrder order) { ports_->engine.fork(std::move(order)); }

/// The answer is not needed: the new id comes with the directory, also after a crash.
void Sharding::renew() {
    const auto copy = agent_->directory();
    const auto& listed = copy->head.nodes;
    if (const auto next = engine::renewed_id(listed, self_); next != NodeId{})
        return ports_->go_on_as(next);
    if (engine::successor_of(listed, self_.node) != nullptr) return;  // an operator replaces it
    const engine::ClusterRequest request{engine::renewal_request(self_, clock_.wall())};
    const auto answered = [](const broker::Answer& answer) {
        if (answer.outcome) return;
        const auto why = cluster::refusal(answer.outcome.error().reason);
        log::warn("node_not_renewed", {{"detail", why.message}});
    };
    ports_->router.ask(
        std::make_shared<cluster::OwnErrand>(now(), cluster::Call{request}, answered));
}

void Sharding::fence(engine::ShardLabel repaired, std::function<void(bool)> done) {
    const auto looked = [this, then = std::move(done)](std::optional<engine::ShardNews> news) {
        (void)post([this, then, latest = std::move(news)] {
            if (latest) note(*latest);
            then(latest.has_value());
        });
    };
    ports_->engine.look_at_shard(looked, repaired);
}

}  // namespace cmq::node
