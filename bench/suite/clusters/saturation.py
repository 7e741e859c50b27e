# SPDX-License-Identifier: Apache-2.0
"""Decides whether a host had CPU time to spare. If it had none, a time describes the host as much as the software."""

import bisect
from typing import NamedTuple

BUSY_MAX = 0.9
# Every burst of work fills the CPUs for a moment. Only a stretch of this many seconds counts.
STRETCH_SECONDS = 1.0


class CpuSample(NamedTuple):
    time: float
    idle_seconds: float  # so far, of all cores
    throttled_seconds: float  # so far


class CpuHistory:
    def __init__(self, cores: int) -> None:
        self._cores = cores
        self._samples: list[CpuSample] = []

    def add(self, sample: CpuSample) -> None:
        self._samples.append(sample)

    def busiest(self, begin: float, end: float) -> float:
        """The busy share of the CPUs in the busiest stretch between these times; 0 if they are too close for one."""
        times = [sample.time for sample in self._samples]
        first, last = bisect.bisect_left(times, begin), bisect.bisect_right(times, end)
        stretches = ((i, bisect.bisect_left(times, times[i] + STRETCH_SECONDS)) for i in range(first, last))
        return max((self._busy(self._samples[i], self._samples[j]) for i, j in stretches if j < last), default=0.0)

    def _busy(self, before: CpuSample, after: CpuSample) -> float:
        seconds = after.time - before.time
        if after.throttled_seconds - before.throttled_seconds > (1 - BUSY_MAX) * seconds:
            return 1.0
        return 1 - (after.idle_seconds - before.idle_seconds) / (seconds * self._cores)


def is_saturated(busy: float) -> bool:
    return busy > BUSY_MAX
