# SPDX-License-Identifier: Apache-2.0
"""The tables of the benchmark, from its JSON. A marked measurement shows its mark in place of its figures."""

import re
from typing import Any, Callable, Iterable, NamedTuple, Optional

from ..markdown import figure, table
from . import batches, churn, freezes, rates, updates
from .detection import FAULTS
from .outcomes import ABORTED, FAILED, OUT_OF_TIME, SATURATED, SKIPPED, Figures, Outcome, all_of, was_saturated
from .plans import HEADLINE
from .systems import DEFAULTS, MUSTER, WITH_TYPES, Setup

Result = dict[str, Any]
Run = dict[str, Any]

SATURATION_SIGN = "†"
_SATURATION_NOTE = (f"{SATURATION_SIGN} A host's CPUs were saturated, so the figure is only what that host allowed. "
                    "Counts of CPU time, bytes and packets hold all the same.")
_HEADLINE_LINK = "[headline]"  # bench/clusters.md defines its target
_SIMULATED_ROWS = {"idle": "an idle second", "join": "a join", "leave": "a leave", "update": "a lone metadata update",
                   "stream": "one of 1 000 metadata updates a second"}


class Column(NamedTuple):
    key: str
    unit: Optional[str] = None  # None: an exact count
    depends_on_host: bool = False


def _time(key: str, unit: str = " ms") -> Column:
    return Column(key, unit, depends_on_host=True)


_DELAYS = (_time("p50_ms"), _time("p99_ms"))
_COSTS = (Column("cpu_us", " µs"), Column("bytes", " B"), Column("packets", ""))
_DELAY_HEAD = ["Delay, median", "p99"]
_COST_HEAD = ["CPU", "Sent", "Packets"]


def _sign(outcome: Outcome) -> str:
    return f" {SATURATION_SIGN}" if was_saturated(outcome) else ""


def _cell(outcome: Outcome, column: Column) -> str:
    value = outcome["figures"][column.key]
    if value is None:
        return "missed"  # a delay that did not end, or the cost of changes of which none arrived
    if column.unit is None:
        return str(value)
    return f"{figure(value)}{column.unit}{_sign(outcome) if column.depends_on_host else ''}"


def _cells(outcome: Optional[Outcome], *columns: Column) -> list[str]:
    """Without an outcome, the form of the run did not include the measurement."""
    if not outcome or "mark" in outcome:
        return [outcome["mark"] if outcome else "", *[""] * (len(columns) - 1)]
    return [_cell(outcome, column) for column in columns]


def median_and_range(figures: Figures, unit: str = " ms", scale: float = 1) -> str:
    """Of the trials of one fault: 639 ms (601 to 644). `scale` converts from milliseconds."""
    def text(key: str, unit: str = "") -> str:
        return "missed" if figures[key] is None else figure(figures[key] * scale) + unit

    return text("p50_ms", unit) + (f" ({text('min_ms')} to {text('max_ms')})" if figures["samples"] > 1 else "")


def _trials_cell(outcome: Optional[Outcome]) -> str:
    if not outcome or "mark" in outcome:
        return str(outcome["mark"]) if outcome else ""
    return median_and_range(outcome["figures"]) + _sign(outcome)


def _table(result: Result, needs: str, head: list[str], cells_of: Callable[[Run], list[str]]) -> str:
    """A row for each cluster that was started and has the measurement `needs`. circumstances() names the others."""
    runs = (run for run in result["runs"] if needs in run["measurements"] and "settings" in run)
    return table(["Nodes", "System", *head], ([str(run["nodes"]), run["system"], *cells_of(run)] for run in runs))


def _plain_table(result: Result, name: str, head: list[str], *columns: Column) -> str:
    return _table(result, name, head, lambda run: _cells(run["measurements"][name], *columns))


def _joined(*parts: str) -> str:
    text = "\n\n".join(parts)
    return f"{text}\n\n{_SATURATION_NOTE}" if SATURATION_SIGN in text else text


