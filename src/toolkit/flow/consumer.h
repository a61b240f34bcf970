// flow/consumer.h: all that `cmq receive` does once its options are checked.
//
//                 +--> Receiving --> Delivery (prints) or Execution (runs a program) --+
//     Consumer ---+--> ... one for each of --parallel, on a thread and a client        +--> Leases
//                 +--> ... of its own; they share a Quota                            --+
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/message_printer.h"
#include "client/client.h"
#include "flow/child.h"
#include "flow/environment.h"
#include "flow/execution.h"
#include "flow/output_monitor.h"
#include "flow/receiving.h"

namespace cmq::cmd {

class Consumer {
public:
    struct Options {
        std::string queue;
        Until until = Until::counted;
        std::uint32_t count = 1;  // with Until::counted
        std::optional<std::chrono::milliseconds>
            wait{};  // for the next message; Until::empty: the first
        std::optional<std::chrono::seconds> hides_for{};  // in place of the visibility timeout
        bool keeps = false;                               // printed messages are not deleted
        Coding coding = Coding::none;
        std::vector<std::string> program{};  // and its arguments; empty: messages are printed
        std::uint32_t parallel = 1;          // programs at once
        client::Options broker{};
        std::optional<std::chrono::milliseconds> timeout{};  // that broker.deadline came from
        /// Runs before each request, with the first client.
        std::function<void(client::Client&)> each_round = [](client::Client&) {};
        std::function<Result<client::Client>(client::Options)> connect = client::Client::open;
        JobRules rules{};
        bool takes_one_batch = false;         // `count` is only the limit of that batch
        OutputMonitor* job_output = nullptr;  // as in Execution::Options
    };

    /// Asks the broker about the queue, if that is needed.
    /// errors  of the broker, explained; invalid, exists: the queue or the broker does not allow an
    /// option.
    static Result<Consumer> open(Options options);

    // Call one of these two, once: `execute` if there is a program. The outcome means nothing after
    // a signal. errors  empty: no message came, unless Until::empty has no `wait`; those of
    // Receiving and of the sink.
    Status print(const Environment& environment, OutputMonitor& output, MessagePrinter printer);
    Status execute(const Environment& environment, const StartChild& start = start_child,
                   const WriteOutput& write = write_fully);

    /// Ends the requests that wait for messages. Any thread; call it repeatedly after a signal.
    void cancel();

private:
    using Sinks = std::vector<std::unique_ptr<Sink>>;

    explicit Consumer(Options options) : options_(std::move(options)) {}
    bool needs_details() const { return is_bulk() || !options_.program.empty(); }
    Status check_details() const;
    bool is_bulk() const;
    bool goes_ahead() const;
    std::chrono::seconds lease(const client::QueueDetails& details) const;
    Receiving::Options plan(const Clock& clock);
    std::unique_ptr<Leases> leases_for_waiting(Scheduler& scheduler) const;
    void show_jobs(const Environment& environment, client::Client& client,
                   const ExecutionAccount& account, const std::atomic<bool>& is_over) const;
    Status run(const Environment& environment, const Receiving::Options& receiving,
               const Sinks& sinks);
    Status receive(const Environment& environment, const Receiving::Options& receiving,
                   const Sinks& sinks);

    Options options_;
    std::vector<client::Client> clients_;  // one for each receiver
    client::QueueDetails details_;         // empty when they are not needed, which saves a request
};

}  // namespace cmq::cmd
