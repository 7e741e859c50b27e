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

from suite import builds, markdown, removal  # noqa: E402
from suite.clusters import delays, detection, driver, launcher, outcomes, parts, report, start, updates  # noqa: E402
from suite.clusters import charts, churn, cluster, freezes, measurements, plans, rates, results, systems  # noqa: E402
from suite.clusters import batches, ceilings, google_benchmark, headline_parts  # noqa: E402
from suite.clusters import overview, racks  # noqa: E402
from suite.clusters.clocks import DRIFT_MAX, HostClock  # noqa: E402
from suite.clusters.costs import Cost  # noqa: E402
from suite.clusters.delays import NEVER  # noqa: E402
from suite.clusters.observations import Observations  # noqa: E402
from suite.clusters.saturation import CpuHistory, CpuSample, is_saturated  # noqa: E402
from suite.clusters.testbed import Usage, open_testbed  # noqa: E402
from suite.rounds import Failed  # noqa: E402

BASELINE = systems.BASELINE_FLAGS
UNTUNED = systems.Muster(BASELINE)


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

    def test_the_first_suspicion_is_that_of_a_healthy_member_after_the_fault(self):
        self.seen.retire(8, 10)
        for time, observer in ((9, 1), (11, 8), (13, 1), (12, 2)):
            self.seen.add(time, observer, 'suspected', 9, 0)
        self.assertEqual([self.seen.first_reaction(kind, 9, 10) for kind in ('suspected', 'removed')], [12, NEVER])

    def test_a_suspicion_is_false_only_between_healthy_members(self):
        self.seen.retire(8, 10)
        self.seen.retire(9, 10)
        for time, observer, subject in ((11, 1, 9), (11, 9, 2), (9, 1, 8), (12, 1, 3), (12, 2, 3), (21, 1, 4)):
            self.seen.add(time, observer, 'suspected', subject, 0)
        self.seen.add(5, 1, 'removed', 5, 0)
        self.assertEqual(self.seen.falsely_suspected(0, 20), {3, 8})


def step(rate, share=1, busy=0.1, is_falling_behind=False):
    figures = {**delays.summary([0.004]), **Cost(1, 1000, 10).figures(rate, 10), 'seen_share': share,
               'is_falling_behind': is_falling_behind, 'falsely_suspected': 0}
    return {'offered_per_s': rate, **outcomes.measured(figures, busy)}


def search(offer, plan=plans.SHORT, **behaviour):
    one = mock.Mock(plan=plan, time_factor=1, **behaviour)
    one.outcome_of = lambda error: outcomes.marked('failed' if error.args else 'out of time', str(error))
    return rates.search(one, updates.RATES, offer)


class Searches(unittest.TestCase):
    def test_any_capacity_is_found_to_the_precision_of_the_plan_in_few_steps(self):
        for plan, steps_max in ((plans.SHORT, 10), (plans.PUBLISHED, 11), (plans.FULL, 12)):
            for capacity in (7, 19, 20, 50, 78, 103, 999, 5000, 20_000, 70_000):
                found = search(lambda rate: step(rate, min(1, capacity / rate) ** 20, rate / capacity), plan)
                held, failed = found['figures']['per_s'], found['figures']['limit']['offered_per_s']
                self.assertTrue(held <= 1.01 * capacity < 1.01 * failed, capacity)
                self.assertLessEqual(failed, max(plan.search_precision * held, held + 1), capacity)
                self.assertLessEqual(len(found['steps']), steps_max, capacity)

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
        self.assertEqual(report.sustained_rate(search(step, plans.QUICK)), 'at least 20.0/s')
        self.assertEqual(report.sustained_rate(search(lambda rate: step(rate, 0.5))), '0/s')

    def test_repeated_searches_give_their_median_and_range_and_a_broken_one_counts_as_nothing(self):
        updating = measurements.planned(plans.PUBLISHED, systems.DEFAULTS, 100)[0]
        found, shown = {}, []
        for outcome in (*(rates.conclusion([step(rate), step(900, 0.5)]) for rate in (300, 100, 200)),
                        outcomes.failed('late', 1)):
            found = updating.merged(found, {updates.NAME: outcome})
            shown.append(report.sustained_rate(found[updates.NAME]))
        self.assertEqual(shown, ['300/s', '100/s (100 to 300)', '200/s (100 to 300)', '100/s (0 to 300)'])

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
    SYSTEM = systems.memberlist(systems.BROADCASTS, 10, 2)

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
        self.assertEqual([round(systems.memberlist(systems.BROADCASTS, 100, cores).rate_max()) for cores in (2, 20)],
                         [500, 5000])

    def test_the_formula_has_the_limit_of_the_peers_datagrams(self):
        self.assertIn(f'updatesPerDatagramMax = {systems._UPDATES_PER_DATAGRAM_MAX}\n',
                      (ROOT / 'bench/peers/memberlist_broadcasts.go').read_text())

    def test_the_interval_is_halved_until_the_cpus_limit_the_rate(self):
        for cpu_rate, intervals in ((3000, [15]), (8000, [15, 7.5]), (20_000, [15, 7.5, 3.75, 1.875])):
            found, tried = self.best(cpu_rate)
            self.assertEqual((rates.rate_of(found), tried), (cpu_rate, intervals))

    def test_a_rate_that_the_shortest_interval_limits_is_withheld(self):
        for tuning in (systems.BROADCASTS, systems.THROUGHPUT):
            self.assertEqual(self.best(1e12, systems.memberlist(tuning, 10, 2))[0].get('mark'), 'limited')

    def test_full_cpus_above_the_lowest_failed_rate_do_not_clear_the_flags(self):
        found = rates.conclusion([step(100), step(800, 0.1, busy=1), step(120, 0.5, busy=0.2)])
        run = ceilings.withheld(systems.memberlist(systems.THROUGHPUT, 10, 2), {'measurements': {updates.NAME: found}})
        self.assertEqual(run['measurements'][updates.NAME].get('mark'), 'limited')

    def test_only_a_finished_or_overloaded_attempt_clears_a_rate_below_its_ceiling(self):
        for second, mark in ((outcomes.marked('out of time', ''), 'limited'), (outcomes.failed('', 0), 'limited'),
                             (rates.conclusion([step(20)]), 'limited'), (outcomes.marked('aborted', ''), 'aborted'),
                             (outcomes.failed('', 1), 'limited')):
            self.assertEqual(self.best(20_000, second=second)[0].get('mark'), mark)
        self.assertIsNone(self.best(6000, second=outcomes.failed('', 1))[0].get('mark'))

    def test_the_rate_of_a_slowed_cluster_with_cpu_time_to_spare_is_withheld(self):
        for busy, mark in ((0.2, 'limited'), (1, None)):
            found = rates.conclusion([step(100), step(120, 0.5, busy=busy)])
            run = ceilings.withheld(systems.slowed_memberlist(2.5), {'measurements': {updates.NAME: found}})
            self.assertEqual(run['measurements'][updates.NAME].get('mark'), mark)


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

    def test_a_visit_counts_only_if_every_member_saw_its_join_and_its_leave_in_time(self):
        seen = Observations()
        visits = [churn.Visit(10 + i, i / 2, i / 2 + 1.5) for i in range(4)]
        for visit, (up, removed) in zip(visits, ((0.2, 0.3), (NEVER, 0.1), (0.1, 1.6), (1.6, 0.1))):
            for member, share in ((1, 0.5), (2, 1)):
                seen.add(visit.joined + share * up, member, 'up', visit.node, 0)
                seen.add(visit.left + share * removed, member, 'removed', visit.node, 0)
        found = churn.figures_of(visits, seen, [1, 2], 2, 1.5)
        self.assertEqual((found['seen_share'], round(found['p50_ms'])), (0.25, 300))