def start(result: Result) -> str:
    columns = (_time("serving_ms"), _time("steady_s", " s"), Column("cpu_ms_per_node", " ms"),
               Column("bytes_per_node", " B"))

    def cells(run: Run) -> list[str]:
        outcome = run["measurements"]["start"]
        suspected = outcome.get("figures", {}).get("falsely_suspected", "")  # older results lack it
        return [*_cells(outcome, *columns), str(run["nodes_lost"]), str(suspected)]

    head = ["Serving", "Steady", "CPU per node", "Sent per node", "Nodes lost", "Falsely suspected"]
    return _joined(_table(result, "start", head, cells))


def _is_in_headline(run: Run) -> bool:
    return run["nodes"] in HEADLINE.counts and Setup(run["library"], run["tuning"]) in HEADLINE.setups


def idle(result: Result, cites_headline: bool = False) -> str:
    """With `cites_headline`, a link replaces each figure that the headline has too, so that it is published once."""
    # A saturated host delays the heartbeats, so these are rates that depend on it.
    costs = [Column(key, unit, depends_on_host=True)
             for key, unit in (("cpu_ms_per_s", " ms/s"), ("bytes_per_s", " B/s"), ("packets_per_s", "/s"))]

    def cells(run: Run) -> list[str]:
        outcome = run["measurements"]["idle"]
        cpu, sent, packets, *rest = _cells(outcome, *costs, Column("memory_mb", " MB"), Column("descriptors"),
                                           Column("descriptors_max"))
        if cites_headline and "figures" in outcome and _is_in_headline(run):
            cpu = packets = _HEADLINE_LINK
        return [cpu, sent, packets, *rest]

    return _joined(_table(result, "idle", [*_COST_HEAD, "Memory", "Descriptors", "Most descriptors"], cells))


def _freezes(result: Result, cites_headline: bool) -> str:
    def reaction(run: Run, outcome: Optional[Outcome]) -> list[str]:
        if not outcome or "mark" in outcome:
            return [_trials_cell(outcome), ""]
        if cites_headline and _is_in_headline(run):
            return [_HEADLINE_LINK, ""]
        return [_trials_cell(outcome), str(outcome["figures"]["samples"])]

    def cells(run: Run) -> list[str]:
        found = run["measurements"]
        pauses = (_cells(found.get(name), _time("tolerated_ms"), Column("trials")) for name in freezes.PAUSES.values())
        reactions = (reaction(run, outcome) for outcome in (found["SIGSTOP, idle"], found.get(freezes.REMOVAL)))
        return [cell for pair in (*reactions, *pauses) for cell in pair]

    titles = ("First suspicion", "Removed by all", *(f"Longest {name}" for name in freezes.PAUSES.values()))
    return _table(result, "SIGSTOP, idle", [text for title in titles for text in (title, "Trials")], cells)


def _suspicions(result: Result, condition: str) -> str:
    def cells(run: Run) -> list[str]:
        faults = [run["measurements"][f"{fault}, {condition}"] for fault in FAULTS]
        trials = [outcome["figures"]["samples"] for outcome in faults if "figures" in outcome]
        load = [Column("replies_per_s", "/s", depends_on_host=True)] if condition == "loaded" else []
        return [*map(_trials_cell, faults), str(min(trials, default="")),
                *_cells(run["measurements"][f"suspicions, {condition}"], Column("falsely_suspected"), *load)]

    head = [*FAULTS, "Trials", "Falsely suspected"]
    return _table(result, f"suspicions, {condition}", head + ["Replies"] * (condition == "loaded"), cells)


def detection(result: Result, cites_headline: bool = False) -> str:
    """`cites_headline` is as for idle()."""
    return _joined("A frozen node in an idle cluster:", _freezes(result, cites_headline))


