# SPDX-License-Identifier: Apache-2.0
"""The tables of `bench/run --headline`, with a column for each node count. They use no sign that needs a legend."""

from typing import Any, NamedTuple, Optional

from ..markdown import figure, table
from . import budget, freezes, report, updates
from .outcomes import SATURATED, Outcome, was_saturated
from .systems import DEFAULTS, DETECTION, MEMBERLIST, MUSTER, RECOMMENDED, SLOWED, THROUGHPUT

NAME = "headline"
TITLE = "Gossip throughput and failure detection by node count, beside memberlist"

Result = dict[str, Any]
Run = dict[str, Any]


class Row(NamedTuple):
    title: str
    measurement: str
    key: str
    tuning: str = DEFAULTS


_ROWS = (Row("Updates gossiped to all", updates.NAME, "per_s"),
         Row("A frozen node is suspected after", freezes.SUSPICION, "p50_ms"),
         Row("It is removed after", freezes.REMOVAL, "p50_ms"),
         Row("Tolerated pause, at most", freezes.REMOVAL, "pause_ms"),
         Row(f"Removed with `{RECOMMENDED}`", freezes.REMOVAL, "p50_ms", DETECTION),
         Row("Tolerated pause then", freezes.REMOVAL, "pause_ms", DETECTION),
         Row("Idle packets per node", "idle", "packets_per_s"))
_IN_A_SENTENCE = {updates.NAME: "updates", freezes.SUSPICION: "suspicion", freezes.REMOVAL: "removal",
                  "idle": "idle nodes"}
_PEER_COLUMNS = 2


def _count(nodes: int) -> str:
    return f"{nodes:,}".replace(",", " ")


def _listed(words: list[str]) -> str:
    return " and ".join(filter(None, [", ".join(words[:-1]), words[-1]]))


def _outcome(result: Result, library: str, nodes: int, row: Row) -> Optional[Outcome]:
    """Slower heartbeats take the place of the defaults."""
    tunings = (DEFAULTS, SLOWED) if row.tuning == DEFAULTS else (row.tuning,)
    return next((run["measurements"].get(row.measurement) for run in result["runs"]
                 if (run["library"], run["nodes"]) == (library, nodes) and run["tuning"] in tunings), None)


def _text(outcome: Optional[Outcome], key: str) -> str:
    if not outcome:
        return ""
    if "mark" in outcome:
        return "overloaded" if outcome["mark"] == SATURATED else str(outcome["mark"])
    if key == "per_s":
        return report.sustained_rate(outcome)
    if (value := outcome["figures"][key]) is None:
        return "missed"
    return f"{figure(value / 1000)} s" if key.endswith("_ms") else f"{figure(value)}/s"


def _cell(result: Result, library: str, nodes: int, row: Row) -> str:
    text = _text(_outcome(result, library, nodes, row), row.key)
    tuned = row.measurement == updates.NAME and _outcome(result, library, nodes, row._replace(tuning=THROUGHPUT))
    return f"{text}; tuned {_text(tuned, row.key)}" if tuned else text


def _notes(result: Result, columns: list[tuple[str, int]], too_large: set[int]) -> str:
    notes = []
    if slowed := {run["nodes"] for run in result["runs"] if run["tuning"] == SLOWED} - too_large:
        notes.append(f"At {_listed([*map(_count, sorted(slowed))])} nodes, each system may idle at "
                     f"{100 * budget.IDLE_LOAD_MAX:.0f} % load, so {MUSTER} has `wan` detection "
                     "and 2 s heartbeats.")
    if too_large:
        notes.append(f"{_count(min(too_large))} nodes were too many for these machines.")

    limited: dict[int, list[str]] = {}  # by the smallest size
    for measurement, name in _IN_A_SENTENCE.items():
        if sizes := [nodes for library, nodes in columns for row in _ROWS
                     if row.measurement == measurement and was_saturated(_outcome(result, library, nodes, row) or {})]:
            limited.setdefault(min(sizes), []).append(name)
    if limited:
        parts = (f"{_listed(names)} from {_count(nodes)} nodes on" for nodes, names in sorted(limited.items()))
        notes.append(f"Full cores limited {', and '.join(parts)}.")
    return " ".join(notes)


def by_size(result: Result) -> str:
    """The README's table. memberlist has columns for the largest clusters of it that started."""
    too_large = {run["nodes"] for run in result["runs"] if "fitting_nodes" in run}
    sizes = sorted({run["nodes"] for run in result["runs"]} - too_large)
    peer_sizes = sorted({run["nodes"] for run in result["runs"]
                         if run["library"] == MEMBERLIST and "figures" in run["measurements"]["idle"]})[-_PEER_COLUMNS:]
    columns = [*((MUSTER, nodes) for nodes in sizes), *((MEMBERLIST, nodes) for nodes in peer_sizes)]
    head = [f"{MUSTER} {result['build']['version']}", *(f"{_count(nodes)} nodes" for nodes in sizes),
            *(f"{MEMBERLIST}, {_count(nodes)}" for nodes in peer_sizes)]
    rows = ([row.title, *(_cell(result, *column, row) for column in columns)] for row in _ROWS)
    return "\n\n".join(filter(None, [table(head, rows), _notes(result, columns, too_large)]))


def details(result: Result) -> str:
    """Every point of the chart, with its settings."""
    def trials(outcome: Optional[Outcome]) -> str:
        if outcome and "figures" in outcome:
            return report.median_and_range(outcome["figures"], " s", 1e-3)
        return _text(outcome, "p50_ms")

    def cells(run: Run) -> list[str]:
        found = run["measurements"]
        idle = found["idle"].get("figures")
        return [_count(run["nodes"]), run["system"], _text(found.get(updates.NAME), "per_s"),
                trials(found.get(freezes.SUSPICION)), trials(found.get(freezes.REMOVAL)),
                _text(found.get(freezes.REMOVAL), "pause_ms"), _text(found["idle"], "packets_per_s"),
                f"{figure(idle['cpu_ms_per_s'])} ms/s" if idle else "",
                ", ".join(name for key, name in _IN_A_SENTENCE.items() if was_saturated(found.get(key, {})))]

    head = ["Nodes", "System", "Updates", "First suspicion", "Removed by all", "Tolerated pause", "Idle packets",
            "Idle CPU", "Full cores limited"]
    started = (run for run in result["runs"] if "settings" in run)
    return f"{table(head, map(cells, started))}\n\n{report.circumstances(result)}"
