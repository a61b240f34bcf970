// client/features.h: the features that an older broker may lack, and how a client finds that out.
//
// A client never checks the broker's version in advance. It judges by what it receives anyway: an
// error, a format version, or a JSON field of a response. Callers that have a fallback test with
// lacks(); the others fail through require(). The code and the text of each error are stable.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "api/errors.h"
#include "api/format_version.h"
#include "base/result.h"
#include "client/messages.h"
#include "client/session.h"

namespace cmq::client {

/// A feature that an older broker may lack: how to detect that, and the error to report.
template <class Evidence>
struct Feature {
    bool (*is_lacking)(const Evidence&);
    Code code = Code::internal;
    std::string_view refusal{};  // the format string of the error message if the feature is missing
};

namespace feature {

/// Returns whether `error` says that the broker's release does not know the requested API action.
inline bool no_action(const Error& error) { return api::is(error, api::Row::unknown_action); }
/// Returns whether the cluster still has a node of a release that cannot carry out the request.
inline bool no_format(const Error& error) { return api::is(error, broker::Reason::format_too_old); }
inline bool no_action_or_format(const Error& error) { return no_action(error) || no_format(error); }
inline bool is_invalid(const Error& error) { return error.code == Code::invalid; }
inline bool is_not_found(const Error& error) { return error.code == Code::not_found; }
inline bool no_drops(const QueueDetails& queue) { return !queue.drops; }
inline bool no_retry_count(const QueueDetails& queue) { return !queue.retrying; }
/// Detects a missing feature from a flag that the caller computed: `is_shown` false means missing.
inline bool is_absent(const bool& is_shown) { return !is_shown; }
template <broker::FormatVersion since>
bool is_before(const std::uint64_t& format) {
    return format < since.value;
}

// If the broker lacks one of the following features, callers fall back or write their own error.
inline constexpr Feature<Error> consuming_deletes{no_action_or_format};
inline constexpr Feature<Error> declared_queues{no_format};
inline constexpr Feature<Error> diagnoses{is_invalid};
inline constexpr Feature<Error> failure_reasons{no_format};
inline constexpr Feature<Error> flow_counts{no_action_or_format};
inline constexpr Feature<Error> key_history{is_not_found};
inline constexpr Feature<Error> loss_forecasts{no_action_or_format};
inline constexpr Feature<Error> namespace_views{no_action};
inline constexpr Feature<Error> open_output{no_format};
inline constexpr Feature<Error> quota_defaults{is_not_found};
inline constexpr Feature<Error> result_pages{no_action_or_format};
inline constexpr Feature<Error> selection{no_action};
inline constexpr Feature<Error> sqs_sizes{no_format};
inline constexpr Feature<Error> tenants{no_action_or_format};
inline constexpr Feature<Error> watches{no_action_or_format};

// The following features have no fallback: `require` reports the given error if one is missing.
inline constexpr Feature<Error> consumers{no_action, Code::invalid,
                                          "this broker is too old to list consumers; upgrade it"};
inline constexpr Feature<Error> edits{no_action, Code::invalid,
                                      "edits need a broker of release 0.4.0 or later"};
inline constexpr Feature<Error> subscription_counts{
    is_invalid, Code::unavailable,
    "the broker is older than this command, and does not count what goes through its "
    "subscriptions"};
inline constexpr Feature<Error> tickets{no_action, Code::invalid,
                                        "{} need a broker of release 0.4.0 or later"};

inline constexpr Feature<QueueDetails> old_secrets{
    no_drops, Code::exists,
    "--keep-old-secret needs a newer broker; upgrade all its nodes. This one runs {release}"};
inline constexpr Feature<QueueDetails> pauses{
    no_drops, Code::exists,
    "pauses need a newer broker; upgrade all its nodes. This one runs {release}"};
inline constexpr Feature<QueueDetails> retry_counts{
    no_retry_count, Code::exists, "{} needs a newer broker; upgrade all its nodes"};

inline constexpr Feature<std::uint64_t> following{
    is_before<broker::shard_format>, Code::exists,
    "--follow needs a newer broker; upgrade all nodes first"};
inline constexpr Feature<std::uint64_t> namespace_files{
    is_before<broker::ledger_format>, Code::exists,
    "a file with namespaces needs format 16; upgrade all nodes first"};
inline constexpr Feature<std::uint64_t> sealed_secrets{
    is_before<broker::tenant_format>, Code::exists,
    "--without-secrets needs a broker that encrypts its secrets; finish the upgrade of all nodes "
    "first"};
inline constexpr Feature<std::uint64_t> shard_removal{
    is_before<broker::ledger_format>, Code::exists,
    "node {} runs an older release; upgrade it to remove {}"};

inline constexpr Feature<bool> clock_holds{is_absent, Code::invalid,
                                           "this broker is too old for --strict; upgrade it"};
inline constexpr Feature<bool> halts{is_absent, Code::invalid,
                                     "{} needs a broker of release 0.5.0 or later on all nodes"};
inline constexpr Feature<bool> key_names{is_absent, Code::invalid,
                                         "key names need a newer broker; this one runs {release}"};
inline constexpr Feature<bool> key_successors{
    is_absent, Code::exists, "rotating a key needs format 17; upgrade all nodes first"};
inline constexpr Feature<bool> queue_counts{
    is_absent, Code::unavailable,
    "the broker is older than this command, and does not count what goes through its queues"};
inline constexpr Feature<bool> scoped_quotas{
    is_absent, Code::exists,
    "the broker runs {release}, which cannot suspend a namespace, and has no --quota-scope, "
    "--max-subscriptions, --max-schedules or --max-delayed; upgrade it. All other changes were "
    "applied"};
inline constexpr Feature<bool> tagged_attributes{
    is_absent, Code::invalid,
    "the broker runs {release}, which ignored {} and did the rest; upgrade the broker"};

}  // namespace feature

/// Returns whether `evidence` shows that the broker lacks the feature.
template <class Evidence>
bool lacks(const Feature<Evidence>& wanted, const Evidence& evidence) {
    return wanted.is_lacking(evidence);
}
template <class T>
bool lacks(const Feature<Error>& wanted, const Result<T>& answer) {
    return !answer && wanted.is_lacking(answer.error());
}

/// Fails if `evidence` (a response, error or format version) shows that the broker lacks `wanted`;
/// other errors are ignored. In the error message, `words` replace each "{}", and "{release}"
/// becomes the broker's version, which is requested through `session` only on failure.
template <class Evidence>
Status require(const Feature<Evidence>& wanted, const auto& evidence,
               std::initializer_list<std::string_view> words = {}, Session* session = nullptr) {
    if (!lacks(wanted, evidence)) return {};
    constexpr std::string_view release = "{release}";
    std::string text(wanted.refusal);
    for (const auto word : words) text.replace(text.find("{}"), 2, word);
    if (session) text.replace(text.find(release), release.size(), session->older_release());
    return fail(wanted.code, std::move(text));
}

}  // namespace cmq::client
