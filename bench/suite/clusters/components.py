# SPDX-License-Identifier: Apache-2.0
"""The figure of the headline that needs no cluster: io_uring against epoll. It is measured on the driver's machine."""

import statistics
from pathlib import Path
from typing import Any, Iterator

from .. import busy_peers, spread
from ..markdown import figure, table
from ..programs import RUN_SECONDS_MAX, told_by
from ..rounds import Failed
from .outcomes import SKIPPED, Outcome, marked

Result = dict[str, Any]

KEY = "components"  # in the result of the headline
PROGRAM = busy_peers.TARGETS[0]

_ROUNDS = 12
_ROUND_MS = 100
_PEERS = 32
_RATIO = "The ratio is the median of each round's own ratio, so it can differ from the quotient of the two times."


def _back_ends(program: Path, rounds: int) -> Outcome:
    """A host that forbids io_uring has no figure, and that is no failure."""
    if not program.is_file():
        return marked(SKIPPED, f"the build lacks {program.name}")
    command = [str(program), "mode=asks", "bytes=64", f"peers={_PEERS}", "raw=0", f"rounds={rounds}",
               f"window_ms={_ROUND_MS}"]
    try:
        return {"figures": told_by(command, RUN_SECONDS_MAX)}
    except (Failed, OSError, ValueError) as error:
        return marked(SKIPPED, str(error).replace(str(program), program.name))


def measure(build: Path, is_quick: bool) -> Result:
    return {"back_ends": _back_ends(build / PROGRAM, 1 if is_quick else _ROUNDS)}


def reasons(result: Result) -> Iterator[str]:
    return (f"- {outcome['mark'].capitalize()}: {outcome['reason']}."
            for outcome in result.get(KEY, {}).values() if "mark" in outcome)


def _cell(values: list[float], unit: str, has_range: bool, digits: int = 3) -> str:
    return spread.cell(values, unit, digits) if has_range else figure(statistics.median(values), digits) + unit


def back_ends(result: Result, has_range: bool = False) -> str:
    """A table of one row. Empty if the result lacks this figure."""
    if KEY not in result:
        return ""
    outcome = result[KEY]["back_ends"]
    if "mark" in outcome:
        cells = [outcome["mark"], "", ""]
    else:
        uring, epoll = ([run["cpu_us"] for run in outcome["figures"][side]] for side in ("uring", "epoll"))
        cells = [_cell(uring, " µs", has_range), _cell(epoll, " µs", has_range),
                 _cell(spread.ratios(uring, epoll), "", has_range, 2)]
    text = table(["", "On io_uring", "On epoll", "Ratio"],
                 [[f"CPU time per ask, on a node with {_PEERS} busy peers", *cells]])
    return text if "mark" in outcome else f"{text}\n\n{_RATIO}"
