#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests bench/run and bench/publish.py, with scripts in place of the measured programs."""
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

import publish  # noqa: E402
from suite import baselines, builds, callgrind, floods, instructions, markdown, messages, paired  # noqa: E402
from suite import series, spread  # noqa: E402
from suite.method import Method  # noqa: E402
from suite.programs import Failed  # noqa: E402

PAGES = (publish.README, publish.PERFORMANCE)
# Prints a program's line, with the rate in $rate.
REPORT = 'printf \'{"msgs_per_s":%s,"cpu_ns_per_msg":250,"words":"%s"}\' "$rate" "$*"'
ORIGIN = {'build': {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'},
          'machine': {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}}


class Suite(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        for page in PAGES:
            (self.root / page).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / page, self.root / page)
        self.json = self.root / 'messages.json'

    def program(self, file, script):
        path = self.root / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f'#!/bin/sh\n{script}\n')
        path.chmod(0o755)

    def tool(self, name, *arguments):
        return subprocess.run([sys.executable, '-S', ROOT / 'bench' / name, *arguments], capture_output=True, text=True)

    def pages(self, root):
        return [(root / page).read_text('utf-8') for page in PAGES]

    def publish(self):
        return self.tool('publish.py', '--root', self.root, self.json)

    def published(self):
        """The README and performance.md."""
        self.assertEqual(self.publish().stderr, '')
        return self.pages(self.root)

    def assert_figures(self, text, *figures):
        """One line has these figures in this order, whatever stands between them."""
        self.assertRegex(text, '.*'.join(rf'(?<![\d.]){re.escape(figure)}(?![\d.])' for figure in figures))

    def assert_refused(self, cause):
        done = self.publish()
        self.assertEqual(done.returncode, 1)
        self.assertIn(cause, done.stderr)
        self.assertEqual(self.pages(self.root), self.pages(ROOT))
        self.assertFalse((self.root / publish.PUBLISHED).exists())

    def measure_messages(self, *arguments, asking='rate=4e4', has_peer=True, status=0):
        own, peer, openssl = messages.TARGETS
        self.program(openssl, 'rate=9e6; ' + REPORT.replace('250', '50,"version":"3.9.1"'))
        self.program(own, f'case "$*" in *asks=1*) {asking};; *suspend=1*) rate=567890;; *coroutine=1*) rate=1e6;; '
                          '*zero_copy=1*) rate=2000;; *) rate=4e6;; esac\n' + REPORT)
        if has_peer:
            self.program(peer, 'case "$*" in *asks=*pin=0*) rate=2e4;; *suspend=1*) rate=700;; '
                               '*pin=0*queue=*) rate=3000;; *) rate=10;; esac\n' + REPORT.replace('250', '500'))
        done = self.tool('run', '--only=messages', '--rounds=2', '--build', self.root, '--out', self.root, *arguments)
        self.assertEqual(done.returncode, status, done.stderr)

    def test_messages_are_published_with_two_digits_beside_zeromq_at_its_fastest(self):
        self.measure_messages()
        readme, performance = self.published()
        for figures in (('1 000 000/s', '0.25 µs', '0.50'), ('2 100 MB/s', '0.25 µs'), ('3 100 MB/s', '0.50 µs')):
            self.assert_figures(performance, *figures)
        for figures in (('suspend', '570 000/s', '700/s'), ('25 µs', '50 µs'), ('256', '4 000 000/s', '20 000/s'),
                        ('Medians of 2',)):
            self.assert_figures(readme, *figures)

    def test_the_peers_do_the_same_work_as_muster_in_each_row(self):
        self.measure_messages('--only=encrypted', '--quick')
        for name in messages.TITLES:
            for case, sides in json.loads((self.root / f'{name}.json').read_text())['runs'].items():
                words = {side: runs[0]['words'] for side, runs in sides.items()}
                work = {frozenset(re.findall(r'(?:payload|asks|suspend|zero_copy)=\d+', one)) for one in words.values()}
                self.assertEqual(len(work), 1, case)
                for side in set(sides) - {messages.OPENSSL}:
                    self.assertEqual(bool(re.search('(tls|curve)=1', words[side])), name == messages.ENCRYPTED, case)

    def test_encrypted_rows_are_published_beside_curve_with_the_version_of_openssl(self):
        self.measure_messages('--only=encrypted', '--workload=stream')
        self.json = self.root / 'encrypted.json'
        readme, performance = self.published()
        self.assert_figures(readme, 'Asks with TLS', '4 000 000/s', 'CURVE', '20 000/s')
        self.assert_figures(performance, 'plain OpenSSL', '9 000 000/s', '0.050 µs', '0.10')
        self.assertIn('use OpenSSL 3.9.1.', performance)

    def test_tell_members_is_published_by_call_and_not_by_copy(self):
        self.program(messages.PROGRAM, 'case "$*" in *members=32*epoll) calls=2.5;; *) calls=0.125;; esac\n'
                     'printf \'{"msgs_per_s":64000,"sender_cpu_ns":5000,"system_calls_per_msg":%s}\' $calls')
        self.tool('run', '--only=members', '--rounds=2', '--build', self.root, '--out', self.root)
        self.json = self.root / 'members.json'
        performance = self.published()[1]
        for backend, calls in (('io_uring', '4.0'), ('epoll', '80')):
            self.assert_figures(performance, backend, '2 000/s', '160 µs', calls)

    def test_some_rows_replace_only_themselves_and_the_others_keep_their_commit(self):
        def publish_as(commit, *arguments, asking):
            self.measure_messages(*arguments, asking=asking)
            result = json.loads(self.json.read_text())
            self.json.write_text(json.dumps({**result, 'build': {**ORIGIN['build'], 'commit': commit}}))
            readme, performance = self.published()
            return readme, performance, re.findall(r'\(commit (\w+)', performance)

        publish_as('whole', asking='rate=4e4')
        publish_as('replaced', '--workload=round-trip', asking='rate=8e4')
        readme, performance, commits = publish_as('part', '--workload=round-trip', asking='rate=1e5')
        self.assertEqual((commits, performance.count(messages.ROUND_TRIP)), (['part', 'whole'], 1))
        self.assertRegex(performance, f'(?s){messages.ROUND_TRIP}.*commit part.*{messages.STREAM}.*commit whole')
        for figures in (('10 µs', '50 µs'), ('suspend', '570 000/s')):
            self.assert_figures(readme, *figures)
        self.assertEqual(publish_as('next', asking='rate=4e4')[2], ['next'])

    def test_messages_without_zeromq_are_not_published(self):
        self.measure_messages(has_peer=False)
        self.assert_refused('the README needs ZeroMQ')

    def test_messages_with_a_failed_ask_are_not_published(self):
        self.measure_messages(asking='exit 1', status=1)
        self.assert_refused(f'a program failed: {messages.ROUND_TRIP}')

    def test_a_quick_run_is_not_published(self):
        self.measure_messages('--quick')
        self.assert_refused('--quick')

    def test_a_benchmark_without_a_result_does_not_end_the_others(self):
        self.program(messages.PROGRAM, f'rate=1; {REPORT}')
        done = self.tool('run', '--only=links', '--only=messages', '--quick', '--build', self.root, '--out', self.root)
        self.assertEqual((done.returncode, [path.name for path in self.root.glob('*.json')]), (1, ['messages.json']))

    def measure_floods(self, own, other, pairs, names=('ask-1k',)):
        """`own` and `other` set $rate. $pair counts from 1."""
        for side, script in (('new', own), ('old', other)):
            for file in floods.targets(names):
                self.program(f'{side}/{file}', f'cd {self.root}; echo {side} >>order; pair=$(grep -c {side} order)\n'
                             f'{script}\n' + (REPORT.replace('msgs_', 'ops_') if 'patterns' in file else REPORT))
        baseline = baselines.Baseline(self.root / 'old', {'version': '6.0.0'})
        result = floods.measure(self.root / 'new', Method(pairs, 30), lambda _: None, baseline, names)
        return {**result, 'build': {'version': '7.0.0'}}

    def test_alternating_pairs_show_a_loss_that_is_smaller_than_the_drift_of_the_machine(self):
        result = self.measure_floods('rate=$((pair == 1 ? 5000 : 90 * pair))', 'rate=$((100 * pair))', 9)
        self.assertEqual((self.root / 'order').read_text().split()[:6], ['new', 'old', 'old', 'new', 'new', 'old'])
        self.assert_figures(floods.details(result), '540/s', '500/s', '0.900', '1 of 9', 'slower')

    def test_both_builds_run_every_flood_with_the_same_arguments(self):
        result = self.measure_floods('rate=2', 'rate=1', 1, names=())
        self.assertEqual(floods.details(result).count('| 2.000 | | 1 of 1 | undecided |'), len(floods.FLOODS))
        for sides in result['runs'].values():
            self.assertEqual(sides['own'][0]['words'], sides['baseline'][0]['words'])

    def test_a_flood_that_fails_on_one_build_has_no_ratio(self):
        result = self.measure_floods('rate=100', 'rate=1; [ $pair -lt 7 ] || exit 1', 8)
        self.assertIn('| ask-1k | 100/s | | | | | failed |', floods.details(result))
        self.assertEqual(len(result['failed']), 1)

    def test_floods_need_a_baseline(self):
        done = self.tool('run', '--only=floods', '--build', self.root, '--out', self.root)
        self.assertEqual(done.returncode, 2)
        self.assertIn('floods needs --baseline', done.stderr)

    def test_a_baseline_that_cannot_be_used_is_refused_before_any_run(self):
        for only, baseline, cause in (('messages', 'HEAD', 'applies only to'), ('floods', self.root, 'is missing'),
                                      ('instructions', 'no-such-commit', 'neither a folder nor a commit')):
            done = self.tool('run', '--only', only, '--baseline', baseline, '--build', self.root, '--out', self.root)
            self.assertEqual(done.returncode, 2)
            self.assertIn(cause, done.stderr)

    def write_instructions(self, **more):
        threads = {role: dict.fromkeys(instructions.FIGURES, 617) for role in ('Caller', 'SenderLoop')}
        result = {'question': 'instructions', 'method': {'quick': False}, **ORIGIN, **more,
                  'counts': {'ask-actor': {'own': threads}}}
        self.json.write_text(json.dumps(result))
        return result

    def test_instructions_are_published_as_sums_and_printed_by_thread(self):
        self.assert_figures(instructions.details(self.write_instructions()), "sender's loop", '617')
        self.assertIn('| ask to an `Actor` | 1 200 |', self.published()[1])

    def test_a_run_with_a_baseline_is_not_published(self):
        self.write_instructions(baseline={'version': '5.0.0'})
        self.assert_refused('without --baseline')

    def test_a_result_names_its_origin_and_keeps_the_figures_of_the_other_benchmarks(self):
        self.measure_messages()
        self.published()
        cases = ('durable', 'payment', 'durable-hot', 'single', 'plain', 'plain-payment', 'plain-hot', 'plain-single')
        self.json.write_text(json.dumps({
            'question': 'durable', 'method': Method(4, 600).described, **ORIGIN,
            'rates': {case: [100 * number] * 4 for number, case in enumerate(cases, 1)}}))
        readme, performance = self.published()
        for figures in (('570 000/s',), ('one client', '400/s', '800/s'), ('Medians of 2 to 4',)):
            self.assert_figures(readme, *figures)
        self.assert_figures(performance, '100/s', '500/s', '0.20')
        self.assertIn('Measured on 7.1.0 (commit abc1234): c++ 12, -O3, 2 cores (a CPU), Linux 6.1.', performance)

    def test_another_json_file_is_not_published(self):
        self.json.write_text('{}')
        self.assert_refused('not a result of bench/run')


