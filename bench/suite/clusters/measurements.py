# SPDX-License-Identifier: Apache-2.0
"""What is measured on a cluster once it is idle: for which settings, and in which order."""

from typing import Callable, NamedTuple

from . import changes, freezes, updates
from .cluster import Cluster
from .outcomes import Outcome
from .systems import BROADCAST_TUNINGS, MUSTER, Setup
from .testbed import Usage


class Measurement(NamedTuple):
    title: str
    names: tuple[str, ...]  # of its outcomes
    run: Callable[[Cluster, Usage], dict[str, Outcome]]  # also gets what the idle cluster uses


FREEZES = Measurement("frozen nodes", freezes.NAMES, freezes.measure)
CHANGES = Measurement("joins and leaves", changes.NAMES, changes.measure)
UPDATES = Measurement("updates", (updates.NAME,), updates.measure)  # it overloads the cluster, so it comes last


def planned(setup: Setup) -> list[Measurement]:
    """memberlist's rate of updates is measured only in its fastest way."""
    if setup.library == MUSTER:
        return [FREEZES, CHANGES, UPDATES]
    return [UPDATES] if setup.tuning in BROADCAST_TUNINGS else [FREEZES, CHANGES]
