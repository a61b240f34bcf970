#include "net/resolver.h"

#include <netdb.h>

#include <array>
#include <map>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>

#include "base/clock.h"
#include "base/signals.h"

namespace cmq::net {
namespace {

constexpr std::chrono::seconds slow_lookup{1}, slow_answer_lifetime{300};
constexpr std::size_t slow_answers_max = 200;

Resolved ask_resolver(const std::string& host, int flags) {
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_STREAM;
    wanted.ai_flags = flags;
    addrinfo* found = nullptr;
    const int failed = ::getaddrinfo(host.c_str(), nullptr, &wanted, &found);
    const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(found, &::freeaddrinfo);
    if (failed != 0) return fail(Code::unreachable, ::gai_strerror(failed));
    std::vector<std::string> addresses;
    for (const auto* at = found; at; at = at->ai_next) {
        std::array<char, NI_MAXHOST> text{};
        if (::getnameinfo(at->ai_addr, at->ai_addrlen, text.data(), text.size(), nullptr, 0,
                          NI_NUMERICHOST) == 0)
            addresses.emplace_back(text.data());
    }
    if (addresses.empty()) return fail(Code::unreachable, "no address");
    return addresses;
}

struct Lookups {
    std::mutex mutex;
    std::map<std::string, std::vector<std::function<void(const Resolved&)>>> running;
    std::map<std::string, std::pair<Steady, Resolved>> slow;  // with the time of expiry

    void finish(const std::string& host, Steady begun, const Resolved& answer) {
        const auto now = Steady::clock::now();
        std::unique_lock lock(mutex);
        slow.erase(host);
        if (answer && now - begun >= slow_lookup && slow.size() < slow_answers_max)
            slow[host] = {now + slow_answer_lifetime, answer};
        const auto waiting = running.extract(host);
        lock.unlock();
        for (const auto& found : waiting.mapped()) found(answer);
    }
};

}  // namespace

void resolve_host(const std::string& host, const std::function<void(const Resolved&)>& found) {
    if (const auto numeric = ask_resolver(host, AI_NUMERICHOST)) return found(numeric);
    static const auto all = std::make_shared<Lookups>();  // Its threads may outlive main().
    const auto now = Steady::clock::now();
    std::unique_lock lock(all->mutex);
    std::erase_if(all->slow, [now](const auto& one) { return one.second.first < now; });
    const auto kept = all->slow.contains(host) ? all->slow[host].second : Resolved();
    const auto [waiting, is_first] = all->running.try_emplace(host);
    if (kept->empty()) waiting->second.push_back(found);
    lock.unlock();
    if (!kept->empty()) found(kept);
    if (!is_first) return;
    try {
        const SignalsBlocked blocked;
        std::thread([lookups = all, name = host, now] {
            lookups->finish(name, now, ask_resolver(name, 0));
        }).detach();
    } catch (const std::system_error& error) {
        all->finish(host, now, fail(Code::unreachable, error.what()));
    }
}

}  // namespace cmq::net
