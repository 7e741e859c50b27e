# SPDX-License-Identifier: Apache-2.0
"""The benchmark `ask-timeouts`: the pattern `bank` beside CAF, with and without a timeout on each of CAF's asks."""

import functools
from pathlib import Path
from typing import Callable

from . import series
from .actors import Method
from .patterns import PROGRAMS, Case, comparison
from .programs import machine, told_by
from .series import Result

NAME = "ask-timeouts"
TITLE = "The pattern bank beside CAF, with and without timeouts on CAF's asks"
TARGETS = (PROGRAMS["muster"], PROGRAMS["CAF"])

_CASE = Case("bank", 1, 2)
_SIDES = {"muster": [PROGRAMS["muster"]], "CAF with timeouts": [PROGRAMS["CAF"], "timeouts=1"],
          "CAF without timeouts": [PROGRAMS["CAF"]]}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of ask-timeouts.json."""
    words = _CASE.words(method)
    sides = {side: functools.partial(told_by, [str(build / file), *more, *words], method.seconds_max)
             for side, (file, *more) in _SIDES.items() if side == "muster" or (build / file).is_file()}
    return {"question": NAME, "title": TITLE, "machine": machine(), "method": method.described,
            **series.measure({_CASE.label: sides}, method.rounds, say)}


def details(result: Result) -> str:
    rates = {side: series.values(result, _CASE.label, side, "ops_per_s") for side in _SIDES}
    return comparison(result, _CASE, rates, "muster's rate, within a round")
