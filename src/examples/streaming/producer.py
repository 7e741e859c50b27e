#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Sends the lines of standard input as the events of a stream, and prints the bytes that the stream has counted.

    producer.py STREAM HOST:PORT...

An event's number is its line number, so a second run with the same input adds nothing.
"""
import itertools
import socket
import sys
import time
from typing import Iterator, Sequence

BATCH = 1000
TIMEOUT = 60


def send_rest(stream: str, texts: Sequence[bytes], node: str) -> Iterator[tuple[int, int]]:
    """Yields the last committed number and the counted bytes, at first and after each batch."""
    host, _, port = node.rpartition(':')
    name = stream.encode()
    with socket.create_connection((host, int(port)), TIMEOUT) as connection, connection.makefile('rwb') as link:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            link.write(name + b'\n')  # asks for the progress
            link.flush()
            reply = link.readline().decode()
            if not reply.endswith('\n') or reply.startswith('error'):
                raise ConnectionError(reply.strip() or 'the node has closed the connection')
            last, counted = map(int, reply.split())
            yield last, counted
            for number in range(last + 1, min(last + BATCH, len(texts)) + 1):
                link.write(b'%s %d %s\n' % (name, number, texts[number - 1]))


def produce(stream: str, texts: Sequence[bytes], nodes: Sequence[str]) -> int:
    """Returns the counted bytes once all texts have committed. After a failure it goes on with the next node."""
    committed, deadline = 0, time.monotonic() + TIMEOUT
    for node in itertools.cycle(nodes):
        try:
            for last, counted in send_rest(stream, texts, node):
                if last >= len(texts):
                    return counted
                if last > committed:
                    committed, deadline = last, time.monotonic() + TIMEOUT
                elif time.monotonic() > deadline:
                    raise TimeoutError('the events do not commit')
        except OSError as error:
            if time.monotonic() > deadline:
                raise TimeoutError(f'{stream} has made no progress for {TIMEOUT} s; {node}: {error}') from error
            time.sleep(0.1)
    raise ValueError('no node is given')


if __name__ == '__main__':
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    try:
        print(produce(sys.argv[1], sys.stdin.buffer.read().splitlines(), sys.argv[2:]))
    except TimeoutError as failure:
        sys.exit(f'producer.py: {failure}')
