# SPDX-License-Identifier: Apache-2.0
"""The hosts of a run, taken together: their agents, CPUs and counters."""

import contextlib
import time
from dataclasses import dataclass
from typing import Any, Iterator, Optional

from .launcher import Connection, Host
from .saturation import CpuHistory, CpuSample

FIRST_PORT = 21000  # of the nodes; below Linux's ephemeral ports


@dataclass(frozen=True)
class Usage:
    """Totals of all nodes, or the difference of two such totals."""

    seconds: float
    cpu_seconds: float
    bytes: float
    packets: float

    def __sub__(self, other: "Usage") -> "Usage":
        return Usage(self.seconds - other.seconds, self.cpu_seconds - other.cpu_seconds,
                     self.bytes - other.bytes, self.packets - other.packets)

    def beyond(self, idle: "Usage") -> "Usage":
        """Without what an idle cluster uses in the same time. Noise can make it negative, and cancels in a sum."""
        share = self.seconds / idle.seconds
        return self - Usage(0, share * idle.cpu_seconds, share * idle.bytes, share * idle.packets)


class Testbed:
    def __init__(self, connections: list[Connection], programs: list[str]) -> None:
        self.connections = connections
        self._descriptions = self.call_all("describe", programs)
        self._histories = [CpuHistory(description["cores"]) for description in self._descriptions]
        self.cores: int = sum(description["cores"] for description in self._descriptions)
        # Each host gets the same number of nodes.
        self.memory_mb: float = len(connections) * min(one["available_bytes"] for one in self._descriptions) / 1e6

    def describe(self) -> list[dict[str, Any]]:
        """Each round trip is to the next host, and from the last to the first. No node may run meanwhile."""
        hosts = []
        for (one, description), following in zip(self._described(), [*self.connections[1:], self.connections[0]]):
            host_time = one.call("poll")["cpu"][-1][0]
            hosts.append({"name": one.host.name, "address": one.host.address,
                          **{key: description[key] for key in ("cores", "cpu", "kernel")},
                          "round_trip_ms": one.call("round_trip_ms", following.host.address, FIRST_PORT),
                          "clock_offset_s": host_time - one.clock.to_driver(host_time),
                          "clock_error_s": one.clock.error(host_time)})
        return hosts

    def host_without(self, program: str) -> Optional[str]:
        return next((one.host.name for one, description in self._described()
                     if program in description["missing"]), None)

    def call_each(self, name: str, arguments: list[list[Any]]) -> list[Any]:
        """Sends each host its own argument. The hosts work at the same time."""
        for connection, argument in zip(self.connections, arguments):
            connection.send(name, argument)
        return [connection.receive() for connection in self.connections]

    def call_all(self, *request: Any) -> list[Any]:
        for connection in self.connections:
            connection.send(*request)
        return [connection.receive() for connection in self.connections]

    def poll(self) -> Iterator[tuple[Connection, Any]]:
        """Asks one host at a time, which keeps the round trips short for the clocks."""
        for connection, history in zip(self.connections, self._histories):
            reply = connection.call("poll")
            for host_time, idle, throttled in reply["cpu"]:
                history.add(CpuSample(connection.clock.to_driver(host_time), idle, throttled))
            yield connection, reply

    def busiest(self, begin: float, end: float) -> float:
        return max(history.busiest(begin, end) for history in self._histories)

    def usage(self) -> Usage:
        cpu_seconds, sent_bytes, packets = map(sum, zip(*self.call_all("usage")))
        return Usage(time.monotonic(), cpu_seconds, sent_bytes, packets)

    def _described(self) -> Iterator[tuple[Connection, Any]]:
        return zip(self.connections, self._descriptions)


@contextlib.contextmanager
def open_testbed(hosts: list[Host], programs: list[str]) -> Iterator[Testbed]:
    with contextlib.ExitStack() as stack:
        yield Testbed([stack.enter_context(contextlib.closing(Connection(host))) for host in hosts], programs)
