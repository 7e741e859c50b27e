# SPDX-License-Identifier: Apache-2.0
"""A cluster of real processes on loopback, which may run different releases."""
import shutil
import subprocess
import time

from harness import HERE, mp, using

TIMEOUT = 90


def build_node(name, prefix, folder, io_loops=0):
    """Builds NAME.cpp against an installation, and returns its command."""
    folder.mkdir(exist_ok=True)
    subprocess.check_call([*using(prefix), 'make', '-B', '-C', HERE, f'OUT={folder}', folder / name])
    return [*using(prefix), f'IO_LOOPS={io_loops}', folder / name]


class Node(mp.Node):
    def __init__(self, command, name, release, port, folder):
        self.release = release
        self.port = port
        self.address = f'127.0.0.1:{port}'
        self.log_path = folder / f'{name}.log'
        super().__init__(command, name, self.log_path)


class Cluster:
    """Use it in a `with` statement, which kills the nodes at its end.

    `commands` has the command of each release, and `arguments(cluster, name, port, seed_port)` returns the rest
    of a node's command line. A node has the port of its index, and ports ascend. The logs go to `folder`.
    """

    def __init__(self, folder, size, commands, arguments):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        self.folder = folder
        self.ports = sorted(mp.free_ports(size))
        self.commands = commands
        self.arguments = arguments
        self.nodes = {}  # the running ones by index, oldest first
        self.started = []
        self.journal = folder / 'journal.txt'  # nodes that append to it get one order of their events
        self.journal.touch()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.started:
            node.close()

    def start(self, index, release, seed=None):
        """The default seed is the oldest running node."""
        seed = next(iter(self.nodes), index) if seed is None else seed
        name = f'{release}-{len(self.started)}'
        arguments = self.arguments(self, name, self.ports[index], self.ports[seed])
        node = Node([*self.commands[release], *map(str, arguments)], name, release, self.ports[index], self.folder)
        self.nodes[index] = node
        self.started.append(node)
        return node

    def stop(self, index, signal=None, code=0):
        """Sends the signal or else ends the node's input, and waits for that exit code."""
        node = self.nodes.pop(index)
        if signal:
            node.signal(signal)
        else:
            node.process.stdin.close()
        assert node.wait_exit(TIMEOUT) == code, f'exit code {node.process.returncode}: {node.log_path}'
        return node

    def wait(self, what, is_done, timeout=60):
        deadline = time.monotonic() + timeout
        while not is_done():
            assert time.monotonic() < deadline, f'not within {timeout} s: {what}; see {self.folder}'
            time.sleep(0.05)


def journal_arguments(cluster, name, port, seed_port):
    """Those of shards_node.cpp and metadata_node.cpp."""
    return name, port, seed_port, cluster.journal
