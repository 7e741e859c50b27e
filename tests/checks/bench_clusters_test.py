#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the rules of the benchmark `clusters` without a cluster: statistics, searches, clocks, hosts and tables."""
import contextlib
import dataclasses
import io
import itertools
import json
import pathlib
import platform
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

from suite import builds, headline, removal  # noqa: E402
from suite.clusters import ceilings, changes, cluster, delays, driver, freezes, google_benchmark  # noqa: E402
from suite.clusters import launcher, measurements, outcomes, plans, rates, report, results, start  # noqa: E402
from suite.clusters import systems, updates  # noqa: E402
from suite.clusters.clocks import DRIFT_MAX, HostClock  # noqa: E402
from suite.clusters.costs import Cost  # noqa: E402
from suite.clusters.delays import NEVER  # noqa: E402
from suite.clusters.observations import Observations  # noqa: E402
from suite.clusters.saturation import CpuHistory, CpuSample, is_saturated  # noqa: E402
from suite.clusters.testbed import Usage, open_testbed  # noqa: E402
from suite.programs import Failed  # noqa: E402


class Statistics(unittest.TestCase):
    def test_percentiles_are_by_nearest_rank(self):
        values = list(range(200, 0, -1))
        self.assertEqual((delays.percentile(values, 50), delays.percentile(values, 99)), (100, 198))
        self.assertEqual(delays.percentile([1, 50, 2], 99), 50)
        self.assertIsNone(delays.percentile([], 50))

    def test_a_delay_that_never_ended_counts_as_the_longest(self):
        self.assertEqual(delays.summary([NEVER, 0.001, NEVER, 0.003, 0.002]),
                         {'samples': 5, 'missed': 2, 'p50_ms': 3, 'p99_ms': None, 'min_ms': 1, 'max_ms': None})

    def test_a_cost_excludes_the_idle_cost_of_the_same_time_and_is_not_negative(self):
        self.assertEqual(Usage(2, 5, 1000, 1).beyond(Usage(4, 2, 400, 40)), Usage(2, 4, 800, -19))

    def test_a_cost_is_per_member_and_change_that_all_have_seen(self):
        cost = Cost(cpu_seconds=1, bytes=800, packets=20)
        self.assertEqual(cost.figures(4, 10), {'cpu_us': 25_000, 'bytes': 20, 'packets': 0.5})
        self.assertIsNone(cost.figures(0, 10)['bytes'])

    def test_traffic_that_falls_or_rises_is_not_steady(self):
        idle = Usage(2, 0, 1000, 100)
        self.assertTrue(start.is_steady(idle, Usage(4, 0, 2200, 220), 1))
        for other in (Usage(2, 0, 1000, 130), Usage(2, 0, 2000, 100)):
            self.assertFalse(start.is_steady(idle, other, 1) or start.is_steady(other, idle, 1))


class Events(unittest.TestCase):
    def setUp(self):
        self.seen = Observations()

    def test_an_observer_counts_with_its_first_report(self):
        for time, observer in ((1, 1), (2, 2), (3, 1)):
            self.seen.add(time, observer, 'up', 9, 0)
        self.assertEqual(self.seen.times('up', 9, [1, 2, 3]), [1, 2, NEVER])

    def test_a_removal_does_not_count_once_the_node_has_come_back(self):
        for time, observer, kind in ((1, 1, 'removed'), (1, 2, 'removed'), (2, 1, 'up'), (2, 2, 'up'),
                                     (30, 1, 'removed')):
            self.seen.add(time, observer, kind, 9, 0)
        self.assertEqual(self.seen.times('removed', 9, [1, 2]), [30, NEVER])

    def test_the_first_suspicion_is_that_of_a_healthy_member_after_the_fault(self):
        self.seen.retire(8, 10)
        for time, observer in ((9, 1), (11, 8), (13, 1), (12, 2)):
            self.seen.add(time, observer, 'suspected', 9, 0)
        self.assertEqual([self.seen.first_report('suspected', subject, 10) for subject in (9, 7)], [12, NEVER])

    def test_a_suspicion_is_false_only_between_healthy_members(self):
        self.seen.retire(8, 10)
        self.seen.retire(9, 10)
        for time, observer, subject in ((11, 1, 9), (11, 9, 2), (9, 1, 8), (12, 1, 3), (12, 2, 3), (21, 1, 4)):
            self.seen.add(time, observer, 'suspected', subject, 0)
        self.seen.add(5, 1, 'unreachable', 5, 0)
        self.assertEqual(self.seen.false_alarms('suspected', 0, 20), 3)

    def test_a_node_is_healthy_between_its_faults(self):
        self.seen.retire(9, 10)
        self.seen.recover(9, 12)
        self.seen.retire(9, 14)
        for time in (11, 13, 15):
            self.seen.add(time, 1, 'suspected', 9, 0)
        self.assertEqual([self.seen.false_alarms('suspected', time, time) for time in (11, 13, 15)], [0, 1, 0])


