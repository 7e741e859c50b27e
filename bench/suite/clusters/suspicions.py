# SPDX-License-Identifier: Apache-2.0
"""Frozen nodes: the time until the first member suspects one, and until it is unreachable. The suspicions of healthy
nodes are counted meanwhile.

Single trials differ fivefold, so there are many, and none waits for a removal."""

import time

from . import delays, freezes
from .cluster import Cluster
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

SUSPICION, UNREACHABLE = NAMES = ("suspicion", "unreachable")  # of System.ALARMS
_CALM_SECONDS = 1.5  # between two trials
# A failed probe makes memberlist more patient, until three further ones have succeeded. The first follows at once.
_RECOVERY_PROBES = 2


def _restore(cluster: Cluster, victim: int) -> None:
    """muster's node is replaced. After a thaw its late heartbeats would make its monitors patient for many trials."""
    system = cluster.system
    calm_seconds = max(_CALM_SECONDS, system.WARM_UP_SECONDS + _RECOVERY_PROBES * system.probe_seconds())
    if system.REJOINS:
        cluster.thaw(victim, calm_seconds)
    else:
        cluster.replace([victim])
        cluster.sleep(calm_seconds)


def _freeze_one(cluster: Cluster) -> list[float]:
    """The seconds until each of the system's alarms."""
    alarms = cluster.system.ALARMS
    victim, began = freezes.strike(cluster, freezes.FREEZE)
    cluster.wait(lambda: cluster.delay_of(alarms[-1], victim, began) < NEVER, cluster.reaction_seconds_max)
    trial = [cluster.delay_of(kind, victim, began) for kind in alarms]
    _restore(cluster, victim)
    return trial


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    """A frozen node that nobody notices ends the trials."""
    trials: list[list[float]] = []
    cluster.sleep(cluster.system.WARM_UP_SECONDS)
    began = time.monotonic()
    while len(trials) < cluster.plan.suspicion_trials and (not trials or trials[-1][-1] < NEVER):
        trials.append(_freeze_one(cluster))
    end = time.monotonic()
    return {name: measured({**delays.summary(list(seconds)), "false": cluster.seen.false_alarms(kind, began, end),
                            "node_seconds": cluster.size * (end - began)}, cluster.testbed.busiest(began, end))
            for name, kind, seconds in zip(NAMES, cluster.system.ALARMS, zip(*trials))}
