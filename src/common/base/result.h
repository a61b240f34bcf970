// base/result.h: errors as values, and invariants.
//
// What can go wrong in a healthy program is returned as a Result. What cannot go wrong is checked
// with CMQ_CHECK, in release builds too: a broken invariant stops the process before it reaches
// the disk.
#pragma once

#include <string>
#include <string_view>
#include <tl/expected.hpp>
#include <utility>

namespace cmq {

/// What kind of failure, for programs. Small and shared; front ends translate it once.
enum class Code {
    invalid,          // an argument is wrong; nothing was changed
    not_found,        // it does not exist
    exists,           // it exists already, or conflicts with what does
    empty,            // nothing arrived before the wait ended
    timed_out,        // the caller's own time limit passed
    unauthenticated,  // the caller did not prove its identity
    forbidden,        // the caller is known, and not allowed to do this
    throttled,        // over a limit; try again later
    unreachable,      // no connection, or TLS refused it
    partial,          // some of a batch was done
    unavailable,      // no leader, or not durable now; try again
    unknown_outcome,  // it may have been done
    corrupt,          // stored bytes are not what was written
    io,               // the operating system reported an error
    disk_full,        // no space left on the disk
    busy,             // another process holds it
    internal,         // everything else
};

struct Error {
    Code code = Code::internal;
    std::string message;  // for people: what, where, and what to do
};

template <class T>
class [[nodiscard]] Result : public tl::expected<T, Error> {
public:
    using tl::expected<T, Error>::expected;
};
using Status = Result<void>;

inline tl::unexpected<Error> fail(Code code, std::string message) {
    return tl::unexpected<Error>(Error{code, std::move(message)});
}

std::string_view name_of(Code code);

/// For CMQ_TRY: the value of a successful result.
template <class T, class E>
T value_of(tl::expected<T, E>&& good) {
    return std::move(*good);
}
template <class E>
void value_of(tl::expected<void, E>&&) {}

/// For CMQ_CHECK: writes the condition and its place to stderr, and aborts.
[[noreturn]] void check_failed(const char* condition, const char* file, int line);

}  // namespace cmq

/// Evaluates to the value of a Result, or returns its error from the calling function. Use one per
/// expression, never nested, and first in a braced list: returning out of {a, CMQ_TRY(b)} leaks
/// what `a` holds.
#define CMQ_TRY(expression)                                                    \
    __extension__({                                                            \
        auto cmq_result = (expression);                                        \
        if (!cmq_result) return tl::unexpected(std::move(cmq_result).error()); \
        ::cmq::value_of(std::move(cmq_result));                                \
    })

#define CMQ_CHECK(condition) \
    (static_cast<bool>(condition) ? void() : ::cmq::check_failed(#condition, __FILE__, __LINE__))