def step(rate, share=1, busy=0.1, is_falling_behind=False):
    figures = {**delays.summary([0.004]), **Cost(1, 1000, 10).figures(rate, 10), 'seen_share': share,
               'is_falling_behind': is_falling_behind, 'falsely_suspected': 0}
    return {'offered_per_s': rate, **outcomes.measured(figures, busy)}


def search(offer, plan=plans.PUBLISHED, **behaviour):
    one = mock.Mock(plan=plan, time_factor=1, **behaviour)
    one.outcome_of = lambda error: outcomes.marked('failed' if error.args else 'out of time', str(error))
    return rates.search(one, updates.RATES, offer)


class Searches(unittest.TestCase):
    def test_any_capacity_is_found_to_the_precision_of_the_plan_in_few_steps(self):
        for capacity in (7, 19, 20, 50, 78, 103, 999, 5000, 20_000, 70_000):
            found = search(lambda rate: step(rate, min(1, capacity / rate) ** 20, rate / capacity))
            held, failed = found['figures']['per_s'], found['figures']['limit']['offered_per_s']
            self.assertTrue(held <= 1.01 * capacity < 1.01 * failed, capacity)
            self.assertLessEqual(failed, max(plans.PUBLISHED.search_precision * held, held + 1), capacity)
            self.assertLessEqual(len(found['steps']), 11, capacity)

    def test_a_search_whose_time_is_up_still_descends_to_a_sustained_rate(self):
        self.assertEqual(search(lambda rate: step(rate, rate < 5), plans.QUICK)['figures']['per_s'], 2)

    def test_only_the_system_limits_the_rate_of_updates(self):
        self.assertGreater(search(lambda rate: step(rate, rate <= 5e6))['figures']['per_s'], 5e6 / 1.35)

    def test_a_rate_is_sustained_on_a_saturated_host_but_not_with_a_backlog(self):
        self.assertIsNone(rates.shortfall(step(20, 0.95, busy=1)))
        self.assertEqual(rates.shortfall(step(20, 0.949)), 'all saw 94 %')
        self.assertEqual(rates.shortfall(step(20, is_falling_behind=True)), 'the delay grew')

    def test_a_backlog_is_a_growing_delay_and_not_a_long_or_noisy_one(self):
        draw = random.Random(1)
        self.assertFalse(rates.is_falling_behind([draw.uniform(0.5, 1.2) for _ in range(100)], 2))
        self.assertFalse(rates.is_falling_behind([0.001] * 50 + [0.05] * 50, 2))
        self.assertTrue(rates.is_falling_behind([0.01 + 0.25 * i / 50 for i in range(100)], 2))

    def test_a_search_without_a_limit_or_without_a_sustained_rate_says_so(self):
        self.assertEqual(report.sustained_rate(search(step, plans.QUICK)['figures']), 'at least 20/s')
        self.assertEqual(report.sustained_rate(search(lambda rate: step(rate, 0.5))['figures']), '0/s')

    def test_a_rate_that_breaks_the_cluster_is_a_limit_but_the_end_of_the_time_is_none(self):
        for error, limit in ((cluster.Broken('a node exited'), {'offered_per_s': 1280, 'reason': 'a node exited'}),
                             (cluster.OutOfTime(), None)):
            found = search(mock.Mock(side_effect=[step(20), step(160), error]))['figures']
            self.assertEqual((found['per_s'], found['limit']), (160, limit))

    def test_a_rate_that_was_never_offered_is_no_limit(self):
        found = search(mock.Mock(side_effect=[step(20), step(160, 0.1)]),
                       **{'await_agreement.side_effect': [None, None, cluster.Broken('no agreement')]})
        self.assertEqual(found['figures']['limit']['offered_per_s'], 160)


