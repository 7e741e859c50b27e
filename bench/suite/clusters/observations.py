# SPDX-License-Identifier: Apache-2.0
"""What the nodes of a cluster have reported, on the driver's clock."""

from collections import defaultdict
from typing import Iterable

from .delays import NEVER


class Observations:
    def __init__(self) -> None:
        self._first: defaultdict[tuple[str, int], dict[int, float]] = defaultdict(dict)  # by kind and subject
        self._tallies: dict[tuple[int, int], int] = {}  # by series and observer
        self._suspicions: defaultdict[int, list[tuple[float, int]]] = defaultdict(list)  # time and observer, by subject
        self._healthy_until: dict[int, float] = {}
        self.views: defaultdict[int, set[int]] = defaultdict(set)  # the members that each node knows

    def add(self, time: float, observer: int, kind: str, subject: int, value: int) -> None:
        self._first[kind, subject].setdefault(observer, time)
        if kind == "suspected":
            self._suspicions[subject].append((time, observer))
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
        self._healthy_until.setdefault(node, time)

    def first_suspicion(self, subject: int, since: float) -> float:
        """When the first healthy member suspected the subject from this time on, or NEVER."""
        return min((time for time, observer in self._suspicions[subject]
                    if time >= since and observer != subject and self._is_healthy(observer, time)), default=NEVER)

    def falsely_suspected(self, begin: float, end: float) -> set[int]:
        return {subject for subject, suspicions in self._suspicions.items() for time, observer in suspicions
                if begin <= time <= end and self._is_healthy(observer, time) and self._is_healthy(subject, time)}

    def _is_healthy(self, node: int, time: float) -> bool:
        return time < self._healthy_until.get(node, NEVER)
