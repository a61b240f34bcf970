#include "base/temporary_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string>
#include <system_error>

namespace cmq {

Status append_to_temporary(Descriptor& file, std::string_view bytes) {
    const char* chosen = std::getenv("TMPDIR");
    const std::string directory = chosen != nullptr && *chosen != '\0' ? chosen : "/tmp";
    const auto failure = [&directory] {
        const auto code = errno == ENOSPC || errno == EDQUOT ? Code::disk_full : Code::io;
        return fail(code, "a temporary file in " + directory + ": " +
                              std::generic_category().message(errno));
    };
    if (!file.is_open()) {
        auto name = directory + "/cmq-XXXXXX";
        file = Descriptor(::mkostemp(name.data(), O_CLOEXEC));
        if (!file.is_open()) return failure();
        ::unlink(name.c_str());
    }
    while (!bytes.empty()) {
        const auto count = ::write(file.get(), bytes.data(), bytes.size());
        if (count < 0) return failure();
        bytes.remove_prefix(static_cast<std::size_t>(count));
    }
    return {};
}

}  // namespace cmq
