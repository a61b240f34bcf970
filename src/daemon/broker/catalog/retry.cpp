#include "broker/catalog/retry.h"

#include <algorithm>
#include <string_view>

#include "base/hash.h"
#include "base/text.h"

namespace cmq::broker {

using std::chrono::milliseconds;

std::optional<milliseconds> retry_after(Retry strategy, unsigned attempt, MessageId message,
                                        QueueId subscription) {
    constexpr milliseconds second{1'000};
    if (strategy == Retry::backoff) {
        if (attempt > backoff_retries) return std::nullopt;
        const auto drawn =
            xxh3(std::string_view{}, message.value + attempt + (subscription.value << 32)) % 10'001;
        return 10 * second + milliseconds(drawn);
    }
    constexpr unsigned longest = 9;  // 2^9 s
    return (1U << std::min(attempt - 1, longest)) * second;
}

milliseconds stream_retry_after(unsigned attempt) {
    constexpr unsigned longest = 10;  // s
    return milliseconds{1'000} * std::min(1U << std::min(attempt - 1, 4U), longest);
}

std::optional<milliseconds> listed_retry_after(std::string_view delays, unsigned attempt) {
    const auto all = split(delays, ',');
    if (attempt == 0 || attempt >= all.size()) return std::nullopt;
    constexpr std::uint64_t most = listed_delay_max;
    const auto count = std::min(parse_digits(all[attempt - 1]).value_or(most), most);
    return std::chrono::seconds{static_cast<std::int64_t>(count)};
}

std::int64_t listed_attempts(std::string_view delays) {
    return 1 + (delays.empty() ? std::int64_t{backoff_retries} : std::ranges::count(delays, ','));
}

milliseconds longest_pause(Protocol protocol, Retry strategy) {
    if (protocol == Protocol::stream) return std::chrono::seconds{10};
    return std::chrono::seconds{strategy == Retry::backoff ? 20 : 512};
}

}  // namespace cmq::broker