class Ceilings(unittest.TestCase):
    SYSTEM = systems.broadcasting_memberlist(10, False, 2)

    def best(self, cpu_rate, system=SYSTEM, second=None):
        """The updates of the best run, and the intervals that were tried. `second` is that attempt's outcome."""
        def attempt(one):
            tried.append(one.gossip_ms)
            rate = round(min(cpu_rate, one.rate_max(), 1e9 / one.gossip_ms))
            found = rates.conclusion([step(rate), step(2 * rate, 0.5, busy=2 * rate > cpu_rate)])
            return {'measurements': {updates.NAME: second if second and len(tried) == 2 else found}}

        tried = []
        return ceilings.best_run(system, attempt)['measurements'][updates.NAME], tried

    def test_the_first_flags_grow_with_the_cores(self):
        self.assertEqual([round(systems.broadcasting_memberlist(100, False, cores).rate_max()) for cores in (2, 20)],
                         [500, 5000])

    def test_the_formula_has_the_limit_of_the_peers_datagrams(self):
        self.assertIn(f'updatesPerDatagramMax = {systems._UPDATES_PER_DATAGRAM_MAX}\n',
                      (ROOT / 'bench/peers/memberlist_broadcasts.go').read_text())

    def test_the_interval_is_halved_until_the_cpus_limit_the_rate(self):
        for cpu_rate, intervals in ((3000, [15]), (8000, [15, 7.5]), (20_000, [15, 7.5, 3.75, 1.875])):
            found, tried = self.best(cpu_rate)
            self.assertEqual((rates.rate_of(found), tried), (cpu_rate, intervals))

    def test_a_rate_that_the_shortest_interval_limits_is_withheld(self):
        self.assertEqual(self.best(1e12)[0].get('mark'), 'limited')

    def test_full_cpus_above_the_lowest_failed_rate_do_not_clear_the_flags(self):
        found = rates.conclusion([step(100), step(800, 0.1, busy=1), step(120, 0.5, busy=0.2)])
        run = ceilings.withheld(self.SYSTEM, {'measurements': {updates.NAME: found}})
        self.assertEqual(run['measurements'][updates.NAME].get('mark'), 'limited')

    def test_only_a_finished_or_overloaded_attempt_clears_a_rate_below_its_ceiling(self):
        for second, mark in ((outcomes.marked('out of time', ''), 'limited'), (outcomes.failed('', 0), 'limited'),
                             (rates.conclusion([step(20)]), 'limited'), (outcomes.marked('aborted', ''), 'aborted'),
                             (outcomes.failed('', 1), 'limited')):
            self.assertEqual(self.best(20_000, second=second)[0].get('mark'), mark)
        self.assertIsNone(self.best(6000, second=outcomes.failed('', 1))[0].get('mark'))


class Series(unittest.TestCase):
    def figures(self, delay_of, lateness=0):
        """Three members make 600 updates. `delay_of` gives the delay of an update at a member, or NEVER."""
        series, seen = updates.Series(100, 300, 7, 600, [1, 2, 3]), Observations()
        for rank, member in enumerate(series.owners):
            tally = 0
            for index in range(series.length):
                if (delay := 0 if index % 3 == rank else delay_of(index, member)) != NEVER:
                    tally |= 1 << index
                    seen.add(100 + (1 + lateness) * index / 300 + delay, member, 'arrived', 7 + index, 0)
            seen.add(103, member, 'tally', 7, tally)
        return updates.figures_of(series, seen)

    def test_an_update_counts_only_if_no_member_skipped_it_and_its_delay_ends_with_the_last(self):
        found = self.figures(lambda index, member: NEVER if index % 6 == member else 0.01 * member)
        self.assertEqual((found['seen_by_all'], found['seen_share'], found['is_falling_behind']), (300, 0.5, False))
        self.assertAlmostEqual(found['p99_ms'], 30)

    def test_owners_that_cannot_keep_the_rate_are_falling_behind(self):
        found = self.figures(lambda *_: 0.001, lateness=0.3)
        self.assertEqual((found['seen_share'], found['is_falling_behind']), (1, True))

    def test_the_timed_updates_are_few_and_of_every_owner(self):
        for length in (100, 10_000, 40_000, 200_000):
            series = updates.Series(0, 1, 1, length, list(range(100)))
            timed = range(0, length, series.stride)
            self.assertEqual((len({index % 100 for index in timed}), len(timed) < 120), (100, True))


def history(*busy_shares, throttled_share=0):
    """Four cores, which are so busy in each quarter of a second."""
    cpus, idle = CpuHistory(4), 0
    for i, busy in enumerate((1, *busy_shares)):
        idle += 1 - busy
        cpus.add(CpuSample(i / 4, idle, throttled_share * i / 4))
    return cpus