class Pauses(unittest.TestCase):
    def test_a_pause_is_tolerated_only_if_all_trials_of_its_length_pass(self):
        pause = mock.Mock(side_effect=[NEVER, NEVER, 0.5, NEVER, 0.7, NEVER, NEVER, NEVER])
        found = freezes.longest_pause(1, pause, lambda _: 3)
        self.assertEqual([round(call.args[0], 3) for call in pause.call_args_list],
                         [0.9] * 3 + [0.45] * 2 + [0.405] * 3)
        self.assertEqual({key: round(value) for key, value in found.items()},
                         {'tolerated_ms': 405, 'too_long_ms': 450, 'trials': 3})

    def test_the_search_ends_if_every_pause_causes_the_reaction(self):
        self.assertEqual(freezes.longest_pause(1, lambda seconds: seconds, lambda _: 3)['tolerated_ms'], 0)


def history(*busy_shares, throttled_share=0):
    """Four cores, which are so busy in each quarter of a second."""
    cpus, idle = CpuHistory(4), 0
    for i, busy in enumerate((1, *busy_shares)):
        idle += 1 - busy
        cpus.add(CpuSample(i / 4, idle, throttled_share * i / 4))
    return cpus


class Racks(unittest.TestCase):
    @staticmethod
    def measure(last_removal):
        """100 nodes. The victims freeze at 5 s, and all removals but one come at 25 s."""
        one = cluster.Cluster(mock.Mock(**{'busiest.return_value': 0}), systems.Muster(), ROOT, 100, plans.HEADLINE, 0)
        one.members = list(range(100))

        def act(steps):
            for victim in (step.node for step in steps):
                for member in one.members:
                    one.seen.add(last_removal if (victim, member) == (96, 7) else 25, member, 'removed', victim, 0)
            return [5] * len(steps)

        with mock.patch.multiple(one, act=act, wait=lambda is_done, _: is_done()):
            return racks.measure(one)[racks.NAME]

    def test_the_row_has_the_time_until_the_last_member_has_removed_the_last_victim(self):
        told = Headline.result()
        told['runs'][3]['measurements'][racks.NAME] = outcome = self.measure(28)
        self.assertEqual(outcome['figures']['victims'], 6)
        self.assertIn('| 19.8 s | 23.0 s |', overview.points(told))
        self.assertIn('rack_removal/muster/nodes:100', [one['name'] for one in google_benchmark.entries(told)])

    def test_one_missing_removal_is_a_failure(self):
        self.assertRaisesRegex(cluster.Broken, '6 frozen nodes were not removed', self.measure, NEVER)


class SingleChanges(unittest.TestCase):
    @staticmethod
    def measure(busy_windows=0):
        """The outcomes, and when each change began. The cluster takes 1 s of CPU time and 1 000 packets a second.

        A change adds 0.1 s at once, 0.2 s for its vote after 1.5 s, and then 0.3 s in each busy window of 2 s."""
        now, changes = [0], []

        def change(_):
            changes.append(now[0])
            return [now[0]]

        def usage():
            work = [(0, 0.1), (1.5, 0.2), *((3 + 2 * window, 0.3) for window in range(busy_windows))]
            done = [cpu for began in changes for after, cpu in work if began + after < now[0]]
            return Usage(now[0], now[0] + sum(done), 0, 1000 * now[0] + 5000 * done.count(0.3))

        one = mock.Mock(size=100, plan=dataclasses.replace(plans.HEADLINE, batch_seconds=0), time_factor=1,
                        agreement_seconds_max=20, load_processes=lambda count: [7] * count, join=change, retire=change,
                        sleep=lambda seconds: now.insert(0, now[0] + seconds),
                        **{'seen.times': lambda *_: [changes[-1], changes[-1] + 1], 'testbed.usage': usage,
                           'testbed.busiest.return_value': 0})
        with mock.patch('time.monotonic', lambda: now[0]):
            found = batches.measure_singly(one, Usage(1, 0.5, 0, 1000))
        return [outcome['figures'] for outcome in found.values()], changes

    def test_one_node_at_a_time_joins_and_leaves_until_there_are_three_trials(self):
        self.assertEqual([[figures[key] for key in ('batch', 'samples', 'p50_ms')] for figures in self.measure()[0]],
                         [[1, 3, 1000]] * 2)

    def test_a_change_includes_its_vote_and_the_next_waits_until_the_traffic_is_idle(self):
        for busy_windows, cpu_us, gap in ((0, 3000, 4), (2, 9000, 8)):
            found, changes = self.measure(busy_windows)
            self.assertEqual(([round(figures['cpu_us']) for figures in found], changes[1]), ([cpu_us] * 2, gap))

    def test_traffic_that_never_settles_gives_no_figure(self):
        self.assertRaisesRegex(cluster.Broken, 'did not settle', self.measure, 99)

    def test_only_the_first_nodes_of_memberlist_keep_quiet_about_joins(self):
        testbed = mock.Mock(connections=[mock.Mock()])
        one = cluster.Cluster(testbed, systems.Memberlist(quiet_joins=5), ROOT, 5, plans.HEADLINE, NEVER)
        with mock.patch.object(one, 'wait'):
            one.members += one.load_processes(5)
            one.load_processes(1)
        self.assertEqual([command[-1] for call in testbed.call_each.call_args_list for _, command in call.args[1][0]],
                         ['-quiet-joins=5'] * 5 + ['-quiet-joins=0'])


