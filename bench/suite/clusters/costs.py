# SPDX-License-Identifier: Apache-2.0
"""What changes cost a member beyond its idle cost. CPU time, bytes and packets count on a saturated host too."""

from dataclasses import dataclass

from .cluster import Cluster
from .outcomes import Figures
from .testbed import Usage

# Retransmissions go on after every member has seen a change, and they belong to its cost.
_TAIL_SECONDS = 0.5


@dataclass
class Cost:
    cpu_seconds: float = 0
    bytes: float = 0
    packets: float = 0
    busy: float = 0

    def add(self, cluster: Cluster, before: Usage, idle: Usage) -> None:
        """Adds what the cluster has used since `before`."""
        cluster.sleep(_TAIL_SECONDS)
        after = cluster.testbed.usage()
        used = (after - before).beyond(idle)
        self.cpu_seconds += used.cpu_seconds
        self.bytes += used.bytes
        self.packets += used.packets
        self.busy = max(self.busy, cluster.testbed.busiest(before.seconds, after.seconds))

    def figures(self, changes: int, members: int) -> Figures:
        """Per change and member. `changes` are those that all members saw, so losing one does not lower the cost."""
        totals = {"cpu_us": 1e6 * self.cpu_seconds, "bytes": self.bytes, "packets": self.packets}
        return {key: max(0.0, total) / changes / members if changes else None for key, total in totals.items()}
