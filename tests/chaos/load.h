// chaos/load.h: what `cmq bench --verify` does, in this process, while things happen to the nodes.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <thread>

#include "load/load.h"
#include "tests/chaos/amounts.h"

namespace cmq::chaos {

/// Short, so that what a dead client held comes again soon, and a queue is drained soon.
inline constexpr std::chrono::seconds lease{1};

/// Makes a queue with that lease, and maybe one that can be rewound.
void make_queue(const client::Options& broker, const std::string& name,
                std::chrono::seconds rewind = {});

/// Three senders and receivers, one request outstanding each, until it is stopped.
load::LoadOptions verified(client::Options broker, std::string queue);

/// Returns `broker` for a client that gives up on no request just because the machine is busy.
client::Options patient(client::Options broker);
/// One patient sender and one such receiver, of `rate` messages a second.
load::LoadOptions light(client::Options broker, std::string queue, std::uint64_t rate = 100);

class Load {
public:
    /// On the queue "load"; how much is outstanding is left to chance.
    Load(client::Options broker, Chance& chance);
    /// As told; makes its queue.
    explicit Load(load::LoadOptions options);
    Load(const Load&) = delete;
    Load& operator=(const Load&) = delete;
    ~Load();

    void stop() { end_ = true; }  // sends no more, soon, and drains the queue
    /// Stops, waits until the queue is drained, and judges. Throws when it could not be run.
    load::LoadReport finish();
    /// Finishes, and checks that the verdict is good and that no client saw an error.
    void check_undisturbed();

private:
    load::LoadOptions options_;
    std::atomic<bool> end_ = false;
    std::optional<Result<load::LoadReport>> report_;
    std::thread thread_;
};

/// "12345 acknowledged, 3 without an answer, ..."
std::string text_of(const load::LoadReport& report);
std::string text_of(const check::Verdict& verdict);

}  // namespace cmq::chaos
