# SPDX-License-Identifier: Apache-2.0
"""Keeps the benchmark's own flags from limiting memberlist's rate of updates.

A cluster that its gossip interval may have limited runs again with half the interval, until that gains nothing.
If this cannot be finished, a mark replaces the rate."""

from typing import Any, Callable

from . import rates, updates
from .outcomes import ABORTED, LIMITED, SATURATED, Outcome, marked, was_saturated
from .systems import BroadcastingMemberlist, System

Run = dict[str, Any]

_INTERVAL_MS_MIN = 1
_SHARE_OF_CEILING_MAX = 0.5
_SHARE_AT_CEILING = 0.9
_GAIN_MIN = 1.2  # half the interval would double a rate that only the interval limits


def _search_of(run: Run) -> Outcome:
    outcome: Outcome = run["measurements"].get(updates.NAME, {})
    return outcome


def _rate_of(run: Run) -> int:
    return rates.rate_of(_search_of(run))


def _has_limit(run: Run) -> bool:
    return bool(_search_of(run).get("figures", {}).get("limit"))


def _may_be_limited(system: System, run: Run) -> bool:
    if not isinstance(system, BroadcastingMemberlist) or not _has_limit(run):
        return False
    search = _search_of(run)
    failed_rate = search["figures"]["limit"]["offered_per_s"]
    # A step far above the limit can fill the CPUs whatever limits the rate.
    has_filled_cpus = any(was_saturated(step) for step in search["steps"] if step["offered_per_s"] <= failed_rate)
    return not has_filled_cpus or _rate_of(run) > _SHARE_OF_CEILING_MAX * system.rate_max()


def withheld(system: System, run: Run) -> Run:
    """With a mark in place of a rate that the flags may have limited."""
    if not _may_be_limited(system, run):
        return run
    mark = marked(LIMITED, f"the gossip interval may have limited the rate to {_rate_of(run)} a second")
    return {**run, "measurements": {**run["measurements"], updates.NAME: mark}}


def best_run(system: System, attempt: Callable[[System], Run]) -> Run:
    """`attempt` makes all measurements of one system. Any but a BroadcastingMemberlist has a single attempt."""
    best = attempt(system)
    while isinstance(system, BroadcastingMemberlist) and _may_be_limited(system, best):
        if system.gossip_ms / 2 < _INTERVAL_MS_MIN:
            break
        faster = system.with_gossip_ms(system.gossip_ms / 2)
        found = attempt(faster)
        mark = _search_of(found).get("mark")
        if mark == ABORTED:
            return found  # so that --resume repeats the case
        if _rate_of(found) > _GAIN_MIN * _rate_of(best):
            system, best = faster, found
        elif mark == SATURATED or _has_limit(found):
            if _rate_of(found) < _rate_of(best) and _rate_of(best) > _SHARE_AT_CEILING * system.rate_max():
                break  # an interval between the two might allow more
            return max(best, found, key=_rate_of)
        else:
            break
    return withheld(system, best)
