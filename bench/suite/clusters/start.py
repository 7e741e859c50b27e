# SPDX-License-Identifier: Apache-2.0
"""The time to start a cluster, and what it costs once it is idle."""

import statistics
import time
from typing import Optional

from . import budget
from .cluster import Broken, Cluster
from .outcomes import Outcome, failed, measured
from .saturation import is_saturated
from .testbed import Usage

# A cluster is steady once the two halves of a window differ by no more than these factors.
_PACKETS_RATIO_MAX = 1.25
_BYTES_RATIO_MAX = 1.5
# Per node and second. In a small cluster with little traffic, one periodic exchange makes such a difference.
_PACKETS_NOISE = 1
_BYTES_NOISE = 200
_STEADY_SECONDS_MAX = 4.0
_CALM_SECONDS = 2.0  # no idle traffic that matters has a longer period
_SAMPLES_PER_WINDOW = 8
_EXCHANGES_AT_ONCE = 25
_STARTS_PER_GROUP = 100
_FURTHER_WINDOWS_MAX = 5


def is_steady(first: Usage, second: Usage, nodes: int) -> bool:
    def is_close(one: float, other: float, ratio_max: float, noise: float) -> bool:
        rates = (one / first.seconds / nodes, other / second.seconds / nodes)
        return max(rates) <= ratio_max * min(rates) + noise

    return (is_close(first.packets, second.packets, _PACKETS_RATIO_MAX, _PACKETS_NOISE)
            and is_close(first.bytes, second.bytes, _BYTES_RATIO_MAX, _BYTES_NOISE))