class Pages(unittest.TestCase):
    def test_the_tables_are_those_of_the_published_results(self):
        results = publish.read((ROOT / publish.PUBLISHED).glob('*.json'))
        for path, text in publish.pages(ROOT, results).items():
            self.assertEqual(path.read_text('utf-8'), text, 'run bench/publish.py')


class Sources(unittest.TestCase):
    def test_every_row_of_google_benchmark_checks_its_result(self):
        rows = [row for path in (ROOT / 'bench').glob('*.cpp') for row in
                re.findall(r'^void \w+\(benchmark::State& \w+\) \{.*?^\}', path.read_text('utf-8'), re.S | re.M)]
        self.assertGreater(len(rows), 20)
        self.assertEqual([row for row in rows if not re.search(r'\b(repeat|require|measure)\(', row)], [])


class Builds(unittest.TestCase):
    def test_a_benchmark_has_the_units_of_the_tests(self):
        script = 'source src/tools/toolchain.sh; echo "${whole_layers[@]}"'
        units = set(subprocess.check_output(['bash', '-c', script], cwd=baselines.ROOT, text=True).split())
        with tempfile.TemporaryDirectory() as scratch, unittest.mock.patch('subprocess.run') as run:
            builds.configure(baselines.ROOT, pathlib.Path(scratch) / 'build')
        self.assertLessEqual(units, set(run.call_args.args[0]))


