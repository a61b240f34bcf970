// flow/results.h: waits for the jobs of a ticket, and prints their results.
//
// The broker keeps the results in the order of the sends, so this holds one page of them at most.
// A result is deleted there only after it was written to the output.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "api/results.h"
#include "base/result.h"
#include "cli/cli.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "client/client.h"

namespace cmq::cmd {

std::vector<std::string> result_keys();  // for templates

class ResultCollector {
public:
    /// `context`, `client` and `stop` outlive this.
    ResultCollector(Context& context, Form form, client::Client& client, const StopSignal& stop,
                    const std::string& queue, const std::string& ticket);

    void note_sent(std::span<const std::string> ids);
    /// Prints results until all are in, a signal comes, or `has_other_work`.
    Status collect(const std::function<bool()>& has_other_work);
    /// Prints the remaining results. If it cannot, it says how to go on.
    /// errors  partial: some jobs did not succeed; internal: none did; those of the broker.
    Status finish();
    void say_how_to_resume();

private:
    using Clock = std::chrono::steady_clock;

    Result<bool> take_page();
    Status acknowledge();
    Status print_result(const client::JobResult& result);
    Status verdict() const;

    Context& context_;
    Form form_;
    const StopSignal& stop_;
    client::Ticket ticket_;
    std::string queue_, resume_command_;
    Progress progress_;
    broker::TicketCounts counts_{};  // of the latest page
    std::uint64_t sent_ = 0, last_id_ = 0;
    std::uint64_t printed_ = 0, good_ = 0, bad_ = 0;
    std::uint64_t unacknowledged_ = 0;  // the last job that was printed; 0: the broker knows
    bool is_waiting_ = false;           // for any result
    Clock::time_point next_look_{};     // while there is other work
    std::optional<Error> failure_{};    // that ended the collecting
};

}  // namespace cmq::cmd
