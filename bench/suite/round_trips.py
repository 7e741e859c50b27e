# SPDX-License-Identifier: Apache-2.0
"""The benchmark `round-trips`: one ask at a time between two actors.

Beside a baseline it also measures the floods that a faster round trip could harm."""

import functools
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Optional

from . import actors, bars, baselines, patterns, series, spread
from .actor_report import method_sentence
from .actors import Method
from .baselines import BASELINE, OWN, Baseline
from .markdown import table
from .programs import machine, told_by
from .series import Result, Run

NAME = "round-trips"
TITLE = "The time of a round trip between two actors"

_PATTERNS, _WORKLOADS, _PAIR = patterns.PROGRAMS["muster"], "bench/actor_workloads", "bench/node_pair"
BASELINE_TARGETS = (_PATTERNS, _WORKLOADS, _PAIR)
TARGETS = (*BASELINE_TARGETS, *(patterns.PROGRAMS[peer] for peer in patterns.PEERS))
PUBLISHED_TARGETS = patterns.TARGETS
MUSTER, EPOLL = "muster", "muster on epoll"
_BACK_ENDS = {MUSTER: "uring", EPOLL: "epoll"}


@dataclass(frozen=True)
class Case:
    label: str
    file: str = _PATTERNS
    words: tuple[str, ...] = ()
    figure: Callable[[Run], float] = lambda run: 1e6 / float(run["ops_per_s"])
    unit: str = " µs"
    own: tuple[str, ...] = (MUSTER,)
    window_factor: int = 1  # for the warm-up too
    # Only for bench/patterns:
    pattern: patterns.Pattern = patterns.PINGPONG
    nodes: int = 2
    workers: int = 1
    peers: tuple[str, ...] = ()


def _key(key: str, scale: float = 1) -> Callable[[Run], float]:
    return lambda run: float(run[key]) * scale


def _rate_of(pattern: str) -> Case:
    return Case(pattern, figure=_key("ops_per_s"), unit="/s", pattern=patterns.PATTERNS[pattern])


def _payload(label: str, size: int) -> Case:
    return Case(f"tells of {label} to a worker", _WORKLOADS, ("workers=1", f"payload={size}"),
                _key("msgs_per_s", size / 1e6), " MB/s")


_PUBLISHED = {
    "tls": Case("two nodes, TLS", words=("tls=1",), peers=("Erlang",)),
    "plain": Case("two nodes, without TLS", own=(MUSTER, EPOLL), peers=patterns.PEERS),
    "workers": Case("two workers of one node", nodes=1, workers=2, peers=patterns.PEERS),
}
_FURTHER = {
    "worker": Case("one worker", nodes=1, peers=patterns.PEERS),
    "busy": Case("two nodes, p99 beside a busy process", words=("timed=1", "busy=1"), figure=_key("p99_us"),
                 window_factor=4),
    "idle": Case("CPU of two idle nodes", _PAIR, ("mode=idle",), _key("cpu_ms_per_s"), " ms/s", window_factor=10),
}
_PEERS = next(workload for workload in actors.WORKLOADS if workload.name == "peers-ask-1k")
_FLOODS = {
    "peers": Case("one ask in flight to each of 32 peers", _WORKLOADS, (f"actors={_PEERS.actors}", *_PEERS.words),
                  _key("msgs_per_s"), "/s", own=(MUSTER, EPOLL)),
    "ring": _rate_of("ring, 1 token"),
    "pairs": _rate_of("1 000 pairs"),
    "tokens": _rate_of("ring, 1 000 tokens"),
    "4-kib": _payload("4 KiB", 4 << 10),
    "64-kib": _payload("64 KiB", 64 << 10),
    "1-mib": _payload("1 MiB", 1 << 20),
}
CASES = _PUBLISHED | _FURTHER | _FLOODS


def _of_baseline(side: str) -> str:
    return f"{side}, {BASELINE}"


def _sides(folders: dict[str, Path], method: Method, case: Case) -> dict[str, Callable[[], Run]]:
    longer = Method(method.rounds, method.window_ms * case.window_factor)
    words = [*case.words, *longer.window_words]
    if case.file == _PATTERNS:
        words += [*case.pattern.words(case.nodes, method.quick), f"nodes={case.nodes}", f"workers={case.workers}"]
    own: dict[str, Callable[[], Run]] = {
        side if library == OWN else _of_baseline(side): functools.partial(
            told_by, [str(folder / case.file), f"backend={_BACK_ENDS[side]}", *words], longer.seconds_max)
        for side in case.own for library, folder in folders.items()}
    return own | patterns.peer_sides(folders[OWN], case.peers, words, case.nodes, case.workers)


def measure(build: Path, method: Method, say: Callable[[str], None], baseline: Optional[Baseline]) -> Result:
    """Returns the content of round-trips.json."""
    hardware = machine()
    cases = _PUBLISHED | ({} if method.published else _FURTHER) | (_FLOODS if baseline else {})
    cells = {name: _sides(baselines.folders(build, baseline), method, case) for name, case in cases.items()}
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": method.described,
            "baseline": baseline.described if baseline else None, **series.measure(cells, method.rounds, say)}


def figures(result: Result, name: str, side: str) -> list[float]:
    """One for each round, in the unit of the case."""
    return [CASES[name].figure(run) for run in result["runs"][name].get(side, [])]


def _names(result: Result) -> list[str]:
    return [name for name in result["runs"] if result["baseline"] or name not in _FLOODS]


def panels(result: Result) -> list[bars.Panel]:
    return [bars.Panel(f"{case.label} (less is better)", case.unit,
                       {side: figures(result, name, side) for side in (*case.own, *case.peers)}, case.own)
            for name, case in _PUBLISHED.items()]


def _beside_baseline(result: Result) -> str:
    def row(name: str, side: str) -> list[str]:
        own, other = figures(result, name, side), figures(result, name, _of_baseline(side))
        return [CASES[name].label, side, spread.cell(other, CASES[name].unit), spread.cell(spread.ratios(own, other))]

    heading = baselines.headings(result)[BASELINE]
    return table(["Case", "Back end", heading, f"This build, relative to {heading}"],
                 (row(name, side) for name in _names(result) for side in CASES[name].own))


def details(result: Result) -> str:
    sides = (*_BACK_ENDS, *patterns.PEERS)

    def row(name: str) -> list[str]:
        peers = {peer: figures(result, name, peer) for peer in patterns.PEERS}
        return [CASES[name].label, *(spread.cell(figures(result, name, side), CASES[name].unit) for side in sides),
                spread.ratio_to_best(figures(result, name, MUSTER), peers, is_rate=False)]

    head = ["Case", *sides, "muster's time, within a round"]
    return "\n\n".join([method_sentence(result), table(head, map(row, _names(result))),
                        *([_beside_baseline(result)] if result["baseline"] else []), *series.notes(result)])
