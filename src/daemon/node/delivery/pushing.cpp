#include "node/delivery/pushing.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "net/budget.h"

namespace cmq::node {
namespace {

constexpr auto own_node = "a node of this cluster, where nothing is sent to";

/// Pushes leave most file descriptors to clients and to the store.
std::size_t push_connections_max() {
    return std::min<std::uint64_t>(net::HttpPool::Options{}.all_max, net::descriptor_limit() / 4);
}

}  // namespace

Result<std::unique_ptr<Pushing>> Pushing::open(const PushOptions& options, const Clock& clock) {
    net::HttpPool::Options pool{};
    pool.all_max = push_connections_max();
    if (!options.ca_file.empty()) pool.trust = CMQ_TRY(net::HttpClient::trust(options.ca_file));
    if (!options.proxy.empty()) {
        auto proxy = CMQ_TRY(net::Endpoint::parse(options.proxy));
        pool.proxy = net::Proxy{std::move(proxy), options.proxy_credentials};
    }
    return std::unique_ptr<Pushing>(new Pushing(options, clock, std::move(pool)));
}

Pushing::Pushing(const PushOptions& options, const Clock& clock, net::HttpPool::Options pool)
    : clock_(clock),
      private_networks_(options.private_networks),
      pool_(loops_, guarded(std::move(pool))),
      time_scale_(options.time_scale) {}

/// Adds the check of addresses. Without it, a proxy resolves the names of endpoints.
net::HttpPool::Options Pushing::guarded(net::HttpPool::Options pool) const {
    if (!private_networks_)
        pool.refuses = [this](const std::string& address) { return refuses(address); };
    return pool;
}

/// Returns why nothing may be sent to `address`; empty: it may.
std::string Pushing::refuses(const std::string& address) const {
    if (!net::is_public_address(address)) return "a private address, where nothing is sent to";
    return nodes_.contains(address) ? own_node : "";
}

push::Push::Ports Pushing::ports_to(engine::Engine& engine) {
    return {[&engine](engine::Request request, engine::Continuation done) {
                return engine.submit(std::move(request), std::move(done));
            },
            [&engine](engine::Ticket ticket) { engine.cancel(ticket); },
            [this](push::Letter letter, std::function<bool()> is_wanted,
                   net::HttpClient::Answered answered) {
                send(std::move(letter), std::move(is_wanted), std::move(answered));
            },
            [this](std::function<void()> task) { loops_.post(std::move(task)); },
            [this](std::chrono::milliseconds pause, std::function<void()> task) {
                loops_.post_after(pause, std::move(task));
            },
            [this] { return clock_.wall(); }};
}

void Pushing::send(push::Letter letter, std::function<bool()> is_wanted,
                   net::HttpClient::Answered answered) {
    if (!private_networks_ && nodes_.contains(letter.endpoint.host))
        return loops_.post(
            [answered = std::move(answered)] { answered(fail(Code::unreachable, own_node)); });
    pool_.send({letter.space.value, letter.subscription.value, letter.endpoint,
                std::move(letter.request), std::move(is_wanted), std::move(answered)});
}

void Pushing::know(const broker::DirectoryView& directory) {
    std::set<std::string> hosts;
    for (const auto& node : directory.nodes)
        for (const auto& url : {node.endpoint, "https://" + node.peer_address})
            if (const auto parsed = parse_url(url)) hosts.insert(parsed->host);
    loops_.post([this, hosts = std::move(hosts)]() mutable { nodes_ = std::move(hosts); });
}

void Pushing::retire(std::chrono::milliseconds patience) {
    const auto retired = std::make_shared<std::promise<void>>();
    loops_.post([this, retired] {
        if (push_) push_->retire();
        await_retired(retired);
    });
    (void)retired->get_future().wait_for(patience);
}

void Pushing::await_retired(const std::shared_ptr<std::promise<void>>& retired) {
    constexpr std::chrono::milliseconds glance{5};
    if (!push_ || push_->is_retired()) return retired->set_value();
    loops_.post_after(glance, [this, retired] { await_retired(retired); });
}

void Pushing::hear(engine::PushNews news) {
    loops_.post([this, news = std::move(news)]() mutable {
        push_ ? push_->hear(std::move(news)) : early_.push_back(std::move(news));
    });
}

void Pushing::serve(engine::Engine& engine) {
    loops_.post([this, &engine] {
        engine_ = &engine;
        push_ = std::make_unique<push::Push>(ports_to(engine), time_scale_, *figures_);
        for (auto& news : std::exchange(early_, {})) push_->hear(std::move(news));
    });
}

/// Reports the delivery of a message that was never stored, and so has no handle. If that does not
/// reach the log, the last error stays until the next delivery or test.
void Pushing::clear_failure(broker::Namespace space, const std::string& queue,
                            std::function<void()> done) {
    if (!engine_) return done();
    const broker::Command report{broker::space_of(space, broker::Kind::subscription),
                                 broker::Settle{queue, {0}, {}, 0, 0, {}}};
    engine_->submit(engine::request_of(report, {}),
                    [done = std::move(done)](const broker::Answer&) { done(); });
}

void Pushing::test(broker::Namespace space, const broker::SubscriptionView& subscription,
                   engine::Continuation done) {
    const broker::PushTarget target{{},
                                    {},
                                    subscription.queue.name,
                                    subscription.protocol,
                                    subscription.address,
                                    subscription.secret,
                                    "test"};
    if (target.protocol == broker::Protocol::pull || target.protocol == broker::Protocol::queue)
        return done({tl::unexpected(broker::Refusal{broker::Reason::not_pushed, {}}), {}});
    auto aimed = target;
    aimed.content = subscription.content;
    aimed.headers = subscription.attributes.headers;
    aimed.basic_auth = subscription.attributes.basic_auth;
    aimed.content_type = subscription.attributes.content_type;
    aimed.confirmation = subscription.attributes.confirmation;
    aimed.links = subscription.attributes.links;
    aimed.old_secret = subscription.old_secret;
    // An endpoint may take the test and still reject the message that waits for a retry.
    const auto& backlog = subscription.queue;
    const bool may_clear = !subscription.failure.empty() &&
                           backlog.ready + backlog.in_flight + backlog.retrying.value_or(0) == 0;
    loops_.post([this, space, aimed, may_clear, done = std::move(done)] {
        const auto begun = clock_.steady();
        auto letter = push::test_letter(aimed, clock_.wall());
        const auto answered = [this, space, aimed, may_clear, done, begun,
                               sent = letter ? push::shown(*letter) : broker::Tested{}](
                                  const Result<net::HttpClient::Response>& response) {
            auto tested = sent;
            tested.failure = push::verdict_on(aimed, response).failure;
            if (response) tested.status = response->status;
            if (response) tested.answer = push::shown_answer(aimed, response->body);
            tested.took =
                std::chrono::duration_cast<std::chrono::milliseconds>(clock_.steady() - begun);
            const auto reply = [done, tested] { done({broker::Reply{tested}, {}}); };
            if (!may_clear || !tested.failure.empty()) return reply();
            clear_failure(space, aimed.queue, reply);
        };
        if (!letter) return answered(tl::unexpected(letter.error()));
        letter->space =
            broker::space_of(space, broker::Kind::subscription);  // whose connections it uses
        send(
            *std::move(letter), [] { return true; }, answered);
    });
}

void Pushing::stop() { loops_.stop(); }

void Pushing::show(metrics::Registry& registry) const {
    registry.counted("cmq_pushes_total", "Messages pushed to endpoints, by result",
                     [figures = figures_]() -> std::vector<metrics::Registry::Sample> {
                         const auto sample = [](const char* outcome, std::uint64_t value) {
                             return metrics::Registry::Sample{{{"outcome", outcome}},
                                                              static_cast<double>(value)};
                         };
                         return {sample("taken", figures->taken), sample("failed", figures->failed),
                                 sample("given_up", figures->given_up)};
                     });
}

}  // namespace cmq::node
