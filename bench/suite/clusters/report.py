# SPDX-License-Identifier: Apache-2.0
"""The tables of the benchmarks, from their JSON. A marked measurement shows its mark in place of its figures."""

import re
from typing import Any, Iterable, Optional

from ..markdown import figure, table
from . import changes, failovers, freezes, rates, suspicions, updates
from .outcomes import Figures, Outcome, was_saturated
from .systems import DEFAULTS, MEMBERLIST, MUSTER, Setup

Result = dict[str, Any]
Run = dict[str, Any]

SATURATION_SIGN = "†"
SATURATION_NOTE = f"{SATURATION_SIGN} The cores were full, so the figure is only what this host allowed."
_SUSPICION_NOTE = (f"{MUSTER}'s suspicion is an event. {MEMBERLIST}'s is only a line in its log, and the first event "
                   "that its program gets is the removal.")
_MEMBERLIST_DATES = {"0.2.2": "May 2020"}  # of the upstream tags


def count(nodes: int) -> str:
    return f"{nodes:,}".replace(",", " ")


def memberlist_release(result: Result) -> str:
    """With its date, because Debian's is old."""
    version = result["memberlist_version"]
    date = f" of {_MEMBERLIST_DATES[version]}" if version in _MEMBERLIST_DATES else ""
    return f"{MEMBERLIST} {version}{date}".rstrip()


def outcome_of(result: Result, setup: Setup, nodes: int, measurement: str) -> Optional[Outcome]:
    return next((run["measurements"].get(measurement) for run in result["runs"]
                 if (run["system"], run["nodes"]) == (setup.name, nodes)), None)


def seconds(figures: Figures, key: str, unit: str = " s") -> str:
    """Of a time in milliseconds. One that is None did not end."""
    return "missed" if figures[key] is None else figure(figures[key] / 1000) + unit


def median_and_range(figures: Figures) -> str:
    """Of several trials: 0.64 s (0.60 to 0.76)."""
    ends = f" ({seconds(figures, 'min_ms', '')} to {seconds(figures, 'max_ms', '')})" if figures["samples"] > 1 else ""
    return seconds(figures, "p50_ms") + ends


def sustained_rate(figures: Figures) -> str:
    """A search that has found no limit gives only a lower bound."""
    return f"{'' if figures['limit'] else 'at least '}{figure(figures['per_s'])}/s" if figures["per_s"] else "0/s"


def cell(outcome: Optional[Outcome], key: str) -> str:
    """One figure with its unit. The key "trials" gives the median and the range of a time."""
    if not outcome or "mark" in outcome:
        return str(outcome["mark"]) if outcome else ""
    figures = outcome["figures"]
    if key == "trials":
        return median_and_range(figures)
    if key == "per_s":
        return sustained_rate(figures)
    if key == "false_per_node_hour":
        return figure(3600 * figures["false"] / figures["node_seconds"])
    if key == "node_minutes":
        return figure(figures["node_seconds"] / 60)
    if key.endswith("_ms"):
        return seconds(figures, key)
    return figure(figures[key]) + {"packets_per_s": "/s", "cpu_ms_per_s": " ms/s", "cpu_us": " µs"}[key]


def signed_cell(outcome: Optional[Outcome], key: str) -> str:
    return cell(outcome, key) + (f" {SATURATION_SIGN}" if outcome and was_saturated(outcome) else "")


def _trials(*outcomes: Optional[Outcome]) -> str:
    return str(min((one["figures"]["samples"] for one in outcomes if one and "figures" in one), default=""))


def _name(run: Run) -> list[str]:
    return [count(run["nodes"]), run["system"] if run["tuning"] != DEFAULTS else f"{run['library']}, {DEFAULTS}"]


def _idle(run: Run) -> list[str]:
    return [cell(run["measurements"]["idle"], key) for key in ("packets_per_s", "cpu_ms_per_s")]


def _suspicions(result: Result) -> str:
    def row(run: Run) -> list[str]:
        suspicion, unreachable = map(run["measurements"].get, suspicions.NAMES)
        return [*_name(run), signed_cell(suspicion, "trials"), cell(suspicion, "false_per_node_hour"),
                signed_cell(unreachable, "trials") or "no such state", _trials(suspicion),
                cell(suspicion, "node_minutes"), *_idle(run)]

    return table(["Nodes", "System", "Suspected", "False suspicions per node-hour", "Unreachable", "Trials",
                  "Node-minutes", "Idle packets", "Idle CPU"], map(row, result["runs"]))


