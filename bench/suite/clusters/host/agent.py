# SPDX-License-Identifier: Apache-2.0
"""Serves the driver's requests on stdin and stdout, one line of JSON each. It ends its nodes when stdin closes."""

import errno
import json
import os
import resource
import signal
import socket
import statistics
import sys
import time
from typing import Any, Optional

from . import counters
from .processes import Processes

_SIGNALS = {"SIGKILL": signal.SIGKILL, "SIGSTOP": signal.SIGSTOP, "SIGCONT": signal.SIGCONT}
_SAMPLE_SECONDS = 0.1
_ROUND_TRIPS = 9


def _cpu_sample() -> tuple[float, float, float]:
    return time.monotonic(), counters.idle_seconds(), counters.throttled_seconds()


class Agent:
    """Each public method is a request."""

    def __init__(self, address: str) -> None:
        self._interfaces = counters.interfaces_of(address)
        self._nodes = Processes()
        self._cpu_samples: list[tuple[float, float, float]] = []  # taken in act(), until the next poll()

    def describe(self, programs: list[str]) -> dict[str, Any]:
        return {"cores": counters.cores(), "available_bytes": counters.available_bytes(),
                "cpu": counters.cpu_model(), "kernel": os.uname().release,
                "missing": [program for program in programs if not os.access(program, os.X_OK)]}

    def round_trip_ms(self, address: str, port: int) -> Optional[float]:
        """The median time until a connection to a port without a listener is refused. None if no refusal comes."""
        times = []
        for _ in range(_ROUND_TRIPS):
            with socket.socket() as probe:
                probe.settimeout(1)
                began = time.monotonic()
                if probe.connect_ex((address, port)) != errno.ECONNREFUSED:
                    return None
                times.append(time.monotonic() - began)
        return 1000 * statistics.median(times)

    def spawn(self, commands: list[tuple[int, list[str]]]) -> None:
        for port, command in commands:
            self._nodes.spawn(port, command)

    def act(self, steps: list[tuple[float, int, str]]) -> list[float]:
        """Takes each step at its delay from now: a fault, or else a command to the node. Returns when each began."""
        began = time.monotonic()
        sample_at = began + _SAMPLE_SECONDS  # the driver cannot poll meanwhile
        times = []
        for delay, port, action in steps:
            while sample_at <= max(began + delay, time.monotonic()):
                time.sleep(max(0.0, sample_at - time.monotonic()))
                self._cpu_samples.append(_cpu_sample())
                sample_at = time.monotonic() + _SAMPLE_SECONDS
            if (wait := began + delay - time.monotonic()) > 0:
                time.sleep(wait)
            times.append(time.monotonic())
            if action in _SIGNALS:
                self._nodes.signal(port, _SIGNALS[action])
            else:
                self._nodes.write(port, action)
        return times

    def poll(self) -> dict[str, Any]:
        samples, self._cpu_samples = self._cpu_samples, []
        return {"cpu": [*samples, _cpu_sample()], "events": self._nodes.new_events(), "exits": self._nodes.reap()}

    def usage(self) -> tuple[float, int, int]:
        return self._nodes.cpu_seconds(), *counters.sent(self._interfaces)

    def uring_nodes(self) -> int:
        return self._nodes.count_with_ring()

    def reset(self) -> None:
        self.close()
        self._nodes = Processes()

    def close(self) -> None:
        self._nodes.close()


def _reply(**fields: Any) -> None:
    print(json.dumps({**fields, "time": time.monotonic()}), flush=True)


def serve(address: str) -> None:
    for number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(1))
    descriptors_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors_max, descriptors_max))
    try:
        agent = Agent(address)
    except OSError as error:
        _reply(error=str(error))
        return
    try:
        _reply(result=None)
        for line in sys.stdin:
            name, *arguments = json.loads(line)
            try:
                _reply(result=getattr(agent, name)(*arguments))
            except OSError as error:
                _reply(error=str(error))
    finally:
        agent.close()