def _await_steady(cluster: Cluster, seconds_max: float) -> tuple[Usage, Usage]:
    """The usage at both ends of the first steady window. Level traffic of moves does not count.

    Nor does that of full CPUs, unless the time is up."""
    window = min(cluster.plan.idle_seconds, _STEADY_SECONDS_MAX)
    saturated: Optional[tuple[Usage, Usage]] = None
    samples = [cluster.testbed.usage()]
    while samples[-1].seconds < samples[0].seconds + window + seconds_max:
        cluster.sleep(window / _SAMPLES_PER_WINDOW)
        samples.append(cluster.testbed.usage())
        if len(samples) <= _SAMPLES_PER_WINDOW:
            continue
        first, middle, last = samples[-1 - _SAMPLES_PER_WINDOW::_SAMPLES_PER_WINDOW // 2]
        used = last - first
        if (is_steady(middle - first, last - middle, cluster.size)
                and cluster.seen.shards_changed_at < first.seconds
                and used.packets / used.seconds / cluster.size <= cluster.system.idle_packets_max()):
            if not is_saturated(cluster.testbed.busiest(first.seconds, last.seconds)):
                cluster.calm_at = last.seconds
                return first, last
            saturated = first, last
            if not cluster.plan.needs_spare_cpu:
                break
    if saturated:
        return saturated
    raise Broken("the traffic did not settle")


def _start_in_groups(cluster: Cluster, nodes: list[int]) -> float:
    """As limits.md advises for shared cores, each group starts when the one before is Up and the CPUs have time."""
    began = time.monotonic()
    for first in range(0, len(nodes), _STARTS_PER_GROUP):
        cluster.join(nodes[first:first + _STARTS_PER_GROUP], cluster.system.start_gap_seconds)
        cluster.await_agreement()
        cluster.wait(cluster.has_spare_cpu, cluster.change_seconds_max)
    return began


def _start_nodes(cluster: Cluster, nodes: list[int]) -> float:
    """Returns when the first one started. With quiet joins, each then fetches the later members from the seed."""
    if cluster.system.start_gap_seconds:
        return _start_in_groups(cluster, nodes)
    if not cluster.system.quiet_joins:
        return min(cluster.join(nodes))

    began = time.monotonic()
    end = began + cluster.agreement_seconds_max
    groups = [nodes[i:i + _EXCHANGES_AT_ONCE] for i in range(0, len(nodes), _EXCHANGES_AT_ONCE)]
    for group in groups:
        cluster.join(group)
        if not cluster.wait(lambda: cluster.all_reported("up", group, nodes[:1]), end - time.monotonic()):
            raise Broken("the nodes did not join in time")
    for group in groups:
        cluster.command(group, "sync")
        if not cluster.wait(lambda: all(len(cluster.seen.views[node]) == len(nodes) for node in group),
                            cluster.change_seconds_max):
            raise Broken("the nodes did not fetch the members in time")
    return began


def _await_serving(cluster: Cluster, seconds_max: float) -> Optional[float]:
    """When every node served and knew all members; None if that took too long."""
    members = cluster.members
    if not cluster.wait(lambda: not cluster.disagreeing() and cluster.all_reported("serving", [0], members),
                        seconds_max):
        return None
    return max(*cluster.seen.times("serving", 0, members),
               *(max(cluster.seen.times("up", member, members)) for member in members))


def _idle_outcome(cluster: Cluster, first: Usage, last: Usage) -> Outcome:
    used = last - first
    node_seconds = used.seconds * cluster.size
    descriptors, resident = zip(*cluster.testbed.footprints())
    return measured({"cpu_ms_per_s": 1000 * used.cpu_seconds / node_seconds, "bytes_per_s": used.bytes / node_seconds,
                     "packets_per_s": used.packets / node_seconds, "descriptors": statistics.median_low(descriptors),
                     "descriptors_max": max(descriptors), "memory_mb": statistics.median(resident) / 1e6,
                     "uring_nodes": sum(cluster.testbed.call_all("uring_nodes"))},
                    cluster.testbed.busiest(first.seconds, last.seconds))


def measure(cluster: Cluster, outcomes: dict[str, Outcome], seconds_max: float) -> Usage:
    """Starts all nodes. Adds "start" and "idle", and returns what the idle cluster uses."""
    nodes = cluster.load_processes(cluster.size)
    before = cluster.testbed.usage()
    began = _start_nodes(cluster, nodes)
    serving = _await_serving(cluster, seconds_max)
    busy = cluster.testbed.busiest(began, time.monotonic())
    if serving is None:
        reason = f"the nodes did not agree and serve within {seconds_max:.0f} s"
        # Further exchanges cannot help nodes that still fill the CPUs.
        if not cluster.system.NEEDS_SYNC or not cluster.has_spare_cpu():
            raise Broken(reason)
        outcomes["start"] = failed(reason, busy)
        cluster.await_agreement()

    first, last = _await_steady(cluster, seconds_max)
    if serving is not None:
        cost = (first - before).beyond(last - first)
        outcomes["start"] = measured({
            "serving_ms": 1000 * (serving - began), "steady_s": first.seconds - began,
            "cpu_ms_per_node": 1000 * cost.cpu_seconds / cluster.size, "bytes_per_node": cost.bytes / cluster.size,
            "falsely_suspected": len(cluster.seen.falsely_suspected(began, last.seconds)),
        }, cluster.testbed.busiest(began, first.seconds))

    if cluster.plan.settle_seconds:
        cluster.sleep(cluster.plan.settle_seconds)
        first = cluster.testbed.usage()
        cluster.sleep(cluster.plan.idle_seconds)
        last = cluster.testbed.usage()
    for _ in range(_FURTHER_WINDOWS_MAX):  # the work of a large start can outlast its traffic
        used = last - first
        if used.cpu_seconds <= budget.IDLE_LOAD_MAX * cluster.testbed.cores * used.seconds:
            break
        cluster.sleep(_STEADY_SECONDS_MAX)
        first, last = last, cluster.testbed.usage()
    outcomes["idle"] = _idle_outcome(cluster, first, last)
    return last - first


def calm_window(cluster: Cluster, idle: Usage, seconds_max: float) -> Optional[tuple[Usage, Usage]]:
    """Waits until the traffic has fallen to that of `idle`. Returns the usage at both ends of that window, or None."""
    packets_max = _PACKETS_RATIO_MAX * idle.packets / idle.seconds + _PACKETS_NOISE * cluster.size
    end = time.monotonic() + seconds_max
    while time.monotonic() < end:
        before = cluster.testbed.usage()
        cluster.sleep(_CALM_SECONDS)
        after = cluster.testbed.usage()
        if after.packets - before.packets <= packets_max * (after.seconds - before.seconds):
            return before, after
    return None


def recovers(cluster: Cluster, idle: Usage) -> bool:
    """Waits until a used cluster is healthy: its traffic is idle, the hosts have CPU time, and its members agree."""
    seconds_max = 2 * cluster.change_seconds_max
    return (calm_window(cluster, idle, seconds_max) is not None
            and (not cluster.plan.needs_spare_cpu or cluster.wait(cluster.has_spare_cpu, seconds_max))
            and not cluster.disagreeing())


def repeat(cluster: Cluster, idle: Usage) -> None:
    """Starts all nodes without measuring, and waits until their traffic has fallen to that of `idle`."""
    _start_nodes(cluster, cluster.load_processes(cluster.size))
    cluster.await_agreement()
    if not calm_window(cluster, idle, cluster.agreement_seconds_max):
        raise Broken("the traffic of a new cluster did not settle")
    if cluster.plan.needs_spare_cpu:
        cluster.wait(cluster.has_spare_cpu, 2 * cluster.change_seconds_max)
    cluster.calm_at = time.monotonic()
