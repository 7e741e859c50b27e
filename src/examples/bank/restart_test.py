#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs three processes of the bank with deploy/bank.toml, and restarts them in turn under load.

    restart_test.py PROGRAM

The database is the one in MUSTER_ENTITY_STORE, or else a new SQLite file.
"""
import concurrent.futures
import http.client
import http.server
import itertools
import os
import pathlib
import random
import secrets
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from typing import Callable

SETTINGS = pathlib.Path(__file__).resolve().parent / 'deploy/bank.toml'
HOST = '127.0.0.1'
TIMEOUT = 60
# Below Linux's ephemeral ports, so that no client takes the port of a node while that restarts.
# The tests of the examples run side by side, so each has its own range.
UNTRIED_PORTS = random.sample(range(10_000, 17_000), 1000)


def free_port() -> int:
    while True:
        port = UNTRIED_PORTS.pop()
        if not is_listening(port):
            return port


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f'not within {TIMEOUT} s: {what}')
        time.sleep(0.02)


def request(port: int, path: str, key: str = '', caller: str = 'shop') -> tuple[int, str]:
    """A POST if it has an idempotency key, otherwise a GET. Returns the status and the body."""
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT)
    try:
        connection.request('POST' if key else 'GET', path, headers={'X-Caller': caller, 'Idempotency-Key': key})
        response = connection.getresponse()
        return response.status, response.read().decode().strip()
    finally:
        connection.close()


class Provider(http.server.BaseHTTPRequestHandler):
    """Fails the first attempt of each payout. Then it declines those of 13 cents, and pays the others."""

    attempts: list[tuple[str, str]] = []

    def do_POST(self) -> None:
        attempt = (self.path, self.headers['Idempotency-Key'])
        verdict = 402 if self.path.endswith('/13') else 200
        self.send_response(verdict if attempt in self.attempts else 500)
        self.attempts.append(attempt)
        self.end_headers()


class Node:
    def __init__(self) -> None:
        self.port, self.http, self.probes = free_port(), free_port(), free_port()
        self.serves = False

    def start(self, command: list[str]) -> None:
        self.process = subprocess.Popen([*command, f'--listen={HOST}:{self.port}', f'--http={HOST}:{self.http}',
                                         f'--management-probe-listen={HOST}:{self.probes}'])

    def wait_until_ready(self) -> None:
        wait_until('/ready', lambda: is_listening(self.probes) and request(self.probes, '/ready')[0] == 200)
        self.serves = True

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Bank(unittest.TestCase):
    program: str
    command: list[str]
    nodes: list[Node]

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        secret = pathlib.Path(folder.name, 'secret')
        secret.touch(0o600)
        secret.write_text(f'1 {secrets.token_hex(32)}\n')
        os.environ.setdefault('MUSTER_ENTITY_STORE', f'sqlite:{folder.name}/bank.db')

        provider = http.server.HTTPServer((HOST, 0), Provider)
        cls.addClassCleanup(provider.server_close)
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        cls.addClassCleanup(provider.shutdown)

        cls.nodes = [Node() for _ in range(3)]
        # A new cluster name gives each run its own rows. Without a drain time, requests arrive until the front
        # closes.
        cls.command = [cls.program, f'--config={SETTINGS}', f'--cluster=test-{secrets.token_hex(4)}',
                       f'--tls-secret={secret}', f'--provider={HOST}:{provider.server_port}', '--workers=1',
                       '--management-listen=off', '--management-drain=0s',
                       *(f'--seed={HOST}:{node.port}' for node in cls.nodes)]
        for node in cls.nodes:
            node.start(cls.command)
            cls.addClassCleanup(node.kill)
        for node in cls.nodes:
            node.wait_until_ready()

    def start_again(self, node: Node) -> None:
        """Waits until a node that was told to stop has left gracefully, and starts it again."""
        self.assertEqual(node.process.wait(TIMEOUT), 0)
        node.serves = False
        node.start(self.command)
        node.wait_until_ready()

    def balanced(self, path: str, key: str = '') -> tuple[int, str]:
        """Like a load balancer, tries the next node if a connection is refused or breaks. Retries no response."""
        for node in random.sample(self.nodes, len(self.nodes)):
            try:
                if node.serves:
                    return request(node.http, path, key)
            except ConnectionError:
                continue
        raise AssertionError('no node accepts requests')

    def await_balance(self, name: str, cents: int) -> None:
        wait_until(f'{name} has {cents} cents', lambda: self.balanced(f'/{name}') == (200, str(cents)))

    def test_a_rolling_restart_under_load_fails_no_request_and_loses_no_cent(self) -> None:
        finished = threading.Event()
        paid: dict[str, int] = {}  # by pair of accounts

        def pay_until_finished(client: int) -> None:
            for number in itertools.takewhile(lambda _: not finished.is_set(), itertools.count()):
                pair = f'{client}-{number // 100}'  # an account begins with 100 cents
                response = self.balanced(f'/from-{pair}/pay/to-{pair}/1', f'order-{number}')
                paid[pair] = number % 100 + 1
                self.assertEqual(response, (200, str(100 - paid[pair])))

        def await_load() -> None:
            wanted = sum(paid.copy().values()) + 100
            wait_until('100 payments', lambda: sum(paid.copy().values()) >= wanted or any(c.done() for c in clients))

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            clients = [pool.submit(pay_until_finished, client) for client in range(8)]
            try:
                for node in self.nodes:
                    await_load()
                    node.process.terminate()
                    self.start_again(node)
                await_load()
            finally:
                finished.set()
        for client in clients:
            client.result()
        for pair, cents in paid.items():
            self.await_balance(f'from-{pair}', 100 - cents)
            self.await_balance(f'to-{pair}', 100 + cents)
        print(f'{sum(paid.values())} payments during three restarts')

    def test_a_stopping_node_closes_its_port_and_answers_the_request_in_progress(self) -> None:
        node = self.nodes[0]
        with socket.create_connection((HOST, node.http), TIMEOUT) as slow:
            slow.sendall(b'POST /carol/pay/dave/5 HTTP/1.1\r\nX-Caller: shop\r\nIdempotency-Key: order-1\r\n')
            self.assertEqual(request(node.http, '/')[0], 404)  # accepted after `slow`
            node.process.terminate()
            wait_until('the port closes', lambda: not is_listening(node.http))
            with self.assertRaises(subprocess.TimeoutExpired):
                node.process.wait(0.5)
            slow.sendall(b'\r\n')
            with slow.makefile() as response:
                self.assertRegex(response.read(), r'(?s)^HTTP/1.1 200 .*\n95\n$')
        self.start_again(node)

    def test_an_idempotency_key_belongs_to_its_caller(self) -> None:
        for node, caller, left in zip(self.nodes, ('shop', 'shop', 'kiosk'), ('95', '95', '90')):
            self.assertEqual(request(node.http, '/alice/pay/bob/5', 'order-1', caller), (200, left))

    def test_a_bad_request_changes_nothing(self) -> None:
        for path, key, status in (('/erin/pay/bob/5', 'shop:order-1', 400), ('/erin/pay/bob/5x', 'order-1', 400),
                                  ('/erin/pay//5', 'order-1', 404), ('/erin/pay/bob/101', 'order-1', 402)):
            self.assertEqual(self.balanced(path, key)[0], status)
        self.assertEqual(self.balanced('/erin'), (200, '100'))

    def test_an_idempotency_key_of_another_kind_of_request_is_refused_for_good(self) -> None:
        self.assertEqual(self.balanced('/grace/pay/bob/5', 'order-1'), (200, '95'))
        self.assertEqual(self.balanced('/grace/withdraw/5', 'order-1')[0], 422)

    def test_an_invalid_setting_ends_the_program_with_the_code_that_stops_its_supervisor(self) -> None:
        no_store = {name: value for name, value in os.environ.items() if name != 'MUSTER_ENTITY_STORE'}
        for refused, front in (('--entity-store', HOST), ('--http', 'localhost')):
            command = [self.program, f'--listen={HOST}:{free_port()}', f'--http={front}:{free_port()}',
                       '--management-listen=off']
            done = subprocess.run(command, env=no_store, capture_output=True, text=True, timeout=TIMEOUT, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(f'bank: {refused}: ', done.stderr)

    def test_a_payout_is_retried_and_refunded_if_it_is_declined(self) -> None:
        self.assertEqual(self.balanced('/frank/withdraw/30', 'cash-1'), (200, '70'))
        self.assertEqual(self.balanced('/frank/withdraw/13', 'cash-2'), (200, '57'))
        self.await_balance('frank', 70)

        def ids_of_the_first() -> list[str]:
            return [payout_id for path, payout_id in Provider.attempts if path == '/payouts/frank/30']

        wait_until('a second attempt', lambda: len(ids_of_the_first()) >= 2)
        self.assertEqual(len(set(ids_of_the_first())), 1)
        self.assertEqual(len({payout_id for _, payout_id in Provider.attempts}), 2)


if __name__ == '__main__':
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Bank.program = os.path.abspath(sys.argv.pop(1))
    unittest.main()
