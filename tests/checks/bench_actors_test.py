#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the message benchmarks of bench/run, and bench/publish.py, with scripts in place of the measured programs."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

from suite import actors, callgrind, markdown, patterns, published, round_trips, workers  # noqa: E402

PAGES = ('README.md', 'src/doc/performance.md', 'bench/README.md')
# Prints a program's line, with the rate in $rate.
REPORT = ('printf \'{"msgs_per_s":%s,"cpu_ns_per_msg":250,"receiver_cpu_ns":%s,"loop_cpu_ns":40,"words":"%s"}\' '
          '"$rate" "${cpu:-100}" "$*"')


class Suite(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        for page in PAGES:
            (self.root / page).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / page, self.root / page)
        self.json = self.root / 'actors.json'
        self.reports(actors.BASELINE.file, 20e6)
        self.program(actors.MUSTER[0].file, 'case "$*" in *workers=*) rate=3e6;; *) rate=6e6;; esac\n' + REPORT)
        self.reports(actors.CAF.file, 3e5)

    def program(self, file, script):
        path = self.root / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f'#!/bin/sh\n{script}\n')
        path.chmod(0o755)

    def reports(self, file, rate):
        self.program(file, f'rate={rate}; {REPORT}')

    def tool(self, name, *arguments):
        # Without site packages it finds no matplotlib, which is slow to load.
        return subprocess.run([sys.executable, '-S', ROOT / 'bench' / name, *arguments], capture_output=True, text=True)

    def measure(self, *arguments, status=0, only='actors'):
        self.json = self.root / f'{only}.json'
        done = self.tool('run', '--only', only, '--rounds=1', '--build', self.root, '--out', self.root, *arguments)
        self.assertEqual(done.returncode, status, done.stderr)
        return json.loads(self.json.read_text()), done.stdout

    def with_erlang(self, *arguments):
        """Erlang is faster than CAF with 1 000 actors, and slower with 100 000."""
        result, _ = self.measure('--workload=actor-1k', '--workload=actor-100k', *arguments)
        for name, rate in (('actor-1k', 1.2e6), ('actor-100k', 1e5)):
            libraries = result['workloads'][name]['libraries']
            libraries['Erlang'] = {**libraries['CAF'], 'msgs_per_s': rate}
        self.json.write_text(json.dumps(result))
        return result

    def pages(self, root):
        """The README, and the other pages as one text."""
        readme, *others = ((root / page).read_text('utf-8') for page in PAGES)
        return [readme, ''.join(others)]

    def publish(self):
        return self.tool('publish.py', '--root', self.root, self.json)

    def assert_refused(self, cause):
        done = self.publish()
        self.assertEqual(done.returncode, 1)
        self.assertIn(cause, done.stderr)
        self.assertEqual(self.pages(self.root), self.pages(ROOT))

    def test_an_actor_peer_gets_the_traffic_that_muster_gets(self):
        result, _ = self.measure('--workload=zipf-100k', '--window-ms=300')
        libraries = result['workloads']['zipf-100k']['libraries']
        traffic = 'actors=100000 zipf=1 warmup_ms=100 window_ms=300'
        self.assertEqual(libraries['CAF']['runs'][0]['words'], traffic)
        self.assertEqual(libraries['epoll']['runs'][0]['words'], f'backend=epoll {traffic}')
        self.assertEqual(libraries['epoll']['share'], 0.3)

    def test_a_peer_runs_with_the_tuning_that_was_fastest_in_the_pilot(self):
        self.program(actors.CAF.file, 'case "$*" in *"workers=0 sharing=1"*) rate=9;; *) rate=2;; esac\n'
                                      'echo "{\\"msgs_per_s\\":$rate}"')
        result, _ = self.measure('--workload=actor-100k')
        self.assertEqual(list(result['pilots']['CAF']['actor-1k'].values()), [2, 2, 9, 2])
        self.assertEqual(result['workloads']['actor-100k']['libraries']['CAF']['msgs_per_s'], 9)

    def test_half_load_is_half_of_each_librarys_own_rate(self):
        libraries = self.measure('--workload=latency-1k')[0]['workloads']['latency-1k']['libraries']
        self.assertTrue(libraries['io_uring']['runs'][0]['words'].endswith(' rate=3000000'))
        self.assertTrue(libraries['mailboxes']['runs'][0]['words'].endswith(' rate=1500000'))
        self.assertTrue(libraries['CAF']['runs'][0]['words'].endswith(' rate=150000'))

    def test_a_missing_peer_is_reported_as_not_run(self):
        result, output = self.measure('--workload=actor-1')
        self.assertEqual(result['not_installed'], ['Erlang', 'ZeroMQ'])
        self.assertIn('Not run: Erlang is not installed.', output)

    def test_a_failing_program_fails_the_run_but_keeps_the_other_figures(self):
        self.program(actors.CAF.file, 'echo no route >&2; exit 3')
        result, output = self.measure('--workload=latency-1k', status=1)
        self.assertEqual(list(result['workloads']['latency-1k']['libraries']),
                         ['ideal', 'io_uring', 'epoll', 'mailboxes'])
        self.assertRegex(output, 'Failed: actor-1k, CAF: .*status 3: no route')
        self.assert_refused('no route')

    def test_the_baseline_gets_the_traffic_but_not_the_way_of_sending(self):
        result, _ = self.measure('--workload=mixed-1k', '--workload=peers-ask-1k', '--window-ms=300')
        mixed, peers = (workload['libraries'] for workload in result['workloads'].values())
        window = 'warmup_ms=100 window_ms=300'
        self.assertEqual(mixed['ideal']['runs'][0]['words'], f'actors=1000 mixed=1 {window}')
        self.assertEqual(peers['ideal']['runs'][0]['words'], f'actors=1024 {window}')
        self.assertEqual(peers['epoll']['runs'][0]['words'], f'backend=epoll actors=1024 nodes=32 asks=32 {window}')

    def test_entities_run_their_own_program_beside_the_same_baseline(self):
        self.reports('bench/entity_tells', 4e6)
        _, output = self.measure('--workload=entity-100k')
        self.assertIn('| `entity-100k` | 0.20 | 0.20 | | 40.0 ns | 40.0 ns | |', output)

    def test_the_pages_show_rates_and_costs_beside_the_actor_peers(self):
        self.with_erlang()
        self.assertEqual(self.publish().returncode, 0)
        page = self.pages(self.root)[1]
        self.assertIn('| `actor-1k` | 6.00 M/s | 6.00 M/s | 3.00 M/s | 0.300 M/s | 1.20 M/s | | 20.0 M/s |', page)
        self.assertIn('| `actor-1k` | 0.30 | 0.30 | 0.15 | 40.0 ns | 40.0 ns | 40.0 ns |', page)

    def test_each_network_of_caf_runs_with_its_own_fastest_tuning(self):
        self.program(actors.CAF.file, 'case "$*" in network=caf*sharing*) rate=2e5;; network=caf*) rate=1e5;; '
                                      '*sharing*) rate=3e5;; *) rate=7e5;; esac\n' + REPORT)
        _, output = self.measure(only='caf')
        self.assertIn('| `send` | 0.200 M/s | 0.700 M/s | 3.5 |', output)
        (self.root / actors.CAF.file).unlink()
        self.assertIn('Not run: CAF is not installed.', self.measure(only='caf')[1])

    def measure_workers(self, *arguments):
        for file in workers.TARGETS[1:]:
            self.program(file, 'rate=8e6; case "$*" in *"workers=1 work_ns=1000 "*) rate=9e5;; '
                               '*"workers=2 work_ns=1000 "*) rate=15e5;; *workers=1*) rate=6e6;; '
                               '*workers=8*) cpu=130;; esac\n' + REPORT)
        return self.measure(*arguments, only='workers')

    def test_workers_are_compared_with_the_loop_and_with_each_other(self):
        self.measure_workers()
        self.assertEqual(self.publish().returncode, 0)
        for row in ('| mailboxes, 8 workers | 8.00 M/s | 130 ns | 40.0 ns |',
                    'on a worker to handlers on the loop | 0.750 |', '2 workers to 1, 1 µs handlers | 1.67 |',
                    "| Receiver's CPU per tell: 8 workers to 1 | 1.30 |"):
            self.assertIn(row, self.pages(self.root)[1])

    def test_a_ratio_of_workers_pairs_the_runs_of_one_round(self):
        result, _ = self.measure_workers('--rounds=3')
        for case, rates in (('10us-1', (10, 20, 40)), ('10us-2', (19, 50, 44))):
            for run, rate in zip(result['runs'][case], rates):
                run['msgs_per_s'] = rate
        self.assertIn('10 µs handlers | 1.90 | 1.10 | 2.50 |', workers.details(result))

    def test_the_slowest_receive_call_is_the_worst_of_all_rounds(self):
        result = self.with_erlang('--rounds=3')
        for run, ms in zip(result['workloads']['actor-100k']['libraries']['epoll']['runs'], (0.1, 47, 0.2)):
            run['receive_ms_max'] = ms
        self.json.write_text(json.dumps(result))
        self.publish()
        self.assertIn('took 47 ms, in `actor-100k`', self.pages(self.root)[1])

    def test_a_missing_actor_peer_is_published_as_not_run(self):
        self.measure('--workload=actor-1k', '--workload=actor-100k')
        self.assertEqual(self.publish().returncode, 0)
        self.assertIn('Not run: Erlang is not installed.', self.pages(self.root)[1])

    def measure_patterns(self):
        for library, rates in (('muster', '*nodes=1?workers=1*) r=1e6;; *workers=1*) r=6e5;; *) r=1;;'),
                               ('CAF', '*sharing=1*) r=2e5;; *nodes=2*) r=1e5;; *) r=4e6;;')):
            self.program(patterns.PROGRAMS[library], f'case "$*" in {rates} esac; echo "{{\\"ops_per_s\\":$r}}"')
        return self.measure('--rounds=2', only='patterns')[0]

    def test_patterns_show_a_peer_at_its_fastest_and_change_only_their_rows_of_the_readme(self):
        result = self.measure_patterns()
        for row in result['rows']:
            row['rates']['Erlang'] = [5e5, 5e5]
        self.json.write_text(json.dumps(result))
        self.assertEqual(self.publish().returncode, 0)
        readme, page = self.pages(self.root)
        self.assertIn('| bank | 2 | 1 | 0.600 M/s | 0.500 M/s | 0.200 M/s | 1.2 | 3.0 |', page)
        changed = [line for line in readme.splitlines() if line not in self.pages(ROOT)[0]]
        self.assertEqual(changed, ['| Tells between random actors | 2 processes with 1 worker each, TCP without TLS '
                                   '| 0.600 M/s | Erlang | 0.500 M/s |'])

    def test_patterns_without_a_peer_are_not_published(self):
        self.measure_patterns()
        self.assert_refused('the headline needs Erlang')

    def test_round_trips_pair_the_runs_of_one_round_with_the_baseline_and_with_epoll(self):
        for file in round_trips.BASELINE_TARGETS:
            self.program(file, 'case "$*" in *epoll*) r=500;; *) r=1000;; esac; '
                               'printf \'{"ops_per_s":%s,"msgs_per_s":%s,"p99_us":80,"cpu_ms_per_s":2}\' $r $r')
        result, output = self.measure('--rounds=3', only='round-trips')
        self.assertIn('| tells of 1 MiB to a worker | io_uring | 1 050 MB/s | |\n', output)
        self.assertIn('| pingpong: io_uring to epoll | 2.00 | 2.00 | 2.00 |\n', output)
        result['baseline'] = {'version': '0.5.0', 'commit': 'abc1234'}
        for sides in result['cases'].values():
            sides.update({side.replace('own', 'baseline'): [250, 500, 2000] for side in sides})
        self.json.write_text(json.dumps(result))
        self.assert_refused('the headline needs Erlang')
        result['cases']['pingpong']['Erlang'] = [800, 800, 800]
        self.json.write_text(json.dumps(result))
        self.assertEqual(self.publish().returncode, 0)
        readme, page = self.pages(self.root)
        self.assertIn('| A round trip between two actors | 2 processes with 1 worker each, TCP without TLS '
                      '| 1 000 µs | Erlang | 1 250 µs |', readme)
        self.assertIn('| pingpong | io_uring | 1 000/s | 500/s | 800/s | 2.00 | 0.500 | 4.00 |', page)
        self.assertIn('beside 0.5.0 (commit abc1234)', self.pages(self.root)[1])

    def test_a_baseline_that_cannot_be_used_is_refused_before_any_run(self):
        for only, baseline, cause in (('actors', 'HEAD', 'applies only to'), ('round-trips', self.root, 'is missing'),
                                      ('round-trips', 'no-such-commit', 'neither a folder nor a commit')):
            done = self.tool('run', '--only', only, '--baseline', baseline, '--build', self.root, '--out', self.root)
            self.assertEqual(done.returncode, 2)
            self.assertIn(cause, done.stderr)

    def test_a_quick_run_is_not_published(self):
        self.with_erlang('--quick')
        self.assert_refused('--quick')

    def write_gossip(self, *medians):
        lines = [{'name': name, 'p50': median} for name, median in zip(published.TABLES['gossip-bytes'].rows, medians)]
        build = {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'}
        machine = {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}
        self.json.write_text(json.dumps({'question': 'gossip-bytes', 'points': [{'nodes': 10, 'lines': lines}],
                                         'build': build, 'machine': machine}))

    def test_a_block_names_its_version_and_the_other_blocks_keep_theirs(self):
        self.write_gossip(1, 2, 3)
        self.assertEqual(self.publish().returncode, 0)
        before, after = (self.pages(root)[1].split('<!-- bench: ') for root in (ROOT, self.root))
        changed = [new for old, new in zip(before, after) if old != new]
        self.assertEqual([block.split()[0] for block in changed], ['gossip-bytes'])
        self.assertIn('Measured on 7.1.0 (commit abc1234): c++ 12, -O3, 2 cores (a CPU), Linux 6.1.', changed[0])

    def test_the_page_has_a_block_for_each_published_benchmark(self):
        for name in published.NAMES:
            self.assertEqual(self.pages(ROOT)[1].count(f'<!-- bench: {name} -->'), 2 if name == 'actors' else 1, name)

    def test_messages_leaves_out_the_membership_benchmarks(self):
        done = self.tool('run', '--messages', '--only=joins', '--build', self.root)
        self.assertEqual(done.returncode, 2)
        self.assertIn('there are actors, workers, entities, caf, instructions, round-trips, tells, ping-pong, '
                      'tells-tls\n', done.stderr)

    def test_a_table_by_node_count_has_units_and_empty_cells(self):
        self.write_gossip(12.34, 2345.6, 1)
        self.assertEqual(self.publish().returncode, 0)
        self.assertIn('| idle round | 12.3 B | | | |\n| delta | 2 350 B | | | |\n', self.pages(self.root)[1])

    def test_a_table_that_lacks_a_row_is_not_published(self):
        self.write_gossip(12.34)
        self.assert_refused("gossip-bytes lacks 'deltas'")

    def test_another_json_file_is_not_published(self):
        self.json.write_text('{}')
        self.assert_refused('not a result of bench/run')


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

    def test_figures_have_three_significant_digits(self):
        self.assertEqual([markdown.figure(value) for value in (0, 0.04213, 9.996, 2105.1)],
                         ['0', '0.0421', '10.0', '2 110'])


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
