// cli/errors.h: what becomes of an error: an exit status, and a sentence that says what to do.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "base/result.h"
#include "client/client.h"
#include "client/retry.h"

namespace cmq::cmd {

// Exit statuses are stable, scripts rely on them; `cmq help exit-codes` prints the table.
namespace exit_code {
inline constexpr int done = 0;
inline constexpr int failed = 1;
inline constexpr int usage = 2;
inline constexpr int not_found = 3;
inline constexpr int empty = 4;
inline constexpr int timed_out = 5;
inline constexpr int refused = 6;
inline constexpr int exists = 7;
inline constexpr int throttled = 8;
inline constexpr int unreachable = 9;
inline constexpr int partial = 10;
inline constexpr int unmet = 11;
inline constexpr int unavailable = 12;
inline constexpr int interrupted = 130;
}  // namespace exit_code

struct ExitCode {
    int status;
    std::string_view meaning;
};
inline constexpr std::array exit_codes{
    ExitCode{exit_code::done, "done"},
    ExitCode{exit_code::failed, "general failure"},
    ExitCode{exit_code::usage, "usage or configuration error"},
    ExitCode{exit_code::not_found, "not found"},
    ExitCode{exit_code::empty, "no message arrived before --wait expired"},
    ExitCode{exit_code::timed_out, "--timeout expired"},
    ExitCode{exit_code::refused, "authentication failed or permission denied"},
    ExitCode{exit_code::exists, "already exists, or another conflict"},
    ExitCode{exit_code::throttled, "throttled, or a limit was exceeded"},
    ExitCode{exit_code::unreachable, "connection or TLS error; port or directory in use"},
    ExitCode{exit_code::partial, "part of a batch failed"},
    ExitCode{exit_code::unmet, "expectation not met"},
    ExitCode{exit_code::unavailable, "no leader, not durable, or outcome unknown"},
    ExitCode{exit_code::interrupted, "interrupted"},
};

constexpr int exit_status(Code code) {
    switch (code) {
        case Code::invalid:
            return exit_code::usage;
        case Code::not_found:
            return exit_code::not_found;
        case Code::exists:
            return exit_code::exists;
        case Code::empty:
            return exit_code::empty;
        case Code::timed_out:
            return exit_code::timed_out;
        case Code::unauthenticated:
        case Code::forbidden:
            return exit_code::refused;
        case Code::throttled:
        case Code::disk_full:
            return exit_code::throttled;
        case Code::unreachable:
        case Code::busy:
            return exit_code::unreachable;
        case Code::partial:
            return exit_code::partial;
        case Code::unavailable:
        case Code::unknown_outcome:
            return exit_code::unavailable;
        case Code::corrupt:
        case Code::io:
        case Code::internal:
            return exit_code::failed;
    }
    return exit_code::failed;
}

/// What to suggest for a missing queue when none has a similar name: creating it does not help a
/// command that deletes or shows one.
enum class Advice { list, create };

/// `could not send to "orders": queue does not exist (10100). Create it: cmq queue create orders`.
/// Names a queue with a similar name instead, if there is one.
tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& queue, Error error,
                                Advice advice = Advice::list);

/// If the error is that there is no leader, adds what the broker knows about the reason.
Error with_reason(client::Client& client, Error error);

using client::may_pass;

/// Whether a command that polls the broker must stop: --timeout is over, or the error is permanent.
inline bool ends_watching(const Error& error) {
    return error.code == Code::timed_out || !may_pass(error);
}

/// Waits before another attempt that only --retry-for allows, such as at a full queue. Returns
/// false if there is to be none. `since` is the time of the first attempt.
bool await_retry(const client::Options& broker, const Error& error,
                 std::chrono::steady_clock::time_point since);

/// Whether the broker did not answer, so that the next request may wait in vain, too.
bool is_silence(Code code);

bool is_queue_missing(const Error& error);

/// The value, or the explained error.
template <class T>
Result<T> explain(client::Client& client, std::string_view attempt, const std::string& queue,
                  Result<T> result, Advice advice = Advice::list) {
    if (result) return result;
    return explained(client, attempt, queue, std::move(result).error(), advice);
}

/// Fails with `partial` if a move or a copy of `queue` has skipped any uncommitted transaction.
Status check_none_skipped(std::uint64_t transactions, const std::string& queue);

}  // namespace cmq::cmd
