# SPDX-License-Identifier: Apache-2.0
"""The delay of joins and leaves: one further node at a time joins, and then leaves."""

import time
from dataclasses import dataclass, field

from . import delays, start
from .cluster import Broken, Cluster, Step
from .outcomes import Outcome, measured
from .testbed import Usage

JOINS, LEAVES = NAMES = ("joins", "leaves")
# muster's vote on a change may follow it, after a wait of up to half a second and a tick (protocol.md §15.12). The
# calm window after this time would show a later one.
_VOTE_SECONDS = 1


@dataclass
class _Trials:
    kind: str  # of the event that the members report
    delays: list[float] = field(default_factory=list)  # of each change, until the last member had it
    busy: float = 0

    def add(self, cluster: Cluster, node: int, began: float, idle: Usage) -> None:
        """Also waits for the votes and retransmissions, which must not delay the next change."""
        cluster.wait(lambda: cluster.all_reported(self.kind, [node], cluster.members), cluster.change_seconds_max)
        self.delays.append(max(cluster.seen.times(self.kind, node, cluster.members)) - began)
        cluster.sleep(_VOTE_SECONDS * cluster.time_factor)
        self.busy = max(self.busy, cluster.testbed.busiest(began, time.monotonic()))
        cluster.await_agreement()
        if cluster.plan.needs_spare_cpu:  # on full CPUs, low traffic does not show that the work is done
            cluster.wait(cluster.has_spare_cpu, cluster.change_seconds_max)
        if not start.calms_down(cluster, idle, cluster.agreement_seconds_max):
            raise Broken("the traffic did not settle after a join or a leave")


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    joins, leaves = _Trials("up"), _Trials("removed")
    for _ in range(cluster.trials):
        node, = cluster.load_processes(1)
        joins.add(cluster, node, cluster.join([node])[0], idle)
        leaves.add(cluster, node, cluster.retire([Step(0, node, "leave")])[0], idle)
    return {name: measured(delays.summary(one.delays), one.busy) for name, one in zip(NAMES, (joins, leaves))}
