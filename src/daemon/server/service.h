// server/service.h: serves decoded requests, whichever API they came through.
//
//     HttpApi ──┐               ┌──► cluster::Router: what the leader does
//               ├──► Service ───┤
//     TcpApi ───┘               └──► this node: what it knows itself
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "auth/verify.h"
#include "base/clock.h"
#include "cluster/route/router.h"
#include "net/serve/server.h"
#include "protocol/http_actions.h"
#include "server/api_figures.h"
#include "server/faults.h"
#include "server/key_refusals.h"
#include "server/resets.h"

namespace cmq::server {

/// Calls that every node answers itself, without the leader.
using OwnCall = std::variant<broker::CreateJoinToken, broker::QueryTrack, broker::RotateSecrets,
                             broker::DescribeCluster, broker::SurveyCluster, broker::Diagnose>;

class AnswerPair;
class CheckBacks;
class Exchange;
class Service;

/// The authenticated client of a TCP connection.
struct Session final : net::ClientSession {
    explicit Session(auth::Key its_key, broker::SharedLabel its_label = {})
        : key(std::move(its_key)), label(std::move(its_label)) {}
    const auth::Key key;  // as it was then; see cluster::Keyring::latest
    const broker::SharedLabel label;
    mutable std::atomic<int> polls = 0;           // receives that are not answered
    mutable std::atomic<bool> has_ended = false;  // the connection has another key now
    /// The latest request that makes messages ready, until it is answered. Only for the loop of the
    /// connection.
    mutable std::weak_ptr<Exchange> last_send;
};

/// A request, and what is known of its client.
struct Incoming : net::Request {
    auth::Key client{};         // null: it is not authenticated
    broker::Namespace space{};  // in which a request of the HTTP API acts
    std::optional<auth::Denial> denial{};
    auth::Key
        claimed{};  // by a request with a denial; null: its id is unknown, and may be a secret
    std::chrono::seconds clock_off{0};  // of the client, if it was refused for that
    bool is_send = false;               // over TCP; or a publish, or the end of a transaction
    CheckBacks* check_backs = nullptr;  // over TCP; here, so that a parked receive is smaller
    std::optional<std::string_view> packet_body{};  // the same; points into `body`
    /// Serve the receives that came after this send, once it is answered.
    std::vector<std::function<void()>> followers{};
    std::unique_ptr<broker::RecordCall> record{};  // for the audit log, if the call succeeds
    std::shared_ptr<AnswerPair> answers{};         // of a delete that also receives
    std::optional<cluster::Call> call{};           // which the exchange borrows
    std::optional<broker::Answer> answer{};        // until the response is made
    std::vector<protocol::Decoded<broker::Sent>> entries{};  // the outcomes of a batch's entries

    /// Sets `denial` and `claimed`. If the key was deleted, `verify` checks the signature against
    /// the former keys.
    void deny(auth::Denial why, std::string_view id, const cluster::Keyring& keyring,
              const auto& verify) {
        denial = why;
        claimed = keyring.table()->share(id);
        if (claimed) return;
        const auto former = keyring.former();
        claimed = former->share(id);
        if (claimed) denial = verify(*former).error();
    }
};

/// One request, until its answer is written. An API derives from it.
class Exchange : public cluster::Errand {
public:
    Exchange(Service& its_service, net::Request&& its_request, Steady its_time);
    ~Exchange() override;

    /// The answer for the client. Called on the loop of its connection.
    virtual net::Response response(const broker::Answer& answer) const = 0;
    virtual net::Response refusal(const protocol::WireError& error) const = 0;

    /// `make` runs on a loop; `written` is told whether the answer went out, and may be empty.
    virtual void send(Callback<net::Response()>&& make, Callback<void(bool)>&& written) = 0;
    virtual void on_client_gone(Callback<void()>&& gone) = 0;
    virtual void cut() = 0;  // ends the connection instead of an answer
    virtual bool is_from_toolkit() const { return false; }  // as in RefusedRequest

    void answered(broker::Answer&& answer) override;
    void release_request() override { request.reset(); }
    void finish(bool good);  // on the loop of its connection, when its response is made
    /// Counts a receive that begins. False: too many of its TCP connection wait already.
    bool may_poll();
    std::shared_ptr<Exchange> self() {
        return std::static_pointer_cast<Exchange>(shared_from_this());
    }

    Service& service;
    const std::shared_ptr<const Session> session;  // null: HTTP, or not authenticated
    std::unique_ptr<Incoming> request;             // null once a receive is on its way
    const std::uint64_t request_id;
    std::string_view action{};  // empty: not known, or not authenticated
    bool is_admitted = false;   // the client is authenticated
    bool skips_faults = false;
    bool loses_answer = false;
    bool attaches_bodies = false;     // to the JSON of its answer
    bool crosses_namespaces = false;  // an operator acts outside the namespace of its key

private:
    net::Response finish_with(const broker::Answer& answer);

