#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Upgrades a cluster of the previous release node by node, with default settings.

The release is built from git history, into build-releases beside OUT, unless
MUSTER_RELEASED_PREFIX_0_7_0 names an installation of it.
"""
import itertools
import os
import shutil
import signal
import subprocess
import sys

import releases
from harness import HERE, Report, mp, parse_arguments, using
from metadata_upgrade import NODES, MetadataCluster, upgrade_metadata
from shards_upgrade import ShardsCluster, upgrade_shards


class Cluster:
    def __init__(self, out, flags, flags_by_prefix):
        self.out = out
        self.flags_by_prefix = flags_by_prefix
        self.addresses = [f'127.0.0.1:{p}' for p in sorted(mp.free_ports(3))]
        self.flags = flags + [f'--seed={a}' for a in self.addresses]
        self.nodes = {}

    def start(self, address, prefix):
        command = [*using(prefix), prefix / 'bin' / 'muster-node',
                   '--listen', address, '--management-listen', 'off',
                   *self.flags_by_prefix.get(prefix, ())]
        self.nodes[address] = mp.Node(command + self.flags, address,
                                      self.out / 'nodes.log')

    def converge(self):
        for node in self.nodes.values():
            node.wait_status('all are Up', mp.everybody_up(self.nodes), 90)

    def verify(self):
        self.converge()
        for sender, receiver in itertools.permutations(self.nodes.values(), 2):
            mark = receiver.mark()
            sender.send(f'tell {receiver.name} /user/echo {sender.name}')
            line = receiver.wait_event('received', since=mark)
            assert line['text'] == sender.name, line
        for node in self.nodes.values():
            mark = node.mark()
            node.send('metrics')
            metrics = node.wait_event('metrics', since=mark)
            assert metrics['transport.frames.malformed'] == 0, node.name

    def form(self, prefix):
        for address in self.addresses:
            self.start(address, prefix)
        self.verify()

    def replace(self, index, prefix, stop=signal.SIGTERM):
        node = self.nodes.pop(self.addresses[index])
        node.signal(stop)
        code = node.wait_exit(90)
        assert code == 0 or stop == signal.SIGKILL, f'exit code {code}'
        node.close()
        self.converge()
        self.start(node.name, prefix)
        self.verify()


def upgrade(report, name, cluster, old, new):
    steps = [('form the old cluster', cluster.form, old),
             ('upgrade under an old leader', cluster.replace, 2, new),
             ('upgrade the leader', cluster.replace, 0, new),
             ('upgrade the last node', cluster.replace, 1, new),
             ('roll one node back', cluster.replace, 1, old)]
    if name.endswith('defaults'):
        steps.append(('replace a crashed leader', cluster.replace, 0, new,
                      signal.SIGKILL))
    for step, *call in steps:
        if not report.case(f'{name}: {step}', *call):
            break
    mp.stop_all()


def build_node(name, out, old, new, io_loops):
    """Returns the command of the program for each release."""
    commands = {}
    for release, prefix, loops in (('old', old, 0), ('new', new, io_loops)):
        program = out / release / name
        program.parent.mkdir(exist_ok=True)
        subprocess.check_call([*using(prefix), 'make', '-B', '-C', HERE,
                               f'OUT={program.parent}', program])
        commands[release] = [*using(prefix), f'IO_LOOPS={loops}', str(program)]
    return commands


def shards(out, old, new, io_loops):
    commands = build_node('shards_node', out, old, new, io_loops)
    upgrade_shards(ShardsCluster(out / 'shards.log', mp.free_ports(3), commands))


def metadata(out, old, new, io_loops):
    commands = build_node('metadata_node', out, old, new, io_loops)
    upgrade_metadata(MetadataCluster(out / 'metadata.log', mp.free_ports(NODES), commands))


def upgrade_from(version, report, new, out, io_loops):
    old = releases.installation(version, out.parent / 'build-releases', with_node=True)
    secrets = shutil.copy(HERE / 'fafd130' / 'secrets.txt', out)
    os.chmod(secrets, 0o600)
    flags_by_prefix = {new: ['--io-loops', str(io_loops)]} if io_loops else {}
    for name, flags in (('defaults', []),
                        ('TCP', ['--same-host', 'off']),
                        ('TLS', ['--tls-secret', secrets])):
        upgrade(report, f'{version}, {name}', Cluster(out, flags, flags_by_prefix), old, new)
    report.case(f'{version}, Shards: upgrade and roll back', shards, out, old, new, io_loops)
    report.case(f'{version}, metadata: upgrade and roll back', metadata, out, old, new, io_loops)


def main():
    new, out, versions, io_loops = parse_arguments(
        __doc__, [releases.PREVIOUS], {'io-loops': 'give N I/O loops to each node of this build'})
    mp.clean_up_on_exit()
    report = Report()
    for version in versions:
        report.case(f'{version} is installed', upgrade_from, version, report,
                    new, out, io_loops)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
