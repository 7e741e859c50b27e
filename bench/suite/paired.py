# SPDX-License-Identifier: Apache-2.0
"""Compares two builds by the ratios of their rates in pairs of runs, with the sign test.

It assumes only that the pairs are independent, so a few disturbed runs do not move the result."""

import math
import statistics
from dataclasses import dataclass
from typing import Optional, Sequence

CONFIDENCE = 0.95
RATIO_MIN = 0.97  # a smaller loss is tolerated

NO_SLOWER, SLOWER, UNDECIDED = "no slower", "slower", "undecided"


@dataclass(frozen=True)
class Comparison:
    median: float
    interval: Optional[tuple[float, float]]  # the median's confidence interval; None with fewer than six pairs
    won: int
    pairs: int

    @property
    def verdict(self) -> str:
        if self.interval is None:
            return UNDECIDED
        low, high = self.interval
        if low >= RATIO_MIN:
            return NO_SLOWER
        return SLOWER if high < 1 and self.median < RATIO_MIN else UNDECIDED


def _median_interval(ordered: Sequence[float]) -> Optional[tuple[float, float]]:
    """The number of values below the true median is binomial, which says how many to leave out at each end."""
    interval = None
    chance_outside = 0.0
    for left_out in range(len(ordered) // 2):
        chance_outside += 2 * math.comb(len(ordered), left_out) / (1 << len(ordered))
        if chance_outside > 1 - CONFIDENCE:
            break
        interval = ordered[left_out], ordered[-1 - left_out]
    return interval


def compare(ratios: Sequence[float]) -> Comparison:
    """`ratios` has at least one value, and a value above 1 is a pair that this build has won."""
    return Comparison(statistics.median(ratios), _median_interval(sorted(ratios)),
                      sum(ratio > 1 for ratio in ratios), len(ratios))
