# SPDX-License-Identifier: Apache-2.0
"""A result in the JSON format of Google Benchmark, for its compare.py and for dashboards.

Those compare times, and take less for better. So a rate is the time per update, with "items_per_second" beside it.
A planned measurement without a figure has "error_occurred" and times of zero, as after SkipWithError().

compare.py ignores that field, and takes a zero for a gain. Leaving the entry out can look like a gain too, because
its overall mean covers all entries of each file. So compare.py gets a file of its own, with a penalty as the time."""

import datetime
import json
import platform
import re
from pathlib import Path
from typing import Any, Iterator

from . import changes, failovers, freezes, suspicions, updates
from .outcomes import Outcome, was_saturated

SUFFIX = ".benchmark.json"
COMPARE_SUFFIX = ".compare.json"
SUFFIXES = (SUFFIX, COMPARE_SUFFIX)

# One hour is worse than any measured time. It is finite, so that an error in both files leaves an overall mean.
_PENALTY = {"ms": 3_600_000, "us": 3_600_000_000}

Result = dict[str, Any]
Entry = dict[str, Any]

_FAMILIES = {updates.NAME: "gossip_update", suspicions.SUSPICION: "first_suspicion", freezes.REMOVAL: "removal",
             "idle": "idle_cpu_per_second", changes.JOINS: "join", changes.LEAVES: "leave",
             suspicions.UNREACHABLE: "unreachable",
             **{name: name for case in failovers.CASES for name in (case.removal, case.keys)}}
_COUNTERS = {updates.NAME: ("items_per_second",), freezes.REMOVAL: ("tolerated_pause_ms",),
             "idle": ("packets_per_second",)}


def _times(measurement: str, figures: dict[str, Any]) -> Entry:
    """Empty without a figure. The format requires "cpu_time", so it repeats the time of a wait."""
    if measurement == "idle":
        return {"iterations": 1, "real_time": figures["cpu_ms_per_s"], "cpu_time": figures["cpu_ms_per_s"],
                "time_unit": "ms", "packets_per_second": figures["packets_per_s"]}
    if measurement == updates.NAME:
        if not figures["per_s"]:
            return {}
        return {"iterations": figures["seen_by_all"], "real_time": 1e6 / figures["per_s"],
                "cpu_time": figures["cpu_us"], "time_unit": "us", "items_per_second": figures["per_s"]}
    if figures["p50_ms"] is None:
        return {}
    pause = {"tolerated_pause_ms": figures["pause_ms"]} if figures.get("pause_ms") else {}
    return {"iterations": figures["samples"], "real_time": figures["p50_ms"], "cpu_time": figures["p50_ms"],
            "time_unit": "ms", **pause}


def _error(measurement: str, outcome: Outcome) -> Entry:
    """It has the fields of its family for scripts that read them, and the unit by which compare.py pairs entries."""
    is_rate = measurement == updates.NAME
    if "mark" in outcome:
        message = f"{outcome['mark']}: {outcome['reason']}"
    else:
        message = "no rate was sustained" if is_rate else "too few trials finished for a median"
    return {"error_occurred": True, "error_message": message, "iterations": 0, "real_time": 0, "cpu_time": 0,
            "time_unit": "us" if is_rate else "ms", **dict.fromkeys(_COUNTERS.get(measurement, ()), 0)}


def entries(result: Result) -> Iterator[Entry]:
    for family_index, (measurement, family) in enumerate(_FAMILIES.items()):
        for index, run in enumerate(result["runs"]):
            if outcome := run["measurements"].get(measurement):
                times = _times(measurement, outcome["figures"]) if "figures" in outcome else {}
                name = "/".join([family, re.sub(r"\W+", "_", run["system"]), f"nodes:{run['nodes']}"])
                yield {"name": name, "family_index": family_index, "per_family_instance_index": index,
                       "run_name": name, "run_type": "iteration", "repetitions": 1, "repetition_index": 0,
                       "threads": 1, **(times or _error(measurement, outcome)),
                       **({"label": "full cores"} if was_saturated(outcome) else {})}


def _with_penalty(entry: Entry) -> Entry:
    if not entry.get("error_occurred"):
        return entry
    penalty = _PENALTY[entry["time_unit"]]
    return {**entry, "real_time": penalty, "cpu_time": penalty}


def write(result: Result, path: Path) -> None:
    """Only a file that ends in SUFFIX has times of zero, on which scripts rely."""
    rows = [entry if path.name.endswith(SUFFIX) else _with_penalty(entry) for entry in entries(result)]
    context = {"date": datetime.datetime.now().astimezone().isoformat(timespec="seconds"),
               "host_name": platform.node(), "executable": "bench/run",
               "num_cpus": sum(host["cores"] for host in result["hosts"]), "caches": [], "json_schema_version": 1,
               **{f"muster_{key}": value for key, value in result["build"].items()}}
    path.write_text(json.dumps({"context": context, "benchmarks": rows}, indent=1) + "\n", encoding="utf-8")
