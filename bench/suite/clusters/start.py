# SPDX-License-Identifier: Apache-2.0
"""Starts a cluster, and measures what it costs once it is idle."""

import time
from typing import Optional

from . import budget
from .cluster import Broken, Cluster
from .outcomes import Outcome, measured
from .saturation import is_saturated
from .testbed import Usage

# A cluster is steady once the two halves of a window differ by no more than these factors.
_PACKETS_RATIO_MAX = 1.25
_BYTES_RATIO_MAX = 1.5
# Per node and second. In a small cluster with little traffic, one periodic exchange makes such a difference.
_PACKETS_NOISE = 1
_BYTES_NOISE = 200
_STEADY_SECONDS = 4.0
_CALM_SECONDS = 2.0  # no idle traffic that matters has a longer period
_SAMPLES_PER_WINDOW = 8
_EXCHANGES_AT_ONCE = 25
_STARTS_PER_GROUP = 100
_SPREAD_SECONDS_MAX = 1
_FURTHER_WINDOWS_MAX = 5


def is_steady(first: Usage, second: Usage, nodes: int) -> bool:
    def is_close(one: float, other: float, ratio_max: float, noise: float) -> bool:
        rates = (one / first.seconds / nodes, other / second.seconds / nodes)
        return max(rates) <= ratio_max * min(rates) + noise

    return (is_close(first.packets, second.packets, _PACKETS_RATIO_MAX, _PACKETS_NOISE)
            and is_close(first.bytes, second.bytes, _BYTES_RATIO_MAX, _BYTES_NOISE))


def _await_steady(cluster: Cluster, seconds_max: float) -> tuple[Usage, Usage]:
    """The usage at both ends of the first steady window. Full CPUs do not count, unless the time is up."""
    saturated: Optional[tuple[Usage, Usage]] = None
    samples = [cluster.testbed.usage()]
    while samples[-1].seconds < samples[0].seconds + _STEADY_SECONDS + seconds_max:
        cluster.sleep(_STEADY_SECONDS / _SAMPLES_PER_WINDOW)
        samples.append(cluster.testbed.usage())
        if len(samples) <= _SAMPLES_PER_WINDOW:
            continue
        first, middle, last = samples[-1 - _SAMPLES_PER_WINDOW::_SAMPLES_PER_WINDOW // 2]
        used = last - first
        if (is_steady(middle - first, last - middle, cluster.size)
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


def _start_in_groups(cluster: Cluster, nodes: list[int]) -> None:
    """As limits.md advises for shared cores, each group starts when the one before is Up and the CPUs have time."""
    for first in range(0, len(nodes), _STARTS_PER_GROUP):
        cluster.join(nodes[first:first + _STARTS_PER_GROUP], cluster.system.start_gap_seconds)
        cluster.await_agreement()
        cluster.wait(cluster.has_spare_cpu, cluster.change_seconds_max)


def _start_quietly(cluster: Cluster, nodes: list[int]) -> None:
    """The nodes do not gossip their joins, so each then fetches the later members from the seed."""
    end = time.monotonic() + cluster.agreement_seconds_max
    # Nodes that start together would always probe together, and so notice a failure later.
    gap_seconds = min(cluster.system.probe_seconds(), _SPREAD_SECONDS_MAX) / len(nodes)
    groups = [nodes[i:i + _EXCHANGES_AT_ONCE] for i in range(0, len(nodes), _EXCHANGES_AT_ONCE)]
    for group in groups:
        cluster.join(group, gap_seconds)
        if not cluster.wait(lambda: cluster.all_reported("up", group, nodes[:1]), end - time.monotonic()):
            raise Broken("the nodes did not join in time")
    for group in groups:
        cluster.command(group, "sync")
        if not cluster.wait(lambda: all(len(cluster.seen.views[node]) == len(nodes) for node in group),
                            cluster.change_seconds_max):
            raise Broken("the nodes did not fetch the members in time")


def _start_nodes(cluster: Cluster) -> None:
    nodes = cluster.load_processes(cluster.size)
    if cluster.system.start_gap_seconds:
        _start_in_groups(cluster, nodes)
    elif cluster.system.quiet_joins:
        _start_quietly(cluster, nodes)
    else:
        cluster.join(nodes)
    cluster.await_agreement()


def _idle_outcome(cluster: Cluster, first: Usage, last: Usage) -> Outcome:
    used = last - first
    node_seconds = used.seconds * cluster.size
    return measured({"cpu_ms_per_s": 1000 * used.cpu_seconds / node_seconds, "bytes_per_s": used.bytes / node_seconds,
                     "packets_per_s": used.packets / node_seconds,
                     "uring_nodes": sum(cluster.testbed.call_all("uring_nodes"))},
                    cluster.testbed.busiest(first.seconds, last.seconds))


def measure(cluster: Cluster, outcomes: dict[str, Outcome]) -> Usage:
    """Starts all nodes. Adds "idle", and returns what the idle cluster uses."""
    _start_nodes(cluster)
    first, last = _await_steady(cluster, cluster.agreement_seconds_max)
    for _ in range(_FURTHER_WINDOWS_MAX):  # the work of a large start can outlast its traffic
        used = last - first
        if used.cpu_seconds <= budget.IDLE_LOAD_MAX * cluster.testbed.cores * used.seconds:
            break
        cluster.sleep(_STEADY_SECONDS)
        first, last = last, cluster.testbed.usage()
    outcomes["idle"] = _idle_outcome(cluster, first, last)
    return last - first


def calms_down(cluster: Cluster, idle: Usage, seconds_max: float) -> bool:
    """Waits until the traffic has fallen to that of `idle`."""
    packets_max = _PACKETS_RATIO_MAX * idle.packets / idle.seconds + _PACKETS_NOISE * cluster.size
    end = time.monotonic() + seconds_max
    while time.monotonic() < end:
        before = cluster.testbed.usage()
        cluster.sleep(_CALM_SECONDS)
        after = cluster.testbed.usage()
        if after.packets - before.packets <= packets_max * (after.seconds - before.seconds):
            return True
    return False


def recovers(cluster: Cluster, idle: Usage) -> bool:
    """Waits until a used cluster is healthy: its traffic is idle, the hosts have CPU time, and its members agree."""
    seconds_max = 2 * cluster.change_seconds_max
    return (calms_down(cluster, idle, seconds_max)
            and (not cluster.plan.needs_spare_cpu or cluster.wait(cluster.has_spare_cpu, seconds_max))
            and not cluster.disagreeing())


def repeat(cluster: Cluster, idle: Usage) -> None:
    """Starts all nodes without measuring, and waits until their traffic has fallen to that of `idle`."""
    _start_nodes(cluster)
    if not calms_down(cluster, idle, cluster.agreement_seconds_max):
        raise Broken("the traffic of a new cluster did not settle")
    if cluster.plan.needs_spare_cpu:
        cluster.wait(cluster.has_spare_cpu, 2 * cluster.change_seconds_max)
    cluster.calm_at = time.monotonic()
