# SPDX-License-Identifier: Apache-2.0
"""The benchmark `workers`: what mailboxes cost, and what a second worker gains."""

import functools
import operator
import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable

from . import rounds
from .actor_report import FORMATS, method_sentence
from .actors import BASELINE, QUICK_ACTORS_MAX, Method, Run
from .markdown import figure, table
from .programs import RUN_SECONDS_MAX, machine, told_by

NAME = "workers"
TITLE = "Mailboxes on workers and executors, entities on workers, and tells between workers"

Result = dict[str, Any]

_ACTORS, _ENTITIES, _LOCAL = "bench/actor_workloads", "bench/entity_tells", "bench/local_tells"
TARGETS = (BASELINE.file, _ACTORS, _ENTITIES, _LOCAL)
# Slow handlers would fill their mailboxes for longer than a run lasts, and the sender would take their cores.
_PACED = "in_flight=10000"


@dataclass(frozen=True)
class Case:
    label: str
    file: str
    words: tuple[str, ...] = ()
    actors: int = 1000


CASES = {
    BASELINE.name: Case("ideal program", BASELINE.file),
    "loop": Case("handlers on the I/O loop", _ACTORS),
    "workers-1": Case("mailboxes, 1 worker", _ACTORS, ("workers=1",)),
    "workers-2": Case("mailboxes, 2 workers", _ACTORS, ("workers=2",)),
    "workers-8": Case("mailboxes, 8 workers", _ACTORS, ("workers=8",)),
    "executor": Case("mailboxes on an executor", _ACTORS, ("executor=1",)),
    "executor-paced": Case("mailboxes on an executor, paced", _ACTORS, ("executor=1", _PACED)),
    "1us-1": Case("1 µs handlers, 1 worker, paced", _ACTORS, ("workers=1", "work_ns=1000", _PACED)),
    "1us-2": Case("1 µs handlers, 2 workers, paced", _ACTORS, ("workers=2", "work_ns=1000", _PACED)),
    "10us-1": Case("10 µs handlers, 1 worker, paced", _ACTORS, ("workers=1", "work_ns=10000", _PACED)),
    "10us-2": Case("10 µs handlers, 2 workers, paced", _ACTORS, ("workers=2", "work_ns=10000", _PACED)),
    "entities-loop": Case("100 000 entities on the I/O loop", _ENTITIES, (), 100_000),
    "entities-1": Case("100 000 entities, 1 worker", _ENTITIES, ("workers=1",), 100_000),
    "entities-10us-1": Case("10 µs entities, 1 worker, paced", _ENTITIES, ("workers=1", "work_ns=10000", _PACED)),
    "entities-10us-2": Case("10 µs entities, 2 workers, paced", _ENTITIES, ("workers=2", "work_ns=10000", _PACED)),
    "local": Case("local tells from one worker to another, paced", _LOCAL, ("workers=2", _PACED)),
}
# The label, the figure, and the cases above and below the line.
RATIOS = (
    ("Rate: mailboxes on a worker to handlers on the loop", "msgs_per_s", "workers-1", "loop"),
    ("Rate: mailboxes on an executor to handlers on the loop", "msgs_per_s", "executor", "loop"),
    ("Rate: 2 workers to 1, 1 µs handlers", "msgs_per_s", "1us-2", "1us-1"),
    ("Rate: 2 workers to 1, 10 µs handlers", "msgs_per_s", "10us-2", "10us-1"),
    ("Rate: entities on a worker to entities on the loop", "msgs_per_s", "entities-1", "entities-loop"),
    ("Rate: 2 workers to 1, 10 µs entities", "msgs_per_s", "entities-10us-2", "entities-10us-1"),
    ("Receiver's CPU per tell: 8 workers to 1", "receiver_cpu_ns", "workers-8", "workers-1"),
)


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of workers.json. Each round runs every case once. Raises rounds.Failed."""
    def run(case: Case) -> Run:
        actors = min(case.actors, QUICK_ACTORS_MAX) if method.quick else case.actors
        return told_by([str(build / case.file), f"actors={actors}", *case.words, *method.window_words], RUN_SECONDS_MAX)

    hardware = machine()
    baseline, *sides = (rounds.Side(name, functools.partial(run, case)) for name, case in CASES.items())
    measured, repeated = rounds.measure(baseline, sides, operator.itemgetter("msgs_per_s"), method.rounds, say=say)
    return {"question": NAME, "title": TITLE, "machine": hardware,
            "method": {**vars(method), "warmup_ms": method.warmup_ms}, "rounds_repeated": repeated,
            "runs": {side.name: side.runs for side in measured}}


def details(result: Result) -> str:
    runs = result["runs"]

    def median(case: str, key: str) -> str:
        values = [run[key] for run in runs[case] if key in run]
        return FORMATS[key](statistics.median(values)) if values else ""

    def spread(key: str, case: str, base: str) -> list[str]:
        ratios = [run[key] / other[key] for run, other in zip(runs[case], runs[base])]
        return [figure(ratio) for ratio in (statistics.median(ratios), min(ratios), max(ratios))]

    return "\n\n".join([
        method_sentence(result),
        table(["Case", "Rate", "Receiver's CPU", "Of that, I/O loop"],
              ([case.label, *(median(name, key) for key in ("msgs_per_s", "receiver_cpu_ns", "loop_cpu_ns"))]
               for name, case in CASES.items())),
        table(["Ratio within a round", "Median", "Lowest", "Highest"],
              ([label, *spread(key, case, base)] for label, key, case, base in RATIOS))])
