#include "net/call/http_pool.h"

#include <algorithm>

namespace cmq::net {
namespace {

constexpr std::size_t idle_max = 100;
constexpr std::size_t servers_max = 10'000;  // remembered, to know which ones respond

}  // namespace

void HttpPool::send(Job job) {
    auto& server = servers_[{job.tenant, job.customer, job.endpoint.url()}];
    server.tenant = &tenants_[job.tenant];
    if (server.waiting.empty()) server.used = std::max(server.used, server.tenant->clock);
    if (waiting_ == 0 && has_room(server)) return start(server, std::move(job));
    server.waiting.push_back(
        {std::move(job), std::chrono::steady_clock::now() + options_.patience});
    ++waiting_;
    enlist(server);
    start_waiting();
    if (waiting_ > 0) look_later();
}

bool HttpPool::has_room(const Server& server) const {
    if (server.health != responsive && !server.busy.empty()) return false;
    for (std::size_t level = responsive; level <= server.health; ++level) {
        const auto limit = options_.all_max * (4 - level) / 4;
        const auto headroom = (server.tenant->busy[level] + 7) / 8 + server.busy.size();
        if (busy_[level] + headroom >= limit) return false;
    }
    return true;
}

/// Queues a server that has waiting jobs. Call delist before its health or its rank changes.
void HttpPool::enlist(Server& server) {
    if (server.rank || server.waiting.empty()) return;
    server.rank = Rank{server.busy.size(), server.used, ++sequence_};
    server.tenant->queues[server.health].emplace(*server.rank, &server);
}

void HttpPool::delist(Server& server) {
    if (server.rank) server.tenant->queues[server.health].erase(*server.rank);
    server.rank.reset();
}

/// The first server of a queue holds the fewest connections: if it has no room, none has.
HttpPool::Server* HttpPool::next_of(const Tenant& tenant) const {
    Server* best = nullptr;
    for (const auto& queue : tenant.queues) {
        auto* first = queue.empty() ? nullptr : queue.begin()->second;
        if (first && has_room(*first) && (!best || first->rank < best->rank)) best = first;
    }
    return best;
}

/// Returns the server that gets the next connection, or null if no waiting job may start.
HttpPool::Server* HttpPool::next() const {
    const auto rank_of = [](const Tenant& tenant) {
        return std::pair{tenant.busy[responsive], tenant.last_start};
    };
    Server* best = nullptr;
    for (const auto& [id, tenant] : tenants_) {
        auto* first = next_of(tenant);
        if (first && (!best || rank_of(tenant) < rank_of(*best->tenant))) best = first;
    }
    return best;
}

void HttpPool::start_waiting() {
    while (waiting_ > 0) {
        auto* server = next();
        if (!server) return;
        delist(*server);
        auto job = std::move(server->waiting.front().job);
        server->waiting.pop_front();
        --waiting_;
        if (job.is_wanted()) {
            start(*server, std::move(job));
        } else {
            refuse(std::move(job), {Code::throttled, "nobody wants it any more"});
        }
        enlist(*server);
    }
}

void HttpPool::start(Server& server, Job job) {
    const auto client = take_client(server, job);
    if (!client) return refuse(std::move(job), client.error());
    auto& tenant = *server.tenant;
    for (std::size_t level = responsive; level <= server.health; ++level) {
        ++busy_[level];
        ++tenant.busy[level];
    }
    tenant.clock = std::max(tenant.clock, server.used);
    tenant.last_start = ++sequence_;
    (*client)->used = std::chrono::steady_clock::now();
    auto done = [this, &server, client = *client, counted_as = server.health,
                 answered = std::move(job.answered)](Result<HttpClient::Response> response) {
        release(server, client, counted_as, response ? responsive : unresponsive);
        // The caller may send its next request here, and so compete for the connection it freed.
        answered(std::move(response));
        start_waiting();
        forget_unused();
    };
    (*client)->client.send(std::move(job.request), std::move(done));
}

Result<HttpPool::Clients::iterator> HttpPool::take_client(Server& server, const Job& wanted) {
    // Routers on the path may have forgotten a connection that was idle for long.
    const auto oldest = std::chrono::steady_clock::now() - options_.idle_time;
    idle_ -= std::erase_if(server.idle, [&](const Kept& kept) { return kept.used < oldest; });
    if (!server.idle.empty()) {
        --idle_;
        server.busy.splice(server.busy.begin(), server.idle, server.idle.begin());
        return server.busy.begin();
    }
    if (!trust_ && wanted.endpoint.scheme == Scheme::https) trust_ = CMQ_TRY(HttpClient::trust({}));
    HttpClient::Options options;
    options.trust = trust_;
    options.window = 1;
    options.answer_bytes = options_.answer_bytes;
    options.needs = HttpClient::Needs::status_line;
    options.repeats = true;
    options.connect_time = wanted.request.timeout;
    options.unreachable = HttpClient::Unreachable::fail_fast;
    options.refuses = options_.refuses;
    options.proxy = options_.proxy;
    server.busy.push_front(
        {CMQ_TRY(HttpClient::open(loops_, wanted.endpoint, std::move(options))), {}});
    return server.busy.begin();
}

void HttpPool::release(Server& server, Clients::iterator client, Health counted_as, Health now) {
    delist(server);
    for (std::size_t level = responsive; level <= counted_as; ++level) {
        --busy_[level];
        --server.tenant->busy[level];
    }
    const auto ended = std::chrono::steady_clock::now();
    server.used += ended - std::exchange(client->used, ended);
    server.health = now;
    if (now == responsive) {
        server.idle.splice(server.idle.begin(), server.busy, client);
        ++idle_;
    } else {
        server.busy.erase(client);
    }
    enlist(server);
}

void HttpPool::refuse(Job job, Error error) {
    loops_.post([answered = std::move(job.answered), error = std::move(error)] {
        answered(tl::unexpected(error));
    });
}

void HttpPool::look_later() {
    if (std::exchange(looks_, true)) return;
    loops_.post_after(std::chrono::seconds{1}, [this] {
        looks_ = false;
        for (auto& [key, server] : servers_) drop_late(server);
        if (waiting_ > 0) look_later();
    });
}

void HttpPool::drop_late(Server& server) {
    const auto now = std::chrono::steady_clock::now();
    while (!server.waiting.empty() && server.waiting.front().until <= now) {
        refuse(std::move(server.waiting.front().job), {Code::throttled, "no connection was free"});
        server.waiting.pop_front();
        --waiting_;
    }
    if (server.waiting.empty()) delist(server);
}

void HttpPool::forget_unused() {
    const bool knows_too_many = servers_.size() > servers_in_use_ + servers_max;
    if (idle_ <= idle_max && !knows_too_many) return;
    for (auto& [key, server] : servers_) server.idle.clear();
    idle_ = 0;
    if (!knows_too_many) return;
    std::erase_if(servers_, [](const auto& each) {
        return each.second.busy.empty() && each.second.waiting.empty();
    });
    servers_in_use_ = servers_.size();
}

}  // namespace cmq::net
