# SPDX-License-Identifier: Apache-2.0
"""What is measured on a cluster once it is idle: for which settings, and in which order."""

from typing import Callable, NamedTuple, Optional

from . import batches, churn, detection, freezes, plans, racks, rates, updates
from .cluster import Cluster
from .outcomes import Outcome
from .plans import Plan
from .systems import BROADCASTS, BROADCASTS_SLOWED, DEFAULTS, DETECTION, SLOWED, THROUGHPUT
from .testbed import Usage


class Measurement(NamedTuple):
    title: str
    names: tuple[str, ...]  # of its outcomes
    run: Callable[[Cluster, Usage], dict[str, Outcome]]  # also gets what the idle cluster uses
    seconds: dict[str, float]  # for each tuning to which it applies: about what it takes in the short form
    overloads: bool = False  # so the next measurement gets a new cluster
    needs_health: bool = False  # it gets a new cluster, unless the used one recovers
    repeated: Optional[str] = None  # the outcome of a search that Plan.searches repeats

    def merged(self, earlier: dict[str, Outcome], latest: dict[str, Outcome]) -> dict[str, Outcome]:
        """The outcomes of a cluster, after this measurement has given `latest`."""
        outcomes = earlier | latest
        if self.repeated:
            outcomes[self.repeated] = rates.with_earlier(earlier.get(self.repeated), latest[self.repeated])
        return outcomes


# Metadata comes first, while the nodes have only the connections of an idle cluster.
_ALL = (
    Measurement(plans.UPDATES, (updates.FIRST, updates.NAME), updates.measure, {DEFAULTS: 22, THROUGHPUT: 22},
                overloads=True, repeated=updates.NAME),
    Measurement(plans.SUSPICION, detection.names("idle"), lambda cluster, _: detection.measure(cluster, "idle"),
                {DEFAULTS: 12, DETECTION: 5}),
    Measurement(plans.REMOVAL, (freezes.REMOVAL,), lambda cluster, _: freezes.measure_removal(cluster),
                {DEFAULTS: 20, DETECTION: 5}),
    Measurement(plans.BATCHES, batches.NAMES, batches.measure, {DEFAULTS: 10}),
    Measurement(plans.SUSPICION_LOADED, detection.names("loaded"),
                lambda cluster, _: detection.measure(cluster, "loaded"), {DEFAULTS: 9, DETECTION: 5}),
    Measurement(plans.PAUSES, tuple(freezes.PAUSES.values()), lambda cluster, _: freezes.measure_pauses(cluster),
                {DEFAULTS: 25, DETECTION: 10}),
    Measurement(plans.CHURN, (churn.NAME,), churn.measure, {DEFAULTS: 22, THROUGHPUT: 22}, overloads=True),
)
# Only the headline has these. The rack costs a second start.
_OF_HEADLINE = (plans.BATCHES, plans.RACK)
_BRIEF = (
    Measurement(plans.FREEZES, (freezes.SUSPICION, freezes.REMOVAL), freezes.measure_both,
                {DEFAULTS: 35, DETECTION: 15, SLOWED: 40}),
    Measurement(plans.BATCHES, batches.NAMES, batches.measure_singly, {DEFAULTS: 30, SLOWED: 30}, needs_health=True),
    Measurement(plans.UPDATES, (updates.NAME,), updates.measure_rate,
                {**dict.fromkeys((DEFAULTS, THROUGHPUT, BROADCASTS), 22),
                 **dict.fromkeys((SLOWED, BROADCASTS_SLOWED), 40)}, overloads=True, needs_health=True),
    Measurement(plans.RACK, (racks.NAME,), lambda cluster, _: racks.measure(cluster), {DEFAULTS: 30, SLOWED: 50},
                overloads=True),
)


def planned(plan: Plan, tuning: str, size: int) -> list[Measurement]:
    if plan.is_brief(tuning):
        return [one for one in _BRIEF if tuning in one.seconds and (plan.all_brief or one.title not in _OF_HEADLINE)
                and (tuning, one.title) not in plan.omitted]
    searches = plan.searches if size == (plan.main_count or size) else 1
    return [one for one in _ALL if tuning in one.seconds and not plan.omits(tuning, one.title, size)
            for _ in range(searches if one.repeated else 1)]
