// server/faults.h: the errors that a broker in development makes on purpose.
#pragma once

#include <atomic>
#include <deque>
#include <initializer_list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "amazon/conversation.h"
#include "protocol/http_actions.h"

namespace cmq::server {

/// Returns why no request could ever meet `fault`, if that is so.
std::optional<protocol::WireError> check_fault(const protocol::Fault& fault);

/// Any thread.
class Faults {
public:
    void take(const protocol::InjectFault& wish);
    /// Returns the first fault of these kinds that applies to `action`, and counts it as used.
    std::optional<protocol::Fault> next(std::initializer_list<protocol::Fault::Kind> kinds,
                                        amazon::ActionNames action);
    std::uint64_t pending();  // how many requests or entries are still to be affected
    std::uint64_t unfired();  // how many faults have not affected any request

    /// Remembers an event at this state time, until newer ones displace it or the faults are
    /// cleared.
    void remember(const std::string& event, Stamp now);
    std::optional<Stamp::duration> age_of(const std::string& event, Stamp now);

private:
    std::atomic<bool> are_any_ = false;
    std::mutex mutex_;
    std::vector<protocol::Fault> left_;
    std::map<std::string, Stamp> events_;
    std::deque<std::pair<std::string, Stamp>> event_order_;  // oldest first
};

}  // namespace cmq::server
