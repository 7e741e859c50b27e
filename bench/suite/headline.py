# SPDX-License-Identifier: Apache-2.0
"""The README's table. Four benchmarks supply its rows, and each shows muster beside its best peer."""

import statistics
from typing import Any, Callable

from . import clusters, durable, patterns, round_trips
from .actor_report import FORMATS
from .clusters import systems, updates
from .markdown import figure

BLOCK = "headline"

Result = dict[str, Any]
Row = list[str]  # the measure, the workload, muster's figure, the peer, and its figure


def _cluster_row(result: Result, measurement: str, key: str, best: Callable[..., str]) -> Row:
    """The cells for the largest cluster in which muster and a memberlist both have the figure."""
    unit = " ms" if key.endswith("_ms") else "/s"
    for nodes in sorted({run["nodes"] for run in result["runs"]}, reverse=True):
        found = {run["system"]: run["measurements"].get(measurement, {}).get("figures", {}).get(key)
                 for run in result["runs"] if run["nodes"] == nodes}
        peers = [name for name in (systems.MEMBERLIST, systems.MEMBERLIST_TUNED) if found.get(name) is not None]
        if peers and found.get(systems.MUSTER) is not None:
            peer = best(peers, key=found.get)
            return [f"{nodes} nodes", figure(found[systems.MUSTER]) + unit, peer, figure(found[peer]) + unit]
    return ["not measured", "", "", ""]


def _of_clusters(result: Result) -> list[Row]:
    return [["Gossip throughput: metadata updates that all members see",
             *_cluster_row(result, updates.NAME, "per_s", max)],
            ["Failure detection: median time until a frozen node is unreachable (muster) or dead (memberlist)",
             *_cluster_row(result, "SIGSTOP, idle", "p50_ms", min)]]


def _of_patterns(result: Result) -> list[Row]:
    (row,) = (row for row in result["rows"] if (row["pattern"], row["nodes"], row["workers"]) == ("mesh", 2, 1))
    if missing := [peer for peer in patterns.PEERS if peer not in row["rates"]]:
        raise ValueError(f"the headline needs {' and '.join(missing)}; run src/tools/setup peers")
    rates = {library: statistics.median(rounds) for library, rounds in row["rates"].items()}
    peer = max(patterns.PEERS, key=rates.__getitem__)
    text = FORMATS["msgs_per_s"]
    return [["Tells between random actors", "2 nodes", text(rates["muster"]), peer, text(rates[peer])]]


def _of_round_trips(result: Result) -> list[Row]:
    sides = result["cases"]["pingpong"]
    if "Erlang" not in sides:
        raise ValueError("the headline needs Erlang; run src/tools/setup peers")
    own, erlang = (f"{figure(1e6 / statistics.median(sides[side]))} µs" for side in ("own uring", "Erlang"))
    return [["A round trip between two actors", "2 nodes", own, "Erlang", erlang]]


def _of_durable(result: Result) -> list[Row]:
    own, plain = (f"{figure(statistics.median(result['rates'][case]))}/s" for case in ("durable", "plain"))
    return [["Updates of durable entities, by 1 000 clients", "PostgreSQL", own, "plain SQL, 8 connections", plain]]


ROWS: dict[str, Callable[[Result], list[Row]]] = {
    clusters.NAME: _of_clusters, patterns.NAME: _of_patterns, round_trips.NAME: _of_round_trips,
    durable.NAME: _of_durable}
