// config/values.h: durations, sizes and numbers as people write them, the same on the command line
// and in files.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cmq::config {

/// `500ms`, `5s`, `2m`, `1h30m`, `4d`, `1w`; 0 needs no unit. At most 10 years.
/// errors  invalid: anything else; for a number without a unit the message says so.
Result<std::chrono::milliseconds> parse_duration(std::string_view text);
/// The same in whole seconds. errors  invalid: a part of a second.
Result<std::chrono::seconds> parse_seconds(std::string_view text);
/// Bytes: `512B`, `64KiB`, `1.5GiB`, `2Gi`, `10GB` (decimal), or a number of them.
Result<std::uint64_t> parse_size(std::string_view text);
/// `20/s`, `30/min`, `5/10s`, `48 per day`, or a number for each second. Returns how many that is
/// in an hour. errors  invalid: also if that is not a whole number.
Result<std::int64_t> parse_rate(std::string_view text);
/// Decimal digits. errors  invalid: a leading zero too, since some would read it as octal.
Result<std::uint64_t> parse_whole(std::string_view text);
/// `true` or `false`.
Result<bool> parse_truth(std::string_view text);
/// The 12 digits of an AWS account.
Result<std::string> parse_account_id(std::string_view text);

std::string format_duration(std::chrono::milliseconds duration);  // 1h30m, 500ms, 0s
std::string format_size(std::uint64_t bytes);                     // 64KiB, 1000B
std::string format_rate(std::int64_t per_hour);                   // 20/s, 90/m

/// Describes a key of a broker's configuration (node/config/server.h).
struct ServerKey {
    std::string_view name;     // with its section: "tls.certificate"
    std::string_view value;    // what is expected: "size", "duration", "path", ...
    std::string_view initial;  // the default
    std::string_view help;
};

}  // namespace cmq::config
