# SPDX-License-Identifier: Apache-2.0
"""Runs every measurement for each system and node count, and reports its progress."""

import contextlib
import time
from pathlib import Path
from typing import Any, Callable, Optional, Union

from ..programs import machine
from ..rounds import Failed
from . import NAME, TITLE, churn, detection, start, systems, updates
from .cluster import Broken, Cluster, OutOfTime
from .launcher import Host, HostFailed
from .outcomes import ABORTED, FAILED, OUT_OF_TIME, SATURATED, SKIPPED, Figures, Outcome, marked
from .plans import QUICK, Plan
from .saturation import is_saturated
from .systems import MEMBERLIST, MEMBERLIST_TUNED, MUSTER, MUSTER_WITH_TYPES, Memberlist, Muster, System
from .testbed import Testbed, open_testbed

Result = dict[str, Any]
Run = dict[str, Any]  # of one system at one node count

TARGETS = (Muster.PROGRAM, Memberlist.PROGRAM)
NODES_MIN = 5  # the seeds are never victims
NODES_MAX = 5000  # each node, also a replacement, takes a new port
_UNSETTLED_COUNTS_MAX = 2  # a single one may have met a noisy period of the host


def _measurements_of(name: str) -> list[str]:
    if name == MUSTER_WITH_TYPES:
        return ["start", "idle"]
    return ["start", "idle", *detection.names("idle"), *churn.NAMES, *detection.names("loaded"), updates.NAME]


def _weight(name: str, size: int) -> float:
    """How long a cluster takes, relative to others. Most of its waits do not grow with its size."""
    return (200 + size) * (0.5 if name == MUSTER_WITH_TYPES else 1)


def _seconds_min(size: int) -> float:
    """With less time, a cluster would end before its first result."""
    return 10 + size / 20


class _Driver:
    def __init__(self, testbed: Testbed, build: Path, plan: Plan, say: Callable[[str], None]) -> None:
        self._testbed = testbed
        self._build = build
        self._plan = plan
        self._say = say
        self._began = time.monotonic()
        self._runs: list[Run] = []
        self._schedule = [(name, size) for size in plan.counts for name in systems.NAMES]
        # A reply may be outstanding after either error, so the agents get no further request.
        self.aborted_by: Union[HostFailed, KeyboardInterrupt, None] = None

    def run_all(self) -> list[Run]:
        for name, size in self._schedule:
            self._runs.append(self._run(name, size))
        return self._runs

    def _run(self, name: str, size: int) -> Run:
        outcomes: dict[str, Outcome] = {}
        run: Run = {"system": name, "nodes": size, "measurements": outcomes}
        system = self._system(name, size)
        deadline = self._deadline()
        if isinstance(system, System) and deadline - time.monotonic() < _seconds_min(size):
            system = marked(OUT_OF_TIME, f"the {self._plan.name} form had no more time for this cluster")
        rest: Optional[Outcome] = None
        if isinstance(system, System):
            cluster = Cluster(self._testbed, system, self._build, size, self._plan, deadline)
            try:
                rest = self._measure(cluster, run)
                self._testbed.call_all("reset")
            except (HostFailed, KeyboardInterrupt) as error:
                self.aborted_by = error
                self._progress(run, str(error) or "interrupted")
                rest = rest or self._abort_mark()
            run |= {"settings": vars(system), "nodes_lost": len(cluster.lost),
                    "clock_error_ms": 2000 * cluster.clock_error,  # a delay is the difference of two times
                    "seconds": time.monotonic() - cluster.began}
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

    def _abort_mark(self) -> Outcome:
        if isinstance(self.aborted_by, HostFailed):
            return {**marked(ABORTED, "the agent on a host failed"), "error": str(self.aborted_by)}
        return marked(ABORTED, "the benchmark was interrupted")

    def _system(self, name: str, size: int) -> Union[System, Outcome]:
        """What to run, or the mark that says why nothing is."""
        if self.aborted_by:
            return self._abort_mark()
        program = self._build / (Memberlist.PROGRAM if name in (MEMBERLIST, MEMBERLIST_TUNED) else Muster.PROGRAM)
        if host := self._testbed.host_without(str(program)):
            return marked(SKIPPED, f"{host} lacks {program.name}")
        idle = self._latest_idle(name)
        tried = sum(run["system"] == name and "seconds" in run for run in self._runs)
        if not idle and tried >= _UNSETTLED_COUNTS_MAX:
            return marked(SKIPPED, f"{tried} smaller clusters of {name} did not start or settle")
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
        """The time that is left is shared by weight. The next cluster counts three times, as most end early."""
        now = time.monotonic()
        current, *later = self._schedule[len(self._runs):]
        own = 3 * _weight(*current)
        reserved = sum(_weight(*run) for run in later if isinstance(self._system(*run), System))
        return now + (self._began + self._plan.seconds_max - now) * own / (own + reserved)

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
        described = testbed.describe()
        driver = _Driver(testbed, build, plan, say)
        runs = driver.run_all()
        if not driver.aborted_by:
            with contextlib.suppress(HostFailed):
                described = testbed.describe()  # the clocks are known better by now
        method = {"form": plan.name, "quick": plan.name == QUICK.name, "seconds": time.monotonic() - began}
        return {"question": NAME, "title": TITLE, "machine": machine(), "hosts": described, "method": method,
                "runs": runs, "interrupted": isinstance(driver.aborted_by, KeyboardInterrupt)}


def has_failed(result: Result) -> bool:
    """Whether the benchmark was aborted, or muster failed. What memberlist fails to do is a finding."""
    marks = {(run["system"], outcome.get("mark")) for run in result["runs"] for outcome in run["measurements"].values()}
    return any(mark == ABORTED or (mark == FAILED and system in (MUSTER, MUSTER_WITH_TYPES)) for system, mark in marks)
