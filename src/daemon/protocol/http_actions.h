// protocol/http_actions.h: the actions of the CMQ HTTP API: parameters in, JSON out. Pure.
//
// Two phases, with authentication between them: `parse` returns what must be verified, `decode` the
// command. Each action is one row of the table in http_actions.cpp.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "auth/verify.h"
#include "base/header_fields.h"
#include "broker/command.h"
#include "broker/reply.h"
#include "wire/form.h"

namespace cmq::protocol {

/// Must outlive what is parsed from it, which points into these views.
struct HttpRequest {
    std::string_view method, path, query, host, body;
    const HeaderFields* headers = nullptr;  // none: unknown
    bool is_signed = true;                  // false: the client has authenticated its connection
    const auth::Credentials* credentials = nullptr;  // with them, `parse` saves work; see there
};

/// Each has names, errors and envelopes of its own.
enum class Api {
    legacy,
    v3  // protocol/v3.h
};

struct ActionRow;

/// Where a TCP client finds the broker, or what the asked node is. EncodeOptions has the answer.
struct RouteQuery {};

/// An error that a broker in development makes on purpose, so that applications can be tested.
struct Fault {
    enum class Kind : std::uint8_t {
        refusal,       // answers with `error` and does nothing
        delay,         // serves the request after `delay`
        lost_answer,   // serves the request, then ends the connection without an answer
        repetition,    // makes the received messages visible again at once
        failed_entry,  // fails one entry of an SQS or SNS batch with `error`
    };
    Kind kind = Kind::refusal;
    std::string action{};    // CMQ's or Amazon's name, in any case; includes batches; empty: all
    std::int64_t count = 0;  // how many requests, or entries
    WireError error{};
    std::chrono::milliseconds delay{0};
    bool has_fired = false;  // It has affected a request.
};
struct InjectFault {
    std::optional<Fault> fault;  // nothing: remove all faults
};

/// About the cluster and its nodes; test pushes and message traces, too.
using ClusterCall =
    std::variant<broker::DescribeCluster, broker::CreateJoinToken, broker::RemoveNode,
                 broker::TransferLead, broker::DrainNode, broker::TestSubscription,
                 broker::QueryTrack, broker::RotateSecrets, broker::PlanShard,
                 broker::SurveyCluster, broker::RemoveShard, broker::Diagnose>;

/// What the answer to a request depends on.
struct Requested {
    /// Decoded. The answer to a receive does not need them.
    std::unique_ptr<auth::Parameters> parameters;
    const ActionRow* action = nullptr;
    std::string client_request_id;  // empty: none
    Api api = Api::legacy;
};

struct Parsed : Requested {
    std::optional<Fields> fields;  // of `parameters`; API 3.0 has them only after `decode`
    auth::Claim claim;             // points into `parameters`
    std::unique_ptr<auth::Parameters> signed_parameters;  // or here, if those are translated
    std::string_view trace_parent;                        // the W3C traceparent header; empty: none
    std::string trace_state;                              // the tracestate headers that go with it
    /// Makes `parameters` in `decode`, if the signature can be checked without them. Else empty.
    std::function<Decoded<auth::Parameters>()> read;
};

/// Why a request is refused, and the id that its answer echoes.
struct Refused {
    WireError error;
    std::string client_request_id;  // as far as it was found
    Api api = Api::legacy;
};

/// A send or publish with options of its own, which a batch carries in `entry.N`.
struct BatchEntry {
    auth::Parameters form;
    Decoded<broker::Command> command;  // points into `form`
};
using BatchEntries = std::shared_ptr<std::vector<BatchEntry>>;

struct Call {
    /// Points into Requested::parameters and the request.
    std::variant<broker::Command, broker::Query, RouteQuery, ClusterCall, InjectFault, BatchEntries>
        what;
    std::optional<std::chrono::seconds> polling_wait{};  // of a receive; nothing: the queue's
    bool for_development = false;    // refused unless the broker runs in development
    std::uint32_t next_count = 0;    // of a delete: it also receives up to so many messages
    broker::SharedLabel label{};     // of a call that receives
    broker::WorkerId next_worker{};  // goes with `next_count`
    bool attaches_bodies = false;    // for EncodeOptions
};

/// Of a large request with an unknown key id, long values are cut: `verify` refuses it anyway.
tl::expected<Parsed, Refused> parse(const HttpRequest& request);
/// Returns the name or number of the namespace to act in; nothing: that of the key. Actions about
/// keys, namespaces and the audit log read the same parameter themselves.
std::optional<std::string_view> named_namespace(const Parsed& asked);
/// Requires that `parsed.claim` has been verified, and that its key may act in `space`.
Decoded<Call> decode(Parsed& parsed, broker::Namespace space, std::string_view user_agent = {});

std::string_view action_name(
    const Requested& asked);  // as in the table, however the client wrote it
std::vector<std::string_view> action_names();
bool asks_for_route(const Requested& asked);  // its answer needs EncodeOptions::tcp_addresses
bool asks_for_node(const Requested& asked);   // its answer needs EncodeOptions::node

/// What a node can say without a leader.
struct NodeFacts {
    struct Peer {
        broker::NodeEntry row{};
        bool is_connected = false;
    };
    std::string cluster{}, label{}, version{};
    bool is_development = false;
    broker::NodeId self{};
    auth::Key caller{};
    std::string namespace_name{};  // the caller's
    std::vector<Peer> nodes{};     // this one included; none if it has no peer port
};

struct EncodeOptions {
    std::string_view request_id;
    std::vector<std::string> tcp_addresses;  // for RouteQuery
    bool omits_bodies = false;  // of peeked messages; `encode` takes it from the request
    std::optional<NodeFacts> node{};
    bool attaches_bodies = false;                      // see wire/attachments.h
    std::span<const Decoded<broker::Sent>> entries{};  // the outcomes of BatchEntries
};
std::string encode(const Requested& asked, const broker::Answer& answer,
                   const EncodeOptions& options);
std::string encode_error(const Refused& refused, std::string_view request_id);

}  // namespace cmq::protocol