def kinds_of_fault(result: Result) -> str:
    return _joined("First suspicion by fault, idle:", _suspicions(result, "idle"),
                   "First suspicion by fault, under load:", _suspicions(result, "loaded"))


def sustained_rate(outcome: Outcome) -> str:
    """With the lowest and highest of several searches. One that has found no limit gives only a lower bound."""
    figures = outcome["figures"]
    text = f"{'' if figures['limit'] else 'at least '}{figure(figures['per_s'])}/s" if figures["per_s"] else "0/s"
    found = [rates.rate_of(search) for search in outcome.get("searches", ())]
    return f"{text} ({figure(min(found))} to {figure(max(found))})" if found else text


def _search(result: Result, name: str, cites_headline: bool = False) -> str:
    def cells(run: Run) -> list[str]:
        outcome = run["measurements"][name]
        rest = _cells(outcome, *_DELAYS, *_COSTS, Column("falsely_suspected"))
        if "mark" in outcome:
            return [*rest, "", "", ""]
        limit = outcome["figures"]["limit"]
        rate = _HEADLINE_LINK if cites_headline and _is_in_headline(run) else sustained_rate(outcome) + _sign(outcome)
        return [rate, *rest,
                *((f"{figure(limit['offered_per_s'])}/s", limit["reason"]) if limit else ("", "none was tried"))]

    head = ["Sustained", *_DELAY_HEAD, *_COST_HEAD, "Falsely suspected", "Not sustained", "Because"]
    return _table(result, name, head, cells)


def _simulated(result: Result) -> str:
    def cells(outcome: Outcome, key: str) -> list[str]:
        counts = {"figures": outcome["figures"][key]} if "figures" in outcome else outcome
        return _cells(counts, Column("segments", ""), Column("bytes", " B"), Column("connections", ""))

    return table(["Simulated nodes", "Per member and", "Segments", "Payload", "New connections"],
                 ([f"{outcome['nodes']:,}".replace(",", " "), label, *cells(outcome, key)]
                  for outcome in result["simulated"] for key, label in _SIMULATED_ROWS.items()))


def gossip(result: Result, cites_headline: bool = False) -> str:
    """`cites_headline` is as for idle()."""
    return _joined("CPU, bytes and packets are per change and member. Metadata updates:",
                   _search(result, updates.NAME, cites_headline))


def other_changes(result: Result) -> str:
    first = _plain_table(result, updates.FIRST, [*_DELAY_HEAD, *_COST_HEAD, "New descriptors per node"],
                         *_DELAYS, *_COSTS, Column("new_descriptors", ""))
    changes = (text for name in batches.NAMES for text in (f"{name.capitalize()}, in batches:", _plain_table(
        result, name, ["Batch", *_DELAY_HEAD, *_COST_HEAD, "Samples", "Missed"],
        Column("batch"), *_DELAYS, *_COSTS, Column("samples"), Column("missed"))))
    real = _joined("CPU, bytes and packets are per change and member.",
                   f"The first updates of an idle cluster, at {updates.RATES.first} a second:", first,
                   *changes, "Churn, where a change is one join and one leave:", _search(result, churn.NAME))
    return (f"{real}\n\nCounted in virtual time, for muster with its default settings. These are not "
            f"measurements of real processes, and exclude TCP's headers and acknowledgements:\n\n"
            f"{_simulated(result)}")


