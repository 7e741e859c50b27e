# SPDX-License-Identifier: Apache-2.0
"""Reads the file that callgrind writes for one thread."""

import re
from collections import Counter
from dataclasses import dataclass, field
from typing import Iterable, Optional

# The program turns the instrumentation on after its warm-up.
OPTIONS = ("--tool=callgrind", "--quiet", "--instr-atstart=no", "--separate-threads=yes", "--collect-systime=yes",
           "--compress-strings=no", "--vgdb=no")

_ALLOCATORS = {"malloc", "calloc", "realloc", "aligned_alloc", "memalign", "posix_memalign"}
_SENDS = {"send", "sendto", "sendmsg", "sendmmsg", "writev"}
# These are system calls only under valgrind, which hides the vDSO.
_CLOCKS = {"clock_gettime", "gettimeofday", "time"}
_ROLE = re.compile(r"runs_as<.*::(\w+)>")  # see bench/node_pair.cpp
_C_NAME = re.compile(r"_*(?:libc_)?(\w*)")  # drops the version, and callgrind's depth of recursion


@dataclass
class Thread:
    role: Optional[str] = None
    counts: Counter[str] = field(default_factory=Counter)  # instructions, allocations, system_calls and sends


def _c_name(function: str) -> str:
    match = _C_NAME.match(function)
    return match[1] if match and "(" not in function else ""


def read(lines: Iterable[str]) -> Thread:
    thread = Thread()
    events: list[str] = []
    function = callee = ""
    is_inclusive = False  # the line after calls= has the callee's cost, which counts there
    for line in lines:
        key, _, value = line.rstrip("\n").partition("=")
        if line.startswith("events:"):
            events = line.split()[1:]
        elif key == "fn":
            function = _c_name(value)
            if role := _ROLE.search(value):
                thread.role = role[1]
        elif key == "cfn":
            callee = _c_name(value)
        elif key == "calls":
            is_inclusive = True
            for name, functions in (("allocations", _ALLOCATORS), ("sends", _SENDS)):
                if callee in functions and function not in functions:
                    thread.counts[name] += int(value.split()[0])
        elif line[:1].isdigit() or line.startswith(("+", "-", "*")):
            if not is_inclusive:
                costs = dict(zip(events, map(int, line.split()[1:])))
                thread.counts["instructions"] += costs.get("Ir", 0)
                thread.counts["system_calls"] += 0 if function in _CLOCKS else costs.get("sysCount", 0)
            is_inclusive = False
    return thread
