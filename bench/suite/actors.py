# SPDX-License-Identifier: Apache-2.0
"""The benchmark `actors`: the traffic of an actor system through muster's public API, and through other libraries."""

import functools
import operator
import os
import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Optional, Sequence

from . import erlang, rounds
from .programs import RUN_SECONDS_MAX, machine, told_by

NAME = "actors"
TITLE = "Actor traffic through the public API, beside a program without a library, ZeroMQ, CAF and Erlang"
WINDOW_MS = 1000
QUICK_ACTORS_MAX = 1000

Run = dict[str, float]  # the line that a program prints


@dataclass(frozen=True)
class Library:
    name: str
    file: str  # in the build directory
    words: tuple[str, ...] = ()
    # If not 0, the program has no actors and no timed window, and sends this many messages for each ms of the window.
    messages_per_ms: int = 0
    # Settings that the library's users would try. A pilot run chooses the fastest on this machine.
    tunings: tuple[str, ...] = ("",)


_HALF_THE_CORES = max(1, len(os.sched_getaffinity(0)) // 2)
_NO_SPINNING = "+sbwt none +sbwtdcpu none +sbwtdio none"
_NAGLE = "-kernel dist_nodelay false"

BASELINE = Library("ideal", "bench/peers/peer_ideal")
ZEROMQ = Library("ZeroMQ", "bench/peers/peer_zeromq", messages_per_ms=2_000)
CAF = Library("CAF", "bench/peers/peer_caf_actors", tunings=(
    "", f"schedulers={_HALF_THE_CORES} workers=0", f"schedulers={_HALF_THE_CORES} workers=0 sharing=1",
    f"schedulers={2 * _HALF_THE_CORES} workers=1 sharing=1"))
ERLANG = Library("Erlang", "bench/peers/erlang_actors.beam", tunings=(
    "", f"+S {_HALF_THE_CORES}", f"+S {_HALF_THE_CORES} {_NAGLE}", f"{_NO_SPINNING} {_NAGLE}"))
MUSTER = (Library("io_uring", "bench/actor_workloads", ("backend=uring",)),
          Library("epoll", "bench/actor_workloads", ("backend=epoll",)))
# The like of the actor peers: each handler has a mailbox, and runs on another thread than the sockets.
MAILBOXES = Library("mailboxes", "bench/actor_workloads", ("backend=uring", "workers=1"))
ACTOR_PEERS = (CAF, ERLANG)
LIBRARIES = (BASELINE, *MUSTER, MAILBOXES, *ACTOR_PEERS, ZEROMQ)


@dataclass(frozen=True)
class Workload:
    name: str
    actors: int
    words: tuple[str, ...] = ()  # see actor_traffic.hpp and actor_workloads.cpp
    peers: tuple[Library, ...] = ACTOR_PEERS
    traffic: tuple[str, ...] = ()  # words that shape the messages, and so apply to the baseline too
    file: str = ""  # muster's program, if it is not the library's own
    payload_bytes: int = 64  # the mean, for the libraries without actors
    half_load_of: str = ""  # each library is paced at half of its own rate in that workload
    pilot: str = "actor-1k"  # the workload on which the peers are tuned for this one


WORKLOADS = (
    Workload("route-1", 1, ("api=route",), (ZEROMQ,)),
    Workload("route-1k", 1000, ("api=route",), ()),
    Workload("sink-1k", 1000, ("api=sink",), ()),
    Workload("incarnation-1k", 1000, ("api=sink", "incarnation=1"), ()),
    Workload("sender-1k", 1000, ("api=sink", "incarnation=1", "sender=1"), ()),
    Workload("temporary-1k", 1000, ("api=sink", "incarnation=1", "sender=1", "temporary=1"), ()),
    Workload("incarnation-1m", 1_000_000, ("api=sink", "incarnation=1"), ()),
    Workload("actor-1", 1, (), (*ACTOR_PEERS, ZEROMQ)),
    Workload("actor-1k", 1000),
    Workload("actor-100k", 100_000),
    Workload("actor-1m", 1_000_000, (), ()),
    Workload("zipf-100k", 100_000, traffic=("zipf=1",)),
    Workload("threads-1k", 1000, ("threads=4",)),
    Workload("mixed-1k", 1000, traffic=("mixed=1",), payload_bytes=174),
    Workload("typed-1k", 1000, ("api=typed",), ()),
    Workload("traced-1k", 1000, ("trace=1",), ()),
    Workload("entity-100k", 100_000, (), (), file="bench/entity_tells"),
    Workload("peers-1k", 1024, ("nodes=32",), ()),
    Workload("peers-ask-1k", 1024, ("nodes=32", "asks=32"), ()),
    Workload("ask-1k", 1000, ("asks=1000",), pilot="ask-1k"),
    Workload("latency-1k", 1000, half_load_of="actor-1k"),
)
TARGETS = (*(library.file for library in LIBRARIES), *(workload.file for workload in WORKLOADS if workload.file))
# The published form has no peers, because `patterns` compares with them.
PUBLISHED = ("actor-1k", "actor-100k", "peers-ask-1k")
PUBLISHED_TARGETS = (BASELINE.file, MAILBOXES.file)


@dataclass(frozen=True)
class Method:
    rounds: int
    window_ms: int
    quick: bool = False  # few actors, so the figures mean nothing
    published: bool = False  # only the cases that the documentation shows

    @property
    def warmup_ms(self) -> int:
        return self.window_ms // 3

    @property
    def window_words(self) -> list[str]:
        return [f"warmup_ms={self.warmup_ms}", f"window_ms={self.window_ms}"]

    @property
    def seconds_max(self) -> float:
        """After which a run counts as hung."""
        return 45 + 4 * self.window_ms / 1000

    @property
    def described(self) -> dict[str, Any]:
        return {**vars(self), "warmup_ms": self.warmup_ms}


def selected(names: Sequence[str]) -> list[Workload]:
    """The named workloads and those whose rate they need; all if no name is given."""
    needed = {*names, *(workload.half_load_of for workload in WORKLOADS if workload.name in names)}
    return [workload for workload in WORKLOADS if not names or workload.name in needed]


class Benchmark:
    """One run. A library that is missing or fails is recorded as such, and the others go on."""

    def __init__(self, build: Path, method: Method) -> None:
        self._build = build
        self._method = method
        self._results: dict[str, dict[str, Any]] = {}
        self._pilots: dict[str, dict[str, dict[str, float]]] = {}  # the rate by library, workload and tuning

    def measure(self, workloads: Sequence[Workload], say: Callable[[str], None]) -> dict[str, Any]:
        """Returns the content of actors.json. Raises rounds.Failed if the baseline fails."""
        hardware = machine()
        for workload in workloads:
            say(workload.name)
            self._results[workload.name] = self._measure(workload)
        return {"question": NAME, "title": TITLE, "machine": hardware,
                "method": self._method.described,
                "not_installed": [library.name for library in LIBRARIES
                                  if not self._is_built(library) and not self._method.published],
                "pilots": self._pilots, "workloads": self._results}

    def _is_built(self, library: Library) -> bool:
        return (self._build / library.file).is_file()

    def _measure(self, workload: Workload) -> dict[str, Any]:
        failed: dict[str, str] = {}

        def attempt(library: Library) -> Run:
            try:
                if library.name not in failed:
                    return self._run(library, workload, self._fastest_tuning(library, workload.pilot))
            except (rounds.Failed, OSError) as error:
                failed[library.name] = str(error)
            return {"msgs_per_s": 0}

        own = (*MUSTER, MAILBOXES) if set(ACTOR_PEERS) & set(workload.peers) else MUSTER
        peers = () if self._method.published else tuple(filter(self._is_built, workload.peers))
        sides = [rounds.Side(library.name, functools.partial(attempt, library)) for library in (*own, *peers)]
        baseline = rounds.Side(BASELINE.name, lambda: self._run(BASELINE, workload))
        measured, repeated = rounds.measure(baseline, sides, operator.itemgetter("msgs_per_s"), self._method.rounds)
        return {"libraries": {side.name: _summary(side) for side in measured if side.name not in failed},
                "failed": failed, "rounds_repeated": repeated}

    def _fastest_tuning(self, library: Library, pilot: str) -> str:
        if len(library.tunings) == 1:
            return library.tunings[0]
        rates = self._pilots.setdefault(library.name, {})
        if pilot not in rates:
            workload = next(workload for workload in WORKLOADS if workload.name == pilot)
            rates[pilot] = {tuning: self._run(library, workload, tuning)["msgs_per_s"] for tuning in library.tunings}
        return max(library.tunings, key=rates[pilot].__getitem__)

    def _run(self, library: Library, workload: Workload, tuning: str = "") -> Run:
        path = self._build / (workload.file if workload.file and library in MUSTER else library.file)
        words = [*library.words, *self._words(library, workload)]
        if library is ERLANG:
            return erlang.run(path.parent, tuning.split(), words)
        return told_by([str(path), *tuning.split(), *words], RUN_SECONDS_MAX)

    def _words(self, library: Library, workload: Workload) -> list[str]:
        method = self._method
        if library.messages_per_ms:
            return [f"payload={workload.payload_bytes}", f"n={library.messages_per_ms * method.window_ms}"]
        actors = min(workload.actors, QUICK_ACTORS_MAX) if method.quick else workload.actors
        traffic = [f"actors={actors}", *workload.traffic]
        if library is BASELINE:
            return [*traffic, *method.window_words]
        words = [*traffic, *workload.words, *method.window_words]
        if workload.half_load_of:
            full_load: Optional[Run] = self._results[workload.half_load_of]["libraries"].get(library.name)
            if full_load is None:
                raise rounds.Failed(f"{workload.half_load_of} has no rate to halve")
            words.append(f"rate={max(1, int(full_load['msgs_per_s'] / 2))}")
        return words


def _summary(side: rounds.Measured) -> dict[str, Any]:
    """The median of every figure, the share of the baseline, and the rounds themselves."""
    figures = ("msgs_per_s", "cpu_ns_per_msg", "sender_cpu_ns", "receiver_cpu_ns", "loop_cpu_ns", "p50_us", "p99_us",
               "receive_ms_max")
    medians = {key: statistics.median(run[key] for run in side.runs) for key in figures if key in side.runs[0]}
    return {**medians, "share": side.ratio, "share_min": side.ratio_min, "share_max": side.ratio_max, "runs": side.runs}


def failures(result: dict[str, Any]) -> list[str]:
    """One line for each library that failed in a workload."""
    return [f"{name}, {library}: {why}" for name, workload in result["workloads"].items()
            for library, why in workload["failed"].items()]
