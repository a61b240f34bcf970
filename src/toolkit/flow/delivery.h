// flow/delivery.h: prints received messages; each is deleted only after its bytes were taken.
//
//     received --printed--> taken by the reader --> deleted
//         |            |
//         +------------+--the output is closed--> released, immediately visible to other consumers
//
// A file or a terminal takes bytes when they are written. A pipe holds them until its reader reads
// them, and drops them when it ends: so messages in it are not deleted yet. The reader may also
// stop after any message that it has read, so at first it gets only one at a time, and more as it
// keeps reading. With `| head -3` three messages are removed.
//
// While a slow reader keeps messages waiting, their leases are renewed; otherwise others would
// receive them, too. ReaderWait decides how long to wait.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cli/message_printer.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/leases.h"
#include "flow/output_monitor.h"
#include "flow/receiving.h"

namespace cmq::cmd {

enum class After { remove, keep };  // what becomes of a printed message

std::vector<std::string> message_keys();  // of what is printed, for templates

class Delivery final : public Sink {
public:
    struct Options {
        std::string queue;
        After after = After::remove;
        Coding coding = Coding::none;
        bool ahead = false;    // the next are printed while these are being deleted
        bool insists = false;  // goes on when the broker does not answer to deletes
        /// For messages that wait for a slow reader; nothing: they cannot be kept.
        std::function<std::unique_ptr<Leases>()> make_leases{};
        std::optional<std::chrono::steady_clock::time_point> deadline{};  // of the command
        bool awaits_reader = false;  // even one that may be waiting for our exit
    };

    /// `output` watches what `printer` prints to. It and `client` outlive this.
    Delivery(client::Client& client, const Environment& environment, OutputMonitor& output,
             MessagePrinter printer, Options options)
        : client_(client),
          clock_(environment.scheduler),
          output_(output),
          printer_(std::move(printer)),
          progress_(environment.progress),
          options_(std::move(options)),
          deletes_(client, environment, options_.queue, "printed"),
          reader_(output, clock_, progress_, "message",
                  options_.insists || options_.awaits_reader
                      ? ReaderWait::Exception::never
                      : ReaderWait::Exception::until_first_read,
                  options_.deadline.value_or(Steady::max())) {}

    std::uint32_t most() const override;
    /// errors  io: the output is closed; what was not printed is released.
    Status take(const std::vector<client::Message>& messages, const LastDelete& last) override;
    std::uint64_t taken() const override { return printed_; }
    std::uint64_t held() const override { return in_pipe_.size(); }
    void settle() override;
    /// errors  partial: messages were printed but not deleted, and will be delivered again.
    Status finish() override;

private:
    using Time = std::chrono::steady_clock::time_point;
    struct Printed {
        client::Message message;  // without its body
        std::uint64_t end;        // of its bytes, counted from the start of the output
        Time received;
    };

    std::size_t step() const;
    Status deliver_step(std::span<const client::Message> messages);
    Result<bool> print(const client::Message& message);
    bool is_reader_gone() const { return is_pipe_ && output_.is_reader_gone(); }
    void delete_taken(std::uint64_t up_to);
    void await_reader();
    void keep_hidden(std::chrono::milliseconds moment = std::chrono::milliseconds{100});
    void give_back(std::span<const client::Message> messages);

    client::Client& client_;
    const Clock& clock_;
    OutputMonitor& output_;
    const bool is_pipe_ = output_.is_pipe();
    MessagePrinter printer_;
    Progress& progress_;
    Options options_;
    Deletes deletes_;
    ReaderWait reader_;
    std::uint64_t printed_ = 0;
    bool releases_ = true;                   // false: the broker did not answer to a release
    std::span<const client::Message> left_;  // to be printed
    LastDelete last_;                        // during `take`
    Time received_at_;                       // those
    bool renews_left_ = false;               // their leases
    std::deque<Printed> in_pipe_;            // oldest first
    std::size_t renewed_in_pipe_ = 0;        // the first of them
    std::unique_ptr<Leases> leases_;         // made when the reader is slow for the first time
    Time next_leases_;                       // when to try again to make them
};

}  // namespace cmq::cmd
