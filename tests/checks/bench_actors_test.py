#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the message benchmarks of bench/run, and bench/publish.py, with scripts in place of the measured programs."""
import argparse
import json
import pathlib
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
from xml.etree import ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

from suite import actor_report, actors, callgrind, io_loops, markdown, patterns  # noqa: E402
from suite import baselines, bulk, floods, paired, round_trips, series, spread, workers  # noqa: E402
from suite import awaited_tells, builds, busy_peers, standalone  # noqa: E402
from suite.rounds import Failed  # noqa: E402

PAGES = ('README.md', 'src/doc/performance.md', 'bench/results.md', 'bench/README.md', 'bench/clusters.md')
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
        (self.root / 'src/doc/charts').mkdir()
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
            libraries['Erlang'] = {**libraries['CAF'], 'runs': [{'msgs_per_s': rate, 'cpu_ns_per_msg': 1}]}
        self.json.write_text(json.dumps(result))
        return result

    def pages(self, root):
        """The README, and the other pages as one text."""
        readme, *others = ((root / page).read_text('utf-8') for page in PAGES)
        return [readme, ''.join(others)]

    def publish(self):
        return self.tool('publish.py', '--root', self.root, self.json)

    def assert_figures(self, text, *figures):
        """One line has these figures in this order, whatever stands between them."""
        self.assertRegex(text, '.*'.join(rf'(?<![\d.]){re.escape(figure)}(?![\d.])' for figure in figures))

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
        libraries = self.measure('--workload=entity-100k')[0]['workloads']['entity-100k']['libraries']
        self.assertEqual([libraries[name]['share'] for name in ('io_uring', 'epoll')], [0.2, 0.2])

    def test_each_network_of_caf_runs_with_its_own_fastest_tuning(self):
        self.program(actors.CAF.file, 'case "$*" in network=caf*sharing*) rate=2e5;; network=caf*) rate=1e5;; '
                                      '*sharing*) rate=3e5;; *) rate=7e5;; esac\n' + REPORT)
        _, output = self.measure(only='caf')
        self.assert_figures(output, '0.200', '0.700', '3.5')

    def measure_workers(self, *arguments):
        for file in workers.TARGETS[1:]:
            self.program(file, 'rate=8e6; case "$*" in *"workers=1 work_ns=1000 "*) rate=9e5;; '
                               '*"workers=2 work_ns=1000 "*) rate=15e5;; *workers=1*) rate=6e6;; '
                               '*workers=8*) cpu=130;; esac\n' + REPORT)
        return self.measure(*arguments, only='workers')

    def test_workers_are_compared_with_the_loop_and_with_each_other(self):
        _, output = self.measure_workers()
        for figures in ('8.00', '130', '40.0'), ('0.750',), ('1.67',), ('1.30',):
            self.assert_figures(output, *figures)

    def test_a_ratio_of_workers_pairs_the_runs_of_one_round(self):
        result, _ = self.measure_workers('--rounds=3')
        for case, rates in (('10us-1', (10, 20, 40)), ('10us-2', (19, 50, 44))):
            for run, rate in zip(result['runs'][case], rates):
                run['msgs_per_s'] = rate
        self.assert_figures(workers.details(result), '1.90', '1.10', '2.50')

    def test_the_slowest_receive_call_is_the_worst_of_all_rounds(self):
        result = self.with_erlang('--rounds=3')
        for run, ms in zip(result['workloads']['actor-100k']['libraries']['epoll']['runs'], (0.1, 47, 0.2)):
            run['receive_ms_max'] = ms
        self.assert_figures(actor_report.details(result), '47 ms')

    def measure_patterns(self):
        for library, rates in (('muster', '*nodes=1?workers=1*) r=1e6;; *workers=1*) r=6e5;; *) r=1;;'),
                               ('CAF', '*sharing=1*) r=2e5;; *nodes=2*) r=1e5;; *) r=4e6;;')):
            self.program(patterns.PROGRAMS[library], f'case "$*" in {rates} esac; echo "{{\\"ops_per_s\\":$r}}"')
        return self.measure('--rounds=2', only='patterns')[0]

    def test_patterns_show_a_peer_at_its_fastest(self):
        result = self.measure_patterns()
        for sides in result['runs'].values():
            sides['Erlang'] = [{'ops_per_s': 5e5}, {'ops_per_s': 5.2e5}]
        self.json.write_text(json.dumps(result))
        self.assertEqual(self.publish().returncode, 0)
        page = self.pages(self.root)[1]
        self.assert_figures(page, '600 000/s', '510 000/s', '200 000/s')
        self.assert_figures(page, '200 000/s', '3.0')

    def measure_awaited_tells(self, asking='rate=3e4', status=0):
        self.program(awaited_tells.TARGETS[0], f'case "$*" in *asks=1*) {asking};; *coroutine=1*) rate=1e6;; '
                                               '*zero_copy=1*) rate=2000;; *) rate=4e6;; esac\n' + REPORT)
        return self.measure('--rounds=2', only='awaited-tells', status=status)

    def test_awaited_tells_are_published_beside_zeromq_at_its_fastest(self):
        self.program(actors.ZEROMQ.file, 'case "$*" in *pin=0*queue=*) rate=3000;; *) rate=10;; esac\n'
                     + REPORT.replace('250', '500'))
        result, _ = self.measure_awaited_tells()
        for sides in result['runs'].values():
            self.assertIn('cc=', sides['ZeroMQ'][0]['words'])
        self.assertEqual(self.publish().returncode, 0)
        page = self.pages(self.root)[1]
        self.assert_figures(page, '1 000 000/s', '250 ns', '0.50')
        self.assert_figures(page, '2 100 MB/s', '0.250 µs')
        self.assert_figures(page, '3 150 MB/s', '0.500 µs')

    def test_the_typed_ask_is_published_beside_zeromqs_request_and_reply(self):
        self.program(actors.ZEROMQ.file, 'case "$*" in *mode=pingpong*warmup=0*pin=0*) rate=2e4;; *) rate=10;; esac\n'
                     + REPORT.replace('250', '1000'))
        result, _ = self.measure_awaited_tells()
        words = result['runs']['round trip']['awaited typed ask, to a coroutine handler'][0]['words'].split()
        self.assertLessEqual({'api=struct', 'await=1', 'coroutine=1', 'asks=1', 'actors=1'}, set(words))
        self.assertEqual(self.publish().returncode, 0)
        self.assert_figures(self.pages(self.root)[1], '30 000/s', '0.250 µs', '0.25')
        self.assert_figures(self.pages(self.root)[1], '20 000/s', '1.00 µs')

    def test_awaited_tells_without_zeromq_are_not_published(self):
        self.measure_awaited_tells()
        self.assert_refused('the README needs ZeroMQ')

    def test_awaited_tells_with_a_failed_ask_are_not_published(self):
        self.measure_awaited_tells(asking='exit 1', status=1)
        self.assert_refused('a program failed: round trip, awaited typed ask')

    def test_busy_peers_show_io_uring_relative_to_epoll_and_the_copied_share(self):
        sides = {side: [{'cpu_us': cpu_us, 'received_bytes': 200, 'copied_bytes': 50}]
                 for side, cpu_us in (('epoll', 10), ('uring', 8))}
        self.program(busy_peers.TARGETS[0], f"echo '{json.dumps(sides)}'")
        result, _ = self.measure('--quick', only='busy-peers')
        result['method']['quick'] = False
        result['counts'] = {'asks': {'uring': {'instructions': 9000, 'system_calls': 0.07}}}
        self.json.write_text(json.dumps(result))
        self.assertEqual(self.publish().returncode, 0)
        page = self.pages(self.root)[1]
        self.assert_figures(page, '10.0 µs', '8.00 µs', '0.80', '25 %')
        self.assert_figures(page, '9 000', '0.07')

    def measure_round_trips(self, *arguments):
        for file in round_trips.BASELINE_TARGETS:
            self.program(file, 'case "$*" in *epoll*) r=500;; *tls=1*) r=800;; *) r=1000;; esac; '
                               'printf \'{"ops_per_s":%s,"p99_us":80,"cpu_ms_per_s":2}\' $r')
        return self.measure('--rounds=4', *arguments, only='round-trips')[0]

    def test_the_round_trip_with_tls_is_published_beside_erlang(self):
        result = self.measure_round_trips('--published')
        result['runs']['tls']['Erlang'] = [{'ops_per_s': rate} for rate in (400, 400, 500, 500)]
        self.json.write_text(json.dumps(result))
        self.assertIn('figures marked as unsteady: 2;', self.publish().stdout)  # Erlang's, and the ratio to it
        self.assert_figures(self.pages(self.root)[1], '2 250 µs', '2 000', '2 500', 'unsteady')
        chart = ElementTree.parse(self.root / 'src/doc/charts/round-trips.svg')
        self.assertIn('2 250 µs (unsteady)', chart.getroot().itertext())

    def test_a_baseline_is_compared_within_each_round_and_is_not_published(self):
        result = self.measure_round_trips()
        result['baseline'] = {'version': '5.0.0', 'commit': 'abc1234'}
        result['runs']['tls']['Erlang'] = result['runs']['tls']['muster']
        result['runs']['tls']['muster, baseline'] = [{'ops_per_s': rate} for rate in (400, 800, 800, 400)]
        self.assertIn('| 0.750 (0.500 to 1.00) |', round_trips.details(result))
        self.json.write_text(json.dumps(result))
        self.assertEqual(self.publish().returncode, 0)
        self.assertNotIn('5.0.0', self.pages(self.root)[1])

    def measure_floods(self, own, other, pairs, names=('ask-1k',)):
        """`own` and `other` set $rate. $pair counts from 1."""
        for side, script in (('new', own), ('old', other)):
            for file in floods.targets(names):
                self.program(f'{side}/{file}', f'cd {self.root}; echo {side} >>order; pair=$(grep -c {side} order)\n'
                             f'{script}\n' + (REPORT.replace('msgs_', 'ops_') if 'patterns' in file else REPORT))
        baseline = baselines.Baseline(self.root / 'old', {'version': '6.0.0'})
        result = floods.measure(self.root / 'new', actors.Method(pairs, 30), lambda _: None, baseline, names)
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

    def measure_io_loops(self, loops_ns, *arguments, status=0):
        self.program(io_loops.TARGETS[0],
                     f'case $1 in io_loops=0) t=8000;; *) t=\'400,"io_loops_cpu_ns":{loops_ns}\';; esac; '
                     'printf \'{"msgs_per_s":9,"receiver_cpu_ns":2e4,"loop_cpu_ns":%s,"words":"%s"}\' "$t" "$*"')
        return self.measure(*arguments, status=status, only='io-loops')[0]

    def test_io_loops_compare_the_busiest_thread_and_all_threads_with_the_one_loop(self):
        result = self.measure_io_loops([2000, 2400, 4800], '--io-loops', '3')
        self.assertIn('io_loops=3 asks=512 tls=1 api=plain actors=1000 peers=32',
                      result['runs']['asks-tls']['3'][0]['words'])
        self.assertEqual(self.publish().returncode, 0)
        self.assert_figures(self.pages(self.root)[1], '4.80 µs', '9.60 µs', '20.0 µs', '9.00/s')
        self.assert_figures(self.pages(self.root)[1], '0.60', '1.2', '1.0', '1.0')

    def test_io_loops_whose_threads_are_not_found_have_no_figure(self):
        result = self.measure_io_loops([2000], status=1)
        self.assertEqual(list(result['runs']['asks']), ['0'])
        self.assert_refused('no CPU time of 5 network threads')

    def test_bulk_publishes_bytes_a_second_beside_the_socket_with_the_same_encryption(self):
        own, socket, openssl = bulk.TARGETS
        self.program(own, 'case "$1 $2" in *actor*0) rate=200;; *actor*) rate=50;; *0) rate=400;; *) rate=100;; esac\n'
                          '[ $3 = plain=0 ] || rate=1e6\n' + REPORT)
        self.reports(socket, 500)
        self.reports(openssl, 150)
        self.measure(only='bulk')
        self.assertEqual(self.publish().returncode, 0)
        for rates in ('2 100', '1 680', '839'), ('0.512', '1 020', '1 020'), ('629', '419', '210'):
            self.assert_figures(self.pages(self.root)[1], *rates)

    def test_a_question_without_an_answer_does_not_end_the_others(self):
        self.program(io_loops.TARGETS[0], 'echo no JSON')
        self.program('bench/overload', 'echo no JSON')
        self.reports(actors.BASELINE.file, 1)
        done = self.tool('run', '--only=overload', '--only=io-loops', '--only=actors', '--workload=actor-1',
                         '--rounds=1', '--build', self.root, '--out', self.root)
        self.assertEqual(done.returncode, 1)
        self.assertEqual(sorted(path.name for path in self.root.glob('*.json')), ['actors.json', 'io-loops.json'])

    def test_a_baseline_that_cannot_be_used_is_refused_before_any_run(self):
        for only, baseline, cause in (('actors', 'HEAD', 'applies only to'), ('round-trips', self.root, 'is missing'),
                                      ('round-trips', 'no-such-commit', 'neither a folder nor a commit')):
            done = self.tool('run', '--only', only, '--baseline', baseline, '--build', self.root, '--out', self.root)
            self.assertEqual(done.returncode, 2)
            self.assertIn(cause, done.stderr)

    def test_a_quick_run_is_not_published(self):
        self.with_erlang('--quick')
        self.assert_refused('--quick')

    def test_the_check_before_a_release_and_the_headline_together_run_every_program(self):
        run = runpy.run_path(str(ROOT / 'bench/run'))
        words = argparse.Namespace(published=False)
        used = {pathlib.Path(file).name for name in (*run['OF_LARGEST'], 'headline')
                for file in run['files_of'](name, words)}
        lists = ''.join(path.read_text() for path in (ROOT / 'bench').rglob('meson.build'))
        built = set(re.findall(r"(?:executable\(|\n  )'(\w+)'[,:]", lists))
        self.assertLessEqual({'wire_codec', 'peer_zeromq', 'cluster_node'}, built)
        self.assertEqual(built - used, set())

    def test_the_check_before_a_release_has_the_largest_size_and_is_not_published(self):
        self.program('bench/message_level', 'echo "{\\"leave_seen_ms\\":${1#nodes=},\\"power_loss_unreachable_ms\\":1,'
                                            '\\"bytes_a_change\\":1,\\"bytes_a_further_member\\":1}"')
        result, _ = self.measure('--largest', only='large-clusters')
        self.assertEqual([point['lines'][0]['p50'] for point in result['points']], [2000])
        result, _ = self.measure('--largest', '--workload=actor-1m')
        self.assertIn('actors=1000000', result['workloads']['actor-1m']['libraries']['epoll']['runs'][0]['words'])
        self.assert_refused('measures nothing')

    def test_a_standalone_program_that_fails_is_named_and_the_others_still_run(self):
        for file in standalone.TARGETS:
            self.program(file, 'exit 1' if file.endswith('flood_delay') else
                         'for last; do echo; done; case $last in --*) echo \'{"benchmarks":[]}\' >${last#*=};; esac')
        server = self.root / 'server.py'
        server.write_text('print("done")')
        commands = {file: standalone._COMMANDS[file]._replace(prefix=(sys.executable, str(server)))
                    for file in ('bench/store_calls', 'src/tools/muster-node')}
        with unittest.mock.patch.dict(standalone._COMMANDS, commands):
            result = standalone.measure(self.root, actors.Method(1, 1), lambda _: None)
        self.assertEqual([file for file, sides in result['runs'].items() if not sides], ['bench/flood_delay'])
        self.assertIn('Failed: bench/flood_delay', standalone.details(result))

    def write_durable(self):
        cases = ('durable', 'plain', 'payment', 'plain-payment')
        self.json.write_text(json.dumps({
            'question': 'durable', 'title': 'T', 'method': {'rounds': 2, 'window_ms': 1000},
            'rates': {'keys': 10, **{case: [rate, rate] for case, rate in zip(cases, (400, 100, 200, 300))}},
            'build': {'version': '7.1.0', 'commit': 'abc1234', 'compiler': 'c++ 12', 'optimization': '3'},
            'machine': {'cores': 2, 'cpu': 'a CPU', 'kernel': '6.1'}}))

    def test_a_block_names_its_version_and_the_other_blocks_keep_theirs(self):
        self.write_durable()
        self.assertEqual(self.publish().returncode, 0)
        before, after = (self.pages(root)[1].split('<!-- bench: ') for root in (ROOT, self.root))
        changed = [new for old, new in zip(before, after) if old != new]
        self.assertIn([block.split()[0] for block in changed], (['durable'], ['durable', 'io-loops']))
        following = next(i for i, block in enumerate(before) if block.startswith('io-loops'))
        self.assertIn(re.findall('Measured on .*', ''.join(before[:following + 1]))[-1], after[following])
        self.assertIn('Measured on 7.1.0 (commit abc1234): c++ 12, -O3, 2 cores (a CPU), Linux 6.1.', changed[0])

    def test_another_json_file_is_not_published(self):
        self.json.write_text('{}')
        self.assert_refused('not a result of bench/run')


