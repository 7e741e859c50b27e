# SPDX-License-Identifier: Apache-2.0
"""The README's table. Five benchmarks supply its rows. Each shows muster and a peer, and names its conditions."""

import statistics
from typing import Any, Callable, NamedTuple

from . import clusters, durable, patterns, removal, removal_report, round_trips, spread
from .clusters import freezes, report, updates
from .clusters.outcomes import Outcome, was_saturated
from .clusters.systems import DEFAULTS, MEMBERLIST, MUSTER, THROUGHPUT
from .markdown import figure

BLOCK = "headline"

Result = dict[str, Any]
Row = list[str]  # the measure, its conditions, muster's figure, the peer, and its figure

_TUNINGS = {DEFAULTS: "default settings", THROUGHPUT: "both tuned for throughput"}
_PAIR = "2 processes with 1 worker each"


def _cluster_row(result: Result, measure: str, tuning: str, measurement: str, key: str) -> Row:
    """For the largest cluster in which both have the figure. One whose CPUs were not saturated is preferred.

    That does not apply to a highest rate, which may end where the CPUs do."""
    is_rate = key == "per_s"

    def text(outcome: Outcome) -> str:
        figures = outcome["figures"]
        if is_rate:
            return report.sustained_rate(outcome)
        if key == "p50_ms":
            return report.median_and_range(figures, " s", scale=1 / 1000)
        return f"{figure(figures[key] / 1000)} s ({figure(figures['too_long_ms'] / 1000)} s is too long)"

    found = {(run["nodes"], run["library"]): outcome for run in result["runs"] if run["tuning"] == tuning
             if (outcome := run["measurements"].get(measurement, {})).get("figures", {}).get(key) is not None}
    pairs = {nodes: (own, found[nodes, MEMBERLIST]) for (nodes, library), own in found.items()
             if library == MUSTER and (nodes, MEMBERLIST) in found}
    if not pairs:
        return [measure, _TUNINGS[tuning], "not measured", "", ""]

    saturated = {nodes: [library for library, outcome in zip((MUSTER, MEMBERLIST), pair) if was_saturated(outcome)]
                 for nodes, pair in pairs.items()}
    nodes = max(pairs, key=lambda nodes: (is_rate or not saturated[nodes], nodes))
    own, peer = pairs[nodes]
    conditions = f"{nodes} nodes, {_TUNINGS[tuning]}"
    if trials := [count for outcome in (own, peer) for name in ("samples", "trials")
                  if not is_rate and (count := outcome["figures"].get(name))]:
        counts = " and ".join(map(str, dict.fromkeys(trials)))
        conditions += f", {counts} trial{'' if counts == '1' else 's'}"
    if saturated[nodes]:
        conditions += f"; CPUs full for {' and '.join(saturated[nodes])}"
    return [measure, conditions, text(own), MEMBERLIST, text(peer)]


def _of_clusters(result: Result) -> list[Row]:
    rates = [_cluster_row(result, "Gossip throughput: metadata updates that all members see", tuning, updates.NAME,
                          "per_s") for tuning in (DEFAULTS, THROUGHPUT)]
    times = (("a frozen node is first suspected", "SIGSTOP, idle", "p50_ms"),
             ("all have removed it", freezes.REMOVAL, "p50_ms"),
             ("longest pause without removal", freezes.PAUSES["removed"], "tolerated_ms"))
    return rates + [_cluster_row(result, f"Failure detection: {measure}", DEFAULTS, measurement, key)
                    for measure, measurement, key in times]


def _of_patterns(result: Result) -> list[Row]:
    rates = patterns.rates(result, patterns.HEADLINE.label)
    if missing := [peer for peer in patterns.PEERS if not rates[peer]]:
        raise ValueError(f"the headline needs {' and '.join(missing)}; run src/tools/setup peers bench")
    peer = max(patterns.PEERS, key=lambda peer: statistics.median(rates[peer]))
    return [["Tells between random actors", f"{_PAIR}, without TLS; half of the tells stay in their process",
             spread.cell(rates["muster"], "/s"), peer, spread.cell(rates[peer], "/s")]]


def _of_round_trips(result: Result) -> list[Row]:
    own, erlang = (spread.cell(round_trips.figures(result, "tls", side), " µs") for side in ("muster", "Erlang"))
    if not erlang:
        raise ValueError("the headline needs Erlang; run src/tools/setup peers")
    return [["A round trip between two actors", f"{_PAIR}, TLS 1.3 for both systems", own, "Erlang", erlang]]


def _of_durable(result: Result) -> list[Row]:
    def row(measure: str, own: str, plain: str, peer: str) -> Row:
        own_rate, plain_rate = (spread.cell(result["rates"][case], "/s") for case in (own, plain))
        return [measure, "1 node, 1 000 clients, a local PostgreSQL", own_rate, peer, plain_rate]

    return [row("Updates of durable entities", "durable", "plain", "plain SQL, 8 connections"),
            row("Payments between two durable entities", "payment", "plain-payment",
                "one SQL statement, 8 connections")]


class Rows(NamedTuple):
    subjects: tuple[str, ...]  # with which its rows begin
    of: Callable[[Result], list[Row]]


ROWS = {clusters.NAME: Rows(("Gossip throughput", "Failure detection"), _of_clusters),
        removal.NAME: Rows((removal_report.SUBJECT,), removal_report.headline_rows),
        patterns.NAME: Rows(("Tells between",), _of_patterns),
        round_trips.NAME: Rows(("A round trip",), _of_round_trips),
        durable.NAME: Rows(("Updates of durable", "Payments"), _of_durable)}