    bool is_counted_ = false;  // in Session::polls
};

/// The reads that this node has reported to the audit log. It only saves log entries, so it may
/// forget them at any time. Any thread.
class ReportedReads {
public:
    bool add(const std::string& read);  // false: it is known
    void clear();

private:
    std::mutex mutex_;
    std::set<std::string> reads_;
};

struct ServiceOptions {
    bool private_endpoints = false;  // subscriptions may push to private addresses
    bool development = false;        // takes calls that help to test applications
    /// Answers once, on any thread.
    std::function<void(const OwnCall& call, const engine::Continuation& done)> on_own;
    std::function<void(std::chrono::milliseconds pause, std::function<void()> task)> later;
    /// Takes the calls about keys and namespaces. Answers once, on any thread.
    std::function<void(cluster::Call call, engine::Continuation done)> on_tenants{};
    /// Whether other shards may be serving while the first has no leader. Only then is
    /// DescribeCluster an OwnCall.
    std::function<bool()> lacks_first_shard{};
};

/// Any thread. Outlives the servers whose requests it gets.
class Service {
public:
    Service(ServiceOptions options, const Clock& its_clock, cluster::Router& its_router,
            ApiFigures& its_figures)
        : clock(its_clock),
          router(its_router),
          figures(its_figures),
          options_(std::move(options)),
          request_ids_(random_number() >> 2) {}

    using Shared = std::shared_ptr<Exchange>;

    /// Executes the call of an authenticated client. It points into the exchange. On the loop of
    /// its connection.
    void serve(const Shared& exchange, protocol::Call&& call);
    void refuse(Exchange& exchange, const protocol::WireError& error);
    /// The same for an authenticated request to the queue or topic `name`, which is also counted
    /// for the diagnosis. The router counts what it refuses.
    void refuse(Exchange& exchange, const protocol::WireError& error, broker::Namespace space,
                std::string_view name);
    /// Every API passes each request that it answers with an error to one of these, except for
    /// injected faults.
    void note_refusal(const Exchange& exchange, const protocol::WireError& error);
    void note_refusal(RefusedRequest request);
    /// Counts a program's look-up of a missing queue for DescribeFlow, on a development broker.
    void note_lookup(broker::Namespace space, std::string_view queue);
    /// Counts an injected fault for DescribeFlow, if `command` is a delete.
    void note_fault(const broker::Command* command, const protocol::WireError& error);
    /// Counts and logs a call that was refused because its key lacks a right.
    void note_forbidden(std::string_view remote, std::string_view key, std::string_view action,
                        std::string_view detail);
    /// Has the audit log record the exchange's call, and passes `answer` on to the exchange.
    void record(const Shared& exchange, const broker::Answer& answer);
    /// Has the audit log record an operator's call if `reply` shows messages. Does not wait.
    void record_read(const cluster::Call& call, const broker::Reply& reply);
    /// What to do once an answer with messages is written, or could not be: then they go back.
    Callback<void(bool written)> giving_back(engine::GiveBack&& leases, std::string_view action);
    std::uint64_t next_request_id() { return ++request_ids_; }

    const Clock& clock;
    cluster::Router& router;
    ApiFigures& figures;
    Faults faults;
    Resets resets;
    KeyRefusals key_refusals;
    cluster::RefusalLog failed_lookups;  // apart, so that they displace no refusals

private:
    std::optional<protocol::WireError> objection_to(const protocol::Call& call) const;
    void begin(const Shared& exchange, protocol::Call&& call);
    void submit(const Shared& exchange, protocol::Call&& call);
    bool answer_here(const Shared& exchange, const protocol::Call& call);
    void delete_and_receive(const Shared& deletion, std::uint32_t count, broker::WorkerId worker);
    void submit_entries(const Shared& exchange, const protocol::BatchEntries& entries);
    void count_refusal(const Exchange& exchange, const protocol::WireError& error,
                       broker::Namespace space, std::string_view name);
    void describe_with_refusals(const Shared& exchange);
    void send_refusal(Exchange& exchange, const protocol::WireError& error);
    void log_refusal(const Exchange& exchange, const protocol::WireError& error) const;

    const ServiceOptions options_;
    std::atomic<std::uint64_t> request_ids_;
    ReportedReads reported_reads_;
};

/// Returns the namespace of a command or query; for other calls, that of the client.
broker::Namespace namespace_of_call(const cluster::Call& call);
/// Returns the audit record of a call that changes the cluster without a command; else null.
std::unique_ptr<broker::RecordCall> audit_record_of(const protocol::Call& request);

}  // namespace cmq::server
