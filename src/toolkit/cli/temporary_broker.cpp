#include "cli/temporary_broker.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <system_error>

#include "cli/cli.h"
#include "client/endpoint.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

constexpr auto broker_mark_name = "endpoints";

struct BrokerMark {
    Descriptor file{};
    std::string endpoints{};
};

BrokerMark open_broker_mark() {
    const char* directory = std::getenv("CMQ_WITH");
    if (directory == nullptr) return {};
    const auto path = std::filesystem::path(directory) / broker_mark_name;
    return {Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC)),
            config::read_text(path).value_or("")};
}

}  // namespace

Result<Descriptor> mark_temporary_broker(const std::filesystem::path& directory,
                                         const std::string& endpoints) {
    const auto path = directory / broker_mark_name;
    if (std::ofstream(path) << endpoints << ',' << std::flush) {
        Descriptor file(::open(path.c_str(), O_RDWR | O_CLOEXEC));
        if (file.is_open() && ::flock(file.get(), LOCK_EX) == 0) return file;
    }
    return fail(Code::io, path.string() + ": " + std::generic_category().message(errno));
}

std::function<Status()> temporary_broker_check(const std::string& endpoints) {
    static const auto mark = open_broker_mark();  // The file may be gone for a later client.
    if (mark.endpoints.empty()) return {};
    const auto first = endpoints.substr(0, endpoints.find(','));
    if (!is_on_this_machine(first)) return {};
    const auto port = ':' + std::to_string(client::parse_endpoint(first)->port) + ',';
    if (mark.endpoints.find(port) == std::string::npos) return {};
    return []() -> Status {
        if (::flock(mark.file.get(), LOCK_SH | LOCK_NB) != 0) return {};
        return fail(Code::io, "`cmq with` has ended, and its broker is gone");
    };
}

}  // namespace cmq::cmd
