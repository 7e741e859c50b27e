#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Mixes real nodes of this release with nodes outside its upgrade window. No running member or state may be lost."""
import itertools
import sys

from harness import Report, mp, parse_arguments
from release_cluster import Cluster, build_node
from releases import OLDEST, OUTSIDE, installation

SHARDS = 20
LEFT, REFUSED = 0, 3  # exit codes of window_node

# The running members, oldest first; the joiners; their seed; their exit code.
# A 'previous' node runs the oldest release in the window, which admits both the old and the new one.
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


def ask(node, line):
    mark = node.mark()
    node.send(line)
    return node.wait_event('reply', timeout=120, since=mark)['text'].split(';')[:-1]


def logged(nodes, text):
    return sum(node.log_path.read_text().count(text) for node in nodes)


class Counting:
    """Keeps counting while it waits, so that a lost or repeated increment shows."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.members = []  # the nodes that must stay
        self.count = 0

    def wait(self, what, is_done):
        def count_once():
            was_done = is_done()
            self.count += 1
            counts = set(ask(self.members[self.count % len(self.members)], 'add'))
            assert counts == {str(self.count)}, f'until {what}: expected {self.count}, got {counts}'
            return was_done
        self.cluster.wait(what, count_once, timeout=120)

    def settle(self):
        members = self.members
        self.wait('exactly the members are Up',
                  lambda: all(ask(node, 'members') == ['Up'] * len(members) for node in members))
        self.wait('all shards run', lambda: logged(members, 'shard begins') - logged(members, 'shard ends') == SHARDS)
        empty = logged(self.cluster.started, 'shard begins empty')
        assert empty == SHARDS, f'{empty - SHARDS} shards have lost their state; see {self.cluster.folder}'

    def expect_exit(self, node, code):
        self.wait(f'{node.name} ends', lambda: node.process.poll() is not None)
        assert node.process.returncode == code, f'exit code {node.process.returncode}: {node.log_path}'


def expect_reason_in(cluster, nodes):
    lines = [line for node in nodes for line in node.log_path.read_text().splitlines()]
    names = [f'{node.address} runs muster {OUTSIDE}' for node in cluster.started if node.release == 'old']
    assert any(name in line and f'to {OLDEST} first' in line for line in lines for name in names), \
        f'no log names the old node and the step to take; see {cluster.folder}'


def expect_no_protocol_error(cluster):
    """An old node and a new one have no session, but keep their link. Neither may get a frame that it rejects."""
    for code in 'transport.link.malformed', 'transport.session.failed':
        assert logged(cluster.started, code) == 0, f'a node has logged {code}; see {cluster.folder}'


def join_by_mistake(folder, commands, case, joiner_is_lowest, meet_late):
    running, joining, seed, code = case
    # The lowest address leads, and wins ties.
    indexes = sorted(range(len(running + joining)), reverse=joiner_is_lowest)
    nodes = list(zip(indexes, running + joining))

    def arguments(cluster, name, port, seed_port):
        # If they meet late, the joiner is Up and has greeted the others' shard groups before anybody objects.
        old_ports = [cluster.ports[index] for index, release in nodes if release == 'old']
        return port, seed_port, *(old_ports if meet_late and name.startswith('new') else ())

    with Cluster(folder, len(nodes), commands, arguments) as cluster:
        counting = Counting(cluster)
        for index, release in nodes[:len(running)]:
            counting.members.append(cluster.start(index, release))
            counting.settle()
        joiners = [cluster.start(index, release, indexes[seed]) for index, release in nodes[len(running):]]
        for joiner in joiners:
            counting.expect_exit(joiner, code)
            expect_reason_in(cluster, [joiner] if code == REFUSED else counting.members)
        counting.settle()
        while len(counting.members) > 1:  # shards still move
            leaver = counting.members.pop(0)
            leaver.process.stdin.close()
            counting.expect_exit(leaver, LEFT)
            counting.settle()
        expect_no_protocol_error(cluster)


def run_cases(report, old, new, out):
    prefixes = {'old': installation(old, out.parent / 'build-releases'),
                'previous': installation(OLDEST, out.parent / 'build-releases'), 'new': new}
    commands = {release: build_node('window_node', prefix, out / release) for release, prefix in prefixes.items()}
    for number, case in enumerate(CASES):
        running, joining, seed, _ = case
        for place, when in itertools.product(('lowest', 'highest'), ('early', 'late')):
            folder = out / f'{number}-{place}-{when}'
            name = f'{"+".join(joining)} joins {"+".join(running)} through {running[seed]}'
            report.case(f'{name}: {place} address, met {when}',
                        join_by_mistake, folder, commands, case, place == 'lowest', when == 'late')


def main():
    new, out, versions = parse_arguments(__doc__, [OUTSIDE])
    mp.clean_up_on_exit()
    report = Report()
    for old in versions:
        report.case(f'{old} and {OLDEST} are installed', run_cases, report, old, new, out)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
