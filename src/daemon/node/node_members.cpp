// New nodes of the cluster: makes join tokens, and admits the nodes that bring them. Also what a
// node asks of its shard while it makes a backup.

#include <future>

#include "base/log.h"
#include "broker/catalog/directory.h"
#include "broker/shards/owners.h"
#include "cluster/shards/restoration.h"
#include "net/call/http_client.h"
#include "node/config/shared_settings.h"
#include "node/identity/cluster_record.h"
#include "node/identity/place.h"
#include "node/identity/setup.h"
#include "node/monitor/health_survey.h"
#include "node/node_parts.h"
#include "wire/error_codes.h"

namespace cmq::node {
namespace {

constexpr std::chrono::seconds health_timeout{1};

Result<broker::Reply> ask_shard_leader(cluster::Router& router, Steady now, ShardId shard,
                                       cluster::Call call) {
    constexpr std::chrono::seconds answer_timeout{5};
    call.shard = shard;
    call.deadline = now + answer_timeout;
    const auto heard = std::make_shared<std::promise<broker::Outcome>>();
    auto future = heard->get_future();
    router.ask(std::make_shared<cluster::OwnErrand>(
        now, std::move(call),
        [heard](const broker::Answer& answer) { heard->set_value(answer.outcome); }));
    auto outcome = future.get();
    if (outcome) return *std::move(outcome);
    const auto name = "shard " + std::to_string(shard.value);
    if (outcome.error().reason == broker::Reason::change_under_way)
        return fail(Code::unavailable, name + " is splitting, or paused for another backup");
    return fail(Code::unavailable, name + ": " + protocol::wire_error(outcome.error()).text);
}

void welcome_restored(Sharding& sharding, const cluster::ClusterSecrets& house,
                      const cluster::JoinRequest& request, const cluster::Admitted& admitted,
                      Stamp now, const server::JoinApi::Done& done) {
    const auto placed = check_place({request.peer_address, request.endpoint, request.zone});
    if (!placed) return done(tl::unexpected(placed.error()));
    const broker::NodeEntry row{
        {}, request.peer_address, request.endpoint, request.zone, admitted.key};
    const auto listed = [house, request, row, now,
                         done](const Result<broker::DirectoryCopy>& copy) {
        if (!copy) return done(tl::unexpected(copy.error()));
        const auto node = cluster::node_with_key(copy->head, row.key);
        if (request.copies != ShardId{})
            log::record("shard_restoring", {{"shard", request.copies.value}, {"node", node.value}});
        auto answer = cluster::welcome(house, request, node, copy->head.nodes, now);
        if (answer) answer->directory = *copy;
        done(std::move(answer));
    };
    sharding.restore({request.copies, row, admitted.token.expires}, listed);
}

/// Calls `reached` with the request, less its probe, if the new node answers at its peer address.
void connect_back(net::Loops& loops, cluster::JoinRequest request,
                  const server::JoinApi::Done& done, const server::JoinApi::OnJoin& reached) {
    const auto address = peer_address_of(request.peer_address);
    if (!address || !check_place({request.peer_address, {}, {}}))
        return done(tl::unexpected(cluster::refusal(broker::Reason::out_of_range)));
    net::HttpClient::Options options;
    options.answer_bytes = cluster::join_request_bytes_max;
    options.unreachable = net::HttpClient::Unreachable::fail_fast;
    auto opened =
        net::HttpClient::open(loops, {net::Scheme::http, address->host, address->port}, options);
    if (!opened) return done(tl::unexpected(opened.error()));
    const auto client = std::make_shared<net::HttpClient>(*std::move(opened));
    net::HttpClient::Request get;
    get.target = cluster::join_path;
    get.timeout = options.connect_time;
    const auto probe = std::exchange(request.probe, {});
    // The callback keeps the client alive.
    client->send(std::move(get), [client, request, probe, done, reached](const auto& answer) {
        if (answer && answer->body == probe) return reached(request, done);
        const bool is_silent = !answer && answer.error().code == Code::unreachable;
        done(fail(Code::forbidden,
                  "the cluster cannot connect back to " + request.peer_address + " (" +
                      (is_silent ? answer.error().message : "another program listens there") +
                      ')'));
    });
}

/// The other replicas of a node's shard that are in sync, and found all their files in a check that
/// began less than `age` ago.
struct SoundPeers {
    std::size_t votes = 0;
    std::size_t votes_in_shard = 0;  // of all nodes
    bool is_spare = false;           // the node itself
};

SoundPeers sound_peers(const broker::ClusterView& cluster, NodeId self, Steady::duration age) {
    SoundPeers peers;
    const auto own = std::ranges::find(cluster.nodes, self, &broker::NodeView::id);
    if (own == cluster.nodes.end()) return peers;
    peers.is_spare = own->duty == broker::Duty::spare;
    for (const auto& node : cluster.nodes) {
        if (node.shard != own->shard || broker::is_backup_node(node)) continue;
        const bool votes = node.role != broker::NodeRole::learner;
        if (votes) ++peers.votes_in_shard;
        if (node.id == self || !node.in_sync || !node.health) continue;
        const auto checked = node.health->files_checked_ago;
        if (!checked || *checked >= age || !node.health->missing_files.empty()) continue;
        if (votes) ++peers.votes;
    }
    return peers;
}

}  // namespace

/// The files may have been deleted on all nodes at once, so only later checks of the peers count.
Status Node::check_may_serve() {
    auto& parts = *parts_;
    const auto now = parts.clock.steady();
    const auto figures = parts.engine->figures();
    if (figures.missing_files.empty()) {
        parts.lacks_files_since.reset();
        parts.has_sound_peers = false;
        return {};
    }
    // The key and the CA of a development broker were in there, and `cmq stop` cannot find it.
    if (parts.options.dev && figures.is_directory_deleted)
        return fail(Code::corrupt, parts.options.data.string() + " was deleted; the broker stops");
    if (parts.has_sound_peers) {
        // A service manager starts it again at once. In an empty directory it would found a cluster
        // at this address, unless it has seeds; the list of nodes prevents that (check_may_found).
        if (parts.options.seeds.empty()) {
            const auto& data = parts.options.data;
            auto kept = parts.files->make_directory(data);
            if (kept) kept = write_nodes(*parts.files, data, parts.neighbours->directory());
            if (!kept) log::warn("nodes_not_written", {{"detail", kept.error().message}});
        }
        return fail(Code::corrupt, figures.missing_files +
                                       "; the other nodes have all the data, so this one stops. "
                                       "Replace it: cmq cluster replace --help");
    }
    if (!parts.lacks_files_since) parts.lacks_files_since = now;
    if (!parts.neighbours) return {};
    const auto age = now - *parts.lacks_files_since - engine::file_check_interval;
    parts.survey_cluster([&parts, age](const broker::Answer& answer) {
        if (!answer.outcome) return;  // The next call asks again.
        const auto peers =
            sound_peers(std::get<broker::ClusterView>(*answer.outcome), parts.identity.node, age);
        if (peers.is_spare || 2 * peers.votes > peers.votes_in_shard) parts.has_sound_peers = true;
    });
    return {};
}

Status Node::pause_shard(ShardId shard, const broker::PauseShard& pause) {
    CMQ_TRY(ask_shard_leader(*parts_->router, parts_->clock.steady(), shard,
                             cluster::Call{broker::Command{{}, pause}}));
    return {};
}

Result<broker::ShardState> Node::describe_shard(ShardId shard) {
    const cluster::Call call{engine::ClusterRequest{broker::DescribeShard{true}}};
    const auto reply =
        CMQ_TRY(ask_shard_leader(*parts_->router, parts_->clock.steady(), shard, call));
    const auto* state = std::get_if<broker::ShardState>(&reply);
    const auto copy = parts_->sharding->directory();
    if (copy && state && state->report.shard == shard)
        return broker::ShardState{
            state->report, broker::with_heirs(state->owners, copy->head.layout), state->loads};
    return fail(Code::unavailable, "shard " + std::to_string(shard.value) + " has no leader yet");
}

Result<broker::ShardReport> Node::report_of(ShardId shard) {
    const cluster::Call call{engine::ClusterRequest{broker::DescribeShard{}}};
    const auto reply =
        CMQ_TRY(ask_shard_leader(*parts_->router, parts_->clock.steady(), shard, call));
    const auto* state = std::get_if<broker::ShardState>(&reply);
    if (state && state->report.shard == shard) return state->report;
    return fail(Code::unavailable, "shard " + std::to_string(shard.value) + " has no leader yet");
}

Result<broker::ClusterView> Node::describe_cluster() {
    const cluster::Call call{engine::ClusterRequest{broker::DescribeCluster{}}};
    return std::get<broker::ClusterView>(
        CMQ_TRY(ask_shard_leader(*parts_->router, parts_->clock.steady(), {}, call)));
}

Result<broker::ClusterView> Node::survey_cluster() {
    const auto heard = std::make_shared<std::promise<broker::Outcome>>();
    auto future = heard->get_future();
    survey_health(CMQ_TRY(describe_cluster()), {}, &parts_->neighbours->links(),
                  parts_->clock.steady() + health_timeout,
                  [heard](const broker::Answer& answer) { heard->set_value(answer.outcome); });
    return std::get<broker::ClusterView>(*future.get());
}

std::string Node::owner_secret() const { return parts_->secrets.owner_secret(); }

void Node::set_seed_conflicts(std::vector<std::string> conflicts) {
    conflicts.resize(std::min<std::size_t>(conflicts.size(), broker::tenant_page_max));
    parts_->seed_conflicts = std::move(conflicts);
    parts_->is_seeded = true;
}

void Node::hold_log() { parts_->neighbours->hold_log(); }
void Node::release_log() { parts_->neighbours->release_log(); }

void Node::Parts::on_own(const server::OwnCall& call, const engine::Continuation& done) {
    if (const auto* wish = std::get_if<broker::CreateJoinToken>(&call))
        return make_token(*wish, done);
    if (std::holds_alternative<broker::DescribeCluster>(call)) return sharding->survey(done);
    if (std::holds_alternative<broker::SurveyCluster>(call)) return survey_cluster(done);
    // A broker without a peer port lists no nodes, but the diagnosis needs its health.
    const auto survey = [this](const engine::Continuation& surveyed) {
        survey_cluster([this, surveyed](broker::Answer answer) {
            auto* view = answer.outcome ? &std::get<broker::ClusterView>(*answer.outcome) : nullptr;
            if (view && view->nodes.empty()) {
                view->nodes.emplace_back().endpoint = "the broker";
                view->nodes.back().health = health();
            }
            surveyed(std::move(answer));
        });
    };
    if (const auto* asked = std::get_if<broker::Diagnose>(&call))
        return examine({&clock, router.get(), loops.get(), directory_copy(), survey}, *asked, done);
    if (const auto* wish = std::get_if<broker::RotateSecrets>(&call))
        return rotation->ask(*wish, done);
    router->ask(std::make_shared<cluster::OwnErrand>(
        clock.steady(), cluster::Call{std::get<broker::QueryTrack>(call)}, done));
}

broker::NodeHealth Node::Parts::health() const {
    const auto figures = engine->figures();
    broker::NodeHealth own{figures.free_bytes, figures.reserve_bytes, figures.group.disk_low};
    for (const auto& [name, expires] : certificate_ends())
        own.certificate_expires = std::min(own.certificate_expires.value_or(expires), expires);
    own.is_clock_stopped = figures.group.state.is_still;
    own.lacks_files = overview_metrics.lacks_files;
    own.pending_faults = service->faults.pending();
    own.unfired_faults = service->faults.unfired();
    own.refusals = router->refusals.recent(clock.steady());
    own.refused_deletes =
        router->refusals.recent(clock.steady(), cluster::RefusalLog::Requests::deletes);
    own.failed_lookups = service->failed_lookups.recent(clock.steady());
    service->key_refusals.report_to(own, clock.steady());
    if (is_seeded) own.seed_conflicts = seed_conflicts;
    own.settings = shared_settings(options);
    if (tls) own.certificate_names = tls->names();
    if (const auto& record = options.cluster_record) {
        own.cluster_mismatch = record->mismatch();
        own.cluster_record = record->file().string();
    }
    own.missing_files = figures.missing_files;
    own.files_checked_ago =
        std::chrono::ceil<std::chrono::milliseconds>(clock.steady() - figures.files_checked_at);
    if (neighbours) own.links = neighbours->peer_links();
    // A node that does not know format 22 would misread the list.
    if (figures.group.followers && figures.group.format >= broker::format_22)
        own.followers = *figures.group.followers;
    if (options.copy_guard) options.copy_guard->describe(own, clock.wall());
    return own;
}

void Node::Parts::survey_cluster(const engine::Continuation& done) {
    const auto described = [this, done](const broker::Answer& answer) {
        if (!answer.outcome) return done(answer);
        survey_health(std::get<broker::ClusterView>(*answer.outcome), health(),
                      neighbours ? &neighbours->links() : nullptr, clock.steady() + health_timeout,
                      done);
    };
    if (lacks_first_shard()) return sharding->survey(described);
    const cluster::Call describe{engine::ClusterRequest{broker::DescribeCluster{}}};
    router->ask(std::make_shared<cluster::OwnErrand>(clock.steady(), describe, described));
}

Result<cluster::ClusterSecrets> Node::Parts::household() {
    if (!neighbours) return fail(Code::invalid, "this broker takes in nobody: it has no peer port");
    const auto secret = engine->secret();
    if (secret.empty()) return fail(Code::unavailable, "no leader yet, try again");
    const auto issuer = CMQ_TRY(secrets.authority());
    cluster::ClusterSecrets house{identity.cluster, issuer, keys->declared(), secret};
    house.token_secrets = secrets.token_secrets();
    if (house.token_secrets.empty())
        return fail(Code::unavailable, "this node lacks the new cluster secrets; try another node");
    for (const auto& generation : secrets.in_force())
        if (const auto fingerprint = net::fingerprint(generation.authority.certificate))
            house.other_authorities.push_back(*fingerprint);
    const auto held = secrets.for_new_member();
    house.root_keys = secrets_text(held.generations);
    house.root_keys_in_use = in_use_text(held.in_use);
    house.settings = shared_settings(options);
    return house;
}

void Node::Parts::make_token(const broker::CreateJoinToken& wish,
                             const engine::Continuation& done) {
    const auto refuse = [&](broker::Reason reason) {
        done({tl::unexpected(broker::Refusal{reason, {}, {engine->leader().value}}), {}});
    };
    const auto house = household();
    if (!house)
        return refuse(house.error().code == Code::unavailable ? broker::Reason::not_leader
                                                              : broker::Reason::no_cluster);
    const auto fingerprint = net::fingerprint(house->authority.certificate);
    if (!fingerprint) return refuse(broker::Reason::no_cluster);
    const auto mark = broker::token_mark_of(wish.key_id);
    const auth::JoinToken token{mark + random_bytes(auth::join_token_id_bytes - mark.size()),
                                clock.wall() + wish.lifetime, *fingerprint};
    const auto text = auth::make_token(house->token_secrets.front(), token);
    done({broker::Reply{broker::JoinToken{text}}, {}});
}

void Node::Parts::on_join(const cluster::JoinRequest& request, const server::JoinApi::Done& done) {
    auto house = household();
    if (!house) return done(tl::unexpected(house.error()));
    const auto admitted = cluster::admit(*house, request, clock.wall());
    if (!admitted) return done(tl::unexpected(admitted.error()));
    if (!request.probe.empty())
        return connect_back(*loops, request, done, std::bind_front(&Parts::on_join, this));
    // A node that joined a new cluster before that would hold a replica, and might be one too many.
    const auto members = std::ranges::count_if(
        neighbours->nodes(), [](const auto& row) { return !broker::is_backup_node(row); });
    const bool will_set_replicas = options.replicas != 0 && members <= options.replicas;
    if (will_set_replicas && engine->leads() && !directory_copy())
        return done(fail(Code::unavailable, "cluster.replicas is not in force yet, try again"));
    if (const auto used = router->format(); request.knows < used)
        return done(tl::unexpected(broker::too_new(used, request.knows)));
    if (!request.restores.empty())
        return welcome_restored(*sharding, *house, request, *admitted, clock.wall(), done);
    const engine::AddNode add{
        admitted->token.id, admitted->token.expires, request.peer_address, request.endpoint,
        request.zone,       request.replaces,        request.knows,        admitted->key,
        request.copies};
    const auto refused = [this, knows = request.knows](broker::Reason reason) {
        if (reason == broker::Reason::node_too_old) return broker::too_new(router->format(), knows);
        return cluster::refusal(reason);
    };
    const auto answered = [this, refused, house = *house, request, key = admitted->key,
                           done](const broker::Answer& answer) {
        if (!answer.outcome) return done(tl::unexpected(refused(answer.outcome.error().reason)));
        const auto node = std::get<broker::NodeAdded>(*answer.outcome).node;
        auto nodes = neighbours->nodes();
        std::erase_if(nodes, [&](const auto& entry) { return entry.node == node; });
        nodes.push_back({node, request.peer_address, request.endpoint, request.zone, key});
        done(cluster::welcome(house, request, node, std::move(nodes), clock.wall()));
    };
    router->ask(std::make_shared<cluster::OwnErrand>(
        clock.steady(), cluster::Call{engine::ClusterRequest{add}}, answered));
}

Result<SeedService::Options> Node::Parts::seed_options() {
    SeedService::Options made{options.name, options.seeds, options.peer_address};
    if (options.seeds.empty()) return made;
    const auto file = forming_file(options.data);
    made.is_new = identity.is_new;
    made.is_formed = !CMQ_TRY(files->exists(file));
    made.on_formed = [this, file] {
        log::info("cluster_formed");
        // If the file stays, the next start learns the same from the other members.
        if (const auto removed = files->remove(file); !removed)
            log::warn("formation_not_noted", {{"detail", removed.error().message}});
    };
    return made;
}

void Node::Parts::serve_seeds() {
    SeedService::Hooks hooks;
    // The directory that it knows lists this node, so it has then applied its own admission. A
    // spare counts once the first shard has replicas: it is not empty, and would say so.
    hooks.has_replica = [this] {
        const auto listed_at = neighbours->directory().as_of.value;
        const auto group = engine->figures().group;
        if (directory_copy()) {
            const auto standing = shard_standing();
            return standing.has_joined && (standing.is_spare || group.bodies_lack == raft::Index{});
        }
        return listed_at > 0 && group.applied >= listed_at && group.bodies_lack == raft::Index{};
    };
    // Only the leader knows who is silent. Without a majority there is none, and nobody is
    // replaced.
    hooks.admit = [this](const std::string& name, const cluster::JoinRequest& asked,
                         const SeedService::Admitted& done) {
        const auto described = [this, name, asked, done](const broker::Answer& answer) {
            if (!answer.outcome)
                return done(fail(Code::unavailable,
                                 "the cluster has no leader; if a majority of its nodes is lost "
                                 "for good, see: cmq repair --help"));
            const auto replaced = cluster::member_to_replace(
                std::get<broker::ClusterView>(*answer.outcome), name, asked.peer_address);
            if (!replaced) return done(tl::unexpected(replaced.error()));
            auto request = asked;
            request.replaces = *replaced;
            on_join(request, [done](Result<cluster::JoinAnswer> admitted) {
                if (admitted) admitted->keys.clear();  // the node has the same file of keys
                done(std::move(admitted));
            });
        };
        const cluster::Call describe{engine::ClusterRequest{broker::DescribeCluster{}}};
        router->ask(std::make_shared<cluster::OwnErrand>(clock.steady(), describe, described));
    };
    neighbours->seeds().serve(std::move(hooks));
}

}  // namespace cmq::node
