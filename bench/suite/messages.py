# SPDX-License-Identifier: Apache-2.0
"""The benchmarks `messages` and `encrypted`: the ways to send that the guide teaches, beside ZeroMQ and OpenSSL."""

import functools
from pathlib import Path
from typing import Callable, Mapping, NamedTuple, Optional, Sequence

from . import series, spread
from .markdown import table
from .method import Method, method_sentence
from .programs import KIB, MIB, congestion_control, machine, told_by
from .series import Result, Run

NAME, ENCRYPTED = "messages", "encrypted"
TITLES = {NAME: "Tells and asks between two processes, beside ZeroMQ",
          ENCRYPTED: "Tells and asks with TLS, beside ZeroMQ with CURVE and a plain OpenSSL stream"}
PROGRAM, _ZEROMQ_PEER, _OPENSSL_PEER = TARGETS = (
    "bench/actor_workloads", "bench/peers/peer_zeromq", "bench/peers/peer_openssl")
ZEROMQ, CURVE, OPENSSL = "ZeroMQ", "ZeroMQ with CURVE", "plain OpenSSL"
ZEROMQ_SIDE = {NAME: ZEROMQ, ENCRYPTED: CURVE}

AWAITED_STRUCT = ("api=struct", "await=1")
COROUTINES = (*AWAITED_STRUCT, "coroutine=1")
ZERO_COPY = ("await=1", "zero_copy=1")
ASKS_TO_PEERS = ("nodes=32", "asks=32")

STREAM, SUSPENDING = "Stream of 64 B to 1 000 handlers", "Stream of 64 B to 1 000 handlers that suspend once"
ROUND_TRIP, MANY_ASKS = "Round trips of 64 B, one at a time", "Asks of 64 B, 256 in flight"
LARGE_STREAM = "Stream of 1 MiB"
PLAIN, COROUTINE, UNCOPIED = "plain handler", "coroutine handler", "`zero_copy_tell`"


class Case(NamedTuple):
    name: str  # for --workload
    ways: Mapping[str, tuple[str, ...]]  # the words of muster's program
    # The peers that run. Each sends a number of messages, which takes about one window at this many per millisecond.
    peers: Mapping[str, float]
    work: tuple[str, ...] = ()  # the words that muster and the peers share
    size: int = 64
    handlers: int = 1


_HANDLERS = {PLAIN: AWAITED_STRUCT, COROUTINE: COROUTINES}
_COPIED, _SHARED = {"bytes": ("await=1",)}, {UNCOPIED: ("await=1",)}
CASES = {
    STREAM: Case("stream", _HANDLERS, {ZEROMQ: 2000, CURVE: 800, OPENSSL: 25_000}, handlers=1000),
    SUSPENDING: Case("suspend", {COROUTINE: COROUTINES}, {ZEROMQ: 2000}, ("suspend=1",), handlers=1000),
    "Stream of 16 KiB, copied": Case("copy-16-kib", _COPIED, {ZEROMQ: 60}, size=16 * KIB),
    "Stream of 16 KiB": Case("16-kib", _SHARED, {ZEROMQ: 120, CURVE: 35, OPENSSL: 100}, ("zero_copy=1",), 16 * KIB),
    "Stream of 1 MiB, copied": Case("copy-1-mib", _COPIED, {ZEROMQ: 2}, size=MIB),
    LARGE_STREAM: Case("1-mib", _SHARED, {ZEROMQ: 2, CURVE: 0.6, OPENSSL: 1.5}, ("zero_copy=1",), MIB),
    ROUND_TRIP: Case("round-trip", {COROUTINE: COROUTINES}, {ZEROMQ: 8, CURVE: 7, OPENSSL: 20}, ("asks=1",)),
    MANY_ASKS: Case("asks-256", _HANDLERS, {ZEROMQ: 1200, CURVE: 350, OPENSSL: 4000}, ("asks=256",), handlers=1000),
    "Asks of 64 B to 32 nodes": Case("asks-32-nodes", {"io_uring": ("backend=uring",), "epoll": ("backend=epoll",)},
                                     {}, ASKS_TO_PEERS, handlers=1024),
}
WORKLOADS = [case.name for case in CASES.values()]

