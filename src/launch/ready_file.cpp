#include "launch/ready_file.h"
#include "node/identity/setup.h"

#include <fcntl.h>
#include <unistd.h>
#include <cerrno>

namespace cmq::cmd {

Status write_for_waiting(store::Files& files, const std::filesystem::path& file,
                         const std::string& text, const GoesOn& goes_on) {
    std::error_code none;
    const bool is_special =
        std::filesystem::exists(file, none) && !std::filesystem::is_regular_file(file, none);
    if (!is_special) return node::write_whole(files, file, text);
    int pipe = -1;  // opens without waiting only once it has a reader
    while ((pipe = ::open(file.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC)) < 0 && errno == ENXIO)
        if (!goes_on()) return {};
    const bool is_written =
        pipe >= 0 && ::write(pipe, text.data(), text.size()) == std::ssize(text);
    if (pipe >= 0) ::close(pipe);
    if (!is_written) return fail(Code::io, file.string() + ": cannot be written");
    return {};
}

}  // namespace cmq::cmd
