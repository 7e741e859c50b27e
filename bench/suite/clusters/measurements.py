# SPDX-License-Identifier: Apache-2.0
"""What is measured on a cluster once it is idle: for which settings, and in which order."""

import functools
from typing import Callable, NamedTuple

from . import DETECTION, changes, failovers, freezes, suspicions, updates
from .cluster import Cluster
from .outcomes import Outcome
from .plans import Plan
from .systems import BROADCAST_TUNINGS, EQUAL_PACKETS, MUSTER, Setup
from .testbed import Usage


class Measurement(NamedTuple):
    title: str
    names: tuple[str, ...]  # of its outcomes; memberlist has only the first of those in `detection`
    run: Callable[[Cluster, Usage], dict[str, Outcome]]  # also gets what the idle cluster uses
    needs_idle: bool = True  # it begins once the traffic is that of the idle cluster again


def _failover(case: failovers.Case) -> Measurement:
    return Measurement(f"failover, {case.title}", (case.removal, case.keys), functools.partial(failovers.measure, case),
                       needs_idle=False)  # hosts of shards send more


FREEZES = Measurement("frozen nodes", (freezes.REMOVAL,), freezes.measure)
CHANGES = Measurement("joins and leaves", changes.NAMES, changes.measure)
UPDATES = Measurement("updates", (updates.NAME,), updates.measure)  # it overloads the cluster, so it comes last
SUSPICIONS = Measurement("suspicions", suspicions.NAMES, suspicions.measure)


def _of_detection(setup: Setup, is_smallest: bool) -> list[Measurement]:
    """memberlist keeps no connection, so it cannot tell a killed node from a frozen one, with or without load."""
    if setup.library == MUSTER:
        return [SUSPICIONS, *map(_failover, failovers.CASES if is_smallest else ())]
    if setup.tuning == EQUAL_PACKETS:
        chosen = [SUSPICIONS, _failover(failovers.KILLED)] if is_smallest else [SUSPICIONS]
    else:
        chosen = [SUSPICIONS] if is_smallest and setup.tuning not in BROADCAST_TUNINGS else []
    return [one._replace(names=one.names[:1]) for one in chosen]


def planned(plan: Plan, setup: Setup, size: int) -> list[Measurement]:
    """Empty if that cluster does not run. memberlist's rate of updates is measured only in its fastest way."""
    if plan.benchmark == DETECTION:
        return _of_detection(setup, size <= min(plan.counts))
    if setup.library == MUSTER:
        return [FREEZES, CHANGES, UPDATES]
    return [UPDATES] if setup.tuning in BROADCAST_TUNINGS else [FREEZES, CHANGES]
