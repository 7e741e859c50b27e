# SPDX-License-Identifier: Apache-2.0
"""Turns actors.json into Markdown, for the terminal and the documentation."""

from typing import Any, Callable

from .actors import ACTOR_PEERS, BASELINE, MAILBOXES, MUSTER, ZEROMQ, failures
from .markdown import figure, table

Result = dict[str, Any]

BACK_ENDS = [library.name for library in MUSTER]
OWN = [*BACK_ENDS, MAILBOXES.name]
PEERS = [library.name for library in ACTOR_PEERS]
FORMATS: dict[str, Callable[[float], str]] = {
    "msgs_per_s": lambda value: f"{figure(value / 1e6)} M/s",
    "share": lambda value: figure(value, 2),
    **dict.fromkeys(("cpu_ns_per_msg", "receiver_cpu_ns", "loop_cpu_ns"), lambda value: f"{figure(value)} ns"),
    "p50_us": lambda value: f"{figure(value / 1e3, 2)} ms",
    "p99_us": lambda value: f"{figure(value / 1e3, 2)} ms",
    "receive_ms_max": lambda value: f"{figure(value, 2)} ms",
}


def _cell(workload: Result, library: str, key: str) -> str:
    if library in workload["failed"]:
        return "failed"
    figures = workload["libraries"].get(library, {})
    return FORMATS[key](figures[key]) if key in figures else ""


def _has(workload: Result, key: str) -> bool:
    return any(key in figures for name, figures in workload["libraries"].items() if name in (*OWN, *PEERS))


def _table(workloads: Result, columns: list[tuple[str, str, str]]) -> str:
    """A column is (heading, library, key)."""
    return table(["Workload", *(heading for heading, _, _ in columns)],
                 ([f"`{name}`", *(_cell(workload, library, key) for _, library, key in columns)]
                  for name, workload in workloads.items()))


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
    return f"{rates(result)}\n\n{costs(result)}"


def costs(result: Result) -> str:
    shares = [*((f"Of ideal, {name}", name, "share") for name in OWN),
              *((f"I/O loop, {name}", name, "loop_cpu_ns") for name in OWN)]
    times = [(f"CPU, {name}", name, "cpu_ns_per_msg") for name in (*OWN, *PEERS, BASELINE.name)]
    return "\n\n".join([method_sentence(result), *(_table(_saturated(result), columns) for columns in (shares, times))])


def rates(result: Result) -> str:
    paced = {name: workload for name, workload in result["workloads"].items() if _has(workload, "p99_us")}
    columns = [(name, name, "msgs_per_s") for name in (*OWN, *PEERS, ZEROMQ.name, BASELINE.name)]
    return "\n\n".join([
        method_sentence(result), _table(_saturated(result), columns),
        *map(_latency, paced.values()), *_slowest_registration(result["workloads"]),
        *(f"Not run: {name} is not installed." for name in result["not_installed"]),
        *(f"Failed: {line}" for line in failures(result))])
