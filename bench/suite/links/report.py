# SPDX-License-Identifier: Apache-2.0
"""The tables and the chart of the benchmark `links`."""

from typing import Iterator, Sequence

from .. import bars, series, spread
from ..markdown import figure, table
from ..series import Result
from . import BASELINE_RECEIVES, BASELINE_SENDS, MUSTER, NAME, ROUND_TRIPS_MS, TCP, emulation
from .situations import OF_MAIN_TABLES, RATE, SITUATIONS, TIME, TO_OTHER_RECIPIENTS, case_of

RECIPIENTS_PART = "recipient-links"
BESIDE_PART = "beside-links"

_PARTS = {NAME: OF_MAIN_TABLES, RECIPIENTS_PART: TO_OTHER_RECIPIENTS, BESIDE_PART: ["beside"]}
_LATE = "†"
_TROUBLES = {"failed_asks": "Failed asks", "lost_states": "Lost states", "false_alarms": "False alarms"}
_BETTER = {RATE: "more is better", TIME: "less is better"}
_CHARTED = ("stream", "beside", "leave")


def values(result: Result, name: str, round_trip_ms: float, side: str) -> list[float]:
    return series.values(result, case_of(name, round_trip_ms), side, "value")


def _sides(result: Result) -> list[str]:
    return [MUSTER, TCP, *([BASELINE_SENDS, BASELINE_RECEIVES] if result["baseline"] else [])]


def _cases(result: Result) -> Iterator[tuple[str, float]]:
    return ((name, time) for name in result["method"]["situations"] for time in result["method"]["round_trips_ms"])


def _link_rate(result: Result, name: str) -> str:
    return f"{SITUATIONS[name].link(0, result['emulated']['mbit']).mbit:,} Mbit/s".replace(",", " ")


def _mark(result: Result, name: str, round_trip_ms: float, sides: Sequence[str]) -> str:
    """A median is affected once half of its rounds are."""
    for side in sides:
        runs = result["runs"][case_of(name, round_trip_ms)][side]
        if runs and 2 * sum(emulation.was_late(run, round_trip_ms) for run in runs) >= len(runs):
            return f" {_LATE}"
    return ""


def _legend(tables: Sequence[str]) -> list[str]:
    legend = f"{_LATE} The host was too busy to deliver the packets on time, so the round trip was longer."
    return [legend] if any(_LATE in one for one in tables) else []


def _method(result: Result) -> str:
    found = result["emulated"]
    verdict = "emulates" if found["share"] >= emulation.SHARE_MIN else "is too slow or too busy to emulate"
    return (f"Rounds: {result['method']['rounds']}. This host {verdict} {_link_rate(result, 'stream')}: "
            f"plain TCP got {100 * found['share']:.0f} % of that rate. "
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


def _ratios(result: Result) -> list[str]:
    def cell(name: str, time: float) -> str:
        ratios = spread.ratios(values(result, name, time, MUSTER), values(result, name, time, TCP))
        return spread.cell(ratios, digits=2) + _mark(result, name, time, (MUSTER, TCP)) if ratios else "failed"

    times = result["method"]["round_trips_ms"]
    tables = []
    for unit, what in ((RATE, "Rate"), (TIME, "Time")):
        rows = [[SITUATIONS[name].title, _link_rate(result, name), *(cell(name, time) for time in times)]
                for name in result["method"]["situations"] if SITUATIONS[name].unit == unit]
        if rows:
            head = [f"{what} relative to plain TCP; {_BETTER[unit]}", "Link", *(f"{time:g} ms" for time in times)]
            tables.append(table(head, rows))
    return tables


def _figures(result: Result) -> str:
    def cell(name: str, time: float, side: str) -> str:
        found = spread.cell(values(result, name, time, side), SITUATIONS[name].unit)
        return found + _mark(result, name, time, [side]) or "failed"

    return table(["Situation", "Round trip", *_sides(result)],
                 ([f"`{name}`", f"{time:g} ms", *(cell(name, time, side) for side in _sides(result))]
                  for name, time in _cases(result)))


def publishable_parts(result: Result) -> list[Result]:
    """One result for each group of situations that has its own tables, if it was measured. Raises ValueError."""
    parts = {part: names for part, names in _PARTS.items() if set(names) <= set(result["method"]["situations"])}
    if set(_cases(result)) != {(name, time) for names in parts.values() for name in names for time in ROUND_TRIPS_MS}:
        raise ValueError("the pages show all situations and round trips; run without --round-trips, "
                         f"and without --situation, with beside, or with all of {', '.join(TO_OTHER_RECIPIENTS)}")
    if result["emulated"]["share"] < emulation.SHARE_MIN:
        raise ValueError(f"the host did not emulate {_link_rate(result, 'stream')}; run it again on a quiet machine")
    return [{**result, "question": part, "method": {**result["method"], "situations": names}}
            for part, names in parts.items()]


def relative(result: Result) -> str:
    tables = _ratios(result)
    return "\n\n".join([_method(result), *tables, *_legend(tables), _troubles(result)])


def absolute(result: Result) -> str:
    figures = _figures(result)
    return "\n\n".join([figures, *_legend([figures])])


def details(result: Result) -> str:
    tables = [_figures(result), *_ratios(result)]
    baseline = [f"The baseline is {result['baseline']['version']}."] if result["baseline"] else []
    return "\n\n".join([_method(result), *baseline, *tables, *_legend(tables), _troubles(result),
                        *series.notes(result)])


def panels(result: Result) -> list[bars.Panel]:
    def panel(name: str) -> bars.Panel:
        situation = SITUATIONS[name]
        found = {f"{side}, {time:g} ms": values(result, name, time, side)
                 for time in result["method"]["round_trips_ms"] for side in (MUSTER, TCP)}
        return bars.Panel(f"{situation.title}, at {_link_rate(result, name)} ({_BETTER[situation.unit]})",
                          situation.unit, found, [label for label in found if label.startswith(MUSTER)])

    measured = result["method"]["situations"]
    return [panel(name) for name in (_CHARTED if set(measured) >= set(OF_MAIN_TABLES) else measured)]
