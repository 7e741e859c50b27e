# SPDX-License-Identifier: Apache-2.0
"""The outcome of a measurement, as it stands in the JSON: either "figures", or a "mark" with a "reason"."""

from typing import Any

from .saturation import is_saturated

Figures = dict[str, Any]
Outcome = dict[str, Any]

SATURATED = "saturated"  # a host had no CPU time to spare
FAILED = "failed"  # the system did not do it in time, although the hosts had time to spare
SKIPPED = "skipped"  # something that it needs is missing
OUT_OF_TIME = "out of time"
ABORTED = "aborted"  # the user or the failure of a host ended the benchmark


def marked(mark: str, reason: str) -> Outcome:
    return {"mark": mark, "reason": reason}


def _saturated(busy: float) -> Outcome:
    return marked(SATURATED, f"a host's CPUs were {busy:.0%} busy")


def measured(figures: Figures, busy: float) -> Outcome:
    """The figures of a saturated host stand under another key, so that no reader takes them for a result."""
    if is_saturated(busy):
        return {**_saturated(busy), "discarded": figures}
    return {"figures": figures, "busy": busy}


def failed(reason: str, busy: float) -> Outcome:
    if is_saturated(busy):
        return marked(SATURATED, f"{reason}, and {_saturated(busy)['reason']}")
    return marked(FAILED, reason)
