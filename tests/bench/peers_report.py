"""Makes the tables and the chart of `make bench-peers` from its raw results.

    peers_report.py RESULTS.jsonl

Prints the tables, and writes tables.md and throughput.svg beside the results. Exits with 1 if a run had errors.
"""

import statistics
import sys
import textwrap
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import peers_chart
import peers_results
from peers_results import Run

SEND_BATCHES = "publish, 8 x 256"
MAJORITY = SEND_BATCHES + ", majority"
SEND_SMALL = SEND_BATCHES + ", 128 bytes"
SEND_SINGLES = "publish, 8 x 256, single"
BATCHES = "publish+consume, 8+8 x 256"
NO_REWIND = BATCHES + ", rewind off"
LONG = BATCHES + ", long"
SINGLES = "publish+consume, 8+8 x 16"
PACED = SINGLES + ", quarter rate"
# Round trips of single messages, with and without TLS. They have a table of their own.
SHAPES = {
    "publish+consume, shape 1+1 x 1": "round trips, 1 × 1",
    "publish+consume, shape 8+8 x 1": "round trips, 8 × 1",
    "publish+consume, shape 256+256 x 1": "round trips, 256 × 1",
    "publish+consume, shape 8+8 x 4, 16384 bytes": "round trips, 8 × 4, 16 KiB",
    "publish+consume, shape 8+8 x 4, 65536 bytes": "round trips, 8 × 4, 64 KiB",
    "publish+consume, shape 4+4 x 1, 1000000 bytes": "round trips, 4 × 1, 1 MB",
}
# Loads through relays. They have a table of their own.
DELAYED = {
    **{f"{kind}, delayed {ms} ms, {load}": f"all {ms} ms apart: {title}" for ms in (1, 20) for kind, load, title in [
        ("publish", "8 x 1", "send, 8 × 1"),
        ("publish+consume", "1+1 x 1", "round trips, 1 × 1"),
        ("publish+consume", "8+8 x 16", "round trips, 8 × 16, single"),
        ("publish+consume", "8+8 x 256", "round trips, 8 × 256, batches")]},
    **{f"publish+consume, delayed follower 20 ms, {load}{copies}": f"one follower at 20 ms: {title}{option}"
       for load, title in [("1+1 x 1", "round trips, 1 × 1"), ("8+8 x 16", "round trips, 8 × 16, single")]
       for copies, option in [("", ""), (", majority", ", `--copies majority`")]},
}
TITLES = {
    SEND_BATCHES: "send, 8 × 256, batches",
    MAJORITY: "send, 8 × 256, batches, `--copies majority`",
    SEND_SMALL: "send, 8 × 256, batches, 128 bytes",
    SEND_SINGLES: "send, 8 × 256, single",
    "publish, 64 x 1": "send, 64 × 1",
    "publish, 8 x 1": "send, 8 × 1",
    BATCHES: "round trips, 8 × 256, batches",
    NO_REWIND: "round trips, 8 × 256, batches, rewind off",
    SINGLES: "round trips, 8 × 16, single",
    PACED: "round trips, 8 × 16, quarter rate",
    **SHAPES,
    **DELAYED,
    LONG: "round trips, 8 × 256, batches, long run",
}
# These loads differ from another one only for cmq, so the other systems run only that one.
SAME_FOR_OTHERS = {SEND_SINGLES: SEND_BATCHES, NO_REWIND: BATCHES}
OURS = ("TCP", "HTTP", "SQS", "HTTPS")
NAMES = {"RabbitMQ": "RabbitMQ", "NATS": "NATS", "NATS-sync": "NATS, synced", "Valkey": "Valkey", "TCP": "cmq TCP",
         "HTTP": "cmq HTTP", "SQS": "cmq SQS", "limit": "bare log", "RabbitMQ-TLS": "RabbitMQ TLS",
         "HTTPS": "cmq HTTPS"}
WITH_TLS = ("RabbitMQ-TLS", "HTTPS")
BROKERS = [system for system in NAMES if system != "limit"]
VALKEY_CAVEAT = "has no consensus and keeps its backlog in memory"
BATCH_CAVEAT = ("Panels with batches are not like for like: cmq sends 16 messages in a request (SQS 10), "
                "and the other brokers send one.")

Figure = Callable[[Run], float | None]


def number(value: float) -> str:
    """Returns three significant digits, or two below 100."""
    if value >= 10:
        return f"{float(f'{value:.3g}'):,.0f}"
    return f"{value:.1f}" if value >= 1 or value == 0 else f"{value:.2g}"


def times(ratio: float) -> str:
    return f"{ratio:.1f}×"


def percent(ratio: float) -> str:
    return f"{100 * ratio:.0f} %"


def rate(run: Run) -> float | None:
    return run.rate


