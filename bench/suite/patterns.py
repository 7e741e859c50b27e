# SPDX-License-Identifier: Apache-2.0
"""The benchmark `patterns`: actors that tell and ask each other, in muster, Erlang and CAF."""

import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable

from . import erlang
from .actor_report import FORMATS, method_sentence
from .actors import Method
from .markdown import figure, table
from .programs import RUN_SECONDS_MAX, machine, told_by

NAME = "patterns"
TITLE = "Actors that tell and ask each other"

Result = dict[str, Any]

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


PATTERNS = {
    "pingpong": Pattern("pairs"),
    "1 000 pairs": Pattern("pairs", 1000),
    "bank": Pattern("bank", 1000),
    "ring, 1 token": Pattern("ring", 1, 1000),
    "ring, 1 000 tokens": Pattern("ring", 1000, 1000),
    "mesh": Pattern("mesh", 10_000, 100_000),
    "skynet": Pattern("skynet", 1, 100_000),
}


def tunings_of(peer: str, nodes: int) -> list[str]:
    return ["", TUNINGS[peer]] if nodes == 2 else [""]


def rate_of(build: Path, library: str, tuning: str, words: list[str], nodes: int, workers: int) -> float:
    """One run. `words` name the same nodes and workers."""
    path = build / PROGRAMS[library]
    if library != "Erlang":
        return float(told_by([str(path), *tuning.split(), *words], RUN_SECONDS_MAX)["ops_per_s"])
    arguments = (path.parent, ["+S", str(workers), *tuning.split()], words, path.stem)
    return (erlang.run(*arguments) if nodes == 2 else erlang.run_alone(*arguments))["ops_per_s"]


def _compare(build: Path, method: Method, pattern: Pattern, nodes: int, workers: int) -> Result:
    words = [*pattern.words(nodes, method.quick), f"nodes={nodes}", f"workers={workers}", *method.window_words]

    def run(library: str, tuning: str) -> float:
        return rate_of(build, library, tuning, words, nodes, workers)

    rates = {"muster": [run("muster", "")]}
    tunings = {"muster": ""}
    for peer in (peer for peer in PEERS if (build / PROGRAMS[peer]).is_file()):
        rate, tunings[peer] = max((run(peer, one), one) for one in tunings_of(peer, nodes))
        rates[peer] = [rate]
    order = list(rates)
    for _ in range(1, method.rounds):
        order.reverse()
        for library in order:
            rates[library].append(run(library, tunings[library]))
    return {"nodes": nodes, "workers": workers, "rates": rates, "tunings": tunings}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of patterns.json. Raises rounds.Failed."""
    hardware = machine()
    rows = []
    for nodes, workers in SETUPS:
        for name, pattern in PATTERNS.items():
            say(f"{name}, nodes={nodes} workers={workers}")
            rows.append({"pattern": name, **_compare(build, method, pattern, nodes, workers)})
    return {"question": NAME, "title": TITLE, "machine": hardware,
            "method": {**vars(method), "warmup_ms": method.warmup_ms}, "rows": rows}


def _rate(row: Result, library: str) -> str:
    return FORMATS["msgs_per_s"](statistics.median(row["rates"][library])) if library in row["rates"] else ""


def _ratios(row: Result) -> list[str]:
    rates = row["rates"]
    return [figure(statistics.median(own / other for own, other in zip(rates["muster"], rates[peer])), 2)
            if peer in rates else "" for peer in PEERS]


def details(result: Result) -> str:
    rows = ([row["pattern"], str(row["nodes"]), str(row["workers"]), *(_rate(row, one) for one in PROGRAMS),
             *_ratios(row)] for row in result["rows"])
    head = ["Pattern", "Nodes", "Workers", *PROGRAMS, *(f"Ratio to {peer}" for peer in PEERS)]
    return f"{method_sentence(result)}\n\n{table(head, rows)}"
