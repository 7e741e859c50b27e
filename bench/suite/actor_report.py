# SPDX-License-Identifier: Apache-2.0
"""Turns actors.json into Markdown, for the terminal and the documentation."""

from typing import Any, Callable, Sequence

from . import spread
from .actors import ACTOR_PEERS, BASELINE, MAILBOXES, MUSTER, WORKLOADS, ZEROMQ, failures
from .markdown import figure, table

Result = dict[str, Any]

BACK_ENDS = [library.name for library in MUSTER]
OWN = [*BACK_ENDS, MAILBOXES.name]
PEERS = [library.name for library in ACTOR_PEERS]
FORMATS: dict[str, Callable[[float], str]] = {
    "msgs_per_s": lambda value: f"{figure(value / 1e6)} M/s",
    **dict.fromkeys(("cpu_ns_per_msg", "receiver_cpu_ns", "loop_cpu_ns"), lambda value: f"{figure(value)} ns"),
    "receive_ms_max": lambda value: f"{figure(value, 2)} ms",
}
_UNITS = {"msgs_per_s": (1e-6, " M/s"), "cpu_ns_per_msg": (1, " ns"), "loop_cpu_ns": (1, " ns"),
          "p50_us": (1e-3, " ms"), "p99_us": (1e-3, " ms")}
# The baseline only streams. In these it shows whether a round was disturbed, and has no figure to compare with.
_WITH_ASKS = {workload.name for workload in WORKLOADS if any(word.startswith("asks=") for word in workload.words)}


def _cell(workload: Result, library: str, key: str) -> str:
    if library in workload["failed"]:
        return "failed"
    figures = workload["libraries"].get(library, {})
    if key not in figures:
        return ""
    scale, unit = _UNITS[key]
    return spread.cell([run[key] * scale for run in figures["runs"]], unit)


def _has(workload: Result, key: str) -> bool:
    return any(key in figures for name, figures in workload["libraries"].items() if name in (*OWN, *PEERS))


def _table(workloads: Result, libraries: Sequence[str], key: str) -> str:
    """Leaves out the libraries without any figure."""
    columns = {library: ["" if library == BASELINE.name and name in _WITH_ASKS else _cell(workload, library, key)
                         for name, workload in workloads.items()] for library in libraries}
    shown = {library: cells for library, cells in columns.items() if any(cells)}
    return table(["Workload", *shown], zip((f"`{name}`" for name in workloads), *shown.values()))


def method_sentence(result: Result) -> str:
    method = result["method"]
    return (f"Medians of {method['rounds']} rounds of {method['window_ms']} ms, "
            f"after {method['warmup_ms']} ms of warm-up.")


def _latency(workload: Result) -> str:
    return table(["At half load", "Rate", "Median", "p99"],
                 ([name, *(_cell(workload, name, key) for key in ("msgs_per_s", "p50_us", "p99_us"))]
                  for name in (*OWN, *PEERS) if name in workload["libraries"]))


def _slowest_registration(workloads: Result) -> list[str]:
    """The worst call of any round, because a median would hide the stall that this figure looks for."""
    calls = [(run["receive_ms_max"], name) for name, workload in workloads.items()
             for figures in workload["libraries"].values() for run in figures["runs"] if "receive_ms_max" in run]
    if not calls:
        return []
    ms, name = max(calls)
    return [f"The slowest `receive` call of all rounds took {FORMATS['receive_ms_max'](ms)}, in `{name}`."]


def _saturated(result: Result) -> Result:
    return {name: workload for name, workload in result["workloads"].items() if not _has(workload, "p99_us")}


def details(result: Result) -> str:
    return "\n\n".join([rates(result), *_slowest_registration(result["workloads"]), costs(result)])


def costs(result: Result) -> str:
    workloads = _saturated(result)
    return "\n\n".join([
        f"{method_sentence(result)} CPU time of both processes per message:",
        _table(workloads, (*OWN, *PEERS, BASELINE.name), "cpu_ns_per_msg"),
        "Of that, the receiver's loop:", _table(workloads, OWN, "loop_cpu_ns")])


def rates(result: Result) -> str:
    paced = {name: workload for name, workload in result["workloads"].items() if _has(workload, "p99_us")}
    return "\n\n".join([
        method_sentence(result), _table(_saturated(result), (*OWN, *PEERS, ZEROMQ.name, BASELINE.name), "msgs_per_s"),
        *map(_latency, paced.values()),
        *(f"Not run: {name} is not installed." for name in result["not_installed"]),
        *(f"Failed: {line}" for line in failures(result))])
