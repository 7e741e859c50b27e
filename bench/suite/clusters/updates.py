# SPDX-License-Identifier: Apache-2.0
"""Gossip throughput of metadata: the members update theirs in turn, at the highest rate that all of them follow.

The nodes make and count the updates themselves (systems.py), so the driver's work does not grow with the rate."""

import dataclasses
import functools
import math
import operator
import random
import time
from typing import NamedTuple

from . import delays, rates
from .cluster import Broken, Cluster, Step
from .costs import Cost
from .delays import NEVER
from .observations import Observations
from .outcomes import Figures, Outcome, measured
from .testbed import Usage

NAME = "updates"
RATES = rates.Range(lowest=1, first=20, highest=math.inf, factor=8)
_KEYED_MEMBERS_PER_SECOND = 200
_TIMED_UPDATES = 100  # per step, at least


class Series(NamedTuple):
    begin: float
    per_second: int
    first: int  # version
    length: int
    owners: list[int]  # by rank

    @property
    def stride(self) -> int:
        """It shares no factor with the number of owners, so that the timed updates are of all of them."""
        longest = max(1, self.length // _TIMED_UPDATES)
        return next(stride for stride in range(longest, 0, -1) if math.gcd(stride, len(self.owners)) == 1)


def figures_of(series: Series, seen: Observations) -> Figures:
    """From the tallies of all members. Delays are of the timed updates that all of them saw."""
    seen_by_all = bin(functools.reduce(operator.and_, seen.tallies(series.first, series.owners))).count("1")
    since_made, since_due = [], []
    for index in range(0, series.length, series.stride):
        arrivals = seen.times("arrived", series.first + index, series.owners)
        if (last := max(arrivals)) != NEVER:
            since_made.append(last - arrivals[index % len(series.owners)])
            since_due.append(last - (series.begin + index / series.per_second))
    return {**delays.summary(since_made), "seen_by_all": seen_by_all, "seen_share": seen_by_all / series.length,
            "is_falling_behind": rates.is_falling_behind(since_due, series.length / series.per_second)}


class _Steps:
    def __init__(self, cluster: Cluster, idle: Usage) -> None:
        self._cluster = cluster
        self._idle = idle
        self._next_version = 1

    def offer(self, rate: int) -> Outcome:
        cluster = self._cluster
        members = cluster.members
        before = cluster.testbed.usage()
        series = self._begin(rate, max(1, round(rate * cluster.plan.step_seconds * cluster.time_factor)))
        end = series.begin + series.length / rate + cluster.plan.late_seconds * cluster.time_factor
        cluster.wait(lambda: cluster.all_reported("complete", [series.first], members), end - time.monotonic())
        cost = Cost()
        cost.add(cluster, before, self._idle)

        cluster.command(members, "tally")
        if not cluster.wait(lambda: cluster.all_reported("tally", [series.first], members),
                            cluster.agreement_seconds_max):
            raise Broken("a node did not report its updates")
        figures = figures_of(series, cluster.seen)
        false_alarms = cluster.seen.false_alarms(cluster.system.ALARMS[-1], series.begin, time.monotonic())
        return measured({**figures, **cost.figures(figures["seen_by_all"], len(members)),
                         "falsely_suspected": false_alarms}, cost.busy)

    def search(self) -> Outcome:
        cluster = self._cluster
        if cluster.system.HAS_KEYS:
            self._spread_keys()
        # A plan without time for a search offers one rate, which any host sustains.
        first = cluster.system.first_rate(cluster.size) if cluster.plan.search_seconds else RATES.first
        return rates.search(cluster, dataclasses.replace(RATES, first=first), self.offer)

    def _spread_keys(self) -> None:
        """One update of each member, so that no step includes the arrival of the further keys."""
        cluster = self._cluster
        series = self._begin(_KEYED_MEMBERS_PER_SECOND, len(cluster.members))
        if not cluster.wait(lambda: cluster.all_reported("complete", [series.first], cluster.members),
                            cluster.agreement_seconds_max):
            raise Broken("the members' keys did not reach all others")

    def _begin(self, rate: int, length: int) -> Series:
        cluster = self._cluster
        owners = random.sample(cluster.members, len(cluster.members))
        # Every node must have its command before the first update.
        begin = time.monotonic() + cluster.plan.patience * (0.1 + len(owners) / 1000)
        series = Series(begin, rate, self._next_version, length, owners)
        self._next_version += series.length
        cluster.act([Step(0, node, f"updates {cluster.nanoseconds_at(node, begin)} {rate} {series.first} "
                                   f"{series.length} {rank} {len(owners)} {series.stride}")
                     for rank, node in enumerate(owners)])
        return series


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    return {NAME: _Steps(cluster, idle).search()}
