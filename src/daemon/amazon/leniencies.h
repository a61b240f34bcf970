// amazon/leniencies.h: where the broker is more lenient than Amazon, and what --strict-aws does
// about it. cmq-sqs(7) has the same table, and a test compares them.
//
// With --strict-aws, a request is refused only if Amazon would refuse it in any account. If a test
// may merely have skipped a set-up step, such as a queue policy, the broker only warns.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace cmq::amazon {

struct Leniency {
    enum class Handling : std::uint8_t { refused, warned, exempt };

    std::string_view name;
    Handling handling = Handling::exempt;
    /// By `handling`: the error text (refused), the occasion (warned), or the reason (exempt).
    std::string_view detail;
};

inline constexpr auto leniencies = [] {
    using enum Leniency::Handling;
    return std::to_array<Leniency>({
        {"early_create", refused, "QueueDeletedRecently"},
        {"early_purge", refused, "PurgeQueueInProgress"},
        {"late_fifo_handle", refused, "The receipt handle has expired"},
        {"long_visibility", refused, "beyond the limit"},
        {"delivery_ranges", refused, "InvalidParameter"},
        {"phone_number", refused, "InvalidParameter"},
        {"queue_policy", warned, "at a publish to the topic"},
        {"other_policies", exempt, "the broker does not know your IAM users and roles"},
        {"any_signature", exempt, "tests use made-up keys"},
        {"foreign_arn", exempt, "the broker does not know your accounts and regions"},
        {"kms_key", exempt, "the broker does not know your KMS keys"},
        {"email_confirmation", exempt, "a test has no mailbox"},
        {"exact_results", exempt, "Amazon may give the same results"},
        {"old_handle", exempt, "Amazon also reports success"},
        {"filter_precision", exempt, "it changes which messages match, not which requests succeed"},
        {"wider_settings", exempt, "the option affects only the SQS and SNS APIs"},
        {"archived_topic", exempt, "the option does not check this rule"},
        {"large_topic", exempt, "the option does not check this rule"},
        {"group_throughput", exempt, "the option does not check this rule"},
    });
}();

/// Looks up an entry of `leniencies` by name. An unknown name does not compile.
consteval Leniency leniency(std::string_view name) {
    return *std::ranges::find(leniencies, name, &Leniency::name);
}

}  // namespace cmq::amazon
