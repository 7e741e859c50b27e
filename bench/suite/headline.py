# SPDX-License-Identifier: Apache-2.0
"""The README's tables. They show muster beside a peer, without ranges or signs, and name the release of each figure.

One run of `bench/run --headline` fills the first table. Four other benchmarks share the table of messages."""

import statistics
from typing import Any, Sequence

from . import defaults_tells, durable, links, patterns, round_trips
from .clusters import overview
from .links import report as link_report
from .links.situations import TIME
from .markdown import figure, replace_block, replace_rows
from .programs import RELEASE_DEFAULTS

Result = dict[str, Any]
Row = list[str]

_LAN_ROUND_TRIP_MS = 0.2
_RELEASE_FLAG = f"--defaults={RELEASE_DEFAULTS}"


def _release(result: Result) -> str:
    return str(result["build"]["version"])


def _median(values: Sequence[float], unit: str = "/s") -> str:
    return figure(statistics.median(values)) + unit


def _of_tells(result: Result) -> dict[str, Row]:
    rates = defaults_tells.rates(result)
    if missing := [peer for peer in patterns.PEERS if not rates[peer]]:
        raise ValueError(f"the headline needs {' and '.join(missing)}; run src/tools/setup peers bench")
    peer = max(patterns.PEERS, key=lambda peer: statistics.median(rates[peer]))
    own = _median(rates[defaults_tells.WITH_DEFAULTS])
    return {f"Tells on two nodes, half remote, `{_RELEASE_FLAG}`": [own, f"{peer}: {_median(rates[peer])}"]}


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
    own, plain = (_median(link_report.values(result, "defaults", _LAN_ROUND_TRIP_MS, side), TIME)
                  for side in (links.MUSTER, links.TCP))
    return {f"Ask beside a stream, 100 Mbit/s LAN, `{_RELEASE_FLAG}`": [own, f"plain TCP: {plain}"]}


# Each gives the cells of muster and of the peer, by workload.
_MESSAGES = {defaults_tells.NAME: _of_tells, round_trips.NAME: _of_round_trips, durable.NAME: _of_durable,
             link_report.DEFAULTS_PART: _of_links}
QUESTIONS = (overview.NAME, *_MESSAGES)


def updated(readme: str, result: Result) -> str:
    """Replaces the block or the rows of `result`, whose question is one of QUESTIONS."""
    question = result["question"]
    if question == overview.NAME:
        return replace_block(readme, "by-size", overview.by_size(result))
    workloads = _MESSAGES[question](result)
    # A row replaces its predecessor even if that one was measured with other defaults.
    subjects = [workload.removesuffix(f"`{_RELEASE_FLAG}`") for workload in workloads]
    return replace_rows(readme, "messages", subjects,
                        ([workload, _release(result), *cells] for workload, cells in workloads.items()))
