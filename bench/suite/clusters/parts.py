# SPDX-License-Identifier: Apache-2.0
"""The names that run one section of the benchmark for muster alone, such as `bench/run --only joins`."""

import dataclasses
import math
import secrets
import tempfile
from pathlib import Path
from typing import Any, Callable, NamedTuple

from . import driver, launcher, plans, report
from .systems import DEFAULTS, DETECTION, MUSTER, Setup

Result = dict[str, Any]

_GOSSIP = (plans.UPDATES, plans.BATCHES, plans.CHURN)
_DETECTION = (plans.SUSPICION, plans.SUSPICION_LOADED, plans.REMOVAL, plans.PAUSES)


class Part(NamedTuple):
    title: str
    sections: tuple[Callable[[Result], str], ...]
    measurements: tuple[str, ...] = ()  # beside the start and the idle cost, which every cluster has
    tunings: tuple[str, ...] = (DEFAULTS,)
    has_tls: bool = False


_FAILURES = Part("failure detection", (report.detection, report.kinds_of_fault), _DETECTION, (DEFAULTS, DETECTION))
PARTS = {
    "joins": Part("the start", (report.start,)),
    "steady": Part("the idle cost", (report.idle,)),
    "joins-tls": Part("the start and the idle cost, with TLS", (report.start, report.idle), has_tls=True),
    "agreement": Part("gossip throughput, joins and leaves", (report.gossip, report.other_changes), _GOSSIP),
    **dict.fromkeys(("crashes", "silence", "failover", "false-alarms"), _FAILURES),
}
TITLES = {name: f"Of clusters, for muster alone: {part.title}" for name, part in PARTS.items()}


def plan_of(part: Part, whole: plans.Plan) -> plans.Plan:
    others = {(tuning, title) for tuning in part.tunings for title in (*_GOSSIP, *_DETECTION)
              if title not in part.measurements}
    # With node counts of their own, users want the answer however long it takes.
    return dataclasses.replace(
        whole, setups=tuple(Setup(MUSTER, tuning) for tuning in part.tunings), omitted=whole.omitted | others,
        seconds_max=math.inf, simulated_counts=whole.simulated_counts if report.gossip in part.sections else ())


def measure(name: str, build: Path, whole: plans.Plan, say: Callable[[str], None], path: Path) -> Result:
    """As driver.measure, on this machine."""
    plan = plan_of(PARTS[name], whole)
    with tempfile.NamedTemporaryFile("w", encoding="ascii") as secret:
        if PARTS[name].has_tls:
            print("bench", secrets.token_hex(32), file=secret, flush=True)
            plan = dataclasses.replace(plan, muster_flags=(f"--tls-secret={secret.name}",))
        return driver.measure(build, plan, [launcher.local_host()], say, path, question=name, title=TITLES[name])


def details(result: Result) -> str:
    return "\n\n".join(render(result) for render in (*PARTS[result["question"]].sections, report.circumstances))
