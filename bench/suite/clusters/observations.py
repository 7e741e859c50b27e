# SPDX-License-Identifier: Apache-2.0
"""What the nodes of a cluster have reported, on the driver's clock."""

from collections import defaultdict
from typing import Iterable

from .delays import NEVER


class Observations:
    def __init__(self) -> None:
        self._first: defaultdict[tuple[str, int], dict[int, float]] = defaultdict(dict)  # by kind and subject
        self._tallies: dict[tuple[int, int], int] = {}  # by series and observer
        # Of the events that recur: each time and observer, by kind and subject.
        self._reports: defaultdict[tuple[str, int], list[tuple[float, int]]] = defaultdict(list)
        self._faults: defaultdict[int, dict[float, float]] = defaultdict(dict)  # the end of each, by node and start
        self.views: defaultdict[int, set[int]] = defaultdict(set)  # the members that each node knows

    def add(self, time: float, observer: int, kind: str, subject: int, value: int) -> None:
        self._first[kind, subject].setdefault(observer, time)
        if kind in ("suspected", "unreachable", "began"):
            self._reports[kind, subject].append((time, observer))
        elif kind == "up":
            self.views[observer].add(subject)
            self._first["removed", subject].pop(observer, None)  # memberlist takes back a node that still runs
        elif kind == "removed":
            self.views[observer].discard(subject)
        elif kind == "tally":
            self._tallies[subject, observer] = value

    def times(self, kind: str, subject: int, observers: Iterable[int]) -> list[float]:
        """When each observer first reported this event, or NEVER."""
        first = self._first[kind, subject]
        return [first.get(observer, NEVER) for observer in observers]

    def tallies(self, series: int, observers: Iterable[int]) -> list[int]:
        return [self._tallies[series, observer] for observer in observers]

    def retire(self, node: int, time: float) -> None:
        """From this time on the node is faulty or leaving. Suspicions of it and by it are then not false."""
        self._faults[node][time] = NEVER

    def recover(self, node: int, time: float) -> None:
        """From this time on a retired node is healthy again."""
        self._faults[node][max(self._faults[node])] = time

    def first_report(self, kind: str, subject: int, since: float) -> float:
        """When the first healthy member reported this event from this time on, or NEVER."""
        return min((time for time, observer in self._reports.get((kind, subject), ())
                    if time >= since and self._is_healthy(observer, time)), default=NEVER)

    def false_alarms(self, kind: str, begin: float, end: float) -> int:
        """How often a healthy member reported this about another."""
        return sum(begin <= time <= end and self._is_healthy(observer, time) and self._is_healthy(subject, time)
                   for (reported, subject), reports in self._reports.items() if reported == kind
                   for time, observer in reports)

    def hosts(self) -> dict[int, int]:
        """Where each shard has begun last."""
        return {shard: max(reports)[1] for (kind, shard), reports in self._reports.items() if kind == "began"}

    def _is_healthy(self, node: int, time: float) -> bool:
        return not any(begin <= time < end for begin, end in self._faults[node].items())
