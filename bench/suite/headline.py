# SPDX-License-Identifier: Apache-2.0
"""The README's tables. They show muster beside a peer, without ranges or signs, and name the release of each figure.

The benchmark `clusters` has a table, and `removal` a paragraph. Three others share the table of messages."""

import statistics
from typing import Any, Optional, Sequence

from . import clusters, durable, patterns, removal, round_trips
from .clusters import freezes, report, updates
from .clusters.outcomes import SATURATED, Outcome, was_saturated
from .clusters.systems import DEFAULTS, MEMBERLIST, MUSTER, SLOWED, THROUGHPUT
from .markdown import figure, replace_block, replace_rows, table
from .removal_report import FREEZE, RECOMMENDED

Result = dict[str, Any]
Row = list[str]

# For each measurement: the title of its row, and its name in a sentence.
_CLUSTER_MEASURES = {updates.NAME: ("Updates gossiped to all", "the updates"),
                     "SIGSTOP, idle": ("A frozen node is suspected after", "the suspicion"),
                     freezes.REMOVAL: ("It is removed after", "the removal"),
                     "idle": ("Idle packets per node", "the idle cluster")}


def _release(result: Result) -> str:
    return str(result["build"]["version"])


def _seconds(ms: Optional[float]) -> str:
    return "missed" if ms is None else f"{figure(ms / 1000)} s"


def _cluster_cell(measurement: str, outcome: Optional[Outcome]) -> str:
    if not outcome:
        return "not measured"
    if "mark" in outcome:
        return "failed on full cores" if outcome["mark"] == SATURATED else str(outcome["mark"])
    figures = outcome["figures"]
    if measurement == updates.NAME:
        return report.sustained_rate({"figures": figures})  # without the range of its searches
    if measurement == "idle":
        return f"{figure(figures['packets_per_s'])}/s"
    return _seconds(figures["p50_ms"])


def _by_nodes(result: Result, measurement: str, library: str, tuning: str = DEFAULTS) -> dict[int, Outcome]:
    return {run["nodes"]: run["measurements"][measurement] for run in result["runs"]
            if (run["library"], run["tuning"]) == (library, tuning) and measurement in run["measurements"]}


def _peer_size(result: Result, sizes: Sequence[int]) -> int:
    """The largest of the clusters for which memberlist has the most figures."""
    def figures_at(nodes: int) -> int:
        return sum("figures" in _by_nodes(result, name, MEMBERLIST).get(nodes, {}) for name in _CLUSTER_MEASURES)

    return max(reversed(sizes), key=figures_at)


def _full_cores(result: Result, peer_size: int) -> str:
    """A sentence that names the figures which the machine has limited, or nothing."""
    limited = []
    for measurement, (_, name) in _CLUSTER_MEASURES.items():
        own, peer = ([nodes for nodes, outcome in _by_nodes(result, measurement, library).items()
                      if was_saturated(outcome)] for library in (MUSTER, MEMBERLIST))
        if own:
            limited.append(f"for {name} from {min(own)} nodes on")
        if peer_size in peer and not (own and min(own) <= peer_size):
            limited.append(f"for {name} in {MEMBERLIST}")
    return f"The cores were full {', and '.join(limited)}." if limited else ""


def by_size(result: Result) -> str:
    sizes = sorted({run["nodes"] for run in result["runs"]})
    peer_size = _peer_size(result, sizes)
    rows = []
    for measurement, (title, _) in _CLUSTER_MEASURES.items():
        own = _by_nodes(result, measurement, MUSTER) | _by_nodes(result, measurement, MUSTER, SLOWED)
        peer = _cluster_cell(measurement, _by_nodes(result, measurement, MEMBERLIST).get(peer_size))
        if measurement == updates.NAME:  # memberlist's defaults limit its rate
            tuned_peer = _by_nodes(result, measurement, MEMBERLIST, THROUGHPUT).get(peer_size)
            peer += f"; tuned {_cluster_cell(measurement, tuned_peer)}"
        rows.append([title, *(_cluster_cell(measurement, own.get(nodes)) for nodes in sizes), peer])
    slowed = _by_nodes(result, "idle", MUSTER, SLOWED)
    head = [f"{MUSTER} {_release(result)}, default settings",
            *(f"{nodes} nodes, {SLOWED}" if nodes in slowed else f"{nodes} nodes" for nodes in sizes),
            f"{MEMBERLIST}, {peer_size} nodes"]
    return "\n\n".join(filter(None, [table(head, rows), _full_cores(result, peer_size)]))


def tuned(result: Result) -> str:
    pair = result["pairs"][RECOMMENDED]
    if MEMBERLIST not in pair:
        raise ValueError("the headline needs memberlist; run src/tools/setup peers")
    own, peer = ([_seconds(pair[library][reaction][FREEZE]["p50_ms"]) for reaction in ("suspected", "removed")]
                 for library in (MUSTER, MEMBERLIST))
    load = " The cores were full." if any(map(was_saturated, pair.values())) else ""
    return (f"Removal waits so that a node can survive a pause. With `{RECOMMENDED}`, {result['nodes']} nodes of "
            f"{MUSTER} {_release(result)} suspect a frozen one after {own[0]} and remove it after {own[1]}. "
            f"{MEMBERLIST}, tuned to match, takes {peer[0]} and {peer[1]}.{load}")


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
    return {f"Stored {what}, 1 000 clients": [_median(rates[own]), f"plain SQL: {_median(rates[plain])}"]
            for what, own, plain in (("updates", "durable", "plain"), ("payments", "payment", "plain-payment"))}


_BLOCKS = {clusters.NAME: ("by-size", by_size), removal.NAME: ("tuned", tuned)}
# Each gives the cells of muster and of the peer, by workload.
_MESSAGES = {patterns.NAME: _of_patterns, round_trips.NAME: _of_round_trips, durable.NAME: _of_durable}
QUESTIONS = (*_BLOCKS, *_MESSAGES)


def updated(readme: str, result: Result) -> str:
    """Replaces the block or the rows of `result`, whose question is one of QUESTIONS."""
    question = result["question"]
    if question in _BLOCKS:
        block, content_of = _BLOCKS[question]
        return replace_block(readme, block, content_of(result))
    workloads = _MESSAGES[question](result)
    return replace_rows(readme, "messages", list(workloads),
                        ([workload, _release(result), *cells] for workload, cells in workloads.items()))
