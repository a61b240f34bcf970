// launch/running.h: how other cmq processes find a development broker that is already running.
//
// While it is ready, the broker keeps the file running.json in its data directory. The file counts
// only as long as the process that it names holds the directory's lock.
#pragma once

#include <filesystem>
#include <optional>

#include "launch/announcing.h"

namespace cmq::cmd {

/// Writes running.json, by which other commands find this broker; clear_running removes it. Both
/// ignore errors, because a broker must also start and stop on a full disk.
void record_running(const Served& served);
void clear_running(const std::filesystem::path& data);

/// Finds the broker that runs in directory `data`, if any, without contacting it. May fail on I/O.
Result<std::optional<Served>> running_now(store::Files& files, const std::filesystem::path& data);

/// Returns the broker that runs in the directory `data` once it answers, or nothing if no local
/// broker has locked that directory. Waits for a broker that is starting or stopping.
/// errors  busy: the broker has neither answered nor ended within a minute; io.
Result<std::optional<Served>> find_running(store::Files& files, const std::filesystem::path& data);

}  // namespace cmq::cmd
