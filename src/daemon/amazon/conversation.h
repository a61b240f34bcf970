// amazon/conversation.h: the APIs of Amazon SQS and SNS, translated into commands of the broker.
// Pure.
//
// One request may take several commands, and the later ones depend on what the earlier ones
// answered. So a request is a conversation, whose turns the server carries out:
//
//     request ──► begin ──► Turn{calls} ──► go_on(answers) ──► ... ──► Turn{response}
//
//     signature   who asks                    queues, messages, moves   the actions of SQS
//     wire        JSON, forms and XML         topics                    those of SNS
//     action      what all actions share      content                   what a message carries
//     browsers    which web pages may ask     kept, permissions         what has no effect
//     peek        LocalStack's /_aws          flat_json                 the parameters
//
// Source: the API references of SQS (2012-11-05) and SNS (2010-03-31); cmq-sqs(7) has the
// differences.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "auth/verify.h"
#include "base/client_user.h"
#include "base/header_fields.h"
#include "base/result.h"
#include "broker/command.h"
#include "broker/reply.h"
#include "wire/error_codes.h"

namespace cmq::amazon {

/// Only `begin` reads what this points to.
struct Request {
    std::string_view method, path, query, body;  // raw
    const HeaderFields& headers;
    bool secure = false;
    /// Returns which user of the machine sent the request. Null counts as another user.
    std::function<ClientUser()> user{};

    std::string_view header(std::string_view name) const { return headers.find(name); }
};

/// Whether a client of Amazon's sent it, for whichever service.
bool is_amazon(const Request& request);
/// Whether it has no more than the action and its parameters, as people write it for curl.
bool is_bare_call(const Request& request);

struct Response {
    int status = 200;
    std::string_view content_type;  // a literal
    std::string body;
    std::string fields;  // more header fields, each with CR LF before it
};

using Call = std::variant<broker::Command, broker::Query>;

/// What the server does next. There is one response in all; calls may go on after it.
struct Turn {
    std::optional<Response> response{};
    std::vector<Call> calls{};  // all at once; they point into the conversation. None: it is over
    std::optional<std::chrono::seconds> wait{};  // of a receive; nothing: as the queue says
    std::chrono::milliseconds pause{0};          // before the calls
    std::string unapplied{};  // for the log: what was accepted, but has no effect
    /// For the log: the name of a leniency (amazon/leniencies.h), and what Amazon would do.
    std::vector<std::pair<std::string_view, std::string>> warnings{};
};

/// The latest events, timed by the broker's clock.
struct RecentEvents {
    std::function<void(const std::string& event)> add;
    std::function<std::optional<Stamp::duration>(const std::string& event)> age;
};

struct Options {
    std::chrono::seconds timestamp_window{900};  // 0: any timestamp
    /// Not empty in development: any signature or none is accepted, and an unknown key stands for
    /// this one.
    std::string development_key{};
    std::vector<std::string> cors_origins{};  // of web pages that may use that key; "*": all
    std::vector<std::string> names{};         // of this host; see amazon/browsers.h
    std::string account_id{};                 // empty: the default
    /// Whether subscriptions may not push to a host. Null: they may push to any.
    std::function<bool(const std::string& host)> refuses_host{};
    /// Set by --strict-aws: see amazon/leniencies.h.
    std::optional<RecentEvents> strict{};
    /// Only the broker's own user and root may do without a valid signature.
    bool own_user_only = false;
    /// Returns whether a new queue gets automatic history. If null, no queue does.
    std::function<bool()> keeps_history{};
};

struct ActionNames {
    std::string_view like;   // the closest action of the CMQ API
    std::string_view own{};  // Amazon's name; empty: the request is not one of Amazon's
};
std::vector<ActionNames> all_action_names();

/// Returns the error with which the batch entry that has this command is to fail, if any.
using EntryFault =
    std::function<std::optional<protocol::WireError>(broker::Namespace, const broker::Action&)>;

/// Used by one thread at a time.
class Conversation {
public:
    static constexpr std::size_t random_size = 32;
    /// The id of the request shows half of the `random` bytes; other ids are digests of all.
    explicit Conversation(std::string_view random, EntryFault entry_fault = {});
    ~Conversation();

    /// Checks the signature first: a request without a valid one learns nothing else.
    Turn begin(const Request& request, const auth::Credentials& credentials, const Options& options,
               Stamp now);
    /// `answers` are those to the calls of the last turn, in their order.
    Turn go_on(const std::vector<broker::Answer>& answers, Stamp now);
    /// The response that stands for an error of the CMQ API, in place of the next turn.
    Response refusal(const protocol::WireError& error) const;

    const auth::Key& client() const;  // null: it is not authenticated
    std::string_view key() const;     // id of that key, or empty
    /// The same even if the signature was refused. Never an unknown id, which may be a secret.
    std::string_view claimed_key() const;
    /// The action of the CMQ API that is most like the one asked for; empty: there is none.
    std::string_view action() const;
    ActionNames action_names() const;
    std::string_view failure()
        const;                  // why the request was refused, for the log; empty: it was not
    bool is_forbidden() const;  // that was because its key lacks a right
    struct Failed {
        auth::Key key;   // as for `claimed_key`
        bool is_signed;  // with the secret of that key
        Code kind;
        std::string_view code;
    };
    std::optional<Failed> failed() const;  // more about `failure`
    /// Describes why the request, or an entry of its batch, was refused without a command.
    std::optional<broker::RecentRefusal> own_refusal() const;
    /// Returns the queue that the request has only asked about, if that queue does not exist.
    std::optional<std::pair<broker::Namespace, std::string_view>> failed_lookup() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::amazon
