#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the benchmark `detection` from its driver to its tables, in virtual time, on nodes with known delays."""
import collections
import contextlib
import copy
import dataclasses
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

import publish  # noqa: E402
from suite import headline  # noqa: E402
from suite.clusters import DETECTION, driver, google_benchmark, plans, report  # noqa: E402
from suite.clusters.clocks import SharedClock  # noqa: E402
from suite.clusters.testbed import FIRST_PORT, Usage  # noqa: E402


class FakeHost:
    """The testbed, its agent and its nodes. The first node notices each fault, and has a false alarm at each freeze.

    A thawed node suspects the first one, as it would if its probe were pending."""

    cores, memory_mb = 2, 20_000

    def __init__(self, is_deaf=False):
        self.connections = [mock.Mock(clock=SharedClock(), **{'host.address': '127.0.0.1'})]
        self.is_deaf = is_deaf
        self.now = self.packets = 0.0
        self.actions = collections.Counter()  # by whether the node is muster's, and the action
        self.call_all('reset')

    def sleep(self, seconds):
        self.now += seconds
        self.packets += seconds * self.packets_per_s * len(self.members)

    def call_all(self, request):
        if request == 'reset':
            self.events, self.members, self.hosts = [], [], {}
            self.is_muster, self.packets_per_s, self.tells = True, 0, 0
        return [0]

    def call_each(self, request, shares):
        return [[getattr(self, request)(*one) for one in shares[0]]]

    def spawn(self, node, command):
        self.is_muster = command[0].endswith('cluster_node')
        self.packets_per_s = 40 if self.is_muster or '-compression=false' in command else 2
        self.report(0, node, 'loaded', 0)

    def act(self, delay, node, action):
        self.sleep(delay)
        verb, *arguments = action.split()
        self.actions[self.is_muster, verb] += 1
        if verb == 'start':
            self.members.append(node)
            for member in self.members:
                self.report(0, member, 'up', node)
                self.report(0, node, 'up', member)
        elif verb == 'host':
            self.host(node, *map(int, arguments))
        elif verb == 'SIGSTOP':
            self.freeze(node)
        elif verb == 'SIGCONT':
            self.events = [event for event in self.events if event[2] != 'removed']
            self.members.append(node)
            self.report(0.01, node, 'suspected', FIRST_PORT)
        elif verb == 'SIGKILL' and node in self.members:
            self.remove(node, 0.1 * (1 + self.tells) if self.is_muster else 3.7)
        elif verb == 'down':
            for member in self.members:
                self.report(0, member, 'removed', int(arguments[0].rpartition(':')[2]))
        return self.now

    def host(self, node, count, tells):
        self.tells = tells
        rank, size = self.members.index(node), len(self.members)
        for shard in range(rank, count, size):
            self.hosts[shard] = node
            self.report(0.01, node, 'began', shard)

    def freeze(self, node):
        self.remove(node, 3.6)
        if self.is_deaf:
            return
        self.report(0.05 if self.is_muster else 0.1, FIRST_PORT, 'suspected', node)
        self.report(0.01, FIRST_PORT, 'suspected', self.members[-1])  # the last one that was thawed or has joined
        if self.is_muster:
            self.report(0.6, FIRST_PORT, 'unreachable', node)

    def remove(self, node, delay):
        """The last of its three shards begins 0.4 s later. Another one moves after that, for balance."""
        self.members.remove(node)
        for member in self.members:
            self.report(delay, member, 'removed', node)
        for rank, shard in enumerate(shard for shard, host in self.hosts.items() if host == node):
            self.report(delay + 0.2 + rank / 10, FIRST_PORT, 'began', shard)
        if self.hosts:
            self.report(delay + 0.41, FIRST_PORT + 1, 'began', 0)

    def report(self, delay, observer, kind, subject):
        self.events.append((self.now + delay, observer, kind, subject))

    def poll(self):
        due = sorted(event for event in self.events if event[0] <= self.now)
        self.events = [event for event in self.events if event[0] > self.now]
        lines = (f'{round(1e9 * time)} {observer} {kind} {subject} 0' for time, observer, kind, subject in due)
        return [(self.connections[0], {'events': '\n'.join(lines), 'exits': []})]

    def usage(self):
        return Usage(self.now, self.packets / 1e4, 100 * self.packets, self.packets)

    def busiest(self, *_):
        return 0

    def host_without(self, _):
        return None

    def describe(self):
        return [{'name': 'localhost', 'cores': self.cores}]


