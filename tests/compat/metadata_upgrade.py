# SPDX-License-Identifier: Apache-2.0
"""Upgrades nodes and rolls them back while all update their metadata."""
import itertools
import math
import pathlib
import subprocess
import time
from collections.abc import Callable

NODES = 4


class MetadataCluster:
    """Nodes of metadata_node.cpp, whose output is one journal."""

    def __init__(self, journal: pathlib.Path, ports: list[int],
                 commands: dict[str, list[str]]) -> None:
        journal.write_text('')
        self.journal = journal
        self.ports = ports
        self.commands = commands
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        self.names: dict[int, str] = {}
        self.starts = 0
        self.bytes_read = 0
        self.seen: dict[tuple[str, str], float] = {}

    def read(self) -> None:
        """Follows the journal, in which no node may go back."""
        with self.journal.open('rb') as journal:
            journal.seek(self.bytes_read)
            lines = journal.read().split(b'\n')[:-1]
        for line in lines:
            self.bytes_read += len(line) + 1
            node, owner, text = line.decode().split()
            number = math.inf if text == 'last' else int(text)
            before = self.seen.get((node, owner), -1)
            assert number > before, f'{node} saw {text} of {owner} after {before}'
            self.seen[node, owner] = number

    def wait(self, what: str, is_done: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 60
        self.read()
        while not is_done():
            assert time.monotonic() < deadline, f'not within 60 s: {what}'
            time.sleep(0.01)
            self.read()

    def verify(self) -> None:
        """Every node sees an update of every other that is made from now on."""
        self.read()
        names = list(self.names.values())
        made = {name: self.seen.get((name, name), 0) for name in names}
        for node, owner in itertools.product(names, names):
            self.wait(f'{node} sees a new update of {owner}',
                      lambda: self.seen.get((node, owner), -1) > made[owner])

    def start(self, index: int, release: str) -> None:
        seed = self.ports[next(iter(self.nodes), index)]
        self.starts += 1
        self.names[index] = f'{release}-{self.starts}'
        arguments = [self.names[index], str(self.ports[index]), str(seed)]
        with self.journal.open('a') as journal:
            self.nodes[index] = subprocess.Popen(
                self.commands[release] + arguments, stdin=subprocess.PIPE,
                stdout=journal)
        self.verify()

    def replace(self, index: int, release: str) -> None:
        self.nodes[index].communicate(timeout=90)
        code = self.nodes.pop(index).returncode
        leaver = self.names.pop(index)
        assert code == 0, f'{leaver} left with exit code {code}'
        # A node of 0.6.0 may leave before it has sent its last update.
        if leaver.startswith('new'):
            for node in self.names.values():
                self.wait(f'{node} sees the last update of {leaver}',
                          lambda: self.seen[node, leaver] == math.inf)
        self.verify()
        self.start(index, release)

    def close(self) -> None:
        for node in self.nodes.values():
            node.kill()
            node.communicate()


def upgrade_metadata(cluster: MetadataCluster) -> None:
    try:
        for index in range(NODES):
            cluster.start(index, 'old')
        # The oldest upgraded node forwards for the others, and is the first to be rolled back.
        for release in ('new', 'old'):
            for index in (2, 0, 3, 1):
                cluster.replace(index, release)
    finally:
        cluster.close()
