// log/orderings.h: a flag that enables assertions on the order of writes, fsyncs and replies.
#pragma once

namespace cmq::log {

/// Whether the log and the engine assert the order of their writes, syncs and answers. Only the
/// test program sets this, before it starts a thread.
inline bool checks_orderings = false;

}  // namespace cmq::log