class Builds(unittest.TestCase):
    def test_a_benchmark_has_the_units_of_the_tests(self):
        script = 'source src/tools/toolchain.sh; echo "${whole_layers[@]}"'
        units = set(subprocess.check_output(['bash', '-c', script], cwd=baselines.ROOT, text=True).split())
        with tempfile.TemporaryDirectory() as scratch, unittest.mock.patch('subprocess.run') as run:
            builds.configure(baselines.ROOT, pathlib.Path(scratch) / 'build')
        self.assertLessEqual(units, set(run.call_args.args[0]))


class Spread(unittest.TestCase):
    def test_a_figure_is_unsteady_if_the_halves_of_its_rounds_differ_by_over_15_percent(self):
        self.assertEqual(spread.cell([100, 100, 100, 85, 85, 85], ' ms'), '92.5 ms (85.0 to 100)')
        self.assertEqual(spread.cell([100, 100, 100, 84, 84, 84], ' ms'), '92.0 ms (84.0 to 100, unsteady)')

    def test_one_disturbed_round_widens_the_spread_and_no_more(self):
        self.assertEqual(spread.cell([100, 10, 100, 100, 100, 100]), '100 (10.0 to 100)')

    def test_a_ratio_is_to_the_peer_with_the_best_median_and_pairs_the_rounds(self):
        peers = {'small': [1, 2], 'large': [4, 8], 'missing': []}
        self.assertEqual(spread.ratio_to_best([2, 4], peers, is_rate=True), '0.50 (0.50 to 0.50) of large')
        self.assertEqual(spread.ratio_to_best([2, 4], peers, is_rate=False), '2.0 (2.0 to 2.0) of small')
        self.assertEqual(spread.ratio_to_best([2, 4], {'missing': []}, is_rate=True), '')

    def test_zeros_agree_and_one_round_is_called_a_trial(self):
        self.assertEqual([spread.cell(values) for values in ([0, 0], [7], [])], ['0 (0 to 0)', '7.00 (one trial)', ''])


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
    def measure(self, failing_calls, rounds_max=None):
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
        return series.measure(cells, 3, lambda _: None, rounds_max), ''.join(order)

    def test_each_round_runs_every_case_and_every_second_one_the_sides_backwards(self):
        self.assertEqual(self.measure(())[1], 'abcbacabc')
        self.assertEqual(self.measure((), rounds_max={'y': 2})[1], 'abcbacab')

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

    def test_figures_have_three_significant_digits(self):
        self.assertEqual([markdown.figure(value) for value in (0, 0.04213, 9.996, 2105.1)],
                         ['0', '0.0421', '10.0', '2 110'])


if __name__ == '__main__':
    outcome = unittest.main(exit=False).result
    bad = len(outcome.failures) + len(outcome.errors)
    print(f'{outcome.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
