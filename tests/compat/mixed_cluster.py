#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Upgrades a cluster of each release in the upgrade window node by node, with default and with recommended settings.

A release is built from git history, into build-releases beside OUT, unless a variable such as
MUSTER_RELEASED_PREFIX_0_13_0 names an installation of it.
"""
import itertools
import os
import shutil
import signal
import sys

import releases
from harness import HERE, Report, mp, parse_arguments, using
from metadata_upgrade import upgrade_metadata
from release_cluster import TIMEOUT, Cluster, build_node
from shards_upgrade import upgrade_shards

NODES = 3
RECOMMENDED = '--defaults=0.11', f'--bootstrap-expect={NODES}'


def node_arguments(cluster, _name, port, _seed_port):
    seeds = [f'--seed=127.0.0.1:{seed}' for seed in cluster.ports]
    return '--listen', f'127.0.0.1:{port}', '--management-listen', 'off', *seeds


def converge(cluster):
    addresses = [node.address for node in cluster.nodes.values()]
    for node in cluster.nodes.values():
        node.wait_status('all are Up', mp.everybody_up(addresses), TIMEOUT)


def verify(cluster):
    converge(cluster)
    for sender, receiver in itertools.permutations(cluster.nodes.values(), 2):
        mark = receiver.mark()
        sender.send(f'tell {receiver.address} /user/echo {sender.name}')
        line = receiver.wait_event('received', since=mark)
        assert line['text'] == sender.name, line
    for node in cluster.nodes.values():
        mark = node.mark()
        node.send('metrics')
        metrics = node.wait_event('metrics', since=mark)
        assert metrics['transport.frames.malformed'] == 0, node.name


def form(cluster, release):
    for index in range(NODES):
        cluster.start(index, release)
    verify(cluster)


def replace(cluster, index, release, stop=signal.SIGTERM):
    cluster.stop(index, stop, code=-stop if stop == signal.SIGKILL else 0)
    converge(cluster)
    cluster.start(index, release)
    verify(cluster)


def upgrade(report, name, cluster):
    steps = [('form the old cluster', form, 'old'),
             ('upgrade under an old leader', replace, 2, 'new'),
             ('upgrade the leader', replace, 0, 'new'),
             ('upgrade the last node', replace, 1, 'new'),
             ('roll one node back', replace, 1, 'old')]
    if name.endswith('defaults'):
        steps.append(('replace a crashed leader', replace, 0, 'new', signal.SIGKILL))
    for step, function, *arguments in steps:
        if not report.case(f'{name}: {step}', function, cluster, *arguments):
            break


def upgrade_from(version, report, new, out, io_loops):
    old = releases.installation(version, out.parent / 'build-releases', with_node=True)
    out /= version
    out.mkdir(exist_ok=True)
    sides = (('old', old, 0), ('new', new, io_loops))
    secrets = shutil.copy(HERE / 'fafd130' / 'secrets.txt', out)
    os.chmod(secrets, 0o600)
    for name, flags in (('defaults', []), ('TCP', ['--same-host', 'off']), ('TLS', ['--tls-secret', secrets]),
                        ('recommended', RECOMMENDED)):
        commands = {release: [*using(prefix), prefix / 'bin/muster-node', f'--io-loops={loops}', *flags]
                    for release, prefix, loops in sides}
        with Cluster(out / name, NODES, commands, node_arguments) as cluster:
            upgrade(report, f'{version}, {name}', cluster)
    for name, function in (('shards', upgrade_shards), ('metadata', upgrade_metadata)):
        commands = {release: build_node(f'{name}_node', prefix, out / release, loops)
                    for release, prefix, loops in sides}
        report.case(f'{version}, {name}: upgrade and roll back', function, out / name, commands)


def main():
    new, out, versions, io_loops = parse_arguments(
        __doc__, releases.WINDOW, {'io-loops': 'give N I/O loops to each node of this build'})
    mp.clean_up_on_exit()
    report = Report()
    for version in versions:
        report.case(f'{version} is installed', upgrade_from, version, report,
                    new, out, io_loops)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
