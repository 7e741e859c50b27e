# SPDX-License-Identifier: Apache-2.0
"""Starts the sender and the receivers of one run, as nodes or as plain sockets."""

import secrets
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Optional

from . import MUSTER_END, TCP_END
from .network import FAR, NEAR, Network, Program

_NODE_PORT, _SOCKET_PORT = 2551, 9000


class Libraries(NamedTuple):
    """The build directory of each end's node."""

    sender: Path
    receiver: Path


class Pair(NamedTuple):
    sender: Program
    receiver: Program


@dataclass(frozen=True)
class Ends:
    network: Network
    build: Path
    libraries: Optional[Libraries] = None  # None: plain TCP
    seed: int = 0  # of the packet loss
    time_scale: float = 1  # shortens a --quick run

    def seconds(self, fixed: float, round_trips: int = 0) -> float:
        return self.time_scale * fixed + round_trips * self.network.link.round_trip_ms / 1000

    def begin(self) -> None:
        """Ends the set-up. From now on the line loses packets, and counts how late it is."""
        self.network.line.call("begin", self.network.link.loss_percent, self.seed)

    def sockets(self, port: int = _SOCKET_PORT, has_tls: bool = False) -> Pair:
        program_file, flags = str(self.build / TCP_END), ["tls"] if has_tls else []
        pair = Pair(*(self.network.start(host, f"the socket on {host}", [program_file, f"{host}:{port}", *flags])
                      for host in (NEAR, FAR)))
        for program in pair:
            program.read()
        pair.sender.call("target", f"{FAR}:{port}")
        return pair

    def pair(self) -> Pair:
        """Two ends that have exchanged an ask. The sender is the older node."""
        if self.libraries:
            sender = self._node(NEAR, _NODE_PORT, NEAR, "--insecure")
            sender.read()
            receiver = self._node(FAR, _NODE_PORT, NEAR, "--insecure")
            receiver.read()
            sender.call("target", f"{FAR}:{_NODE_PORT}")
        else:
            sender, receiver = self.sockets()
        sender.call("asks", 1, 1, 10_000)
        return Pair(sender, receiver)

    def cluster_with_tls(self, receivers: int) -> tuple[Program, dict[int, Program]]:
        """Returns the sender, which has joined last, and the receivers by port."""
        secret = self.network.cleanup.enter_context(tempfile.NamedTemporaryFile("w"))
        print("links", secrets.token_hex(32), file=secret, flush=True)
        flag = f"--tls-secret={secret.name}"
        members = {}
        for port in range(_NODE_PORT, _NODE_PORT + receivers):  # one by one, which leaves a core for other runs
            members[port] = self._node(FAR, port, FAR, flag, f"--management-listen=127.0.0.1:{port + receivers}")
            members[port].read()
        sender = self._node(NEAR, _NODE_PORT, FAR, flag)
        sender.read()
        return sender, members

    def _node(self, host: str, port: int, seed_host: str, *flags: str) -> Program:
        assert self.libraries
        name, build = ("sender", self.libraries.sender) if host == NEAR else ("receiver", self.libraries.receiver)
        return self.network.start(host, f"the {name}", [
            str(build / MUSTER_END), f"--listen={host}:{port}", f"--seed={seed_host}:{_NODE_PORT}",
            "--bootstrap-expect=0", *flags])
