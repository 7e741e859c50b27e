# SPDX-License-Identifier: Apache-2.0
"""The loss of a rack: 6 % of the nodes freeze at once. They are not replaced, so this is a cluster's last use."""

import time

from . import delays
from .cluster import Broken, Cluster, Step
from .outcomes import Figures, Outcome, measured

NAME = "rack removal"
PERCENT = 6
_REMOVAL_SECONDS_MAX = 60


def measure(cluster: Cluster) -> dict[str, Outcome]:
    """The time until the last member has removed the last victim. No operator helps."""
    cluster.sleep(cluster.time_factor * cluster.system.WARM_UP_SECONDS)
    victims = cluster.members[-max(1, round(cluster.size * PERCENT / 100)):]
    for victim in victims:
        cluster.seen.forget("removed", victim)
    frozen_at = min(cluster.retire([Step(0, victim, "SIGSTOP") for victim in victims]))

    seconds_max = cluster.plan.patience * cluster.time_factor * _REMOVAL_SECONDS_MAX
    if not cluster.wait(lambda: cluster.all_reported("removed", victims, cluster.members), seconds_max):
        raise Broken(f"{len(victims)} frozen nodes were not removed within {seconds_max:.0f} s")
    removed_at = max(max(cluster.seen.times("removed", victim, cluster.members)) for victim in victims)
    figures: Figures = {**delays.summary([removed_at - frozen_at]), "victims": len(victims)}
    return {NAME: measured(figures, cluster.testbed.busiest(frozen_at, time.monotonic()))}
