#include "node/peers/seeds.h"

#include <utility>

#include "base/bytes.h"
#include "base/log.h"
#include "base/text.h"
#include "node/identity/place.h"

namespace cmq::node {
namespace {

/// Between two greetings. Members of a cluster that has formed use the longer one.
constexpr std::chrono::milliseconds greeting_pause{200}, formed_greeting_pause{1'000};
static_assert(2 * formed_greeting_pause < cluster::greeting_lifetime);
/// A seed that comes up is reached within `cluster::conflict_time`.
constexpr net::Backoff seed_backoff{std::chrono::milliseconds{20},
                                    std::chrono::milliseconds{1'000}};
static_assert(seed_backoff.longest < cluster::conflict_time);

constexpr std::uint8_t join_refused = 0, join_granted = 1;

net::FrameLink::Options link_to_anyone(net::PeerAddress address, std::shared_ptr<net::PeerTls> tls,
                                       const char* protocol) {
    net::FrameLink::Options options;
    options.address = std::move(address);
    options.tls = std::move(tls);
    options.protocol = protocol;
    options.backoff = seed_backoff;
    return options;
}

cluster::Greeting greeting_of_member(std::string cluster_id, SeedService::Options options) {
    cluster::Greeting greeting;
    greeting.process = random_number();
    greeting.name = std::move(options.name);
    greeting.seeds = std::move(options.seeds);
    greeting.standing = cluster::Greeting::Standing::member;
    greeting.cluster = std::move(cluster_id);
    greeting.peer_address = std::move(options.peer_address);
    greeting.is_formed = options.is_formed;
    return greeting;
}

std::string encode_admission(const Result<cluster::JoinAnswer>& answer) {
    std::string bytes;
    Encoder out(bytes);
    if (answer) {
        out.u8(join_granted).raw(cluster::encode(*answer));
    } else {
        out.u8(join_refused).raw(answer.error().message);
    }
    return bytes;
}

Result<cluster::JoinAnswer> decode_admission(std::string_view bytes) {
    Decoder in(bytes);
    const bool is_granted = in.u8() == join_granted;
    const auto rest = in.raw(in.left());
    if (is_granted) return cluster::decode_join_answer(rest);
    return fail(Code::unavailable, printable(rest));
}

}  // namespace

std::filesystem::path forming_file(const std::filesystem::path& data) { return data / "forming"; }

Greeter::Greeter(net::Loops& loops, const Clock& clock, Handlers handlers)
    : loops_(loops),
      clock_(clock),
      handlers_(std::move(handlers)),
      alarm_(loops, [this] { greet(); }) {}

void Greeter::call(const std::vector<std::string>& seeds,
                   const std::shared_ptr<net::PeerTls>& tls) {
    CMQ_CHECK(links_.empty());
    for (std::size_t seed = 0; seed < seeds.size(); ++seed) {
        net::FrameLink::Handlers on;
        on.sink.on_frame = [this, seed](std::string_view bytes) {
            auto greeting = cluster::decode_greeting(bytes);
            if (greeting) return handlers_.on_answer(seed, *std::move(greeting));
            log::warn("greeting_unreadable", {{"detail", greeting.error().message}});
        };
        on.sink.on_down = [this, seed](const std::string&) { handlers_.on_lost(seed); };
        auto address = peer_address_of(seeds[seed]).value_or(net::PeerAddress{});
        CMQ_CHECK(address.port != 0);
        links_.push_back(net::FrameLink::open(
            loops_, link_to_anyone(std::move(address), tls, seed_protocol), std::move(on)));
    }
    if (!links_.empty()) alarm_.ring_at(clock_.steady());
}

void Greeter::greet() {
    const auto own = handlers_.own();
    const auto bytes = make_blob(cluster::encode(own));
    for (const auto& link : links_) (void)link->send({bytes});  // the next one may get through
    alarm_.ring_at(clock_.steady() + (own.is_formed ? formed_greeting_pause : greeting_pause));
}

net::FrameSink Greeter::answer(const net::FrameStream& stream) const {
    const auto on_frame = [this, stream](std::string_view bytes) {
        auto greeting = cluster::decode_greeting(bytes);
        if (!greeting) return stream.close(greeting.error().message);
        handlers_.on_call(*std::move(greeting));
        (void)stream.send({make_blob(cluster::encode(handlers_.own()))});  // it will greet again
    };
    return {on_frame, {}};
}

SeedService::SeedService(net::Loops& loops, const Clock& clock, std::string cluster_id,
                         Options options)
    : on_formed_(std::exchange(options.on_formed, {})),
      is_new_(options.is_new),
      self_(greeting_of_member(std::move(cluster_id), std::move(options))),
      formation_(self_),
      greeter_(loops, clock, handlers()) {}

Greeter::Handlers SeedService::handlers() {
    Greeter::Handlers on;
    on.own = [this] { return own(); };
    on.on_answer = [this](std::size_t seed, const cluster::Greeting& greeting) {
        update([&](cluster::Formation& formation) { formation.answered(seed, greeting); });
    };
    on.on_lost = [this](std::size_t seed) {
        update([seed](cluster::Formation& formation) { formation.lost(seed); });
    };
    on.on_call = [this](const cluster::Greeting& greeting) {
        update([&](cluster::Formation& formation) { formation.called(greeting); });
    };
    return on;
}

void SeedService::call(const std::shared_ptr<net::PeerTls>& tls, const std::string& listens_at) {
    std::unique_lock lock(mutex_);
    if (self_.peer_address.empty()) self_.peer_address = listens_at;
    const auto seeds = self_.seeds;
    lock.unlock();
    greeter_.call(seeds, tls);
}

void SeedService::serve(Hooks hooks) {
    const std::lock_guard lock(mutex_);
    hooks_ = std::move(hooks);
}

cluster::Greeting SeedService::own() {
    std::unique_lock lock(mutex_);
    if (const auto has_replica = hooks_.has_replica; has_replica && !self_.has_replica) {
        lock.unlock();
        const bool has_it = has_replica();
        lock.lock();
        self_.has_replica |= has_it;
    }
    self_.is_formed = formation_.is_formed();
    return self_;
}

void SeedService::update(const std::function<void(cluster::Formation&)>& change) {
    std::unique_lock lock(mutex_);
    if (formation_.is_formed()) return;
    change(formation_);
    if (!formation_.is_formed()) return;
    lock.unlock();
    if (on_formed_) on_formed_();
}

Status SeedService::ready() const {
    const std::lock_guard lock(mutex_);
    if (is_new_ && !self_.has_replica)
        return fail(Code::unavailable, "this node is new, and is still copying the cluster's data");
    return formation_.ready();
}

net::FrameSink SeedService::answer(const net::FrameStream& stream) {
    if (stream.protocol() == seed_protocol) return greeter_.answer(stream);
    return {[this, stream](std::string_view bytes) { admit(stream, bytes); }, {}};
}

void SeedService::admit(const net::FrameStream& stream, std::string_view bytes) const {
    Decoder in(bytes);
    const std::string name(in.text());
    const auto done = [stream, name](const Result<cluster::JoinAnswer>& admitted) {
        if (admitted) {
            log::info("node_joined", {{"node", admitted->node.value}, {"name", name}});
        } else {
            log::warn("join_refused", {{"name", name},
                                       {"kind", name_of(admitted.error().code)},
                                       {"detail", admitted.error().message}});
        }
        (void)stream.send({make_blob(encode_admission(admitted))});  // if lost, it asks again
    };
    auto request = cluster::decode_join_request(in.raw(in.left()));
    if (!request) return done(tl::unexpected(request.error()));
    std::unique_lock lock(mutex_);
    const auto hook = hooks_.admit;
    lock.unlock();
    if (!hook) return done(fail(Code::unavailable, "that node is starting"));
    hook(name, *std::move(request), done);
}

JoinAttempt::JoinAttempt(net::Loops& loops, const net::PeerAddress& member,
                         std::shared_ptr<net::PeerTls> tls, const std::string& name,
                         const cluster::JoinRequest& request) {
    std::string bytes;
    Encoder(bytes).text(name).raw(cluster::encode(request));
    request_ = make_blob(std::move(bytes));
    net::FrameLink::Handlers on;
    on.sink.on_frame = [this](std::string_view frame) { finish(decode_admission(frame)); };
    on.sink.on_down = [this](const std::string& why) {
        finish(fail(Code::unknown_outcome, "the connection ended: " + why));
    };
    link_ = net::FrameLink::open(loops, link_to_anyone(member, std::move(tls), join_protocol),
                                 std::move(on));
}

void JoinAttempt::finish(Result<cluster::JoinAnswer> outcome) {
    const std::lock_guard lock(mutex_);
    if (!outcome_) outcome_ = std::move(outcome);
}

std::optional<Result<cluster::JoinAnswer>> JoinAttempt::poll() {
    if (!is_sent_) is_sent_ = link_->send({request_});
    const std::lock_guard lock(mutex_);
    return outcome_;
}

}  // namespace cmq::node
