# SPDX-License-Identifier: Apache-2.0
"""The tables of the benchmark `links`."""

from typing import Iterator

from .. import series, spread
from ..markdown import figure, table
from ..series import Result
from . import BASELINE_RECEIVES, BASELINE_SENDS, MUSTER, ROUND_TRIPS_MS, TCP, emulation
from .situations import PUBLISHED, SITUATIONS, case_of

_LATE = "†"
_TROUBLES = {"failed_asks": "Failed asks", "lost_states": "Lost states", "false_alarms": "False alarms"}


def values(result: Result, name: str, round_trip_ms: float, side: str) -> list[float]:
    return series.values(result, case_of(name, round_trip_ms), side, "value")


def _sides(result: Result) -> list[str]:
    return [MUSTER, TCP, *([BASELINE_SENDS, BASELINE_RECEIVES] if result["baseline"] else [])]


def _cases(result: Result) -> Iterator[tuple[str, float]]:
    return ((name, time) for name in result["method"]["situations"] for time in result["method"]["round_trips_ms"]
            if case_of(name, time) in result["runs"])


def _link_rate(result: Result, name: str) -> str:
    return f"{SITUATIONS[name].link(0, result['emulated']['mbit']).mbit:,} Mbit/s".replace(",", " ")


def _mark(result: Result, name: str, round_trip_ms: float, side: str) -> str:
    """A median is affected once half of its rounds are."""
    runs = result["runs"][case_of(name, round_trip_ms)][side]
    return f" {_LATE}" if runs and 2 * sum(emulation.was_late(run, round_trip_ms) for run in runs) >= len(runs) else ""


def _method(result: Result) -> str:
    found = result["emulated"]
    verdict = "emulates" if found["share"] >= emulation.SHARE_MIN else "is too slow or too busy to emulate"
    return (f"Medians of {result['method']['rounds']} rounds. This host {verdict} "
            f"{_link_rate(result, 'stream')}: plain TCP got {100 * found['share']:.0f} % of that rate. "
            f"Its round trips on the idle links took {', '.join(map(figure, found['idle_ms']))} ms. "
            f"All connections use {found['congestion_control']}, "
            f"with a send buffer of up to {found['send_buffer_max'] / 2**20:.3g} MiB.")


def _troubles(result: Result) -> str:
    rows = []
    for name, time in _cases(result):
        for side in _sides(result):
            counts = [sum(run.get(key, 0) for run in result["runs"][case_of(name, time)][side]) for key in _TROUBLES]
            if any(counts):
                rows.append([SITUATIONS[name].title, f"{time:g} ms", side, *map(str, counts)])
    if not rows:
        return "In these runs no ask failed, no state was lost, and no node was reported unreachable."
    return table(["Trouble, in all rounds together", "Round trip", "Side", *_TROUBLES.values()], rows)


def _figures(result: Result) -> str:
    def cell(name: str, time: float, side: str) -> str:
        found = spread.cell(values(result, name, time, side), SITUATIONS[name].unit)
        return found + _mark(result, name, time, side) or "failed"

    return table(["Situation", "Link", "Round trip", *_sides(result)],
                 ([SITUATIONS[name].title, _link_rate(result, name), f"{time:g} ms",
                   *(cell(name, time, side) for side in _sides(result))] for name, time in _cases(result)))


def details(result: Result) -> str:
    figures = _figures(result)
    late = [f"{_LATE} The host was too busy to deliver the packets on time, so the round trip was longer."]
    baseline = [f"The baseline is {result['baseline']['version']}."] if result["baseline"] else []
    return "\n\n".join([figures, *(late if _LATE in figures else []), _method(result), *baseline, _troubles(result),
                        *series.notes(result)])


def published(result: Result) -> str:
    """Raises ValueError unless the result has only published cases, on a link that the host could emulate."""
    if not set(result["method"]["situations"]) <= set(PUBLISHED):
        raise ValueError(f"the page shows other cases; use --situation only with {', '.join(PUBLISHED)}")
    if tuple(result["method"]["round_trips_ms"]) != ROUND_TRIPS_MS:
        raise ValueError("the page shows other cases; run without --round-trips")
    if result["emulated"]["share"] < emulation.SHARE_MIN:
        raise ValueError(f"the host did not emulate {_link_rate(result, 'stream')}; run it again on a quiet machine")
    return details(result)
