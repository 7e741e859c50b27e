# SPDX-License-Identifier: Apache-2.0
"""The tables of `bench/run --headline`, with a column for each node count. They use no sign that needs a legend."""

from typing import Any, NamedTuple, Optional

from ..markdown import figure, table
from . import freezes, racks, report, updates
from .outcomes import SATURATED, Outcome, was_saturated
from .systems import DEFAULTS, DETECTION, MEMBERLIST, MUSTER, RECOMMENDED, SLOWED, THROUGHPUT, Setup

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
_MEMBERLIST = Setup(MEMBERLIST, DEFAULTS)
_RACK_TITLE = f"{racks.PERCENT} % frozen, removed"
_FIGURES = (Figure("Updates seen by all", updates.NAME, "per_s", (_MUSTER, _MEMBERLIST, Setup(MEMBERLIST, THROUGHPUT))),
            Figure("Frozen node suspected", freezes.SUSPICION, "p50_ms", (_MUSTER, _MEMBERLIST)),
            Figure("Frozen node removed", freezes.REMOVAL, "p50_ms", (_MUSTER, Setup(MUSTER, DETECTION), _MEMBERLIST)))
_SUFFIXES = {DEFAULTS: "", DETECTION: f" `{RECOMMENDED}`", THROUGHPUT: ", tuned"}
_IN_A_SENTENCE = {updates.NAME: "updates", freezes.SUSPICION: "suspicion", freezes.REMOVAL: "removal",
                  racks.NAME: "mass removal", "idle": "idle nodes"}


def _count(nodes: int) -> str:
    return f"{nodes:,}".replace(",", " ")


def _outcome(result: Result, setup: Setup, nodes: int, measurement: str) -> Optional[Outcome]:
    """Slower heartbeats take the place of the defaults."""
    tunings = (DEFAULTS, SLOWED) if setup.tuning == DEFAULTS else (setup.tuning,)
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


def by_size(result: Result) -> str:
    """The README's table, with one figure in a cell."""
    too_large = {run["nodes"] for run in result["runs"] if "fitting_nodes" in run}
    slowed = {run["nodes"] for run in result["runs"] if run["tuning"] == SLOWED}
    sizes = sorted({run["nodes"] for run in result["runs"]} - too_large)
    head = ["", "System", *(f"{_count(nodes)} nodes{f', {SLOWED}' if nodes in slowed else ''}" for nodes in sizes)]
    rows = ([one.title if setup == one.setups[0] else "", setup.library + _SUFFIXES[setup.tuning],
             *(_text(_outcome(result, setup, nodes, one.measurement), one.key) for nodes in sizes)]
            for one in _FIGURES for setup in one.setups)
    return f"{table(head, rows)}\n\n{_conditions(result, too_large)}"


def points(result: Result) -> str:
    """Every point of the chart, with its settings."""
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
    started = (run for run in result["runs"] if "settings" in run)
    return f"{table(head, map(cells, started))}\n\n{report.hosts_and_settings(result)}"


def details(result: Result) -> str:
    """For the terminal, which also gets the reasons for missing figures."""
    return "\n\n".join(filter(None, [points(result), "\n".join(report.reasons(result))]))
