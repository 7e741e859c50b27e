# SPDX-License-Identifier: Apache-2.0
"""The rows of the benchmark: a workload and its link each."""

from dataclasses import dataclass, replace
from functools import partial
from typing import Callable, Optional

from ..programs import KIB, MIB
from ..series import Run
from . import workloads
from .ends import Ends
from .network import Link

RATE, TIME = " MB/s", " ms"


@dataclass(frozen=True)
class Situation:
    title: str
    unit: str
    workload: Callable[[Ends], Run]
    cores: float  # about what a run keeps busy, which decides how many run at a time
    mbit: Optional[int] = None  # None: the highest rate that the host emulates
    queue_ms_min: float = 5
    loss_percent: float = 0
    skips_slow_start: bool = False
    tcp_as_in: str = ""  # the situation in which plain TCP does the same

    def link(self, round_trip_ms: float, mbit_max: int) -> Link:
        return Link(round_trip_ms, min(self.mbit or mbit_max, mbit_max), self.queue_ms_min, self.loss_percent,
                    self.skips_slow_start)


_STREAM = Situation("Stream to a handler", RATE, workloads.stream, 1, skips_slow_start=True, tcp_as_in="stream")
_BESIDE = Situation("Ask beside a stream to a handler", TIME, workloads.asks_beside_stream, 0.2, mbit=100,
                    skips_slow_start=True, tcp_as_in="beside")

SITUATIONS = {
    "stream": _STREAM,
    "stream-entities": replace(_STREAM, title="Stream to entities", workload=partial(workloads.stream, to="entities")),
    "stream-topic": replace(_STREAM, title="Stream to a topic", workload=partial(workloads.stream, to="topic")),
    "large": replace(_STREAM, title="Stream of 4 MiB tells", workload=partial(workloads.stream, size=4 * MIB)),
    "lossy": Situation("Stream with 1 % loss", RATE, partial(workloads.stream, seconds=15), 0.04, mbit=10,
                       loss_percent=1),
    "leave": Situation("Handover of 50 MB in a leave", RATE, workloads.leave, 1),
    "beside": _BESIDE,
    "rival": Situation("Ask beside another program's upload", TIME, workloads.asks_beside_upload, 0.06, mbit=10,
                       queue_ms_min=150),
    "pause": Situation("Ask of 100 KiB after small ones", TIME, partial(workloads.ask_after_pause, size=100 * KIB),
                       0.04),
    "pause-large": Situation("Ask of 1 MiB after small ones", TIME, partial(workloads.ask_after_pause, size=MIB), 0.04),
    "first": Situation("First ask to a member, with TLS", TIME, workloads.first_ask, 0.25),
    "beside-tells": replace(_BESIDE, title="Ask beside plain tells to 1 000 handlers",
                            workload=partial(workloads.asks_beside_stream, to="handlers")),
    "beside-entities": replace(_BESIDE, title="Ask beside a stream to entities",
                               workload=partial(workloads.asks_beside_stream, to="entities")),
    "beside-topic": replace(_BESIDE, title="Ask beside a stream to a topic",
                            workload=partial(workloads.asks_beside_stream, to="topic")),
    "tells": replace(_STREAM, title="Plain tells to 1 000 handlers", workload=partial(workloads.stream, to="handlers")),
}
PUBLISHED = ("stream", "lossy", "leave", "beside", "rival", "first")  # the others run only when they are named


def case_of(name: str, round_trip_ms: float) -> str:
    """The key of a row in a result."""
    return f"{name}, {round_trip_ms:g} ms"
