# SPDX-License-Identifier: Apache-2.0
"""The node processes of one cluster on this host."""

import os
import signal
import subprocess
import tempfile
from pathlib import Path

from . import counters

_NICENESS = 10  # nodes that fill the CPUs must not starve the agent and the driver


def _prepare_node() -> None:
    os.setpgrp()
    os.nice(_NICENESS)


class Processes:
    """Nodes append their events to one file, so that an event wakes no other process."""

    def __init__(self) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="muster-bench-")
        self._event_writer = Path(self._folder.name, "events").open("ab")
        self._event_reader = Path(self._folder.name, "events").open("rb")
        self._partial_line = b""
        self._running: dict[int, subprocess.Popen[bytes]] = {}  # by port
        self._reaped_cpu_seconds = 0.0

    def spawn(self, port: int, command: list[str]) -> None:
        # A node ends when its stdin closes. A stopped one does so too, even if this process is killed: the kernel
        # continues a process group that becomes orphaned.
        with self._log_of(port).open("wb") as log:
            self._running[port] = subprocess.Popen(
                command, bufsize=0, stdin=subprocess.PIPE, stdout=self._event_writer, stderr=log,
                preexec_fn=_prepare_node)

    def signal(self, port: int, number: int) -> None:
        if port in self._running:
            os.kill(self._running[port].pid, number)

    def write(self, port: int, line: str) -> None:
        stdin = self._running[port].stdin if port in self._running else None
        try:
            if stdin:
                stdin.write(f"{line}\n".encode())
        except BrokenPipeError:
            pass  # reap() reports its exit

    def new_events(self) -> str:
        lines, _, self._partial_line = (self._partial_line + self._event_reader.read()).rpartition(b"\n")
        return lines.decode()

    def reap(self) -> list[tuple[int, str]]:
        """The nodes that have ended since the last call, each with its exit status and the end of its log."""
        ended = []
        while self._running:
            pid, status, usage = os.wait4(-1, os.WNOHANG)
            if pid == 0:
                break
            port = next(port for port, process in self._running.items() if process.pid == pid)
            process = self._running.pop(port)
            process.returncode = os.waitstatus_to_exitcode(status)
            self._reaped_cpu_seconds += usage.ru_utime + usage.ru_stime
            log = self._log_of(port).read_text(errors="replace").strip().rpartition("\n")[2]
            ended.append((port, f"status {process.returncode}: {log[-300:]}"))
        return ended

    def cpu_seconds(self) -> float:
        """Of all nodes, including those that have ended."""
        return self._reaped_cpu_seconds + sum(counters.cpu_seconds(one.pid) for one in self._running.values())

    def count_with_ring(self) -> int:
        return sum(counters.has_ring(process.pid) for process in self._running.values())

    def close(self) -> None:
        # Stopped first, the survivors do not compete for the CPUs by reacting to each death.
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for port in self._running:
                self.signal(port, number)
        for process in self._running.values():
            process.wait()
        self._running.clear()
        self._event_writer.close()
        self._event_reader.close()
        self._folder.cleanup()

    def _log_of(self, port: int) -> Path:
        return Path(self._folder.name, f"{port}.log")
