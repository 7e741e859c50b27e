# SPDX-License-Identifier: Apache-2.0
"""Checks that this host emulates a link: its rate and round trips beforehand, and its punctuality in each run."""

from pathlib import Path
from typing import Callable, Optional, Sequence

from ..programs import Failed
from ..series import Result, Run
from . import LINE, workloads
from .ends import Ends
from .network import CONGESTION_CONTROL, Link, open_network

RATES_MBIT = (1000, 500, 250, 100)
SHARE_MIN = 0.9  # of the link's rate, which plain TCP must get
_PROBE_ROUND_TRIP_MS = 2  # short enough that no socket buffer limits TCP
_LATE_MS_MAX = 0.2
_LATE_SHARE_MAX = 0.05  # of the round trip


def obstacle(build: Path) -> Optional[str]:
    """What this host lacks for any link."""
    if not (build / LINE).is_file():
        return f"{build / LINE} is not built"
    try:
        with open_network(build, Link(_PROBE_ROUND_TRIP_MS, RATES_MBIT[-1])):
            return None
    except Failed as error:
        return str(error)


def _on_sockets(build: Path, link: Link, workload: Callable[[Ends], Run]) -> float:
    with open_network(build, link) as network:
        return float(workload(Ends(network, build))["value"])


def calibrate(build: Path, rates_mbit: Sequence[int], round_trips_ms: Sequence[float]) -> Result:
    """Chooses the first rate that plain TCP reaches, or else the last."""
    for mbit in rates_mbit:
        share = 8 * _on_sockets(build, Link(_PROBE_ROUND_TRIP_MS, mbit), workloads.stream) / mbit
        if share >= SHARE_MIN:
            break
    return {"mbit": mbit, "share": share, "congestion_control": CONGESTION_CONTROL,
            "send_buffer_max": int(Path("/proc/sys/net/ipv4/tcp_wmem").read_text(encoding="ascii").split()[-1]),
            "idle_ms": [_on_sockets(build, Link(time, mbit), workloads.idle_asks) for time in round_trips_ms]}


def was_late(run: Run, round_trip_ms: float) -> bool:
    """Whether the line delivered the average packet so late that the link was not the one asked for."""
    return bool(run["line"]["late_ms"] > max(_LATE_MS_MAX, _LATE_SHARE_MAX * round_trip_ms))
