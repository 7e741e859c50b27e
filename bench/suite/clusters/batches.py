# SPDX-License-Identifier: Apache-2.0
"""The delay and the cost of joins and leaves: a batch of nodes joins at once, and then leaves at once."""

import time
from dataclasses import dataclass, field

from . import delays, start
from .cluster import Broken, Cluster, Step
from .costs import Cost
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

JOINS, LEAVES = NAMES = ("joins", "leaves")
_BATCH_MAX = 20
# muster's vote on a change may follow it, after a wait of up to half a second and a tick (protocol.md §15.12).
_VOTE_SECONDS = 2


@dataclass
class _Changes:
    delays: list[float] = field(default_factory=list)  # of each change, until the last member had it
    cost: Cost = field(default_factory=Cost)

    def await_batch(self, cluster: Cluster, kind: str, began: dict[int, float]) -> None:
        """`began` has the time at which each node of the batch was told to join or leave."""
        cluster.wait(lambda: cluster.all_reported(kind, began, cluster.members), cluster.change_seconds_max)
        self.delays += [max(cluster.seen.times(kind, node, cluster.members)) - began[node] for node in began]

    def await_end(self, cluster: Cluster, before: Usage, idle: Usage) -> None:
        """Votes and retransmissions belong to the cost of this batch, and must not delay the next one."""
        cluster.sleep(_VOTE_SECONDS * cluster.time_factor)
        cluster.await_agreement()
        if cluster.plan.needs_spare_cpu:  # on full CPUs, low traffic does not show that the work is done
            cluster.wait(cluster.has_spare_cpu, cluster.change_seconds_max)
        if not (window := start.calm_window(cluster, idle, cluster.agreement_seconds_max)):
            raise Broken("the traffic did not settle after a join or a leave")
        first, last = window
        # The speed of a host drifts, so the idle cost is that of the window which follows.
        self.cost.add_between(cluster, before, first, last - first)

    def outcome(self, batch: int, members: int) -> Outcome:
        seen_by_all = len(self.delays) - self.delays.count(NEVER)
        return measured({"batch": batch, "seen_by_all": seen_by_all, **delays.summary(self.delays),
                         **self.cost.figures(seen_by_all, members)}, self.cost.busy)


def measure(cluster: Cluster, idle: Usage, batch_max: int = _BATCH_MAX, batches_min: int = 1) -> dict[str, Outcome]:
    batch = max(1, min(cluster.size // 5, batch_max))
    joins, leaves = _Changes(), _Changes()
    end = time.monotonic() + cluster.plan.batch_seconds
    while len(joins.delays) < batch * batches_min or time.monotonic() < end:
        nodes = cluster.load_processes(batch)
        before = cluster.testbed.usage()
        joins.await_batch(cluster, "up", dict(zip(nodes, cluster.join(nodes))))
        joins.await_end(cluster, before, idle)

        before = cluster.testbed.usage()
        times = cluster.retire([Step(0, node, "leave") for node in nodes])
        leaves.await_batch(cluster, "removed", dict(zip(nodes, times)))
        leaves.await_end(cluster, before, idle)
    return {name: changes.outcome(batch, cluster.size) for name, changes in zip(NAMES, (joins, leaves))}


def measure_singly(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    """One node at a time, so that each change is a trial, and the start of other processes does not delay it."""
    return measure(cluster, idle, 1, cluster.plan.freeze_trials)
