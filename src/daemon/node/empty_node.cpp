#include "node/empty_node.h"

#include <unistd.h>

#include <algorithm>
#include <mutex>

#include "base/log.h"
#include "cluster/join/identity.h"
#include "net/serve/server.h"
#include "node/config/disk_limits.h"
#include "node/identity/joined.h"
#include "node/identity/place.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "node/peers/seeds.h"
#include "node/repair/offline.h"
#include "node/secrets/listener_certificate.h"
#include "server/pages.h"

namespace cmq::node {
namespace {

using cluster::Bootstrap;

/// How long a member may take to accept a connection, and then to answer.
constexpr std::chrono::seconds join_connect_timeout{5}, join_answer_timeout{30};
constexpr std::chrono::milliseconds join_retry_pause{500};
/// The same token is used for a quarter of its lifetime, so that the cluster recognises a request
/// whose answer was lost. The rest allows for clocks that differ.
constexpr std::chrono::minutes own_token_lifetime{60};
/// Kubernetes replaces a mounted Secret without a signal.
constexpr std::chrono::seconds secrets_read_interval{5};

/// The node has no name in a cluster yet, so its certificate has one that no cluster uses.
Result<net::PeerCredentials> guest_credentials(const HeldSecrets& secrets, std::uint64_t process,
                                               Stamp now) {
    const net::PeerName name{std::string(32, '0'), (process >> 2U) + 1};
    const auto& issuer = secrets.generations.back().authority;
    auto issued = CMQ_TRY(net::issue_node_certificate(issuer, name, now));
    return net::PeerCredentials{secrets.trusted(), std::move(issued.certificate),
                                std::move(issued.key)};
}

/// What the event loops share with the main thread.
class WaitingState {
public:
    WaitingState(cluster::Greeting self, const Clock& clock, int timer_speedup)
        : clock_(clock),
          bootstrap_(std::move(self), Bootstrap::Planted::none,
                     cluster::quiet_time / timer_speedup) {}

    Greeter::Handlers handlers() {
        Greeter::Handlers on;
        on.own = [this] { return self(); };
        on.on_answer = [this](std::size_t seed, cluster::Greeting greeting) {
            const std::lock_guard lock(mutex_);
            bootstrap_.answered(seed, std::move(greeting), clock_.steady());
        };
        on.on_lost = [this](std::size_t seed) {
            const std::lock_guard lock(mutex_);
            bootstrap_.lost(seed);
        };
        on.on_call = [this](cluster::Greeting greeting) {
            const std::lock_guard lock(mutex_);
            bootstrap_.called(std::move(greeting), clock_.steady());
        };
        return on;
    }

    cluster::Greeting self() const {
        const std::lock_guard lock(mutex_);
        return bootstrap_.self();
    }

    Bootstrap::Decision decide() {
        const std::lock_guard lock(mutex_);
        return bootstrap_.decide(clock_.steady());
    }

    void explain(const std::string& why) {
        const std::lock_guard lock(mutex_);
        if (std::exchange(why_, why) != why) log::info("bootstrap_waiting", {{"detail", why}});
    }

    net::Response page(const net::Request& request) const {
        const server::Pages pages{[this](server::Readiness) -> Status {
            const std::lock_guard lock(mutex_);
            return fail(Code::unavailable, "it is in no cluster yet: " + why_);
        }};
        if (auto found = pages.find(request)) return *std::move(found);
        return {503, "application/json", "{\"error\":\"this node is in no cluster yet\"}\n", true};
    }

private:
    const Clock& clock_;
    mutable std::mutex mutex_;
    Bootstrap bootstrap_;
    std::string why_ = "it is starting";
};

class EmptyNode {
public:
    EmptyNode(const Options& options, store::Files& files, const cluster::Greeting& self)
        : options_(options),
          files_(files),
          waiting_(self, clock_, options.timer_speedup),
          greeter_(loops_, clock_, waiting_.handlers()) {}
    ~EmptyNode() { loops_.stop(); }

    Status open();
    /// Returns true once the node has joined, or is to found the cluster.
    Result<bool> step();

private:
    Status read_secrets_file();
    Status listen_to_peers();
    Status listen_to_clients();
    Status note_forming() const;
    Status begin_join(const Bootstrap::Join& join);
    Result<bool> continue_join();
    Status check_answer(const cluster::JoinAnswer& answer) const;
    Status adopt(const cluster::JoinAnswer& answer) const;
    bool retry_later(const std::string& why);

