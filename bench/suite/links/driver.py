# SPDX-License-Identifier: Apache-2.0
"""Measures the situations in rounds. Each run has a link of its own, and runs that mostly wait go side by side."""

import dataclasses
import os
import time
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import Callable, NamedTuple, Optional, Sequence

from ..baselines import Baseline
from ..programs import Failed, machine
from ..series import Result, Run
from . import BASELINE_RECEIVES, BASELINE_SENDS, MUSTER, NAME, TCP, TITLE, emulation
from .ends import Ends, Libraries
from .network import open_network
from .situations import PUBLISHED, RATE, SITUATIONS, case_of

ROUNDS = 3
_QUICK_TIME_SCALE = 0.05
_BUSY_SHARE_MAX = 0.5  # of the cores, so that a delay line finds a free one
_RUNS_AT_ONCE_MAX = 24
_FULL_RATE_MS_MAX = 20  # on a longer round trip, TCP's windows reduce a stream's rate, and so its CPU time
_START_GAP_SECONDS = 0.05  # keeps the bursts of equal runs apart


@dataclasses.dataclass(frozen=True)
class Plan:
    situations: Sequence[str]
    round_trips_ms: Sequence[float]
    rates_mbit: Sequence[int]
    rounds: int
    quick: bool = False


class Job(NamedTuple):
    situation: str
    round_trip_ms: float
    side: str

    @property
    def cores(self) -> float:
        situation = SITUATIONS[self.situation]
        return situation.cores * (min(1, _FULL_RATE_MS_MAX / self.round_trip_ms) if situation.unit == RATE else 1)


def _job_of(name: str, round_trip_ms: float, side: str) -> Job:
    return Job(SITUATIONS[name].tcp_as_in or name if side == TCP else name, round_trip_ms, side)


def _run_all(jobs: Sequence[Job], run: Callable[[Job], Run]) -> "dict[Job, Future[Run]]":
    """Starts the lightest jobs first, which take longest, and each as soon as there are cores for it."""
    cores = _BUSY_SHARE_MAX * len(os.sched_getaffinity(0))
    started: dict[Job, Future[Run]] = {}
    with ThreadPoolExecutor(_RUNS_AT_ONCE_MAX) as pool:
        for job in sorted(jobs, key=lambda job: job.cores):
            while running := {future: other.cores for other, future in started.items() if not future.done()}:
                if len(running) < _RUNS_AT_ONCE_MAX and sum(running.values()) + job.cores <= cores:
                    time.sleep(_START_GAP_SECONDS)
                    break
                wait(running, return_when=FIRST_COMPLETED)
            started[job] = pool.submit(run, job)
    return started


def measure_rounds(plan: Plan, sides: Sequence[str], run: Callable[[Job, int], Run],
                   say: Callable[[str], None]) -> Result:
    """As series.measure, but no run is repeated: a failure here is a finding."""
    cells = {(case_of(name, round_trip), side): _job_of(name, round_trip, side)
             for name in plan.situations for round_trip in plan.round_trips_ms for side in sides}
    runs: dict[Job, list[Run]] = {job: [] for job in cells.values()}
    failed = []
    for number in range(plan.rounds):
        say(f"round {number + 1} of {plan.rounds}")
        for job, outcome in _run_all(list(runs)[::-1 if number % 2 else 1], lambda job: run(job, number)).items():
            try:
                runs[job].append(outcome.result())
            except (Failed, OSError, ValueError) as error:
                failed.append(f"{case_of(job.situation, job.round_trip_ms)}, {job.side}: {error}")
                say(failed[-1])
                del runs[job]
    return {"runs": {case: {side: runs.get(cells[case, side], []) for side in sides} for case, _ in cells},
            "is_partial": not set(PUBLISHED) <= set(plan.situations), "repeated": [], "failed": failed}


def measure(build: Path, plan: Plan, say: Callable[[str], None], baseline: Optional[Baseline]) -> Result:
    """Returns the content of links.json. Raises Failed if the host cannot make a link."""
    if missing := emulation.obstacle(build):
        raise Failed(missing)
    hardware = machine()
    emulated = emulation.calibrate(build, plan.rates_mbit, plan.round_trips_ms)
    say(f"plain TCP gets {emulated['share']:.0%} of {emulated['mbit']} Mbit/s")
    sides = {MUSTER: Libraries(build, build), TCP: None}
    if baseline:
        sides[BASELINE_SENDS] = Libraries(sender=baseline.build, receiver=build)
        sides[BASELINE_RECEIVES] = Libraries(sender=build, receiver=baseline.build)

    def run(job: Job, number: int) -> Run:
        situation, began = SITUATIONS[job.situation], time.monotonic()
        with open_network(build, situation.link(job.round_trip_ms, emulated["mbit"])) as network:
            ends = Ends(network, build, sides[job.side], number, _QUICK_TIME_SCALE if plan.quick else 1)
            return {**situation.workload(ends), "line": network.line.call("status"),
                    "seconds": time.monotonic() - began}

    return {"question": NAME, "title": TITLE, "machine": hardware, "method": dataclasses.asdict(plan),
            "emulated": emulated, "baseline": baseline.described if baseline else None,
            **measure_rounds(plan, list(sides), run, say)}
