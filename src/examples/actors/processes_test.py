#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs two processes of the actor system, with the program's default settings.

    processes_test.py PROGRAM
"""
import contextlib
import os
import queue
import signal
import socket
import subprocess
import sys
import threading
import unittest

HOST = '127.0.0.1'
TIMEOUT = 120
ITEMS = 5000


def free_addresses(count: int) -> list[str]:
    """In ascending order, and below Linux's ephemeral ports, so that no client takes one during a rejoin."""
    addresses: list[str] = []
    port = 28_000 + os.getpid() % 1000
    while len(addresses) < count:
        port += 1
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind((HOST, port))
            addresses.append(f'{HOST}:{port}')
    return addresses


class Node:
    def __init__(self, command: list[str]) -> None:
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.lines: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        assert self.process.stdout
        with self.process.stdout as output:
            for line in output:
                self.lines.put(line.strip())
        self.lines.put('the process has ended')

    def report(self) -> str:
        return self.lines.get(timeout=TIMEOUT)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Actors(unittest.TestCase):
    program: str

    def start(self, *items: int) -> list[Node]:
        """The first node has the lower address, so it survives a split."""
        addresses = free_addresses(4)
        nodes = [Node([self.program, f'--listen={addresses[i]}', f'--management-listen={addresses[2 + i]}',
                       f'--seed={addresses[0]}', f'--items={count}', '--item-bytes=4KiB'])
                 for i, count in enumerate(items)]
        for node in nodes:
            self.addCleanup(node.kill)
        return nodes

    def expect_done(self, node: Node) -> None:
        self.assertRegex(node.report(), f'^{ITEMS} items .*: done$')

    def expect_leave(self, node: Node) -> None:
        node.process.terminate()
        self.assertEqual(node.process.wait(TIMEOUT), 0)

    def test_both_pipelines_end(self) -> None:
        nodes = self.start(ITEMS, ITEMS)
        for node in nodes:
            self.expect_done(node)
        for node in nodes:
            self.expect_leave(node)

    def test_a_node_under_load_rejoins_after_a_freeze_and_then_leaves(self) -> None:
        endless, victim = self.start(10**12, ITEMS)
        self.expect_done(victim)

        victim.process.send_signal(signal.SIGSTOP)
        self.assertRegex(endless.report(), ': node removed$')
        victim.process.send_signal(signal.SIGCONT)
        self.expect_done(victim)

        self.expect_leave(victim)
        self.assertRegex(endless.report(), ': node left$')
        self.expect_leave(endless)


if __name__ == '__main__':
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Actors.program = os.path.abspath(sys.argv.pop(1))
    unittest.main()
