"""Runs one load for peers.sh, and records its result and what it cost."""

import argparse
import json
import os
import random
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import peers_results
from peers_results import Run

TICK_US = 1_000_000 // os.sysconf("SC_CLK_TCK")
IDLE_INTERVAL = 0.2  # s
IDLE_TIMEOUT = 20  # s
RUN_TIMEOUT = 120  # s, beyond the length of the run
PERF = ["perf", "stat", "-x", " ", "-e", "syscalls:sys_enter_fsync,syscalls:sys_enter_fdatasync"]


def free_ports(count: int) -> list[int]:
    """Returns ports below those that the system gives to clients, the nodes' own connections included."""
    def is_free(port: int) -> bool:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
            return True

    first = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    return [port for port in random.sample(range(first // 2, first), 100) if is_free(port)][:count]


def counters(nodes: list[str]) -> dict[str, float]:
    """Returns the CPU time of the machine and of the nodes, and the bytes that the nodes wrote, so far."""
    user, nice, system, _, _, irq, softirq = map(int, Path("/proc/stat").read_text().split()[1:8])
    ticks = written = 0
    for node in nodes:
        ticks += sum(map(int, Path(f"/proc/{node}/stat").read_text().rsplit(")", 1)[1].split()[11:13]))
        written += int(Path(f"/proc/{node}/io").read_text().split("\nwrite_bytes:")[1].split()[0])
    return {"machine_us": (user + nice + system + irq + softirq) * TICK_US, "nodes_us": ticks * TICK_US,
            "bytes_written": written}


def since(before: dict[str, float], nodes: list[str]) -> dict[str, float]:
    return {name: value - before[name] for name, value in counters(nodes).items()}


def await_idle(nodes: list[str]) -> bool:
    """Waits until the nodes have cleaned up after the last run. Returns False if they stay busy."""
    deadline = time.monotonic() + IDLE_TIMEOUT
    while time.monotonic() < deadline:
        before = counters(nodes)
        time.sleep(IDLE_INTERVAL)
        spent = since(before, nodes)
        if spent["nodes_us"] <= 0.1e6 * IDLE_INTERVAL and spent["bytes_written"] < 2**18:
            return True
    return False


def start_counting_fsyncs(nodes: list[str]) -> subprocess.Popen[str] | None:
    try:
        return subprocess.Popen([*PERF, "-p", ",".join(nodes)], stderr=subprocess.PIPE, text=True) if nodes else None
    except FileNotFoundError:
        return None


def stop_counting_fsyncs(perf: subprocess.Popen[str] | None) -> dict[str, float]:
    """Returns nothing if there is no perf, or it may not trace system calls."""
    if perf is None:
        return {}
    perf.send_signal(signal.SIGINT)
    counts = [line.split()[0] for line in perf.communicate()[1].splitlines() if " syscalls:sys_enter_f" in line]
    return {"fsyncs": sum(map(int, counts))} if counts and all(map(str.isdigit, counts)) else {}


def bytes_read(process: str) -> int:
    return int(Path(f"/proc/{process}/io").read_text().removeprefix("rchar:").split()[0])


def bypass_in(run: Run, size: int, relayed: list[int]) -> str:
    """Returns an error if a relay passed less than half of the bodies, or "". A slow follower may lag at the end."""
    sent = size * (run.figure("sent") or 0)
    return f"a relay passed only {min(relayed)} of {sent:.0f} bytes" if relayed and min(relayed) < sent / 2 else ""


def flaw_of(run: Run) -> str:
    """Returns what was wrong with a run that has a report, or ""."""
    errors = sum(run.figure(key) or 0 for key in ("refused", "unknown", "failed"))
    if errors:
        return f"{errors:.0f} sends, receives or deletes were refused or not answered"
    if not run.rate:
        return "no message got through"
    if run.target_rate and run.rate < 0.9 * run.target_rate:
        return f"{run.rate:.0f} of {run.target_rate} messages a second were reached"
    return ""


def measure(run: Run, nodes: list[str], relays: list[str], size: int, command: list[str]) -> None:
    perf = start_counting_fsyncs(nodes)
    try:
        was_idle = await_idle(nodes)
        before, relayed_before = counters(nodes), [bytes_read(relay) for relay in relays]
        done = subprocess.run(command, capture_output=True, text=True, timeout=run.seconds + RUN_TIMEOUT)
        if done.returncode != 0:
            run.error = done.stderr.strip() or f"the load generator ended with status {done.returncode}"
            return
        run.costs = since(before, nodes) if nodes else {}
        run.report = json.loads(done.stdout)
        relayed = [bytes_read(relay) - count for relay, count in zip(relays, relayed_before)]
        run.error = (flaw_of(run) or bypass_in(run, size, relayed)
                     or ("" if was_idle else "the nodes were still busy when the run began"))
    except subprocess.TimeoutExpired:
        run.error = "the load generator did not end"
    except (OSError, ValueError) as error:
        run.error = str(error)
    finally:
        run.costs |= stop_counting_fsyncs(perf)


def record(results: Path, run: Run) -> None:
    outcome = [f"{run.rate:.0f} messages/s"] if run.rate else []
    outcome += [f"ERROR: {run.error}"] if run.error else []
    print(f"{time.strftime('%T')} round {run.round}, {run.system}, {run.load}: {'; '.join(outcome)}", file=sys.stderr)
    peers_results.append(results, run)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("ports", help="print free ports").add_argument("count", type=int)
    begin = actions.add_parser("begin", help="start a results file")
    begin.add_argument("results", type=Path)
    begin.add_argument("conditions", nargs="+", metavar="NAME=VALUE")

    def about_a_run(name: str, summary: str) -> argparse.ArgumentParser:
        action = actions.add_parser(name, help=summary)
        action.add_argument("results", type=Path)
        action.add_argument("round", type=int)
        action.add_argument("system")
        action.add_argument("load")
        return action

    about_a_run("rate", "print the rate of an earlier run; fail if it has none")
    about_a_run("failure", "record a run that could not begin").add_argument("error")
    run = about_a_run("run", "run a load generator, and record the result")
    run.add_argument("--seconds", type=int, required=True)
    run.add_argument("--rate", type=int)
    run.add_argument("--nodes", type=str.split, required=True, help="process ids, separated by spaces")
    run.add_argument("--relays", type=str.split, default=[], help="process ids of relays that every body must pass")
    run.add_argument("--size", type=int, default=0, help="of a body, in bytes")
    run.add_argument("command", nargs="+")
    return parser.parse_args()


def main() -> int:
    given = parse_arguments()
    if given.action == "ports":
        print(*free_ports(given.count))
    elif given.action == "begin":
        peers_results.begin(given.results, dict(condition.split("=", 1) for condition in given.conditions))
    elif given.action == "rate":
        rates = [run.rate for run in peers_results.read(given.results)[1]
                 if (run.round, run.system, run.load) == (given.round, given.system, given.load) and run.rate]
        if not rates:
            return 1
        print(round(rates[0]))
    elif given.action == "failure":
        record(given.results, Run(given.round, given.system, given.load, error=given.error))
    else:
        run = Run(given.round, given.system, given.load, given.seconds, given.rate)
        measure(run, given.nodes, given.relays, given.size, given.command)
        record(given.results, run)
    return 0


if __name__ == "__main__":
    sys.exit(main())
