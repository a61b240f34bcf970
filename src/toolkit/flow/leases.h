// flow/leases.h: keeps received messages hidden from others, while programs work on them and until
// those that failed are released. A lease is renewed when a third of it has passed; an attempt that
// fails is repeated after another twelfth.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "client/client.h"
#include "flow/environment.h"

namespace cmq::cmd {

/// Options of a client that renews leases: it gives up on a silent broker soon, because the next
/// renewal may reach it.
client::Options renewing(client::Options broker);

/// Any thread. Renews on a thread and a connection of its own.
class Leases {
public:
    /// What becomes of a visibility timeout that a program sets for its own message.
    enum class OwnTimeout : std::uint8_t { replaced, kept };

    /// usual  the queue's visibility timeout, or more: the length of renewed leases.
    Leases(client::Client client, Scheduler& scheduler, std::string queue,
           std::chrono::seconds usual, OwnTimeout own = OwnTimeout::replaced);
    Leases(const Leases&) = delete;
    Leases& operator=(const Leases&) = delete;
    ~Leases();

    void hold(const client::Message& message) { hold(message, scheduler_.steady()); }
    void hold(const client::Message& message, Steady received);
    void let_go(const std::string& handle);  // stops renewing the lease
    std::size_t count();

    enum class State {
        held,
        ended_early,  // the broker refused the handle before its time was up
        lapsed        // it was not renewed in time
    };
    State state_of(const std::string& handle);  // between `hold` and `let_go`
    /// Returns what is left of a timeout that the program has set and that is kept. Asks the broker
    /// through `client`.
    std::optional<std::chrono::seconds> own_timeout(client::Client& client,
                                                    const std::string& handle);

private:
    struct Lease {
        std::chrono::seconds length;
        Steady renewed, due;
        Stamp renewed_on_wall;    // the steady clock stands still while the machine sleeps
        bool is_settled = false;  // somebody else deleted or released the message
        // For OwnTimeout::kept. Moving or freezing the broker's clock shifts all times of a
        // message, so the end of our lease is kept as an age. It is unknown during a renewal.
        std::string id{};
        std::uint64_t copy = 0, receives = 0;
        std::optional<Stamp::duration> age_at_end{};
    };

    bool is_in_time(const Lease& lease) const;
    void renew();
    void renew_one(std::unique_lock<std::mutex>& lock, const std::string& handle);

    client::Client client_;  // used by the thread only
    Scheduler& scheduler_;
    const std::string queue_;
    const std::chrono::seconds usual_;
    const OwnTimeout own_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<std::string, Lease> held_;  // by handle
    Steady wakes_at_ = Steady::min();    // when the thread wakes by itself
    bool is_over_ = false;
    std::unique_ptr<Scheduler::Thread> thread_;
};

}  // namespace cmq::cmd
