# SPDX-License-Identifier: Apache-2.0
"""Gossip throughput of joins and leaves: a batch of nodes joins at once, and then leaves at once."""

import time

from .changes import Changes
from .cluster import Cluster, Step
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

NAMES = ["joins", "leaves"]
_BATCH_MAX = 20


def _await_batch(cluster: Cluster, kind: str, began: dict[int, float], changes: Changes) -> None:
    """`began` has the time at which each node of the batch was told to join or leave."""
    cluster.wait(lambda: cluster.all_reported(kind, began, cluster.members), cluster.change_seconds_max)
    ended = {node: max(cluster.seen.times(kind, node, cluster.members)) for node in began}
    changes.delays += [ended[node] - began[node] for node in began]
    changes.seen_by_all += sum(end != NEVER for end in ended.values())
    last = max(ended.values())
    changes.seconds += (time.monotonic() if last == NEVER else last) - min(began.values())


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    batch = max(1, min(cluster.size // 5, _BATCH_MAX))
    joins, leaves = Changes(), Changes()
    end = time.monotonic() + cluster.plan.churn_seconds
    while not joins.delays or time.monotonic() < end:
        nodes = cluster.load_processes(batch)
        before = cluster.testbed.usage()
        _await_batch(cluster, "up", dict(zip(nodes, cluster.join(nodes))), joins)
        joins.add_cost(cluster, before, idle)
        cluster.await_agreement()

        before = cluster.testbed.usage()
        times = cluster.retire([Step(0, node, "leave") for node in nodes])
        _await_batch(cluster, "removed", dict(zip(nodes, times)), leaves)
        leaves.add_cost(cluster, before, idle)
        cluster.await_agreement()
    return {name: measured({"batch": batch, **changes.figures()}, changes.busy)
            for name, changes in zip(NAMES, (joins, leaves))}
