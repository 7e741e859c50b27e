# SPDX-License-Identifier: Apache-2.0
"""The tables of `bench/run --headline`, with a column for each node count. They use no sign that needs a legend."""

import itertools
from typing import Any, NamedTuple, Optional

from ..markdown import figure, replace_rows, table
from . import freezes, racks, report, updates
from .outcomes import SATURATED, Outcome, was_saturated
from .systems import DEFAULTS, MEMBERLIST, MUSTER, RELEASE, RELEASE_FLAG, RELEASE_SLOWED, SLOWED, SLOWED_TUNINGS
from .systems import THROUGHPUT, Setup

NAME = "headline"
TITLE = "Gossip throughput and failure detection by node count, beside memberlist"

Result = dict[str, Any]
Run = dict[str, Any]


class Figure(NamedTuple):
    title: str
    measurement: str
    key: str
    setups: tuple[Setup, ...]  # each has a row


_MUSTER = Setup(MUSTER, DEFAULTS)
_WITH_DEFAULTS = Setup(MUSTER, RELEASE)
_MEMBERLIST = Setup(MEMBERLIST, DEFAULTS)
_RACK_TITLE = f"{racks.PERCENT} % frozen, removed"
_FIGURES = (Figure("Updates seen by all", updates.NAME, "per_s", (_MUSTER, _MEMBERLIST, Setup(MEMBERLIST, THROUGHPUT))),
            Figure("Frozen node suspected", freezes.SUSPICION, "p50_ms", (_MUSTER, _MEMBERLIST)),
            Figure("Frozen node removed", freezes.REMOVAL, "p50_ms", (_WITH_DEFAULTS, _MEMBERLIST)),
            Figure("Tolerated pause, at most", freezes.REMOVAL, "pause_ms", (_WITH_DEFAULTS, _MEMBERLIST)))
_WHEN_SLOWED = {DEFAULTS: SLOWED, RELEASE: RELEASE_SLOWED}
_IN_A_SENTENCE = {updates.NAME: "updates", freezes.SUSPICION: "suspicion", freezes.REMOVAL: "removal",
                  racks.NAME: "mass removal", "idle": "idle nodes"}


def _count(nodes: int) -> str:
    return f"{nodes:,}".replace(",", " ")


def _outcome(result: Result, setup: Setup, nodes: int, measurement: str) -> Optional[Outcome]:
    """Slower heartbeats take the place of the defaults."""
    tunings = (setup.tuning, _WHEN_SLOWED.get(setup.tuning))
    return next((run["measurements"].get(measurement) for run in result["runs"]
                 if (run["library"], run["nodes"]) == (setup.library, nodes) and run["tuning"] in tunings), None)


def _text(outcome: Optional[Outcome], key: str) -> str:
    if not outcome:
        return ""
    if "mark" in outcome:
        return "overloaded" if outcome["mark"] == SATURATED else str(outcome["mark"])
    if key == "per_s":
        return report.sustained_rate(outcome)
    if (value := outcome["figures"][key]) is None:
        return "overloaded" if was_saturated(outcome) else "missed"
    return f"{figure(value / 1000)} s" if key.endswith("_ms") else f"{figure(value)}/s"


def _conditions(result: Result, too_large: set[int]) -> str:
    peer = " ".join(filter(None, [MEMBERLIST, result.get("memberlist_version")]))
    text = f"{MUSTER} {result['build']['version']} and {peer} ran on {report.hardware(result)}"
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


def _row(result: Result, one: Figure, setup: Setup) -> list[str]:
    """A row with `defaults` names its release, because it can be published without the others."""
    suffixes = {DEFAULTS: "", THROUGHPUT: ", tuned", RELEASE: f" {result['build']['version']} `{RELEASE_FLAG}`"}
    return [one.title if setup == one.setups[0] else "", setup.library + suffixes[setup.tuning],
            *(_text(_outcome(result, setup, nodes, one.measurement), one.key) for nodes in sizes(result))]


def by_size(result: Result) -> str:
    """The README's table, with one figure in a cell."""
    rows = (_row(result, one, setup) for one in _FIGURES for setup in one.setups)
    return f"{table(_head(result), rows)}\n\n{_conditions(result, _too_large(result))}"


def replace_rows_with_defaults(page: str, block: str, result: Result) -> str:
    """In a table of by_size(). Raises ValueError if its other rows have other columns or hosts."""
    if table(_head(result), []) not in page or report.hardware(result) not in page:
        raise ValueError("the README's table has other node counts or hosts; use the same, or run --headline")
    for one in _FIGURES:
        if one.setups[0] == _WITH_DEFAULTS:
            page = replace_rows(page, block, [one.title], [_row(result, one, _WITH_DEFAULTS)])
    return page


def points(result: Result) -> str:
    """Every point of the chart, with its settings. Empty columns are left out."""
    def trials(outcome: Optional[Outcome]) -> str:
        if outcome and outcome.get("figures", {}).get("p50_ms") is not None:
            return report.median_and_range(outcome["figures"], " s", 1e-3)
        return _text(outcome, "p50_ms")

    def cells(run: Run) -> list[str]:
        found = run["measurements"]
        idle = found["idle"].get("figures")
        return [_count(run["nodes"]), run["system"], _text(found.get(updates.NAME), "per_s"),
                trials(found.get(freezes.SUSPICION)), trials(found.get(freezes.REMOVAL)),
                _text(found.get(freezes.REMOVAL), "pause_ms"), _text(found.get(racks.NAME), "p50_ms"),
                _text(found["idle"], "packets_per_s"),
                f"{figure(idle['cpu_ms_per_s'])} ms/s" if idle else "",
                ", ".join(name for key, name in _IN_A_SENTENCE.items() if was_saturated(found.get(key, {})))]

    head = ["Nodes", "System", "Updates", "First suspicion", "Removed by all", "Earliest removal", _RACK_TITLE,
            "Idle packets", "Idle CPU", "Full cores limited"]
    rows = [cells(run) for run in result["runs"] if "settings" in run]
    filled = [any(column) for column in zip(*rows)]
    head, *rows = (list(itertools.compress(row, filled)) for row in (head, *rows))
    return f"{table(head, rows)}\n\n{report.hosts_and_settings(result)}"


def details(result: Result) -> str:
    """Also gives the reasons for missing figures."""
    return "\n\n".join(filter(None, [points(result), "\n".join(report.reasons(result))]))
