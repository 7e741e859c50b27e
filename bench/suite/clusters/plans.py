# SPDX-License-Identifier: Apache-2.0
"""How much the benchmark measures."""

import math
from dataclasses import dataclass, replace

from . import DETECTION, NAME


@dataclass(frozen=True)
class Plan:
    name: str
    counts: tuple[int, ...]  # of nodes
    seconds_max: float  # of the whole benchmark. The largest clusters run last, so a lack of time costs only those.
    patience: float  # multiplies every time limit
    trials: int  # of a removal, a join and a leave
    suspicion_trials: int
    step_seconds: float  # for which a search offers each rate
    search_seconds: float  # further steps begin until this time is used up
    search_precision: float  # a search ends when a sustained and a failed rate differ by at most this factor
    late_seconds: float  # that a search waits for a change
    needs_spare_cpu: bool  # False: a cluster also starts if its idle nodes would saturate the hosts
    benchmark: str = NAME


PUBLISHED = Plan("published", (10, 100, 1000), seconds_max=1320, patience=1, trials=5, suspicion_trials=25,
                 step_seconds=2, search_seconds=25, search_precision=1.2, late_seconds=1.5, needs_spare_cpu=True)
# Shows that everything runs. Its figures mean nothing.
QUICK = Plan("quick", (10,), seconds_max=math.inf, patience=4, trials=1, suspicion_trials=1, step_seconds=0.5,
             search_seconds=0, search_precision=math.inf, late_seconds=6, needs_spare_cpu=False)


def of(benchmark: str, is_quick: bool) -> Plan:
    plan = replace(QUICK if is_quick else PUBLISHED, benchmark=benchmark)
    return replace(plan, counts=(10, 100), seconds_max=720) if benchmark == DETECTION and not is_quick else plan
