// amazon/failure.h: the errors of SQS and SNS.
//
// Clients also match on messages, so these begin with Amazon's words, even where those are
// ungrammatical. Our advice follows.
#pragma once

#include <string>
#include <string_view>
#include <tl/expected.hpp>

#include "broker/reply.h"

namespace cmq::amazon {

/// One error, by its names on the wire. SDKs choose their exception, and whether to try again, by
/// these.
struct Kind {
    std::string_view name;       // in SQS's JSON protocol
    int status = 400;            // of HTTP
    std::string_view query{};    // in SQS's Query protocol; empty: as `name`
    std::string_view for_sns{};  // empty: as `name`

    bool is_senders_fault() const { return status < 500; }
};

namespace errors {
inline constexpr Kind no_signature{"MissingAuthenticationToken", 403},
    incomplete_signature{"IncompleteSignature"}, unknown_key{"InvalidClientTokenId", 403},
    wrong_signature{"SignatureDoesNotMatch", 403}, expired{"RequestExpired"},
    address{"InvalidAddress", 404}, malformed{"MalformedInput"}, unknown_action{"InvalidAction"},
    missing{"MissingRequiredParameterException", 400, "MissingParameter", "InvalidParameter"},
    invalid{"InvalidParameterValueException", 400, "InvalidParameterValue", "InvalidParameter"},
    invalid_attribute{invalid.name, 400, invalid.query, "ParameterValueInvalid"},
    attribute_name{"InvalidAttributeName", 400, {}, "InvalidParameter"},
    attribute_value{"InvalidAttributeValue", 400, {}, "InvalidParameter"},
    contents{"InvalidMessageContents", 400, {}, "InvalidParameter"},
    no_queue{"QueueDoesNotExist", 400, "AWS.SimpleQueueService.NonExistentQueue",
             "InvalidParameter"},
    name_taken{"QueueNameExists", 400, "QueueAlreadyExists", "InvalidParameter"},
    purged_recently{"PurgeQueueInProgress", 403, "AWS.SimpleQueueService.PurgeQueueInProgress"},
    deleted_recently{"QueueDeletedRecently", 400, "AWS.SimpleQueueService.QueueDeletedRecently"},
    no_resource{"ResourceNotFoundException", 404, {}, "ResourceNotFound"},
    no_topic{"NotFound", 404}, handle{"ReceiptHandleIsInvalid", 404},
    empty_batch{"EmptyBatchRequest", 400, "AWS.SimpleQueueService.EmptyBatchRequest"},
    large_batch{"TooManyEntriesInBatchRequest", 400,
                "AWS.SimpleQueueService.TooManyEntriesInBatchRequest"},
    long_batch{"BatchRequestTooLong", 400, "AWS.SimpleQueueService.BatchRequestTooLong"},
    entry_id{"InvalidBatchEntryId", 400, "AWS.SimpleQueueService.InvalidBatchEntryId"},
    same_ids{"BatchEntryIdsNotDistinct", 400, "AWS.SimpleQueueService.BatchEntryIdsNotDistinct"},
    forbidden{"AccessDeniedException", 403, "AccessDenied", "AuthorizationError"},
    not_authorized{"AuthorizationError", 403}, over_limit{"OverLimit", 403},
    throttled{"RequestThrottled", 403, {}, "Throttling"},
    unknown_outcome{"InternalFailure", 500, {}, "InternalError"},
    unavailable{"ServiceUnavailable", 503};

/// The same on the wire as `missing` and `invalid`, but in one entry they fail a whole batch.
inline constexpr Kind no_group = missing, no_dedup_id = invalid;
}  // namespace errors

struct Failure {
    const Kind* kind = nullptr;
    std::string message;

    bool is(const Kind& other) const { return kind == &other; }
    /// Whether the same request may succeed later.
    bool may_pass() const { return !kind->is_senders_fault() || is(errors::throttled); }
};

template <class T>
using Checked = tl::expected<T, Failure>;

inline tl::unexpected<Failure> refuse(const Kind& kind, std::string message) {
    return tl::unexpected(Failure{&kind, std::move(message)});
}
tl::unexpected<Failure> refuse(const broker::Refusal& refusal);

/// Returns `invalid`, in the words of SQS.
tl::unexpected<Failure> refuse_parameter(std::string_view name, std::string_view value,
                                         std::string_view reason);

/// For a message without a deduplication id. `noun` is "queue" or "topic".
tl::unexpected<Failure> refuse_without_dedup_id(std::string_view noun);

}  // namespace cmq::amazon
