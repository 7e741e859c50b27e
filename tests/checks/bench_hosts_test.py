#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the benchmark `clusters` over two hosts, which are network namespaces. One host's clock is a day ahead.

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
            bench = [sys.executable, ROOT / 'bench/run', '--quick', '--only=clusters', '--build', BUILD, '--out', out,
                     '--hosts', 'near=192.0.2.1', 'far=192.0.2.2',
                     '--launch', f"ip netns exec {{host}} sh -c '{shifted}exec \"$@\"' {{host}}"]
            # Whatever is left in the firewall afterwards goes to stdout.
            script = f'{NETWORK}"$@" >&2\nfor host in near far; do ip netns exec $host nft list tables || true; done'
            cls.rules = subprocess.run([*ISOLATED, 'sh', '-ec', script, 'sh', *bench], check=True, text=True,
                                       stdout=subprocess.PIPE).stdout
            cls.result = json.loads(pathlib.Path(out, 'clusters.json').read_text())
        cls.runs = {run['tuning']: run for run in cls.result['runs'] if run['library'] == 'muster'}
        cls.measured = cls.runs['defaults']['measurements']

    def test_the_offset_of_each_clock_is_found_within_its_error_bound(self):
        if not self.ahead:
            not_run.report('a clock that differs', not_run.Cause.NETNS, 'unshare --time needs Linux 5.6')
        for host, offset in zip(self.result['hosts'], (0, self.ahead)):
            self.assertLessEqual(abs(host['clock_offset_s'] - offset), host['clock_error_s'])
            self.assertLess(host['clock_error_s'], DELAY_MS_MAX / 1000)

    def test_each_host_has_a_round_trip_to_the_other(self):
        for host in self.result['hosts']:
            self.assertTrue(0 < host['round_trip_ms'] < DELAY_MS_MAX, host)

    def test_all_clusters_start_and_their_idle_traffic_is_counted(self):
        self.assertEqual(len(self.runs), 4)
        for run in self.runs.values():
            self.assertEqual(run['nodes_lost'], 0)
            self.assertTrue(0 < run['measurements']['start']['figures']['serving_ms'] < DELAY_MS_MAX)
            idle = run['measurements']['idle']['figures']
            self.assertTrue(all(idle[key] > 0 for key in ('cpu_ms_per_s', 'packets_per_s', 'descriptors')), idle)

    def test_every_fault_is_suspected(self):
        faults = ('SIGKILL', 'SIGSTOP', 'partition')
        for name in (f'{fault}, {load}' for fault in faults for load in ('idle', 'loaded')):
            if self.measured[name].get('mark') == 'skipped':
                not_run.report(name, not_run.Cause.IPTABLES, self.measured[name]['reason'])
                continue
            found = self.measured[name]['figures']
            self.assertEqual((found['samples'] >= 1, found['missed']), (True, 0), name)
            self.assertLess(found['p99_ms'], DELAY_MS_MAX, name)

    def test_every_member_removes_a_frozen_node_and_a_shorter_pause_is_tolerated(self):
        measured = self.runs['tuned for detection']['measurements']
        removal = measured['removal']['figures']
        self.assertEqual((removal['samples'], removal['missed']), (1, 0))
        self.assertTrue(0 < measured['pause without removal']['figures']['tolerated_ms'] < removal['p50_ms'])
        self.assertLess(measured['pause without suspicion']['figures']['tolerated_ms'], removal['p50_ms'])

    def test_requests_are_answered_only_under_load(self):
        self.assertEqual(self.measured['suspicions, idle']['figures']['replies_per_s'], 0)
        self.assertGreater(self.measured['suspicions, loaded']['figures']['replies_per_s'], 0)

    def test_every_change_reaches_every_member(self):
        for name in ('joins', 'leaves', 'metadata', 'churn'):
            found = self.measured[name]['figures']
            self.assertEqual((found['seen_by_all'] > 0, found['missed']), (True, 0), name)
            self.assertEqual(found.get('seen_share', 1), 1, name)
            self.assertTrue(0 < found['p99_ms'] < DELAY_MS_MAX, name)

    def test_no_firewall_rule_is_left(self):
        self.assertEqual(self.rules, '')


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
