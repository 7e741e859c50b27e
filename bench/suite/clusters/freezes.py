# SPDX-License-Identifier: Apache-2.0
"""Frozen nodes: the time until the last member has removed one.

Both systems lose one node at a time. Each new suspicion would restart the wait of muster's resolver."""

import random
import time
from typing import NamedTuple, Optional

from . import delays, start
from .cluster import SEEDS, Cluster, Step
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

REMOVAL = "removal"
FREEZE = "SIGSTOP"
_MISSING_SHARE_MAX = 0.02
# A fault begins at a random time within this or a probe interval, to meet every phase of the failure detector.
_PHASE_SECONDS = 0.2


class Trial(NamedTuple):
    began: float
    first_removed: float  # seconds from then
    all_removed: float


def strike(cluster: Cluster, fault: str) -> tuple[int, float]:
    """Sends a random member this signal. Returns the victim and the time."""
    victim = random.choice(cluster.members[SEEDS:])
    delay = random.uniform(0, max(_PHASE_SECONDS, cluster.system.probe_seconds()))
    return victim, cluster.retire([Step(delay, victim, fault)])[0]


def fail_one(cluster: Cluster, fault: str) -> tuple[int, Trial]:
    """Strikes a member, and waits for its removal. No operator helps. Also returns the victim."""
    victim, began = strike(cluster, fault)
    cluster.wait(lambda: cluster.all_reported("removed", [victim], cluster.members), cluster.reaction_seconds_max)
    removals = cluster.seen.times("removed", victim, cluster.members)
    return victim, Trial(began, min(removals) - began, max(removals) - began)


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
    return {REMOVAL: measured({**removals, "pause_ms": pause_ms(trials)}, busy)}
