#!/bin/sh
# jobs.sh [ROOT]: prints how many compilers may run at once: one for each core, as far as the memory holds them.
# The memory is what is available now, or the limit of a container if that is less. Tests give a ROOT with /proc and /sys.
set -eu
root=${1:-}
job_mib=1950  # the largest unit

# limits FILE GROUP: prints a limit in bytes for the control group and for each one above it.
limits() {
    group=${2%/}
    while :; do
        cat "$root/sys/fs/cgroup$group/$1" 2>/dev/null || true
        [ -n "$group" ] || break
        group=${group%/*}
    done
}
{
    awk '$1 == "MemAvailable:" { printf "%.0f\n", $2 * 1024 }' "$root/proc/meminfo"
    limits memory.max "$(sed -n 's/^0:://p' "$root/proc/self/cgroup")"
    limits memory.limit_in_bytes "/memory$(sed -n 's/^[0-9]*:memory://p' "$root/proc/self/cgroup")"
} | awk -v jobs="$(nproc)" -v job_mib=$job_mib '
    /^[0-9]+$/ { fit = int($1 / 1048576 / job_mib); if (fit < jobs) jobs = fit }
    END { print (jobs < 1 ? 1 : jobs) }'
