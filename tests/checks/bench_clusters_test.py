#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the rules of the benchmark `clusters` without a cluster: statistics, saturation, clocks, hosts and tables."""
import dataclasses
import json
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import unittest
from time import monotonic
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

from suite import builds, headline  # noqa: E402
from suite.clusters import delays, detection, driver, launcher, outcomes, report, start, updates  # noqa: E402
from suite.clusters import churn, cluster, plans, systems  # noqa: E402
from suite.clusters.changes import Changes  # noqa: E402
from suite.clusters.clocks import DRIFT_MAX, HostClock  # noqa: E402
from suite.clusters.delays import NEVER  # noqa: E402
from suite.clusters.observations import Observations  # noqa: E402
from suite.clusters.saturation import CpuHistory, CpuSample, is_saturated  # noqa: E402
from suite.clusters.testbed import Usage  # noqa: E402


class Statistics(unittest.TestCase):
    def test_percentiles_are_by_nearest_rank(self):
        values = list(range(200, 0, -1))
        self.assertEqual((delays.percentile(values, 50), delays.percentile(values, 99)), (100, 198))
        self.assertEqual(delays.percentile([1, 50, 2], 99), 50)
        self.assertIsNone(delays.percentile([], 50))

    def test_a_delay_that_never_ended_counts_as_the_longest(self):
        self.assertEqual(delays.summary([NEVER, 0.001, NEVER, 0.003, 0.002]),
                         {'samples': 5, 'missed': 2, 'p50_ms': 3, 'p99_ms': None})

    def test_a_cost_excludes_the_idle_cost_of_the_same_time_and_is_not_negative(self):
        self.assertEqual(Usage(2, 5, 1000, 1).beyond(Usage(4, 2, 400, 40)), Usage(2, 4, 800, 0))

    def test_rate_and_cost_are_of_the_changes_that_all_have_seen(self):
        figures = Changes([0.1] * 8, seen_by_all=4, seconds=2, cpu_seconds=1, bytes=100).figures()
        self.assertEqual((figures['per_s'], figures['cpu_ms_per_change'], figures['bytes_per_change']), (2, 250, 25))
        self.assertEqual(Changes([NEVER]).figures()['per_s'], 0)

    def test_traffic_that_falls_or_rises_is_not_steady(self):
        idle = Usage(2, 0, 1000, 100)
        self.assertTrue(start.is_steady(idle, Usage(4, 0, 2200, 220), 1))
        for other in (Usage(2, 0, 1000, 130), Usage(2, 0, 2000, 100)):
            self.assertFalse(start.is_steady(idle, other, 1) or start.is_steady(other, idle, 1))


class Events(unittest.TestCase):
    def setUp(self):
        self.seen = Observations('unreachable')

    def test_an_observer_counts_with_its_first_report(self):
        for time, observer in ((1, 1), (2, 2), (3, 1)):
            self.seen.add(time, observer, 'unreachable', 9, 0)
        self.assertEqual(self.seen.times('unreachable', 9, [1, 2, 3]), [1, 2, NEVER])

    def test_a_version_that_one_member_skipped_has_arrived_but_was_not_seen_by_all(self):
        for time, observer, version in ((1, 1, 5), (2, 1, 6), (3, 2, 6), (4, 1, 7)):
            self.seen.add(time, observer, 'metadata', 9, version)
        self.assertEqual([self.seen.version_reached(9, version, [1, 2]) for version in (5, 6, 7)],
                         [(3, False), (3, True), (NEVER, False)])

    def test_an_accusation_is_false_only_between_healthy_members(self):
        self.seen.retire(8, 10)
        self.seen.retire(9, 10)
        for time, observer, subject in ((11, 1, 9), (11, 9, 2), (9, 1, 8), (12, 1, 3), (12, 2, 3), (21, 1, 4)):
            self.seen.add(time, observer, 'unreachable', subject, 0)
        self.assertEqual(self.seen.falsely_accused(0, 20), {3, 8})


def history(*busy_shares, throttled_share=0):
    """Four cores, which are so busy in each quarter of a second."""
    cpus, idle = CpuHistory(4), 0
    for i, busy in enumerate((1, *busy_shares)):
        idle += 1 - busy
        cpus.add(CpuSample(i / 4, idle, throttled_share * i / 4))
    return cpus


