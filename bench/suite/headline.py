# SPDX-License-Identifier: Apache-2.0
"""The README's tables. They show muster beside a peer, without ranges or signs, and name the release of each figure.

`bench/run --headline` has a table of its own. Four other benchmarks share the table of messages."""

import statistics
from typing import Any, Sequence

from . import durable, links, patterns, round_trips
from .clusters import overview
from .links import report as link_report
from .links.situations import SITUATIONS
from .markdown import figure, replace_block, replace_rows

Result = dict[str, Any]
Row = list[str]

_LAN_ROUND_TRIP_MS = 0.2


def _release(result: Result) -> str:
    return str(result["build"]["version"])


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
    own, plain = _median(rates["payment"]), _median(rates["plain-payment"])
    return {"Stored payments, 1 000 clients": [own, f"plain SQL: {plain}"]}


def _of_links(result: Result) -> dict[str, Row]:
    def cell(name: str, side: str) -> str:
        return _median(link_report.values(result, name, _LAN_ROUND_TRIP_MS, side), SITUATIONS[name].unit)

    return {workload: [cell(name, links.MUSTER), f"plain TCP: {cell(name, links.TCP)}"]
            for workload, name in (("Ask beside a stream, 100 Mbit/s LAN", "beside"),
                                   ("The same with `--fair-queues`", "fair"))
            if name in result["method"]["situations"]}


# Each gives the cells of muster and of the peer, by workload.
_MESSAGES = {patterns.NAME: _of_patterns, round_trips.NAME: _of_round_trips, durable.NAME: _of_durable,
             links.NAME: _of_links, link_report.FAIR_PART: _of_links}
QUESTIONS = (overview.NAME, *_MESSAGES)


def updated(readme: str, result: Result) -> str:
    """Replaces the block or the rows of `result`, whose question is one of QUESTIONS."""
    question = result["question"]
    if question == overview.NAME:
        return replace_block(readme, "by-size", overview.by_size(result))
    workloads = _MESSAGES[question](result)
    return replace_rows(readme, "messages", list(workloads),
                        ([workload, _release(result), *cells] for workload, cells in workloads.items()))
