# SPDX-License-Identifier: Apache-2.0
"""The benchmark `defaults-tells`: the pattern `mesh` on two nodes, with and without the setting `defaults`."""

import functools
from pathlib import Path
from typing import Callable

from . import patterns, series
from .actors import Method
from .programs import RELEASE_DEFAULTS, machine, told_by
from .series import Result

NAME = "defaults-tells"
TITLE = f"Tells on two nodes with defaults {RELEASE_DEFAULTS}, beside muster without them, Erlang and CAF"
TARGETS = patterns.TARGETS

CASE = patterns.HEADLINE
WITH_DEFAULTS = f"muster, defaults {RELEASE_DEFAULTS}"
_OWN_SIDES: dict[str, list[str]] = {WITH_DEFAULTS: [f"defaults={RELEASE_DEFAULTS}"], "muster": []}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of defaults-tells.json."""
    words = CASE.words(method)
    command = [str(build / patterns.PROGRAMS["muster"]), *words]
    own = {side: functools.partial(told_by, command + more, method.seconds_max) for side, more in _OWN_SIDES.items()}
    peers = patterns.peer_sides(build, patterns.PEERS, words, CASE.nodes, CASE.workers)
    return {"question": NAME, "title": TITLE, "machine": machine(), "method": method.described,
            "defaults": RELEASE_DEFAULTS, **series.measure({CASE.label: {**own, **peers}}, method.rounds, say)}


def rates(result: Result) -> dict[str, list[float]]:
    return {side: series.values(result, CASE.label, side, "ops_per_s") for side in (*_OWN_SIDES, *patterns.PEERS)}


def details(result: Result) -> str:
    return patterns.comparison(result, CASE, rates(result), "The first row's rate, within a round")
