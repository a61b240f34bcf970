// wire/error_codes.h: the errors of the CMQ wire contract, section 18.
//
// Over HTTP a client sees `code` and "(module)text", over TCP `module` and the same text.
// Applications compare the texts: they are part of the contract, misspellings included.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>
#include "api/refusal.h"
#include "wire/signature.h"

namespace cmq::protocol {

struct WireError {
    int code = 0;
    int module = 0;
    std::string text;
    std::string_view name{};  // in API 3.0; empty: it follows from `module`

    std::string message() const { return '(' + std::to_string(module) + ')' + text; }
};

/// Errors of the APIs themselves. All others come from an auth::Denial or a broker::Refusal.
enum class Row {
    parameter_format,  // 10310
    not_repeatable,    // 10330
    out_of_range,      // 10350
    wrong_type,        // 10360
    batch_size,        // 10370
    not_consequent,    // 10380
    missing,           // 10390
    method,            // 10410
    cannot_parse,      // 10420
    unknown_action,    // 10430
    empty_action,      // 10280
    no_tcp,            // 10050
    endpoint_format,   // 10500
    unknown_protocol,  // 10510
    unknown_retry,     // 10520
    unknown_content,   // 10530
    endpoint_blanks,   // 10570
    illegal_endpoint,  // 10630
    development,       // 11090, ours
};
/// `parameter` as an error text quotes it: cut after 256 bytes, so that error answers stay small.
std::string echo(std::string_view parameter);
WireError wire_error(Row row, std::string_view parameter = {});
WireError wire_error(auth::Denial denial);
WireError wire_error(const broker::Refusal& refusal);
/// Returns the first error whose code or module is `number`, or nothing.
std::optional<WireError> known_error(std::int64_t number);

tl::unexpected<WireError> refuse(Row row, std::string_view parameter);
tl::unexpected<WireError> refuse(broker::Reason reason, std::string_view parameter);

}  // namespace cmq::protocol
