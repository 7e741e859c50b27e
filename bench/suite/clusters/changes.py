# SPDX-License-Identifier: Apache-2.0
"""What the two measurements of gossip throughput share: the figures of a series of changes."""

from dataclasses import dataclass, field

from . import delays
from .cluster import Cluster
from .outcomes import Figures
from .testbed import Usage

# Retransmissions go on after every member has seen a change, and they belong to its cost.
_TAIL_SECONDS = 0.5


@dataclass
class Changes:
    delays: list[float] = field(default_factory=list)  # of each change, until the last member had it
    seen_by_all: int = 0
    seconds: float = 0  # that the cluster took for those
    cpu_seconds: float = 0
    bytes: float = 0
    busy: float = 0

    def add_cost(self, cluster: Cluster, before: Usage, idle: Usage) -> None:
        """Adds what the cluster has used since `before`, beyond its idle cost."""
        cluster.sleep(_TAIL_SECONDS)
        after = cluster.testbed.usage()
        cost = (after - before).beyond(idle)
        self.cpu_seconds += cost.cpu_seconds
        self.bytes += cost.bytes
        self.busy = max(self.busy, cluster.testbed.busiest(before.seconds, after.seconds))

    def figures(self) -> Figures:
        seen = self.seen_by_all
        return {**delays.summary(self.delays), "seen_by_all": seen, "per_s": seen / self.seconds if seen else 0,
                "cpu_ms_per_change": 1000 * self.cpu_seconds / seen if seen else None,
                "bytes_per_change": self.bytes / seen if seen else None}
