#include "base/result.h"

#include <cstdlib>

#include "base/log_output.h"

namespace cmq {

Error::Error() = default;
Error::Error(Code kind, std::string text, Cause why)
    : code(kind), cause(why), message(std::move(text)) {}
Error::Error(const Error& other) = default;
Error::Error(Error&& other) noexcept = default;
Error& Error::operator=(const Error& other) = default;
Error& Error::operator=(Error&& other) noexcept = default;
Error::~Error() = default;

tl::unexpected<Error> fail(Code code, std::string message) {
    return tl::unexpected<Error>(Error{code, std::move(message)});
}

tl::unexpected<Error> fail_in(const std::string& context, Error error) {
    error.message.insert(0, context + ": ");
    return tl::unexpected<Error>(std::move(error));
}

std::string_view name_of(Code code) {
    switch (code) {
        case Code::invalid:
            return "invalid";
        case Code::not_found:
            return "not_found";
        case Code::exists:
            return "exists";
        case Code::empty:
            return "empty";
        case Code::timed_out:
            return "timed_out";
        case Code::unauthenticated:
            return "unauthenticated";
        case Code::forbidden:
            return "forbidden";
        case Code::throttled:
            return "throttled";
        case Code::unreachable:
            return "unreachable";
        case Code::partial:
            return "partial";
        case Code::unavailable:
            return "unavailable";
        case Code::unknown_outcome:
            return "unknown_outcome";
        case Code::corrupt:
            return "corrupt";
        case Code::io:
            return "io";
        case Code::disk_full:
            return "disk_full";
        case Code::busy:
            return "busy";
        case Code::internal:
            return "internal";
    }
    return "internal";
}

void check_failed(const char* condition, const char* file, int line) {
    log::write_output(std::string("cmq: invariant broken: ") + condition + " (" + file + ':' +
                          std::to_string(line) + ")\n",
                      log::Urgency::essential);
    log::finish_output();
    std::abort();
}

}  // namespace cmq
