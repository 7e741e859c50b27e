# SPDX-License-Identifier: Apache-2.0
"""The benchmark `patterns`: actors that tell and ask each other, in muster, Erlang and CAF."""

import functools
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Iterable, NamedTuple

from . import bars, erlang, series, spread
from .actor_report import method_sentence
from .actors import Method
from .markdown import table
from .programs import RUN_SECONDS_MAX, machine, told_by
from .series import Result, Run

NAME = "patterns"
TITLE = "Operations a second of actors that tell and ask each other"

PROGRAMS = {"muster": "bench/patterns", "Erlang": "bench/peers/erlang_patterns.beam",
            "CAF": "bench/peers/peer_caf_patterns"}
TARGETS = tuple(PROGRAMS.values())
PEERS = ("Erlang", "CAF")
# Tried beside the defaults on two nodes.
TUNINGS = {"Erlang": "-kernel dist_nodelay false", "CAF": "sharing=1"}
SETUPS = ((1, 1), (1, 2), (2, 1), (2, 2))  # nodes, and the workers of each


@dataclass(frozen=True)
class Pattern:
    kind: str  # this and the next two are arguments of pattern.hpp
    flight: int = 1
    actors: int = 1

    def words(self, nodes: int, quick: bool) -> list[str]:
        # Large populations take seconds to set up across a network.
        actors = min(self.actors, 100 if quick else 10_000 if nodes == 2 else self.actors)
        return [f"pattern={self.kind}", f"flight={min(self.flight, 10) if quick else self.flight}", f"actors={actors}"]


PINGPONG = Pattern("pairs")  # round_trips.py measures it
PATTERNS = {
    "1 000 pairs": Pattern("pairs", 1000),
    "bank": Pattern("bank", 1000),
    "ring, 1 token": Pattern("ring", 1, 1000),
    "ring, 1 000 tokens": Pattern("ring", 1000, 1000),
    "mesh": Pattern("mesh", 10_000, 100_000),
    "skynet": Pattern("skynet", 1, 100_000),
}


class Case(NamedTuple):
    pattern: str
    nodes: int
    workers: int

    @property
    def label(self) -> str:
        nodes = "two nodes" if self.nodes == 2 else "one node"
        return f"{self.pattern}: {nodes}, {'two workers' if self.workers == 2 else 'one worker'}"

    def words(self, method: Method) -> list[str]:
        return [*PATTERNS[self.pattern].words(self.nodes, method.quick), f"nodes={self.nodes}",
                f"workers={self.workers}", *method.window_words]


HEADLINE = Case("mesh", 2, 1)
_PUBLISHED = (HEADLINE, Case("1 000 pairs", 2, 1), Case("mesh", 1, 2), Case("bank", 1, 2))
_ALL = tuple(Case(pattern, nodes, workers) for nodes, workers in SETUPS for pattern in PATTERNS)


def peer_sides(build: Path, peers: Iterable[str], words: list[str], nodes: int,
               workers: int) -> dict[str, Callable[[], Run]]:
    """Of the peers that are installed. `words` name the same nodes and workers. Only Erlang takes tls=1."""
    def run(peer: str, tuning: str) -> Run:
        path = build / PROGRAMS[peer]
        if peer != "Erlang":
            return told_by([str(path), *tuning.split(), *words], RUN_SECONDS_MAX)
        arguments = (path.parent, ["+S", str(workers), *tuning.split()], words, path.stem)
        return erlang.run(*arguments, has_tls="tls=1" in words) if nodes == 2 else erlang.run_alone(*arguments)

    return {peer: series.Fastest(functools.partial(run, peer), ["", TUNINGS[peer]] if nodes == 2 else [""])
            for peer in peers if (build / PROGRAMS[peer]).is_file()}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of patterns.json."""
    def sides(case: Case) -> dict[str, Callable[[], Run]]:
        words = case.words(method)
        own = functools.partial(told_by, [str(build / PROGRAMS["muster"]), *words], method.seconds_max)
        return {"muster": own, **peer_sides(build, PEERS, words, case.nodes, case.workers)}

    hardware = machine()
    cells = {case.label: sides(case) for case in (_PUBLISHED if method.published else _ALL)}
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": method.described,
            **series.measure(cells, method.rounds, say)}


def rates(result: Result, label: str) -> dict[str, list[float]]:
    return {library: series.values(result, label, library, "ops_per_s") for library in PROGRAMS}


def panels(result: Result) -> list[bars.Panel]:
    return [bars.Panel(f"{label} (more is better)", "/s", rates(result, label), ["muster"]) for label in result["runs"]]


def comparison(result: Result, case: Case, sides: dict[str, list[float]], ratio_title: str) -> str:
    """The rates of one case, with the ratio of the first side to each other one."""
    first = next(iter(sides))
    rows = ([side, spread.cell(values, "/s") or "not run",
             "" if side == first else spread.cell(spread.ratios(sides[first], values), digits=2)]
            for side, values in sides.items())
    return "\n\n".join([method_sentence(result), table([case.label, "Rate", ratio_title], rows), *series.notes(result)])


def mesh(result: Result) -> str:
    return comparison(result, HEADLINE, rates(result, HEADLINE.label), "The first row's rate, within a round")


def details(result: Result) -> str:
    def row(label: str) -> list[str]:
        found = rates(result, label)
        return [label, *(spread.cell(values, "/s") for values in found.values()),
                spread.ratio_to_best(found["muster"], {peer: found[peer] for peer in PEERS}, is_rate=True)]

    head = ["Pattern", *PROGRAMS, "muster's rate, within a round"]
    return "\n\n".join([method_sentence(result), table(head, map(row, result["runs"])), *series.notes(result)])
