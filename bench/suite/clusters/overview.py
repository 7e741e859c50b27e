# SPDX-License-Identifier: Apache-2.0
"""The tables of `bench/run --headline`, with a column for each node count. They use no sign that needs a legend."""

import itertools
from typing import Any, NamedTuple, Optional

from ..markdown import figure, table
from . import batches, components, freezes, racks, rates, report, updates
from .outcomes import ABORTED, LIMITED, OUT_OF_TIME, SATURATED, SKIPPED, Outcome, is_one_trial_on_full_cores
from .outcomes import was_saturated
from .systems import BROADCAST_TUNINGS, DEFAULTS, MEMBERLIST, MUSTER, SLOWED, SLOWED_TUNINGS, THROUGHPUT

NAME = "headline"
TITLE = "Gossip throughput and failure detection by node count, beside memberlist"

Result = dict[str, Any]
Run = dict[str, Any]


class Side(NamedTuple):
    title: str
    library: str
    tunings: tuple[str, ...]  # the one with the highest rate is shown


_OWN = Side(MUSTER, MUSTER, (DEFAULTS, SLOWED))
_PEER = Side(MEMBERLIST, MEMBERLIST, (DEFAULTS, SLOWED))


class Figure(NamedTuple):
    title: str
    measurement: str
    key: str
    peers: tuple[Side, ...] = (_PEER,)


_RACK_TITLE = f"{racks.PERCENT} % frozen, removed"
_FIGURES = (Figure("Time until all have seen a join", batches.JOINS, "p50_ms"),
            Figure("Time until all have seen a leave", batches.LEAVES, "p50_ms"),
            Figure("CPU time of a join, for each member", batches.JOINS, "cpu_us"),
            Figure("CPU time of a leave, for each member", batches.LEAVES, "cpu_us"),
            Figure("Metadata updates a second", updates.NAME, "per_s", (
                Side(f"{MEMBERLIST}, best settings", MEMBERLIST, (DEFAULTS, THROUGHPUT, SLOWED)),
                Side(f"{MEMBERLIST}, user broadcasts instead", MEMBERLIST, BROADCAST_TUNINGS))),
            Figure("Time until a frozen node is suspected", freezes.SUSPICION, "p50_ms"),
            Figure("Time until all have removed it", freezes.REMOVAL, "p50_ms"),
            Figure("Packets that an idle node sends", "idle", "packets_per_s"))
_IN_A_SENTENCE = {batches.JOINS: "joins", batches.LEAVES: "leaves", updates.NAME: "updates",
                  freezes.SUSPICION: "suspicion", freezes.REMOVAL: "removal", racks.NAME: "mass removal",
                  "idle": "idle nodes"}
_LEFT_OUT = "left out"


def _count(nodes: int) -> str:
    return f"{nodes:,}".replace(",", " ")


def _outcome(result: Result, side: Side, nodes: int, measurement: str) -> Optional[Outcome]:
    """While one of the side's tunings is unmeasured, the best is unknown."""
    found = [run["measurements"][measurement] for run in result["runs"]
             if (run["library"], run["nodes"]) == (side.library, nodes) and run["tuning"] in side.tunings
             and measurement in run["measurements"]]
    unmeasured = [one for one in found if one.get("mark") in (ABORTED, LIMITED, OUT_OF_TIME, SKIPPED)]
    return max(unmeasured or found, key=rates.rate_of) if found else None


def _text(outcome: Optional[Outcome], key: str) -> str:
    if not outcome:
        return ""
    if "mark" in outcome:
        return "overloaded" if outcome["mark"] == SATURATED else str(outcome["mark"])
    if key == "per_s":
        return "overloaded" if was_saturated(outcome) and not rates.rate_of(outcome) else report.sustained_rate(outcome)
    if (value := outcome["figures"][key]) is None:
        return "overloaded" if was_saturated(outcome) else "missed"
    if key == "cpu_us":
        return f"{figure(value)} µs"
    return f"{figure(value / 1000)} s" if key.endswith("_ms") else f"{figure(value)}/s"


def _conditions(result: Result, too_large: set[int]) -> str:
    peer = " ".join(filter(None, [MEMBERLIST, result.get("memberlist_version")]))
    own = f"{MUSTER} {result['build']['version']}"
    text = f"{own} and {peer} ran on {report.hardware(result)}"
    if limited := [run["nodes"] for run in result["runs"] if run["nodes"] not in too_large
                   and any(was_saturated(run["measurements"].get(name, {})) for name in _IN_A_SENTENCE)]:
        text += f". Some measurements filled the cores, even among {_count(min(limited))} nodes"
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