def measure(host, counts):
    plan = dataclasses.replace(plans.of(DETECTION, is_quick=False), counts=counts)
    with tempfile.TemporaryDirectory() as folder, \
            mock.patch.multiple('time', monotonic=lambda: host.now, sleep=host.sleep), \
            mock.patch.object(driver, 'open_testbed', lambda *_: contextlib.nullcontext(host)):
        return driver.measure(pathlib.Path(folder), plan, [], lambda _: None, pathlib.Path(folder, 'it.json'))


class Detection(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.host = FakeHost()
        cls.result = measure(cls.host, (10, 12))
        cls.text = report.detection_details(cls.result)

    def test_it_ends_within_its_time_without_a_mark_and_can_be_published(self):
        self.assertEqual(list(report.reasons(self.result)), [])
        self.assertIn(self.text, publish.pages(ROOT, {DETECTION: self.result})[ROOT / publish.PERFORMANCE])

    def test_suspected_and_unreachable_have_a_column_each_and_25_trials(self):
        self.assertRegex(self.text, r'\| 12 \| muster, defaults \| 0.050 s \(0.050 to 0.050\) \| [\d ]+ '
                                    r'\| 0.60 s \(0.60 to 0.60\) \| 25 \|')
        for tuning in ('equal packets', 'defaults'):
            self.assertRegex(self.text, rf'\| 10 \| memberlist, {tuning} \| 0.10 s .* \| no such state \| 25 \|')
        self.assertIn("memberlist's is only a line in its log", self.text)

    def test_each_suspicion_between_healthy_nodes_is_false_and_none_of_a_node_that_was_just_thawed(self):
        for run in self.result['runs']:
            self.assertEqual(run['measurements']['suspicion']['figures']['false'], 25, run['system'])
        outcome = {'figures': {'false': 3, 'node_seconds': 600}}
        self.assertEqual([report.cell(outcome, key) for key in ('false_per_node_hour', 'node_minutes')], ['18', '10'])

    def test_only_memberlists_nodes_are_thawed(self):
        self.assertEqual([self.host.actions[is_muster, 'SIGCONT'] for is_muster in (True, False)], [0, 3 * 25])

    def test_the_keys_are_back_with_the_last_shard_of_the_victim(self):
        rows = [line for line in self.text.splitlines() if '| frozen |' in line or '| killed' in line]
        self.assertEqual(rows, [
            '| 10 | muster, defaults | frozen | 3.6 s (3.6 to 3.6) | 4.0 s (4.0 to 4.0) | 5 |',
            '| 10 | muster, defaults | killed | 0.10 s (0.10 to 0.10) | 0.50 s (0.50 to 0.50) | 5 |',
            '| 10 | memberlist, equal packets | killed | 3.7 s (3.7 to 3.7) | | 5 |',
            '| 10 | muster, defaults | killed under load | 0.30 s (0.30 to 0.30) | 0.70 s (0.70 to 0.70) | 5 |'])

    def test_memberlist_gets_the_packets_of_muster_and_the_pause_of_its_frozen_nodes(self):
        self.assertIn('| 10 | memberlist, equal packets | `-probe-interval=50ms -gossip-interval=50ms '
                      '-compression=false -suspicion-mult=71` |', self.text)

    def test_the_readme_and_google_benchmark_have_the_figures(self):
        text = headline.figures({DETECTION: self.result})
        for expected in ("suspected | 0.050 s | a line in memberlist's log: 0.10 s |", 'unreachable | 0.60 s | |',
                         'killed process | 0.10 s | memberlist: 3.7 s |', 'back | 0.50 s | |', 'of 5 to 25 trials',
                         '| 4.0 ms/s | memberlist: 4.0 ms/s |', "| 40/s | memberlist's defaults: 2.0/s |"):
            self.assertIn(expected, text)
        times = {one['name']: round(one['real_time']) for one in google_benchmark.entries(self.result)}
        self.assertEqual([times[f'{family}/muster/nodes:10'] for family in ('first_suspicion', 'unreachable', 'keys')],
                         [50, 600, 4000])

    def test_the_readme_marks_a_time_from_full_cores_or_with_a_missed_trial(self):
        result = copy.deepcopy(self.result)
        outcomes = next(run['measurements'] for run in result['runs'] if run['library'] == 'muster')
        outcomes['suspicion']['figures']['missed'] = 1
        outcomes['killed_removal']['busy'] = 1
        text = headline.figures({DETECTION: result})
        for expected in ('suspected | 0.050 s (1 missed) |', 'killed process | 0.10 s † |', report.SATURATION_NOTE):
            self.assertIn(expected, text)

    def test_a_frozen_node_that_nobody_notices_ends_the_trials(self):
        text = report.detection_details(measure(FakeHost(is_deaf=True), (10,)))
        self.assertIn('| 10 | muster, defaults | missed | 0 | missed | 1 |', text)


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
