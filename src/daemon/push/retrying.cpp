#include "push/retrying.h"

#include <algorithm>
#include <cstdint>
#include <ctime>

#include "api/errors.h"
#include "api/push_status.h"
#include "base/text.h"
#include "broker/catalog/retry.h"

namespace cmq::push {
namespace {

/// Reads the two obsolete forms of an HTTP date, which recipients must still accept.
std::optional<Stamp> parse_obsolete_date(const std::string& text) {
    for (const auto* form : {"%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"}) {
        std::tm parts{};
        if (::strptime(text.c_str(), form, &parts) == text.c_str() + text.size())
            return Stamp{std::chrono::seconds{::timegm(&parts)}};
    }
    return std::nullopt;
}

}  // namespace

bool has_final_status(const broker::PushTarget& target,
                      const Result<net::HttpClient::Response>& response) {
    constexpr int unauthorized = 401, forbidden = 403;
    if (!target.final_4xx || !response) return false;
    const auto status = response->status;
    // Nothing tells a proxy's own refusal from one that it relays.
    const bool may_be_from_proxy =
        response->is_relayed && (status == unauthorized || status == forbidden);
    return api::is_final_status(status) && !may_be_from_proxy;
}

std::optional<std::chrono::milliseconds> parse_retry_after(std::string_view value, Stamp now) {
    if (value.empty()) return std::nullopt;
    if (value.find_first_not_of("0123456789") == value.npos) {
        constexpr std::uint64_t most = INT32_MAX;  // s; longer than any pause
        const auto count = std::min(parse_digits(value).value_or(most), most);
        return std::chrono::seconds{static_cast<std::int64_t>(count)};
    }
    auto date = parse_http_date(value);
    if (!date) date = parse_obsolete_date(std::string(value));
    if (!date) return std::nullopt;
    return std::max(*date, now) - now;
}

std::optional<std::chrono::milliseconds> pause_after(
    const broker::PushTarget& target, const broker::Delivery& message,
    const Result<net::HttpClient::Response>& response, Stamp now) {
    const auto longest = broker::longest_pause(target.protocol, target.retry);
    const auto scheduled =
        target.protocol == broker::Protocol::stream
            ? std::optional(broker::stream_retry_after(message.receives))
        : !target.retry_delays.empty()
            ? broker::listed_retry_after(target.retry_delays, message.receives)
            : broker::retry_after(target.retry, message.receives, message.id, target.id);
    if (!scheduled) return target.has_dead_letters ? std::optional(longest) : std::nullopt;
    const auto asked = response ? parse_retry_after(response->retry_after, now) : std::nullopt;
    return std::clamp(asked.value_or(*scheduled), *scheduled, std::max(longest, *scheduled));
}

std::string reason_of(const Result<net::HttpClient::Response>& response) {
    if (response)
        return response->status / 100 == 2 ? "" : "HTTP " + std::to_string(response->status);
    const auto code = response.error().code;
    if (code != Code::unreachable && code != Code::unknown_outcome) return {};
    return api::connection_failure(response.error());
}

}  // namespace cmq::push
