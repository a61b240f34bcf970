// cmd/messages/putting.h: what the commands that send and publish messages share.
#pragma once

#include "cli/cli.h"
#include "cli/input.h"
#include "cli/interrupt.h"
#include "flow/send/message_input.h"
#include "flow/send/outgoing.h"
#include "flow/send/results.h"

namespace cmq::cmd {

/// Moves type suffixes out of attribute names: "price:Number" becomes "price", and a new attribute
/// "AWS.Type.price" gets the value "Number". The type String needs no such attribute.
Status split_types(client::MessageAttributes& attributes);

/// The common part of `send` and `publish`: reads messages from arguments, files and the input.
struct Putting : Command {
    Putting(std::string path_, std::string summary_, std::string object)
        : Command(std::move(path_), std::move(summary_)), object_(std::move(object)) {}
    std::string target;  // the name of the destination queue or topic
    std::optional<std::string> body;
    std::optional<std::filesystem::path> file;
    client::SendOptions common;  // apply to all messages; see parse_ndjson for a line's own
    MessageInput input;

    virtual Outbox::Target to() const = 0;
    /// Fails with `not_found` if the destination queue or topic does not exist.
    virtual Status find(client::Client& client) const = 0;
    /// Returns whether batches are sent one at a time, which keeps their order, or are pipelined.
    virtual Outbox::Pace pace(Context&, client::Client&) { return Outbox::Pace::ahead; }
    /// Sends the input and prints the message ids. Called after the options have been checked.
    virtual Status deliver(Context& context, Form form);

    void describe_input(Arguments& arguments, Words keys = {"id"});
    Status run(Context& context) override;

protected:
    struct Sent {
        std::uint64_t count = 0;
        Status finished;
    };

    ResultCollector* results_ = nullptr;  // collects the workers' results; set while jobs are sent

    /// Connects and sends the input. Errors after connecting are returned in `Sent::finished`.
    Result<Sent> put(Context& context, Progress::Where where, Outbox::Stored stored);
    /// Does that, and prints the ids.
    Status put_and_print(Context& context, Form form, const Outbox::Stored& on_stored);
    Result<client::Client> connect(const Context& context);
    Outbox open_outbox(Context& context, client::Client& client, Outbox::Stored stored);
    void say_reading(const Context& context) const;
    /// Returns the only message, from the argument, the file or standard input.
    Result<OutgoingMessage> read_single(const Context& context) const;
    virtual Result<RecordReader> open_records(const Context& context);
    Deadline deadline() const { return deadline_; }
    Status put_single(Context& context, Outbox& outbox) const;
    /// Sends each input record. A signal ends the reading; ids of stored messages are printed.
    Status put_stream(Context& context, client::Client& client, Progress::Where where,
                      Outbox& outbox, const Interrupt& interrupt);
    /// Refuses a `record` that is only the first line of a multi-line JSON document. To advise
    /// on a refusal, it may consume more of `records`.
    Status check_first_record(std::string_view record, RecordReader& records) const;

private:
    const std::string object_;  // the help text that describes one JSON object of --ndjson input
    Deadline deadline_;

    /// Checks the input options. Refuses to read a terminal, as the body was probably forgotten.
    Status check(const Context& context) const;
    /// Refuses arguments that are not UTF-8, or that were probably meant as something else.
    Status check_arguments(const Context& context) const;
    bool has_literal_body(const Context& context) const;
    Result<std::string> read_body(const Context& context) const;
    /// Sends `records` in batches, each as soon as it is full or no further input is available.
    /// Returns the error that stopped the sending. Failed messages are also counted in `outbox`.
    Status send_stream(Context& context, client::Client& client, Progress::Where where,
                       RecordReader& records, Outbox& outbox, const Interrupt& interrupt);
};

}  // namespace cmq::cmd
