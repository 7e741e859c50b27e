# SPDX-License-Identifier: Apache-2.0
"""What the nodes of a cluster have reported, on the driver's clock."""

from collections import defaultdict
from typing import Iterable

from .delays import NEVER


class Observations:
    def __init__(self, accusation: str) -> None:
        self._accusation = accusation
        self._first: defaultdict[tuple[str, int], dict[int, float]] = defaultdict(dict)  # by kind and subject
        self._versions: defaultdict[tuple[int, int], list[tuple[int, float]]] = defaultdict(list)
        self._accusations: list[tuple[float, int, int]] = []
        self._healthy_until: dict[int, float] = {}
        self.views: defaultdict[int, set[int]] = defaultdict(set)  # the members that each node knows
        self.replies = 0
        self.shards_changed_at = -NEVER

    def add(self, time: float, observer: int, kind: str, subject: int, value: int) -> None:
        self._first[kind, subject].setdefault(observer, time)
        if kind == self._accusation:
            self._accusations.append((time, observer, subject))
        if kind == "up":
            self.views[observer].add(subject)
        elif kind == "removed":
            self.views[observer].discard(subject)
        elif kind == "metadata":
            self._versions[observer, subject].append((value, time))
        elif kind == "shards":
            self.shards_changed_at = max(self.shards_changed_at, time)
        elif kind == "replies":
            self.replies += value

    def times(self, kind: str, subject: int, observers: Iterable[int]) -> list[float]:
        """When each observer first reported this event, or NEVER."""
        first = self._first[kind, subject]
        return [first.get(observer, NEVER) for observer in observers]

    def forget(self, kind: str, subject: int) -> None:
        self._first.pop((kind, subject), None)

    def version_reached(self, subject: int, version: int, observers: Iterable[int]) -> tuple[float, bool]:
        """When the last observer had this version of the metadata or a later one, and whether none skipped it."""
        firsts = [next((seen for seen in self._versions[observer, subject] if seen[0] >= version), (0, NEVER))
                  for observer in observers]
        return max(time for _, time in firsts), all(seen == version for seen, _ in firsts)

    def retire(self, node: int, time: float) -> None:
        """From this time on the node is faulty or leaving. Accusations of it and by it are then not false."""
        self._healthy_until.setdefault(node, time)

    def falsely_accused(self, begin: float, end: float) -> set[int]:
        return {subject for time, observer, subject in self._accusations if begin <= time <= end
                and all(time < self._healthy_until.get(node, NEVER) for node in (observer, subject))}
