# SPDX-License-Identifier: Apache-2.0
"""The benchmark `messages`: the ways to send that the guide teaches, beside ZeroMQ."""

import functools
from pathlib import Path
from typing import Callable, Mapping, NamedTuple

from . import series, spread
from .markdown import table
from .method import Method, method_sentence
from .programs import KIB, MIB, congestion_control, machine, told_by
from .series import Result, Run

NAME = "messages"
TITLE = "Tells and asks between two processes, beside ZeroMQ"
PROGRAM, _PEER = TARGETS = ("bench/actor_workloads", "bench/peers/peer_zeromq")
ZEROMQ = "ZeroMQ"

AWAITED_STRUCT = ("api=struct", "await=1")
ZERO_COPY = ("await=1", "zero_copy=1")
ASKS_TO_PEERS = ("nodes=32", "asks=32")
_COROUTINES = (*AWAITED_STRUCT, "coroutine=1")

STREAM, ROUND_TRIP = "Stream of 64 B to 1 000 handlers", "Round trips of 64 B, one at a time"
PLAIN, COROUTINE, SUSPENDING = "plain handler", "coroutine handler", "coroutine handler that suspends once"


class Case(NamedTuple):
    ways: Mapping[str, tuple[str, ...]]  # the words of muster's program
    size: int = 64
    handlers: int = 1
    peer_mode: str = "stream"  # empty: ZeroMQ does not run


_LARGE_WAYS = {"bytes": ("await=1",), "`zero_copy_tell`": ZERO_COPY}
CASES = {
    STREAM: Case({PLAIN: AWAITED_STRUCT, COROUTINE: _COROUTINES, SUSPENDING: (*_COROUTINES, "suspend=1")},
                 handlers=1000),
    "Stream of 16 KiB": Case(_LARGE_WAYS, 16 * KIB),
    "Stream of 1 MiB": Case(_LARGE_WAYS, MIB),
    ROUND_TRIP: Case({COROUTINE: (*_COROUTINES, "asks=1")}, peer_mode="pingpong"),
    "Asks of 64 B to 32 nodes": Case({"io_uring": (*ASKS_TO_PEERS, "backend=uring"),
                                      "epoll": (*ASKS_TO_PEERS, "backend=epoll")}, handlers=1024, peer_mode=""),
}

# ZeroMQ sends a number of messages, which takes about one window at these rates.
_ZEROMQ_MESSAGES_PER_MS = 2000
_ZEROMQ_BYTES_PER_MS = 2_000_000
_ZEROMQ_ROUND_TRIPS_PER_MS = 20
_QUEUE_BYTES = 8 * MIB  # muster's association-bytes-max


def _zeromq(build: Path, method: Method, case: Case) -> Callable[[], Run]:
    is_stream = case.peer_mode == "stream"
    per_ms = min(_ZEROMQ_MESSAGES_PER_MS, _ZEROMQ_BYTES_PER_MS / case.size) if is_stream else _ZEROMQ_ROUND_TRIPS_PER_MS
    command = [str(build / _PEER), f"mode={case.peer_mode}", f"payload={case.size}",
               f"n={max(4, int(per_ms * method.window_ms))}", f"cc={congestion_control()}",
               f"zero_copy={case.size >= KIB:d}"]
    queues = ["", f" queue={_QUEUE_BYTES // case.size}"] if is_stream else [""]
    return series.Fastest(lambda tuning: told_by([*command, *tuning.split()], method.seconds_max),
                          [f"pin={pin}{queue}" for pin in (1, 0) for queue in queues])


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of messages.json."""
    def sides(case: Case) -> dict[str, Callable[[], Run]]:
        command = [str(build / PROGRAM), f"payload={case.size}", f"actors={case.handlers}", *method.window_words]
        own = {way: functools.partial(told_by, [*command, *words], method.seconds_max)
               for way, words in case.ways.items()}
        peer = {ZEROMQ: _zeromq(build, method, case)} if case.peer_mode and (build / _PEER).is_file() else {}
        return {**own, **peer}

    return {"question": NAME, "title": TITLE, "machine": machine(), "method": method.described,
            **series.measure({name: sides(case) for name, case in CASES.items()}, method.rounds, say)}


def details(result: Result) -> str:
    def row(name: str, side: str, is_first: bool) -> list[str]:
        def values(of: str, key: str, scale: float = 1) -> list[float]:
            return [value * scale for value in series.values(result, name, of, key)]

        size = CASES[name].size
        scale, unit = (size / 1e6, " MB/s") if size >= KIB else (1, "/s")
        cpu, peer_cpu = (values(one, "cpu_ns_per_msg", 1e-3) for one in (side, ZEROMQ))
        return [name if is_first else "", side, spread.cell(values(side, "msgs_per_s", scale), unit),
                spread.cell(cpu, " µs"), "" if side == ZEROMQ else spread.cell(spread.ratios(cpu, peer_cpu))]

    rows = (row(name, side, not index) for name, sides in result["runs"].items() for index, side in enumerate(sides))
    has_peer = ZEROMQ in result["runs"][STREAM] or result["failed"]
    return "\n\n".join([table(["Workload", "Way", "Rate", "CPU per message", f"CPU relative to {ZEROMQ}"], rows),
                        f"{method_sentence(result)} {ZEROMQ} sends a fixed number of messages instead.",
                        *([] if has_peer else [f"Not run: {ZEROMQ} is not installed."]), *series.notes(result)])
