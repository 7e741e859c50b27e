# SPDX-License-Identifier: Apache-2.0
"""Gossip throughput of metadata: the members update theirs in turn, at rising rates."""

import itertools
import time
from typing import Iterator

from .changes import Changes
from .cluster import Broken, Cluster, OutOfTime, Step
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

NAME = "metadata"
# A rate is sustained if every member has seen this share of the updates. Others were lost, or merged with later ones.
SEEN_SHARE_MIN = 0.95
_WARM_UP_BATCH = 5
_WARM_UP_SECONDS_MAX = 20

Update = tuple[int, int]  # a node and its new version


def _publish(cluster: Cluster, updates: list[Update], interval: float) -> tuple[list[float], bool]:
    """Returns when each update was made, and whether every member has the latest versions."""
    times = cluster.act([Step(i * interval, node, f"update {version}") for i, (node, version) in enumerate(updates)])
    pending = list(dict(updates).items())

    def has_spread() -> bool:
        while pending and cluster.seen.version_reached(*pending[-1], cluster.members)[0] != NEVER:
            pending.pop()
        return not pending

    return times, cluster.wait(has_spread, cluster.change_seconds_max)


def _open_connections(cluster: Cluster, source: Iterator[Update]) -> None:
    end = time.monotonic() + cluster.plan.patience * _WARM_UP_SECONDS_MAX
    for _ in range(0, cluster.size, _WARM_UP_BATCH):
        if time.monotonic() > end:
            raise OutOfTime
        if not _publish(cluster, list(itertools.islice(source, _WARM_UP_BATCH)), 0)[1]:
            raise Broken("the first metadata of a node did not reach every member")


def _measure_rate(cluster: Cluster, source: Iterator[Update], rate: int, idle: Usage) -> Outcome:
    updates = list(itertools.islice(source, round(rate * cluster.plan.update_seconds)))
    changes = Changes()
    before = cluster.testbed.usage()
    times, _ = _publish(cluster, updates, 1 / rate)
    changes.add_cost(cluster, before, idle)

    reached = [cluster.seen.version_reached(node, version, cluster.members) for node, version in updates]
    changes.delays = [end - began for began, (end, _) in zip(times, reached)]
    ends = [end for end, is_seen_by_all in reached if is_seen_by_all]
    changes.seen_by_all = len(ends)
    # A backlog that drains after the last update stretches the time. A constant delay does not.
    changes.seconds = max(cluster.plan.update_seconds, max(ends, default=0) - min(ends, default=0))
    figures = {**changes.figures(), "seen_share": len(ends) / len(updates)}
    return {"offered_per_s": rate, **measured(figures, changes.busy)}


def is_sustained(step: Outcome) -> bool:
    return "figures" in step and bool(step["figures"]["seen_share"] >= SEEN_SHARE_MIN)


def conclusion(steps: list[Outcome]) -> Outcome:
    """The highest sustained step, or else the first, with all of them under "steps"."""
    sustained = [step for step in steps if is_sustained(step)]
    return {**(sustained[-1] if sustained else steps[0]), "steps": steps}


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    source = zip(itertools.cycle(cluster.members), itertools.count(1))
    if cluster.system.DIALS_FOR_METADATA:
        _open_connections(cluster, source)
    steps: list[Outcome] = []
    for rate in cluster.plan.update_rates:
        try:
            steps.append(_measure_rate(cluster, source, rate, idle))
        except (Broken, OutOfTime) as error:
            if not steps:
                raise
            steps.append({"offered_per_s": rate, **cluster.outcome_of(error)})  # the lower rates still count
        if not is_sustained(steps[-1]):
            break
    return {NAME: conclusion(steps)}
