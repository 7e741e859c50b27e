# SPDX-License-Identifier: Apache-2.0
"""The benchmark `overload`: answered against offered asks, from half of a key's capacity to ten times."""

from pathlib import Path
from typing import Any, Callable

from .actors import Method
from .markdown import figure, table
from .programs import RUN_SECONDS_MAX, machine, told_by

NAME = "overload"
TITLE = "Answered against offered asks of one key"

Result = dict[str, Any]

_PROGRAM = "bench/overload"
TARGETS = (_PROGRAM,)

CAPACITY = 1000  # turns per second
LOADS = (0.5, 0.9, 1.25, 2, 5, 10)
TIMEOUT_MS = 50
# At 1.25 times the capacity, the queue takes four timeouts to grow as long as one.
WARMUP_MS = 6 * TIMEOUT_MS


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of overload.json. One window takes the time of all rounds. Raises rounds.Failed."""
    times = {"turn_us": 1_000_000 // CAPACITY, "timeout_ms": TIMEOUT_MS,
             "warmup_ms": 0 if method.quick else WARMUP_MS, "window_ms": method.rounds * method.window_ms}

    def point(rate: int) -> Result:
        say(f"{rate} asks a second")
        command = [str(build / _PROGRAM), f"rate={rate}", *(f"{key}={value}" for key, value in times.items())]
        return {"offered": rate, "with": told_by([*command, "asks_expire=1"], RUN_SECONDS_MAX),
                "without": told_by([*command, "asks_expire=0"], RUN_SECONDS_MAX)}

    return {"question": NAME, "title": TITLE, "machine": machine(), "method": {**times, "quick": method.quick},
            "capacity": CAPACITY, "points": [point(round(load * CAPACITY)) for load in LOADS]}


def details(result: Result) -> str:
    method = result["method"]
    rows = ((point["offered"], *(point["with"][key] for key in ("answered", "refused", "timed_out")),
             point["without"]["answered"]) for point in result["points"])
    return "\n\n".join([
        f"One run of {method['window_ms']} ms each, after {method['warmup_ms']} ms of warm-up. "
        f"A turn takes {figure(method['turn_us'])} µs, and the timeout is {method['timeout_ms']} ms.",
        table(["Offered", "Answered", "Refused", "Timed out", "Answered without `asks_expire`"],
              ([f"{figure(rate)}/s" for rate in row] for row in rows))])