class Spread(unittest.TestCase):
    def test_a_figure_is_unsteady_if_the_halves_of_its_rounds_differ_by_over_15_percent(self):
        self.assertEqual(spread.cell([100, 100, 100, 85, 85, 85], ' ms'), '92 ms (85 to 100)')
        self.assertEqual(spread.cell([100, 100, 100, 84, 84, 84], ' ms'), '92 ms (84 to 100, unsteady)')

    def test_one_disturbed_round_widens_the_spread_and_no_more(self):
        self.assertEqual(spread.cell([100, 10, 100, 100, 100, 100]), '100 (10 to 100)')

    def test_zeros_agree_and_one_round_is_called_a_trial(self):
        self.assertEqual([spread.cell(values) for values in ([0, 0], [7], [])], ['0 (0 to 0)', '7.0 (one trial)', ''])


class Paired(unittest.TestCase):
    def test_the_interval_has_the_ranks_of_the_sign_test(self):
        for pairs, ranks in ((5, None), (6, (1, 6)), (9, (2, 8)), (36, (12, 25)), (100, (40, 61))):
            self.assertEqual(paired.compare(range(pairs, 0, -1)).interval, ranks)

    def test_a_good_median_is_not_enough_for_no_slower(self):
        self.assertEqual(paired.compare([1.2] * 5).verdict, paired.UNDECIDED)
        self.assertEqual(paired.compare([1.2] * 24 + [0.9] * 12).verdict, paired.UNDECIDED)
        self.assertEqual(paired.compare([1.2] * 25 + [0.9] * 11).verdict, paired.NO_SLOWER)

    def test_slower_needs_a_loss_that_is_significant_and_above_the_tolerance(self):
        self.assertEqual(paired.compare([0.9] * 25 + [1.2] * 11).verdict, paired.SLOWER)
        self.assertEqual(paired.compare([0.9] * 24 + [1.2] * 12).verdict, paired.UNDECIDED)
        self.assertEqual(paired.compare([0.98] * 24 + [0.9] * 12).verdict, paired.UNDECIDED)
        self.assertEqual(paired.compare([0.98] * 36).verdict, paired.NO_SLOWER)


