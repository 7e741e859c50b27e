#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests of the benchmark `links`: its rounds, tables and options, and with a build its programs too.

    bench_links_test.py [BUILD]

No bound here is a speed: a busy host can only make a link slower than it was asked to be."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import not_run

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

from suite import links  # noqa: E402
from suite.links import MUSTER, TCP, driver, emulation, report, workloads  # noqa: E402
from suite.links.ends import Ends, Libraries  # noqa: E402
from suite.links.network import NEAR, Link, open_network  # noqa: E402
from suite.links.situations import PUBLISHED, SITUATIONS  # noqa: E402
from suite.programs import Failed  # noqa: E402

BUILD = None


def tool(name, *arguments):
    return subprocess.run([sys.executable, '-S', ROOT / 'bench' / name, *arguments], capture_output=True, text=True)


def temporary_folder(test):
    folder = pathlib.Path(tempfile.mkdtemp())
    test.addCleanup(shutil.rmtree, folder)
    return folder


def half_of_tcp(job, _number):
    return {'value': job.round_trip_ms * (2 if job.side == TCP else 1), 'line': {'late_ms': 0}}


def result(run=half_of_tcp, situations=PUBLISHED, round_trips=links.ROUND_TRIPS_MS):
    plan = driver.Plan(situations, round_trips, [500], rounds=3)
    with mock.patch('time.sleep'):
        measured = driver.measure_rounds(plan, [MUSTER, TCP], run, lambda _: None)
    return {'question': 'links', 'title': 'T', 'method': vars(plan), 'baseline': None, **measured,
            'emulated': {'mbit': 500, 'share': 0.97, 'idle_ms': [0.3], 'congestion_control': 'cubic',
                         'send_buffer_max': 4 << 20},
            'build': {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'},
            'machine': {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}}


class Rounds(unittest.TestCase):
    def test_situations_share_a_run_of_tcp_only_on_the_same_link(self):
        run = mock.Mock(side_effect=half_of_tcp)
        result(run, ['stream-topic', 'large', 'lossy'], [2])
        self.assertCountEqual([job.situation for (job, _), _ in run.call_args_list if job.side == TCP],
                              3 * ['stream', 'lossy'])
        for name, one in SITUATIONS.items():
            self.assertEqual(one.link(2, 1000), SITUATIONS[one.tcp_as_in or name].link(2, 1000))

    def test_a_failed_run_is_not_repeated_and_costs_only_its_own_cell(self):
        def run(job, number):
            if job == ('leave', 2, MUSTER) and number == 1:
                raise Failed('it broke')
            return half_of_tcp(job, number)

        found = result(run, ['leave'], [2, 30])
        self.assertEqual(found['failed'], ['leave, 2 ms, muster: it broke'])
        self.assertIn('| 500 Mbit/s | 2 ms | failed | 4.0 MB/s (4.0 to 4.0) |', report.details(found))

    def test_the_rate_is_the_highest_that_plain_tcp_reaches(self):
        with mock.patch.object(emulation, '_on_sockets', lambda _, link, __: min(link.mbit, 400) / 8):
            self.assertEqual(emulation.calibrate(ROOT, emulation.RATES_MBIT, [])['mbit'], 250)
            self.assertEqual(emulation.calibrate(ROOT, [1000], [])['share'], 0.4)

    def test_bad_options_are_refused_before_any_build(self):
        for cause, *arguments in (('apply only to links', '--only=messages', '--situation=first'),
                                  ('use 0.05 to 500', '--only=links', '--round-trips=nan'),
                                  ('use 10 to', '--only=links', '--mbit=0'),
                                  ('excludes --build', '--only=links', '--library=.'),
                                  ('muster-config.pc is missing', '--only=links', f'--baseline={ROOT}/bench')):
            done = tool('run', '--build', temporary_folder(self), *arguments)
            self.assertEqual(done.returncode, 2)
            self.assertIn(cause, done.stderr)


class Tables(unittest.TestCase):
    def test_a_figure_is_marked_once_the_line_was_late_in_half_of_its_rounds(self):
        found = result(situations=['beside'], round_trips=[30])
        for run, is_marked in zip(found['runs']['beside, 30 ms'][TCP], (False, True)):
            run['line']['late_ms'] = 1.6
            self.assertEqual('60) † |' in report.details(found), is_marked)

    def test_trouble_is_listed_with_its_case(self):
        found = result(situations=['leave'], round_trips=[30])
        self.assertIn('no state was lost', report.details(found))
        found['runs']['leave, 30 ms'][MUSTER][2]['lost_states'] = 7
        self.assertIn('in a leave | 30 ms | muster | 0 | 7 | 0 |', report.details(found))

    def setUp(self):
        self.root = temporary_folder(self)
        (self.root / 'src/doc').mkdir(parents=True)
        for page in ('README.md', 'src/doc/performance.md'):
            shutil.copy(ROOT / page, self.root / page)

    def publish(self, found):
        (self.root / 'links.json').write_text(json.dumps(found))
        return tool('publish.py', '--root', self.root, self.root / 'links.json').stderr

    def test_a_whole_result_is_published(self):
        self.assertEqual(self.publish(result()), '')
        self.assertIn('| 0.20 ms | plain TCP: 0.40 ms |', (self.root / 'README.md').read_text('utf-8'))

    def test_one_situation_replaces_only_its_own_rows(self):
        self.publish(result())
        self.assertEqual(self.publish(result(lambda *_: {'value': 7, 'line': {'late_ms': 0}}, ['first'])), '')
        page = (self.root / 'src/doc/performance.md').read_text('utf-8')
        self.assertEqual((page.count('| First ask to a member'), page.count('| 7.0 ms (7.0 to 7.0) |\n')), (2, 2))
        self.assertEqual(page.count('| Stream to a handler |'), 2)

    def test_other_cases_are_not_published(self):
        for part in (result(round_trips=[30]), result(situations=['large'])):
            self.assertIn('the page shows other cases', self.publish(part))

    def test_a_rate_that_the_host_missed_is_not_published(self):
        found = result()
        found['emulated']['share'] = 0.89
        self.assertIn('did not emulate 500 Mbit/s', self.publish(found))


class Programs(unittest.TestCase):
    def test_the_line_delays_both_directions(self):
        with open_network(BUILD, Link(200, 100)) as network:
            self.assertGreaterEqual(min(Ends(network, BUILD).pair().sender.call('asks', 5, 1, 60_000)['ms']), 200)

    def test_the_first_ask_of_plain_tcp_includes_a_handshake_of_tls(self):
        with open_network(BUILD, Link(50, 100)) as network:
            self.assertGreaterEqual(min(workloads.first_ask(Ends(network, BUILD))['ms']), 3 * 50)

    def test_the_line_limits_the_rate_and_its_queue(self):
        with open_network(BUILD, Link(2, 1)) as network:
            self.assertGreaterEqual(Ends(network, BUILD).pair().sender.call('asks', 1, 125_000, 60_000)['ms'][0], 1000)
            self.assertGreater(network.line.call('status')['overflowed'], 0)

    def test_the_line_loses_its_share_of_the_packets(self):
        with open_network(BUILD, Link(0.2, 100, loss_percent=1)) as network:
            ends = Ends(network, BUILD)
            sender = ends.pair().sender
            ends.begin()
            sender.call('stream', 'handler', 1000)
            counts = network.line.await_status('packets', lambda status: status['delivered'] > 5000)
        self.assertAlmostEqual(counts['lost'] / counts['delivered'], 0.01, delta=0.005)

    def test_a_failed_ask_counts_with_its_timeout(self):
        for libraries in (None, Libraries(BUILD, BUILD)):
            with open_network(BUILD, Link(30, 100)) as network:
                reply = Ends(network, BUILD, libraries).pair().sender.call('asks', 2, 1, 10)
            self.assertEqual((reply['ms'], reply['failed']), ([10, 10], 2))

    def test_a_repeated_message_fails_the_run(self):
        with open_network(BUILD, Link(2, 100)) as network:
            sender, receiver = Ends(network, BUILD, Libraries(BUILD, BUILD)).pair()
            for _ in range(2):
                sender.call('stream', 'handler', workloads.MESSAGE_BYTES)
            with self.assertRaisesRegex(Failed, 'message 0 arrived in place of'):
                receiver.await_status('its end', lambda _: False)

    def test_plain_tells_reach_each_handler_in_order_through_a_full_queue(self):
        with open_network(BUILD, Link(2, 500)) as network:
            sender, receiver = Ends(network, BUILD, Libraries(BUILD, BUILD)).pair()
            receiver.call('handlers')
            sender.call('stream', 'handlers', workloads.MESSAGE_BYTES)
            receiver.await_status('two tells each', lambda status: status['bytes'] > 2000 * workloads.MESSAGE_BYTES)

    def test_a_connection_counts_only_for_the_program_that_has_it(self):
        with open_network(BUILD, Link(2, 100)) as network:
            ends = Ends(network, BUILD)
            receivers = ends.pair().receiver, ends.sockets(9001).receiver
            self.assertEqual([one.is_connected_to(NEAR) for one in receivers], [True, False])
        self.assertNotIn(None, [one.process.poll() for one in (*receivers, network.line)])

    def test_a_baseline_runs_at_one_end_at_a_time(self):
        baseline = mock.Mock(build=temporary_folder(self))
        node = baseline.build / links.MUSTER_END
        node.parent.mkdir(parents=True)
        node.write_text('#!/bin/sh\nexit 3\n')
        node.chmod(0o755)
        found = driver.measure(BUILD, driver.Plan(['leave'], [2], [100], 1, quick=True), lambda _: None, baseline)
        self.assertEqual(found['failed'], ['leave, 2 ms, baseline sends: the sender ended with status 3',
                                           'leave, 2 ms, baseline receives: the receiver ended with status 3'])
        self.assertEqual(found['runs']['leave, 2 ms'][MUSTER][0]['lost_states'], 0)


if __name__ == '__main__':
    cases = ['Rounds', 'Tables']
    if len(sys.argv) > 1:
        BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
        missing = emulation.obstacle(BUILD)
        if missing:
            not_run.report('the programs of the benchmark of links', not_run.Cause.NETNS, missing)
        else:
            cases.append('Programs')
    outcome = unittest.main(exit=False, defaultTest=cases).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{max(0, outcome.testsRun - bad)} passed, {bad} failed')
    sys.exit(1 if bad else 0)
