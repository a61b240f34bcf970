// api/consumers.h: a queue's consumers, which only the leader tracks (engine/serve/consumers.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace cmq::broker {

inline constexpr std::size_t consumer_label_bytes_max = 128;  // for each field of ConsumerLabel
inline constexpr std::size_t queue_consumers_max = 1'000;

/// A hash of a consumer's host, access key and self-reported name; 0: the consumer is unknown.
using ConsumerId = std::uint32_t;

/// The program and consumer name that a client reports for itself. The broker does not verify them.
struct ConsumerLabel {
    std::string program{}, name{};
};
using SharedLabel = std::shared_ptr<const ConsumerLabel>;  // null: the client gave no label

inline SharedLabel make_label(std::string_view program, std::string_view name = {}) {
    if (program.empty() && name.empty()) return nullptr;
    return std::make_shared<const ConsumerLabel>(
        ConsumerLabel{std::string(program.substr(0, consumer_label_bytes_max)), std::string(name)});
}

/// Returns the first word of a User-Agent header. Later words may vary between a client's requests.
inline std::string_view program_in_agent(std::string_view agent) {
    return agent.substr(0, agent.find(' '));
}

struct ConsumerView {
    ConsumerId id = 0;
    ConsumerLabel label{};
    std::string address{}, key{};  // client address and key id of the latest receive
    std::uint64_t held = 0;        // messages in flight
    std::uint64_t waiting = 0;     // long polls that wait for a message
    Stamp last_seen{};
    bool is_gone =
        false;  // a worker that has ended or died (api/liveness.h); only in a ConsumerList
};

/// The random id of a worker: a consumer that identifies itself, so that a message that failed
/// there goes to another worker (broker/apply/withholding.h). 0: the consumer is not a worker.
using WorkerId = Id<struct WorkerTag>;

/// A worker's health, judged by how its jobs ended; lower is better. Stored data uses these values.
enum class Standing : std::uint8_t {
    succeeding = 0,
    untried = 1,
    failing = 2,  // The worker has had only failures, or failed three different messages in a row.
    broken = 6,   // The worker has had only failures, and failed three different messages in a row.
};

struct Worker {
    WorkerId id{};
    Standing standing = Standing::untried;
};

/// An active worker (a consumer that runs jobs) whose jobs succeed, or that has not run any yet.
struct HealthyWorker {
    std::uint64_t id = 0;
    bool is_busy = false;  // The worker holds a message, or has just finished one.
};

/// Counts the ready messages that are held back from `worker` and left to more reliable workers.
struct Withholding {
    std::uint64_t worker = 0, messages = 0;
    /// Why messages are withheld. True: the worker has failed three different jobs in a row.
    /// False: each message has only one attempt left, which is saved for a more reliable worker.
    bool is_failing = false;
};

/// A queue's consumers. The state machine supplies ids and in-flight counts, the leader the rest.
struct ConsumerList {
    std::vector<ConsumerView> consumers{};  // sorted by messages in flight, the most first
    std::uint64_t unattributed = 0;         // messages in flight that no listed consumer holds
    bool retired = false;  // Holds the place of a byte that nodes of 0.7.0 send and expect.
    std::vector<HealthyWorker> healthy_workers{};
    /// The unreliable workers from which ready messages are held back. Since format version 19.
    std::vector<Withholding> withholdings{};
};

}  // namespace cmq::broker
