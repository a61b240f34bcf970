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
#include "api/errors.h"
#include "wire/signature.h"

namespace cmq::protocol {

struct WireError {
    int code = 0;
    int module = 0;
    std::string text;
    std::string_view name{};  // in API 3.0; empty: it follows from `module`

    std::string message() const { return '(' + std::to_string(module) + ')' + text; }
};

using api::namespace_guard;
using api::Row;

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
