# SPDX-License-Identifier: Apache-2.0
"""The benchmark `round-trips`: one ask at a time between two actors."""

import functools
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Optional

from . import bars, baselines, patterns, series, spread
from .actor_report import method_sentence
from .actors import Method
from .baselines import BASELINE, OWN, Baseline
from .markdown import table
from .programs import machine, told_by
from .series import Result, Run

NAME = "round-trips"
TITLE = "The time of a round trip between two actors"

_PATTERNS, _PAIR = patterns.PROGRAMS["muster"], "bench/node_pair"
BASELINE_TARGETS = (_PATTERNS, _PAIR)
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
    nodes: int = 2
    workers: int = 1
    peers: tuple[str, ...] = ()


def _key(key: str) -> Callable[[Run], float]:
    return lambda run: float(run[key])


_PUBLISHED = {
    "tls": Case("two nodes, TLS", words=("tls=1",), peers=("Erlang",)),
    "plain": Case("two nodes, without TLS", own=(MUSTER, EPOLL), peers=patterns.PEERS),
    "workers": Case("two workers of one node", nodes=1, workers=2, peers=patterns.PEERS),
    "worker": Case("one worker of one node", nodes=1, peers=patterns.PEERS),
}
_FURTHER = {
    "busy": Case("two nodes, p99 beside a busy process", words=("timed=1", "busy=1"), figure=_key("p99_us"),
                 window_factor=4),
    "idle": Case("CPU of two idle nodes", _PAIR, ("mode=idle",), _key("cpu_ms_per_s"), " ms/s", window_factor=10),
}
CASES = _PUBLISHED | _FURTHER


def _of_baseline(side: str) -> str:
    return f"{side}, {BASELINE}"


def _sides(folders: dict[str, Path], method: Method, case: Case) -> dict[str, Callable[[], Run]]:
    longer = Method(method.rounds, method.window_ms * case.window_factor)
    words = [*case.words, *longer.window_words]
    if case.file == _PATTERNS:
        words += [*patterns.PINGPONG.words(case.nodes, method.quick), f"nodes={case.nodes}", f"workers={case.workers}"]
    own: dict[str, Callable[[], Run]] = {
        side if library == OWN else _of_baseline(side): functools.partial(
            told_by, [str(folder / case.file), f"backend={_BACK_ENDS[side]}", *words], longer.seconds_max)
        for side in case.own for library, folder in folders.items()}
    return own | patterns.peer_sides(folders[OWN], case.peers, words, case.nodes, case.workers)


def measure(build: Path, method: Method, say: Callable[[str], None], baseline: Optional[Baseline]) -> Result:
    """Returns the content of round-trips.json."""
    hardware = machine()
    cases = _PUBLISHED | ({} if method.published else _FURTHER)
    cells = {name: _sides(baselines.folders(build, baseline), method, case) for name, case in cases.items()}
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": method.described,
            "baseline": baseline.described if baseline else None, **series.measure(cells, method.rounds, say)}


def figures(result: Result, name: str, side: str) -> list[float]:
    """One for each round, in the unit of the case."""
    return [CASES[name].figure(run) for run in result["runs"][name].get(side, [])]


def panels(result: Result) -> list[bars.Panel]:
    return [bars.Panel(f"{case.label} (less is better)", case.unit,
                       {side: figures(result, name, side) for side in (*case.own, *case.peers)}, case.own)
            for name, case in _PUBLISHED.items() if name in result["runs"]]


def _beside_baseline(result: Result) -> str:
    def row(name: str, side: str) -> list[str]:
        own, other = figures(result, name, side), figures(result, name, _of_baseline(side))
        return [CASES[name].label, side, spread.cell(other, CASES[name].unit), spread.cell(spread.ratios(own, other))]

    heading = baselines.headings(result)[BASELINE]
    return table(["Case", "Back end", heading, f"This build, relative to {heading}"],
                 (row(name, side) for name in result["runs"] for side in CASES[name].own))


def details(result: Result) -> str:
    sides = (*_BACK_ENDS, *patterns.PEERS)

    def row(name: str) -> list[str]:
        peers = {peer: figures(result, name, peer) for peer in patterns.PEERS}
        return [CASES[name].label, *(spread.cell(figures(result, name, side), CASES[name].unit) for side in sides),
                spread.ratio_to_best(figures(result, name, MUSTER), peers, is_rate=False)]

    head = ["Case", *sides, "muster's time, within a round"]
    return "\n\n".join([method_sentence(result), table(head, map(row, result["runs"])),
                        *([_beside_baseline(result)] if result["baseline"] else []), *series.notes(result)])
