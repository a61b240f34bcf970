// cmd/server/service_log.h: keeps the latest output of each service of `cmq with` in a file.
//
// The files are in the directory that CMQ_WITH names, so `cmq expect` finds them for its JUnit
// report, also if a script runs it.
#pragma once

#include <cstddef>
#include <deque>
#include <filesystem>
#include <fstream>
#include <string>

namespace cmq::cmd {

/// The file of one service, which stays below about 1 MiB. Used by one thread at a time.
class ServiceLog {
public:
    /// Services are numbered from 1, without gaps.
    ServiceLog(const std::filesystem::path& directory, std::size_t number);

    void add(const std::string& line);  // `line` has no newline

private:
    std::filesystem::path path_;
    std::ofstream file_;
    std::size_t file_bytes_ = 0;
    std::deque<std::string> last_lines_;
};

/// Returns the last 30 lines of each service, or an empty string if none has printed anything.
std::string read_service_logs(const std::filesystem::path& directory);

}  // namespace cmq::cmd
