# SPDX-License-Identifier: Apache-2.0
"""Upgrades nodes of shards_node.cpp one by one, and rolls one back."""
from release_cluster import Cluster, journal_arguments

NODES = 3
SHARDS = 100


def owners_in(journal):
    """The node of each running shard. No shard may have run twice at a time, or lost its state."""
    owners, last = {}, {}
    for line in journal.read_text().split('\n')[:-1]:
        what, shard, number, node = line.split()
        if what == 'end':
            assert owners.pop(shard) == node, line
            last[shard] = int(number), node
            continue
        assert shard not in owners, f'{line}: {owners[shard]} runs it'
        owners[shard] = node
        before, giver = last.get(shard, (0, ''))
        assert int(number) == before + 1, f'{line}: {giver} ended with {before}'
    return owners


def settle(cluster):
    def are_spread():
        nodes = list(owners_in(cluster.journal).values())
        return len(nodes) == SHARDS and len(set(nodes)) == len(cluster.nodes)
    cluster.wait('all shards run, on all nodes', are_spread)


def upgrade_shards(folder, commands):
    with Cluster(folder, NODES, commands, journal_arguments) as cluster:
        for index in range(NODES):
            cluster.start(index, 'old')
            settle(cluster)
        for index, release in ((2, 'new'), (0, 'new'), (1, 'new'), (2, 'new'),
                               (1, 'old'), (0, 'new'), (1, 'new'), (2, 'new')):
            cluster.stop(index)
            cluster.start(index, release)
            settle(cluster)
