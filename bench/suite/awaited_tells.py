# SPDX-License-Identifier: Apache-2.0
"""The benchmark `awaited-tells`: the ways to send that the guide teaches."""

import dataclasses
import functools
from pathlib import Path
from typing import Callable, Mapping

from . import series, spread
from .actor_report import method_sentence
from .actors import ZEROMQ, Method
from .markdown import table
from .programs import congestion_control, machine, told_by
from .questions import KIB, MIB
from .series import Result, Run

NAME = "awaited-tells"
TITLE = "Awaited structs, coroutine handlers and zero-copy tells, beside ZeroMQ"

_PROGRAM = "bench/actor_workloads"
TARGETS = (_PROGRAM, ZEROMQ.file)

AWAITED_STRUCT = ("api=struct", "await=1")
ZERO_COPY = ("await=1", "zero_copy=1")

_SMALL, _SMALL_BYTES = "64 B", 64
_SMALL_WAYS = {"plain `tell` of bytes": (), "awaited bytes": ("await=1",), "awaited struct": AWAITED_STRUCT,
               "awaited struct, to coroutine handlers": (*AWAITED_STRUCT, "coroutine=1")}
_LARGE = {"16 KiB": 16 * KIB, "256 KiB": 256 * KIB, "1 MiB": MIB}
_LARGE_WAYS = {"awaited bytes": ("await=1",), "awaited `zero_copy_tell`": ZERO_COPY}
ROUND_TRIP = "round trip"
_ROUND_TRIP_WAYS = {"awaited typed ask, to a coroutine handler": (*AWAITED_STRUCT, "coroutine=1", "asks=1")}
# The case and the way of each row of the README.
OF_README = {"Stream to coroutine handlers": (_SMALL, "awaited struct, to coroutine handlers"),
             "Round trip to a coroutine handler": (ROUND_TRIP, *_ROUND_TRIP_WAYS),
             "Stream to plain handlers": (_SMALL, "awaited struct")}

# With these, the 16 cells take about three minutes.
_ROUNDS_MAX = 8
_WINDOW_MS_MAX = 600
# ZeroMQ sends a number of messages, which takes about one window at this rate.
_ZEROMQ_BYTES_PER_MS = 2_000_000
_ZEROMQ_ROUND_TRIPS_PER_MS = 20
_QUEUE_BYTES = 8 * MIB  # muster's association-bytes-max


def _zeromq(build: Path, method: Method, size: int, is_round_trip: bool) -> Callable[[], Run]:
    per_ms = _ZEROMQ_ROUND_TRIPS_PER_MS if is_round_trip else min(ZEROMQ.messages_per_ms, _ZEROMQ_BYTES_PER_MS / size)
    command = [str(build / ZEROMQ.file), f"payload={size}", f"n={max(4, int(per_ms * method.window_ms))}",
               f"cc={congestion_control()}", f"zero_copy={size != _SMALL_BYTES:d}"]
    if is_round_trip:
        # The program would add the time of a warm-up to that of the n round trips.
        command += ["mode=pingpong", "warmup=0"]

    def run(tuning: str) -> Run:
        told = told_by([*command, *tuning.split()], method.seconds_max)
        return {**told, "ops_per_s": told["msgs_per_s"]}

    queues = [""] if is_round_trip else ["", f" queue={_QUEUE_BYTES // size}"]
    return series.Fastest(run, [f"pin={pin}{queue}" for pin in (1, 0) for queue in queues])


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of awaited-tells.json."""
    if method.published:
        method = dataclasses.replace(method, rounds=min(method.rounds, _ROUNDS_MAX),
                                     window_ms=min(method.window_ms, _WINDOW_MS_MAX))

    def sides(size: int, handlers: int, ways: Mapping[str, tuple[str, ...]],
              is_round_trip: bool = False) -> dict[str, Callable[[], Run]]:
        command = [str(build / _PROGRAM), f"payload={size}", f"actors={handlers}", *method.window_words]
        own = {way: functools.partial(told_by, [*command, *words], method.seconds_max) for way, words in ways.items()}
        peer = {ZEROMQ.name: _zeromq(build, method, size, is_round_trip)} if (build / ZEROMQ.file).is_file() else {}
        return {**own, **peer}

    cells = {_SMALL: sides(_SMALL_BYTES, 1000, _SMALL_WAYS),
             **{label: sides(size, 1, _LARGE_WAYS) for label, size in _LARGE.items()},
             ROUND_TRIP: sides(_SMALL_BYTES, 1, _ROUND_TRIP_WAYS, is_round_trip=True)}
    return {"question": NAME, "title": TITLE, "machine": machine(), "method": method.described,
            **series.measure(cells, method.rounds, say)}


def _cell(result: Result, case: str, side: str, key: str, scale: float, unit: str) -> str:
    return spread.cell([value * scale for value in series.values(result, case, side, key)], unit)


def _relative_cpu(result: Result, case: str, side: str) -> str:
    own, peer = (series.values(result, case, one, "cpu_ns_per_msg") for one in (side, ZEROMQ.name))
    return "" if side == ZEROMQ.name else spread.cell(spread.ratios(own, peer), digits=2)


def details(result: Result) -> str:
    head = ["Rate", "CPU per message", "CPU relative to ZeroMQ, within a round"]
    small = ([side, _cell(result, _SMALL, side, "msgs_per_s", 1, "/s"),
              _cell(result, _SMALL, side, "cpu_ns_per_msg", 1, " ns"), _relative_cpu(result, _SMALL, side)]
             for side in result["runs"][_SMALL])
    large = ([case, side, _cell(result, case, side, "msgs_per_s", size / 1e6, " MB/s"),
              _cell(result, case, side, "cpu_ns_per_msg", 1e-3, " µs"), _relative_cpu(result, case, side)]
             for case, size in _LARGE.items() for side in result["runs"][case])
    # Results from before 0.14.0 lack this case.
    trips = [[side, _cell(result, ROUND_TRIP, side, "msgs_per_s", 1, "/s"),
              _cell(result, ROUND_TRIP, side, "cpu_ns_per_msg", 1e-3, " µs"), _relative_cpu(result, ROUND_TRIP, side)]
             for side in result["runs"].get(ROUND_TRIP, {})]
    trips_head = [f"Round trips of {_SMALL}, one at a time", "Rate", "CPU per round trip", head[-1]]
    has_peer = ZEROMQ.name in result["runs"][_SMALL] or result["failed"]
    return "\n\n".join([
        f"{method_sentence(result)} ZeroMQ sends a fixed number of messages instead.",
        table([f"{_SMALL} to 1 000 handlers", *head], small), table(["Payload", "To one handler", *head], large),
        *([table(trips_head, trips)] if trips else []),
        *([] if has_peer else [f"Not run: {ZEROMQ.name} is not installed."]), *series.notes(result)])
