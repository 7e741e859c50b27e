# SPDX-License-Identifier: Apache-2.0
"""Runs every measurement for each system and node count, and reports its progress."""

import time
from pathlib import Path
from typing import Any, Callable, Optional, Union

from ..programs import machine
from ..rounds import Failed
from . import NAME, TITLE, churn, detection, start, systems, updates
from .cluster import Broken, Cluster, OutOfTime
from .launcher import Host
from .outcomes import FAILED, OUT_OF_TIME, SATURATED, SKIPPED, Figures, Outcome, marked
from .plans import QUICK, Plan
from .saturation import is_saturated
from .systems import MEMBERLIST, MEMBERLIST_TUNED, MUSTER, MUSTER_WITH_TYPES, Memberlist, Muster, System
from .testbed import Testbed, open_testbed

Result = dict[str, Any]
Run = dict[str, Any]  # of one system at one node count

TARGETS = (Muster.PROGRAM, Memberlist.PROGRAM)
NODES_MIN = 5  # the seeds are never victims
NODES_MAX = 5000  # each node, also a replacement, takes a new port


def _measurements_of(name: str) -> list[str]:
    if name == MUSTER_WITH_TYPES:
        return ["start", "idle"]
    return ["start", "idle", *detection.names("idle"), *churn.NAMES, *detection.names("loaded"), updates.NAME]


class _Driver:
    def __init__(self, testbed: Testbed, build: Path, plan: Plan, say: Callable[[str], None]) -> None:
        self._testbed = testbed
        self._build = build
        self._plan = plan
        self._say = say
        self._began = time.monotonic()
        self._runs: list[Run] = []
        self._schedule = [(name, size) for size in plan.counts for name in systems.NAMES]

    def run_all(self) -> list[Run]:
        for name, size in self._schedule:
            self._runs.append(self._run(name, size))
        return self._runs

    def _run(self, name: str, size: int) -> Run:
        outcomes: dict[str, Outcome] = {}
        run: Run = {"system": name, "nodes": size, "measurements": outcomes}
        system = self._system(name, size)
        if isinstance(system, System) and self._deadline() <= time.monotonic():
            system = marked(OUT_OF_TIME, f"the {self._plan.name} form had no more time for this cluster")
        if isinstance(system, System):
            cluster = Cluster(self._testbed, system, self._build, size, self._plan, self._deadline())
            rest = self._measure(cluster, run)
            run |= {"settings": vars(system), "nodes_lost": len(cluster.lost),
                    "clock_error_ms": 2000 * cluster.clock_error,  # a delay is the difference of two times
                    "seconds": time.monotonic() - cluster.began}
            self._testbed.call_all("reset")
        else:
            rest = system
        if rest:
            self._progress(run, f"{rest['mark']}: {rest['reason']}")
            outcomes |= {missing: rest for missing in _measurements_of(name) if missing not in outcomes}
        return run

    def _measure(self, cluster: Cluster, run: Run) -> Optional[Outcome]:
        """Returns the mark of the measurements that were not reached, if there are any."""
        outcomes = run["measurements"]
        has_types = run["system"] == MUSTER_WITH_TYPES
        try:
            self._progress(run, "start and idle cost")
            idle = start.measure(cluster, outcomes, cluster.agreement_seconds_max * (2 if has_types else 1))
            if has_types:
                return None
            self._progress(run, "failure detection, idle")
            outcomes |= detection.measure(cluster, "idle")
            self._progress(run, "joins and leaves")
            outcomes |= churn.measure(cluster, idle)
            self._progress(run, "failure detection, under load")
            outcomes |= detection.measure(cluster, "loaded")
            self._progress(run, "metadata updates")  # last, because it leaves muster's nodes fully connected
            outcomes |= updates.measure(cluster, idle)
        except (Broken, OutOfTime) as error:
            return cluster.outcome_of(error)
        return None

    def _system(self, name: str, size: int) -> Union[System, Outcome]:
        """What to run, or the mark that says why nothing is."""
        program = self._build / (Memberlist.PROGRAM if name in (MEMBERLIST, MEMBERLIST_TUNED) else Muster.PROGRAM)
        if host := self._testbed.host_without(str(program)):
            return marked(SKIPPED, f"{host} lacks {program.name}")
        idle = self._latest_idle(name)
        if not idle and any(run["system"] == name and "seconds" in run for run in self._runs):
            return marked(SKIPPED, f"a smaller cluster of {name} did not start or settle")
        if idle and self._plan.needs_spare_cpu:
            cores = idle["cpu_ms_per_s"] * size / 1000
            if is_saturated(cores / self._testbed.cores):
                return marked(SATURATED, f"at the idle cost of a smaller cluster, the nodes need {cores:.1f} cores")
        if name == MUSTER:
            return Muster()
        if name == MUSTER_WITH_TYPES:
            return Muster(systems.TYPES, systems.SHARDS_PER_NODE * size)
        if name == MEMBERLIST:
            return Memberlist()
        idle = self._latest_idle(MUSTER)
        return Memberlist(idle["packets_per_s"]) if idle else marked(SKIPPED, "muster's idle traffic is unknown")

    def _latest_idle(self, name: str) -> Optional[Figures]:
        """The idle cost in the largest cluster of this system for which it is known."""
        outcomes = (run["measurements"]["idle"] for run in reversed(self._runs) if run["system"] == name)
        # Packets and CPU time are counted correctly on a saturated host too.
        known = (outcome.get("figures") or outcome.get("discarded") for outcome in outcomes)
        return next((figures for figures in known if figures), None)

    def _deadline(self) -> float:
        """A cluster gets up to three even shares of the time that is left, so that a stuck one cannot take it all."""
        now = time.monotonic()
        runs_left = sum(isinstance(self._system(*run), System) for run in self._schedule[len(self._runs):])
        return now + (self._began + self._plan.seconds_max - now) * 3 / (runs_left + 2)

    def _progress(self, run: Run, text: str) -> None:
        minutes, seconds = divmod(round(time.monotonic() - self._began), 60)
        self._say(f"{minutes}:{seconds:02} [{len(self._runs) + 1}/{len(self._schedule)}] "
                  f"{run['nodes']} nodes, {run['system']}: {text}")


def measure(build: Path, plan: Plan, hosts: list[Host], say: Callable[[str], None]) -> Result:
    """Returns the content of clusters.json. Raises rounds.Failed."""
    build = build.resolve()
    began = time.monotonic()
    with open_testbed(hosts, [str(build / program) for program in TARGETS]) as testbed:
        if host := testbed.host_without(str(build / Muster.PROGRAM)):
            raise Failed(f"{host} lacks {build / Muster.PROGRAM}")
        runs = _Driver(testbed, build, plan, say).run_all()
        method = {"form": plan.name, "quick": plan.name == QUICK.name, "seconds": time.monotonic() - began}
        return {"question": NAME, "title": TITLE, "machine": machine(), "hosts": testbed.describe(), "method": method,
                "runs": runs}


def has_failed(result: Result) -> bool:
    """Whether muster failed on hosts with time to spare. What memberlist fails to do is a finding of the comparison."""
    return any(outcome.get("mark") == FAILED for run in result["runs"] if run["system"] in (MUSTER, MUSTER_WITH_TYPES)
               for outcome in run["measurements"].values())
