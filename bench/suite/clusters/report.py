# SPDX-License-Identifier: Apache-2.0
"""The tables of the benchmark, from its JSON. A marked measurement shows its mark in place of its figures."""

from typing import Any, Callable, Iterable, Optional

from ..markdown import figure, table
from . import churn, updates
from .detection import FAULTS
from .outcomes import ABORTED, SATURATED, SKIPPED, Figures, Outcome
from .systems import MUSTER, MUSTER_WITH_TYPES

Result = dict[str, Any]
Run = dict[str, Any]

CHART = "charts/clusters.svg"  # relative to performance.md


def _quantity(value: Optional[float], unit: str) -> str:
    """None is a delay that did not end, or the cost of changes of which none arrived."""
    return "missed" if value is None else f"{figure(value)}{unit}"


def _cells(outcome: Outcome, *columns: tuple[str, str]) -> list[str]:
    """Each column is the key of a figure and its unit. Counts have no unit, and are not rounded."""
    if "mark" in outcome:
        return [outcome["mark"], *[""] * (len(columns) - 1)]
    figures: Figures = outcome["figures"]
    return [_quantity(figures[key], unit) if unit else str(figures[key]) for key, unit in columns]


def _table(result: Result, needs: str, head: list[str], cells_of: Callable[[Run], list[str]]) -> str:
    """A row for each run that has the measurement `needs`."""
    return table(["Nodes", "System", *head], ([str(run["nodes"]), run["system"], *cells_of(run)]
                                              for run in result["runs"] if needs in run["measurements"]))


def start(result: Result) -> str:
    def cells(run: Run) -> list[str]:
        outcome = run["measurements"]["start"]
        times = _cells(outcome, ("serving_ms", " ms"), ("steady_s", " s"))
        # The work of a start is known even where it has filled the CPUs.
        work = {"figures": outcome["discarded"]} if "discarded" in outcome else outcome
        costs = _cells(work, ("cpu_ms_per_node", " ms"), ("bytes_per_node", " B")) if "figures" in work else ["", ""]
        return [*times, *costs, str(run.get("nodes_lost", ""))]

    return _table(result, "start", ["Serving", "Steady", "CPU per node", "Sent per node", "Nodes lost"], cells)


def idle(result: Result) -> str:
    columns = (("cpu_ms_per_s", " ms/s"), ("bytes_per_s", " B/s"), ("packets_per_s", "/s"), ("memory_mb", " MB"),
               ("descriptors", ""), ("descriptors_max", ""))
    return _table(result, "idle", ["CPU", "Sent", "Packets", "Memory", "Descriptors", "Most descriptors"],
                  lambda run: _cells(run["measurements"]["idle"], *columns))


def _detection(result: Result, condition: str) -> str:
    def cells(run: Run) -> list[str]:
        faults = [run["measurements"][f"{fault}, {condition}"] for fault in FAULTS]
        trials = [outcome["figures"]["trials"] for outcome in faults if "figures" in outcome]
        load = [("replies_per_s", "/s")] if condition == "loaded" else []
        return ["unreachable" if run["system"] == MUSTER else "dead",
                *(cell for outcome in faults for cell in _cells(outcome, ("p50_ms", " ms"), ("p99_ms", " ms"))),
                str(min(trials, default="")),
                *_cells(run["measurements"][f"accusations, {condition}"], ("falsely_accused", ""), *load)]

    head = ["Until", *(name for fault in FAULTS for name in (f"{fault}, median", "p99")), "Trials", "Falsely accused"]
    return _table(result, f"accusations, {condition}", head + ["Replies"] * (condition == "loaded"), cells)


def detection(result: Result) -> str:
    return f"Idle:\n\n{_detection(result, 'idle')}\n\nUnder load:\n\n{_detection(result, 'loaded')}"


def _next_step(outcome: Outcome) -> str:
    """Why the metadata's rate is not higher."""
    step = outcome.get("steps", [outcome])[-1]
    if "mark" in outcome:
        return ""
    if updates.is_sustained(step):
        return "none was tried"
    found = step["mark"] if "mark" in step else f"{100 * step['figures']['seen_share']:.0f} % seen"
    return f"{found} at {step['offered_per_s']}/s"


def gossip(result: Result) -> str:
    columns = (("per_s", "/s"), ("p50_ms", " ms"), ("p99_ms", " ms"), ("cpu_ms_per_change", " ms"),
               ("bytes_per_change", " B"))
    head = ["Seen by all", "Delay, median", "p99", "CPU per change", "Sent per change"]

    def of_churn(name: str) -> str:
        rows = _table(result, name, [*head, "Samples", "Missed"],
                      lambda run: _cells(run["measurements"][name], *columns, ("samples", ""), ("missed", "")))
        return f"{name.capitalize()}:\n\n{rows}"

    def update_cells(run: Run) -> list[str]:
        outcome = run["measurements"][updates.NAME]
        return [*_cells(outcome, *columns), _next_step(outcome)]

    return "\n\n".join([*map(of_churn, churn.NAMES), "Metadata updates:",
                        _table(result, updates.NAME, [*head, "Rate that was not sustained"], update_cells)])


def largest(result: Result) -> str:
    """For sizing.md. Raises ValueError if there is none."""
    rows = []
    for system in (MUSTER, MUSTER_WITH_TYPES):
        held = [run for run in result["runs"]
                if run["system"] == system and "figures" in run["measurements"]["idle"] and not run["nodes_lost"]]
        if run := max(held, key=lambda run: int(run["nodes"]), default=None):
            types, shards = run["settings"]["types"], run["settings"]["shards"]
            rows.append([str(run["nodes"]), str(types), figure(shards) if types else ""])
    if not rows:
        raise ValueError("no cluster of muster became idle with CPU time to spare and kept all its nodes")
    return table(["Nodes", "Entity types", "Shards per type"], rows)


def _reasons(result: Result) -> Iterable[str]:
    """Why measurements are marked. A saturated host needs no explanation, unless it has ended the run."""
    for run in result["runs"]:
        reasons = {outcome["reason"]: outcome["mark"] for outcome in run["measurements"].values()
                   if "mark" in outcome and not (outcome["mark"] == SATURATED and "discarded" in outcome)}
        for reason, mark in reasons.items():
            where = "" if mark in (SKIPPED, ABORTED) else f" ({run['nodes']} nodes, {run['system']})"
            yield f"- {mark.capitalize()}{where}: {reason}."


def circumstances(result: Result) -> str:
    hosts = result["hosts"]
    where = "one host" if len(hosts) == 1 else f"{len(hosts)} hosts"
    text = (f"The {result['method']['form']} form took {result['method']['seconds']:.0f} s on {where}, "
            f"with {sum(host['cores'] for host in hosts)} cores in all.")
    if error := max(run.get("clock_error_ms", 0) for run in result["runs"]):
        text += f" The hosts' clocks add at most {figure(error, 2)} ms of error to a delay."
    if any(host["name"] != "localhost" for host in hosts):
        text += " Bytes and packets include the events sent to the driver, if those use the nodes' interface."
    return "\n\n".join(filter(None, [text, "\n".join(dict.fromkeys(_reasons(result)))]))


def details(result: Result) -> str:
    sections = {"Start": start, "Idle cost per node": idle, "Failure detection": detection, "Gossip throughput": gossip}
    return "\n\n".join([*(f"## {title}\n\n{render(result)}" for title, render in sections.items()),
                        circumstances(result)])