def latency(kind: str, percentile: str) -> Figure:
    return lambda run: run.figure(kind, f"{percentile}_ms") if kind == "send" or run.consumes else None


def end_to_end(percentile: str) -> Figure:
    """From send to receive; for the bare log, which has no receivers, to the acknowledgement."""
    return lambda run: latency("delivery" if run.consumes else "send", percentile)(run)


def per_message(cost: str) -> Figure:
    def figure(run: Run) -> float | None:
        # Messages that wait in the queue at the end have been written, too.
        messages = run.figure("sent") if cost == "bytes_written" else run.messages
        return run.costs[cost] / messages if messages and cost in run.costs else None
    return figure


@dataclass
class Series:
    """The runs of one system under one load."""

    runs: list[Run]

    def values(self, figure: Figure) -> dict[int, float]:
        return {run.round: value for run in self.runs if (value := figure(run)) is not None}

    def median(self, figure: Figure) -> float | None:
        values = self.values(figure)
        return statistics.median(values.values()) if values else None

    def show(self, *figures: Figure) -> str:
        return " / ".join(number(value) for value in map(self.median, figures) if value is not None)

    def ratios(self, other: "Series") -> list[float]:
        """Compares runs of the same round, since the machine's speed drifts."""
        theirs = other.values(rate)
        return [value / theirs[at] for at, value in self.values(rate).items() if theirs.get(at)]

    def show_ratio(self, other: "Series", style: Callable[[float], str], figure: Figure = rate) -> str:
        """Divides the medians as they are printed, so that a reader gets the same result."""
        ours, theirs = (float(one.show(figure).replace(",", "") or 0) for one in (self, other))
        return style(ours / theirs) if ours and theirs else ""

    def show_rate(self) -> str:
        if self.runs and not self.median(rate):
            return "failed"
        return self.show(rate) + ("†" if any(run.error for run in self.runs) else "")


def spread(values: Sequence[float], style: Callable[[float], str]) -> str:
    return f"{style(min(values))} to {style(max(values))}" if len(values) > 1 else ""


def table(header: list[str], rows: list[list[str]]) -> str:
    """Returns Markdown without the columns that are empty; "" if there are no rows."""
    if not rows:
        return ""
    columns = [[cell or "-" for cell in column] for column in zip(header, *rows) if any(column[1:])]
    widths = [max(2, *map(len, column)) for column in columns]
    lines = ["| " + " | ".join([first.ljust(widths[0]), *map(str.rjust, rest, widths[1:])]) + " |"
             for first, *rest in zip(*columns)]
    rule = "|".join(["", "-" * (widths[0] + 2), *("-" * (width + 1) + ":" for width in widths[1:]), ""])
    return "\n".join([lines[0], rule, *lines[1:]])


def item(text: str) -> str:
    return textwrap.fill(text, 120, initial_indent="- ", subsequent_indent="  ", break_on_hyphens=False)