    const Options& options_;
    store::Files& files_;
    SystemClock clock_;
    bool is_noted_ = false;  // on disk, that this node has heard a member
    HeldSecrets secrets_;
    Steady secrets_read_at_;
    std::shared_ptr<net::PeerTls> tls_;

    std::string token_, key_;
    Steady token_made_at_;
    std::size_t attempts_ = 0;
    std::string member_;      // that is being asked
    bool is_formed_ = false;  // its cluster
    Steady attempt_at_;       // when the present attempt began, or when the next one may

    WaitingState waiting_;
    net::Loops loops_{1};
    Greeter greeter_;
    std::unique_ptr<net::FrameServer> peers_;
    std::vector<std::unique_ptr<net::Server>> listeners_;
    std::unique_ptr<JoinAttempt> attempt_;
};

Status EmptyNode::open() {
    CMQ_TRY(read_secrets_file());
    CMQ_TRY(listen_to_clients());
    CMQ_TRY(listen_to_peers());
    greeter_.call(options_.seeds, tls_);
    return {};
}

Status EmptyNode::read_secrets_file() {
    secrets_read_at_ = clock_.steady();
    auto found = CMQ_TRY(read_held_secrets(files_, options_.data, options_.secrets_file));
    if (secrets_text(found.generations) == secrets_text(secrets_.generations)) return {};
    const auto credentials =
        CMQ_TRY(guest_credentials(found, waiting_.self().process, clock_.wall()));
    if (tls_) {
        CMQ_TRY(tls_->replace(credentials));
    } else {
        tls_ = CMQ_TRY(net::PeerTls::make(credentials));
    }
    secrets_ = std::move(found);
    token_.clear();
    return {};
}

Status EmptyNode::listen_to_peers() {
    net::FrameServer::Options its;
    its.address = options_.listen;
    its.port = options_.peer_port.value_or(0);
    its.tls = tls_;
    its.protocols = its.open_protocols = {seed_protocol};
    net::FrameServer::Handlers on;
    on.admit = [](const net::Peer&) -> Status {
        return fail(Code::forbidden, "no member is here");
    };
    on.on_up = [this](const net::FrameStream& stream) { return greeter_.answer(stream); };
    peers_ = CMQ_TRY(net::FrameServer::open(loops_, std::move(its), std::move(on)));
    return {};
}

Status EmptyNode::listen_to_clients() {
    const auto listen = [this](std::uint16_t port, std::shared_ptr<net::Tls> tls) -> Status {
        auto server = CMQ_TRY(
            net::Server::open(loops_, {options_.listen, port, std::move(tls), options_.limits},
                              [this](const net::Request& request, const net::Responder& answer) {
                                  answer.send(waiting_.page(request));
                              }));
        listeners_.push_back(std::move(server));
        return {};
    };
    if (options_.http_port) CMQ_TRY(listen(*options_.http_port, nullptr));
    const auto https_port = options_.https_port;
    if (!https_port) return {};
    CMQ_TRY(keep_listener_certificate(files_, options_, secrets_, clock_.wall()));
    auto loaded = CMQ_TRY(net::Tls::load(options_.certificate, options_.key));
    return listen(*https_port, std::move(loaded));
}

Status EmptyNode::note_forming() const {
    CMQ_TRY(write_whole(files_, forming_file(options_.data), ""));
    return files_.sync_directory(options_.data);
}

Result<bool> EmptyNode::step() {
    if (attempt_) return continue_join();
    if (clock_.steady() - secrets_read_at_ >= secrets_read_interval)
        if (const auto read = read_secrets_file(); !read)
            log::warn("reload_failed", {{"detail", read.error().message}});
    const auto decision = waiting_.decide();
    if (!is_noted_ && waiting_.self().standing != cluster::Greeting::Standing::empty) {
        CMQ_TRY(note_joining(files_, options_.data));
        is_noted_ = true;
    }
    if (const auto* wait = std::get_if<Bootstrap::Wait>(&decision)) {
        waiting_.explain(wait->why);
        return false;
    }
    if (const auto* join = std::get_if<Bootstrap::Join>(&decision)) {
        if (clock_.steady() >= attempt_at_) CMQ_TRY(begin_join(*join));
        return false;
    }
    CMQ_TRY(note_forming());
    log::info("bootstrap_founding", {{"name", options_.name}});
    return true;
}

Status EmptyNode::begin_join(const Bootstrap::Join& join) {
    attempt_at_ = clock_.steady();
    if (token_.empty() || attempt_at_ - token_made_at_ >= own_token_lifetime / 4) {
        token_ = CMQ_TRY(
            make_join_token(secrets_.generations.back(), clock_.wall() + own_token_lifetime));
        token_made_at_ = attempt_at_;
        key_ = CMQ_TRY(net::make_key());
    }
    member_ = join.members[attempts_++ % join.members.size()];
    is_formed_ = join.is_formed;
    const auto address = peer_address_of(member_);
    if (!address) {
        retry_later("that is no peer address");
        return {};
    }
    cluster::JoinRequest request;
    request.token = token_;
    request.csr = CMQ_TRY(net::make_request(key_));
    request.peer_address = options_.peer_address;
    request.endpoint = options_.advertise.empty() ? "none" : options_.advertise;
    request.zone = options_.zone;
    attempt_ = std::make_unique<JoinAttempt>(loops_, *address, tls_, options_.name, request);
    return {};
}

Result<bool> EmptyNode::continue_join() {
    const auto outcome = attempt_->poll();
    if (!outcome) {
        const auto timeout = attempt_->is_sent() ? join_answer_timeout : join_connect_timeout;
        return clock_.steady() - attempt_at_ >= timeout && retry_later("no answer");
    }
    const auto& answer = *outcome;
    if (!answer) return retry_later(answer.error().message);
    if (const auto checked = check_answer(*answer); !checked)
        return retry_later(checked.error().message);
    CMQ_TRY(adopt(*answer));
    log::info("joined", {{"node", answer->node.value}, {"through", member_}});
    return true;
}

/// Returns false, as `step` does while the node waits.
bool EmptyNode::retry_later(const std::string& why) {
    attempt_.reset();
    attempt_at_ = clock_.steady() + join_retry_pause;
    waiting_.explain("could not join through " + member_ + ": " + why);
    return false;
}

/// During a rotation, either CA may have issued the certificate.
Status EmptyNode::check_answer(const cluster::JoinAnswer& answer) const {
    const auto issuer = CMQ_TRY(net::fingerprint(answer.authority.certificate));
    for (const auto& generation : secrets_.generations)
        if (net::fingerprint(generation.authority.certificate).value_or("") == issuer)
            return cluster::check(answer, key_, issuer);
    return fail(Code::unauthenticated, "cluster.secrets lacks the CA that the cluster uses");
}

Status EmptyNode::adopt(const cluster::JoinAnswer& answer) const {
    const auto& data = options_.data;
    CMQ_TRY(is_formed_ ? files_.remove_if_there(forming_file(data)) : note_forming());
    CMQ_TRY(files_.remove_if_there(data / "nodes"));  // as an earlier node here knew them
    return write_joined(files_, data, key_, answer);
}

Result<cluster::Greeting> greeting_of_empty_node(store::Files& files, const Options& options) {
    const bool has_seen_cluster =
        CMQ_TRY(has_begun_to_join(files, options.data)) || !check_may_found(files, options.data);
    cluster::Greeting greeting;
    greeting.process = random_number();
    greeting.name = options.name;
    greeting.seeds = options.seeds;
    if (has_seen_cluster) greeting.standing = cluster::Greeting::Standing::joining;
    return greeting;
}

}  // namespace

Result<bool> find_cluster(const Options& options, const std::function<bool()>& pause) {
    if (options.seeds.empty()) return true;
    const auto files = store::system_files();
    const auto& data = options.data;
    CMQ_TRY(files->make_directory(data));
    const auto lock = CMQ_TRY(cluster::DirectoryLock::take(*files, data, ::getpid()));
    // Node::open says what helps against a damaged identity.
    const auto has_identity = cluster::has_identity(*files, data);
    if (!has_identity && has_identity.error().code != Code::corrupt)
        return tl::unexpected(has_identity.error());
    if (has_identity.value_or(true)) return true;
    CMQ_TRY(check_place({options.peer_address, options.advertise, options.zone}));
    CMQ_TRY(check_disk(*files, data));
    CMQ_TRY(check_may_start(*files, data));
    if (CMQ_TRY(files->exists(data / "state")))
        return fail(Code::exists, data.string() +
                                      ": contains the state of an earlier node, but no log; empty "
                                      "the directory so that the node can join again");
    const auto self = CMQ_TRY(greeting_of_empty_node(*files, options));
    EmptyNode node(options, *files, self);
    CMQ_TRY(node.open());
    while (!CMQ_TRY(node.step()))
        if (!pause()) return false;
    return true;
}

}  // namespace cmq::node
