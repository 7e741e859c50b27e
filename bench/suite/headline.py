# SPDX-License-Identifier: Apache-2.0
"""The README's table. Three benchmarks supply its rows, and each shows muster beside its best peer."""

import statistics
from typing import Any, Callable

from . import clusters, patterns, store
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


def _pattern_row(result: Result, pattern: str) -> Row:
    (row,) = (row for row in result["rows"] if (row["pattern"], row["nodes"], row["workers"]) == (pattern, 2, 1))
    if missing := [peer for peer in patterns.PEERS if peer not in row["rates"]]:
        raise ValueError(f"the headline needs {' and '.join(missing)}; run src/tools/setup peers")
    rates = {library: statistics.median(rounds) for library, rounds in row["rates"].items()}
    peer = max(patterns.PEERS, key=rates.__getitem__)
    text = FORMATS["msgs_per_s"] if pattern == "mesh" else lambda rate: f"{figure(1e6 / rate)} µs"
    return ["2 nodes", text(rates["muster"]), peer, text(rates[peer])]


def _of_patterns(result: Result) -> list[Row]:
    return [["Tells between random actors", *_pattern_row(result, "mesh")],
            ["A round trip between two actors", *_pattern_row(result, "pingpong")]]


def _of_store(result: Result) -> list[Row]:
    own, plain = (f"{figure(statistics.median(result['rates'][case]))}/s" for case in ("batched", "plain-8"))
    return [["Durable updates through the entity store", "PostgreSQL", own, "a transaction each, 8 connections", plain]]


ROWS: dict[str, Callable[[Result], list[Row]]] = {
    clusters.NAME: _of_clusters, patterns.NAME: _of_patterns, store.NAME: _of_store}
