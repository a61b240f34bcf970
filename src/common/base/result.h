// base/result.h: errors as values, and invariants.
//
// What can go wrong in a healthy program is returned as a Result. What cannot go wrong is checked
// with CMQ_CHECK, in release builds too: a broken invariant stops the process before it reaches
// the disk.
#pragma once

#include <cstdint>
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

/// Programs decide by the values, never by the message (api/errors.h).
struct Error {
    enum class Subject : std::uint8_t { none, queue, topic };
    /// The limit that was met, or what else distinguishes errors of one code and number.
    enum class Cause : std::uint8_t {
        none,
        message_size,
        delay,
        rate_quota,
        delayed_quota,
        other_quota,
        suspended,  // the namespace
        missing,    // the subject, which the user probably has to create
        no_routing_key,
        no_time_zone,
        shard_down,
        spares_pending,
        unknown_option,
        no_listener,  // The last three say why no connection was made.
        handshake,
        certificate,
    };

    // These and `fail` are not inline, as every CMQ_TRY would then take longer to compile.
    Error();
    Error(Code kind, std::string text, Cause why = Cause::none);
    Error(const Error& other);
    Error(Error&& other) noexcept;
    Error& operator=(const Error& other);
    Error& operator=(Error&& other) noexcept;
    ~Error();

    Code code = Code::internal;
    std::uint16_t number = 0;  // in the CMQ API, if a broker refused
    Subject subject = Subject::none;
    Cause cause = Cause::none;
    std::string message;  // for people: what, where, and what to do
};
static_assert(sizeof(Error) == 8 + sizeof(std::string), "every Result has room for an Error");

template <class T>
class [[nodiscard]] Result : public tl::expected<T, Error> {
public:
    using tl::expected<T, Error>::expected;
};
using Status = Result<void>;

tl::unexpected<Error> fail(Code code, std::string message);
/// Returns `error` with `context` before its message, and with the same values.
tl::unexpected<Error> fail_in(const std::string& context, Error error);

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
