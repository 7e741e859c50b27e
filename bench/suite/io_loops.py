# SPDX-License-Identifier: Apache-2.0
"""The benchmark `io-loops`: how the network work of a node with 32 peers divides among its threads.

The *network threads* are the node's own loop and its I/O loops. The busiest of them limits the node's rate."""

import functools
import os
from pathlib import Path
from typing import Callable, NamedTuple, Sequence

from . import bars, series, spread
from .actor_report import method_sentence
from .actors import Method
from .markdown import table
from .programs import machine, told_by
from .rounds import Failed
from .series import Result, Run

NAME = "io-loops"
TITLE = "CPU per operation of the busiest network thread, on a node with 32 peers"

_PROGRAM = "bench/entity_tells"
TARGETS = (_PROGRAM,)
COUNTS = (4,)  # beside the default, which is 0
COUNT_MAX = 64

_PEERS = 32
_ASKS_PER_PEER = 16
_TELLS_PER_THREAD = 1000  # in flight


class Case(NamedTuple):
    label: str
    has_asks: bool
    has_tls: bool


CASES = {"asks": Case("asks of 64 B", True, False), "asks-tls": Case("asks of 64 B, TLS", True, True),
         "tells": Case("tells of 4 KiB", False, False), "tells-tls": Case("tells of 4 KiB, TLS", False, True)}


def _run(build: Path, words: Sequence[str], count: int, seconds_max: float) -> Run:
    run = told_by([str(build / _PROGRAM), f"io_loops={count}", *words], seconds_max)
    if "loop_cpu_ns" not in run or len(run.get("io_loops_cpu_ns", [])) != count:
        raise Failed(f"found no CPU time of {count + 1} network threads in /proc; the kernel needs schedstat")
    threads = [run["loop_cpu_ns"], *run.get("io_loops_cpu_ns", [])]
    return {**run, "busiest_us": max(threads) / 1000, "all_us": sum(threads) / 1000,
            "process_us": run["receiver_cpu_ns"] / 1000}


def measure(build: Path, method: Method, say: Callable[[str], None], counts: Sequence[int] = COUNTS) -> Result:
    """Returns the content of io-loops.json."""
    cpus = len(os.sched_getaffinity(0))
    # The host has half of the CPUs, and leaves half of those to its loops. Polling would count as work.
    common = ["api=plain", "actors=1000", f"peers={_PEERS}", f"workers={min(_PEERS, max(1, cpus // 4))}", "split=1",
              "spin=0", *method.window_words]

    def words(case: Case) -> list[str]:
        # The peers have the other half. For tells, each of their loops has a sending thread beside it.
        threads = min(_PEERS, max(1, cpus // (2 if case.has_asks else 4)))
        load = ([f"asks={_ASKS_PER_PEER * _PEERS}"] if case.has_asks
                else ["payload=4096", f"in_flight={_TELLS_PER_THREAD * threads}"])
        return [*load, f"tls={case.has_tls:d}", *common, f"threads={threads}"]

    hardware = machine()
    cells = {name: {str(count): functools.partial(_run, build, words(case), count, method.seconds_max)
                    for count in sorted({0, *counts})} for name, case in CASES.items()}
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": method.described,
            **series.measure(cells, method.rounds, say)}


def _loops(side: str) -> str:
    return "default" if side == "0" else f"--io-loops {side}"


def panels(result: Result) -> list[bars.Panel]:
    return [bars.Panel(f"{CASES[name].label} (less is better)", " µs",
                       {_loops(side): series.values(result, name, side, "busiest_us") for side in sides},
                       [_loops(side) for side in sides if side != "0"]) for name, sides in result["runs"].items()]


_COLUMNS = {"busiest_us": ("Busiest network thread", " µs"), "all_us": ("All network threads", " µs"),
            "process_us": ("Whole process", " µs"), "msgs_per_s": ("Rate on this machine", "/s")}
_HEAD = ["Traffic", "I/O loops", *(heading for heading, _ in _COLUMNS.values())]


def absolute(result: Result) -> str:
    def cells(name: str, side: str) -> list[str]:
        return [spread.cell(series.values(result, name, side, key), unit) for key, (_, unit) in _COLUMNS.items()]

    return table(_HEAD, ([CASES[name].label, side, *cells(name, side)]
                         for name, sides in result["runs"].items() for side in sides))


def relative(result: Result) -> str:
    def cells(name: str, side: str) -> list[str]:
        return [spread.cell(spread.ratios(*(series.values(result, name, one, key) for one in (side, "0"))), digits=2)
                for key in _COLUMNS]

    rows = ([CASES[name].label, side, *cells(name, side)]
            for name, sides in result["runs"].items() for side in sides if side != "0")
    return "\n\n".join([method_sentence(result), "CPU time and rate, relative to the default of 0 in the same round:",
                        table(_HEAD, rows), *series.notes(result)])


def details(result: Result) -> str:
    return f"{absolute(result)}\n\n{relative(result)}"
