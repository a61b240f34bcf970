// node/delivery/pushing.h: the thread that pushes messages to endpoints, and what it works with.
#pragma once

#include <future>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "engine/engine.h"
#include "metrics/registry.h"
#include "net/call/http_pool.h"
#include "net/loops.h"
#include "node/config/options.h"
#include "push/push.h"

namespace cmq::node {

/// Outlives the engine that it serves.
class Pushing {
public:
    /// errors  invalid: the CA file (names it), or the URL of the proxy.
    static Result<std::unique_ptr<Pushing>> open(const PushOptions& options, const Clock& clock);

    void hear(engine::PushNews news);  // any thread, also before serve()
    void serve(engine::Engine& engine);
    /// Any thread; `done` is called once, from any. Success clears the subscription's last error.
    void test(broker::Namespace space, const broker::SubscriptionView& subscription,
              engine::Continuation done);
    void know(const broker::DirectoryView& directory);  // nothing is pushed to nodes; any thread
    /// Receives no more messages, and waits up to `patience` until those it has are settled. Call
    /// it before stop().
    void retire(std::chrono::milliseconds patience);
    void stop();  // afterwards none of its callbacks is running
    void show(metrics::Registry& registry) const;

private:
    Pushing(const PushOptions& options, const Clock& clock, net::HttpPool::Options pool);
    net::HttpPool::Options guarded(net::HttpPool::Options pool) const;
    void await_retired(const std::shared_ptr<std::promise<void>>& retired);
    std::string refuses(const std::string& address) const;
    void send(push::Letter letter, std::function<bool()> is_wanted,
              net::HttpClient::Answered answered);
    push::Push::Ports ports_to(engine::Engine& engine);
    void clear_failure(broker::Namespace space, const std::string& queue,
                       std::function<void()> done);

    const Clock& clock_;
    const bool private_networks_;
    std::set<std::string> nodes_;  // hosts of this cluster's nodes; the thread's own
    net::Loops loops_{1};
    net::HttpPool pool_;
    const double time_scale_;
    std::unique_ptr<push::Push> push_;     // the thread's own
    engine::Engine* engine_ = nullptr;     // the same; set by `serve`
    std::vector<engine::PushNews> early_;  // the same: news from before `serve`
    const std::shared_ptr<push::Figures> figures_ = std::make_shared<push::Figures>();
};

}  // namespace cmq::node
