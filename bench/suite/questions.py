# SPDX-License-Identifier: Apache-2.0
"""What the suite asks: each question is a chart. Its points are measured by themselves, each against the limit of its own."""

from dataclasses import dataclass
from typing import Callable, Optional

KIB = 1024
MIB = 1024 * KIB


@dataclass(frozen=True)
class Program:
    """A side of a question: a program of the build and what it is told besides the point's own words."""

    name: str  # in the chart
    executable: str
    words: tuple = ()
    # Messages in one run, as a share of the limit's: who is slower is not asked for as many.
    share: float = 1.0
    # It runs for a window of time, and takes no number of messages.
    is_timed: bool = False


@dataclass(frozen=True)
class Point:
    """One place on the axis."""

    label: str
    words: tuple
    n: int  # messages in a run of the limit
    # Messages come at this share of the rate that the side itself reached with payload's words just before, for a second.
    rate_share: Optional[float] = None
    # And no run has fewer.
    n_min: int = 100


@dataclass(frozen=True)
class Question:
    name: str  # of its files
    title: str
    axis: str
    unit: str
    limit: Program
    sides: tuple
    points: tuple
    key: str = "msgs_per_s"  # of what the programs print
    higher_is_better: bool = True


def _flood(name: str, *words: str) -> Program:
    return Program(name, "actor_workloads", words, is_timed=True)


def _route(name: str, *words: str) -> Program:
    return _flood(name, "api=route", *words)


def _round_trip(name: str, *words: str) -> Program:
    """An ask between two Actors that run on the loops of two nodes. Each has a core, as in the raw-socket baseline."""
    return Program(name, "patterns", ("pattern=pairs", "nodes=2", "workers=0", "timed=1", "pin=1", *words), is_timed=True)


def _proxies(name: str, *words: str) -> Program:
    return Program(name, "entity_tells", ("actors=1000", *words), is_timed=True)


def _back_ends(kind: Callable[..., Program], *words: str) -> tuple:
    return kind("muster, io_uring", "backend=uring", *words), kind("muster, epoll", "backend=epoll", *words)


LIMIT = Program("limit: blocking sockets", "peer_limit")
LIMIT_UNIX = Program("limit: blocking Unix sockets", "peer_limit", ("unix=1",))
LIMIT_TLS = Program("limit: OpenSSL and blocking sockets", "peer_tls_limit")
URING_BATCH = _route("muster, io_uring, tell_batch", "backend=uring", "batch=64")
EPOLL_BATCH = _route("muster, epoll, tell_batch", "backend=epoll", "batch=64")
ASIO = Program("Asio, batched by hand", "peer_asio_batched")
ZEROMQ = Program("ZeroMQ", "peer_zeromq", (), 0.15)
CAF = Program("CAF", "peer_caf", (), 0.01)


