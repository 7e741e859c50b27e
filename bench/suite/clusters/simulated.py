# SPDX-License-Identifier: Apache-2.0
"""Counts for clusters that no host can run: muster's traffic in virtual time, from bench/simulated_costs.cpp."""

from pathlib import Path

from ..programs import told_by
from ..rounds import Failed
from .outcomes import FAILED, SKIPPED, Outcome, marked
from .plans import Plan

PROGRAM = "bench/simulated_costs"


def _count(program: Path, nodes: int, seconds_max: float) -> Outcome:
    if not program.is_file():
        return marked(SKIPPED, f"the build lacks {program.name}")
    try:
        return {"figures": told_by([str(program), f"nodes={nodes}"], seconds_max)}
    except (Failed, OSError, ValueError) as error:
        return marked(FAILED, str(error).replace(str(program), program.name))


def measure(build: Path, plan: Plan, nodes: int) -> Outcome:
    """It runs on the driver's machine, while no cluster does."""
    return {"nodes": nodes, **_count(build / PROGRAM, nodes, plan.simulated_seconds_max)}
