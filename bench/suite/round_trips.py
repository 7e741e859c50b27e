# SPDX-License-Identifier: Apache-2.0
"""The benchmark `round-trips`: one message at a time between workers, and what making that faster must not cost."""

import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Optional

from . import actors, baselines, patterns
from .actor_report import method_sentence
from .actors import Method
from .baselines import BASELINE, OWN, Baseline
from .markdown import figure, table
from .programs import RUN_SECONDS_MAX, machine, told_by

NAME = "round-trips"
TITLE = "Round trips between workers, floods, large payloads, latency beside a busy process, and idle CPU"

Result = dict[str, Any]

_PATTERNS, _WORKLOADS, _PAIR = patterns.PROGRAMS["muster"], "bench/actor_workloads", "bench/node_pair"
_ERLANG = "Erlang"
BASELINE_TARGETS = (_PATTERNS, _WORKLOADS, _PAIR)
TARGETS = (*BASELINE_TARGETS, patterns.PROGRAMS[_ERLANG])
BACK_ENDS = {"uring": "io_uring", "epoll": "epoll"}


@dataclass(frozen=True)
class Case:
    label: str
    file: str
    words: tuple[str, ...] = ()
    key: str = "ops_per_s"  # of the program's line
    scale: float = 1  # from that figure to the unit
    unit: str = "/s"
    has_epoll: bool = False
    window_factor: int = 1  # for the warm-up too
    # Only for bench/patterns:
    pattern: str = ""
    nodes: int = 2
    workers: int = 1
    has_erlang: bool = False


def _payload(label: str, size: int) -> Case:
    return Case(f"tells of {label} to a worker", _WORKLOADS, ("workers=1", f"payload={size}"), "msgs_per_s",
                size / 1e6, " MB/s")


_PEERS = next(workload for workload in actors.WORKLOADS if workload.name == "peers-ask-1k")
CASES = {
    "pingpong": Case("pingpong", _PATTERNS, pattern="pingpong", has_erlang=True, has_epoll=True),
    "ring": Case("ring, 1 token", _PATTERNS, pattern="ring, 1 token", has_erlang=True),
    "workers": Case("pingpong between two workers of one node", _PATTERNS, pattern="pingpong", nodes=1, workers=2,
                    has_erlang=True),
    "peers": Case("one ask in flight to each of 32 peers", _WORKLOADS, (f"actors={_PEERS.actors}", *_PEERS.words),
                  "msgs_per_s", has_epoll=True),
    "pairs": Case("1 000 pairs", _PATTERNS, pattern="1 000 pairs"),
    "tokens": Case("ring, 1 000 tokens", _PATTERNS, pattern="ring, 1 000 tokens"),
    "4-kib": _payload("4 KiB", 4 << 10),
    "64-kib": _payload("64 KiB", 64 << 10),
    "1-mib": _payload("1 MiB", 1 << 20),
    "busy": Case("p99 of an ask beside a busy process", _PAIR, ("mode=latency", "to=actor", "busy=1"), "p99_us",
                 unit=" µs", window_factor=4),
    "idle": Case("CPU of two idle nodes", _PAIR, ("mode=idle",), "cpu_ms_per_s", unit=" ms/s", window_factor=10),
}


def _compare(folders: dict[str, Path], method: Method, case: Case) -> Result:
    """The figure of each side in each round. A side is Erlang, or a library and a back end."""
    window = Method(method.rounds, method.window_ms * case.window_factor).window_words
    words = [*case.words, *window]
    if case.pattern:
        words += [*patterns.PATTERNS[case.pattern].words(case.nodes, method.quick), f"nodes={case.nodes}",
                  f"workers={case.workers}"]
    commands = {f"{library} {backend}": [str(folder / case.file), f"backend={backend}", *words]
                for backend in BACK_ENDS if case.has_epoll or backend == "uring" for library, folder in folders.items()}
    values: dict[str, list[float]] = {side: [] for side in commands}
    if case.has_erlang and (folders[OWN] / patterns.PROGRAMS[_ERLANG]).is_file():
        values[_ERLANG] = []
    tunings = patterns.tunings_of(_ERLANG, case.nodes)
    order = list(values)
    for _ in range(method.rounds):
        for side in order:
            if side == _ERLANG:  # keeps the tuning that is faster in the first round
                value, fastest = max((patterns.rate_of(folders[OWN], side, tuning, words, case.nodes, case.workers),
                                      tuning) for tuning in tunings)
                tunings = [fastest]
            else:
                value = told_by(commands[side], RUN_SECONDS_MAX)[case.key] * case.scale
            values[side].append(value)
        order.reverse()
    return values


def measure(build: Path, method: Method, say: Callable[[str], None], baseline: Optional[Baseline]) -> Result:
    """Returns the content of round-trips.json. Raises rounds.Failed."""
    hardware = machine()
    cases = {}
    for name, case in CASES.items():
        say(case.label)
        cases[name] = _compare(baselines.folders(build, baseline), method, case)
    return {"question": NAME, "title": TITLE, "machine": hardware,
            "method": {**vars(method), "warmup_ms": method.warmup_ms},
            "baseline": baseline.described if baseline else None, "cases": cases}


def _ratios(values: Result, above: str, below: str) -> list[str]:
    """The median, lowest and highest of the rounds."""
    ratios = [one / other for one, other in zip(values[above], values[below]) if other]
    return [figure(ratio) for ratio in (statistics.median(ratios), min(ratios), max(ratios))] if ratios else [""] * 3


def _figures(result: Result) -> str:
    libraries = baselines.headings(result)
    rows = []
    for name, values in result["cases"].items():
        case = CASES[name]
        for backend in (backend for backend in BACK_ENDS if f"{OWN} {backend}" in values):
            sides = [f"{library} {backend}" for library in libraries]
            medians = (figure(statistics.median(values[side])) + case.unit if side in values else ""
                       for side in (*sides, _ERLANG))
            rows.append([case.label, BACK_ENDS[backend], *medians,
                         *(_ratios(values, *sides) if BASELINE in libraries else ())])
    compared = [f"Ratio to {libraries[BASELINE]}", "Lowest", "Highest"] if BASELINE in libraries else []
    return table(["Case", "Back end", *libraries.values(), _ERLANG, *compared], rows)


def _comparisons(result: Result) -> str:
    libraries = baselines.headings(result)
    rows = []
    for label, below in (("to Erlang", _ERLANG), ("io_uring to epoll", "{} epoll")):
        for name, values in result["cases"].items():
            if below.format(OWN) in values:
                rows.append([f"{CASES[name].label}: {label}", *(
                    cell for one in libraries for cell in _ratios(values, f"{one} uring", below.format(one)))])
    return table(["Ratio within a round", *(cell for one in libraries.values() for cell in (one, "Lowest", "Highest"))],
                 rows)


def details(result: Result) -> str:
    has_erlang = any(_ERLANG in values for values in result["cases"].values())
    return "\n\n".join([method_sentence(result), _figures(result), _comparisons(result),
                        *([] if has_erlang else ["Not run: Erlang is not installed."])])
