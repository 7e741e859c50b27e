# SPDX-License-Identifier: Apache-2.0
"""The parts of the headline that can be measured without the rest. Only a whole headline is published."""

import dataclasses
import math

from . import plans
from .systems import DEFAULTS, MUSTER, SLOWED, Setup

WITH_DEFAULTS = "defaults-clusters"
RACK = "rack"
TITLES = {WITH_DEFAULTS: "Of the headline, for muster alone: frozen nodes, joins, leaves and updates",
          RACK: "Of the headline, for muster alone: the loss of a rack in the largest cluster"}

_TUNINGS = (DEFAULTS, SLOWED)


def plan_of(name: str, whole: plans.Plan) -> plans.Plan:
    others = (plans.FREEZES, plans.BATCHES, plans.UPDATES) if name == RACK else (plans.RACK,)
    return dataclasses.replace(
        whole, seconds_max=math.inf, first=(), counts=whole.counts[-1:] if name == RACK else whole.counts,
        setups=tuple(Setup(MUSTER, tuning) for tuning in _TUNINGS),
        omitted=frozenset((tuning, title) for tuning in _TUNINGS for title in others))
