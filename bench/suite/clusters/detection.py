# SPDX-License-Identifier: Apache-2.0
"""The time until the first suspicion of a faulty node, and false suspicions, idle or under application load."""

import itertools
import random
import time
from typing import Iterator

from . import delays
from .cluster import SEEDS, Cluster, Step
from .delays import NEVER
from .host.agent import PARTITION
from .outcomes import SKIPPED, Outcome, marked, measured

FAULTS = ("SIGKILL", "SIGSTOP", PARTITION)
REQUESTS_PER_CORE = 500  # a second
REQUESTS_PER_NODE_MAX = 1000  # a second
_TARGETS = 3  # to which a node sends its requests
_VICTIMS_MAX = 6  # at a time
_GAP_SECONDS = 0.4  # between faults, on average. It is random, so that they meet every phase of the heartbeats.
_DETECTION_SECONDS_MAX = 30


def choose_faults(cluster: Cluster, faults: Iterator[str]) -> list[Step]:
    """Of one wave."""
    count = max(cluster.plan.victims_min, min(cluster.size // 10, _VICTIMS_MAX))
    victims = random.sample(cluster.members[SEEDS:], min(count, (cluster.size - 1) // 3))
    schedule = itertools.accumulate(random.uniform(0, 2 * _GAP_SECONDS) for _ in victims)
    return [Step(delay, victim, next(faults)) for delay, victim in zip(schedule, victims)]


def await_suspicions(cluster: Cluster, steps: list[Step], times: list[float]) -> list[float]:
    """The seconds from each fault, which began at its entry of `times`, until its first suspicion."""
    def waits() -> list[float]:
        error = 2 * cluster.clock_error  # by which a suspicion may seem to precede its fault
        return [max(0.0, cluster.seen.first_reaction("suspected", step.node, began - error) - began)
                for step, began in zip(steps, times)]

    cluster.wait(lambda: NEVER not in waits(), cluster.plan.patience * _DETECTION_SECONDS_MAX)
    return waits()


class _Trials:
    """A wave of trials fails up to a tenth of the nodes, waits until each is suspected, and replaces them."""

    def __init__(self, cluster: Cluster, faults: tuple[str, ...], requests_per_node: float) -> None:
        self._cluster = cluster
        self._faults: Iterator[str] = itertools.cycle(faults)
        self._requests_per_node = requests_per_node
        self.delays: dict[str, list[float]] = {fault: [] for fault in faults}
        self.suspected: set[int] = set()
        self.busy = 0.0
        self.node_seconds = 0.0  # for which the observers were watched
        self.replies = 0

    def run_wave(self) -> None:
        cluster = self._cluster
        steps = choose_faults(cluster, self._faults)
        replies_before = cluster.seen.replies
        began = time.monotonic()
        self._set_load(self._requests_per_node)
        cluster.sleep(cluster.system.WARM_UP_SECONDS)
        self._time_faults(steps)

        ended = time.monotonic()
        self._set_load(0)
        self.suspected |= cluster.seen.falsely_suspected(began, ended)
        self.busy = max(self.busy, cluster.testbed.busiest(began, ended))
        self.node_seconds += (ended - began) * len(cluster.members)
        cluster.replace([step.node for step in steps])
        self.replies += cluster.seen.replies - replies_before

    def _time_faults(self, steps: list[Step]) -> None:
        cluster = self._cluster
        for step, seconds in zip(steps, await_suspicions(cluster, steps, cluster.retire(steps))):
            self.delays[step.action].append(seconds)
            if step.action == "SIGSTOP":
                cluster.note_reaction("suspected", seconds)

    def _set_load(self, rate: float) -> None:
        if not self._requests_per_node:
            return
        cluster = self._cluster
        ring = [cluster.address_of(node) for node in 2 * cluster.members]
        cluster.act([Step(0, node, f"load {rate} {' '.join(ring[i + 1:i + 1 + _TARGETS])}")
                     for i, node in enumerate(cluster.members)])


def names(condition: str) -> tuple[str, ...]:
    return tuple(f"{what}, {condition}" for what in (*FAULTS, "suspicions"))


def measure(cluster: Cluster, condition: str) -> dict[str, Outcome]:
    """`condition` is "idle" or "loaded". Returns an outcome for each of names()."""
    obstacle = cluster.testbed.partition_obstacle()
    rate = min(REQUESTS_PER_CORE * cluster.testbed.cores / cluster.size, REQUESTS_PER_NODE_MAX)
    rate = rate if condition == "loaded" else 0
    trials = _Trials(cluster, tuple(fault for fault in FAULTS if not (obstacle and fault == PARTITION)), rate)
    plan = cluster.plan
    wanted = plan.main_trials_min if (cluster.size, condition) == (plan.main_count, "idle") else plan.trials_min
    began, waves = time.monotonic(), 0
    while (min(map(len, trials.delays.values())) < wanted
           or (condition == "idle" and plan.has_time_for_trial(waves, time.monotonic() - began))):
        trials.run_wave()
        waves += 1

    outcomes = {f"{fault}, {condition}": measured(delays.summary(found), trials.busy)
                for fault, found in trials.delays.items()}
    if obstacle:
        outcomes[f"{PARTITION}, {condition}"] = marked(SKIPPED, obstacle)
    outcomes[f"suspicions, {condition}"] = measured({
        "falsely_suspected": len(trials.suspected), "node_seconds": trials.node_seconds,
        "requests_per_s": rate * cluster.size, "replies_per_s": trials.replies / trials.node_seconds * cluster.size,
    }, trials.busy)
    return outcomes
