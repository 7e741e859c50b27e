# SPDX-License-Identifier: Apache-2.0
"""What the suite asks: each question is a chart. Its points are measured by themselves, each against the limit of its own."""

from dataclasses import dataclass
from typing import Optional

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


LIMIT = Program("limit: blocking sockets", "peer_limit")
URING = Program("muster, io_uring", "tell_throughput", ("backend=uring",), 0.4)
EPOLL = Program("muster, epoll", "tell_throughput", ("backend=epoll",), 0.4)
URING_BATCH = Program("muster, io_uring, tell_batch", "tell_throughput", ("backend=uring", "batch=64"), 0.6)
EPOLL_BATCH = Program("muster, epoll, tell_batch", "tell_throughput", ("backend=epoll", "batch=64"), 0.6)
LIMIT_UNIX = Program("limit: blocking Unix sockets", "peer_limit", ("unix=1",))
URING_UNIX = Program("muster, io_uring", "tell_throughput", ("backend=uring", "samehost=1"), 0.4)
EPOLL_UNIX = Program("muster, epoll", "tell_throughput", ("backend=epoll", "samehost=1"), 0.4)
LIMIT_TLS = Program("limit: OpenSSL and blocking sockets", "peer_tls_limit")
URING_TLS = Program("muster, io_uring", "tell_throughput", ("backend=uring", "tls=1"), 0.4)
EPOLL_TLS = Program("muster, epoll", "tell_throughput", ("backend=epoll", "tls=1"), 0.4)
URING_PLAIN = Program("muster, io_uring, not encrypted", "tell_throughput", ("backend=uring",), 0.4)
ASIO = Program("Asio, batched by hand", "peer_asio_batched")
ZEROMQ = Program("ZeroMQ", "peer_zeromq", (), 0.15)
CAF = Program("CAF", "peer_caf", (), 0.01)


def _sizes() -> tuple:
    sizes = ((64, "64 B", 12_000_000), (256, "256 B", 6_000_000), (KIB, "1 KiB", 2_000_000), (4 * KIB, "4 KiB", 500_000),
             (64 * KIB, "64 KiB", 40_000), (MIB, "1 MiB", 2_500), (100_000_000, "100 MB", 30))
    return tuple(Point(label, ("mode=stream", f"payload={size}"), n, n_min=min(100, max(2, n // 10))) for size, label, n in sizes)


QUESTIONS = (
    Question("tells", "One node tells another as fast as it can", "payload", "tells a second", LIMIT,
             (URING, EPOLL, URING_BATCH, EPOLL_BATCH, ASIO, ZEROMQ, CAF),
             _sizes()),
    Question("tells-same-host", "One node tells another of its host, over a Unix socket", "payload", "tells a second", LIMIT_UNIX,
             (URING_UNIX, EPOLL_UNIX), _sizes()),
    Question("tells-tls", "One node tells another over TLS", "payload", "tells a second", LIMIT_TLS,
             (URING_TLS, EPOLL_TLS, URING_PLAIN),
             tuple(Point(label, ("mode=stream", f"payload={size}"), n)
                   for size, label, n in ((64, "64 B", 8_000_000), (KIB, "1 KiB", 1_500_000), (64 * KIB, "64 KiB", 30_000)))),
    Question("ping-pong-tls", "Round trip of one tell over TLS, loops that sleep", "payload", "us (median)", LIMIT_TLS,
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "spin=0", "tls=1")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "spin=0", "tls=1")),
              Program("muster, io_uring, not encrypted", "tell_throughput", ("backend=uring", "spin=0"))),
             (Point("56 B", ("mode=pingpong", "payload=56"), 8_000),), key="p50_us", higher_is_better=False),
    Question("ping-pong", "Round trip of one tell, loops that sleep", "payload", "us (median)", LIMIT,
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "spin=0")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "spin=0")),
              ASIO, Program("ZeroMQ", "peer_zeromq"), Program("CAF", "peer_caf", (), 0.5)),
             (Point("56 B", ("mode=pingpong", "payload=56"), 8_000), Point("1 KiB", ("mode=pingpong", "payload=1024"), 8_000)),
             key="p50_us", higher_is_better=False),
    Question("ping-pong-spinning", "Round trip of one tell, loops that spin", "payload", "us (median)",
             Program("limit: asks the socket again and again", "peer_limit", ("busy=1",)),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "spin=1000")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "spin=1000"))),
             (Point("56 B", ("mode=pingpong", "payload=56"), 40_000),), key="p50_us", higher_is_better=False),
    Question("ping-pong-same-host", "Round trip of one tell over a Unix socket, loops that sleep", "payload", "us (median)", LIMIT_UNIX,
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "samehost=1", "spin=0")), EPOLL_UNIX),
             (Point("56 B", ("mode=pingpong", "payload=56"), 8_000),), key="p50_us", higher_is_better=False),
    Question("ping-pong-same-host-spinning", "Round trip of one tell over a Unix socket, loops that spin", "payload", "us (median)",
             Program("limit: asks the Unix socket again and again", "peer_limit", ("unix=1", "busy=1")),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "samehost=1", "spin=1000")),),
             (Point("56 B", ("mode=pingpong", "payload=56"), 40_000),), key="p50_us", higher_is_better=False),
    Question("threads", "Threads of one process tell one peer, 64 bytes", "threads", "tells a second",
             Program("one thread, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "pin=0", "threads=1")),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "pin=0")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "mode=stream", "payload=64", "pin=0"))),
             tuple(Point(str(k), (f"threads={k}",), 4_000_000) for k in (1, 2, 4, 8))),
    Question("senders", "Processes tell one, 64 bytes", "sending processes", "tells a second",
             Program("one sender, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "pin=0", "senders=1")),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "pin=0")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "mode=stream", "payload=64", "pin=0"))),
             tuple(Point(str(k), (f"senders={k}",), 4_000_000) for k in (1, 4, 16))),
    Question("peers", "One process tells many in turn, 64 bytes", "receiving processes", "tells a second",
             Program("one peer, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "pin=0", "peers=1")),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "pin=0")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "mode=stream", "payload=64", "pin=0"))),
             tuple(Point(str(k), (f"peers={k}",), 4_000_000) for k in (1, 4, 16, 64))),
    Question("recipients", "One node tells many recipients of another in turn, 64 bytes", "recipients", "tells a second",
             Program("one recipient, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64", "paths=1")),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "mode=stream", "payload=64")),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "mode=stream", "payload=64"))),
             tuple(Point(str(k), (f"paths={k}",), 4_000_000) for k in (1, 100, 4_000, 20_000))),
    Question("latency", "How late a tell comes, 64 bytes, at a share of the highest rate of each", "share of the own highest rate",
             "us (p99)", Program("limit: blocking sockets", "peer_limit", ("pin=0",)),
             (Program("muster, io_uring", "tell_throughput", ("backend=uring", "pin=0"), 0.4),
              Program("muster, epoll", "tell_throughput", ("backend=epoll", "pin=0"), 0.4)),
             tuple(Point(f"{round(100 * share)} %", ("payload=64",), 8_000_000, rate_share=share) for share in (0.1, 0.5, 0.8)),
             key="p99_us", higher_is_better=False),
)
