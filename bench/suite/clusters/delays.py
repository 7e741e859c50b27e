# SPDX-License-Identifier: Apache-2.0
"""Percentiles of delays, some of which may not have ended."""

import math
from typing import Iterable, Optional

NEVER = math.inf


def percentile(values: Iterable[float], percent: int) -> Optional[float]:
    """By nearest rank, so p99 of fewer than 100 values is the largest. None if there is no value, or it is NEVER."""
    ordered = sorted(values)
    value = ordered[max(0, math.ceil(percent * len(ordered) / 100) - 1)] if ordered else NEVER
    return None if value == NEVER else value


def summary(seconds: list[float]) -> dict[str, Optional[float]]:
    """A delay that never ended counts as the longest, so that losing a change cannot improve a percentile."""
    milliseconds = [1000 * delay for delay in seconds]
    return {"samples": len(seconds), "missed": seconds.count(NEVER),
            "p50_ms": percentile(milliseconds, 50), "p99_ms": percentile(milliseconds, 99),
            "min_ms": percentile(milliseconds, 0), "max_ms": percentile(milliseconds, 100)}
