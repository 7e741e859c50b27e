# SPDX-License-Identifier: Apache-2.0
"""How the cost of gossip and of a change grows with the number of nodes.

bench/gossip_throughput runs for each node count, in rounds, and every trial of every round counts. bench/message_level does so for large clusters,
in virtual time: there one round is enough."""

import math
import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

from .programs import google_benchmark_runs, told_by

RUN_SECONDS_MAX = 600


def gossip_figures(command: list) -> dict:
    """Of each kind of gossip in a run of bench/gossip_throughput: the rate of every trial, and the bytes of a frame."""
    figures = {}
    for run in google_benchmark_runs(command, RUN_SECONDS_MAX):
        kind = run["name"].partition("/")[0]
        figures.setdefault(f"{kind}s_a_second", []).append(run["items_per_second"])
        figures[f"{kind}_bytes"] = run["frame_bytes"]
    return figures


@dataclass(frozen=True)
class Line:
    """A line of a chart: what the program printed under `key`, once or for each trial."""

    name: str
    key: str
    # Of a trial's [first, all]: when all had seen it. None: the figure itself.
    place: int = 1


@dataclass(frozen=True)
class Scaling:
    name: str  # of its files
    title: str
    unit: str
    words: tuple
    counts: tuple  # of nodes
    lines: tuple
    trials: int = 5  # in a run
    rounds_max: int = 2
    program: str = "gossip_throughput"
    run: Callable[[list], dict] = gossip_figures


_GOSSIP = (("rounds at rest", "round"), ("deltas of reachability", "delta"), ("whole gossips", "envelope"), ("merges", "merge"))
_GOSSIP_COUNTS = (5, 10, 20, 50, 100, 200, 500, 1000, 2000, 10000)

SCALINGS = (
    Scaling("gossip", "Gossip that one core makes, encodes, decodes and takes", "a second", ("trial_ms=50",), _GOSSIP_COUNTS,
            tuple(Line(name, f"{kind}s_a_second") for name, kind in _GOSSIP)),
    Scaling("gossip-bytes", "The size of one frame of gossip", "bytes", ("trials=1", "trial_ms=1"), _GOSSIP_COUNTS,
            tuple(Line(name, f"{kind}_bytes") for name, kind in _GOSSIP[:3]), rounds_max=1),
    Scaling("large-clusters", "What a change takes and costs in large clusters, in virtual time", "as each line says",
            ("ask=join,change,changes,death",), (100, 1000, 2000), (
                Line("one leaves: seen by every node, ms", "leave_seen_ms"),
                Line("one loses its power: unreachable for every node, ms", "power_loss_unreachable_ms"),
                Line("one change, bytes for each node", "bytes_a_change"),
                Line("each further changed member, bytes for each node", "bytes_a_further_member")),
            trials=10, rounds_max=1, program="message_level", run=lambda command: told_by(command, RUN_SECONDS_MAX)),
)


def values_of(line: Line, runs: list) -> list:
    """Every trial of every run, sorted."""
    values = []
    for run in runs:
        told = run.get(line.key, [])
        values += [trial[line.place] if isinstance(trial, list) else trial for trial in (told if isinstance(told, list) else [told])]
    return sorted(values)


def summary(values: list) -> dict:
    """The 99th of 100 is the largest of fewer than a hundred."""
    return {"trials": len(values), "p50": statistics.median(values), "p99": values[math.ceil(0.99 * len(values)) - 1],
            "min": values[0], "max": values[-1]}


def asked(scaling: Scaling, quick: bool, counts: tuple = ()) -> tuple:
    """The node counts that are measured. `counts`: the user's. Quick: the smallest cluster."""
    return tuple(sorted(set(counts or scaling.counts)))[:1 if quick else None]


def measure(scaling: Scaling, program: Path, rounds: int, quick: bool, say: Callable[[str], None], counts: tuple = ()) -> dict:
    """Every round asks all node counts, so that a slow phase of the machine meets them all. Quick: one trial."""
    rounds = 1 if quick else min(rounds, scaling.rounds_max)
    runs = {count: [] for count in asked(scaling, quick, counts)}
    for number in range(rounds):
        for count, told in runs.items():
            # Of two words with one key the programs take the first.
            command = [str(program), f"nodes={count}", *scaling.words, f"trials={1 if quick else scaling.trials}"]
            told.append(scaling.run(command))
        say(f"round {number + 1} of {rounds}")
    points = [{"nodes": nodes, "lines": [{"name": line.name, **summary(values_of(line, told))} for line in scaling.lines]}
              for nodes, told in runs.items()]
    return {"question": scaling.name, "title": scaling.title, "unit": scaling.unit, "points": points}
