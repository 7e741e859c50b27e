# SPDX-License-Identifier: Apache-2.0
"""The highest sustained rate of churn: visitors join at a fixed rate, and each leaves again after a short stay.

The rate counts visits. A visit is a join and a leave, and is seen if every member has seen both in time."""

import math
import time
from typing import NamedTuple

from . import delays, rates
from .cluster import Cluster, Step
from .costs import Cost
from .observations import Observations
from .outcomes import Figures, Outcome, measured
from .testbed import Usage

NAME = "churn"
_FACTOR = 3  # by which the rate rises
_VISITORS_MIN = 60  # may be members at a time. A larger cluster takes as many as it has members.


class Visit(NamedTuple):
    node: int
    joined: float  # when it was told to
    left: float


def figures_of(visits: list[Visit], seen: Observations, members: list[int], rate: int, late_seconds: float) -> Figures:
    """A visit's delay is the longer one of its join and its leave."""
    in_time, since_due = [], []
    for index, visit in enumerate(visits):
        delay = max(max(seen.times("up", visit.node, members)) - visit.joined,
                    max(seen.times("removed", visit.node, members)) - visit.left)
        if delay <= late_seconds:
            in_time.append(delay)
            since_due.append(delay + visit.joined - (visits[0].joined + index / rate))
    return {**delays.summary(in_time), "seen_by_all": len(in_time), "seen_share": len(in_time) / len(visits),
            "is_falling_behind": rates.is_falling_behind(since_due, len(visits) / rate)}


class _Steps:
    def __init__(self, cluster: Cluster, idle: Usage) -> None:
        self._cluster = cluster
        self._idle = idle

    def offer(self, rate: int) -> Outcome:
        cluster = self._cluster
        stay = cluster.plan.late_seconds  # a shorter one would merge the join with the leave
        nodes = cluster.load_processes(max(1, round(rate * cluster.plan.step_seconds)))
        for node in nodes:
            cluster.give_up(node, time.monotonic())
        steps = sorted(Step(index / rate + delay, node, action) for index, node in enumerate(nodes)
                       for delay, action in ((0, "start"), (stay, "leave")))
        before = cluster.testbed.usage()
        times = {(step.node, step.action): began for step, began in zip(steps, cluster.act(steps))}
        cluster.wait(lambda: cluster.all_reported("removed", nodes, cluster.members), stay)
        cost = Cost()
        cost.add(cluster, before, self._idle)

        visits = [Visit(node, times[node, "start"], times[node, "leave"]) for node in nodes]
        figures = figures_of(visits, cluster.seen, cluster.members, rate, stay)
        suspected = cluster.seen.falsely_suspected(before.seconds, time.monotonic())
        cluster.dispose([node for node in nodes if not cluster.all_reported("removed", [node], cluster.members)])
        return measured({**figures, **cost.figures(figures["seen_by_all"], cluster.size),
                         "falsely_suspected": len(suspected)}, cost.busy)


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    highest = int(max(cluster.size, _VISITORS_MIN) / cluster.plan.late_seconds)
    first = math.ceil(highest / _FACTOR ** 2)  # so the third step offers the highest rate
    return {NAME: rates.search(cluster, rates.Range(1, first, highest, _FACTOR), _Steps(cluster, idle).offer)}
