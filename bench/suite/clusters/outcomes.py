# SPDX-License-Identifier: Apache-2.0
"""The outcome of a measurement, as it stands in the JSON: either "figures", or a "mark" with a "reason".

Figures come with "busy", the highest share of a host's CPUs that was in use. On a saturated host, counts of CPU time,
bytes and packets hold, while a time or a rate is only what that host allowed."""

from typing import Any

from .saturation import is_saturated

Figures = dict[str, Any]
Outcome = dict[str, Any]

SATURATED = "saturated"  # it did not finish, and a host had no CPU time to spare
FAILED = "failed"  # the system did not do it in time, although the hosts had time to spare
SKIPPED = "skipped"  # something that it needs is missing
LIMITED = "limited"  # a flag that the benchmark chose may have limited the rate
OUT_OF_TIME = "out of time"
ABORTED = "aborted"  # the user, the failure of a host or an error in the benchmark ended it


def marked(mark: str, reason: str) -> Outcome:
    return {"mark": mark, "reason": reason}


def measured(figures: Figures, busy: float) -> Outcome:
    return {"figures": figures, "busy": busy}


def was_saturated(outcome: Outcome) -> bool:
    return is_saturated(outcome.get("busy", 0))


def failed(reason: str, busy: float) -> Outcome:
    if is_saturated(busy):
        return marked(SATURATED, f"{reason}, and a host's CPUs were {busy:.0%} busy")
    return marked(FAILED, reason)