class SingleChanges(unittest.TestCase):
    @staticmethod
    def measure(busy_windows=0):
        """The figures, and when each change began. The cluster sends 1 000 packets a second.

        A change adds 5 000 in each of so many windows of 2 s, of which the first begins after 1 s."""
        now, began = [0], []

        def change(_):
            began.append(now[0])
            return [now[0]]

        def usage():
            bursts = sum(one + 2 + 2 * window < now[0] for one in began for window in range(busy_windows))
            return Usage(now[0], 0, 0, 1000 * now[0] + 5000 * bursts)

        one = mock.Mock(size=100, plan=plans.PUBLISHED, trials=3, time_factor=1, agreement_seconds_max=20,
                        load_processes=lambda count: [7] * count, join=change, retire=change,
                        sleep=lambda seconds: now.insert(0, now[0] + seconds),
                        **{'seen.times': lambda *_: [began[-1], began[-1] + 1], 'testbed.usage': usage,
                           'testbed.busiest.return_value': 0})
        with mock.patch('time.monotonic', lambda: now[0]):
            found = changes.measure(one, Usage(1, 0.5, 0, 1000))
        return [outcome['figures'] for outcome in found.values()], began

    def test_each_trial_times_a_join_and_a_leave_until_the_last_member_has_seen_it(self):
        self.assertEqual([(figures['samples'], figures['p50_ms']) for figures in self.measure()[0]], [(3, 1000)] * 2)

    def test_the_next_change_waits_until_the_traffic_is_idle(self):
        self.assertEqual([self.measure(busy_windows)[1][1] for busy_windows in (0, 2)], [3, 7])

    def test_traffic_that_never_settles_gives_no_figure(self):
        self.assertRaisesRegex(cluster.Broken, 'did not settle', self.measure, 99)

    def test_only_the_first_nodes_of_memberlist_keep_quiet_about_joins(self):
        testbed = mock.Mock(connections=[mock.Mock()])
        one = cluster.Cluster(testbed, systems.Memberlist(quiet_joins=5), ROOT, 5, plans.PUBLISHED, NEVER)
        with mock.patch.object(one, 'wait'):
            one.members += one.load_processes(5)
            one.load_processes(1)
        self.assertEqual([command[-1] for call in testbed.call_each.call_args_list for _, command in call.args[1][0]],
                         ['-quiet-joins=5'] * 5 + ['-quiet-joins=0'])


class FrozenNodes(unittest.TestCase):
    @staticmethod
    def measure(system, removed_after=5):
        """Of 1 000 nodes: the figures, and the most nodes that were frozen at once."""
        one = cluster.Cluster(mock.Mock(**{'busiest.return_value': 0}), system, ROOT, 1000, plans.PUBLISHED, 0)
        one.members = list(range(1000))
        frozen, counts = set(), []

        def act(steps):
            for victim in (step.node for step in steps):
                frozen.add(victim)
                for member in one.members:
                    one.seen.add(10 + removed_after, member, 'removed', victim, 0)
            counts.append(len(frozen))
            return [10] * len(steps)

        with mock.patch.multiple(one, act=act, wait=lambda is_done, _: is_done(), dispose=frozen.difference_update), \
                mock.patch.object(start, 'recovers'):
            found = freezes.measure(one, None)[freezes.REMOVAL]['figures']
        return found['samples'], found['p50_ms'], max(counts)

    def test_both_systems_have_as_many_trials_with_one_frozen_node(self):
        for system in systems.Muster(), systems.Memberlist():
            self.assertEqual(self.measure(system), (3, 5000, 1))

    def test_no_further_node_is_frozen_after_a_missed_removal(self):
        self.assertEqual(self.measure(systems.Memberlist(), NEVER), (1, None, 1))

    def test_a_cluster_has_recovered_if_it_is_idle_has_cpu_time_and_agrees(self):
        def recovers(packets=10, has_spare_cpu=True, disagreeing=()):
            usages = (Usage(i, 0, 0, i * packets) for i in itertools.count())
            one = mock.Mock(size=1, plan=plans.PUBLISHED, change_seconds_max=1, wait=lambda is_done, _: is_done(),
                            has_spare_cpu=lambda: has_spare_cpu, disagreeing=lambda: disagreeing,
                            **{'testbed.usage.side_effect': usages})
            with mock.patch.object(start.time, 'monotonic', itertools.count().__next__):
                return start.recovers(one, Usage(1, 0, 0, 10))

        self.assertEqual([recovers(), recovers(packets=20), recovers(has_spare_cpu=False), recovers(disagreeing=[1])],
                         [True, False, False, False])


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

    def test_a_failure_is_musters_only_if_the_hosts_had_time_to_spare(self):
        for library, busy, expected in (('muster', 0.5, True), ('muster', 1, False), ('memberlist', 0.5, False)):
            run = {'library': library, 'measurements': {'idle': outcomes.failed('late', busy)}}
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
        self.assertAlmostEqual(clock.to_host(12), 1012)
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

    def test_each_host_has_its_cpu_its_kernel_and_the_round_trip_to_the_next(self):
        hosts = [launcher.Host(name, f'127.0.0.{number}', ('env',)) for number, name in enumerate('ab', 1)]
        with open_testbed(hosts, []) as testbed, \
                mock.patch.object(testbed.connections[1], 'call', wraps=testbed.connections[1].call) as call:
            described = testbed.describe()
        call.assert_called_with('round_trip_ms', '127.0.0.1', cluster.FIRST_PORT)
        self.assertEqual([(host['kernel'], bool(host['cpu']), host['round_trip_ms'] > 0) for host in described],
                         [(platform.release(), True, True)] * 2)

    def test_the_tables_name_the_hosts_and_not_the_drivers_machine(self):
        told = result() | {'hosts': [host_of('a'), host_of('b', None)]}
        for text in (report.details(told), removal.details(told | {'pairs': {}, 'failed': []})):
            self.assertIn('| a | 8 | CPU a | 6.1 | 0.25 ms |\n| b | 8 | CPU b | 6.1 | unknown |', text)
        self.assertIn('2 hosts with 8 cores (CPU a), Linux 6.1 or 8 cores (CPU b)', builds.provenance(told))

    def test_removal_runs_on_the_given_hosts(self):
        with tempfile.TemporaryDirectory() as empty:
            done = subprocess.run([sys.executable, '-S', ROOT / 'bench/run', '--only=removal', '--build', empty,
                                   '--out', empty, '--hosts', 'far=127.0.0.1', '--launch', 'env HOST={host}'],
                                  capture_output=True, text=True)
        self.assertIn('far lacks', done.stderr)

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


