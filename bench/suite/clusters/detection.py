# SPDX-License-Identifier: Apache-2.0
"""Failure-detection latency and false accusations, in an idle cluster or under application load."""

import itertools
import random
import time
from typing import Iterator

from . import delays
from .cluster import SEEDS, Cluster, Step
from .host.agent import PARTITION
from .outcomes import SKIPPED, Figures, Outcome, marked, measured

FAULTS = ("SIGKILL", "SIGSTOP", PARTITION)
REQUESTS_PER_CORE = 500  # a second
REQUESTS_PER_NODE_MAX = 1000  # a second
_TARGETS = 3  # to which a node sends its requests
_VICTIMS_MAX = 6  # at a time
_GAP_SECONDS = 0.4  # between faults, on average. It is random, so that they meet every phase of the heartbeats.
_DETECTION_SECONDS_MAX = 30


class _Trials:
    """A wave of trials fails up to a tenth of the nodes, waits until all others have noticed, and replaces them."""

    def __init__(self, cluster: Cluster, faults: tuple[str, ...], requests_per_node: float) -> None:
        self._cluster = cluster
        self._faults: Iterator[str] = itertools.cycle(faults)
        self._requests_per_node = requests_per_node
        self.delays: dict[str, list[list[float]]] = {fault: [] for fault in faults}  # by trial and observer
        self.accused: set[int] = set()
        self.busy = 0.0
        self.node_seconds = 0.0  # for which the observers were watched
        self.replies = 0

    def run_wave(self) -> None:
        cluster = self._cluster
        steps = self._choose_faults()
        replies_before = cluster.seen.replies
        began = time.monotonic()
        self._set_load(self._requests_per_node)
        cluster.sleep(cluster.system.WARM_UP_SECONDS)
        self._time_faults(steps)

        ended = time.monotonic()
        self._set_load(0)
        self.accused |= cluster.seen.falsely_accused(began, ended)
        self.busy = max(self.busy, cluster.testbed.busiest(began, ended))
        self.node_seconds += (ended - began) * len(cluster.members)
        self._replace([step.node for step in steps])
        self.replies += cluster.seen.replies - replies_before

    def _choose_faults(self) -> list[Step]:
        cluster = self._cluster
        count = max(cluster.plan.victims_min, min(cluster.size // 10, _VICTIMS_MAX))
        victims = random.sample(cluster.members[SEEDS:], min(count, (cluster.size - 1) // 3))
        schedule = itertools.accumulate(random.uniform(0, 2 * _GAP_SECONDS) for _ in victims)
        return [Step(delay, victim, next(self._faults)) for delay, victim in zip(schedule, victims)]

    def _time_faults(self, steps: list[Step]) -> None:
        cluster = self._cluster
        accusation = cluster.system.ACCUSATION
        victims = [step.node for step in steps]
        for victim in victims:
            cluster.seen.forget(accusation, victim)
        times = cluster.retire(steps)
        cluster.wait(lambda: cluster.all_reported(accusation, victims, cluster.members),
                     cluster.plan.patience * _DETECTION_SECONDS_MAX)
        for step, failed_at in zip(steps, times):
            noticed = cluster.seen.times(accusation, step.node, cluster.members)
            self.delays[step.action].append([max(0.0, noticed_at - failed_at) for noticed_at in noticed])

    def _set_load(self, rate: float) -> None:
        if not self._requests_per_node:
            return
        cluster = self._cluster
        ring = [cluster.address_of(node) for node in 2 * cluster.members]
        cluster.act([Step(0, node, f"load {rate} {' '.join(ring[i + 1:i + 1 + _TARGETS])}")
                     for i, node in enumerate(cluster.members)])

    def _replace(self, victims: list[int]) -> None:
        cluster = self._cluster
        cluster.command(victims, "SIGKILL")
        cluster.testbed.call_all("heal")
        if cluster.system.NEEDS_DOWN:
            cluster.act([Step(0, cluster.members[0], f"down {cluster.address_of(victim)}") for victim in victims])
        cluster.join(cluster.load_processes(len(victims)))
        cluster.await_agreement()


def _latency(trials: list[list[float]]) -> Figures:
    return {"trials": len(trials), **delays.summary([delay for trial in trials for delay in trial]),
            "last_observer": delays.summary([max(trial) for trial in trials])}


def names(condition: str) -> list[str]:
    return [f"{what}, {condition}" for what in (*FAULTS, "accusations")]


def measure(cluster: Cluster, condition: str) -> dict[str, Outcome]:
    """`condition` is "idle" or "loaded". Returns an outcome for each of names()."""
    obstacle = cluster.testbed.partition_obstacle()
    rate = min(REQUESTS_PER_CORE * cluster.testbed.cores / cluster.size, REQUESTS_PER_NODE_MAX)
    rate = rate if condition == "loaded" else 0
    trials = _Trials(cluster, tuple(fault for fault in FAULTS if not (obstacle and fault == PARTITION)), rate)
    end = time.monotonic() + cluster.plan.detection_seconds
    while min(map(len, trials.delays.values())) < cluster.plan.trials_min or time.monotonic() < end:
        trials.run_wave()

    outcomes = {f"{fault}, {condition}": measured(_latency(found), trials.busy)
                for fault, found in trials.delays.items()}
    if obstacle:
        outcomes[f"{PARTITION}, {condition}"] = marked(SKIPPED, obstacle)
    outcomes[f"accusations, {condition}"] = measured({
        "falsely_accused": len(trials.accused), "node_seconds": trials.node_seconds,
        "requests_per_s": rate * cluster.size, "replies_per_s": trials.replies / trials.node_seconds * cluster.size,
    }, trials.busy)
    return outcomes
