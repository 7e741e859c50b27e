# SPDX-License-Identifier: Apache-2.0
"""The tables of `bench/run --headline`, with a column for each node count. They use no sign that needs a legend."""

import itertools
from typing import Any, NamedTuple, Optional

from ..markdown import figure, table
from . import freezes, racks, rates, report, updates
from .outcomes import ABORTED, OUT_OF_TIME, SATURATED, SKIPPED, Outcome, was_saturated
from .systems import MEMBERLIST, MUSTER, RELEASE_FLAG, RELEASE_TUNINGS, SLOWED, SLOWED_TUNINGS

NAME = "headline"
TITLE = "Gossip throughput and failure detection by node count, beside memberlist"

Result = dict[str, Any]
Run = dict[str, Any]


class Figure(NamedTuple):
    title: str
    measurement: str
    key: str


_RACK_TITLE = f"{racks.PERCENT} % frozen, removed"
_FIGURES = (Figure("Updates seen by all", updates.NAME, "per_s"),
            Figure("Frozen node suspected", freezes.SUSPICION, "p50_ms"),
            Figure("Frozen node removed", freezes.REMOVAL, "p50_ms"),
            Figure("Tolerated pause, at most", freezes.REMOVAL, "pause_ms"))
_IN_A_SENTENCE = {updates.NAME: "updates", freezes.SUSPICION: "suspicion", freezes.REMOVAL: "removal",
                  racks.NAME: "mass removal", "idle": "idle nodes"}


def _count(nodes: int) -> str:
    return f"{nodes:,}".replace(",", " ")


def _outcome(result: Result, library: str, nodes: int, measurement: str) -> Optional[Outcome]:
    """Of muster with the recommended defaults, or of memberlist's way with the highest rate.

    While one of its ways is unmeasured, the best is unknown."""
    found = [run["measurements"][measurement] for run in result["runs"]
             if (run["library"], run["nodes"]) == (library, nodes) and measurement in run["measurements"]
             and (library != MUSTER or run["tuning"] in RELEASE_TUNINGS)]
    unmeasured = [one for one in found if one.get("mark") in (ABORTED, OUT_OF_TIME, SKIPPED)]
    return max(unmeasured or found, key=rates.rate_of) if found else None


def _text(outcome: Optional[Outcome], key: str) -> str:
    if not outcome:
        return ""
    if key == "cpu_us":
        return f"{figure(outcome['figures'][key])} µs" if rates.rate_of(outcome) else ""
    if "mark" in outcome:
        return "overloaded" if outcome["mark"] == SATURATED else str(outcome["mark"])
    if key == "per_s":
        return "overloaded" if was_saturated(outcome) and not rates.rate_of(outcome) else report.sustained_rate(outcome)
    if (value := outcome["figures"][key]) is None:
        return "overloaded" if was_saturated(outcome) else "missed"
    return f"{figure(value / 1000)} s" if key.endswith("_ms") else f"{figure(value)}/s"


def _conditions(result: Result, too_large: set[int]) -> str:
    peer = " ".join(filter(None, [MEMBERLIST, result.get("memberlist_version")]))
    text = f"{MUSTER} {result['build']['version']} with `{RELEASE_FLAG}` and {peer} ran on {report.hardware(result)}"
    if limited := [run["nodes"] for run in result["runs"] if run["nodes"] not in too_large
                   and any(was_saturated(run["measurements"].get(name, {})) for name in _IN_A_SENTENCE)]:
        text += f", which limit some figures from {_count(min(limited))} nodes on"
    if too_large:
        text += f". {_count(min(too_large))} nodes were too many for these machines"
    return f"{text}. {report.mixed_back_ends(result)}".rstrip()


def _too_large(result: Result) -> set[int]:
    return {run["nodes"] for run in result["runs"] if "fitting_nodes" in run}


def sizes(result: Result) -> list[int]:
    return sorted({run["nodes"] for run in result["runs"]} - _too_large(result))


def _head(result: Result) -> list[str]:
    slowed = {run["nodes"] for run in result["runs"] if run["tuning"] in SLOWED_TUNINGS}
    return ["", "System",
            *(f"{_count(nodes)} nodes{f', {SLOWED}' if nodes in slowed else ''}" for nodes in sizes(result))]


def _row(result: Result, one: Figure, library: str) -> list[str]:
    return [one.title if library == MUSTER else "",
            f"{library}, best" if library != MUSTER and one.measurement == updates.NAME else library,
            *(_text(_outcome(result, library, nodes, one.measurement), one.key) for nodes in sizes(result))]


def by_size(result: Result) -> str:
    """The README's table, with one figure in a cell."""
    rows = (_row(result, one, library) for one in _FIGURES for library in (MUSTER, MEMBERLIST))
    return f"{table(_head(result), rows)}\n\n{_conditions(result, _too_large(result))}"


def points(result: Result) -> str:
    """Every point of the chart, with its settings. Empty columns are left out."""
    def trials(outcome: Optional[Outcome]) -> str:
        if outcome and outcome.get("figures", {}).get("p50_ms") is not None:
            return report.median_and_range(outcome["figures"], " s", 1e-3)
        return _text(outcome, "p50_ms")

    def cells(run: Run) -> list[str]:
        found = run["measurements"]
        idle = found["idle"].get("figures")
        return [_count(run["nodes"]), run["system"],
                *(_text(found.get(updates.NAME), key) for key in ("per_s", "cpu_us")),
                trials(found.get(freezes.SUSPICION)), trials(found.get(freezes.REMOVAL)),
                _text(found.get(freezes.REMOVAL), "pause_ms"), _text(found.get(racks.NAME), "p50_ms"),
                _text(found["idle"], "packets_per_s"),
                f"{figure(idle['cpu_ms_per_s'])} ms/s" if idle else "",
                ", ".join(name for key, name in _IN_A_SENTENCE.items() if was_saturated(found.get(key, {})))]

    head = ["Nodes", "System", "Updates", "CPU per delivery", "First suspicion", "Removed by all", "Earliest removal",
            _RACK_TITLE, "Idle packets", "Idle CPU", "Full cores limited"]
    rows = [cells(run) for run in result["runs"] if "settings" in run]
    filled = [any(column) for column in zip(*rows)]
    head, *rows = (list(itertools.compress(row, filled)) for row in (head, *rows))
    return f"{table(head, rows)}\n\n{report.hosts_and_settings(result)}"


def details(result: Result) -> str:
    """Also gives the reasons for missing figures."""
    return "\n\n".join(filter(None, [points(result), "\n".join(report.reasons(result))]))
