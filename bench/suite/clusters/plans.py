# SPDX-License-Identifier: Apache-2.0
"""How much the benchmark measures in each of its forms."""

import math
from dataclasses import dataclass, replace
from typing import Optional

from .systems import BROADCAST_TUNINGS, DEFAULTS, DETECTION, MEMBERLIST, MUSTER, SLOWED, THROUGHPUT, Setup

# The titles of the measurements.
UPDATES = "metadata updates"
SUSPICION = "first suspicion, idle"
SUSPICION_LOADED = "first suspicion, under load"
REMOVAL = "final removal"
FREEZES = "frozen nodes"
RACK = "a frozen rack"
PAUSES = "longest pauses"
BATCHES = "joins and leaves"
CHURN = "churn"


@dataclass(frozen=True)
class Plan:
    name: str
    counts: tuple[int, ...]  # of nodes
    seconds_max: float  # of the whole benchmark
    patience: float  # multiplies every time limit
    settle_seconds: float  # between a steady cluster and the measurement of its idle cost
    idle_seconds: float
    trials_min: int  # of each fault, idle and under load
    main_trials_min: int  # the same in the idle cluster of the main count
    removal_trials: int
    pause_seconds: float  # the trials of one length of a pause take about this long together
    pause_trials_max: int
    batch_seconds: float  # further batches of joins and leaves begin until this time is used up
    step_seconds: float  # for which a search offers each rate
    search_seconds: float  # further steps begin until this time is used up
    search_precision: float  # a search ends when a sustained and a failed rate differ by at most this factor
    simulated_counts: tuple[int, ...]
    simulated_seconds_max: float  # of each
    trial_seconds: float = 0  # idle waves of faults, and removals, are repeated as often as fits into this time
    searches: int = 1  # for the highest rate of metadata updates, each in a new cluster; only at the main count
    late_seconds: float = 1.5  # that a search waits for a change
    victims_min: int = 1  # at a time
    freeze_trials: int = 3  # in a brief cluster, each with one node; also the least of its joins and leaves
    needs_spare_cpu: bool = True  # False: a cluster also starts if its idle nodes would saturate the hosts
    omitted: frozenset[tuple[str, str]] = frozenset()  # tunings and measurements that do not run
    slow: frozenset[tuple[str, str]] = frozenset()  # those that run only at the main count
    omitted_above_main: frozenset[tuple[str, str]] = frozenset()  # those that do not run at larger counts
    main_count_max: Optional[int] = None  # without it, no count is the main one
    setups: tuple[Setup, ...] = ()  # if there are any, only these run, also if they have only a start
    first: tuple[Setup, ...] = ()  # these run before the others at all counts, and leave them no share of the time
    muster_flags: tuple[str, ...] = ()  # beside those of the tuning
    all_brief: bool = False  # see is_brief()

    @property
    def main_count(self) -> Optional[int]:
        """The largest count up to main_count_max, or else the smallest. Larger ones get only the time that is left."""
        if self.main_count_max is None:
            return None
        return max((count for count in self.counts if count <= self.main_count_max), default=min(self.counts))

    def is_brief(self, tuning: str) -> bool:
        """Whether only frozen nodes and the rate of updates are measured, beside what only the headline has."""
        return self.all_brief or tuning == SLOWED

    def omits(self, tuning: str, measurement: str, size: int) -> bool:
        case = tuning, measurement
        return (case in self.omitted or (case in self.slow and size != self.main_count)
                or (case in self.omitted_above_main and size > (self.main_count or size)))

    def with_trials(self, count: int) -> "Plan":
        return replace(self, trials_min=count, main_trials_min=count, removal_trials=count, searches=count)

    def has_time_for_trial(self, trials: int, seconds: float) -> bool:
        """Whether one more fits, after this many have taken so long."""
        return seconds * (trials + 1) < self.trial_seconds * trials


_WAITS_OF_DEFAULTS = frozenset({(DEFAULTS, REMOVAL), (DEFAULTS, PAUSES)})
_UNDER_LOAD = frozenset({(DEFAULTS, SUSPICION_LOADED), (DETECTION, SUSPICION_LOADED)})

FULL = Plan("full", (10, 30, 100, 300, 1000), seconds_max=math.inf, patience=4, settle_seconds=35, idle_seconds=30,
            trials_min=20, main_trials_min=20, removal_trials=10, pause_seconds=100, pause_trials_max=20,
            batch_seconds=30, step_seconds=10, search_seconds=math.inf, search_precision=1.1,
            simulated_counts=(100, 300, 1000), simulated_seconds_max=600)
PUBLISHED = Plan("published", (10, 100, 300), seconds_max=2100, patience=1, settle_seconds=0, idle_seconds=4,
                 trials_min=3, main_trials_min=5, removal_trials=3, searches=3, pause_seconds=3, pause_trials_max=8,
                 batch_seconds=3, step_seconds=2, search_seconds=35, search_precision=1.2,
                 simulated_counts=(100, 1000), simulated_seconds_max=120, trial_seconds=10, victims_min=3,
                 slow=_UNDER_LOAD | {(DEFAULTS, PAUSES), (THROUGHPUT, CHURN)},
                 omitted_above_main=frozenset({(DEFAULTS, CHURN), (DETECTION, PAUSES)}), main_count_max=100)
SHORT = replace(PUBLISHED, name="short", counts=(10, 100), seconds_max=585, trials_min=1, main_trials_min=2,
                removal_trials=1, searches=1, pause_seconds=2, pause_trials_max=5, batch_seconds=1,
                search_seconds=20, search_precision=1.35, trial_seconds=0,
                simulated_counts=(1000,), simulated_seconds_max=60, omitted=frozenset({(THROUGHPUT, CHURN)}),
                slow=_WAITS_OF_DEFAULTS | _UNDER_LOAD | {(DETECTION, PAUSES), (DEFAULTS, CHURN), (THROUGHPUT, UPDATES)})
_OF_README = (*(Setup(MUSTER, tuning) for tuning in (DEFAULTS, SLOWED)),
              *(Setup(MEMBERLIST, tuning) for tuning in (*BROADCAST_TUNINGS, THROUGHPUT, DEFAULTS, SLOWED)))
HEADLINE = replace(SHORT, name="headline", counts=(10, 100, 1000), seconds_max=2280, search_precision=1.2,
                   search_seconds=25, batch_seconds=8, simulated_counts=(), all_brief=True, first=_OF_README,
                   setups=(*_OF_README, Setup(MUSTER, DETECTION)))
# Shows that everything runs. Its figures mean nothing.
QUICK = Plan("quick", (10,), seconds_max=math.inf, patience=4, settle_seconds=0, idle_seconds=4,
             trials_min=1, main_trials_min=1, removal_trials=1, pause_seconds=0, pause_trials_max=1, batch_seconds=0,
             step_seconds=0.5, search_seconds=0, search_precision=math.inf, simulated_counts=(20,),
             simulated_seconds_max=600, late_seconds=6, victims_min=3, freeze_trials=1, needs_spare_cpu=False,
             omitted=_WAITS_OF_DEFAULTS | {(DETECTION, SUSPICION_LOADED), (THROUGHPUT, CHURN)})
QUICK_HEADLINE = replace(QUICK, simulated_counts=(), all_brief=True, setups=HEADLINE.setups, first=HEADLINE.first)
