# SPDX-License-Identifier: Apache-2.0
"""Upgrades nodes of metadata_node.cpp and rolls them back, while all update their metadata."""
import itertools
import math

from release_cluster import Cluster, journal_arguments

NODES = 4
LAST = math.inf


class SeenUpdates:
    """Follows the journal, in which no node may go back."""

    def __init__(self, journal):
        self.journal = journal
        self.bytes_read = 0
        self.seen = {}

    def read(self):
        with self.journal.open('rb') as journal:
            journal.seek(self.bytes_read)
            lines = journal.read().split(b'\n')[:-1]
        for line in lines:
            self.bytes_read += len(line) + 1
            node, owner, text = line.decode().split()
            number = LAST if text == 'last' else int(text)
            before = self.seen.get((node, owner), -1)
            assert number > before, f'{node} saw {text} of {owner} after {before}'
            self.seen[node, owner] = number

    def newest(self, node, owner):
        self.read()
        return self.seen.get((node.name, owner.name), 0)


def verify(cluster, updates):
    """Every node sees an update of every other that is made from now on."""
    made = {node: updates.newest(node, node) for node in cluster.nodes.values()}
    for node, owner in itertools.product(made, made):
        cluster.wait(f'{node.name} sees a new update of {owner.name}',
                     lambda: updates.newest(node, owner) > made[owner])


def upgrade_metadata(folder, commands):
    with Cluster(folder, NODES, commands, journal_arguments) as cluster:
        updates = SeenUpdates(cluster.journal)
        for index in range(NODES):
            cluster.start(index, 'old')
            verify(cluster, updates)
        for release, index in itertools.product(('new', 'old'), (2, 0, 3, 1)):
            leaver = cluster.stop(index)
            for node in cluster.nodes.values():
                cluster.wait(f'{node.name} sees the last update of {leaver.name}',
                             lambda: updates.newest(node, leaver) == LAST)
            verify(cluster, updates)
            cluster.start(index, release)
            verify(cluster, updates)
