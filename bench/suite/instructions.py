# SPDX-License-Identifier: Apache-2.0
"""The benchmark `instructions`: what a remote tell and a remote ask execute on each thread, counted by callgrind."""

import os
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Optional

from . import baselines, callgrind
from .baselines import OWN, Baseline
from .markdown import figure, table
from .method import Method
from .programs import RUN_SECONDS_MAX, Failed, machine, told_by

NAME = "instructions"
TITLE = "Instructions, allocations, system calls and sends per remote tell and ask"

Result = dict[str, Any]
Counts = dict[str, dict[str, float]]  # per operation, by thread and figure

_PROGRAM = "bench/node_pair"
TARGETS = (_PROGRAM,)
_QUICK_SHORTER = 10


@dataclass(frozen=True)
class Case:
    label: str
    words: tuple[str, ...]
    warmup: int
    count: int


# A path gets its number on the wire only after several tells, so 1 000 recipients need a long warm-up.
CASES = {
    "tell-handler": Case("tell to a handler", ("mode=tells", "to=handler"), 20_000, 40_000),
    "ask-handler": Case("ask to a handler", ("mode=asks", "to=handler"), 200, 1000),
    "tell-actor": Case("tell to an `Actor`", ("mode=tells", "to=actor"), 20_000, 40_000),
    "ask-actor": Case("ask to an `Actor`", ("mode=asks", "to=actor"), 200, 1000),
}
# By the roles of bench/node_pair.cpp.
THREADS = {"Caller": "caller", "SenderWorker": "sender's worker", "SenderLoop": "sender's loop",
           "ReceiverLoop": "receiver's loop", "ReceiverWorker": "receiver's worker"}
_OTHER = "other"
FIGURES = {"instructions": "Instructions", "allocations": "Allocations", "system_calls": "System calls",
           "sends": "Sends"}
# A thread with a smaller share of an operation's instructions has no row, but counts in the sum.
_SHOWN_SHARE_MIN = 0.005


def _valgrind(case: Case) -> list[str]:
    if "mode=tells" not in case.words:
        return ["valgrind", "--fair-sched=yes"]
    # A flood's batches would otherwise shrink by chance, whenever a woken thread runs at once.
    return ["taskset", "--cpu-list", str(max(os.sched_getaffinity(0))), "chrt", "--batch", "0", "valgrind"]


def _count(build: Path, case: Case, shorter: int, profiles: Path) -> Counts:
    """Leaves a file for each thread in `profiles`, named after its role."""
    shutil.rmtree(profiles, ignore_errors=True)
    profiles.mkdir(parents=True)
    command = [*_valgrind(case), *callgrind.OPTIONS, f"--callgrind-out-file={profiles.resolve()}/{_OTHER}.%p",
               str(build / _PROGRAM), *case.words, "backend=epoll", "spin=0",
               f"warmup={case.warmup // shorter}", f"count={case.count // shorter}"]
    operations = told_by(command, RUN_SECONDS_MAX)["n"]
    counts: Counts = {}
    for path in sorted(profiles.iterdir()):
        with path.open(encoding="utf-8", errors="replace") as lines:
            thread = callgrind.read(lines)
        if not thread.counts["instructions"]:
            path.unlink()
            continue
        if thread.role:
            path.rename(profiles / thread.role)
        sums = counts.setdefault(thread.role or _OTHER, dict.fromkeys(FIGURES, 0.0))
        for name in FIGURES:
            sums[name] += thread.counts[name] / operations
    if missing := [role for role in THREADS if role not in counts]:
        raise Failed(f"callgrind counted nothing for {', '.join(missing)}; if valgrind/callgrind.h was installed "
                     f"after {build / _PROGRAM} was built, build that again")
    return counts


def measure(build: Path, method: Method, say: Callable[[str], None], baseline: Optional[Baseline],
            profiles: Path) -> Result:
    """Returns the content of instructions.json. Each case runs once for each library. Raises Failed."""
    if not shutil.which("valgrind"):
        raise Failed("valgrind is not installed; run src/tools/setup bench")
    hardware = machine()
    counts: dict[str, dict[str, Counts]] = {name: {} for name in CASES}
    for name, case in CASES.items():
        for library, folder in baselines.folders(build, baseline).items():
            say(f"{name}, {library}")
            counts[name][library] = _count(folder, case, _QUICK_SHORTER if method.quick else 1,
                                           profiles / library / name)
    say(f"the files for callgrind_annotate are in {profiles}")
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": {"quick": method.quick},
            "baseline": baseline.described if baseline else None, "counts": counts}


def sums(result: Result) -> str:
    rows = ([CASES[name].label, *(figure(sum(thread[key] for thread in case[OWN].values())) for key in FIGURES)]
            for name, case in result["counts"].items())
    return f"{table(['Per operation', *FIGURES.values()], rows)}\n\nEach row is from one run."


def details(result: Result) -> str:
    """By thread, and with a third digit, for comparing two libraries."""
    libraries = baselines.headings(result)

    def total(counts: Counts, threads: list[str], name: str) -> float:
        return sum(counts[thread][name] for thread in threads if thread in counts)

    def cells(case: dict[str, Counts], threads: list[str]) -> list[str]:
        values = ((name, total(case[library], threads, name)) for name in FIGURES for library in libraries)
        return [figure(value, 3) if name == "instructions" else f"{value:.2f}" for name, value in values]

    labels = {**THREADS, _OTHER: "other threads"}
    rows = []
    for name, case in result["counts"].items():
        rows.append([CASES[name].label, "**all**", *cells(case, list(labels))])
        least = _SHOWN_SHARE_MIN * total(case[OWN], list(labels), "instructions")
        rows += [["", label, *cells(case, [thread])] for thread, label in labels.items()
                 if any(total(counts, [thread], "instructions") >= least for counts in case.values())]
    columns = (f"{heading}, {library}" if len(libraries) > 1 else heading
               for heading in FIGURES.values() for library in libraries.values())
    return table(["Per operation", "Thread", *columns], rows)