def largest(result: Result) -> str:
    """The largest clusters that held. Raises ValueError if there is none."""
    def has_held(run: Run) -> bool:
        """A start, a batch and a load may fill the CPUs, and a search is meant to. Single faults must not."""
        found = run["measurements"]
        calm = (found.get(name, {}) for name in ("idle", "suspicions, idle", freezes.REMOVAL))
        marks = {outcome.get("mark") for name, outcome in found.items() if name not in (updates.NAME, churn.NAME)}
        return ("figures" in found["idle"] and not run["nodes_lost"] and not any(map(was_saturated, calm))
                and marks.isdisjoint((SATURATED, FAILED)))

    rows = []
    for tuning in (DEFAULTS, WITH_TYPES):
        held = [run for run in result["runs"] if (run["library"], run["tuning"]) == (MUSTER, tuning) and has_held(run)]
        if run := max(held, key=lambda run: int(run["nodes"]), default=None):
            types, shards = run["settings"]["types"], run["settings"]["shards"]
            rows.append([str(run["nodes"]), str(types), figure(shards) if types else ""])
    if not rows:
        raise ValueError("no cluster of muster ran with CPU time to spare and kept all its nodes")
    return table(["Nodes", "Entity types", "Shards per type"], rows)


def _settings(result: Result) -> str:
    counts: dict[tuple[str, str], list[str]] = {}
    for run in result["runs"]:
        if flags := run.get("settings", {}).get("flags"):
            counts.setdefault((run["system"], " ".join(flags)), []).append(str(run["nodes"]))
    rows = ([system, ", ".join(nodes), f"`{flags}`"] for (system, flags), nodes in sorted(counts.items()))
    return table(["System", "Nodes", "Settings"], rows) if counts else ""


def _without_log(reason: str) -> str:
    """The result file keeps the end of the log of a node that has exited."""
    return re.sub(r"(exited with status -?\d+): .*?(, and a host's CPUs.*)?$", r"\1\2", reason, flags=re.DOTALL)


def reasons(result: Result) -> Iterable[str]:
    """Why measurements are marked."""
    places: dict[tuple[str, str], dict[str, None]] = {}
    for run in result["runs"]:
        for outcome in all_of(run["measurements"]):
            if "mark" in outcome:
                reason = _without_log(outcome["reason"])
                places.setdefault((outcome["mark"], reason), {})[f"{run['system']} at {run['nodes']}"] = None
    for outcome in result["simulated"]:
        if "mark" in outcome:
            places.setdefault((outcome["mark"], outcome["reason"]), {})[f"{outcome['nodes']} in virtual time"] = None
    for (mark, reason), where in places.items():
        named = "" if mark in (SKIPPED, ABORTED) else f" ({'; '.join(where)})"
        yield f"- {mark.capitalize()}{named}{'' if mark == OUT_OF_TIME else f': {reason}'}."


def hardware(result: Result) -> str:
    hosts = result["hosts"]
    cores = sum(host["cores"] for host in hosts)
    return f"one host with {cores} cores" if len(hosts) == 1 else f"{len(hosts)} hosts with {cores} cores in all"


def mixed_back_ends(result: Result) -> str:
    """Empty unless only some nodes of a cluster got io_uring."""
    counts = ((run["measurements"].get("idle", {}).get("figures", {}).get("uring_nodes", 0), run["nodes"])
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


def hosts_and_settings(result: Result) -> str:
    hosts = result["hosts"]
    text = f"The nodes share {hardware(result)}."
    if error := max(run.get("clock_error_ms", 0) for run in result["runs"]):
        text += f" The hosts' clocks add at most {figure(error, 2)} ms of error to a delay."
    if any(host["name"] != "localhost" for host in hosts):
        text += " Bytes and packets include the events sent to the driver, if those use the nodes' interface."
    return "\n\n".join(filter(None, [text, remote_hosts(result), mixed_back_ends(result), _settings(result)]))


def circumstances(result: Result) -> str:
    return "\n\n".join(filter(None, [hosts_and_settings(result), "\n".join(reasons(result))]))


def details(result: Result) -> str:
    sections: dict[str, Callable[[Result], str]] = {
        "Start": start, "Idle cost per node": idle, "Failure detection": detection,
        "Kinds of fault": kinds_of_fault, "Gossip throughput": gossip, "Other changes": other_changes}
    return "\n\n".join([*(f"## {title}\n\n{render(result)}" for title, render in sections.items()),
                        circumstances(result)])
