"""The report of `make bench-peers`, from small results files."""

import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

import peers_report
import peers_results
from peers_results import Run
from waiting import TIMEOUT

HERE = Path(__file__).parent
CONDITIONS = {"bytes": "1024", "copies": "3", "cores": "2", "processor": "a processor", "file_system": "ext4",
              "cmq": "1.0 <b>&", "rabbitmq": "4.2.5", "erlang": "27.3.4", "nats": "2.9.10"}
SENDS, ROUND_TRIPS = "publish, 8 x 256", "publish+consume, 8+8 x 256"


def run(at: int, system: str, load: str, rate: float, p99_ms: float = 2) -> Run:
    latency = {"p50_ms": 1, "p99_ms": p99_ms}
    return Run(at, system, load, 4, report={"sent": 4 * rate, "sends_per_second": rate, "send": latency,
                                            "deleted": 2 * rate, "round_trips_per_second": rate / 2,
                                            "delivery": latency}, costs={"bytes_written": 4 * rate * 3000})


@pytest.fixture
def results(tmp_path):
    peers_results.begin(tmp_path / "results.jsonl", CONDITIONS)
    return tmp_path / "results.jsonl"


def report(results, runs, status=0):
    """Returns the tables without their padding."""
    for one in runs:
        peers_results.append(results, one)
    done = subprocess.run([sys.executable, "-B", HERE / "peers_report.py", results], capture_output=True,
                          timeout=TIMEOUT)
    assert done.returncode == status, done.stderr
    return " ".join(results.with_name("tables.md").read_text(encoding="utf-8").split())


def test_rates_are_medians_and_ratios_divide_them(results):
    rates = {"RabbitMQ": (1000, 2000, 4000), "TCP": (8000, 6000, 20000), "limit": (16000, 24000, 20000)}
    runs = [run(at, system, SENDS, rate) for system in rates for at, rate in enumerate(rates[system], 1)]
    tables = report(results, [*runs, run(1, "TCP", SENDS + ", single", 4000)])
    assert "| send, 8 × 256, batches | 2,000 | 8,000 (4.0×) | 20,000 | 40 % |" in tables
    assert "| send, 8 × 256, single | 2,000 | 4,000 (2.0×) | 20,000 | 20 % |" in tables
    assert "| to RabbitMQ, by round | - | 3.0× to 8.0× |" in tables
    assert "RabbitMQ 4.2.5 on Erlang 27.3.4" in tables
    assert "Valkey is left out: it comes from conda-forge, which needs micromamba" in tables


def test_small_messages_have_their_own_row_and_ratios_use_the_rounded_figures(results):
    small = SENDS + ", 128 bytes"
    tables = report(results, [run(1, "RabbitMQ", SENDS, 5000), run(1, "RabbitMQ", small, 10_049),
                              run(1, "TCP", small, 150_501)])
    assert "| send, 8 × 256, batches, 128 bytes | 10,000 | 151,000 (15.1×) |" in tables


def test_https_is_compared_with_rabbitmq_with_tls(results):
    large = "publish+consume, shape 4+4 x 1, 1000000 bytes"
    rates = {"RabbitMQ": 200, "TCP": 400, "RabbitMQ-TLS": 100, "HTTPS": 300}
    tables = report(results, [run(at, system, large, at * rate) for system, rate in rates.items() for at in (1, 2, 3)])
    assert "| load | RabbitMQ | cmq TCP | RabbitMQ TLS | cmq HTTPS |" in tables
    assert "| round trips, 4 × 1, 1 MB | 200 | 400 (2.0×) | 100 | 300 (3.0×) |" in tables
    assert "| to RabbitMQ, by round | - | 2.0× to 2.0× | - | 3.0× to 3.0× |" in tables
    assert "## Throughput" not in tables


def test_delayed_links_have_one_table_where_rabbitmq_also_stands_beside_a_majority(results):
    slow = "publish+consume, delayed follower 20 ms, 1+1 x 1"
    tables = report(results, [run(1, "RabbitMQ", slow, 400), run(1, "TCP", slow, 80),
                              run(1, "TCP", slow + ", majority", 800)])
    assert "| one follower at 20 ms: round trips, 1 × 1 | 200 | 40 (0.2×) |" in tables
    assert "| one follower at 20 ms: round trips, 1 × 1, `--copies majority` | 200 | 400 (2.0×) |" in tables
    assert "## Throughput" not in tables


