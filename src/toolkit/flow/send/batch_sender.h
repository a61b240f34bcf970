// flow/send/batch_sender.h: sends the jobs of a named ticket.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/interrupt.h"
#include "client/client.h"
#include "client/send_pipeline.h"
#include "flow/send/outgoing.h"
#include "flow/send/results.h"

namespace cmq::cmd {

/// Sends a named batch of jobs, numbered by input position; the broker skips numbers it already
/// has. Sending stops at the first refused job, so the user can fix the input and send it again.
class BatchSender {
public:
    /// `afresh` first deletes an earlier batch of the same name, if it has ended.
    enum class Start : std::uint8_t { resume, afresh };

    struct Batch {
        std::string queue, ticket;
        Start start = Start::resume;
        std::uint64_t earlier = 0;  // the number of jobs that the ticket has already
        std::uint64_t after = 0;    // With --resume, new jobs are numbered behind this one.
    };

    /// `client`, `stop` and `results` must outlive the sender.
    BatchSender(client::Client& client, const StopSignal& stop, ResultCollector& results,
                const Batch& batch)
        : client_(client),
          stop_(stop),
          results_(results),
          batch_(batch),
          ticket_(client, batch.queue, batch.ticket),
          jobs_(batch.after) {}

    Status add(OutgoingMessage job);
    /// Takes the place of `add` for a line that the matcher has found in the ticket.
    void skip();
    /// Sends the jobs that were added, and waits while the queue is full.
    Status flush();
    /// Marks the batch complete and prints its remaining results. `read` is the status of reading
    /// the jobs from the input; after an error there, the batch stays incomplete.
    Result<BatchVerdict> finish(const Status& read);
    std::uint64_t sent() const { return results_.sent(); }  // includes jobs the broker already had

private:
    bool send_mixed(std::span<const OutgoingMessage> jobs);
    Status send_alike(std::span<const OutgoingMessage> jobs);
    Status send(std::span<const OutgoingMessage> jobs);
    Status restart_once();

    client::Client& client_;
    const StopSignal& stop_;
    ResultCollector& results_;
    Batch batch_;
    client::Ticket ticket_;
    std::uint64_t jobs_;       // that the ticket has before the waiting ones
    std::uint64_t lines_ = 0;  // that were added or skipped
    std::vector<OutgoingMessage> waiting_{};
    std::size_t waiting_bytes_ = 0;
    std::optional<client::SendPipeline> pipeline_{};
};

}  // namespace cmq::cmd
