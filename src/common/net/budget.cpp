#include "net/budget.h"

#include <malloc.h>
#include <sys/resource.h>

#include <algorithm>
#include <vector>

#include "base/result.h"

namespace cmq::net {

Holders::Number Holders::add(std::function<void()> ask) {
    const std::lock_guard lock(mutex_);
    all_.emplace(++last_, Holder{std::move(ask)});
    return last_;
}

void Holders::resize(Number number, std::size_t bytes) {
    std::vector<std::function<void()>> asked;
    {
        const std::lock_guard lock(mutex_);
        const auto holder = all_.find(number);
        if (holder == all_.end()) return;  // it was asked already
        held_ += bytes - std::exchange(holder->second.bytes, bytes);
        if (bytes == 0) all_.erase(holder);
        while (held_ > most_) {
            const auto oldest = all_.begin();
            held_ -= oldest->second.bytes;
            asked.push_back(std::move(oldest->second.ask));
            all_.erase(oldest);
        }
    }
    for (const auto& ask : asked) ask();
}

void Memory::tidy(bool crowd_has_left) {
    bool any = crowd_has_left;
    for (const auto& budget : {strangers, hellos, requests, replies}) any |= budget->has_drained();
    if (any) malloc_trim(0);
}

void limit_spare_memory() {
    // Before any thread starts. Setting one fixes both; blocks below 4 MiB are reused, not mapped.
    mallopt(M_MMAP_THRESHOLD, 4 << 20);
    mallopt(M_TRIM_THRESHOLD, 8 << 20);
}

void raise_descriptor_limit() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;  // the present limit stays
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

std::uint64_t descriptor_limit() {
    rlimit limit{};
    CMQ_CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    return limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX : limit.rlim_cur;
}

Limits fit_into(std::uint64_t descriptors, std::uint64_t listeners, Limits limits) {
    CMQ_CHECK(listeners > 0);
    const auto reserved = std::min(reserved_descriptors, descriptors / 2);
    const auto most = std::max<std::uint64_t>((descriptors - reserved) / listeners, 1);
    if (limits.connections <= most) return limits;
    const double share = static_cast<double>(most) / static_cast<double>(limits.connections);
    const auto of_address = static_cast<double>(limits.connections_per_address) * share;
    limits.connections_per_address = std::max<std::size_t>(static_cast<std::size_t>(of_address), 1);
    limits.connections = most;
    return limits;
}

std::uint64_t descriptors_for(std::uint64_t listeners, const Limits& limits) {
    return listeners * limits.connections + reserved_descriptors;
}

}  // namespace cmq::net
