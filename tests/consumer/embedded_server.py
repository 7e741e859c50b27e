#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""embedded_server.py PROGRAM: three servers of the example embedded.cpp survive a downing, and stop on a signal."""
import contextlib
import signal
import socket
import subprocess
import sys
import time

PATIENCE_S = 90


def free_ports(count):
    with contextlib.ExitStack() as held:
        return [held.enter_context(socket.create_server(('127.0.0.1', 0))).getsockname()[1] for _ in range(count)]


def await_members(port, count):
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        with contextlib.suppress(ConnectionRefusedError):
            with socket.create_connection(('127.0.0.1', port), PATIENCE_S) as client:
                if client.makefile().readline() == f'{count} members\n':
                    return
        time.sleep(0.05)
    raise AssertionError(f'the server at port {port} does not report {count} members')


def main(program):
    ports = free_ports(6)
    clients, nodes = ports[:3], [f'127.0.0.1:{port}' for port in ports[3:]]
    common = ['--seed=' + ','.join(nodes), '--bootstrap-expect=3', '--management-listen=off']
    with contextlib.ExitStack() as running:
        servers = []
        for client, node in zip(clients, nodes):
            servers.append(subprocess.Popen([program, f'--client-port={client}', f'--listen={node}', *common]))
            running.callback(servers[-1].kill)
        for client in clients:
            await_members(client, 3)

        servers[2].send_signal(signal.SIGSTOP)
        await_members(clients[0], 2)
        servers[2].send_signal(signal.SIGCONT)
        for client in clients:
            await_members(client, 3)

        for server in servers:
            server.terminate()
            assert server.wait(PATIENCE_S) == 0
    print('1 passed, 0 failed')


if __name__ == '__main__':
    main(sys.argv[1])
