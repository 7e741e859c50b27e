# SPDX-License-Identifier: Apache-2.0
"""Frozen nodes: the time until the first member suspects one, and until the last has removed it.

Both systems lose one node at a time. Each new suspicion would restart the wait of muster's resolver."""

import random
import time
from typing import NamedTuple, Optional

from . import delays, start
from .cluster import SEEDS, Cluster, Step
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

SUSPICION, REMOVAL = NAMES = ("suspicion", "removal")
FREEZE = "SIGSTOP"
_REMOVAL_SECONDS_MAX = 45
_MISSING_SHARE_MAX = 0.02
_PHASE_SECONDS = 0.2  # a fault begins at a random time within this, to meet every phase of the heartbeats


class Trial(NamedTuple):
    """Seconds from the fault."""
    suspected: float
    first_removed: float
    all_removed: float


def fail_one(cluster: Cluster, fault: str) -> tuple[int, Trial]:
    """Sends a random member this signal, and waits for its removal. No operator helps. Also returns the victim."""
    victim = random.choice(cluster.members[SEEDS:])
    began, = cluster.retire([Step(random.uniform(0, _PHASE_SECONDS), victim, fault)])
    cluster.wait(lambda: cluster.all_reported("removed", [victim], cluster.members),
                 cluster.plan.patience * cluster.time_factor * _REMOVAL_SECONDS_MAX)
    error = 2 * cluster.clock_error  # by which a suspicion may seem to precede its fault
    suspected = max(began, cluster.seen.first_suspicion(victim, began - error))
    removals = cluster.seen.times("removed", victim, cluster.members)
    return victim, Trial(suspected - began, min(removals) - began, max(removals) - began)


def pause_ms(frozen: list[Trial]) -> Optional[float]:
    """The earliest removal of a frozen node bounds the tolerated pause.

    Trying real pauses would flatter muster, whose local health makes it more patient after each."""
    return delays.summary([trial.first_removed for trial in frozen])["min_ms"]


def measure(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    """A missed removal ends the trials."""
    trials: list[Trial] = []
    busy = 0.0
    cluster.sleep(cluster.system.WARM_UP_SECONDS)
    while len(trials) < cluster.trials:
        if trials and not start.recovers(cluster, idle) and cluster.disagreeing():
            break
        began = time.monotonic()
        victim, trial = fail_one(cluster, FREEZE)
        trials.append(trial)
        busy = max(busy, cluster.testbed.busiest(began, time.monotonic()))
        if trial.all_removed == NEVER:
            break
        # In a large cluster a join can take minutes, and changes its size too little to matter.
        if cluster.trials > _MISSING_SHARE_MAX * cluster.size:
            cluster.replace([victim])
        else:
            cluster.dispose([victim])
    removals = delays.summary([trial.all_removed for trial in trials])
    return {SUSPICION: measured(delays.summary([trial.suspected for trial in trials]), busy),
            REMOVAL: measured({**removals, "pause_ms": pause_ms(trials)}, busy)}
