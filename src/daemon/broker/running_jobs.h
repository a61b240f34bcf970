// broker/running_jobs.h: how ReadTicket asks for the jobs of a ticket that are in flight.
#pragma once

#include <cstdint>

namespace cmq::broker {

/// Stands for all running jobs, as the only number in ReadTicket::jobs. Jobs are numbered from 1.
inline constexpr std::uint64_t running_jobs = 0;

}  // namespace cmq::broker
