#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs three processes of the streaming service, with muster's default settings and a new SQLite file.

    streaming_test.py PROGRAM

The journal, the archive and the uploaded file are named pipes, so a test decides when they block.
"""
import concurrent.futures
import contextlib
import os
import pathlib
import random
import select
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.request
from typing import Callable, Iterator, Sequence, overload

from producer import BATCH, produce

HOST = '127.0.0.1'
TIMEOUT = 60
MIB = 1 << 20
# Below Linux's ephemeral ports, so that no client takes the port of a node while that restarts.
# The tests of the examples run side by side, so each has its own range.
UNTRIED_PORTS = random.sample(range(20_000, 25_000), 1000)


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
        time.sleep(0.02)


def texts_of(seed: str, count: int, size_max: int) -> list[bytes]:
    """Their sizes differ, so that a lost event and a doubled one hardly cancel out in a sum."""
    draw = random.Random(seed)
    return [draw.randbytes(draw.randint(1, size_max // 2)).hex().encode() for _ in range(count)]


def write_until_blocked(descriptor: int, data: bytes) -> int:
    """Returns how much a non-blocking descriptor takes before it stays full for a second."""
    written = 0
    while written < len(data) and select.select([], [descriptor], [], 1)[1]:
        written += os.write(descriptor, memoryview(data)[written:])
    return written


def read_available(descriptor: int) -> bytes:
    parts = []
    while select.select([descriptor], [], [], 0.05)[0]:
        parts.append(os.read(descriptor, MIB))
    return b''.join(parts)


class Interrupted(Sequence[bytes]):
    """Texts that call a function when the producer first reads the text at its index."""

    def __init__(self, texts: list[bytes], interrupts: dict[int, Callable[[], object]]) -> None:
        self.texts, self.interrupts, self.reads = texts, interrupts, 0

    def __len__(self) -> int:
        return len(self.texts)

    @overload
    def __getitem__(self, index: int) -> bytes: ...

    @overload
    def __getitem__(self, index: slice) -> Sequence[bytes]: ...

    def __getitem__(self, index: int | slice) -> bytes | Sequence[bytes]:
        self.reads += 1
        if isinstance(index, int) and index in self.interrupts:
            self.interrupts.pop(index)()
        return self.texts[index]


class Node:
    def __init__(self, folder: pathlib.Path, *arguments: str) -> None:
        self.port, self.ingest_port, self.management_port = free_port(), free_port(), free_port()
        self.ingest = f'{HOST}:{self.ingest_port}'
        self.log = folder / f'{self.port}.log'
        self.arguments = [f'--listen={HOST}:{self.port}', f'--ingest={self.ingest}',
                          f'--management-listen={HOST}:{self.management_port}', *arguments]

    def start(self, command: list[str]) -> None:
        with self.log.open('a') as log:
            self.process = subprocess.Popen([*command, *self.arguments], stdout=log, stderr=log)

    def is_ready(self) -> bool:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with contextlib.suppress(OSError), direct.open(f'http://{HOST}:{self.management_port}/ready', None, TIMEOUT):
            return True
        return False

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def connect(self) -> socket.socket:
        return socket.create_connection((HOST, self.ingest_port), TIMEOUT)

    def exchange(self, lines: bytes) -> str:
        """Returns the first line of the reply."""
        with self.connect() as connection, connection.makefile() as replies:
            connection.sendall(lines)
            return replies.readline().strip()


class Streaming(unittest.TestCase):
    program: str
    command: list[str]
    folder: pathlib.Path
    nodes: list[Node]
    hung_journal: int
    archive: int
    flood: dict[str, list[bytes]]

    @classmethod
    def setUpClass(cls) -> None:
        temporary = tempfile.TemporaryDirectory()
        cls.addClassCleanup(temporary.cleanup)
        folder = cls.folder = pathlib.Path(temporary.name)
        for pipe in ('hung-journal', 'archive', 'upload'):
            os.mkfifo(folder / pipe)
        cls.hung_journal = os.open(folder / 'hung-journal', os.O_RDWR)
        cls.archive = os.open(folder / 'archive', os.O_RDWR)

        cls.nodes = [
            Node(folder, f'--journal={folder}/journal', '--follow=live', f'--upload={folder}/upload'),
            Node(folder, f'--journal={folder}/hung-journal', '--follow=flood-1', '--follow=flood-2',
                 '--role=archive', f'--archive={folder}/archive'),
            Node(folder, '--workers=1')]
        cls.command = [cls.program, f'--entity-store=sqlite:{folder}/streams.db', '--bootstrap-expect=3',
                       *(f'--seed={HOST}:{node.port}' for node in cls.nodes)]
        cls.addClassCleanup(lambda: print(*(node.log.read_text() for node in cls.nodes if node.log.exists()), sep='\n'))
        for node in cls.nodes:
            node.start(cls.command)
            cls.addClassCleanup(node.kill)
        for node in cls.nodes:
            wait_until('/ready', node.is_ready)

        # The tests run beside a hung subscriber. The first stream has 110 MB, which is more than the mailbox,
        # the window and the 64 MiB at its publisher hold.
        cls.flood = {stream: texts_of(stream, count, 40_000) for stream, count in (('flood-1', 5500), ('flood-2', 500))}
        for stream, texts in cls.flood.items():
            produce(stream, texts, [cls.nodes[0].ingest])

    @contextlib.contextmanager
    def locked_database(self) -> Iterator[None]:
        database = sqlite3.connect(self.folder / 'streams.db', TIMEOUT, check_same_thread=False)
        with contextlib.closing(database):
            database.execute('BEGIN IMMEDIATE')
            yield

    def test_a_bad_line_gets_its_cause_and_changes_nothing(self) -> None:
        for line, cause in ((b'bad/name 1 x\n', 'STREAM'), (b'\n', 'STREAM'), (b'bad 0 x\n', 'NUMBER'),
                            (b'bad 1x\n', 'NUMBER'), (b'bad 1\n', 'NUMBER'), (b'bad \n', 'NUMBER'),
                            (b'bad 1 '.ljust(65_536, b'x'), 'a line has at most')):
            self.assertRegex(self.nodes[0].exchange(line), f'^error: {cause}')
        self.assertEqual(self.nodes[0].exchange(b'bad\n'), '0 0')

    def test_a_repeated_event_and_one_after_a_gap_are_ignored(self) -> None:
        self.assertEqual(self.nodes[0].exchange(b'gap 1 a\ngap 2 bb\ngap 2 bb\ngap 4 dddd\ngap\n'), '2 3')
        self.assertEqual(self.nodes[1].exchange(b'gap 1 a\ngap 3 ccc\ngap 4 dddd\ngap\n'), '4 10')

    def test_a_stalled_entity_blocks_its_producer_and_loses_nothing(self) -> None:
        count, text = 4000, b'x' * 16_000
        events = b''.join(b'stall %d %s\n' % (number + 1, text) for number in range(count))
        with self.nodes[0].connect() as connection:
            with self.locked_database():
                written = write_until_blocked(connection.fileno(), events)
            self.assertLess(written, len(events))
            connection.sendall(events[written:])
            wait_until('all events commit without a resend',
                       lambda: self.nodes[1].exchange(b'stall\n') == f'{count} {count * len(text)}')

    def test_a_stalled_upload_holds_back_no_ask_and_arrives_whole(self) -> None:
        content = random.Random(1).randbytes(32 * MIB + 1)
        with concurrent.futures.ThreadPoolExecutor(1) as pool, open(self.folder / 'upload', 'wb') as source:
            os.set_blocking(source.fileno(), False)
            written = write_until_blocked(source.fileno(), content)
            for number in range(30):  # about a third of these are on the archive's node
                self.assertEqual(self.nodes[0].exchange(b'idle-%d\n' % number), '0 0')
            self.assertLess(written, 3 * MIB)

            def receive() -> bytes:
                received = bytearray()
                while len(received) < len(content) and select.select([self.archive], [], [], TIMEOUT)[0]:
                    received += os.read(self.archive, MIB)
                return bytes(received)

            archived = pool.submit(receive)
            while written < len(content) and not archived.done():
                written += write_until_blocked(source.fileno(), content[written:])
        self.assertTrue(archived.result() == content)
        wait_until('the upload ends', lambda: f'uploaded {len(content)} bytes' in self.nodes[0].log.read_text())

    def test_a_subscriber_gets_each_event_once_and_in_order(self) -> None:
        texts = texts_of('live', 2500, 100)
        for count, node in zip((1000, 2000, 2500), self.nodes):
            produce('live', texts[:count], [node.ingest])
        journal = self.folder / 'journal'
        wait_until('the last event', lambda: journal.read_bytes().endswith(b' 2500 %s\n' % texts[-1]))
        self.assertEqual(journal.read_bytes().splitlines(),
                         [b'live %d %s' % (number, text) for number, text in enumerate(texts, 1)])

    def test_a_subscriber_that_hangs_is_reported_and_learns_what_it_has_missed(self) -> None:
        wait_until('the report of the mailbox', lambda: any(
            'node.backlog.full' in line and '/system/topic-mailbox/journal' in line
            for line in self.nodes[1].log.read_text().splitlines()))
        journal = bytearray()

        def has_caught_up(stream: str, texts: list[bytes]) -> bool:
            journal.extend(read_available(self.hung_journal))
            if b'%s %d end\n' % (stream.encode(), len(texts)) in journal:
                return True
            texts.append(b'end')  # only a later event reveals a gap
            produce(stream, texts, [self.nodes[0].ingest])
            return False

        missed = 0
        for stream, texts in self.flood.items():
            wait_until('the journal catches up', lambda: has_caught_up(stream, texts))
            numbers: list[int] = []
            for name, first, rest in (line.split(b' ', 2) for line in bytes(journal).splitlines()):
                if name == stream.encode() and first == b'missed':
                    begin, end = map(int, rest.split())
                    numbers += list(range(begin, end + 1))
                    missed += end + 1 - begin
                elif name == stream.encode():
                    numbers.append(int(first))
                    self.assertTrue(rest == texts[int(first) - 1])
            self.assertEqual(numbers, list(range(1, len(texts) + 1)))
        self.assertGreater(missed, 0)

    def test_resends_after_a_kill_lose_and_double_nothing(self) -> None:
        victim = self.nodes[2]
        lock = contextlib.ExitStack()
        self.addCleanup(lock.close)

        def stop_commits() -> None:
            lock.enter_context(self.locked_database())

        def kill_and_restart() -> None:  # as a supervisor would
            victim.kill()
            lock.close()
            victim.start(self.command)
            wait_until('the takeover', lambda: 'sharding.shards.restarted' in self.nodes[0].log.read_text())

        # The victim loses the first half of each second batch, and the new hosts get the other half.
        before = threading.Barrier(12, stop_commits, TIMEOUT)
        midway = threading.Barrier(12, kill_and_restart, TIMEOUT)
        sources = [Interrupted(texts_of(f'kill-{i}', 2 * BATCH + 100, 100),
                               {BATCH: before.wait, BATCH * 3 // 2: midway.wait}) for i in range(midway.parties)]
        nodes = [node.ingest for node in self.nodes]
        with concurrent.futures.ThreadPoolExecutor(len(sources)) as pool:
            counted = list(pool.map(lambda i: produce(f'kill-{i}', sources[i], nodes[i % 3:] + nodes[:i % 3]),
                                    range(len(sources))))
        self.assertEqual(counted, [sum(map(len, source.texts)) for source in sources])
        resent = sum(source.reads - len(source) for source in sources)
        self.assertGreater(resent, 0)
        print(f'{resent} events were sent again')

        wait_until('/ready', victim.is_ready)
        for i, source in enumerate(sources):
            late_resend = b'kill-%d %d %s\n' % (i, BATCH, source.texts[BATCH - 1])
            self.assertEqual(victim.exchange(late_resend + b'kill-%d\n' % i), f'{len(source)} {counted[i]}')


if __name__ == '__main__':
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Streaming.program = os.path.abspath(sys.argv.pop(1))
    unittest.main()
