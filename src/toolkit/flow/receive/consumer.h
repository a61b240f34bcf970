// flow/receive/consumer.h: all that `cmq receive` does once its options are checked. It receives
// messages, and prints them or runs a program for them. A state machine makes all decisions, and a
// separate layer of threads and connections carries them out.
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
#include "flow/environment.h"
#include "flow/jobs/job.h"
#include "flow/output_monitor.h"
#include "flow/process/child.h"
#include "flow/receive/missed_messages.h"
#include "flow/receive/shell.h"

namespace cmq::cmd {

class Consumer {
public:
    struct Options {
        std::string queue;
        /// When to stop receiving. For --drain, Consumer::open fills in the number of messages.
        receiving::End end = receiving::End::after(1, {});
        std::optional<std::chrono::seconds> hides_for{};  // overrides the visibility timeout
        bool keeps = false;                               // printed messages are not deleted
        Coding coding = Coding::none;
        std::vector<std::string> program{};  // the program and its arguments; empty: print messages
        std::uint32_t parallel = 1;          // how many programs run concurrently
        client::Options broker{};
        std::optional<std::chrono::milliseconds> timeout{};  // the value of --timeout
        /// An optional function that runs every few seconds, to renew a temporary subscription.
        std::function<void(client::Client&)> keep_alive{};
        receiving::Shell::Connect connect = client::Client::open;
        JobRules rules{};
        ReaderWait::Mode reader = ReaderWait::Mode::always;  // for printed messages
        OutputMonitor* job_output = nullptr;  // the pipe whose reader jobs await; null: none
        decltype(receiving::Shell::Parts::after_step) after_step{};
        /// If set, printing warns of dropped messages. It must outlive the consumer.
        receiving::MissedMessages* missed = nullptr;
    };

    /// Connects to the broker, and fetches the queue's settings if the options need them. Fails
    /// with a broker error, or with `invalid` or `exists` if the queue or broker rules out an
    /// option.
    static Result<Consumer> open(Options options);

    /// Receives and prints messages. A consumer runs once, through either `print` or `execute`. The
    /// error codes are `empty` (no message came), `timed_out`, `io` (stdout was closed), `partial`
    /// (some messages failed) and `internal` (all messages failed). Broker errors are passed on.
    /// After a stop signal, ignore the result.
    Status print(const Environment& environment, OutputMonitor& output, MessagePrinter printer);
    Status execute(const Environment& environment, const StartChild& start = start_child,
                   const WriteOutput& write = write_fully);

    /// Cancels the pending long polls. Thread-safe; call it repeatedly after a signal.
    void cancel() { shell_->cancel(); }
    bool has_abandoned_broker() const { return shell_->has_abandoned_broker(); }

    /// Returns the `--to` of a rewind that restores what was deleted since `open`. Returns nothing
    /// if the run took no message, or the queue cannot be rewound. Call it after the run.
    std::optional<std::string> rewind_target();

private:
    explicit Consumer(Options options) : options_(std::move(options)) {}
    Status check_queue(const client::QueueDetails& queue) const;
    receiving::Shell::Parts common_parts() const;
    void show_jobs(const Environment& environment, client::Client& client,
                   const std::atomic<bool>& is_over) const;

    Options options_;
    Steady opened_ = Steady::clock::now();
    std::vector<client::Client> clients_;        // one for each parallel worker
    std::optional<client::QueueDetails> queue_;  // queue settings, fetched only if needed
    std::unique_ptr<receiving::Shell> shell_;
};

}  // namespace cmq::cmd
