# SPDX-License-Identifier: Apache-2.0
"""The README's table: the main figures of several benchmarks, each beside its peer and without a range."""

import functools
import statistics
from typing import Any, Iterator, Mapping, Optional, Sequence

from . import clusters, durable, links, messages, series
from .clusters import changes, failovers, freezes, report, suspicions, updates
from .clusters.outcomes import Outcome
from .clusters.systems import BROADCASTS, DEFAULTS, EQUAL_PACKETS, MEMBERLIST, MUSTER, Setup
from .links import report as link_report
from .links.situations import SITUATIONS
from .markdown import figure, table

Result = dict[str, Any]
Row = list[str]

_NODES = 10  # on two cores, 100 nodes of memberlist give no reliable rate of updates


def _row(title: str, own: Sequence[float], peer_name: str, peer: Sequence[float], unit: str) -> Row:
    if not peer:
        raise ValueError(f"the README needs {peer_name}; run src/tools/setup bench")
    return [title, figure(statistics.median(own)) + unit, f"{peer_name}: {figure(statistics.median(peer))}{unit}"]


def _cell(outcome: Optional[Outcome], key: str) -> str:
    """A median alone would hide full cores, and trials that did not end."""
    if key != "p50_ms":
        return report.cell(outcome, key)
    missed = (outcome or {}).get("figures", {}).get("missed")
    return report.signed_cell(outcome, key) + (f" ({missed} missed)" if missed else "")


def _cluster_row(result: Result, title: str, measurement: str, key: str = "p50_ms", tuning: str = EQUAL_PACKETS,
                 peer_name: str = MEMBERLIST) -> Row:
    """Without a `peer_name`, memberlist has no such figure."""
    own, peer = (report.outcome_of(result, setup, _NODES, measurement)
                 for setup in (Setup(MUSTER, DEFAULTS), Setup(MEMBERLIST, tuning)))
    if not own or (peer_name and not peer):
        raise ValueError(f"the README needs clusters of {_NODES} nodes")
    return [title, _cell(own, key), f"{peer_name}: {_cell(peer, key)}" if peer_name else ""]


def _of_detection(result: Result) -> Iterator[Row]:
    row = functools.partial(_cluster_row, result)
    yield row(f"One of {_NODES} nodes freezes, and is suspected", suspicions.SUSPICION,
              peer_name=f"a line in {MEMBERLIST}'s log")
    yield row("It is unreachable", suspicions.UNREACHABLE, peer_name="")
    yield row("False suspicions per node-hour", suspicions.SUSPICION, "false_per_node_hour")
    yield row("All have removed a killed process", failovers.KILLED.removal)
    yield row("Its keys are back", failovers.KILLED.keys, peer_name="")
    yield row("CPU time of an idle node", "idle", "cpu_ms_per_s")
    yield row("Packets of an idle node", "idle", "packets_per_s", DEFAULTS, f"{MEMBERLIST}'s defaults")


def _of_clusters(result: Result) -> Iterator[Row]:
    row = functools.partial(_cluster_row, result)
    yield row("All have removed a frozen node", freezes.REMOVAL)
    yield row(f"A join reaches {_NODES} nodes", changes.JOINS)
    yield row(f"Updates that reach {_NODES} nodes", updates.NAME, "per_s", BROADCASTS, f"{MEMBERLIST}'s broadcasts")


_MESSAGE_ROWS = {
    messages.NAME: (("Tells to plain handlers", messages.STREAM, messages.PLAIN),
                    ("Tells to coroutines", messages.STREAM, messages.COROUTINE),
                    ("Tells to coroutines that suspend", messages.SUSPENDING, messages.COROUTINE),
                    ("Tells of 1 MiB, without a copy", messages.LARGE_STREAM, messages.UNCOPIED),
                    ("Round trip of an ask", messages.ROUND_TRIP, messages.COROUTINE),
                    ("Asks, 256 in flight", messages.MANY_ASKS, messages.PLAIN)),
    messages.ENCRYPTED: (("Tells with TLS", messages.STREAM, messages.PLAIN),
                         ("Asks with TLS, 256 in flight", messages.MANY_ASKS, messages.PLAIN))}


def _of_messages(result: Result) -> Iterator[Row]:
    zeromq = messages.ZEROMQ_SIDE[result["question"]]
    for title, case, way in _MESSAGE_ROWS[result["question"]]:
        own, peer = (series.values(result, case, side, "msgs_per_s") for side in (way, zeromq))
        if own and case == messages.ROUND_TRIP:
            yield _row(title, [1e6 / rate for rate in own], zeromq, [1e6 / rate for rate in peer], " µs")
        elif own:
            yield _row(title, own, zeromq, peer, "/s")


# A title, a situation and its round trip in ms.
_LINK_ROWS = (("Ask on a full 100 Mbit/s link", "beside", 0.2),
              ("First ask with TLS, over 30 ms", "first", 30),
              ("Handover of entities, over 30 ms", "leave", 30))


def _of_links(result: Result) -> Iterator[Row]:
    for title, name, round_trip_ms in _LINK_ROWS:
        own, plain = (link_report.values(result, name, round_trip_ms, side) for side in (links.MUSTER, links.TCP))
        if own:
            yield _row(title, own, links.TCP, plain, SITUATIONS[name].unit)


def _of_durable(result: Result) -> Iterator[Row]:
    for title, case in (("1 000 clients", durable.MANY_CLIENTS), ("one client", durable.ONE_CLIENT)):
        own, plain = durable.rates(result, case)
        yield _row(f"Durable turns, {title}", own, durable.PLAIN_SQL, plain, "/s")


_ROWS = {clusters.DETECTION: _of_detection, clusters.NAME: _of_clusters, messages.NAME: _of_messages,
         messages.ENCRYPTED: _of_messages, links.NAME: _of_links, durable.NAME: _of_durable}


def _trials(result: Result) -> list[int]:
    if result["question"] not in clusters.TITLES:
        return [part["method"]["rounds"] for part in series.parts(result)]
    return [outcome["figures"]["samples"] for run in result["runs"] if run["nodes"] == _NODES
            for name, outcome in run["measurements"].items()
            if name in (suspicions.SUSPICION, freezes.REMOVAL, changes.JOINS) and "figures" in outcome]


def figures(results: Mapping[str, Result]) -> str:
    """The rows of those benchmarks that `results` has, by name. Raises ValueError if a peer is missing."""
    shown = [results[name] for name in _ROWS if name in results]
    if not shown:
        return ""
    rows = [row for result in shown for row in _ROWS[result["question"]](result)]
    least, most = (end((count for result in shown for count in _trials(result)), default=0) for end in (min, max))
    text = f"Medians of {least if least == most else f'{least} to {most}'} trials"
    if clusters.NAME in results:
        text += "; the updates are from one search. "
        text += f"The comparison is with {report.memberlist_release(results[clusters.NAME])}"
    cells = table(["", MUSTER, "Peer"], rows)
    return f"{cells}\n\n{text}." + (f" {report.SATURATION_NOTE}" if report.SATURATION_SIGN in cells else "")
