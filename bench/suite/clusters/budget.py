# SPDX-License-Identifier: Apache-2.0
"""Fits a large cluster to its hosts."""

IDLE_LOAD_MAX = 0.6
# On a slow core, this many idle nodes with default settings use up that share.
NODES_PER_CORE_MAX = 200
_FITTED_LOAD = 0.55  # below the limit, or noise would cost a further start


def needs_slower_heartbeats(size: int, cores: int) -> bool:
    return size > NODES_PER_CORE_MAX * cores


def load_of(cpu_ms_per_s: float, size: int, cores: int) -> float:
    return cpu_ms_per_s * size / 1000 / cores


def size_that_fits(size: int, load: float) -> int:
    """Rounded down to 50 nodes, from the load of an idle cluster of `size`."""
    return int(size * _FITTED_LOAD / load) // 50 * 50
