# SPDX-License-Identifier: Apache-2.0
"""The README's tables. They show muster beside a peer, without ranges or signs, and name the release of each figure.

One run of `bench/run --headline` fills the first table. Two other benchmarks share the table of messages."""

import statistics
from typing import Any, Sequence

from . import awaited_tells, links, series
from .actors import ZEROMQ
from .clusters import overview
from .links import report as link_report
from .links.situations import TIME
from .markdown import figure, replace_block, replace_rows

Result = dict[str, Any]
Row = list[str]

_LAN_ROUND_TRIP_MS = 0.2


def _median(values: Sequence[float], unit: str) -> str:
    return figure(statistics.median(values)) + unit


def _of_awaited_tells(result: Result) -> dict[str, Row]:
    rows = {}
    for workload, (case, way) in awaited_tells.OF_README.items():
        own, peer = (series.values(result, case, side, "msgs_per_s") for side in (way, ZEROMQ.name))
        if not peer:
            raise ValueError(f"the README needs {ZEROMQ.name}; run src/tools/setup peers")
        cells = [_median([1e6 / rate for rate in rates], " µs") if case == awaited_tells.ROUND_TRIP
                 else _median(rates, "/s") for rates in (own, peer)]
        rows[workload] = [cells[0], f"{ZEROMQ.name}: {cells[1]}"]
    return rows


def _of_links(result: Result) -> dict[str, Row]:
    own, plain = (_median(link_report.values(result, "beside", _LAN_ROUND_TRIP_MS, side), TIME)
                  for side in (links.MUSTER, links.TCP))
    return {"Ask beside a stream, 100 Mbit/s LAN": [own, f"plain TCP: {plain}"]}


# Each gives the cells of muster and of the peer, by workload.
_MESSAGES = {awaited_tells.NAME: _of_awaited_tells, link_report.BESIDE_PART: _of_links}
QUESTIONS = (overview.NAME, *_MESSAGES)


def updated(readme: str, result: Result) -> str:
    """Replaces the block or the rows of `result`, whose question is one of QUESTIONS."""
    question = result["question"]
    if question == overview.NAME:
        return replace_block(readme, "by-size", overview.by_size(result))
    workloads = _MESSAGES[question](result)
    version = result["build"]["version"]
    return replace_rows(readme, "messages", list(workloads),
                        ([workload, version, *cells] for workload, cells in workloads.items()))
