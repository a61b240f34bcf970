// base/log_output.h: writes log lines to standard error, through a buffer if needed.
//
// A broker must not wait for whoever reads its log. So after `buffer_output`, lines for a pipe, a
// socket or a terminal go through a bounded buffer, which a thread empties. Lines that do not fit
// are dropped, and a notice in the log gives their number. Audit lines have more room, so they are
// dropped last. A regular file has no reader to wait for, so it is written without the buffer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "base/log.h"

namespace cmq::log {

inline constexpr std::size_t buffer_bytes_max = 1U << 20;
inline constexpr std::size_t audit_buffer_bytes_max = 4 * buffer_bytes_max;

/// Turns on log buffering for this process; a child forked later writes unbuffered. Output to
/// std::cerr shares the buffer, in order, and is never dropped. The buffer is flushed at exit.
void buffer_output();

/// Decides which log lines are dropped when the buffer is full. Essential text is never dropped.
enum class Urgency : std::uint8_t { ordinary, audit, essential };
void write_output(std::string text, Urgency urgency);

/// Waits until the log buffer is written, for two seconds at most.
void flush_output();
/// Flushes the log at process exit. If text marked Urgency::essential is still buffered after that,
/// drops all other lines and waits up to five more seconds for stderr to accept the text.
void finish_output();

std::uint64_t dropped_lines();

/// Logs the error that ends the process, bypassing the log's rate limit, and flushes the log.
void fatal(std::string_view event, std::initializer_list<Field> fields);

}  // namespace cmq::log
