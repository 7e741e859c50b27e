# SPDX-License-Identifier: Apache-2.0
"""Fits a large cluster to its hosts. Idle nodes of either system may use the same share of the CPUs."""

import math
from typing import Optional

from .outcomes import Figures

IDLE_LOAD_MAX = 0.6
# On a slow core, this many idle nodes with default settings use up that share.
NODES_PER_CORE_MAX = 200
_MEMBERLIST_CPU_MS_PER_S = 2  # assumed if no smaller cluster was measured
_FITTED_LOAD = 0.55  # below the limit, or noise would cost a further start
_GROWTH = 1.2  # of a node's idle cost, from a smaller cluster to a large one


def needs_slower_heartbeats(size: int, cores: int) -> bool:
    return size > NODES_PER_CORE_MAX * cores


def load_of(cpu_ms_per_s: float, size: int, cores: int) -> float:
    return cpu_ms_per_s * size / 1000 / cores


def size_that_fits(size: int, load: float) -> int:
    """Rounded down to 50 nodes, from the load of an idle cluster of `size`."""
    return int(size * _FITTED_LOAD / load) // 50 * 50


def memberlist_slowdown(idle: Optional[Figures], size: int, cores: int) -> float:
    """The least factor for its intervals, in tenths. `idle` is of a smaller cluster with default settings."""
    load = load_of(_GROWTH * (idle["cpu_ms_per_s"] if idle else _MEMBERLIST_CPU_MS_PER_S), size, cores)
    return max(1, math.ceil(10 * load / IDLE_LOAD_MAX) / 10)
