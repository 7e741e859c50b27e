#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs three processes of the routing service, with muster's default settings.

    routing_test.py PROGRAM

No client repeats a job, so every error counts as a lost one. As behind a load balancer, the clients use
the processes that are not being stopped. One process does not hedge, so it relies on the failure detector.
"""
import concurrent.futures
import contextlib
import os
import random
import re
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
from typing import Callable, Iterator

HOST = '127.0.0.1'
TIMEOUT = 60
CLIENTS_PER_NODE = 4
PRIMES_BELOW = {'10': '4', '100': '25', '1000': '168', '5000': '669'}
# Below Linux's ephemeral ports, so that no client takes the port of a node while that restarts.
UNTRIED_PORTS = random.sample(range(30_000, 32_000), 1000)


def free_port() -> int:
    while True:
        port = UNTRIED_PORTS.pop()
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind((HOST, port))
            return port


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f'not within {TIMEOUT} s: {what}')
        time.sleep(0.05)


class Node:
    def __init__(self, hedges: bool) -> None:
        self.address, self.port, self.hedges = f'{HOST}:{free_port()}', free_port(), hedges
        self.arguments = [f'--listen={self.address}', f'--serve={HOST}:{self.port}',
                          f'--management-listen={HOST}:{free_port()}', *([] if hedges else ['--hedge-after=60s'])]

    def start(self, command: list[str]) -> None:
        self.process = subprocess.Popen([*command, *self.arguments])

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def connect(self) -> socket.socket:
        return socket.create_connection((HOST, self.port), TIMEOUT)

    def ask(self, line: str) -> str:
        with self.connect() as connection, connection.makefile() as replies:
            connection.sendall(f'{line}\n'.encode())
            return replies.readline().strip()

    def survey(self) -> dict[str, int]:
        """The jobs that each provider has done."""
        with contextlib.suppress(ConnectionRefusedError):
            return {address: int(jobs) for address, jobs in re.findall(r'; ([\d.:]+) (\d+)', self.ask('survey'))}
        return {}


class Routing(unittest.TestCase):
    program: str

    def setUp(self) -> None:
        self.nodes = [Node(hedges=True), Node(hedges=False), Node(hedges=True)]
        self.command = [self.program, '--bootstrap-expect=3', *(f'--seed={node.address}' for node in self.nodes)]
        for node in self.nodes:
            node.start(self.command)
            self.addCleanup(node.kill)
        self.wait_for_providers()

    def wait_for_providers(self) -> None:
        wait_until('all know three providers', lambda: all(len(node.survey()) == 3 for node in self.nodes))

    def wait_for_jobs(self, provider: Node) -> None:
        self.wait_for_providers()
        before = provider.survey().get(provider.address, 0)
        wait_until('it gets jobs', lambda: provider.survey().get(provider.address, 0) > before + 20)

    def send_jobs(self, node: Node, stop: threading.Event) -> list[float]:
        waits = []
        while not stop.wait(0.03):
            job, began = random.choice(list(PRIMES_BELOW)), time.monotonic()
            self.assertEqual(node.ask(job), PRIMES_BELOW[job])
            waits.append(time.monotonic() - began)
        return waits

    @contextlib.contextmanager
    def jobs_beside(self, victim: Node, fault: str) -> Iterator[None]:
        """The victim must do jobs before and after the fault."""
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(2 * CLIENTS_PER_NODE) as pool:
            clients = {node: [pool.submit(self.send_jobs, node, stop) for _ in range(CLIENTS_PER_NODE)]
                       for node in self.nodes if node is not victim}
            try:
                self.wait_for_jobs(victim)
                yield
                self.wait_for_jobs(victim)
            finally:
                stop.set()
        for node, results in clients.items():
            waits = [wait for result in results for wait in result.result()]
            print(f'{fault}, hedging {node.hedges}: {len(waits)} jobs, longest wait {max(waits):.2f} s', flush=True)
            self.assertLess(max(waits), 1 if node.hedges else 3)

    def test_a_bad_job_gets_its_cause_and_a_survey_counts_the_good_ones(self) -> None:
        for line in ('', 'x', '-1', '10x', '2000001'):
            self.assertRegex(self.nodes[1].ask(line), '^error: .*send a number')
        for _ in range(30):
            self.assertEqual(self.nodes[1].ask('100'), '25')
        # A job runs twice if its provider is suspected meanwhile. With the bad ones they would be 35.
        self.assertIn(sum(self.nodes[0].survey().values()), range(30, 35))

    def test_a_kill_loses_no_job(self) -> None:
        victim = self.nodes[0]
        with self.jobs_beside(victim, 'kill'):
            victim.kill()
            time.sleep(5)  # longer than a job may take
            victim.start(self.command)

    def test_a_freeze_loses_no_job_and_the_process_rejoins(self) -> None:
        victim = self.nodes[0]
        with victim.connect() as connection, connection.makefile() as replies:
            with self.jobs_beside(victim, 'freeze'):
                victim.process.send_signal(signal.SIGSTOP)
                time.sleep(25)
                victim.process.send_signal(signal.SIGCONT)
            connection.sendall(b'100\n')
            self.assertEqual(replies.readline(), '25\n', 'the server outlives its node')

    def test_a_rolling_restart_loses_no_job(self) -> None:
        for victim in self.nodes:
            with self.jobs_beside(victim, 'restart'):
                victim.process.terminate()
                self.assertEqual(victim.process.wait(TIMEOUT), 0)
                victim.start(self.command)

    def test_a_process_that_stops_finishes_its_jobs_and_refuses_new_ones(self) -> None:
        node, others = self.nodes[1], self.nodes[::2]
        for other in others:  # holds up the jobs and the leave
            other.process.send_signal(signal.SIGSTOP)
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(node.connect()) for _ in range(20)]
            for connection in connections:
                connection.sendall(b'100\n')
            with node.connect() as last:  # when the server closes it, it has read the jobs
                last.shutdown(socket.SHUT_WR)
                last.recv(1)
            node.process.terminate()
            wait_until('it refuses jobs', lambda: 'stopping' in node.ask('100'))
            for other in others:
                other.process.send_signal(signal.SIGCONT)
            self.assertEqual([connection.recv(1024) for connection in connections], [b'25\n'] * 20)
        self.assertEqual(node.process.wait(TIMEOUT), 0)


if __name__ == '__main__':
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Routing.program = os.path.abspath(sys.argv.pop(1))
    unittest.main()
