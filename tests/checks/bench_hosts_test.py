#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the benchmarks of clusters over two hosts, which are network namespaces. One host's clock is a day ahead.

    bench_hosts_test.py BUILD

No bound here is a speed: each is far above any delay, and far below the difference of the clocks."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import not_run

ROOT = pathlib.Path(__file__).resolve().parents[2]
AHEAD_SECONDS = 86400
DELAY_MS_MAX = 200_000
# The mount namespace keeps the names of the network namespaces private, and ends them with the test.
ISOLATED = ['unshare', '--net', '--mount']
NETWORK = """
mount -t tmpfs tmpfs /run
ip netns add near
ip netns add far
ip link add wire netns near type veth peer name wire netns far
ip -n near address add 192.0.2.1/24 dev wire
ip -n far address add 192.0.2.2/24 dev wire
for host in near far; do ip -n $host link set lo up; ip -n $host link set wire up; done
"""


def succeeds(*command):
    return subprocess.run(['env', *command], capture_output=True).returncode == 0


class TwoHosts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.ahead = AHEAD_SECONDS if succeeds('unshare', '--time', '--fork', 'true') else 0
        shifted = f'[ $0 = near ] || set -- unshare --time --fork --monotonic {cls.ahead} "$@"; ' if cls.ahead else ''
        with tempfile.TemporaryDirectory() as out:
            bench = [sys.executable, ROOT / 'bench/run', '--quick', '--only=clusters', '--only=detection',
                     '--build', BUILD, '--out', out, '--hosts', 'near=192.0.2.1', 'far=192.0.2.2',
                     '--launch', f"ip netns exec {{host}} sh -c '{shifted}exec \"$@\"' {{host}}"]
            subprocess.run([*ISOLATED, 'sh', '-ec', f'{NETWORK}"$@" >&2', 'sh', *bench], check=True)
            cls.result, detection = (json.loads(pathlib.Path(out, f'{name}.json').read_text())
                                     for name in ('clusters', 'detection'))
        cls.own, = (run for run in cls.result['runs'] if run['library'] == 'muster')
        cls.detected, = (run['measurements'] for run in detection['runs'] if run['library'] == 'muster')
        cls.measured = cls.own['measurements']

    def test_the_offset_of_each_clock_is_found_within_its_error_bound(self):
        if not self.ahead:
            not_run.report('a clock that differs', not_run.Cause.NETNS, 'unshare --time needs Linux 5.6')
        for host, offset in zip(self.result['hosts'], (0, self.ahead)):
            self.assertLessEqual(abs(host['clock_offset_s'] - offset), host['clock_error_s'])
            self.assertLess(host['clock_error_s'], DELAY_MS_MAX / 1000)

    def test_each_host_has_a_round_trip_to_the_other(self):
        for host in self.result['hosts']:
            self.assertTrue(0 < host['round_trip_ms'] < DELAY_MS_MAX, host)

    def test_the_cluster_keeps_its_nodes_and_its_idle_traffic_is_counted(self):
        self.assertEqual(self.own['lost_in'], [])
        idle = self.measured['idle']['figures']
        self.assertTrue(all(idle[key] > 0 for key in ('cpu_ms_per_s', 'packets_per_s')), idle)

    def test_a_frozen_node_is_suspected_and_then_removed_by_every_member(self):
        removal = self.measured['removal']['figures']
        self.assertEqual((removal['samples'], removal['missed']), (1, 0))
        self.assertTrue(0 < self.detected['unreachable']['figures']['p50_ms'] < DELAY_MS_MAX)
        self.assertTrue(0 < removal['pause_ms'] <= removal['p50_ms'] < DELAY_MS_MAX)
        self.assertTrue(0 <= self.detected['suspicion']['figures']['p50_ms'] < DELAY_MS_MAX)

    def test_a_failed_node_is_removed_and_its_keys_return(self):
        for name in (f'{case}{what}' for case in ('', 'killed_', 'loaded_') for what in ('removal', 'keys')):
            self.assertTrue(0 < self.detected[name]['figures']['p50_ms'] < DELAY_MS_MAX, name)

    def test_every_change_reaches_every_member(self):
        for name in ('joins', 'leaves', 'updates'):
            found = self.measured[name]['figures']
            self.assertEqual((found['samples'] > 0, found['missed']), (True, 0), name)
            self.assertEqual(found.get('seen_share', 1), 1, name)
            self.assertTrue(0 < found['p99_ms'] < DELAY_MS_MAX, name)


if __name__ == '__main__':
    BUILD = sys.argv.pop(1)
    os.environ['PATH'] += ':/usr/sbin:/sbin'
    if not succeeds(*ISOLATED, 'sh', '-ec', NETWORK):
        not_run.report('the benchmark over two hosts', not_run.Cause.NETNS, 'unshare is not permitted')
        print('0 passed, 0 failed')
        sys.exit(0)
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{max(0, outcome.testsRun - bad)} passed, {bad} failed')
    sys.exit(1 if bad else 0)
