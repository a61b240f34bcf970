#include "cmd/server/service_log.h"

#include <system_error>

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kept_lines_max = 30, kept_line_bytes_max = 1'000;
constexpr std::size_t log_bytes_max = 1'048'576;

fs::path service_log_path(const fs::path& directory, std::size_t number) {
    return directory / ("service-" + std::to_string(number) + ".log");
}

void keep_line(std::deque<std::string>& lines, const std::string& line) {
    lines.push_back(line.substr(0, kept_line_bytes_max));
    if (lines.size() > kept_lines_max) lines.pop_front();
}

}  // namespace

ServiceLog::ServiceLog(const fs::path& directory, std::size_t number)
    : path_(service_log_path(directory, number)), file_(path_) {}

/// Errors are ignored, because `cmq with` prints the same lines, and a test must not fail for a
/// missing copy. A full file is replaced by renaming, so that a reader never finds it empty.
void ServiceLog::add(const std::string& line) {
    keep_line(last_lines_, line);
    file_ << last_lines_.back() << '\n' << std::flush;
    file_bytes_ += last_lines_.back().size() + 1;
    if (file_bytes_ < log_bytes_max) return;
    const fs::path next = path_.string() + ".new";
    file_ = std::ofstream(next);
    for (const auto& one : last_lines_) file_ << one << '\n';
    file_.flush();
    file_bytes_ = 0;
    std::error_code ignored;
    fs::rename(next, path_, ignored);
}

std::string read_service_logs(const fs::path& directory) {
    std::string all;
    for (std::size_t number = 1;; ++number) {
        std::ifstream file(service_log_path(directory, number));
        if (!file) return all;
        std::deque<std::string> lines;
        for (std::string line; std::getline(file, line);) keep_line(lines, line);
        for (const auto& line : lines) all += line + '\n';
    }
}

}  // namespace cmq::cmd