@dataclass
class Report:
    conditions: dict[str, str]
    runs: list[Run]

    def own(self, system: str, load: str) -> Series:
        return Series([run for run in self.runs if (run.system, run.load) == (system, load)])

    def of(self, system: str, load: str) -> Series:
        if system in ("RabbitMQ", "NATS", "NATS-sync"):  # They never wait for more than a majority.
            load = load.removesuffix(", majority")
        return self.own(system, load if system in (*OURS, *WITH_TLS) else SAME_FOR_OTHERS.get(load, load))

    def peer_of(self, system: str, load: str) -> Series:
        """Returns RabbitMQ's runs, with TLS if `system` has it."""
        return self.of("RabbitMQ-TLS" if system in WITH_TLS else "RabbitMQ", load)

    def loads(self, *but: str) -> list[str]:
        return [load for load in TITLES if load not in but and any(run.load == load for run in self.runs)]

    def rate_and_ratio(self, system: str, load: str) -> str:
        series = self.of(system, load)
        ratio = series.show_ratio(self.peer_of(system, load), times) if system in OURS else ""
        return series.show_rate() + (f" ({ratio})" if ratio else "")

    def throughput(self) -> str:
        return table(["load", *NAMES.values(), "to Valkey", "of limit"],
                     [[TITLES[load], *(self.rate_and_ratio(system, load) for system in NAMES),
                       self.of("TCP", load).show_ratio(self.of("Valkey", load), times),
                       self.of("TCP", load).show_ratio(self.of("limit", load), percent)]
                      for load in self.loads(PACED, LONG, *SHAPES, *DELAYED)])

    def beside_rabbitmq(self, loads: dict[str, str]) -> str:
        systems = ("RabbitMQ", "TCP", *WITH_TLS)
        return table(["load", *(NAMES[system] for system in systems)],
                     [[TITLES[load], *(self.rate_and_ratio(system, load) for system in systems)]
                      for load in self.loads() if load in loads])

    def rewind(self) -> str:
        share = self.of("TCP", BATCHES).show_ratio(self.of("TCP", NO_REWIND), percent)
        return share and f"With the default rewind, round trips in batches reach {share} of the rate without it."

    def paced(self) -> str:
        limit, p99 = self.of("limit", PACED), end_to_end("p99")
        return table(["system", "messages/s", "p50, ms", "p99, ms", "p99 to bare log's"],
                     [[NAMES[system], series.show_rate(), series.show(end_to_end("p50")), series.show(p99),
                       series.show_ratio(limit, times, p99) if system in OURS else ""]
                      for system in NAMES if (series := self.of(system, PACED)).runs])

    def long_run(self) -> str:
        def gigabytes(run: Run) -> float | None:
            return run.costs["bytes_written"] / 1e9 if "bytes_written" in run.costs else None

        return table(["system", "seconds", "round trips/s", "send p99, ms", "delivery p99, ms", "written, GB",
                      "bytes per message"],
                     [[NAMES[system], str(series.runs[0].seconds or ""), self.rate_and_ratio(system, LONG),
                       *map(series.show, [latency("send", "p99"), latency("delivery", "p99"), gigabytes,
                                          per_message("bytes_written")])]
                      for system in NAMES if (series := self.of(system, LONG)).runs])

    def details(self) -> str:
        def sends(run: Run) -> float | None:
            return run.figure("sends_per_second") if run.consumes else None

        def by_round(one: Series) -> str:
            peer = self.peer_of(one.runs[0].system, load) if one.runs else one
            return "" if one == peer else spread(one.ratios(peer), times)

        rows = []
        for load in self.loads():
            cells: dict[str, Callable[[Series], str]] = {
                f"**{TITLES[load]}**": Series.show_rate,
                "range": lambda one: spread(list(one.values(rate).values()), number),
                "to RabbitMQ, by round": by_round,
                "sends/s": lambda one: one.show(sends),
                "send p50 / p99, ms": lambda one: one.show(latency("send", "p50"), latency("send", "p99")),
                "delivery p50 / p99, ms": lambda one: one.show(latency("delivery", "p50"), latency("delivery", "p99")),
                "CPU, machine / nodes, µs": lambda one: one.show(per_message("machine_us"), per_message("nodes_us")),
                "fsyncs": lambda one: one.show(per_message("fsyncs")),
                "bytes written": lambda one: one.show(per_message("bytes_written")),
            }
            rows += [[title, *(cell(self.of(system, load)) for system in NAMES)] for title, cell in cells.items()]
        return table(["load, messages/s", *NAMES.values()], [row for row in rows if any(row[1:])])

    def errors(self) -> str:
        return "\n".join(item(f"Round {run.round}, {NAMES[run.system]}, {TITLES.get(run.load, run.load)}: {run.error}")
                         for run in self.runs if run.error)

    def method(self) -> str:
        timed = [run for run in self.runs if run.load != LONG and run.seconds]
        if not timed:
            return "One run"
        rounds = max(run.round for run in timed)
        return (f"Medians of {rounds} rounds" if rounds > 1 else "One round") + f" of {timed[0].seconds} s"

    def valkey_note(self) -> str:
        if not (version := self.conditions.get("valkey")):
            return ("Valkey is left out: it comes from conda-forge, which needs micromamba. Install that, and remove "
                    "build/peers.")
        return (f"Valkey {version} **{VALKEY_CAVEAT}**. A primary and two replicas run with `appendfsync always`, "
                "without snapshots or rewrites of the log. A send is an XADD. It counts when the `WAITAOF 1 2 0` after "
                'its window reports that all three have synced it. "to Valkey" compares cmq TCP with it.')

    def synced_nats_note(self) -> str:
        if any(run.system == "NATS-sync" for run in self.runs):
            return f'"{NAMES["NATS-sync"]}" is the same server with `sync_interval: always`, which syncs every write.'
        return "A run with syncs needs NATS 2.10 or later; NATS_SERVER names such a program."

    def notes(self) -> str:
        given = self.conditions
        synced = "all three replicas have" if given["copies"] == "3" else "two of three replicas have"
        notes = [
            f"{self.method()}. Messages have {given['bytes']} bytes unless a row gives a size. The "
            f"clients and three nodes share {given['cores']} cores ({given['processor']}) and one disk "
            f"({given['file_system']}). Ratios are those of the figures shown.",
            "Clients use TLS only in cmq HTTPS and RabbitMQ TLS, which are compared with each other. Between nodes, "
            "only cmq uses TLS. Handshakes are not timed. Bodies are JSON, except in SQS and the bare log.",
            '"8 × 256" means 8 connections with 256 messages outstanding on each; round trips have as many consumers '
            "besides. A batch has 16 messages, or 10 in SQS (260 outstanding). Requests are pipelined, also over HTTP. "
            "AMQP, NATS and Valkey have no batches and no rewind, so one run of theirs stands in several rows.",
            f"RabbitMQ {given['rabbitmq']} on Erlang {given['erlang']}: AMQP 0-9-1, a quorum queue. It acknowledges a "
            "send when two of three replicas have synced it. A consumer's prefetch is its number of outstanding "
            "messages.",
            f"NATS {given['nats']}: JetStream, three replicas in files, with its defaults. It acknowledges a send "
            "**without a sync**, so a power cut of all nodes can lose it. " + self.synced_nats_note(),
            self.valkey_note(),
            f"cmq {given['cmq']}: a queue with default settings, which include rewind. It acknowledges a "
            f"send when {synced} synced it. SQS is the JSON protocol with Signature Version 4.",
            "The limit is a bare log with clients and two followers on sockets, and no protocol or queue. It "
            f"acknowledges a send when {synced} synced it. \"of limit\" compares cmq TCP with it.",
            "With `--copies majority`, cmq and the bare log wait for two of three replicas, as RabbitMQ does.",
            "CPU time, fsyncs and bytes written are per message, for the three nodes together. The machine's CPU time "
            "includes the clients. CPU times include opening the connections.",
        ]
        if not any("fsyncs" in run.costs for run in self.runs):
            notes.append("Fsyncs were not counted: that needs perf, and the right to trace system calls.")
        return "\n".join(map(item, notes))

    def markdown(self) -> str:
        sections = [
            ("Throughput", "Messages per second, and the ratio to RabbitMQ.", self.throughput(), self.rewind()),
            ("Clients and body sizes", "Round trips of single messages per second, and the ratio to RabbitMQ.",
             self.beside_rabbitmq(SHAPES), ""),
            ("Delayed links", "Messages per second, and the ratio to RabbitMQ. Each time is a link's round trip. "
             '"All" includes the clients.', self.beside_rabbitmq(DELAYED), ""),
            ("Errors", "† marks a figure for which one of these runs failed or had errors.", self.errors(), ""),
            ("Latency", "Single messages at a quarter of cmq's highest rate: from send to receive in cmq, and from "
             "send to acknowledgement\nin the bare log.", self.paced(), ""),
            ("Long run", "Round trips in batches, 8 × 256.", self.long_run(), ""),
            ("Details", "", self.details(), ""),
            ("Conditions", "", self.notes(), ""),
        ]
        return "\n\n".join(part for title, before, body, after in sections if body
                           for part in (f"## {title}", before, body, after) if part) + "\n"

    def chart(self) -> str:
        given = self.conditions
        names = NAMES | {"NATS": "NATS, no sync"}
        # The like-for-like loads come first.
        loads = sorted(self.loads(MAJORITY, NO_REWIND, PACED, LONG, *DELAYED),
                       key=lambda load: "batches" in TITLES[load])
        panels = [peers_chart.Panel(TITLES[load], [
            peers_chart.Bar(names[system], series.median(rate) or 0, self.rate_and_ratio(system, load), system in OURS)
            for system in BROKERS if (series := self.of(system, load)).runs])
            for load in loads]
        has_valkey = any(run.system == "Valkey" for run in self.runs)
        valkey = f", Valkey {given['valkey']}" if has_valkey else ""
        return peers_chart.draw(
            f"cmq {given['cmq']} beside RabbitMQ {given['rabbitmq']}{valkey} and NATS {given['nats']}",
            ["Messages per second, and the ratio to RabbitMQ. Each panel has its own scale.",
             f"Three nodes on {given['cores']} cores, messages of {given['bytes']} bytes unless stated. "
             f"{self.method()}.",
             BATCH_CAVEAT,
             *([f"Valkey {VALKEY_CAVEAT}."] if has_valkey else [])],
            [panel for panel in panels if panel.bars])


def main(results: Path) -> int:
    try:
        report = Report(*peers_results.read(results))
    except (OSError, ValueError, TypeError) as error:
        sys.exit(f"{results}: no results of peers.sh: {error}")
    if not report.runs:
        sys.exit(f"{results} has no runs; check ROWS and SYSTEMS")
    print(report.markdown())
    results.with_name("tables.md").write_text(report.markdown(), encoding="utf-8")
    results.with_name("throughput.svg").write_text(report.chart(), encoding="utf-8")
    print(f"{results.parent} has {results.name}, tables.md and throughput.svg", file=sys.stderr)
    return 1 if any(run.error for run in report.runs) else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])) if len(sys.argv) == 2 else __doc__)
