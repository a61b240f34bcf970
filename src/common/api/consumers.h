// api/consumers.h: who receives from a queue. Only its leader knows (engine/serve/consumers.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace cmq::broker {

inline constexpr std::size_t consumer_label_bytes_max = 128;  // of a name, and of a program
inline constexpr std::size_t queue_consumers_max = 1'000;

/// A digest of a consumer's host, key and label; 0: the consumer is unknown.
using ConsumerId = std::uint32_t;

/// What a client says about itself. Nothing verifies it.
struct ConsumerLabel {
    std::string program{}, name{};
};
using SharedLabel = std::shared_ptr<const ConsumerLabel>;  // null: it says nothing

inline SharedLabel make_label(std::string_view program, std::string_view name = {}) {
    if (program.empty() && name.empty()) return nullptr;
    return std::make_shared<const ConsumerLabel>(
        ConsumerLabel{std::string(program.substr(0, consumer_label_bytes_max)), std::string(name)});
}

/// Returns the first product of a User-Agent. The rest may differ between a client's requests.
inline std::string_view program_in_agent(std::string_view agent) {
    return agent.substr(0, agent.find(' '));
}

struct ConsumerView {
    ConsumerId id = 0;
    ConsumerLabel label{};
    std::string address{}, key{};  // of its latest receive
    std::uint64_t held = 0;        // messages in flight
    std::uint64_t waiting = 0;     // parked receives
    Stamp last_seen{};
};

/// A worker is a consumer that names itself with a random id, so that a message it has failed goes
/// to another one (broker/apply/withholding.h). 0: the consumer is no worker.
using WorkerId = Id<struct WorkerTag>;

/// How a worker's runs have ended; lower is better. Values are stored.
enum class Standing : std::uint8_t {
    succeeding = 0,
    untried = 1,
    failing = 2,  // It has had only failures, or three different messages have failed in a row.
    broken = 6,   // Both are true.
};

struct Worker {
    WorkerId id{};
    Standing standing = Standing::untried;
};

/// An active worker that is succeeding or untried.
struct HealthyWorker {
    std::uint64_t id = 0;
    bool is_busy = false;  // It holds a message, or has just finished one.
};

/// Ready messages that a worker is asking for in vain, because they wait for a better worker.
struct Withholding {
    std::uint64_t worker = 0, messages = 0;
    /// Three different jobs have failed there in a row. Otherwise the messages have one attempt
    /// left.
    bool is_failing = false;
};

/// The state fills in only `id` and `held`, and the leader the rest.
struct ConsumerList {
    std::vector<ConsumerView> consumers{};  // those that hold most come first
    std::uint64_t unattributed = 0;         // messages in flight that none of them holds
    bool tracks_workers = false;            // true since version 18
    std::vector<HealthyWorker> healthy_workers{};
    std::vector<Withholding> withholdings{};  // since version 19
};

}  // namespace cmq::broker
