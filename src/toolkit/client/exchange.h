// client/exchange.h: one request to a net::HttpClient, and the thread that waits for its answer.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>

#include "net/call/http_client.h"

namespace cmq::client {

/// The client's loop fills it in, perhaps after the thread has given up: so they share it.
struct Exchange {
    using Time = std::chrono::steady_clock::time_point;

    std::mutex mutex;  // of all below
    std::condition_variable changed;
    std::optional<Time> written;
    std::optional<Result<net::HttpClient::Response>> answer;
    bool is_cancelled = false;

    static std::shared_ptr<Exchange> begin(net::HttpClient& http,
                                           net::HttpClient::Request request) {
        const auto exchange = std::make_shared<Exchange>();
        request.written = [exchange] {
            exchange->note([](auto& it) { it.written = Time::clock::now(); });
        };
        http.send(std::move(request), [exchange](auto answer) {
            exchange->note([&](auto& it) { it.answer = std::move(answer); });
        });
        return exchange;
    }

    template <class Change>
    void note(Change change) {
        const std::lock_guard lock(mutex);
        change(*this);
        changed.notify_one();
    }
    template <class Event>
    bool is(Event event) {
        const std::lock_guard lock(mutex);
        return event(*this);
    }
    /// Returns whether `event` happened before `end`.
    template <class Event>
    bool wait_until(Time end, Event event) {
        std::unique_lock lock(mutex);
        return changed.wait_until(lock, end, [&] { return event(*this); });
    }
    static bool is_answered(const Exchange& it) { return it.answer.has_value(); }
};

}  // namespace cmq::client
