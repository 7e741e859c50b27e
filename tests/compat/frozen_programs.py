# SPDX-License-Identifier: Apache-2.0
"""Cases that run the programs of the last release's manual as that manual does, but on free ports."""
import contextlib
import functools
import socket

from harness import free_address, mp
from releases import COMMITS, PREVIOUS


@contextlib.contextmanager
def three_nodes(muster, program, flags_of=lambda _number: ()):
    """Yields the processes by their addresses once all are Up. They must then leave at SIGTERM."""
    addresses = [free_address() for _ in range(3)]
    urls = [free_address() for _ in addresses]
    with contextlib.ExitStack() as stack:
        nodes = {address: stack.enter_context(muster.start(
            muster.out / program, '--listen', address, '--management-listen', urls[number],
            *(f'--seed={seed}' for seed in addresses), '--bootstrap-expect', '3', *flags_of(number)))
            for number, address in enumerate(addresses)}
        for url in urls:
            muster.run('muster', '--url', f'http://{url}', '--wait-for', 'members=3', '--wait-for', 'converged',
                       'members')
        yield nodes
        for node in nodes.values():
            node.process.terminate()
        assert [node.wait_exit(90) for node in nodes.values()] == [0, 0, 0]


def hello(muster):
    with three_nodes(muster, 'hello') as nodes:
        for own, node in nodes.items():
            for other in nodes:
                for text in f'MemberUp {other}', f'{other} welcomes {own}':
                    node.wait_for(text, lambda line: line.get('text', '').strip() == text)


def quota(muster):
    def take(port):
        with socket.create_connection(('127.0.0.1', port), timeout=30) as client:
            client.sendall(b'frank\n')
            return client.makefile().readline().strip()

    ports = mp.free_ports(3)
    with three_nodes(muster, 'quota', lambda number: ('--client-port', str(ports[number]))) as nodes:
        answers = [take(port) for port in ports]
        owner = answers[0].rpartition(' ')[2]
        assert answers == [f'{left} left, says {owner}' for left in (99, 98, 97)], answers
        assert owner in nodes


def teller(muster):
    store = f'sqlite:{muster.out / COMMITS[PREVIOUS]}/teller.db'
    printed = [muster.run(muster.out / 'teller', '--entity-store', store, '--order', order,
                          '--listen', '127.0.0.1:0', '--management-listen', 'off')
               for order in ('order-1', 'order-1', 'order-2')]
    assert printed == ['95\n', '95\n', '90\n'], printed


def bank_test(muster):
    assert '[  PASSED  ] 1 test' in muster.run(muster.out / 'bank_test')


def daemons(muster):
    assert muster.run(muster.out / 'daemons') == 'bob is up\n/user/greeter received: hello\nbob has stopped\n'


def carrier(muster):
    assert muster.run(muster.out / 'carrier') == 'eve is up\n'


def cases(muster):
    for case in hello, quota, teller, bank_test, daemons, carrier:
        yield f'{PREVIOUS}: the program {case.__name__}', functools.partial(case, muster)
