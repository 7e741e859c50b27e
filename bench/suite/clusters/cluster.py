# SPDX-License-Identifier: Apache-2.0
"""One running cluster: starts its nodes, acts on them, and collects what they report."""

import itertools
import time
from pathlib import Path
from typing import Callable, Iterable, NamedTuple, Union

from .delays import NEVER
from .launcher import Connection
from .observations import Observations
from .outcomes import OUT_OF_TIME, Outcome, failed, marked
from .plans import Plan
from .saturation import STRETCH_SECONDS, is_saturated
from .systems import System
from .testbed import FIRST_PORT, Testbed

SEEDS = 3
POLL_SECONDS = 0.05
# Full CPUs this long before a failure may be its cause: a resolver decides after 20 s and more.
_CAUSE_SECONDS = 40
_LARGE_TRIALS_MAX = 3


class Broken(Exception):
    """The cluster has lost a node or does not agree, so nothing more can be measured on it."""


class OutOfTime(Exception):
    """The plan's time is used up."""


class Step(NamedTuple):
    delay: float
    node: int
    action: str  # a fault, or a command of systems.py


class Cluster:
    def __init__(self, testbed: Testbed, system: System, build: Path, size: int, plan: Plan, deadline: float) -> None:
        self.testbed = testbed
        self.system = system
        self.size = size
        self.plan = plan
        self.seen = Observations()
        self.members: list[int] = []  # the healthy ones, seeds first
        self.lost: list[str] = []  # why each member that should still run has exited
        self.clock_error = 0.0  # the largest of any time that was converted, in seconds
        self.began = time.monotonic()
        self.calm_at = self.began  # the end of a steady window with CPU time to spare; earlier load caused no failure
        self._build = build
        self._deadline = deadline
        self._ports = itertools.count(FIRST_PORT)
        self._expected_to_run: set[int] = set()

    @property
    def agreement_seconds_max(self) -> float:
        return self.plan.patience * (10 + self.size / 10)

    @property
    def change_seconds_max(self) -> float:
        return self.plan.patience * (3 + self.size / 50)

    @property
    def reaction_seconds_max(self) -> float:
        """To a failure."""
        return self.plan.patience * self.time_factor * 45

    @property
    def time_factor(self) -> float:
        """Lengthens the waits for gossip in a large cluster."""
        return max(1, self.size / 500)

    @property
    def trials(self) -> int:
        return self.plan.trials if self.time_factor == 1 else min(self.plan.trials, _LARGE_TRIALS_MAX)

    def address_of(self, node: int) -> str:
        return f"{self._connection_of(node).host.address}:{node}"

    def nanoseconds_at(self, node: int, driver_time: float) -> int:
        """The time on that node's clock."""
        return round(1e9 * self._connection_of(node).clock.to_host(driver_time))

    def load_processes(self, count: int) -> list[int]:
        """Starts processes that wait for `start`, so that no measurement includes loading a program."""
        nodes = list(itertools.islice(self._ports, count))
        seeds = [self.address_of(FIRST_PORT + i) for i in range(SEEDS)]
        system = self.system.after_start() if self.members else self.system
        self._expected_to_run.update(nodes)
        self.testbed.call_each("spawn", [
            [(node, system.command(self._build, self.address_of(node), seeds))
             for node in nodes if self._connection_of(node) is connection] for connection in self.testbed.connections])
        if not self.wait(lambda: self.all_reported("loaded", [0], nodes), self.agreement_seconds_max):
            raise Broken("the processes did not load")
        return nodes

    def join(self, nodes: list[int], gap_seconds: float = 0) -> list[float]:
        self.members += nodes
        return self.act([Step(i * gap_seconds, node, "start") for i, node in enumerate(nodes)])

    def retire(self, steps: list[Step]) -> list[float]:
        """As act(), for steps after which their nodes are no healthy members."""
        for step in steps:
            self.members.remove(step.node)
            self._expected_to_run.discard(step.node)
        times = self.act(steps)
        for step, began in zip(steps, times):
            self.seen.retire(step.node, began - 2 * self.clock_error)
        return times

    def thaw(self, node: int, recovery_seconds: float) -> None:
        """Continues a frozen node, which is a healthy member again after this time."""
        self._expected_to_run.add(node)
        self.command([node], "SIGCONT")
        self.sleep(recovery_seconds)
        self.members.append(node)
        self.await_agreement()
        self.seen.recover(node, time.monotonic())

    def dispose(self, nodes: list[int]) -> None:
        """Ends nodes that are no healthy members, and waits until the cluster has removed them."""
        self.command(nodes, "SIGKILL")
        if self.system.NEEDS_DOWN:
            self.act([Step(0, self.members[0], f"down {self.address_of(node)}") for node in nodes])
        self.wait(lambda: all(self.seen.views[member].isdisjoint(nodes) for member in self.members),
                  self.agreement_seconds_max)

    def replace(self, retired: list[int]) -> None:
        self.dispose(retired)
        self.join(self.load_processes(len(retired)))
        self.await_agreement()

    def command(self, nodes: Iterable[int], action: str) -> list[float]:
        return self.act([Step(0, node, action) for node in nodes])

    def act(self, steps: list[Step]) -> list[float]:
        """Returns when each step began, after the last. The hosts keep the schedule, whose delays must ascend."""
        connections = self.testbed.connections
        shares = [[step for step in steps if self._connection_of(step.node) is one] for one in connections]
        self.poll()
        if steps and time.monotonic() + steps[-1].delay > self._deadline:
            raise OutOfTime
        times = {one: iter(reply) for one, reply in zip(connections, self.testbed.call_each("act", shares))}
        return [self._to_driver(one, next(times[one])) for one in (self._connection_of(step.node) for step in steps)]

    def poll(self) -> None:
        for connection, reply in self.testbed.poll():
            for line in reply["events"].splitlines():
                nanoseconds, observer, kind, subject, value = line.split()
                self.seen.add(self._to_driver(connection, int(nanoseconds) / 1e9), int(observer), kind, int(subject),
                              int(value, 0))
            self.lost += [why for node, why in reply["exits"] if node in self._expected_to_run]
        if self.lost:
            raise Broken(f"a node exited with {self.lost[0]}")
        if time.monotonic() > self._deadline:
            raise OutOfTime

    def wait(self, is_done: Callable[[], bool], seconds_max: float) -> bool:
        end = time.monotonic() + seconds_max
        while True:
            self.poll()
            if is_done():
                return True
            if (left := end - time.monotonic()) <= 0:
                return False
            time.sleep(min(POLL_SECONDS, left))

    def sleep(self, seconds: float) -> None:
        self.wait(lambda: False, seconds)

    def has_spare_cpu(self) -> bool:
        """Whether all hosts had some just now."""
        now = time.monotonic()
        return not is_saturated(self.testbed.busiest(now - 1.5 * STRETCH_SECONDS, now))

    def all_reported(self, kind: str, subjects: Iterable[int], observers: list[int]) -> bool:
        return all(max(self.seen.times(kind, subject, observers)) < NEVER for subject in subjects)

    def delay_of(self, kind: str, subject: int, began: float) -> float:
        """The seconds from a fault until the first healthy member reported this event, or NEVER."""
        error = 2 * self.clock_error  # by which an event may seem to precede its cause
        return max(0.0, self.seen.first_report(kind, subject, began - error) - began)

    def disagreeing(self) -> list[int]:
        members = set(self.members)
        return [node for node in self.members if self.seen.views[node] != members]

    def await_agreement(self) -> None:
        """Between measurements: waits until each member knows exactly the members, and helps those that lag."""
        end = time.monotonic() + self.agreement_seconds_max
        while not self.wait(lambda: not self.disagreeing(), max(2, self.size / 150)):
            if time.monotonic() > end:
                raise Broken(f"{len(self.disagreeing())} nodes do not agree on the members")
            if self.system.NEEDS_SYNC:
                self.command(self.disagreeing(), "sync")

    def outcome_of(self, error: Union[Broken, OutOfTime]) -> Outcome:
        """The mark of a measurement that has just ended with this error."""
        if isinstance(error, OutOfTime):
            return marked(OUT_OF_TIME, "the benchmark had no more time for this cluster")
        now = time.monotonic()
        return failed(str(error), self.testbed.busiest(max(self.calm_at, now - _CAUSE_SECONDS), now))

    def _connection_of(self, node: int) -> Connection:
        return self.testbed.connections[(node - FIRST_PORT) % len(self.testbed.connections)]

    def _to_driver(self, connection: Connection, host_time: float) -> float:
        self.clock_error = max(self.clock_error, connection.clock.error(host_time))
        return connection.clock.to_driver(host_time)
