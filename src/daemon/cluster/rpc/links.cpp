#include "cluster/rpc/links.h"

#include <algorithm>
#include <utility>

#include "base/result.h"
#include "cluster/rpc/call_frames.h"

namespace cmq::cluster {
namespace {

/// Indexed by Stream. The number behind the slash is the version of the protocol.
const std::array<std::string, streams> protocols = {"cmq-consensus/1", "cmq-calls/1", "cmq-bulk/1"};

std::size_t place_of(Stream stream) { return static_cast<std::size_t>(stream); }
const std::string& protocol_of(Stream stream) { return protocols[place_of(stream)]; }

Stream stream_of(const std::string& protocol) {
    const auto at = std::ranges::find(protocols, protocol);
    CMQ_CHECK(at != protocols.end());  // the server speaks no other
    return static_cast<Stream>(at - protocols.begin());
}

net::PeerName name_of(const Links::Options& options, raft::NodeId node) {
    return {options.cluster, node.value};
}

Status check_name(const net::PeerName& certified, const Links::Options& options) {
    const auto own = name_of(options, options.self);
    if (certified == own) return {};
    return fail(Code::invalid,
                "the certificate is of " + certified.uri() + ", and this is " + own.uri());
}

net::FrameCounts sum(const net::FrameCounts& ours, const net::FrameCounts& theirs) {
    auto both = ours;
    both.frames_in += theirs.frames_in;
    both.frames_out += theirs.frames_out;
    both.bytes_in += theirs.bytes_in;
    both.bytes_out += theirs.bytes_out;
    return both;
}

}  // namespace

Links::Links(net::Loops& loops, Options options, Handlers handlers,
             std::shared_ptr<net::PeerTls> tls)
    : loops_(loops),
      options_(std::move(options)),
      handlers_(std::move(handlers)),
      tls_(std::move(tls)),
      calls_(options_.calls_max),
      alarm_(loops, [this] { on_alarm(); }) {}

Result<std::unique_ptr<Links>> Links::open(net::Loops& loops, Options options, Handlers handlers) {
    auto tls = CMQ_TRY(net::PeerTls::make(options.credentials));
    CMQ_TRY(check_name(tls->name(), options));
    std::unique_ptr<Links> links(
        new Links(loops, std::move(options), std::move(handlers), std::move(tls)));
    CMQ_TRY(links->listen());
    return links;
}

/// Destroys the links to peers first, then the server, then the alarm. Each waits for its running
/// callbacks, which find no peers any more, but all other members.
Links::~Links() {
    std::map<raft::NodeId, std::shared_ptr<Peer>> peers;  // destroyed without the lock
    std::unique_ptr<net::FrameLink> scout;                // the same
    const std::lock_guard lock(mutex_);
    peers.swap(peers_);
    scout.swap(scout_);
}

Status Links::listen() {
    net::FrameServer::Options options;
    options.address = options_.address;
    options.port = options_.port;
    options.tls = tls_;
    options.protocols.assign(protocols.begin(), protocols.end());
    options.open_protocols = options_.open_protocols;
    for (const auto& open : options_.open_protocols) options.protocols.push_back(open);
    options.limits = options_.limits;
    server_ = CMQ_TRY(net::FrameServer::open(
        loops_, std::move(options),
        {[this](const net::Peer& peer) { return admit(peer); },
         [this](const net::FrameStream& stream) { return welcome(stream); }}));
    return {};
}

Status Links::admit(const net::Peer& peer) const {
    const raft::NodeId id{peer.name.node};
    if (peer.name.cluster != options_.cluster) return fail(Code::forbidden, "of another cluster");
    if (id == options_.self) return fail(Code::forbidden, "it has this node's own name");
    if (handlers_.admit) return handlers_.admit(id, peer.key);
    if (this->peer(id) != nullptr) return {};
    return fail(Code::forbidden, "not a member");
}

/// A node that connects to us has come back: connect to it without waiting for the next attempt.
net::FrameSink Links::welcome(const net::FrameStream& stream) {
    if (std::ranges::count(protocols, stream.protocol()) == 0) return handlers_.on_open(stream);
    const raft::NodeId from{stream.peer().node};
    if (const auto there = peer(from))
        for (const auto& link : there->links) link->connect_now();
    if (stream_of(stream.protocol()) != Stream::consensus) return serve(stream);
    return {[this, from](std::string_view bytes) {
                if (handlers_.on_message) handlers_.on_message(from, bytes);
            },
            {}};
}

net::FrameSink Links::serve(const net::FrameStream& stream) {
    const raft::NodeId from{stream.peer().node};
    const bool is_for_clients = stream_of(stream.protocol()) == Stream::calls;
    const auto& on_request = is_for_clients ? handlers_.on_call : handlers_.on_bulk;
    const auto served = std::make_shared<Served>(
        stream, Served::Options{options_.calls_max, options_.limits.frame_bytes},
        [&on_request, from](std::string request, Responder reply) {
            if (on_request) on_request(from, std::move(request), std::move(reply));
        });
    // A callback given to on_gone may hold the Responder of its request, which holds `served`. This
    // breaks the cycle when the stream ends.
    const std::shared_ptr<void> end(nullptr, [served](void*) { served->forget(); });
    net::FrameSink sink{[served, end](std::string_view bytes) { served->on_frame(bytes); },
                        [served](const std::string&) { served->on_down(); }};
    if (is_for_clients) sink.on_expelled = [served] { served->on_expelled(); };
    return sink;
}

void Links::set_peers(const std::map<raft::NodeId, net::PeerAddress>& wanted) {
    std::map<raft::NodeId, std::shared_ptr<Peer>> dropped;  // destroyed without the lock
    {
        const std::lock_guard lock(mutex_);
        dropped.swap(peers_);
        for (const auto& [id, address] : wanted) {
            if (id == options_.self) continue;
            const auto present = dropped.find(id);
            if (present != dropped.end() && present->second->address == address) {
                peers_.insert(dropped.extract(present));
            } else {
                peers_.emplace(id, connect(id, address));
            }
        }
    }
    for (auto& [id, peer] : dropped) {
        peer.reset();  // no answer comes from it any more
        drop_calls({id, Stream::calls});
        drop_calls({id, Stream::bulk});
    }
    recheck();
}

void Links::recheck() {
    std::map<raft::NodeId, std::shared_ptr<Peer>> peers;
    {
        const std::lock_guard lock(mutex_);
        peers = peers_;
    }
    for (const auto& [id, there] : peers)
        for (const auto& link : there->links) link->recheck();
    server_->recheck();
}

std::shared_ptr<Links::Peer> Links::connect(raft::NodeId to, const net::PeerAddress& address) {
    auto fresh = std::make_shared<Peer>();
    fresh->address = address;
    for (const auto stream : {Stream::consensus, Stream::calls, Stream::bulk})
        fresh->links[place_of(stream)] = dial({to, stream}, address);
    return fresh;
}

std::unique_ptr<net::FrameLink> Links::dial(const Route& route, const net::PeerAddress& address) {
    net::FrameLink::Options options;
    options.address = address;
    options.peer = name_of(options_, route.to);
    options.tls = tls_;
    options.protocol = protocol_of(route.stream);
    options.limits = options_.limits;
    options.backoff = options_.backoff;
    auto handlers = handlers_of(route);
    if (route.stream == Stream::bulk)  // one of the three is enough
        handlers.on_other = [this, address](const net::Peer& other) { on_other(other, address); };
    return net::FrameLink::open(loops_, std::move(options), std::move(handlers));
}

void Links::on_other(const net::Peer& other, const net::PeerAddress& at) const {
    const raft::NodeId id{other.name.node};
    const bool is_ours = other.name.cluster == options_.cluster && id != options_.self;
    if (is_ours && handlers_.on_found && admit(other)) handlers_.on_found(id, at);
}

/// Expects node 0, which does not exist: so any node at the address is reported to on_found.
void Links::look_at(const std::optional<net::PeerAddress>& address) {
    auto scout = address ? dial({{}, Stream::bulk}, *address) : nullptr;
    const std::lock_guard lock(mutex_);
    scout_.swap(scout);
}

net::FrameLink::Handlers Links::handlers_of(const Route& route) {
    net::FrameLink::Handlers handlers;
    handlers.admit = [this](const net::Peer& peer) { return admit(peer); };
    if (route.stream == Stream::consensus) {
        handlers.on_up = [this, route] {
            if (handlers_.on_here) handlers_.on_here(route.to);
        };
        if (handlers_.on_removed)
            handlers.on_removed = [this, route] { handlers_.on_removed(route.to); };
        handlers.sink.on_down = [this, route](const std::string&) {
            if (handlers_.on_gone) handlers_.on_gone(route.to);
        };
    } else {
        handlers.sink.on_frame = [this, route](std::string_view bytes) { on_answer(route, bytes); };
        handlers.sink.on_down = [this, route](const std::string& why) {
            on_stream_down(route, why);
        };
        if (route.stream == Stream::bulk && handlers_.on_bulk_here)
            handlers.on_up = [this, route] { handlers_.on_bulk_here(route.to); };
    }
    return handlers;
}

std::shared_ptr<Links::Peer> Links::peer(raft::NodeId id) const {
    const std::lock_guard lock(mutex_);
    const auto at = peers_.find(id);
    return at == peers_.end() ? nullptr : at->second;
}

bool Links::send(raft::NodeId to, net::Pieces pieces) {
    const auto there = peer(to);
    return there && there->links[place_of(Stream::consensus)]->send(std::move(pieces));
}

std::uint16_t Links::port() const { return server_->port(); }

std::set<raft::NodeId> Links::connected() const {
    std::set<raft::NodeId> nodes{self()};
    for (const auto& [node, of_peer] : figures())
        if (of_peer.at(static_cast<std::size_t>(Stream::calls)).counts.connected)
            nodes.insert(node);
    return nodes;
}

std::map<raft::NodeId, PeerFigures> Links::figures() const {
    std::map<raft::NodeId, std::shared_ptr<Peer>> peers;
    {
        const std::lock_guard lock(mutex_);
        peers = peers_;
    }
    std::map<raft::NodeId, PeerFigures> all;
    for (const auto& [id, there] : peers)
        for (std::size_t at = 0; at < streams; ++at) {
            const auto theirs = server_->counts(name_of(options_, id), protocols[at]);
            all[id][at] = {sum(there->links[at]->counts(), theirs), there->links[at]->failure()};
        }
    return all;
}

Status Links::renew(const net::PeerCredentials& credentials) {
    const auto fresh = CMQ_TRY(net::PeerTls::make(credentials));
    CMQ_TRY(check_name(fresh->name(), options_));
    if (fresh->key() != key())
        return fail(Code::invalid,
                    "the node's key is another than at its start, and the other nodes would not "
                    "know it by that; put the old one back");
    return tls_->replace(credentials);
}

}  // namespace cmq::cluster
