# SPDX-License-Identifier: Apache-2.0
"""How much the benchmark measures in each of its forms."""

import math
from dataclasses import dataclass


@dataclass(frozen=True)
class Plan:
    name: str
    counts: tuple[int, ...]  # of nodes
    seconds_max: float  # of the whole benchmark
    patience: float  # multiplies every time limit
    settle_seconds: float  # between a steady cluster and the measurement of its idle cost
    idle_seconds: float
    trials_min: int  # of each fault, idle and under load
    detection_seconds: float  # further trials begin until this time is used up
    churn_seconds: float  # likewise, for joins and leaves
    update_rates: tuple[int, ...]  # metadata updates a second, in the whole cluster
    update_seconds: float  # at each rate
    victims_min: int = 1  # at a time
    needs_spare_cpu: bool = True  # False: a saturated host is marked, but the run goes on


# Connections that only joining needed close after 30 s.
FULL = Plan("full", (10, 30, 100, 300), seconds_max=math.inf, patience=4, settle_seconds=35, idle_seconds=30,
            trials_min=20, detection_seconds=0, churn_seconds=30, update_rates=(5, 20, 40, 80, 160, 320, 640, 1280),
            update_seconds=10)
SHORT = Plan("short", FULL.counts, seconds_max=585, patience=1, settle_seconds=0, idle_seconds=4,
             trials_min=1, detection_seconds=6, churn_seconds=2, update_rates=(20, 80, 320), update_seconds=2,
             victims_min=3)
# Shows that everything runs. Its figures mean nothing.
QUICK = Plan("quick", (10,), seconds_max=math.inf, patience=4, settle_seconds=0, idle_seconds=1,
             trials_min=1, detection_seconds=0, churn_seconds=0, update_rates=(20,), update_seconds=0.5, victims_min=3,
             needs_spare_cpu=False)
