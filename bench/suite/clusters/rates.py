# SPDX-License-Identifier: Apache-2.0
"""Searches for the highest sustained rate of a kind of change.

A step offers one rate for a few seconds. The rate is *sustained* if every member saw nearly all changes, and their
delay did not grow meanwhile. A saturated host does not fail a step: its CPUs are one of the limits that are sought.
The search raises the rate until a step fails, and then bisects."""

import math
import statistics
import time
from dataclasses import dataclass
from typing import Callable, Optional

from .cluster import Broken, Cluster, OutOfTime
from .outcomes import OUT_OF_TIME, Outcome

SEEN_SHARE_MIN = 0.95  # the others were lost, late, or merged with later ones
# The delay of the last third of a step may exceed that of the first by these shares of the step and of itself.
_GROWTH_OF_STEP_MAX = 0.1
_GROWTH_OF_DELAY_MAX = 0.5
# The rate rises more slowly on a host that is this busy, because a large overload would disturb the later steps.
_BUSY_FOR_SMALL_STEPS = 0.3
_SMALL_FACTOR = 3
# After a failed step. Its backlog must not fail the next one, so the wait goes on while the CPUs are full.
_RECOVERY_SECONDS = 0.5
_BACKLOG_SECONDS_MAX = 5


@dataclass(frozen=True)
class Range:
    """The rates that a search may offer, per second."""

    lowest: int
    first: int
    highest: float  # may be infinite
    factor: int  # by which the rate rises while the hosts are nearly idle


def is_falling_behind(delays: list[float], step_seconds: float) -> bool:
    """`delays` are in the order of the changes, and count from the time at which each was due."""
    third = len(delays) // 3
    if not third:
        return False
    early, late = statistics.median(delays[:third]), statistics.median(delays[-third:])
    return late - early > _GROWTH_OF_STEP_MAX * step_seconds + _GROWTH_OF_DELAY_MAX * early


def shortfall(step: Outcome) -> Optional[str]:
    """Why the step's rate was not sustained, or None if it was."""
    if "mark" in step:
        return str(step["reason"])
    figures = step["figures"]
    if figures["seen_share"] < SEEN_SHARE_MIN:
        return f"all saw {math.floor(100 * figures['seen_share'])} %"
    return "the delay grew" if figures["is_falling_behind"] else None


def _bounds(steps: list[Outcome]) -> tuple[Optional[Outcome], Optional[Outcome]]:
    """The highest sustained step, and the lowest that was not."""
    ordered = sorted(steps, key=lambda step: int(step["offered_per_s"]))
    return (next((step for step in reversed(ordered) if not shortfall(step)), None),
            next((step for step in ordered if shortfall(step)), None))


def next_rate(steps: list[Outcome], rates: Range, precision: float) -> Optional[int]:
    """None once the two bounds differ by at most the factor `precision`, or the range has no rate left."""
    held, failed = _bounds(steps)
    if held and failed:
        low, high = held["offered_per_s"], failed["offered_per_s"]
        rate = round(math.sqrt(low * high)) if high > precision * low else low
    elif held:
        factor = rates.factor if held["busy"] < _BUSY_FOR_SMALL_STEPS else min(rates.factor, _SMALL_FACTOR)
        rate = min(factor * held["offered_per_s"], rates.highest)
    elif failed:
        rate = max(failed["offered_per_s"] // _SMALL_FACTOR, rates.lowest)
    else:
        rate = min(rates.first, rates.highest)
    return None if any(step["offered_per_s"] == rate for step in steps) else int(rate)


def conclusion(steps: list[Outcome]) -> Outcome:
    """The highest sustained step, with the lowest that failed as its "limit". Without any, the rate is 0."""
    held, failed = _bounds(steps)
    shown = held or failed
    assert shown
    limit = {"offered_per_s": failed["offered_per_s"], "reason": shortfall(failed)} if failed else None
    if "mark" in shown:
        return {**shown, "steps": steps}
    figures = {**shown["figures"], "per_s": held["offered_per_s"] if held else 0, "limit": limit}
    return {**shown, "figures": figures, "steps": steps}


def rate_of(search: Outcome) -> int:
    return int(search.get("figures", {}).get("per_s", 0))


def search(cluster: Cluster, rates: Range, offer: Callable[[int], Outcome]) -> Outcome:
    """`offer` runs one step. A step that breaks the cluster ends the search, and the lower rates still count."""
    plan = cluster.plan
    end = time.monotonic() + plan.search_seconds * cluster.time_factor
    steps: list[Outcome] = []
    while rate := next_rate(steps, rates, plan.search_precision):
        # Without a sustained rate it goes on, or a first rate that was too high would give the result 0.
        if time.monotonic() >= end and not all(map(shortfall, steps)):
            break
        try:
            if steps and shortfall(steps[-1]):
                cluster.sleep(_RECOVERY_SECONDS)
                cluster.wait(cluster.has_spare_cpu, _BACKLOG_SECONDS_MAX * cluster.time_factor)
            cluster.await_agreement()
        except (Broken, OutOfTime):
            if not steps:
                raise
            break  # this rate was not offered, so it is no bound
        try:
            steps.append({"offered_per_s": rate, **offer(rate)})
        except (Broken, OutOfTime) as error:
            if not steps:
                raise
            if (outcome := cluster.outcome_of(error))["mark"] != OUT_OF_TIME:
                steps.append({"offered_per_s": rate, **outcome})
            break
    return conclusion(steps)
