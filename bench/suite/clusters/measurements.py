# SPDX-License-Identifier: Apache-2.0
"""What is measured on a cluster once it is idle: for which settings, and in which order."""

from typing import Callable, NamedTuple

from . import batches, churn, detection, freezes, plans, updates
from .cluster import Cluster
from .outcomes import Outcome
from .plans import Plan
from .systems import DEFAULTS, DETECTION, THROUGHPUT
from .testbed import Usage


class Measurement(NamedTuple):
    title: str
    names: tuple[str, ...]  # of its outcomes
    run: Callable[[Cluster, Usage], dict[str, Outcome]]  # also gets what the idle cluster uses
    seconds: dict[str, float]  # for each tuning to which it applies: about what it takes in the short form
    overloads: bool = False  # so the next measurement gets a new cluster


# Metadata comes first, while the nodes have only the connections of an idle cluster.
_ALL = (
    Measurement(plans.UPDATES, (updates.FIRST, updates.NAME), updates.measure, {DEFAULTS: 22, THROUGHPUT: 22},
                overloads=True),
    Measurement(plans.SUSPICION, detection.names("idle"), lambda cluster, _: detection.measure(cluster, "idle"),
                {DEFAULTS: 12, DETECTION: 5}),
    Measurement(plans.REMOVAL, (freezes.REMOVAL,), lambda cluster, _: freezes.measure_removal(cluster),
                {DEFAULTS: 20, DETECTION: 4}),
    Measurement(plans.BATCHES, batches.NAMES, batches.measure, {DEFAULTS: 4}),
    Measurement(plans.SUSPICION_LOADED, detection.names("loaded"),
                lambda cluster, _: detection.measure(cluster, "loaded"), {DEFAULTS: 9, DETECTION: 5}),
    Measurement(plans.PAUSES, tuple(freezes.PAUSES.values()), lambda cluster, _: freezes.measure_pauses(cluster),
                {DEFAULTS: 25, DETECTION: 10}),
    Measurement(plans.CHURN, (churn.NAME,), churn.measure, {DEFAULTS: 22, THROUGHPUT: 22}, overloads=True),
)


def planned(plan: Plan, tuning: str, size: int) -> list[Measurement]:
    return [one for one in _ALL if tuning in one.seconds and not plan.omits(tuning, one.title, size)]