class Saturation(unittest.TestCase):
    def test_one_full_second_saturates_a_measurement_that_is_idle_on_average(self):
        self.assertTrue(is_saturated(history(*[0] * 21, *[0.95] * 4, *[0] * 20).busiest(0, 99)))

    def test_a_shorter_burst_or_a_steady_load_below_the_limit_does_not(self):
        self.assertFalse(is_saturated(history(0, 0, 1, 1, 1, 0, 0).busiest(0, 99)))
        self.assertFalse(is_saturated(history(*[0.85] * 20).busiest(0, 99)))

    def test_only_the_time_of_the_measurement_counts(self):
        cpus = history(*[1] * 8, *[0.25] * 8, *[1] * 8)
        self.assertEqual(cpus.busiest(2, 4), 0.25)

    def test_a_throttled_container_is_saturated_although_its_cpus_are_idle(self):
        self.assertTrue(is_saturated(history(*[0.1] * 8, throttled_share=0.2).busiest(0, 99)))

    def test_a_saturated_measurement_has_a_mark_and_no_figures(self):
        self.assertEqual(outcomes.measured({'p50_ms': 1}, 0.5)['figures'], {'p50_ms': 1})
        outcome = outcomes.measured({'p50_ms': 1}, 0.95)
        self.assertEqual((outcome['mark'], 'figures' in outcome), ('saturated', False))

    def test_a_failure_is_musters_only_if_the_hosts_had_time_to_spare(self):
        for system, busy, expected in (('muster', 0.5, True), ('muster', 1, False), ('memberlist', 0.5, False)):
            run = {'system': system, 'measurements': {'start': outcomes.failed('late', busy)}}
            self.assertEqual(driver.has_failed({'runs': [run]}), expected)


class Clocks(unittest.TestCase):
    def test_the_error_bound_holds_with_asymmetric_paths_and_drift(self):
        draw = random.Random(1)
        for drift in (-0.9 * DRIFT_MAX, 0, 0.9 * DRIFT_MAX):
            clock = HostClock()
            for second in range(600):
                arrival = second + draw.uniform(0, 0.0001)
                clock.observe(second, 86400 + arrival * (1 + drift), arrival + draw.uniform(0.001, 0.02))
                event = second + draw.uniform(-1, 1)
                host_time = 86400 + event * (1 + drift)
                self.assertLessEqual(abs(clock.to_driver(host_time) - event), clock.error(host_time))
                self.assertLess(clock.error(host_time), 0.011)

    def test_a_slow_exchange_does_not_replace_a_recent_fast_one(self):
        clock = HostClock()
        clock.observe(10, 1010.001, 10.002)
        clock.observe(11, 1011.9, 12)
        self.assertAlmostEqual(clock.to_driver(1012), 12)
        self.assertLess(clock.error(1012), 0.003)


class Hosts(unittest.TestCase):
    def test_a_hosts_name_stays_one_word_of_the_launch_command(self):
        host, = launcher.parse_hosts(['a; b=192.0.2.1'], 'ssh -o "A B" root@{host}')
        self.assertEqual((host.launch, host.address), (('ssh', '-o', 'A B', 'root@a; b'), '192.0.2.1'))

    def test_bad_hosts_are_refused_with_the_cause(self):
        for entries, launch, cause in ((['a=192.0.2.1'], 'ssh', 'lacks {host}'),
                                       (['a=::1'], 'ssh {host}', 'no IPv4 address'),
                                       (['=192.0.2.1'], 'ssh {host}', 'name of a host'),
                                       (['a=127.0.0.1', 'b=192.0.2.1'], 'ssh {host}', 'cannot reach a'),
                                       (['a=192.0.2.1', 'b=192.0.2.1'], 'ssh {host}', 'two hosts')):
            with self.assertRaisesRegex(ValueError, cause):
                launcher.parse_hosts(entries, launch)

    def test_the_agent_starts_whether_or_not_a_shell_joins_the_words_as_ssh_does(self):
        for launch in (('env',), ('sh', '-c', 'exec sh -c "$*"', 'sh')):
            connection = launcher.Connection(launcher.Host('here', '127.0.0.1', launch))
            self.addCleanup(connection.close)
            self.assertEqual(connection.call('describe', ['/bin/sh', '/no/such'])['missing'], ['/no/such'])

    def test_the_agent_samples_the_cpus_while_it_acts(self):
        connection = launcher.Connection(launcher.Host('here', '127.0.0.1', ('env',)))
        self.addCleanup(connection.close)
        acted_at, = connection.call('act', [(0.3, 1, 'a command to no node')])
        self.assertLess(connection.call('poll')['cpu'][0][0], acted_at)
        self.assertEqual(len(connection.call('poll')['cpu']), 1)

    def test_a_launch_command_that_fails_or_prints_is_named(self):
        for launch, cause in ((('false',), 'here: `false sh` has ended'), (('no-such-command',), 'no-such-command'),
                              (('sh', '-c', 'echo Welcome; cat >/dev/null'), 'printed .*Welcome')):
            with self.assertRaisesRegex((launcher.HostFailed, OSError), cause):
                launcher.Connection(launcher.Host('here', '127.0.0.1', launch))


