# SPDX-License-Identifier: Apache-2.0
"""Starts an agent on a host through a launch command, and exchanges requests with it."""

import ipaddress
import json
import os
import select
import shlex
import socket
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ..programs import Failed
from .clocks import HostClock, SharedClock

REPLY_SECONDS_MAX = 120

_AGENT_MODULES = ("__init__", "counters", "processes", "agent")  # each after those that it imports
# Loads the agent from stdin. Its first line of output says that the shell has stopped reading.
_LOADER = """
import json, sys, types
print('{"result": null}', flush=True)
address, sources = json.loads(sys.stdin.readline())
for name, source in sources.items():
    name = f"host.{name}".removesuffix(".__init__")
    module = sys.modules[name] = types.ModuleType(name)
    module.__package__ = "host"
    exec(compile(source, name, "exec"), module.__dict__)
module.serve(address)
"""
_LOOPBACK_UP = ("sh", "-c", 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"', "sh")


@dataclass(frozen=True)
class Host:
    name: str
    address: str  # on which its nodes listen
    launch: tuple[str, ...]  # runs the command that follows it on the host
    is_local: bool = False


def parse_hosts(entries: list[str], launch: str) -> list[Host]:
    """Each entry is NAME or NAME=ADDRESS. Raises ValueError."""
    if "{host}" not in launch:
        raise ValueError(f"the launch command '{launch}' lacks {{host}}")
    hosts: list[Host] = []
    for entry in entries:
        name, _, address = entry.partition("=")
        if not name or name.startswith("-"):
            raise ValueError(f"'{entry}' does not begin with the name of a host")
        try:
            address = str(ipaddress.IPv4Address(address or socket.gethostbyname(name.rpartition("@")[2])))
        except (OSError, ValueError):
            raise ValueError(f"'{entry}' has no IPv4 address; write NAME=ADDRESS") from None
        if len(entries) > 1 and ipaddress.IPv4Address(address).is_loopback:
            raise ValueError(f"other hosts cannot reach {name} at {address}; write NAME=ADDRESS")
        if any(address == host.address for host in hosts):
            raise ValueError(f"two hosts have the address {address}")
        hosts.append(Host(name, address, tuple(word.replace("{host}", name) for word in shlex.split(launch))))
    return hosts


def local_host() -> Host:
    """This machine, if possible in a new network namespace, where no other program's traffic is counted."""
    for options in (("--net",), ("--net", "--map-root-user")):
        launch = ("unshare", *options, *_LOOPBACK_UP)
        if subprocess.run(shlex.join([*launch, "true"]), shell=True, capture_output=True).returncode == 0:
            return Host("localhost", "127.0.0.1", launch, is_local=True)
    return Host("localhost", "127.0.0.1", (), is_local=True)


class HostFailed(Failed):
    """An agent did not start, ended, or refused a request."""


class Connection:
    """The driver's end of an agent. Every exchange also measures the host's clock."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.clock = SharedClock() if host.is_local else HostClock()
        self._sent_at = 0.0
        # ssh passes its arguments through a shell, and `ip netns exec` does not. A single word works with both.
        self._process = subprocess.Popen([*host.launch, "sh"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        python = sys.executable if host.is_local else "python3"
        folder = Path(__file__).with_name("host")
        sources = {name: (folder / f"{name}.py").read_text(encoding="utf-8") for name in _AGENT_MODULES}
        try:
            self._write(shlex.join(["exec", python, "-c", _LOADER]))
            self.receive()
            self.send(host.address, sources)
            self.receive()
        except BaseException:
            self.close()
            raise

    def send(self, *request: Any) -> None:
        self._write(json.dumps(request))

    def receive(self) -> Any:
        line = self._read_line()
        received_at = time.monotonic()
        try:
            reply = json.loads(line)
        except ValueError:
            raise HostFailed(f"{self.host.name}: the launch command printed {line[:80]!r}") from None
        if "error" in reply:
            raise HostFailed(f"{self.host.name}: {reply['error']}")
        if "time" in reply:
            self.clock.observe(self._sent_at, reply["time"], received_at)
        return reply["result"]

    def call(self, *request: Any) -> Any:
        self.send(*request)
        return self.receive()

    def close(self) -> None:
        try:
            self._process.communicate(timeout=REPLY_SECONDS_MAX)  # closes its stdin
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()

    def _write(self, line: str) -> None:
        assert self._process.stdin
        self._sent_at = time.monotonic()
        try:
            self._process.stdin.write(f"{line}\n".encode())
            self._process.stdin.flush()
        except BrokenPipeError:
            raise self._ended() from None

    def _read_line(self) -> bytes:
        assert self._process.stdout
        line = bytearray()
        while not line.endswith(b"\n"):
            if not select.select([self._process.stdout], [], [], REPLY_SECONDS_MAX)[0]:
                raise HostFailed(f"{self.host.name}: no reply within {REPLY_SECONDS_MAX} s")
            if not (chunk := os.read(self._process.stdout.fileno(), 1 << 16)):
                raise self._ended()
            line += chunk
        return bytes(line)

    def _ended(self) -> HostFailed:
        return HostFailed(f"{self.host.name}: `{shlex.join([*self.host.launch, 'sh'])}` has ended")
