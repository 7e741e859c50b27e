# SPDX-License-Identifier: Apache-2.0
"""A figure with its spread, and the check that a second run would give the same figure.

The earlier and the later half of the rounds stand for two runs. A figure is *unsteady* if their medians disagree."""

import statistics
from typing import Optional, Sequence

from .markdown import figure

UNSTEADY = "unsteady"
DISAGREEMENT_MAX = 0.15  # as a share of the larger median


def is_steady(values: Sequence[float]) -> bool:
    """`values` are in the order of the rounds, and at least two."""
    half = len(values) // 2
    earlier, later = statistics.median(values[:half]), statistics.median(values[-half:])
    return abs(earlier - later) <= DISAGREEMENT_MAX * max(abs(earlier), abs(later))


def cell(values: Optional[Sequence[float]], unit: str = "", digits: int = 2) -> str:
    """The median, and the lowest and highest round: 52 µs (50 to 55). Empty without values."""
    if not values:
        return ""
    median = figure(statistics.median(values), digits) + unit
    if len(values) == 1:
        return f"{median} (one trial)"
    mark = "" if is_steady(values) else f", {UNSTEADY}"
    return f"{median} ({figure(min(values), digits)} to {figure(max(values), digits)}{mark})"


def ratios(above: Sequence[float], below: Sequence[float]) -> list[float]:
    """Within each round."""
    return [one / other for one, other in zip(above, below) if other]