IDLE = outcomes.measured({'cpu_ms_per_s': 1, 'packets_per_s': 40, 'pause_ms': 2050}, 0)
SMALL = dataclasses.replace(plans.PUBLISHED, counts=(10, 100, 300))
FREEZES, CHANGES, UPDATES = (one.title for one in measurements.planned(SMALL, systems.SETUPS[0], 10))


def start_well(_, found):
    found['idle'] = IDLE


class Driver(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(tempfile.mkdtemp(), 'clusters.json')
        self.addCleanup(shutil.rmtree, self.path.parent)

    def run_all(self, start_cluster=start_well, measure=lambda *_: None, plan=SMALL, resume=None,
                recovers=lambda *_: True, **hosts):
        """The runs, where `measure` stands for each measurement, and gets its title and its cluster."""
        def stand_in(one):
            return one._replace(run=lambda on, _: measure(one.title, on) or dict.fromkeys(one.names, IDLE))

        testbed = mock.Mock(**{'cores': 2, 'memory_mb': 20_000, 'host_without.return_value': None,
                               'busiest.return_value': 0, 'describe.return_value': [], **hosts})
        with mock.patch.multiple(start, measure=start_cluster, repeat=mock.DEFAULT, recovers=recovers), \
                mock.patch.multiple(measurements, **{name: stand_in(getattr(measurements, name))
                                                     for name in ('FREEZES', 'CHANGES', 'UPDATES')}), \
                mock.patch.object(driver, 'open_testbed', lambda *_: contextlib.nullcontext(testbed)):
            return driver.measure(self.path.parent, plan, [], lambda _: None, self.path, resume)['runs']

    def marks(self):
        """Those in the file."""
        return {(results.name_of(run), name): outcome['mark'] for run in json.loads(self.path.read_text())['runs']
                for name, outcome in run['measurements'].items() if 'mark' in outcome}

    def test_a_killed_driver_leaves_every_finished_measurement_and_a_resumed_one_adds_the_rest(self):
        def die(title, one):
            if (title, one.size) == (CHANGES, 100):
                raise SystemExit

        self.assertRaises(SystemExit, self.run_all, measure=die)
        marks = self.marks()
        self.assertEqual([marks.get(('100 nodes, muster', name)) for name in ('idle', 'removal', 'joins')],
                         [None, None, 'aborted'])
        sizes = set()
        runs = self.run_all(measure=lambda _, one: sizes.add(one.size), resume=[])
        self.assertEqual((sizes, len(runs), self.marks()), ({100, 300}, 12, {}))

    def large_runs(self, slowed_cpu_ms=1, size_max=1000, **more):
        """The flags of the clusters above 100 nodes that have a rate. A node with default settings costs 2 ms/s."""
        def start_cluster(one, found):
            if one.size > size_max:
                raise cluster.Broken('late')
            cost = slowed_cpu_ms if one.system.flags else 2
            found['idle'] = outcomes.measured(IDLE['figures'] | {'cpu_ms_per_s': cost}, 0)

        runs = self.run_all(start_cluster, plan=dataclasses.replace(plans.PUBLISHED, counts=(100, 1000)), **more)
        return {(run['nodes'], run['system']): ' '.join(run['settings']['flags'])
                for run in runs if run['nodes'] > 100 and 'figures' in run['measurements'].get(updates.NAME, {})}

    def test_a_thousand_nodes_get_slower_heartbeats_only_on_few_cores(self):
        self.assertEqual([system for _, system in self.large_runs()],
                         ['muster, slower heartbeats', 'memberlist, user broadcasts, slower heartbeats'])
        self.assertEqual(self.large_runs(cores=8)[1000, 'muster'], '')

    def test_muster_has_its_defaults_and_memberlist_its_packets_and_pause(self):
        flags = {results.name_of(run): run['settings']['flags'] for run in self.run_all()}
        for nodes, multiplier in ((10, 40), (100, 20)):
            self.assertEqual(flags[f'{nodes} nodes, muster'], ())
            self.assertLessEqual({'-probe-interval=50ms', f'-suspicion-mult={multiplier}'},
                                 set(flags[f'{nodes} nodes, memberlist, equal packets']))

    def test_both_systems_run_at_the_size_that_fits_the_hosts(self):
        for limit, size in (({'slowed_cpu_ms': 1.65}, 650), ({'memory_mb': 5000}, 500),
                            ({'size_max': 999, 'busiest.return_value': 1}, 500)):
            self.assertEqual([nodes for nodes, _ in self.large_runs(**limit)], [size, size])
            again = self.large_runs(resume=[f'{size} nodes, muster, slower heartbeats'], **limit)
            self.assertEqual([nodes for nodes, _ in again], [size, size])

    def test_an_error_in_the_benchmark_costs_one_measurement(self):
        def divide(title, one):
            if (title, one.size, one.system) == (UPDATES, 100, systems.Muster()):
                raise ZeroDivisionError

        with contextlib.redirect_stderr(io.StringIO()):
            self.run_all(measure=divide)
        self.assertEqual(self.marks(), {('100 nodes, muster', 'updates'): 'aborted'})

    def test_one_case_runs_again_alone_with_the_settings_that_the_kept_ones_give(self):
        before, used = self.run_all(), set()
        name = '100 nodes, memberlist, equal packets'
        after = self.run_all(measure=lambda _, one: used.add((one.size, one.system.flags[0])), resume=[name])
        self.assertEqual(used, {(100, '-probe-interval=50ms')})
        self.assertEqual([results.name_of(new) for old, new in zip(before, after) if old['seconds'] != new['seconds']],
                         [name])
        self.assertEqual(json.loads(self.path.read_text())['method']['resumed'], [name])

    def test_a_bad_resume_is_refused_with_the_cause_and_changes_nothing(self):
        self.assertRaisesRegex(Failed, 'cannot resume', self.run_all, resume=[])
        self.run_all()
        saved = self.path.read_text()
        self.assertRaisesRegex(Failed, "no case '7 nodes'.*10 nodes, muster", self.run_all, resume=['7 nodes'])
        self.assertRaisesRegex(Failed, 'of the published form', self.run_all, plan=plans.QUICK, resume=[])
        self.assertEqual(self.path.read_text(), saved)

    def test_a_failed_host_or_an_interrupt_keeps_the_finished_runs(self):
        for error in (launcher.HostFailed('a: no reply'), KeyboardInterrupt()):
            def start_cluster(one, *rest):
                if one.size == 100:
                    raise error
                start_well(one, *rest)

            runs = self.run_all(start_cluster)
            self.assertEqual([run['measurements']['idle'].get('mark') for run in runs], [None] * 4 + ['aborted'] * 8)
            self.assertTrue(driver.has_failed({'runs': runs}))

    def test_larger_counts_are_skipped_only_after_two_have_failed(self):
        runs = self.run_all(mock.Mock(side_effect=cluster.Broken('late')))
        self.assertEqual([run['measurements']['idle']['mark'] for run in runs if run['system'] == 'muster'],
                         ['failed', 'failed', 'skipped'])

    def test_no_cluster_starts_without_time_for_a_result(self):
        runs = self.run_all(self.fail, plan=dataclasses.replace(plans.PUBLISHED, seconds_max=9))
        self.assertEqual({run['measurements']['idle']['mark'] for run in runs}, {'out of time', 'skipped'})

    def test_no_step_begins_that_would_end_after_the_deadline(self):
        testbed = mock.Mock(connections=[mock.Mock()], **{'poll.return_value': []})
        one = cluster.Cluster(testbed, systems.Muster(), ROOT, 10, plans.PUBLISHED, monotonic() + 1000)
        self.assertRaises(cluster.OutOfTime, one.act, [cluster.Step(2000, cluster.FIRST_PORT, 'SIGCONT')])
        testbed.call_each.assert_not_called()

    def test_the_file_never_has_a_limited_rate_and_ends_with_the_flags_of_the_best(self):
        def measure(_, one):
            saved, = json.loads(self.path.read_text())['runs']
            self.assertNotIn('figures', saved['measurements'][updates.NAME])
            rate = min(16_000, round(one.system.rate_max()))
            return {updates.NAME: rates.conclusion([step(rate), step(2 * rate, 0.5, busy=1)])}

        with mock.patch.object(driver, 'SETUPS', [systems.Setup('memberlist', systems.BROADCASTS)]):
            run, = self.run_all(measure=measure, plan=dataclasses.replace(SMALL, counts=(10,)))
        self.assertEqual(rates.rate_of(run['measurements'][updates.NAME]), 16_000)
        self.assertIn('-gossip-interval=7.5ms', run['settings']['flags'])

    def test_updates_follow_frozen_nodes_only_in_a_cluster_that_has_recovered(self):
        def measure(title, one):
            if one.size == 1000:
                used.setdefault(one, []).append(title)

        for recovery, is_shared in ([True], True), ([False], False), ([cluster.Broken('lost')], False):
            used = {}
            self.run_all(measure=measure, plan=plans.PUBLISHED, recovers=mock.Mock(side_effect=recovery * 99))
            self.assertEqual(list(used.values()).count([FREEZES, CHANGES, UPDATES]), is_shared)
            self.assertEqual(self.marks(), {})

    def test_load_before_a_calm_window_does_not_excuse_a_failure(self):
        testbed = mock.Mock()
        one = cluster.Cluster(testbed, systems.Muster(), ROOT, 10, plans.PUBLISHED, NEVER)
        one.calm_at = one.began + 1
        testbed.busiest = lambda begin, _: float(begin < one.calm_at)
        self.assertEqual(one.outcome_of(cluster.Broken('lost'))['mark'], 'failed')


def host_of(name, round_trip_ms=0.25):
    return {'name': name, 'cores': 8, 'cpu': f'CPU {name}', 'kernel': '6.1', 'round_trip_ms': round_trip_ms}


def run_of(setup, nodes, packets, delay, rate):
    times = delays.summary([delay, 2 * delay, 3 * delay])
    found = {name: outcomes.measured(times | ({'pause_ms': 3456} if name == freezes.REMOVAL else {}), 0)
             for one in measurements.planned(SMALL, setup, nodes) for name in one.names}
    if updates.NAME in found:
        found[updates.NAME] = rates.conclusion([step(rate, busy=1), step(2 * rate, 0.5)])
        found[updates.NAME]['figures']['seen_by_all'] = 2 * rate
    found['idle'] = outcomes.measured({'cpu_ms_per_s': packets / 10, 'packets_per_s': packets}, 0)
    return {'system': setup.name, **setup._asdict(), 'nodes': nodes, 'lost_in': [], 'measurements': found}


def result():
    figures = ((37.4, 0.319, 7896), (36, 0.045, 0), (2, 0.8, 0), (2, 0, 2295))
    return {'question': 'clusters', 'method': {'quick': False}, 'memberlist_version': '0.2.2',
            'hosts': [{'name': 'localhost', 'cores': 2}],
            'runs': [run_of(setup, nodes, *some) for nodes in (10, 100)
                     for setup, some in zip(systems.SETUPS, figures)],
            'build': {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'},
            'machine': {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}}


class Tables(unittest.TestCase):
    def setUp(self):
        self.result = result()
        self.own = self.result['runs'][0]['measurements']

    def test_the_readme_has_memberlist_at_equal_packets_with_its_age_and_the_trials(self):
        text = headline.figures({'clusters': self.result})
        for expected in ('frozen node | 0.64 s | memberlist: 0.090 s |',
                         "| 7 900/s | memberlist's broadcasts: 2 300/s |",
                         'Medians of 3 trials', '0.2.2 of May 2020'):
            self.assertIn(expected, text)

    def test_the_readme_needs_its_size(self):
        del self.result['runs'][:4]
        self.assertRaisesRegex(ValueError, 'clusters of 10 nodes', headline.figures, {'clusters': self.result})

    def test_a_row_has_ranges_and_trials_and_flags_full_cores(self):
        text = report.details(self.result)
        self.assertIn('| 10 | muster, defaults | 0.64 s (0.32 to 0.96) | 3.5 s | 3 |', text)
        self.assertIn('| 3 | 7 900/s † |', text)
        self.assertIn(report.SATURATION_NOTE, text)

    def test_a_failure_shows_with_its_reason_and_without_the_log(self):
        self.own[freezes.REMOVAL] = outcomes.failed('a node exited with status 3: its last line', 0)
        self.assertIn('| failed | memberlist:', headline.figures({'clusters': self.result}))
        self.assertIn('- Failed (muster at 10 nodes): a node exited with status 3.', report.details(self.result))

    def test_a_lost_healthy_node_is_not_hidden(self):
        self.assertIn('No healthy node exited', report.details(self.result))
        self.result['runs'][0]['lost_in'] = [UPDATES]
        self.assertIn('10 nodes (muster) lost a healthy node during updates', report.details(self.result))

    def test_only_a_cluster_with_both_back_ends_is_reported(self):
        for uring_nodes, is_mixed in ((3, True), (10, False), (0, False)):
            self.own['idle']['figures']['uring_nodes'] = uring_nodes
            self.assertEqual('nodes had io_uring' in report.details(self.result), is_mixed)


class GoogleBenchmark(unittest.TestCase):
    def test_it_gets_a_time_for_each_figure_and_an_error_for_a_failure(self):
        told = result()
        told['runs'][0]['measurements'] |= {'updates': rates.conclusion([step(20, 0)]),
                                            'removal': outcomes.measured(delays.summary([NEVER]), 0),
                                            'idle': outcomes.failed('late', 0)}
        found = {one['name']: (one['real_time'], one['time_unit']) for one in google_benchmark.entries(told)}
        errors = {one['name']: one['error_message'] for one in google_benchmark.entries(told)
                  if one.get('error_occurred')}
        self.assertEqual(errors, {'gossip_update/muster/nodes:10': 'no rate was sustained',
                                  'removal/muster/nodes:10': 'too few trials finished for a median',
                                  'idle_cpu_per_second/muster/nodes:10': 'failed: late'})
        self.assertEqual([found[name] for name in errors], [(0, 'us'), (0, 'ms'), (0, 'ms')])
        self.assertEqual(found['gossip_update/muster/nodes:100'], (1e6 / 7896, 'us'))
        self.assertEqual(found['removal/memberlist/nodes:10'], (1600, 'ms'))

    def test_an_error_for_google_benchmark_has_all_fields_of_its_family(self):
        told = result()
        measured = {one['name']: set(one) - {'label'} for one in google_benchmark.entries(told)}
        for run in told['runs']:
            run['measurements'] = dict.fromkeys(run['measurements'], outcomes.failed('late', 0))
        self.assertEqual({one['name']: set(one) - {'error_occurred', 'error_message'}
                          for one in google_benchmark.entries(told)}, measured)

    def test_a_failure_is_a_loss_for_compare_py_and_a_zero_for_scripts(self):
        def written(suffix):
            with tempfile.TemporaryDirectory() as folder:
                path = pathlib.Path(folder, f'it{suffix}')
                google_benchmark.write(told, path)
                return json.loads(path.read_text())['benchmarks']

        told = result()
        measured = written('.compare.json')
        self.assertEqual(measured, written('.benchmark.json'))
        for run in told['runs']:
            run['measurements'] = dict.fromkeys(run['measurements'], outcomes.failed('late', 0))
        rows = zip(measured, written('.compare.json'), written('.benchmark.json'), strict=True)
        for before, after, for_scripts in rows:
            self.assertGreater(after['real_time'], before['real_time'])
            self.assertGreater(after['cpu_time'], before['cpu_time'])
            self.assertEqual(after | {'real_time': 0, 'cpu_time': 0}, for_scripts)


class RemovalAgainstPause(unittest.TestCase):
    @staticmethod
    def point(flag):
        frozen = [freezes.Trial(0, removed - 0.01, removed) for removed in (0.27, 0.3, 0.33)]
        return {'flags': [flag], 'idle': {'packets_per_s': 40, 'cpu_ms_per_s': 1}, 'broken': 0, 'falsely_suspected': 0,
                **removal.figures_of(frozen)}

    def test_the_table_has_the_pause_and_the_removal_and_names_a_false_alarm(self):
        pair = {'muster': self.point('-a') | {'falsely_suspected': 2}, 'memberlist': self.point('-b')}
        text = removal.details({'pairs': {'': pair}, 'hosts': [], 'failed': []})
        self.assertIn('| muster | `-a` | 0.26 s | 0.30 s (0.27 to 0.33) | 3 |', text)
        self.assertIn('muster `-a` raised 2 false alarms', text)

    def test_the_pause_is_the_first_removal_of_a_frozen_node_and_memberlist_is_matched_to_it(self):
        self.assertAlmostEqual(self.point('')['pause_ms'], 260)
        self.assertLessEqual({'-probe-interval=50ms', '-suspicion-mult=4'},
                             set(removal.matching_memberlist(self.point('')).flags))


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
