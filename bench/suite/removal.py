# SPDX-License-Identifier: Apache-2.0
"""The benchmark `removal`: how soon a failed node is removed, against the pause that the same settings tolerate.

Each setting of muster is paired with a memberlist that sends as many packets and tolerates about the same pause.
bench/clusters.md has the method, and removal_report.py the table and the chart."""

import math
import random
import time
from pathlib import Path
from typing import Any, Callable, NamedTuple

from .actors import Method
from .clusters import delays, launcher, plans, start, systems
from .clusters.cluster import SEEDS, Broken, Cluster, Step
from .clusters.outcomes import Outcome
from .clusters.systems import MEMBERLIST, MUSTER, RECOMMENDED, Memberlist, Muster, System
from .clusters.testbed import Testbed, open_testbed
from .programs import machine
from .removal_report import FAULTS, FREEZE, Point, Result, details
from .rounds import Failed

__all__ = ["NAME", "TARGETS", "TITLE", "details", "measure"]  # what bench/run uses

NAME = "removal"
TITLE = "Removal of a failed node against the tolerated pause, at equal packets"
TARGETS = (Muster.PROGRAM, Memberlist.PROGRAM)

NODES = 10
# The trials of each fault, by muster's flag.
_TRIALS = {"--failover-after=120ms": 20, "--failover-after=200ms": 20, "--failover-after=800ms": 20, RECOMMENDED: 20,
           "--failover-after=3s": 10}  # the last is the default
_QUICK_TRIALS = {"--failover-after=800ms": 1}
_PHASE_SECONDS = 0.2  # a fault begins at a random time within this, to meet every phase of the heartbeats
_REMOVAL_SECONDS_MAX = 60
_CLUSTERS_MAX = 4  # for one point; one that loses a healthy node is replaced


class Trial(NamedTuple):
    """Seconds from the fault."""

    suspected: float
    first_removed: float
    all_removed: float


def _trial(cluster: Cluster, fault: str) -> Trial:
    cluster.sleep(cluster.system.WARM_UP_SECONDS)
    victim = random.choice(cluster.members[SEEDS:])
    cluster.seen.forget("removed", victim)
    began, = cluster.retire([Step(random.uniform(0, _PHASE_SECONDS), victim, fault)])
    cluster.wait(lambda: cluster.all_reported("removed", [victim], cluster.members), _REMOVAL_SECONDS_MAX)

    removals = cluster.seen.times("removed", victim, cluster.members)
    trial = Trial(cluster.seen.first_reaction("suspected", victim, began) - began, min(removals) - began,
                  max(removals) - began)
    cluster.replace([victim])
    return trial


def figures_of(trials: dict[str, list[Trial]]) -> dict[str, Any]:
    """The earliest removal of a frozen node bounds the tolerated pause.

    Trying real pauses would flatter muster, whose local health makes it more patient after each."""
    return {"pause_ms": delays.summary([trial.first_removed for trial in trials[FREEZE]])["min_ms"],
            "suspected": {fault: delays.summary([one.suspected for one in trials[fault]]) for fault in FAULTS},
            "removed": {fault: delays.summary([one.all_removed for one in trials[fault]]) for fault in FAULTS}}


def _measure_point(testbed: Testbed, build: Path, system: System, count: int) -> Point:
    """Raises Broken if too many clusters break."""
    trials: dict[str, list[Trial]] = {fault: [] for fault in FAULTS}
    outcomes: dict[str, Outcome] = {}
    broken = falsely_suspected = 0
    began = time.monotonic()
    while any(len(done) < count for done in trials.values()):
        cluster = Cluster(testbed, system, build, NODES, plans.QUICK, math.inf)
        try:
            start.measure(cluster, outcomes, cluster.agreement_seconds_max)
            for fault, done in trials.items():
                while len(done) < count:
                    done.append(_trial(cluster, fault))
        except Broken:
            broken += 1
        falsely_suspected += len(cluster.seen.falsely_suspected(cluster.began, math.inf))
        testbed.call_all("reset")
        if broken == _CLUSTERS_MAX:
            raise Broken(f"{broken} clusters lost a healthy node or did not agree")
    return {"flags": system.flags, "idle": outcomes["idle"]["figures"], "broken": broken,
            "falsely_suspected": falsely_suspected, "busy": testbed.busiest(began, time.monotonic()),
            **figures_of(trials)}


def matching_memberlist(own: Point) -> Memberlist:
    return systems.matching_memberlist(NODES, own["idle"]["packets_per_s"], own["pause_ms"])


def measure(build: Path, method: Method, say: Callable[[str], None], hosts: list[launcher.Host]) -> Result:
    build = build.resolve()
    pairs: dict[str, dict[str, Point]] = {}
    failed = []
    with open_testbed(hosts, [str(build / program) for program in TARGETS]) as testbed:
        if host := testbed.host_without(str(build / Muster.PROGRAM)):
            raise Failed(f"{host} lacks {build / Muster.PROGRAM}")
        described = testbed.describe()
        for flag, count in (_QUICK_TRIALS if method.quick else _TRIALS).items():
            try:
                say(f"{MUSTER} {flag}")
                own = _measure_point(testbed, build, Muster((*systems.BASELINE_FLAGS, flag)), count)
                if own["pause_ms"] is None:
                    raise Broken("no frozen node was removed")
                pairs[flag] = {MUSTER: own}
                if not testbed.host_without(str(build / Memberlist.PROGRAM)):
                    peer = matching_memberlist(own)
                    say(f"{MEMBERLIST} {' '.join(peer.flags)}")
                    pairs[flag][MEMBERLIST] = _measure_point(testbed, build, peer, count)
            except Broken as error:
                failed.append(f"{MEMBERLIST + ' beside' if flag in pairs else MUSTER} {flag}: {error}")
                say(failed[-1])
    return {"question": NAME, "title": TITLE, "machine": machine(),
            "hosts": described, "nodes": NODES, "pairs": pairs, "failed": failed}
