# SPDX-License-Identifier: Apache-2.0
"""The benchmark `removal`: how soon a frozen node is removed, against the pause that the same settings tolerate.

Each setting of muster is paired with a memberlist that sends as many packets and tolerates about the same pause.
bench/clusters.md has the method."""

import math
import time
from pathlib import Path
from typing import Any, Callable

from . import builds
from .clusters import delays, freezes, launcher, plans, report, start, systems
from .clusters.cluster import Broken, Cluster
from .clusters.freezes import FREEZE, Trial
from .clusters.outcomes import Outcome, was_saturated
from .clusters.systems import MEMBERLIST, MUSTER, Memberlist, Muster, System
from .clusters.testbed import Testbed, open_testbed
from .markdown import figure, table
from .programs import Failed, machine

Result = dict[str, Any]
Point = dict[str, Any]  # of one system with one setting

NAME = "removal"
TITLE = "Removal of a frozen node against the tolerated pause, at equal packets"
TARGETS = (Muster.PROGRAM, Memberlist.PROGRAM)

NODES = 10
_DEFAULT = "3s"
_FAILOVER_AFTER = ("200ms", "1500ms", _DEFAULT)
_QUICK_FAILOVER_AFTER = ("800ms",)
_CLUSTERS_MAX = 4  # for one point; one that loses a healthy node is replaced


def figures_of(trials: list[Trial]) -> dict[str, Any]:
    return {"pause_ms": freezes.pause_ms(trials),
            "removed": {FREEZE: delays.summary([one.all_removed for one in trials])}}


def _measure_point(testbed: Testbed, build: Path, system: System, count: int) -> Point:
    """Raises Broken if too many clusters break."""
    trials: list[Trial] = []
    outcomes: dict[str, Outcome] = {}
    broken = falsely_suspected = 0
    began = time.monotonic()
    while len(trials) < count:
        cluster = Cluster(testbed, system, build, NODES, plans.QUICK, math.inf)
        try:
            start.measure(cluster, outcomes)
            while len(trials) < count:
                cluster.sleep(system.WARM_UP_SECONDS)
                victim, trial = freezes.fail_one(cluster, FREEZE)
                cluster.replace([victim])
                trials.append(trial)
        except Broken:
            broken += 1
        falsely_suspected += cluster.seen.false_alarms(system.ALARMS[-1], cluster.began, math.inf)
        testbed.call_all("reset")
        if broken == _CLUSTERS_MAX:
            raise Broken(f"{broken} clusters lost a healthy node or did not agree")
    return {"flags": system.flags, "idle": outcomes["idle"]["figures"], "broken": broken,
            "falsely_suspected": falsely_suspected, "busy": testbed.busiest(began, time.monotonic()),
            **figures_of(trials)}


def matching_memberlist(own: Point) -> Memberlist:
    return systems.matching_memberlist(NODES, own["idle"]["packets_per_s"], own["pause_ms"])


def measure(build: Path, is_quick: bool, say: Callable[[str], None], hosts: list[launcher.Host]) -> Result:
    """Returns the content of removal.json. Raises Failed."""
    build = build.resolve()
    pairs: dict[str, dict[str, Point]] = {}
    failed = []
    count = (plans.QUICK if is_quick else plans.PUBLISHED).trials
    with open_testbed(hosts, [str(build / program) for program in TARGETS]) as testbed:
        if host := testbed.host_without(str(build / Muster.PROGRAM)):
            raise Failed(f"{host} lacks {build / Muster.PROGRAM}")
        described = testbed.describe()
        for value in _QUICK_FAILOVER_AFTER if is_quick else _FAILOVER_AFTER:
            flag = f"--failover-after={value}"
            try:
                say(f"{MUSTER} {flag}")
                own = _measure_point(testbed, build, Muster(() if value == _DEFAULT else (flag,)), count)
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
    return {"question": NAME, "title": TITLE, "machine": machine(), "method": {"quick": is_quick},
            "memberlist_version": builds.memberlist_version(),
            "hosts": described, "nodes": NODES, "pairs": pairs, "failed": failed}


def details(result: Result) -> str:
    def row(library: str, point: Point) -> list[str]:
        return [library + (f" {report.SATURATION_SIGN}" if was_saturated(point) else ""),
                f"`{' '.join(point['flags'])}`" if point["flags"] else "defaults", report.seconds(point, "pause_ms"),
                report.median_and_range(point["removed"][FREEZE]), str(point["removed"][FREEZE]["samples"]),
                f"{figure(point['idle']['packets_per_s'])}/s", f"{figure(point['idle']['cpu_ms_per_s'])} ms/s"]

    points = [one for pair in result["pairs"].values() for one in pair.items()]
    figures = table(["System", "Settings", "Tolerated pause", "Removed by all", "Trials", "Idle packets", "Idle CPU"],
                    (row(*one) for one in points))
    troubles = [f"{library} `{' '.join(point['flags']) or 'defaults'}` raised {point['falsely_suspected']} false "
                f"alarms, and {point['broken']} of its clusters broke."
                for library, point in points if point["falsely_suspected"] or point["broken"]]
    return "\n\n".join(filter(None, [
        figures, report.SATURATION_NOTE if report.SATURATION_SIGN in figures else "",
        " ".join(troubles) or "There was no false alarm, and no healthy node was lost.", report.remote_hosts(result),
        *(f"Failed: {line}" for line in result["failed"])]))