class Driver(unittest.TestCase):
    def run_all(self, measure, plan=plans.SHORT):
        """The runs, where `measure` stands for all measurements of a cluster."""
        testbed = mock.Mock(cores=2, **{'host_without.return_value': None})
        with mock.patch.object(driver._Driver, '_measure', lambda _, one, run: measure(one, run)):
            return driver._Driver(testbed, ROOT, plan, lambda _: None).run_all()

    def test_a_failed_host_or_an_interrupt_keeps_the_finished_runs(self):
        for error in (launcher.HostFailed('a: no reply'), KeyboardInterrupt()):
            def measure(one, run):
                if one.size == 100:
                    raise error
                run['measurements']['idle'] = outcomes.measured({'cpu_ms_per_s': 1, 'packets_per_s': 9}, 0)

            runs = self.run_all(measure)
            self.assertEqual([run['measurements']['idle'].get('mark') for run in runs], [None] * 8 + ['aborted'] * 8)
            self.assertTrue(driver.has_failed({'runs': runs}))

    def test_larger_counts_are_skipped_only_after_two_have_failed(self):
        runs = self.run_all(lambda *_: outcomes.failed('late', 0))
        self.assertEqual([run['measurements']['idle']['mark'] for run in runs if run['system'] == 'muster'],
                         ['failed', 'failed', 'skipped', 'skipped'])

    def test_no_cluster_starts_without_time_for_a_result(self):
        runs = self.run_all(self.fail, dataclasses.replace(plans.SHORT, seconds_max=9))
        self.assertEqual({run['measurements']['idle']['mark'] for run in runs}, {'out of time', 'skipped'})

    def test_load_before_a_calm_window_does_not_excuse_a_failure(self):
        testbed = mock.Mock()
        one = cluster.Cluster(testbed, systems.Muster(), ROOT, 10, plans.SHORT, NEVER)
        one.calm_at = one.began + 1
        testbed.busiest = lambda begin, _: float(begin < one.calm_at)
        self.assertEqual(one.outcome_of(cluster.Broken('lost'))['mark'], 'failed')

    def test_a_missed_batch_adds_its_time(self):
        one, changes = mock.Mock(**{'seen.times.return_value': [NEVER]}), Changes()
        churn._await_batch(one, 'up', {1: monotonic() - 3}, changes)
        self.assertEqual(changes.seen_by_all, 0)
        self.assertGreaterEqual(changes.seconds, 3)


def step(rate, share, busy=0.5):
    figures = {**Changes([0.004], seen_by_all=rate, seconds=1, cpu_seconds=1, bytes=1).figures(), 'seen_share': share}
    return {'offered_per_s': rate, **outcomes.measured(figures, busy)}


