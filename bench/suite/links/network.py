# SPDX-License-Identifier: Apache-2.0
"""Two network namespaces with a delay line between them, and the programs that run there."""

import contextlib
import json
import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator, NamedTuple, Sequence

from ..programs import Failed
from . import LINE

Reply = dict[str, Any]

# The sender is near. With the lowest address it would be the leader, which keeps a connection to every member.
FAR, NEAR = HOSTS = "192.0.2.1", "192.0.2.2"
CONGESTION_CONTROL = "cubic"  # the default of Linux; the host's own choice would make results incomparable
PATIENCE_SECONDS = 90
_PACKET_BITS = 1500 * 8
_INITIAL_WINDOW = 10  # packets, as in Linux
_POLL_SECONDS = 0.01
_REMOTE_COLUMN, _INODE_COLUMN = 2, 9  # of /proc/net/tcp


class Link(NamedTuple):
    round_trip_ms: float
    mbit: int
    queue_ms_min: float = 5  # the queue holds a round trip if that is longer
    loss_percent: float = 0
    # Connections start with a congestion window that fills the link. Otherwise cubic leaves slow start at the first
    # jitter, and can need longer than a run to reach its steady rate.
    skips_slow_start: bool = False


class Program:
    """A running program with the protocol of bench/links/commands.hpp."""

    def __init__(self, name: str, command: Sequence[str]) -> None:
        self.name = name
        self._log = tempfile.TemporaryFile()
        # A node would take these variables for settings.
        environment = {key: value for key, value in os.environ.items() if not key.startswith("MUSTER_")}
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log,
                                        env=environment)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
        self._log.close()

    def read(self) -> Reply:
        assert self.process.stdout
        output = select.poll()
        output.register(self.process.stdout, select.POLLIN)
        if not output.poll(1000 * PATIENCE_SECONDS):
            raise self._failure(f"did not reply within {PATIENCE_SECONDS} s")
        if not (line := self.process.stdout.readline()):
            raise self._failure(f"ended with status {self.process.wait()}")
        return dict(json.loads(line))

    def call(self, *words: object) -> Reply:
        assert self.process.stdin
        with contextlib.suppress(BrokenPipeError):  # read() says why
            os.write(self.process.stdin.fileno(), f"{' '.join(map(str, words))}\n".encode())
        return self.read()

    def await_status(self, what: str, holds: Callable[[Reply], bool]) -> Reply:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not holds(status := self.call("status")):
            if time.monotonic() > deadline:
                raise self._failure(f"waited {PATIENCE_SECONDS} s for {what}")
            time.sleep(_POLL_SECONDS)
        return status

    def is_connected_to(self, host: str) -> bool:
        """By a TCP connection that either side has opened."""
        folder = Path(f"/proc/{self.process.pid}")
        files = set()
        for descriptor in (folder / "fd").iterdir():
            with contextlib.suppress(FileNotFoundError):  # closed meanwhile
                files.add(os.readlink(descriptor))
        address = f"{int.from_bytes(socket.inet_aton(host), sys.byteorder):08X}:"
        rows = map(str.split, (folder / "net/tcp").read_text(encoding="ascii").splitlines()[1:])
        return any(row[_REMOTE_COLUMN].startswith(address) and f"socket:[{row[_INODE_COLUMN]}]" in files
                   for row in rows)

    def _failure(self, what: str) -> Failed:
        self._log.seek(0)
        last_lines = self._log.read().decode(errors="replace").splitlines()[-2:]
        return Failed(": ".join([f"{self.name} {what}", *last_lines]))


def _tool(name: str, package: str) -> str:
    if not (found := shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin")):
        raise Failed(f"{name} is missing; install {package}")
    return found


class Network:
    def __init__(self, build: Path, link: Link, cleanup: contextlib.ExitStack) -> None:
        self.link = link
        self.cleanup = cleanup
        self.line = self._start("the delay line", [
            str(build / LINE), f"mbit={link.mbit}", f"round_trip_us={1000 * link.round_trip_ms:.0f}",
            f"queue_us={1000 * max(link.queue_ms_min, link.round_trip_ms):.0f}"])
        made = self.line.read()
        enter = [_tool("nsenter", "util-linux")]
        if made["has_user_namespace"]:
            enter += [f"--user=/proc/{self.line.process.pid}/ns/user", "--preserve-credentials"]
        self._enter = {host: [*enter, f"--net={path}"] for host, path in zip(HOSTS, made["networks"])}
        self._configure(NEAR, FAR, made["device"])
        self._configure(FAR, NEAR, made["device"])

    def start(self, host: str, name: str, command: Sequence[str]) -> Program:
        return self._start(name, [*self._enter[host], *command])

    def _start(self, name: str, command: Sequence[str]) -> Program:
        return self.cleanup.enter_context(contextlib.closing(Program(name, command)))

    def _configure(self, host: str, peer: str, device: str) -> None:
        packets_per_ms = 1000 * self.link.mbit / _PACKET_BITS
        window = int(packets_per_ms * self.link.round_trip_ms) if self.link.skips_slow_start else 0
        # Up to a millisecond of segments pass as one packet, which saves CPU time. Loss must hit single ones.
        segments = 1 if self.link.loss_percent else max(1, int(packets_per_ms))
        script = ("link set lo up\n"
                  f"address add {host}/32 dev {device}\n"
                  f"link set {device} gso_max_segs {segments} txqueuelen 10000 up\n"
                  f"route add {peer}/32 dev {device} congctl {CONGESTION_CONTROL} "
                  f"initcwnd {max(window, _INITIAL_WINDOW)}\n")
        done = subprocess.run([*self._enter[host], _tool("ip", "iproute2"), "-batch", "-"], input=script, text=True,
                              capture_output=True)
        if done.returncode != 0:
            raise Failed(f"cannot configure the network namespace: {' '.join(done.stderr.split())}")


@contextlib.contextmanager
def open_network(build: Path, link: Link) -> Iterator[Network]:
    """Ends all its programs afterwards. Raises Failed with what the host lacks."""
    with contextlib.ExitStack() as cleanup:
        yield Network(build, link, cleanup)
