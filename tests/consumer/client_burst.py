#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that a server of the manual accepts clients again after a burst that has used up its descriptors.

    client_burst.py PROGRAM

PROGRAM runs a node, replies to a line on port 7000, and logs a code that ends in "accept.failed".
"""
import contextlib
import pathlib
import socket
import subprocess
import sys
import tempfile
import time

ADDRESS = ('127.0.0.1', 7000)
DESCRIPTORS = 128


def is_served():
    try:
        with socket.create_connection(ADDRESS, timeout=5) as client:
            client.sendall(b'frank\n')
            return bool(client.recv(256))
    except OSError:
        return False


def wait_until(condition, failure):
    deadline = time.monotonic() + 30
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f'FAILED: {failure}')
        time.sleep(0.1)


def check(log):
    wait_until(is_served, 'the server does not start')
    with contextlib.ExitStack() as burst:
        for _ in range(DESCRIPTORS):
            burst.enter_context(socket.create_connection(ADDRESS, timeout=30))
        wait_until(lambda: 'accept.failed' in log.read_text(), 'the server logs no failed accept')
    wait_until(is_served, 'the server accepts no client after the burst')


def main(program):
    command = ['prlimit', f'--nofile={DESCRIPTORS}', program, '--listen', '127.0.0.1:2551']
    with tempfile.NamedTemporaryFile() as output, subprocess.Popen(command, stderr=output) as server:
        log = pathlib.Path(output.name)
        try:
            check(log)
        finally:
            server.kill()
            print(log.read_text())


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