class Series(unittest.TestCase):
    def measure(self, failing_calls):
        """Side b of case x fails in these of its calls."""
        order = []

        def side(name):
            def run():
                order.append(name)
                if name == 'b' and order.count('b') in failing_calls:
                    raise Failed('broken')
                return {'n': len(order)}
            return run
        cells = {'x': {'a': side('a'), 'b': side('b')}, 'y': {'a': side('c')}}
        return series.measure(cells, 3, lambda _: None), ''.join(order)

    def test_each_round_runs_every_case_and_every_second_one_the_sides_backwards(self):
        self.assertEqual(self.measure(())[1], 'abcbacabc')

    def test_the_first_failed_run_of_a_cell_is_repeated_and_reported(self):
        result, _ = self.measure((2,))
        self.assertEqual(len(series.values(result, 'x', 'b', 'n')), 3)
        self.assertEqual(series.notes(result), ['Runs that failed and were repeated: 1.'])

    def test_a_cell_that_fails_twice_has_no_figure_and_the_others_go_on(self):
        result, order = self.measure((1, 3))
        self.assertEqual((order, result['failed']), ('abbcbacac', ['x, b: broken']))
        self.assertEqual(series.values(result, 'x', 'b', 'n'), [])


class Callgrind(unittest.TestCase):
    def test_costs_count_once_and_reading_the_clock_is_no_system_call(self):
        thread = callgrind.read([
            'events: Ir sysCount sysTime',
            'fn=void (anonymous namespace)::runs_as<(anonymous namespace)::Caller>()', '0 2',
            'fn=muster::flush()', '0 100', 'cfn=sendmsg', 'calls=3 0', '0 30 3', 'cfn=realloc', 'calls=5 0', '0 9',
            'cfn=send(int)', 'calls=7 0', '0 1',
            'fn=sendmsg', '28 20', '+1 10 3 1',
            'fn=realloc', '0 4', 'cfn=malloc', 'calls=5 0', '0 5',
            'fn=clock_gettime@@GLIBC_2.17', '0 8 4'])
        self.assertEqual(thread.role, 'Caller')
        self.assertEqual(thread.counts, {'instructions': 144, 'system_calls': 3, 'sends': 3, 'allocations': 5})


class Markdown(unittest.TestCase):
    def test_only_the_named_block_is_replaced(self):
        page = 'a\n<!-- bench: x -->\n{}<!-- bench: end -->\nb\n<!-- bench: y -->\nkept\n<!-- bench: end -->\n'
        self.assertEqual(markdown.replace_block(page.format('old\n'), 'x', r'new \1'), page.format('\nnew \\1\n\n'))

    def test_a_block_that_is_missing_unclosed_or_repeated_is_an_error(self):
        block = '<!-- bench: x -->\n<!-- bench: end -->\n'
        for page in ('', '<!-- bench: x -->\ntext\n<!-- bench: y -->\n<!-- bench: end -->\n', 2 * block):
            with self.assertRaises(ValueError):
                markdown.replace_block(page, 'x', 'new')

    def test_figures_have_two_significant_digits(self):
        self.assertEqual([markdown.figure(value) for value in (0, 0.04213, 9.996, 2105.1)],
                         ['0', '0.042', '10', '2 100'])


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