def _sizes() -> tuple:
    sizes = ((64, "64 B", 12_000_000), (256, "256 B", 6_000_000), (KIB, "1 KiB", 2_000_000), (4 * KIB, "4 KiB", 500_000),
             (64 * KIB, "64 KiB", 40_000), (MIB, "1 MiB", 2_500), (100_000_000, "100 MB", 30))
    return tuple(Point(label, ("mode=stream", f"payload={size}"), n, n_min=min(100, max(2, n // 10))) for size, label, n in sizes)


QUESTIONS = (
    Question("tells", "One node tells another as fast as it can", "payload", "tells a second", LIMIT,
             (*_back_ends(_route), URING_BATCH, EPOLL_BATCH, ASIO, ZEROMQ, CAF),
             _sizes()),
    Question("tells-same-host", "One node tells another of its host, over a Unix socket", "payload", "tells a second", LIMIT_UNIX,
             _back_ends(_route, "samehost=1"), _sizes()),
    Question("tells-tls", "One node tells another over TLS", "payload", "tells a second", LIMIT_TLS,
             (*_back_ends(_route, "tls=1"), _route("muster, io_uring, not encrypted", "backend=uring")),
             tuple(Point(label, ("mode=stream", f"payload={size}"), n)
                   for size, label, n in ((64, "64 B", 8_000_000), (KIB, "1 KiB", 1_500_000), (64 * KIB, "64 KiB", 30_000)))),
    Question("ping-pong-tls", "Round trip over TLS, loops that sleep", "payload", "us (median)", LIMIT_TLS,
             (*_back_ends(_round_trip, "spin=0", "tls=1"), _round_trip("muster, io_uring, not encrypted", "backend=uring", "spin=0")),
             (Point("56 B", ("mode=pingpong", "payload=56"), 8_000),), key="p50_us", higher_is_better=False),
    Question("ping-pong", "Round trip, loops that sleep", "payload", "us (median)", LIMIT,
             (*_back_ends(_round_trip, "spin=0"), ASIO, Program("ZeroMQ", "peer_zeromq"), Program("CAF", "peer_caf", (), 0.5)),
             (Point("56 B", ("mode=pingpong", "payload=56"), 8_000), Point("1 KiB", ("mode=pingpong", "payload=1024"), 8_000)),
             key="p50_us", higher_is_better=False),
    Question("ping-pong-spinning", "Round trip, loops that spin", "payload", "us (median)",
             Program("limit: asks the socket again and again", "peer_limit", ("busy=1",)), _back_ends(_round_trip, "spin=1000"),
             (Point("56 B", ("mode=pingpong", "payload=56"), 40_000),), key="p50_us", higher_is_better=False),
    Question("ping-pong-same-host", "Round trip over a Unix socket, loops that sleep", "payload", "us (median)", LIMIT_UNIX,
             _back_ends(_round_trip, "samehost=1", "spin=0"),
             (Point("56 B", ("mode=pingpong", "payload=56"), 8_000),), key="p50_us", higher_is_better=False),
    Question("ping-pong-same-host-spinning", "Round trip over a Unix socket, loops that spin", "payload", "us (median)",
             Program("limit: asks the Unix socket again and again", "peer_limit", ("unix=1", "busy=1")),
             (_round_trip("muster, io_uring", "backend=uring", "samehost=1", "spin=1000"),),
             (Point("56 B", ("mode=pingpong", "payload=56"), 40_000),), key="p50_us", higher_is_better=False),
    Question("threads", "Threads of one process tell one peer, 64 bytes", "threads", "tells a second",
             _route("one thread, io_uring", "backend=uring", "threads=1"), _back_ends(_route),
             tuple(Point(str(k), (f"threads={k}",), 4_000_000) for k in (1, 2, 4, 8))),
    Question("senders", "Nodes of one process tell the entities of another, 64 bytes", "sending nodes", "tells a second",
             _proxies("one sender, io_uring", "backend=uring", "peers=1"), _back_ends(_proxies),
             tuple(Point(str(k), (f"peers={k}",), 4_000_000) for k in (1, 4, 16))),
    Question("peers", "One node tells the nodes of another process, 64 bytes", "receiving nodes", "tells a second",
             _flood("one peer, io_uring", "backend=uring", "actors=64", "nodes=1"), _back_ends(_flood, "actors=64"),
             tuple(Point(str(k), (f"nodes={k}",), 4_000_000) for k in (1, 4, 16, 64))),
    Question("recipients", "One node tells many recipients of another, 64 bytes", "recipients", "tells a second",
             _route("one recipient, io_uring", "backend=uring", "actors=1"), _back_ends(_route),
             tuple(Point(str(k), (f"actors={k}",), 4_000_000) for k in (1, 100, 4_000, 20_000))),
    Question("latency", "How late a tell comes, 64 bytes, at a share of the highest rate of each", "share of the own highest rate",
             "us (p99)", Program("limit: blocking sockets", "peer_limit", ("pin=0",)), _back_ends(_flood),
             tuple(Point(f"{round(100 * share)} %", ("payload=64",), 8_000_000, rate_share=share) for share in (0.1, 0.5, 0.8)),
             key="p99_us", higher_is_better=False),
)