def _row(result: Result, one: Figure, side: Side) -> list[str]:
    def cell(outcome: Optional[Outcome]) -> str:
        is_left_out = side is not _OWN and outcome and is_one_trial_on_full_cores(outcome)
        return _LEFT_OUT if is_left_out else _text(outcome, one.key)

    return [one.title if side is _OWN else "", side.title,
            *(cell(_outcome(result, side, nodes, one.measurement)) for nodes in sizes(result))]


def packets_sentence(result: Result) -> str:
    """Of the smallest cluster. Empty unless both systems were idle there."""
    nodes = min(sizes(result), default=0)
    own, peer = ((_outcome(result, side, nodes, "idle") or {}).get("figures", {}).get("packets_per_s")
                 for side in (_OWN, _PEER))
    if not own or not peer:
        return ""
    return (f"Among {_count(nodes)} nodes, an idle node of {MUSTER} sent {figure(own / peer, 2)} times "
            f"as many packets as one of {MEMBERLIST}.")


def losses(result: Result) -> str:
    """Names each cluster in which a healthy node exited, also in a measurement that the README's table lacks."""
    def sentence(run: Run) -> str:
        when = f" while the benchmark measured {' and '.join(run['lost_in'])}" if run.get("lost_in") else ""
        return f"The cluster of {_count(run['nodes'])} nodes of {run['library']}" + (
            "" if run["tuning"] == DEFAULTS else f" ({run['tuning']})") + f" lost a healthy node{when}."

    lost = [run for run in result["runs"] if run.get("nodes_lost") or run.get("lost_in")]
    intact = sorted({run["library"] for run in result["runs"] if "settings" in run} - {run["library"] for run in lost})
    return " ".join([*map(sentence, lost), *([f"No healthy node of {' or '.join(intact)} exited."] if intact else [])])


def by_size(result: Result) -> str:
    """The README's tables, with one figure in a cell."""
    rows = [_row(result, one, side) for one in _FIGURES for side in (_OWN, *one.peers)]
    sentences = [_conditions(result, _too_large(result)), packets_sentence(result)]
    if any(_LEFT_OUT in row for row in rows):
        sentences.append(f"A time of {MEMBERLIST} is {_LEFT_OUT} if it comes from a single trial on full cores.")
    parts = [table(_head(result), rows), components.back_ends(result), " ".join(filter(None, sentences)),
             losses(result)]
    return "\n\n".join(filter(None, parts))


def points(result: Result) -> str:
    """Every point of the chart, with its settings. Empty columns are left out."""
    def trials(outcome: Optional[Outcome]) -> str:
        if outcome and outcome.get("figures", {}).get("p50_ms") is not None:
            return report.median_and_range(outcome["figures"], " s", 1e-3)
        return _text(outcome, "p50_ms")

    def cells(run: Run) -> list[str]:
        found = run["measurements"]
        idle, search = found["idle"].get("figures"), found.get(updates.NAME, {})
        return [_count(run["nodes"]), run["system"], *(trials(found.get(name)) for name in batches.NAMES),
                *(_text(found.get(name), "cpu_us") for name in batches.NAMES), _text(search, "per_s"),
                _text(search, "cpu_us") if rates.rate_of(search) else "",
                trials(found.get(freezes.SUSPICION)), trials(found.get(freezes.REMOVAL)),
                _text(found.get(freezes.REMOVAL), "pause_ms"), _text(found.get(racks.NAME), "p50_ms"),
                _text(found["idle"], "packets_per_s"),
                f"{figure(idle['cpu_ms_per_s'])} ms/s" if idle else "",
                ", ".join(name for key, name in _IN_A_SENTENCE.items() if was_saturated(found.get(key, {})))]

    head = ["Nodes", "System", "Join seen by all", "Leave seen by all", "CPU per join", "CPU per leave", "Updates",
            "CPU per delivery", "First suspicion", "Removed by all", "Earliest removal", _RACK_TITLE, "Idle packets",
            "Idle CPU", "Full cores limited"]
    rows = [cells(run) for run in result["runs"] if "settings" in run]
    filled = [any(column) for column in zip(*rows)]
    head, *rows = (list(itertools.compress(row, filled)) for row in (head, *rows))
    return f"{table(head, rows)}\n\n{report.hosts_and_settings(result)}"


def published(result: Result) -> str:
    """The tables of performance.md."""
    parts = [points(result), losses(result), packets_sentence(result), components.back_ends(result, True)]
    return "\n\n".join(filter(None, parts))


def details(result: Result) -> str:
    """Also gives the reasons for missing figures."""
    reasons = "\n".join([*report.reasons(result), *components.reasons(result)])
    return "\n\n".join(filter(None, [points(result), components.back_ends(result, True), reasons]))
