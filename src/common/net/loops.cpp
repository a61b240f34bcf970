#include "net/loops.h"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <mutex>
#include <optional>
#include <thread>

#include "base/log.h"
#include "base/result.h"
#include "base/signals.h"
#include "net/budget.h"
#include "net/gate.h"
#include "net/loops_parts.h"

namespace cmq::net {
namespace {

namespace asio = boost::asio;

constexpr std::size_t lookup_threads_max = 200;

}  // namespace

Loops::Loops(unsigned count) : parts_(std::make_unique<Parts>()) {
    CMQ_CHECK(count > 0);
    raise_descriptor_limit();
    const SignalsBlocked blocked;
    for (unsigned at = 0; at < count; ++at) {
        auto& loop = *parts_->loops.emplace_back(std::make_unique<Loop>());
        loop.thread = std::jthread([&loop] {
            name_thread("loop");
            loop.io.run();
        });
    }
}

Loops::~Loops() { stop(); }

void Loops::stop() {
    for (auto& loop : parts_->loops) loop->io.stop();
    for (auto& loop : parts_->loops)
        if (loop->thread.joinable()) loop->thread.join();
}

void Loops::post(std::function<void()> task) {
    asio::post(parts_->loops.front()->io, std::move(task));
}

void Loops::defer(std::function<void()> task) {
    for (const auto& loop : parts_->loops)
        if (loop->io.get_executor().running_in_this_thread())
            return asio::post(loop->io, std::move(task));
    task();
}

std::size_t Loops::post_to_each(const std::function<void()>& task) {
    for (const auto& loop : parts_->loops) asio::post(loop->io, task);
    return parts_->loops.size();
}

void Loops::post_after(std::chrono::milliseconds pause, std::function<void()> task) {
    auto timer = std::make_shared<asio::steady_timer>(parts_->loops.front()->io, pause);
    timer->async_wait([timer, task = std::move(task)](auto) { task(); });
}

struct Alarm::Parts : std::enable_shared_from_this<Parts> {
    Parts(asio::io_context& io_, std::function<void()> ring_)
        : io(io_), ring(std::move(ring_)), timer(io_) {}

    /// Returns whether the timer must be set: `when` is the earliest time.
    bool note(Steady when) {
        const std::lock_guard lock(mutex);
        if (earliest && *earliest <= when) return false;
        earliest = when;
        return true;
    }
    void arm() {
        {
            const std::lock_guard lock(mutex);
            if (!earliest) return;  // it rang in the meantime
            timer.expires_at(*earliest);
        }
        timer.async_wait([self = shared_from_this()](boost::system::error_code replaced) {
            if (!replaced) self->strike();
        });
    }
    void strike() {
        {
            const std::lock_guard lock(mutex);
            earliest.reset();
        }
        gate.pass(ring);
    }

    asio::io_context& io;
    const std::function<void()> ring;
    Gate gate;
    std::mutex mutex;
    std::optional<Steady> earliest;
    asio::steady_timer timer;  // used by the loop only
};

Alarm::Alarm(Loops& loops, std::function<void()> ring)
    : parts_(std::make_shared<Parts>(loops.parts().next(), std::move(ring))) {}

Alarm::~Alarm() {
    parts_->gate.close();
    asio::post(parts_->io, [parts = parts_] { parts->timer.cancel(); });
}

void Alarm::ring_at(Steady when) {
    if (parts_->note(when)) asio::post(parts_->io, [parts = parts_] { parts->arm(); });
}

Names::~Names() {
    std::map<std::string, std::vector<Waiting>> dropped;
    const std::lock_guard lock(asked_->mutex);
    dropped.swap(asked_->by_host);
}

void Names::look_up(const std::string& host, asio::io_context& io, Found found) {
    std::unique_lock lock(asked_->mutex);
    auto& all = asked_->by_host;
    const bool is_asked = all.contains(host);
    if (!is_asked && all.size() >= lookup_threads_max) {
        asio::post(io, [found = std::move(found)] {
            found(fail(Code::unreachable, "too many names are being resolved"));
        });
        return;
    }
    all[host].push_back({&io, std::move(found)});
    if (is_asked) return;
    lock.unlock();
    resolve_host(host, [asked = asked_, host](const Resolved& its) { answer(*asked, host, its); });
}

/// Holds the lock: as long as a lookup is pending, its loop still exists.
void Names::answer(Asked& asked, const std::string& host, const Resolved& resolved) {
    Result<Addresses> addresses;
    boost::system::error_code ignored;  // The system has formatted them.
    for (const auto& text : resolved.value_or(std::vector<std::string>()))
        addresses->push_back(asio::ip::make_address(text, ignored));
    if (!resolved) addresses = tl::unexpected(resolved.error());
    const std::lock_guard lock(asked.mutex);
    const auto waiting = asked.by_host.extract(host);
    if (waiting.empty()) return;
    for (auto& [io, found] : waiting.mapped())
        asio::post(*io, [found, addresses] { found(addresses); });
}

}  // namespace cmq::net
