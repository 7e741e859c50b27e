#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Mixes real nodes of this release with nodes outside its upgrade window. No running member or state may be lost."""
import itertools
import subprocess
import sys
import time

from harness import HERE, Report, mp, parse_arguments, using
from releases import OUTSIDE, PREVIOUS, installation

SHARDS = 20
LEFT, REFUSED = 0, 3  # exit codes of window_node

# The running members, oldest first; the joiners; their seed; their exit code.
CASES = (
    (('new', 'new'), ('old',), 0, REFUSED),
    (('old', 'old'), ('new',), 0, REFUSED),
    (('previous', 'new', 'new'), ('old',), 0, LEFT),
    (('new', 'previous', 'previous'), ('old',), 1, LEFT),
    (('old', 'previous', 'old'), ('new',), 1, REFUSED),
    (('previous', 'old'), ('new',), 0, REFUSED),
    (('previous', 'new'), ('old', 'old', 'old'), 0, LEFT),
    (('old', 'previous'), ('new', 'new', 'new'), 1, REFUSED),
)


class Node:
    def __init__(self, release, command, port, folder):
        self.release = release
        self.port = port
        self.log = folder / f'{release}-{port}.log'
        with self.log.open('w') as log:
            self.process = subprocess.Popen(command, text=True,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def ask(self, line):
        print(line, file=self.process.stdin, flush=True)
        reply = self.process.stdout.readline()
        assert reply, f'the node has ended: {self.log}'
        return reply.split('\t')[:-1]

    def shards(self):
        log = self.log.read_text()
        return log.count('shard begins') - log.count('shard ends')


class Cluster:
    """Keeps counting while it waits, so that a lost or repeated increment shows."""

    def __init__(self, commands, folder):
        self.commands = commands
        self.folder = folder
        self.started = []
        self.members = []
        self.late_ports = []
        self.count = 0

    def start(self, release, port, seed_port):
        ports = [port, seed_port, *(self.late_ports if release == 'new' else ())]
        self.started.append(Node(release, [*self.commands[release], *map(str, ports)], port, self.folder))
        return self.started[-1]

    def wait(self, what, is_done):
        deadline = time.monotonic() + 120
        while True:
            was_done = is_done()
            self.count += 1
            counts = set(self.members[self.count % len(self.members)].ask('add'))
            assert counts == {str(self.count)}, f'until {what}: expected {self.count}, got {counts}'
            if was_done:
                return
            assert time.monotonic() < deadline, f'not within 120 s: {what}; see {self.folder}'
            time.sleep(0.05)

    def settle(self):
        self.wait('exactly the members are Up',
                  lambda: all(node.ask('members') == ['Up'] * len(self.members) for node in self.members))
        self.wait('all shards run', lambda: sum(node.shards() for node in self.members) == SHARDS)
        empty = sum(node.log.read_text().count('shard begins empty') for node in self.started)
        assert empty == SHARDS, f'{empty - SHARDS} shards have lost their state; see {self.folder}'

    def expect_exit(self, node, code):
        self.wait(f'{node.log.stem} ends', lambda: node.process.poll() is not None)
        assert node.process.returncode == code, f'exit code {node.process.returncode}: {node.log}'

    def expect_reason_in(self, nodes):
        lines = [line for node in nodes for line in node.log.read_text().splitlines()]
        names = [f'127.0.0.1:{node.port} runs muster {OUTSIDE}' for node in self.started if node.release == 'old']
        assert any(name in line and f'to {PREVIOUS} first' in line for line in lines for name in names), \
            f'no log names the old node and the step to take; see {self.folder}'


def join_by_mistake(cluster, case, joiner_is_lowest, meet_late):
    running, joining, seed, code = case
    # The lowest address leads, and wins ties.
    ports = sorted(mp.free_ports(len(running) + len(joining)), reverse=joiner_is_lowest)
    if meet_late:  # then the joiner is Up, and has greeted the others' shard groups, before anybody objects
        cluster.late_ports = [port for release, port in zip(running + joining, ports) if release == 'old']
    try:
        for release, port in zip(running, ports):
            cluster.members.append(cluster.start(release, port, ports[0]))
            cluster.settle()
        joiners = [cluster.start(release, port, ports[seed]) for release, port in zip(joining, ports[len(running):])]
        for joiner in joiners:
            cluster.expect_exit(joiner, code)
            cluster.expect_reason_in([joiner] if code == REFUSED else cluster.members)
        cluster.settle()
        while len(cluster.members) > 1:  # shards still move
            leaver = cluster.members.pop(0)
            leaver.process.stdin.close()
            cluster.expect_exit(leaver, LEFT)
            cluster.settle()
    finally:
        for node in cluster.started:
            node.process.kill()
            node.process.wait()


def build(prefix, folder):
    folder.mkdir(exist_ok=True)
    program = folder / 'window_node'
    subprocess.check_call([*using(prefix), 'make', '-B', '-C', HERE, f'OUT={folder}', program])
    return [*using(prefix), str(program)]


def run_cases(report, old, new, out):
    prefixes = {'old': installation(old, out.parent / 'build-releases'),
                'previous': installation(PREVIOUS, out.parent / 'build-releases'), 'new': new}
    commands = {release: build(prefix, out / release) for release, prefix in prefixes.items()}
    for number, case in enumerate(CASES):
        running, joining, seed, _ = case
        for place, when in itertools.product(('lowest', 'highest'), ('early', 'late')):
            folder = out / f'{number}-{place}-{when}'
            folder.mkdir(exist_ok=True)
            name = f'{"+".join(joining)} joins {"+".join(running)} through {running[seed]}'
            report.case(f'{name}: {place} address, met {when}',
                        join_by_mistake, Cluster(commands, folder), case, place == 'lowest', when == 'late')


def main():
    new, out, versions = parse_arguments(__doc__, [OUTSIDE])
    report = Report()
    for old in versions:
        report.case(f'{old} and {PREVIOUS} are installed', run_cases, report, old, new, out)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
