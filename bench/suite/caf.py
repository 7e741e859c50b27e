# SPDX-License-Identifier: Apache-2.0
"""The benchmark `caf`: the same CAF actors over CAF's own network layer and over muster."""

import functools
import operator
import statistics
from pathlib import Path
from typing import Any, Callable

from . import rounds
from .actor_report import FORMATS, method_sentence
from .actors import CAF, Method, Run
from .markdown import figure, table
from .programs import RUN_SECONDS_MAX, machine, told_by

NAME = "caf"
TITLE = "The same CAF actors over CAF's own network layer and over muster"
TARGETS = (CAF.file,)

Result = dict[str, Any]

NETWORKS = ("caf", "muster")
WORKLOADS = {"send": ("actors=1000",), "request": ("actors=1000", "asks=1000")}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of caf.json. Each network gets the tuning that is fastest for it. Raises rounds.Failed."""
    def run(workload: str, network: str, tuning: str) -> Run:
        words = [f"network={network}", *tuning.split(), *WORKLOADS[workload], *method.window_words]
        return told_by([str(build / CAF.file), *words], RUN_SECONDS_MAX)

    def compare(workload: str) -> Result:
        say(workload)
        pilots = {network: {tuning: run(workload, network, tuning)["msgs_per_s"] for tuning in CAF.tunings}
                  for network in NETWORKS}
        fastest = {network: max(rates, key=rates.__getitem__) for network, rates in pilots.items()}
        own, muster = (rounds.Side(name, functools.partial(run, workload, name, fastest[name])) for name in NETWORKS)
        measured, repeated = rounds.measure(own, [muster], operator.itemgetter("msgs_per_s"), method.rounds)
        return {"pilots": pilots, "rounds_repeated": repeated, "runs": {side.name: side.runs for side in measured}}

    is_built = (build / CAF.file).is_file()
    return {"question": NAME, "title": TITLE, "machine": machine(),
            "method": {**vars(method), "warmup_ms": method.warmup_ms},
            "comparisons": {workload: compare(workload) for workload in WORKLOADS if is_built}}


def details(result: Result) -> str:
    def row(workload: str, runs: dict[str, list[Run]]) -> list[str]:
        def medians(key: str) -> list[str]:
            return [FORMATS[key](statistics.median(run[key] for run in runs[network])) for network in NETWORKS]

        ratios = [muster["msgs_per_s"] / own["msgs_per_s"] for own, muster in zip(runs["caf"], runs["muster"])]
        return [f"`{workload}`", *medians("msgs_per_s"), figure(statistics.median(ratios), 2),
                *medians("cpu_ns_per_msg")]

    if not result["comparisons"]:
        return "Not run: CAF is not installed."
    return "\n\n".join([
        method_sentence(result),
        table(["1 000 actors", "CAF's layer", "muster", "Ratio within a round", "CPU, CAF's layer", "CPU, muster"],
              (row(workload, one["runs"]) for workload, one in result["comparisons"].items()))])
