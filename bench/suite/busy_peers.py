# SPDX-License-Identifier: Apache-2.0
"""The benchmark `busy-peers`: a node's CPU time and instructions per message on both back ends, by its busy peers."""

import shutil
import statistics
from pathlib import Path
from typing import Callable

from . import callgrind, series, spread
from .actors import Method
from .markdown import figure, table
from .programs import RUN_SECONDS_MAX, machine, told_by
from .rounds import Failed
from .series import Result

NAME = "busy-peers"
TITLE = "CPU per message on io_uring and epoll, with 1 to 256 busy peers"

_PROGRAM = "bench/busy_peers/busy_peers"
TARGETS = (_PROGRAM,)

_ASKS = "asks of 64 B"
_TOPIC = "topic, 64 B"
_TRAFFIC = {_ASKS: ("mode=asks", "bytes=64"), _TOPIC: ("mode=topic", "bytes=64"),
            "tells to all, 64 B": ("mode=tells", "bytes=64"), "asks of 64 KiB": ("mode=asks", "bytes=65536")}
_TOPIC_PEERS_MAX = 64  # as in bench/busy_peers/main.cpp
_PEERS = (1, 4, 32, 128, 256)
_PUBLISHED_PEERS = (1, 32, 256)
_COUNTED_PEERS = (1, 32)
_COUNTED_ASKS = 1600
_QUICK_PEERS = (2,)
# The sides stay up between rounds, so they can alternate faster than the machine's speed drifts.
_WINDOW_DIVISOR = 25

Cases = dict[str, list[str]]  # the program's words, by label


def _cases(traffic: str, peers: int) -> Cases:
    if traffic == _TOPIC and peers > _TOPIC_PEERS_MAX:
        return {}
    label = f"{traffic}, {peers} {'peer' if peers == 1 else 'peers'}"
    words = [*_TRAFFIC[traffic], f"peers={peers}"]
    return {label: [*words, "tls=0"], f"{label}, TLS": [*words, "tls=1"]}


def _count(command: list[str], profiles: Path) -> dict[str, dict[str, float]]:
    """Per ask, by back end. Leaves a file for each back end in `profiles`."""
    shutil.rmtree(profiles, ignore_errors=True)
    profiles.mkdir(parents=True)
    sides = told_by(["valgrind", *callgrind.OPTIONS, "--separate-threads=no",
                     f"--callgrind-out-file={profiles.resolve()}/%p", *command, "raw=0", "rounds=1"], RUN_SECONDS_MAX)
    counts = {}
    for side, (run,) in sides.items():
        dump = profiles / f"{run['pid']}.1"
        if not dump.is_file():
            raise Failed(f"callgrind counted nothing; build {_PROGRAM} again, with valgrind/callgrind.h installed")
        with dump.rename(profiles / side).open(encoding="utf-8", errors="replace") as lines:
            counts[side] = {name: value / run["n"] for name, value in callgrind.read(lines).counts.items()}
    return counts


def measure(build: Path, method: Method, say: Callable[[str], None], profiles: Path) -> Result:
    """Returns the content of busy-peers.json, without counts if valgrind is missing. Raises rounds.Failed."""
    program = str(build / _PROGRAM)
    window_ms = max(1, method.window_ms // _WINDOW_DIVISOR)
    result: Result = {"question": NAME, "title": TITLE, "machine": machine(), "runs": {}, "counts": {},
                      "method": {**vars(method), "window_ms": window_ms}}
    for traffic in _TRAFFIC:
        for peers in _QUICK_PEERS if method.quick else _PUBLISHED_PEERS if method.published else _PEERS:
            for label, words in _cases(traffic, peers).items():
                say(label)
                result["runs"][label] = told_by([program, *words, f"rounds={method.rounds}", f"window_ms={window_ms}"],
                                                RUN_SECONDS_MAX)
    for peers in _COUNTED_PEERS if shutil.which("valgrind") and not method.quick else ():
        for label, words in _cases(_ASKS, peers).items():
            say(f"{label}, under callgrind")
            result["counts"][label] = _count([program, *words, f"count={_COUNTED_ASKS // peers}"],
                                             profiles / NAME / "-".join(words[2:]))
    return result


def _times(result: Result) -> str:
    def cells(label: str, prefix: str) -> list[str]:
        epoll, uring = (series.values(result, label, prefix + side, "cpu_us") for side in ("epoll", "uring"))
        medians = (f"{figure(statistics.median(values))} µs" if values else "" for values in (epoll, uring))
        return [*medians, spread.cell(spread.ratios(uring, epoll), digits=2)]

    def copied(label: str) -> str:
        part, whole = (sum(series.values(result, label, "uring", key)) for key in ("copied_bytes", "received_bytes"))
        return f"{100 * part / whole:.0f} %"

    return table(["CPU per message", "epoll", "io_uring", "Ratio within a round", "Copied", "Raw epoll", "Raw io_uring",
                  "Raw ratio"],
                 ([label, *cells(label, ""), copied(label), *cells(label, "raw ")] for label in result["runs"]))


def _counts(result: Result) -> str:
    if not result["counts"]:
        return "Instructions were not counted: that needs valgrind, and a run without `--quick`."
    return table(["Per ask", "Back end", "Instructions", "Allocations", "System calls"],
                 ([label, side.replace("uring", "io_uring"), figure(counts["instructions"]),
                   *(f"{counts.get(name, 0):.2f}" for name in ("allocations", "system_calls"))]
                  for label, sides in result["counts"].items() for side, counts in sides.items()))


def details(result: Result) -> str:
    method = result["method"]
    return "\n\n".join([f"Medians of {method['rounds']} rounds of about {method['window_ms']} ms, "
                        "and of at least two messages for each peer.", _times(result), _counts(result)])