def result(**changed):
    """One run, in which all is saturated but for a few measurements."""
    names = ['start', 'idle', 'joins', 'leaves', 'metadata', *detection.names('idle'), *detection.names('loaded')]
    saturated = outcomes.measured({'p50_ms': 777, 'cpu_ms_per_node': 5, 'bytes_per_node': 9}, 1)
    measurements = dict.fromkeys(names, saturated)
    measurements['SIGSTOP, idle'] = outcomes.measured({'trials': 2, 'p50_ms': 765.4, 'p99_ms': None}, 0.5)
    measurements['partition, idle'] = outcomes.marked(outcomes.SKIPPED, 'a partition needs root')
    return {'question': 'clusters', 'method': {'form': 'short', 'seconds': 500},
            'hosts': [{'name': 'localhost', 'cores': 2}],
            'runs': [{'system': 'muster', 'nodes': 30, 'nodes_lost': 0, 'settings': {'types': 0, 'shards': 1},
                      'measurements': measurements | changed}],
            'build': {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'},
            'machine': {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}}


class Tables(unittest.TestCase):
    def test_a_mark_stands_in_place_of_the_figures(self):
        text = report.details(result())
        self.assertIn('| 30 | muster | unreachable | saturated | | 765 ms | missed | skipped | | 2 | saturated |', text)
        self.assertIn('- Skipped: a partition needs root.', text)
        self.assertNotIn('777', text)

    def test_the_metadata_row_has_the_highest_sustained_rate_and_says_why_it_ends_there(self):
        for last, row in ((step(320, 0.3), r'80.0/s .* 30 % seen at 320/s'),
                          (step(320, 1, busy=1), r'80.0/s .* saturated at 320/s'),
                          (step(320, 0.96), r'320/s .* none was tried')):
            metadata = updates.conclusion([step(20, 1), step(80, 1), last])
            self.assertRegex(report.gossip(result(metadata=metadata)), rf'\| muster \| {row} \|')

    def test_the_largest_cluster_became_idle_and_lost_no_node(self):
        runs = [{'system': 'muster', 'nodes': nodes, 'nodes_lost': lost, 'settings': {'types': 0, 'shards': 1},
                 'measurements': {'idle': outcomes.measured({}, busy)}}
                for nodes, lost, busy in ((10, 0, 0), (30, 0, 0), (100, 1, 0), (300, 0, 1))]
        self.assertTrue(report.largest({'runs': runs}).endswith('|\n| 30 | 0 | |'))

    def test_a_result_without_any_idle_cluster_is_refused(self):
        self.assertRaisesRegex(ValueError, 'no cluster of muster', report.largest, result())

    def test_joins_show_their_number(self):
        joins = outcomes.measured(Changes([0.1, 0.2, NEVER], seen_by_all=2, seconds=1).figures(), 0)
        self.assertRegex(report.gossip(result(joins=joins)), r'200 ms \| missed .* \| 3 \| 1 \|')

    def test_the_method_names_both_optimisation_levels(self):
        mixed = result()
        mixed['build'] |= {'optimization': '0', 'library_optimization': '1'}
        self.assertIn('the library at -O1 and the programs at -O0', builds.provenance(mixed))

    def test_the_readme_shows_the_largest_cluster_with_figures_and_the_better_memberlist(self):
        runs = [{'system': system, 'nodes': nodes,
                 'measurements': {'SIGSTOP, idle': outcomes.measured({'p50_ms': ms}, busy)}}
                for nodes, busy in ((10, 0), (30, 0), (100, 1))
                for system, ms in (('muster', 700 + nodes), ('memberlist', 6000), ('memberlist, tuned', 900))]
        self.assertEqual(headline.ROWS['clusters']({'runs': runs})[1][1:],
                         ['30 nodes', '730 ms', 'memberlist, tuned', '900 ms'])

    def test_the_readme_compares_durable_actors_with_plain_sql_on_all_keys(self):
        rates = {'durable': [100, 300, 900], 'plain': [10, 20, 90], 'durable-hot': [5000], 'plain-hot': [1]}
        (row,) = headline.ROWS['durable']({'rates': rates})
        self.assertEqual(row[2:], ['300/s', 'plain SQL, 8 connections', '20.0/s'])
        self.assertIn(f'| {row[0]} |', (ROOT / 'README.md').read_text(encoding='utf-8'))

    def test_one_json_file_fills_all_pages_and_brings_its_chart(self):
        root = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, root)
        for folder in ('charts', 'operations'):
            (root / 'src/doc' / folder).mkdir(parents=True)
        pages = ('README.md', 'src/doc/performance.md', 'src/doc/operations/sizing.md')
        for page in pages:
            shutil.copy(ROOT / page, root / page)
        idle = dict.fromkeys(('cpu_ms_per_s', 'bytes_per_s', 'packets_per_s', 'memory_mb', 'descriptors',
                              'descriptors_max'), 1)
        (root / 'clusters.json').write_text(json.dumps(result(idle=outcomes.measured(idle, 0))))
        (root / 'clusters.svg').write_text('<svg/>')
        subprocess.run([sys.executable, '-S', ROOT / 'bench/publish.py', '--root', root, root / 'clusters.json'],
                       check=True, stdout=subprocess.DEVNULL)
        self.assertIn('(memberlist) | not measured |', (root / pages[0]).read_text())  # it has no memberlist
        self.assertEqual((root / pages[1]).read_text().count('Measured on 7.1.0'), 5)
        self.assertEqual((root / 'src/doc/charts/clusters.svg').read_text(), '<svg/>')


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
