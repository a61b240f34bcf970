// cmd/messages/send.h: `cmq send`, on which `cmq import` and `cmq run` build.
#pragma once

#include <optional>
#include <string>

#include "cmd/messages/putting.h"
#include "flow/send/job_matcher.h"

namespace cmq::cmd {

struct Send : Putting {
    std::optional<std::string> at;
    bool wants_results = false, reruns = false, resumes = false, supersedes = false;
    ResultOptions result_options;
    broker::Attributes settings;  // of the queue, if `pace` could read them

    using Putting::Putting;
    Send();

    void describe(Arguments& arguments) override;
    Status run(Context& context) override;
    Outbox::Target to() const override;
    Status find(client::Client& client) const override;
    /// Warns when the queue ignores groups or priorities.
    Outbox::Pace pace(Context& context, client::Client& client) override;
    Status deliver(Context& context, Form form) override;

protected:
    /// What is in use while the jobs of a named ticket are sent.
    struct NamedBatch {
        Context& context;
        client::Client& client;
        ResultCollector& results;
        BatchSender& sender;
    };

    std::optional<JobMatcher> matcher_;  // sees each line of a named ticket, if it is set

    /// Sends the input as jobs, and prints their results.
    virtual Status send_jobs(Context& context, Form form, client::Client& client,
                             const Interrupt& interrupt);
    /// Returns what the ticket has from earlier commands, unless that is to be replaced.
    virtual Result<broker::TicketCounts> prepare_ticket(Context& context, client::Client& client);
    /// Called for each job of a named ticket before it is sent, and once after the last one.
    virtual Status before_job(const NamedBatch&) { return {}; }
    virtual Status after_input(const NamedBatch&) { return {}; }
    Status load_matcher(client::Client& client);

private:
    void describe_table(Arguments& arguments);
    void describe_ticket(Arguments& arguments);
    Status imply_results();
    Status check_ticket() const;
    Status supersede(Context& context, Form form);
    Status send_named(Context& context, client::Client& client, ResultCollector& results);
    Status read_jobs(const NamedBatch& batch);
    Status add_job(const NamedBatch& batch, OutgoingMessage job);
};

}  // namespace cmq::cmd
