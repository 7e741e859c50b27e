# SPDX-License-Identifier: Apache-2.0
"""The README's tables. They show muster beside a peer, without ranges, and name the release of each figure.

The benchmarks `clusters` and `removal` have a table each. Three others share the table of messages."""

import statistics
from typing import Any, Optional, Sequence

from . import clusters, durable, patterns, removal, round_trips
from .clusters import freezes, report, updates
from .clusters.outcomes import Outcome, was_saturated
from .clusters.systems import DEFAULTS, MEMBERLIST, MUSTER, THROUGHPUT
from .markdown import figure, replace_block, replace_rows, table
from .removal_report import CRASH_AFTER, FREEZE, KILL, TUNED, is_tie

Result = dict[str, Any]
Row = list[str]

_CLUSTER_MEASURES = {updates.NAME: "Updates gossiped to all", "SIGSTOP, idle": "Frozen node suspected",
                     freezes.REMOVAL: "Removed by all", "idle": "Idle packets per node"}
_REACTIONS = {"Frozen: suspected": ("suspected", FREEZE), "Frozen: removed": ("removed", FREEZE),
              "Killed: removed": ("removed", KILL)}


def _release(result: Result) -> str:
    return str(result["build"]["version"])


def _seconds(ms: Optional[float]) -> str:
    return "missed" if ms is None else f"{figure(ms / 1000)} s"


def _with_saturation(text: str, outcome: Outcome) -> str:
    return f"{text} {report.SATURATION_SIGN}" if was_saturated(outcome) else text


def _cluster_cell(measurement: str, outcome: Optional[Outcome]) -> str:
    if not outcome or "mark" in outcome:
        return str(outcome["mark"]) if outcome else "not measured"
    figures = outcome["figures"]
    if measurement == updates.NAME:
        text = report.sustained_rate({"figures": figures})  # without the range of its searches
    elif measurement == "idle":
        text = f"{figure(figures['packets_per_s'])}/s"
    else:
        text = _seconds(figures["p50_ms"])
    return _with_saturation(text, outcome)


def by_size(result: Result) -> str:
    sizes = sorted({run["nodes"] for run in result["runs"]})

    def cells(measurement: str, library: str, tuning: str) -> Row:
        found = {run["nodes"]: run["measurements"].get(measurement) for run in result["runs"]
                 if (run["library"], run["tuning"]) == (library, tuning)}
        return [_cluster_cell(measurement, found.get(nodes)) for nodes in sizes]

    rows = []
    for measurement, title in _CLUSTER_MEASURES.items():
        rows.append([title, f"{MUSTER} {_release(result)}", *cells(measurement, MUSTER, DEFAULTS)])
        rows.append(["", MEMBERLIST, *cells(measurement, MEMBERLIST, DEFAULTS)])
        if measurement == updates.NAME:  # memberlist's defaults limit its rate
            rows.append(["", f"{MEMBERLIST}, tuned", *cells(measurement, MEMBERLIST, THROUGHPUT)])
    return table(["Default settings", "", *(f"{nodes} nodes" for nodes in sizes)], rows)


def tuned(result: Result) -> str:
    rows = []
    for flag in (CRASH_AFTER, TUNED):
        pair = result["pairs"][flag]
        if MEMBERLIST not in pair:
            raise ValueError("the headline needs memberlist; run src/tools/setup peers")
        for library, name in ((MUSTER, f"{MUSTER} {_release(result)} `{flag}`"), (MEMBERLIST, f"{MEMBERLIST}, tuned")):
            point = pair[library]
            row = [_with_saturation(name, point), _seconds(point["pause_ms"])]
            for reaction, fault in _REACTIONS.values():
                times = point[reaction][fault]
                is_tied = library == MUSTER and is_tie(times, pair[MEMBERLIST][reaction][fault])
                row.append(_seconds(times["p50_ms"]) + (" (a tie)" if is_tied else ""))
            rows.append(row)
    return table([f"{result['nodes']} nodes, equal packets", "Tolerated pause", *_REACTIONS], rows)


def _median(values: Sequence[float], unit: str = "/s") -> str:
    return figure(statistics.median(values)) + unit


def _of_patterns(result: Result) -> dict[str, Row]:
    rates = patterns.rates(result, patterns.HEADLINE.label)
    if missing := [peer for peer in patterns.PEERS if not rates[peer]]:
        raise ValueError(f"the headline needs {' and '.join(missing)}; run src/tools/setup peers bench")
    peer = max(patterns.PEERS, key=lambda peer: statistics.median(rates[peer]))
    return {"Tells on two nodes, half remote": [_median(rates["muster"]), f"{peer}: {_median(rates[peer])}"]}


def _of_round_trips(result: Result) -> dict[str, Row]:
    own, erlang = (round_trips.figures(result, "tls", side) for side in ("muster", "Erlang"))
    if not erlang:
        raise ValueError("the headline needs Erlang; run src/tools/setup peers")
    return {"Round trip with TLS": [_median(own, " µs"), f"Erlang: {_median(erlang, ' µs')}"]}


def _of_durable(result: Result) -> dict[str, Row]:
    rates = result["rates"]
    return {f"Durable {what}, 1 000 clients": [_median(rates[own]), f"plain SQL: {_median(rates[plain])}"]
            for what, own, plain in (("updates", "durable", "plain"), ("payments", "payment", "plain-payment"))}


_TABLES = {clusters.NAME: ("by-size", by_size), removal.NAME: ("tuned", tuned)}
# Each gives the cells of muster and of the peer, by workload.
_MESSAGES = {patterns.NAME: _of_patterns, round_trips.NAME: _of_round_trips, durable.NAME: _of_durable}
QUESTIONS = (*_TABLES, *_MESSAGES)


def updated(readme: str, result: Result) -> str:
    """Replaces the table or the rows of `result`, whose question is one of QUESTIONS."""
    question = result["question"]
    if question in _TABLES:
        block, table_of = _TABLES[question]
        return replace_block(readme, block, table_of(result))
    workloads = _MESSAGES[question](result)
    return replace_rows(readme, "messages", list(workloads),
                        ([workload, _release(result), *cells] for workload, cells in workloads.items()))
