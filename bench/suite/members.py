# SPDX-License-Identifier: Apache-2.0
"""The benchmark `members`: what `tell_members` costs its sender, on io_uring and on epoll."""

import functools
from pathlib import Path
from typing import Callable

from . import messages, series, spread
from .markdown import table
from .method import Method, method_sentence
from .programs import machine, told_by
from .series import Result

NAME = "members"
_MEMBERS = 32
TITLE = f"`tell_members` to {_MEMBERS} processes, on io_uring and on epoll"
TARGETS = (messages.PROGRAM,)
_CASE = "tell_members"
_BACKENDS = {"io_uring": "uring", "epoll": "epoll"}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of members.json."""
    command = [str(build / messages.PROGRAM), f"members={_MEMBERS}", *method.window_words]
    sides = {side: functools.partial(told_by, [*command, f"backend={backend}"], method.seconds_max)
             for side, backend in _BACKENDS.items()}
    return {"question": NAME, "title": TITLE, "machine": machine(), "method": method.described,
            **series.measure({_CASE: sides}, method.rounds, say)}


def details(result: Result) -> str:
    def row(side: str) -> list[str]:
        def cell(key: str, scale: float, unit: str = "") -> str:
            """The program counts the copy for each member as a message."""
            return spread.cell([value * scale for value in series.values(result, _CASE, side, key)], unit)

        return [side, cell("msgs_per_s", 1 / _MEMBERS, "/s"), cell("sender_cpu_ns", _MEMBERS / 1000, " µs"),
                cell("system_calls_per_msg", _MEMBERS)]

    head = ["Back end", "Calls of `tell_members`", "Sender's CPU for each", "Sender's system calls for each"]
    return "\n\n".join([table(head, map(row, _BACKENDS)), method_sentence(result), *series.notes(result)])