_QUEUE_BYTES = 8 * MIB  # muster's association-bytes-max


def _peer(build: Path, method: Method, case: Case, side: str) -> Optional[Callable[[], Run]]:
    program = build / (_OPENSSL_PEER if side == OPENSSL else _ZEROMQ_PEER)
    if side not in case.peers or not program.is_file():
        return None
    command = [str(program), *case.work, f"payload={case.size}", f"cc={congestion_control()}",
               f"n={max(4, int(case.peers[side] * method.window_ms))}", *(["curve=1"] if side == CURVE else [])]
    has_queue = side != OPENSSL and not any(word.startswith("asks=") for word in case.work)
    queues = ["", f" queue={_QUEUE_BYTES // case.size}"] if has_queue else [""]
    return series.Fastest(lambda tuning: told_by([*command, *tuning.split()], method.seconds_max),
                          [f"pin={pin}{queue}" for pin in (1, 0) for queue in queues])


def measure(name: str, build: Path, method: Method, say: Callable[[str], None], workloads: Sequence[str]) -> Result:
    """Returns the content of NAME.json. Without `workloads` it measures all that the benchmark has."""
    has_tls = name == ENCRYPTED

    def sides(case: Case) -> dict[str, Callable[[], Run]]:
        command = [str(build / PROGRAM), *case.work, f"payload={case.size}", f"actors={case.handlers}",
                   f"tls={has_tls:d}", *method.window_words]
        own = {way: functools.partial(told_by, [*command, *words], method.seconds_max)
               for way, words in case.ways.items()}
        peers = {side: _peer(build, method, case, side) for side in ((CURVE, OPENSSL) if has_tls else (ZEROMQ,))}
        return {**own, **{side: run for side, run in peers.items() if run}}

    cells = {title: sides(case) for title, case in CASES.items()
             if case.name in (workloads or WORKLOADS) and (CURVE in case.peers or not has_tls)}
    return {"question": name, "title": TITLES[name], "machine": machine(), "method": method.described,
            "is_partial": bool(workloads), **series.measure(cells, method.rounds, say)}


def details(result: Result) -> str:
    zeromq, runs = ZEROMQ_SIDE[result["question"]], result["runs"]

    def row(name: str, side: str, is_first: bool) -> list[str]:
        def values(of: str, key: str, scale: float = 1) -> list[float]:
            return [value * scale for value in series.values(result, name, of, key)]

        size = CASES[name].size
        scale, unit = (size / 1e6, " MB/s") if size >= KIB else (1, "/s")
        cpu, peer_cpu = (values(one, "cpu_ns_per_msg", 1e-3) for one in (side, zeromq))
        return [name if is_first else "", side, spread.cell(values(side, "msgs_per_s", scale), unit),
                spread.cell(cpu, " µs"), "" if side == zeromq else spread.cell(spread.ratios(cpu, peer_cpu))]

    rows = (row(name, side, not index) for name, sides in runs.items() for index, side in enumerate(sides))
    has_peer = all(zeromq in sides for name, sides in runs.items() if CASES[name].peers) or result["failed"]
    versions = {run["version"] for sides in runs.values() for run in sides.get(OPENSSL, [])}
    method = (f"{method_sentence(result)} The peers send a fixed number of messages instead." +
              "".join(f" muster and the plain stream use OpenSSL {version}." for version in versions))
    return "\n\n".join([table(["Workload", "Way", "Rate", "CPU per message", f"CPU relative to {zeromq}"], rows),
                        method, *([] if has_peer else [f"Not run: {ZEROMQ} is not installed."]), *series.notes(result)])
