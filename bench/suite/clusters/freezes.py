# SPDX-License-Identifier: Apache-2.0
"""Frozen nodes: the time until their removal, and the longest pause that a system tolerates.

A system reacts twice to a silent member: it suspects it, and then removes it. Each reaction has its own longest pause.
Both systems lose one node at a time. Each new suspicion would restart the wait of muster's resolver."""

import random
import time
from typing import Callable, Optional

from . import delays, detection, start
from .cluster import SEEDS, Broken, Cluster, Step
from .delays import NEVER
from .outcomes import Figures, Outcome, measured
from .testbed import Usage

SUSPICION = "SIGSTOP, idle"
REMOVAL = "removal"
PAUSES = {"suspected": "pause without suspicion", "removed": "pause without removal"}  # by the reaction
SHORTER = 0.9  # a pause that is tried, relative to the shortest that has caused the reaction
_PAUSE_SECONDS_MIN = 0.01
_REMOVAL_SECONDS_MAX = 45
_MISSING_SHARE_MAX = 0.02
_PHASE_SECONDS = 0.2  # a freeze begins at a random time within this, to meet every phase of the heartbeats
_LATE_REACTION_SECONDS = {"suspected": 0.25, "removed": 1.0}  # for which a reaction may follow the end of a pause


def _choose_victim(cluster: Cluster) -> int:
    victim = random.choice(cluster.members[SEEDS:])
    cluster.seen.forget("removed", victim)
    return victim


def _await_removal(cluster: Cluster, victim: int, frozen_at: float) -> float:
    end = frozen_at + cluster.plan.patience * cluster.time_factor * _REMOVAL_SECONDS_MAX
    cluster.wait(lambda: cluster.all_reported("removed", [victim], cluster.members), end - time.monotonic())
    for reaction in PAUSES:
        cluster.note_reaction(reaction, cluster.seen.first_reaction(reaction, victim, frozen_at) - frozen_at)
    return max(cluster.seen.times("removed", victim, cluster.members)) - frozen_at


def _removal_outcome(cluster: Cluster, trials: list[float], busy: float) -> Outcome:
    """The earliest removal by any member bounds the tolerated pause."""
    pause_ms = delays.summary([cluster.earliest_reactions["removed"]])["min_ms"]
    return measured({**delays.summary(trials), "pause_ms": pause_ms}, busy)


def measure_removal(cluster: Cluster) -> dict[str, Outcome]:
    """The time until the last member has removed the victim. No operator helps."""
    began = time.monotonic()
    plan = cluster.plan
    trials: list[float] = []
    busy = 0.0
    while len(trials) < plan.removal_trials or plan.has_time_for_trial(len(trials), time.monotonic() - began):
        cluster.sleep(cluster.system.WARM_UP_SECONDS)
        victim = _choose_victim(cluster)
        frozen_at, = cluster.retire([Step(random.uniform(0, _PHASE_SECONDS), victim, "SIGSTOP")])
        trials.append(_await_removal(cluster, victim, frozen_at))
        busy = max(busy, cluster.testbed.busiest(frozen_at, time.monotonic()))
        cluster.replace([victim])
    return {REMOVAL: _removal_outcome(cluster, trials, busy)}


def measure_both(cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    """Each trial freezes one node, and times its first suspicion and its removal. A missed removal ends the trials."""
    trials = cluster.plan.freeze_trials
    suspicions: list[float] = []
    removals: list[float] = []
    suspicion_busy = removal_busy = 0.0
    for trial in range(trials):
        if not trial:
            cluster.sleep(cluster.system.WARM_UP_SECONDS)
        elif not start.recovers(cluster, idle) and cluster.disagreeing():
            break
        step = Step(random.uniform(0, _PHASE_SECONDS), _choose_victim(cluster), "SIGSTOP")
        frozen_at, = cluster.retire([step])
        suspicions += detection.await_suspicions(cluster, [step], [frozen_at])
        suspicion_busy = max(suspicion_busy, cluster.testbed.busiest(frozen_at, time.monotonic()))
        removals.append(_await_removal(cluster, step.node, frozen_at))
        removal_busy = max(removal_busy, cluster.testbed.busiest(frozen_at, time.monotonic()))
        if NEVER in removals:
            break
        # In a large cluster a join can take minutes, and changes its size too little to matter.
        if trials > _MISSING_SHARE_MAX * cluster.size:
            cluster.replace([step.node])
        else:
            cluster.dispose([step.node])
    return {SUSPICION: measured(delays.summary(suspicions), suspicion_busy),
            REMOVAL: _removal_outcome(cluster, removals, removal_busy)}


def longest_pause(reacts_after: float, pause: Callable[[float], float], trials_of: Callable[[float], int]) -> Figures:
    """Shortens the pause until all trials of one length pass. `reacts_after` is a length that is known to be too long.

    `pause` makes one trial, and returns the time from its beginning to the reaction, or NEVER."""
    while (seconds := SHORTER * reacts_after) >= _PAUSE_SECONDS_MIN:
        trials = trials_of(seconds)
        reactions = (pause(seconds) for _ in range(trials))
        reaction: Optional[float] = next((after for after in reactions if after != NEVER), None)
        if reaction is None:
            return {"tolerated_ms": 1000 * seconds, "too_long_ms": 1000 * reacts_after, "trials": trials}
        reacts_after = min(seconds, reaction)
    return {"tolerated_ms": 0, "too_long_ms": 1000 * reacts_after, "trials": 0}


def _pause(cluster: Cluster, reaction: str, seconds: float) -> float:
    victim = _choose_victim(cluster)
    delay = random.uniform(0, _PHASE_SECONDS)
    with cluster.risking(victim):
        paused_at, _ = cluster.act([Step(delay, victim, "SIGSTOP"), Step(delay + seconds, victim, "SIGCONT")])
        cluster.sleep(_LATE_REACTION_SECONDS[reaction])
        after = cluster.seen.first_reaction(reaction, victim, paused_at) - paused_at
        is_removed = cluster.seen.first_reaction("removed", victim, paused_at) != NEVER
        if cluster.has_exited(victim) or (is_removed and not cluster.system.REJOINS):
            cluster.retire([Step(0, victim, "SIGKILL")])
            cluster.replace([victim])
            cluster.sleep(cluster.system.WARM_UP_SECONDS)
            return min(after, seconds)
    cluster.await_agreement()
    return after


def measure_pauses(cluster: Cluster) -> dict[str, Outcome]:
    """Follows measure_removal(), whose reactions bound the pauses."""
    plan = cluster.plan

    def trials_of(seconds: float) -> int:
        return max(1, min(int(plan.pause_seconds / seconds), plan.pause_trials_max))

    outcomes = {}
    cluster.sleep(cluster.system.WARM_UP_SECONDS)
    for reaction, name in PAUSES.items():
        if (reacts_after := cluster.earliest_reactions.get(reaction, NEVER)) == NEVER:
            raise Broken(f"no frozen node was {reaction}")
        began = time.monotonic()
        figures = longest_pause(reacts_after, lambda seconds: _pause(cluster, reaction, seconds), trials_of)
        outcomes[name] = measured(figures, cluster.testbed.busiest(began, time.monotonic()))
    return outcomes