def test_a_run_whose_messages_bypass_a_relay_has_an_error(results, cmq):
    idle = cmq.spawn("sleep", TIMEOUT)
    cmq.execute(sys.executable, HERE / "peers_measure.py", "run", results, 1, "TCP", "publish, delayed 1 ms, 8 x 1",
                "--seconds", 4, "--nodes", "", "--relays", idle.pid, "--size", 1024,
                "--", "echo", '{"sent": 4000, "sends_per_second": 1000}')
    assert "| all 1 ms apart: send, 8 × 1 | 1,000† |" in report(results, [], status=1)


def test_every_load_of_the_script_has_a_title():
    names = re.findall(r"(publish[^\n]*?)[\"']$", (HERE / "peers.sh").read_text(), re.MULTILINE)
    assert sorted(names) == sorted(peers_report.TITLES)


def test_valkey_has_its_caveat_and_no_figure_for_a_majority(results):
    peers_results.begin(results, CONDITIONS | {"valkey": "9.1.0"})
    rates = {"RabbitMQ": 1000, "Valkey": 2000, "TCP": 5000, "limit": 10000}
    tables = report(results, [*(run(1, system, SENDS, rate) for system, rate in rates.items()),
                              run(1, "TCP", SENDS + ", majority", 6000), run(1, "limit", SENDS + ", majority", 20000)])
    assert "| send, 8 × 256, batches | 1,000 | 2,000 | 5,000 (5.0×) | 10,000 | 2.5× | 50 % |" in tables
    assert "| send, 8 × 256, batches, `--copies majority` | 1,000 | - | 6,000 (6.0×) | 20,000 | - | 30 % |" in tables
    for text in (tables, results.with_name("throughput.svg").read_text(encoding="utf-8")):
        assert "Valkey 9.1.0" in text
        assert "has no consensus and keeps its backlog in memory" in text


def test_nats_with_syncs_has_its_own_column_and_bar(results):
    tables = report(results, [run(1, "NATS", SENDS, 3000), run(1, "TCP", SENDS + ", majority", 6000)])
    assert "NATS_SERVER" in tables and "NATS, synced" not in tables
    tables = report(results, [run(1, "NATS-sync", SENDS, 2000)])
    assert "| load | NATS | NATS, synced | cmq TCP |" in tables
    assert "| send, 8 × 256, batches, `--copies majority` | 3,000 | 2,000 | 6,000 |" in tables
    assert "`sync_interval: always`" in tables
    assert "NATS, synced" in results.with_name("throughput.svg").read_text(encoding="utf-8")


def test_rewind_latency_and_the_long_run(results):
    paced = "publish+consume, 8+8 x 16, quarter rate"
    tables = report(results, [run(1, "TCP", ROUND_TRIPS, 900), run(1, "TCP", ROUND_TRIPS + ", rewind off", 1000),
                              run(1, "TCP", paced, 1000, p99_ms=6), run(1, "limit", paced, 500, p99_ms=3),
                              run(1, "TCP", ROUND_TRIPS + ", long", 200_000)])
    assert "reach 90 % of the rate without it" in tables
    assert "| cmq TCP | 500 | 1.0 | 6.0 | 2.0× | | bare log | 500 | 1.0 | 3.0 |" in tables
    assert "| cmq TCP | 4 | 100,000 | 2.0 | 2.0 | 2.4 | 3,000 |" in tables


def test_a_load_generator_that_fails_shows_in_the_table(results):
    for at, system in ((1, "RabbitMQ"), (2, "TCP")):
        subprocess.run([sys.executable, "-B", HERE / "peers_measure.py", "run", results, str(at), system,
                        SENDS, "--seconds", "4", "--nodes", "", "--", "sh", "-c", "echo no leader >&2; exit 1"],
                       check=True, capture_output=True, timeout=TIMEOUT)
    tables = report(results, [run(1, "TCP", SENDS, 8000)], status=1)
    assert "| send, 8 × 256, batches | failed | 8,000† |" in tables
    assert "Round 2, cmq TCP, send, 8 × 256, batches: no leader" in tables


def test_bars_are_to_scale_and_text_is_escaped(results):
    report(results, [run(1, "RabbitMQ", SENDS, 1000), run(1, "TCP", SENDS, 5000)])
    chart = ElementTree.parse(results.with_name("throughput.svg"))
    texts = [element.text for element in chart.findall("{*}text")]
    assert "cmq 1.0 <b>& beside RabbitMQ 4.2.5 and NATS 2.9.10" in texts
    assert "5,000 (5.0×)" in texts
    _, theirs, ours = (float(element.attrib["width"]) for element in chart.findall("{*}rect"))
    assert ours / theirs == pytest.approx(5, abs=0.05)