def _failovers(result: Result) -> str:
    def row(case: failovers.Case, run: Run) -> list[str]:
        removal, keys = map(run["measurements"].get, (case.removal, case.keys))
        return [*_name(run), case.title, signed_cell(removal, "trials"), signed_cell(keys, "trials"),
                _trials(removal)]

    return table(["Nodes", "System", "The node is", "Removed by all", "Its keys are back", "Trials"],
                 (row(case, run) for case in failovers.CASES for run in result["runs"]
                  if case.removal in run["measurements"]))


def _removals(result: Result) -> str:
    def row(run: Run) -> list[str]:
        removal = run["measurements"][freezes.REMOVAL]
        return [*_name(run), signed_cell(removal, "trials"), cell(removal, "pause_ms"), _trials(removal), *_idle(run)]

    return table(["Nodes", "System", "Removed by all", "Tolerated pause", "Trials", "Idle packets", "Idle CPU"],
                 (row(run) for run in result["runs"] if freezes.REMOVAL in run["measurements"]))


def gossip(result: Result) -> str:
    def row(run: Run) -> list[str]:
        join, leave, search = (run["measurements"].get(name) for name in (*changes.NAMES, updates.NAME))
        return [*_name(run), signed_cell(join, "trials"), signed_cell(leave, "trials"), _trials(join, leave),
                signed_cell(search, "per_s"), cell(search, "cpu_us") if search and rates.rate_of(search) else ""]

    return table(["Nodes", "System", "Join seen by all", "Leave seen by all", "Trials", "Updates",
                  "CPU per update and member"], map(row, result["runs"]))


def losses(result: Result) -> str:
    """Names each cluster in which a healthy node exited."""
    lost = [f"The cluster of {count(run['nodes'])} nodes ({run['system']}) lost a healthy node during "
            f"{' and '.join(run['lost_in'])}." for run in result["runs"] if run.get("lost_in")]
    return " ".join(lost) or "No healthy node exited."


def _settings(result: Result) -> str:
    rows = [[*_name(run), f"`{' '.join(run['settings']['flags'])}`"]
            for run in result["runs"] if run.get("settings", {}).get("flags")]
    return table(["Nodes", "System", "Settings beside the defaults"], rows) if rows else ""


def _without_log(reason: str) -> str:
    """The result file keeps the end of the log of a node that has exited."""
    return re.sub(r"(exited with status -?\d+): .*?(, and a host's CPUs.*)?$", r"\1\2", reason, flags=re.DOTALL)


def reasons(result: Result) -> Iterable[str]:
    """Why measurements are marked."""
    places: dict[tuple[str, str], dict[str, None]] = {}
    for run in result["runs"]:
        for outcome in run["measurements"].values():
            if "mark" in outcome:
                place = f"{run['system']} at {count(run['nodes'])} nodes"
                places.setdefault((outcome["mark"], _without_log(outcome["reason"])), {})[place] = None
    return (f"- {mark.capitalize()} ({'; '.join(where)}): {reason}." for (mark, reason), where in places.items())


def mixed_back_ends(result: Result) -> str:
    """Empty unless only some nodes of a cluster got io_uring."""
    counts = ((run["measurements"]["idle"].get("figures", {}).get("uring_nodes", 0), run["nodes"])
              for run in result["runs"])
    mixed = dict.fromkeys(f"{uring} of {nodes}" for uring, nodes in counts if 0 < uring < nodes)
    if not mixed:
        return ""
    return (f"The back ends were mixed: only {' and '.join(mixed)} nodes had io_uring, and the others epoll. "
            "Check the limit of locked memory (`ulimit -l`).")


def remote_hosts(result: Result) -> str:
    """Empty if the nodes ran on the driver's machine."""
    rows = [[host["name"], str(host["cores"]), host["cpu"], host["kernel"],
             f"{figure(host['round_trip_ms'])} ms" if host["round_trip_ms"] else "unknown"]
            for host in result["hosts"] if host["name"] != "localhost"]
    return table(["Host", "Cores", "CPU", "Linux", "Round trip to the next host"], rows) if rows else ""


def _with_notes(result: Result, tables: list[str], note: str) -> str:
    error = max((run.get("clock_error_ms", 0) for run in result["runs"]), default=0)
    notes = [f"{MUSTER} ran beside {memberlist_release(result)}." if result["memberlist_version"] else "",
             note, losses(result), mixed_back_ends(result),
             f"The hosts' clocks add at most {figure(error)} ms of error to a delay." if error else ""]
    return "\n\n".join(filter(None, [
        *tables, SATURATION_NOTE if SATURATION_SIGN in "".join(tables) else "", " ".join(filter(None, notes)),
        "\n".join(reasons(result)), _settings(result), remote_hosts(result)]))


def details(result: Result) -> str:
    return _with_notes(result, [_removals(result), gossip(result)], "Each rate of updates is from one search.")


def detection_details(result: Result) -> str:
    return _with_notes(result, [_suspicions(result), _failovers(result)], _SUSPICION_NOTE)