class FrozenNodes(unittest.TestCase):
    @staticmethod
    def measure(system, removed_after=5):
        """Of 1 000 nodes: the figures, and the most nodes that were frozen at once."""
        one = cluster.Cluster(mock.Mock(**{'busiest.return_value': 0}), system, ROOT, 1000, plans.HEADLINE, 0)
        one.members = list(range(1000))
        frozen, counts = set(), []

        def act(steps):
            for victim in (step.node for step in steps):
                frozen.add(victim)
                one.seen.add(11, 0, 'suspected', victim, 0)
                for member in one.members:
                    one.seen.add(10 + removed_after, member, 'removed', victim, 0)
            counts.append(len(frozen))
            return [10] * len(steps)

        with mock.patch.multiple(one, act=act, wait=lambda is_done, _: is_done(), dispose=frozen.difference_update), \
                mock.patch.object(start, 'recovers'):
            found = freezes.measure_both(one, None)
        return [(found[name]['figures']['samples'], found[name]['figures']['p50_ms'])
                for name in (freezes.SUSPICION, freezes.REMOVAL)], max(counts)

    def test_both_systems_of_the_readme_have_as_many_trials_with_one_frozen_node(self):
        for system in UNTUNED, systems.slowed_memberlist(2):
            self.assertEqual(self.measure(system), ([(3, 1000), (3, 5000)], 1))

    def test_no_further_node_is_frozen_after_a_missed_removal(self):
        self.assertEqual(self.measure(systems.Memberlist(), NEVER), ([(1, 1000), (1, None)], 1))

    def test_a_cluster_has_recovered_if_it_is_idle_has_cpu_time_and_agrees(self):
        def recovers(packets=10, has_spare_cpu=True, disagreeing=()):
            usages = (Usage(i, 0, 0, i * packets) for i in itertools.count())
            one = mock.Mock(size=1, plan=plans.HEADLINE, change_seconds_max=1, wait=lambda is_done, _: is_done(),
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
            run = {'library': library, 'measurements': {'start': outcomes.failed('late', busy)}}
            self.assertEqual(driver.has_failed({'runs': [run], 'simulated': []}), expected)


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
        for text in (report.circumstances(told), removal.details(told | {'pairs': {}})):
            self.assertIn('| a | 8 | CPU a | 6.1 | 0.250 ms |\n| b | 8 | CPU b | 6.1 | unknown |', text)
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


IDLE = outcomes.measured({'cpu_ms_per_s': 1, 'packets_per_s': 40, 'bytes_per_s': 1, 'memory_mb': 1, 'descriptors': 1,
                          'descriptors_max': 1, 'pause_ms': 2050}, 0)


def start_well(_, found, *__):
    found |= {'start': outcomes.measured({}, 0), 'idle': IDLE}


class Driver(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(tempfile.mkdtemp(), 'clusters.json')
        self.addCleanup(shutil.rmtree, self.path.parent)

    def run_all(self, start_cluster=start_well, measure=lambda *_: None, plan=plans.PUBLISHED, resume=None,
                recovers=lambda *_: True, **hosts):
        """The runs, where `measure` stands for each measurement, and gets its title and its cluster."""
        def stand_in(one):
            return one._replace(run=lambda on, _: measure(one.title, on) or dict.fromkeys(one.names, IDLE))

        testbed = mock.Mock(**{'cores': 2, 'memory_mb': 20_000, 'host_without.return_value': None,
                               'busiest.return_value': 0, 'describe.return_value': [], **hosts})
        with mock.patch.multiple(start, measure=start_cluster, repeat=mock.DEFAULT, recovers=recovers), \
                mock.patch.object(measurements, '_ALL', list(map(stand_in, measurements._ALL))), \
                mock.patch.object(measurements, '_BRIEF', list(map(stand_in, measurements._BRIEF))), \
                mock.patch.object(driver, 'open_testbed', lambda *_: contextlib.nullcontext(testbed)):
            return driver.measure(self.path.parent, plan, [], lambda _: None, self.path, resume)['runs']

    def marks(self):
        """Those in the file."""
        return {(results.name_of(run), name): outcome['mark'] for run in json.loads(self.path.read_text())['runs']
                for name, outcome in run['measurements'].items() if 'mark' in outcome}

    def test_a_killed_driver_leaves_every_finished_measurement_and_a_resumed_one_adds_the_rest(self):
        def die(title, one):
            if (title, one.size) == (plans.REMOVAL, 100):
                raise SystemExit

        self.assertRaises(SystemExit, self.run_all, measure=die)
        marks = self.marks()
        self.assertEqual([marks.get(('100 nodes, muster', name)) for name in ('metadata', 'SIGSTOP, idle', 'removal')],
                         [None, None, 'aborted'])
        sizes = set()
        runs = self.run_all(measure=lambda _, one: sizes.add(one.size), resume=[])
        self.assertEqual((sizes, len(runs), self.marks()), ({100, 300}, 21, {}))

    def large_runs(self, slowed_cpu_ms=1, size_max=1000, **more):
        """The flags of the clusters above 100 nodes that have a rate. A node with default settings costs 2 ms/s."""
        def start_cluster(one, found, _):
            if one.size > size_max:
                raise cluster.Broken('late')
            cost = slowed_cpu_ms if set(one.system.flags) - set(BASELINE) else 2
            found |= {'start': IDLE, 'idle': outcomes.measured(IDLE['figures'] | {'cpu_ms_per_s': cost}, 0)}

        runs = self.run_all(start_cluster, plan=dataclasses.replace(plans.PUBLISHED, counts=(100, 1000)), **more)
        return {(run['nodes'], run['system']): ' '.join(one for one in run['settings']['flags'] if one not in BASELINE)
                for run in runs if run['nodes'] > 100 and 'figures' in run['measurements'].get(updates.NAME, {})}

    def test_a_thousand_nodes_get_slower_heartbeats_only_on_few_cores(self):
        self.assertEqual(self.large_runs(), {
            (1000, 'muster, slower heartbeats'): '--failure-detection=wan --fast-heartbeat-interval=2s',
            (1000, 'memberlist, slower heartbeats'):
                '-probe-interval=2000ms -gossip-interval=400ms -compression=false'})
        self.assertIn('-probe-interval=1000ms', self.large_runs(cores=4)[1000, 'memberlist, slower heartbeats'])
        self.assertEqual(self.large_runs(cores=8)[1000, 'muster'], '')

    def test_both_systems_run_at_the_size_that_fits_the_hosts(self):
        for limit, size in (({'slowed_cpu_ms': 1.65}, 650), ({'memory_mb': 5000}, 500),
                            ({'size_max': 999, 'busiest.return_value': 1}, 500)):
            self.assertEqual([nodes for nodes, _ in self.large_runs(**limit)], [size, size])
            again = self.large_runs(resume=[f'{size} nodes, memberlist, slower heartbeats'], **limit)
            self.assertEqual([nodes for nodes, _ in again], [size, size])

    def test_a_part_runs_only_its_measurements_and_only_for_muster(self):
        def measured(name, **more):
            titles, plan = set(), dataclasses.replace(parts.plan_of(parts.PARTS[name], plans.SHORT), **more)
            runs = self.run_all(measure=lambda title, _: titles.add(title), plan=plan)
            return titles, [(run['system'], run['nodes'], run['settings']['flags']) for run in runs]

        self.assertEqual(measured('joins', muster_flags=('--x',)),
                         (set(), [('muster', 10, (*BASELINE, '--x')), ('muster', 100, (*BASELINE, '--x'))]))
        self.assertEqual(measured('agreement', simulated_counts=())[0], {plans.UPDATES, plans.BATCHES, plans.CHURN})
        self.assertEqual(measured('crashes')[0], {plans.SUSPICION, plans.SUSPICION_LOADED, plans.REMOVAL, plans.PAUSES})

    def test_an_error_in_the_benchmark_costs_one_measurement(self):
        def divide(title, one):
            if (title, one.size, one.system) == (plans.REMOVAL, 100, UNTUNED):
                raise ZeroDivisionError

        with contextlib.redirect_stderr(io.StringIO()):
            self.run_all(measure=divide)
        self.assertEqual(self.marks(), {('100 nodes, muster', 'removal'): 'aborted'})

    def test_one_case_runs_again_alone_with_the_settings_that_the_kept_ones_give(self):
        before, used = self.run_all(), set()
        name = '100 nodes, memberlist, tuned for detection'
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
        self.assertRaisesRegex(Failed, 'of the published form', self.run_all, plan=plans.SHORT, resume=[])
        self.assertEqual(self.path.read_text(), saved)

    def test_a_failed_host_or_an_interrupt_keeps_the_finished_runs(self):
        for error in (launcher.HostFailed('a: no reply'), KeyboardInterrupt()):
            def start_cluster(one, *rest):
                if one.size == 100:
                    raise error
                start_well(one, *rest)

            runs = self.run_all(start_cluster)
            self.assertEqual([run['measurements']['idle'].get('mark') for run in runs], [None] * 7 + ['aborted'] * 14)
            self.assertTrue(driver.has_failed({'runs': runs, 'simulated': []}))

    def test_larger_counts_are_skipped_only_after_two_have_failed(self):
        runs = self.run_all(mock.Mock(side_effect=cluster.Broken('late')))
        self.assertEqual([run['measurements']['idle']['mark'] for run in runs if run['system'] == 'muster'],
                         ['failed', 'failed', 'skipped'])

    def test_no_cluster_starts_without_time_for_a_result(self):
        runs = self.run_all(self.fail, plan=dataclasses.replace(plans.SHORT, seconds_max=9))
        self.assertEqual({run['measurements']['idle']['mark'] for run in runs}, {'out of time', 'skipped'})

    def test_no_step_begins_that_would_end_after_the_deadline(self):
        testbed = mock.Mock(connections=[mock.Mock()], **{'poll.return_value': []})
        one = cluster.Cluster(testbed, systems.Muster(), ROOT, 10, plans.SHORT, monotonic() + 1000)
        self.assertRaises(cluster.OutOfTime, one.act, [cluster.Step(2000, cluster.FIRST_PORT, 'SIGCONT')])
        testbed.call_each.assert_not_called()

    def test_updates_get_an_unused_cluster_and_an_overloaded_or_broken_one_is_replaced(self):
        used = {}

        def measure(title, one):
            if (one.size, one.system) == (100, UNTUNED):
                used.setdefault(one, []).append(title)
                if title == plans.REMOVAL:
                    raise cluster.Broken('lost')

        found = self.run_all(measure=measure)[7]['measurements']
        self.assertEqual(list(used.values()), [*[[plans.UPDATES]] * 3, [plans.SUSPICION, plans.REMOVAL],
                                               [plans.BATCHES, plans.SUSPICION_LOADED, plans.PAUSES, plans.CHURN]])
        self.assertEqual([name for name, outcome in found.items() if 'mark' in outcome], ['removal'])

    def test_both_libraries_get_the_same_tunings_and_measurements(self):
        runs = self.run_all()
        own, peer = ({(run['nodes'], run['tuning']): list(run['measurements']) for run in runs
                      if run['library'] == library and run['tuning'] != systems.WITH_TYPES}
                     for library in ('muster', 'memberlist'))
        self.assertEqual((own, len(own)), (peer, 9))
        self.assertEqual([run['settings']['flags'] not in ((), BASELINE) for run in runs[:6]], [False] * 2 + [True] * 4)
        self.assertIn('-probe-interval=50ms', runs[3]['settings']['flags'])  # 40 packets a second

    def test_muster_is_tuned_as_the_manual_advises_and_memberlist_to_the_same_pause(self):
        flags = [run['settings']['flags'] for run in self.run_all() if run['tuning'] == systems.DETECTION]
        self.assertEqual(flags[0], (*BASELINE, '--failover-after=1500ms',))
        self.assertEqual([flags[1][-1], flags[3][-1]], ['-suspicion-mult=40', '-suspicion-mult=20'])  # 10 and 100 nodes

    def test_the_headline_starts_a_second_cluster_only_for_the_rack_and_a_failing_size_costs_no_other(self):
        def start_cluster(one, *rest):
            if one.size == 100:
                raise cluster.Broken('late')
            start_well(one, *rest)

        used = set()
        self.run_all(start_cluster, lambda _, one: used.add(one), plans.HEADLINE)
        self.assertEqual(sorted(one.size for one in used), [10] * 7 + [1000] * 5)
        self.assertEqual({case.split()[0] for case, _ in self.marks()}, {'100'})

    def test_the_clusters_of_the_readme_run_first_and_leave_the_others_no_share_of_the_time(self):
        left = {}
        self.run_all(measure=lambda _, one: left.update({(one.size, one.system): one._deadline - monotonic()}),
                     plan=plans.HEADLINE)
        cases = list(left)
        self.assertEqual([size for size, _ in cases], [10] * 4 + [100] * 4 + [1000] * 3 + [10, 100])
        self.assertEqual([systems.RECOMMENDED in system.flags for _, system in cases], [False] * 11 + [True] * 2)
        self.assertGreater(left[cases[10]], 0.9 * plans.HEADLINE.seconds_max)

    def test_every_cluster_of_muster_in_every_form_has_a_rule_for_the_bootstrap(self):
        for plan in (plans.HEADLINE, plans.SHORT, plans.PUBLISHED, plans.FULL, plans.QUICK):
            runs = self.run_all(plan=dataclasses.replace(plan, simulated_counts=()))
            self.assertEqual({run['settings']['flags'][0] for run in runs if run['library'] == 'muster'},
                             {'--bootstrap-expect=0'})

    def test_the_file_never_has_a_limited_rate_and_ends_with_the_flags_of_the_best(self):
        def measure(_, one):
            saved, = json.loads(self.path.read_text())['runs']
            self.assertNotIn('figures', saved['measurements'][updates.NAME])
            rate = min(16_000, round(one.system.rate_max()))
            return {updates.NAME: rates.conclusion([step(rate), step(2 * rate, 0.5, busy=1)])}

        plan = dataclasses.replace(plans.HEADLINE, counts=(10,),
                                   setups=(systems.Setup('memberlist', systems.BROADCASTS),))
        run, = self.run_all(measure=measure, plan=plan)
        self.assertEqual(rates.rate_of(run['measurements'][updates.NAME]), 16_000)
        self.assertIn('-gossip-interval=7.5ms', run['settings']['flags'])

    def test_a_driver_that_is_killed_after_the_search_leaves_no_limited_rate(self):
        def measure(title, _):
            if title == plans.CHURN:
                raise SystemExit
            return {updates.NAME: rates.conclusion([step(400), step(500, 0.5)])}

        plan = dataclasses.replace(plans.FULL, counts=(10,), setups=(systems.Setup('memberlist', systems.THROUGHPUT),))
        self.assertRaises(SystemExit, self.run_all, measure=measure, plan=plan)
        self.assertEqual(self.marks()['10 nodes, memberlist, tuned for throughput', updates.NAME], 'limited')

    def test_the_first_large_cluster_of_the_headline_decides_the_size_of_all(self):
        def start_cluster(one, found, _):
            sizes.append(one.size)
            found |= {'start': IDLE, 'idle': outcomes.measured(IDLE['figures'] | {'cpu_ms_per_s': 1.65}, 0)}

        sizes = []
        self.run_all(start_cluster, plan=plans.HEADLINE)
        self.assertEqual([size for size in sizes if size > 100], [1000, 650, 650, 650])

    def test_updates_follow_frozen_nodes_only_in_a_cluster_that_has_recovered(self):
        def measure(title, one):
            if one.size == 1000:
                used.setdefault(one, []).append(title)

        for recovery, is_shared in ([True], True), ([False], False), ([cluster.Broken('lost')], False):
            used = {}
            self.run_all(measure=measure, plan=plans.HEADLINE, recovers=mock.Mock(side_effect=recovery * 99))
            self.assertEqual(list(used.values()).count([plans.FREEZES, plans.BATCHES, plans.UPDATES]), 2 * is_shared)
            self.assertEqual(self.marks(), {})

    def test_a_part_of_the_headline_runs_only_its_clusters_and_measurements(self):
        def measured(name, **hosts):
            found = []
            self.run_all(measure=lambda title, one: found.append((one.size, title, ' '.join(one.system.flags))),
                         plan=headline_parts.plan_of(name, plans.HEADLINE), **hosts)
            return found

        own, slowed = '--bootstrap-expect=0', '--failure-detection=wan --fast-heartbeat-interval=2s'
        self.assertEqual(measured('defaults-clusters'),
                         [(size, title, flags) for size, flags in ((10, own), (100, own), (1000, f'{own} {slowed}'))
                          for title in (plans.FREEZES, plans.BATCHES, plans.UPDATES)])
        self.assertEqual(measured('rack'), [(1000, plans.RACK, f'{own} {slowed}')])
        self.assertEqual(measured('rack', cores=8), [(1000, plans.RACK, own)])
        self.assertEqual(measured('rack', memory_mb=5000), [(500, plans.RACK, f'{own} {slowed}')])

    def test_the_short_form_measures_everything_at_one_count_whichever_are_given(self):
        for counts, main in (((10, 100, 300), 100), ((20, 50), 50), ((200, 500), 200)):
            plan = dataclasses.replace(plans.SHORT, counts=counts)
            self.assertEqual([count for count in counts if measurements.planned(plan, systems.DEFAULTS, count)
                              == measurements.planned(plans.FULL, systems.DEFAULTS, count)], [main])

    def test_a_number_of_rounds_sets_the_trials_and_the_searches(self):
        plan = plans.SHORT.with_trials(4)
        titles = [one.title for one in measurements.planned(plan, systems.DEFAULTS, 100)]
        self.assertEqual((titles.count(plans.UPDATES), plan.trials_min, plan.main_trials_min, plan.removal_trials),
                         (4, 4, 4, 4))

    def test_quick_trials_are_repeated_but_slow_ones_are_not(self):
        self.assertEqual([plans.PUBLISHED.has_time_for_trial(*done) for done in ((1, 4), (2, 8), (1, 24))],
                         [True, False, False])

    def test_a_cluster_above_the_main_count_leaves_time_for_its_peer(self):
        left = {}
        self.run_all(measure=lambda _, one: left.update({(one.size, one.system): one._deadline - monotonic()}))
        self.assertLess(left[300, UNTUNED], 0.7 * plans.PUBLISHED.seconds_max)

    def test_load_before_a_calm_window_does_not_excuse_a_failure(self):
        testbed = mock.Mock()
        one = cluster.Cluster(testbed, systems.Muster(), ROOT, 10, plans.SHORT, NEVER)
        one.calm_at = one.began + 1
        testbed.busiest = lambda begin, _: float(begin < one.calm_at)
        self.assertEqual(one.outcome_of(cluster.Broken('lost'))['mark'], 'failed')


def host_of(name, round_trip_ms=0.25):
    return {'name': name, 'cores': 8, 'cpu': f'CPU {name}', 'kernel': '6.1', 'round_trip_ms': round_trip_ms}


def run_of(library='muster', tuning=systems.DEFAULTS, nodes=30, lost=0, **found):
    return {'system': systems.Setup(library, tuning).name, 'library': library, 'tuning': tuning, 'nodes': nodes,
            'nodes_lost': lost, 'settings': {'types': 0, 'shards': 1}, 'measurements': found}


def result(**changed):
    """One run, in which all has failed but for a few measurements."""
    names = ['start', 'idle', 'joins', 'leaves', 'metadata', *detection.names('idle'), *detection.names('loaded')]
    found = dict.fromkeys(names, outcomes.failed('late', 1))
    found['SIGSTOP, idle'] = outcomes.measured(delays.summary([0.7654, NEVER]), 0.5)
    found['partition, idle'] = outcomes.marked(outcomes.SKIPPED, 'a partition needs root')
    return {'question': 'clusters', 'method': {'form': 'short', 'seconds': 500},
            'hosts': [{'name': 'localhost', 'cores': 2}], 'runs': [run_of(**found | changed)], 'simulated': [],
            'build': {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'},
            'machine': {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}}


class BackEnds(unittest.TestCase):
    def test_only_a_cluster_with_both_back_ends_is_reported(self):
        def text(**figures):
            return report.hosts_and_settings({'hosts': [{'name': 'localhost', 'cores': 2}],
                                              'runs': [{'nodes': 100, 'measurements': {'idle': {'figures': figures}}}]})

        self.assertIn('only 28 of 100 nodes had io_uring', text(uring_nodes=28))
        self.assertNotIn('io_uring', text(uring_nodes=100) + text(uring_nodes=0) + text())


class Charts(unittest.TestCase):
    def test_only_measured_values_are_points_and_bounds_are_marked(self):
        found = {10: rates.conclusion([step(20)]), 30: rates.conclusion([step(20, busy=1), step(60, 0.5)]),
                 100: rates.conclusion([step(20, 0.5)]), 300: outcomes.failed('late', 1)}
        runs = {'runs': [run_of(nodes=nodes, metadata=outcome) for nodes, outcome in found.items()]}
        rate, cost = (charts.points_of(runs, panel, systems.SETUPS[0]) for panel in charts.CHARTS['-gossip'][:2])
        self.assertEqual(rate, [(10, 20, False, True), (30, 20, True, False)])
        self.assertEqual(cost, [(10, 5000, False, False), (30, 5000, False, False)])


class Tables(unittest.TestCase):
    def test_a_saturated_host_keeps_the_costs_and_flags_the_times(self):
        figures = {'batch': 3, **delays.summary([0.1, 0.2, NEVER]), **Cost(0.006, 6000, 60).figures(2, 30)}
        text = report.other_changes(result(joins=outcomes.measured(figures, 1)))
        self.assertIn('| 30 | muster | 3 | 200 ms † | missed | 100 µs | 100 B | 1.00 | 3 | 1 |', text)
        self.assertIn("† A host's CPUs were saturated", text)

    def test_the_metadata_row_has_the_highest_sustained_rate_and_says_why_it_ends_there(self):
        for last, row in ((step(320, 0.3), r'80.0/s .* 320/s \| all saw 30 %'),
                          (step(320, 0.96), r'at least 320/s .* none was tried')):
            metadata = rates.conclusion([step(20), last, step(80)])
            self.assertRegex(report.gossip(result(metadata=metadata)), rf'\| muster \| {row} \|')

    def test_the_median_of_several_searches_hides_no_failure(self):
        metadata = outcomes.failed('lost', 0)
        for rate in (100, 200):
            metadata = rates.with_earlier(metadata, rates.conclusion([step(rate)]))
        told = result() | {'runs': [run_of(metadata=metadata)]}
        self.assertEqual(metadata['figures']['per_s'], 100)
        self.assertTrue(driver.has_failed(told))
        self.assertIn('- Failed (muster at 30): lost.', report.circumstances(told))

    def test_the_largest_cluster_became_idle_and_lost_no_node(self):
        runs = [run_of(nodes=nodes, lost=lost, idle=outcomes.measured({}, busy))
                for nodes, lost, busy in ((10, 0, 0), (30, 0, 0), (100, 1, 0), (300, 0, 1))]
        self.assertTrue(report.largest({'runs': runs}).endswith('|\n| 30 | 0 | |'))

    def test_the_largest_cluster_was_saturated_only_by_its_start_and_its_searches(self):
        full = outcomes.measured({}, 1)
        held = run_of(nodes=100, idle=IDLE, start=full, metadata=full, churn=outcomes.failed('late', 1))
        for found in ({'joins': outcomes.failed('late', 1)}, {'joins': outcomes.failed('late', 0)},
                      {'suspicions, idle': full}, {'removal': full}):
            runs = [held, run_of(nodes=300, idle=IDLE, **found)]
            self.assertTrue(report.largest({'runs': runs}).endswith('|\n| 100 | 0 | |'), found)

    def test_a_result_without_any_idle_cluster_is_refused(self):
        self.assertRaisesRegex(ValueError, 'no cluster of muster', report.largest, result())

    def test_a_result_replaces_its_rows_of_the_readme_however_many_there_were(self):
        page = '<!-- bench: x -->\n| A |\n| B 1 |\n| C |\n| D |\n<!-- bench: end -->\n| B |'
        self.assertEqual(markdown.replace_rows(page, 'x', ('B', 'C'), [['B 2'], ['B 3'], ['C 1']]),
                         '<!-- bench: x -->\n| A |\n| B 2 |\n| B 3 |\n| C 1 |\n| D |\n<!-- bench: end -->\n| B |')


class Headline(unittest.TestCase):
    PAGES = ('README.md', 'src/doc/performance.md', 'bench/results.md', 'bench/clusters.md',
             'src/doc/charts/clusters.svg')

    @staticmethod
    def result():
        def run(library, tuning, nodes, rate, removed):
            found = {'idle': IDLE}
            if rate:
                found['metadata'] = rates.conclusion([step(rate, busy=nodes >= 100), step(2 * rate, 0.5)])
                found['metadata']['figures']['seen_by_all'] = 2 * rate
            if removed:
                found[freezes.SUSPICION] = outcomes.measured(delays.summary([0.7]), 0)
                found['removal'] = outcomes.measured({**delays.summary([removed]), 'pause_ms': 900 * removed}, 0)
            return run_of(library, tuning, nodes, **found)

        return result() | {'question': overview.NAME, 'runs': [
            run('muster', systems.DEFAULTS, 10, 300_000, 21), run('muster', systems.DETECTION, 10, 0, 2),
            run('memberlist', systems.DEFAULTS, 10, 26, 6), run('muster', systems.DEFAULTS, 100, 9000, 22),
            run('muster', systems.DETECTION, 100, 0, 3), run('memberlist', systems.DEFAULTS, 100, 60, 10),
            run('memberlist', systems.THROUGHPUT, 100, 70, 0), run('muster', systems.SLOWED, 1000, 100, 25),
            run('memberlist', systems.SLOWED, 1000, 3, 30)]}

    @staticmethod
    def updates(rate):
        outcome = rates.conclusion([step(rate), step(2 * rate, 0.5)])
        outcome['figures']['seen_by_all'] = 2 * rate
        return outcome

    def whole(self):
        broadcasts = [run_of('memberlist', tuning, nodes, idle=IDLE, metadata=self.updates(rate))
                      for tuning, nodes, rate in ((systems.BROADCASTS, 10, 4000), (systems.BROADCASTS, 100, 50),
                                                  (systems.BROADCASTS_SLOWED, 1000, 20))]
        return self.result() | {'runs': self.result()['runs'] + broadcasts}

    def test_the_best_rate_of_memberlist_is_unknown_while_one_of_its_ways_is_unmeasured(self):
        told = self.whole()
        for outcome, text in ((outcomes.failed('late', 1), '60.0/s'), (outcomes.marked('aborted', ''), 'aborted'),
                              (outcomes.marked('out of time', ''), 'out of time'),
                              (outcomes.marked('limited', ''), 'limited')):
            told['runs'][6]['measurements']['metadata'] = outcome
            self.assertIn(f'| | memberlist, best settings | 26.0/s | {text} | 3.00/s |', overview.by_size(told))

    def test_a_search_without_a_rate_has_no_cost_and_is_overloaded_only_on_full_cores(self):
        told = self.whole()
        for busy, text in ((1, 'overloaded'), (0.5, '0/s')):
            told['runs'][7]['measurements']['metadata'] = rates.conclusion([step(1, 0.5, busy)])
            self.assertIn(f'| muster | 300 000/s | 9 000/s | {text} |', overview.by_size(told))
            self.assertIn(f'| muster, slower heartbeats | {text} | | 0.700 s |', overview.points(told))

    def test_joins_leaves_and_idle_packets_are_of_untuned_muster_and_of_untuned_memberlist(self):
        told = self.whole()
        for index, seconds, packets in ((0, 0.04, 36), (1, 9, 9), (2, 0.3, 2), (9, 9, 9)):
            told['runs'][index]['measurements'] |= {
                'joins': outcomes.measured(delays.summary([seconds] * 3) | {'cpu_us': 100 * packets}, 0),
                'leaves': outcomes.measured(delays.summary([2 * seconds] * 3) | {'cpu_us': 200 * packets}, 0),
                'idle': outcomes.measured(IDLE['figures'] | {'packets_per_s': packets}, 0)}
        self.assertRegex(overview.by_size(told), r'(?s) 0\.0400 s.* 0\.300 s.* 0\.0800 s.* 0\.600 s')
        self.assertIn(('leave/memberlist/nodes:10', 600, 0.4),
                      [(one['name'], one['real_time'], one['cpu_time']) for one in google_benchmark.entries(told)])

    def test_only_a_peers_single_trial_on_full_cores_is_left_out(self):
        for index, trials, busy, is_shown in ((8, 1, 1, False), (8, 2, 1, True), (8, 1, 0.5, True), (7, 1, 1, True)):
            told = self.whole()
            run = told['runs'][index]
            run['measurements']['removal'] = outcomes.measured({**delays.summary([51] * trials), 'pause_ms': 1}, busy)
            text = overview.by_size(told)
            points = charts.points_of(told, charts.HEADLINE[3], systems.Setup(run['library'], run['tuning']))
            self.assertEqual(('51.0 s' in text, 'single trial' not in text, bool(points)), (is_shown,) * 3)

    def test_a_lost_healthy_node_is_not_hidden(self):
        told = self.whole()
        without_loss = overview.by_size(told)
        told['runs'][0]['nodes_lost'] = 1
        self.assertNotEqual(overview.by_size(told), without_loss)

    def test_a_removal_that_did_not_end_is_overloaded_only_on_full_cores(self):
        told = self.result()
        for busy, text in ((1, 'overloaded'), (0.5, 'missed')):
            figures = {**delays.summary([NEVER, NEVER]), 'pause_ms': 30_000}
            told['runs'][-1]['measurements']['removal'] = outcomes.measured(figures, busy)
            self.assertIn(f'| | memberlist | 6.00 s | 10.0 s | {text} |', overview.by_size(told))
            self.assertIn(f'| 0.700 s | {text} | 30.0 s |', overview.points(told))

    def test_google_benchmark_gets_a_time_for_each_figure_and_an_error_for_a_failure(self):
        told = self.result()
        told['runs'][0]['measurements'] |= {'metadata': rates.conclusion([step(20, 0)]),
                                            'removal': outcomes.measured(delays.summary([NEVER]), 0),
                                            'idle': outcomes.failed('late', 0)}
        found = {one['name']: (one['real_time'], one['time_unit']) for one in google_benchmark.entries(told)}
        errors = {one['name']: one['error_message'] for one in google_benchmark.entries(told)
                  if one.get('error_occurred')}
        self.assertEqual(errors, {'gossip_update/muster/nodes:10': 'no rate was sustained',
                                  'removal/muster/nodes:10': 'too few trials finished for a median',
                                  'idle_cpu_per_second/muster/nodes:10': 'failed: late'})
        self.assertEqual([found[name] for name in errors], [(0, 'us'), (0, 'ms'), (0, 'ms')])
        self.assertEqual(len(found) - len(errors), 29)
        self.assertEqual(found['gossip_update/muster_slower_heartbeats/nodes:1000'], (10_000, 'us'))
        self.assertEqual(found['removal/memberlist/nodes:10'], (6000, 'ms'))

    def test_an_error_for_google_benchmark_has_all_fields_of_its_family(self):
        told = self.result()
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

        told = self.result()
        measured = written('.compare.json')
        self.assertEqual(measured, written('.benchmark.json'))
        for run in told['runs']:
            run['measurements'] = dict.fromkeys(run['measurements'], outcomes.failed('late', 0))
        rows = zip(measured, written('.compare.json'), written('.benchmark.json'), strict=True)
        for before, after, for_scripts in rows:
            self.assertGreater(after['real_time'], before['real_time'])
            self.assertGreater(after['cpu_time'], before['cpu_time'])
            self.assertEqual(after | {'real_time': 0, 'cpu_time': 0}, for_scripts)

    def publish(self, told):
        """The checkout in which `told` was published."""
        root = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, root)
        for page in self.PAGES:
            (root / page).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / page, root / page)
        (root / 'it.json').write_text(json.dumps(told))
        (root / 'it.svg').write_text('<svg/>')
        for suffix in google_benchmark.SUFFIXES:
            (root / f'it{suffix}').write_text('{}')
        subprocess.run([sys.executable, '-S', ROOT / 'bench/publish.py', '--root', root, *root.glob('*.json')],
                       check=True, capture_output=True, text=True)
        return root

    def published(self, told):
        """The files that publishing changes."""
        root = self.publish(told)
        return {(root / page).name: text for page in self.PAGES
                if (text := (root / page).read_text('utf-8')) != (ROOT / page).read_text('utf-8')}

    def test_it_is_published_with_its_chart(self):
        pages = self.published(self.result())
        self.assertEqual(list(pages), ['README.md', 'performance.md', 'clusters.svg'])
        self.assertIn(overview.by_size(self.result()), pages['README.md'])


class RemovalAgainstPause(unittest.TestCase):
    @staticmethod
    def point(flag, suspected=0.08, removed=0.3):
        frozen = [removal.Trial(suspected + late, removed + late - 0.01, removed + late) for late in (-0.03, 0, 0.03)]
        return {'flags': [flag], 'idle': {'packets_per_s': 40, 'cpu_ms_per_s': 1}, 'broken': 0, 'falsely_suspected': 0,
                **removal.figures_of({'SIGSTOP': frozen, 'SIGKILL': [removal.Trial(0.03, 0.1, removed - 0.1)]})}

    def test_the_pause_is_the_first_removal_of_a_frozen_node_and_memberlist_is_matched_to_it(self):
        self.assertAlmostEqual(self.point('')['pause_ms'], 260)
        self.assertLessEqual({'-probe-interval=50ms', '-suspicion-mult=4'},
                             set(removal.matching_memberlist(self.point('')).flags))


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
