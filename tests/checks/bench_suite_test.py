#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests of the benchmark suite's rule of measuring (bench/suite/rounds.py), and of what it tells its programs."""
import json
import pathlib
import re
import stat
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'bench'))
sys.dont_write_bytecode = True

from suite import rounds, scaling  # noqa: E402
from suite.programs import Runner  # noqa: E402
from suite.questions import QUESTIONS, Point, Program  # noqa: E402


class Script:
    """Sides whose values are given in advance, and the order in which they ran."""

    def __init__(self):
        self.order = []

    def side(self, name, *values):
        left = list(values)

        def run():
            self.order.append(name)
            return {'value': left.pop(0) if len(left) > 1 else left[0]}
        return rounds.Side(name, run)


def measured(limit, *sides, count=3, higher_is_better=True):
    return rounds.measure(limit, list(sides), lambda run: run['value'], count, higher_is_better)


class Rounds(unittest.TestCase):
    def test_a_ratio_is_of_one_round_and_the_median_counts(self):
        # The machine doubles its speed from round to round: both sides do.
        script = Script()
        (_, side), repeated = measured(script.side('limit', 80, 80, 100), script.side('a', 40, 40, 80))
        self.assertEqual((side.ratio, side.ratio_min, side.ratio_max, repeated), (0.5, 0.5, 0.8, 0))

    def test_every_second_round_runs_backwards(self):
        script = Script()
        measured(script.side('limit', 1), script.side('a', 1), script.side('b', 1), count=2)
        self.assertEqual(script.order, ['limit', 'a', 'b', 'b', 'a', 'limit'])

    def test_a_round_whose_limit_is_under_seven_tenths_of_the_median_is_repeated(self):
        script = Script()
        (limit, side), repeated = measured(script.side('limit', 100, 69, 100, 100), script.side('a', 50, 1, 50, 50))
        self.assertEqual(repeated, 1)
        self.assertEqual(len(limit.runs), 3)
        self.assertEqual((side.ratio_min, side.ratio_max), (0.5, 0.5))

    def test_one_at_seven_tenths_is_not(self):
        _, repeated = measured(Script().side('limit', 100, 70, 100), Script().side('a', 1))
        self.assertEqual(repeated, 0)

    def test_a_latency_is_disturbed_when_it_is_too_long_and_less_is_a_better_ratio(self):
        script = Script()
        (_, side), repeated = measured(script.side('limit', 10, 15, 10, 10), script.side('a', 20, 99, 20, 20),
                                       higher_is_better=False)
        self.assertEqual((repeated, side.ratio), (1, 0.5))

    def test_a_machine_that_is_never_quiet_ends_with_the_rounds_it_has(self):
        script = Script()
        (limit, _), repeated = measured(script.side('limit', *([100, 100, 1] + [1] * 20)), script.side('a', 1))
        self.assertEqual((len(limit.runs), repeated <= 3), (3, True))


class Running(unittest.TestCase):
    def program(self, directory, text):
        path = pathlib.Path(directory) / 'bench' / 'program'
        path.parent.mkdir()
        path.write_text('#!/bin/sh\n' + text)
        path.chmod(path.stat().st_mode | stat.S_IXUSR)
        return Program('it', 'program', ('own=1',), 0.5)

    def test_a_program_gets_its_own_words_first_and_its_share_of_the_messages(self):
        with tempfile.TemporaryDirectory() as directory:
            program = self.program(directory, 'printf \'{"n":1,"words":"%s"}\' "$*"')
            told = Runner(pathlib.Path(directory), 2).run(program, Point('p', ('payload=64',), 4000))
            self.assertEqual(told['words'], 'own=1 payload=64 n=1000')

    def test_a_run_has_as_many_messages_as_its_payload_allows_and_no_fewer(self):
        with tempfile.TemporaryDirectory() as directory:
            program = self.program(directory, 'printf \'{"n":1,"words":"%s"}\' "$*"')
            told = Runner(pathlib.Path(directory), 50).run(program, Point('p', (), 30, n_min=3))
            self.assertEqual(told['words'], 'own=1 n=3')

    def test_a_paced_run_follows_the_side_s_own_highest_rate(self):
        with tempfile.TemporaryDirectory() as directory:
            program = self.program(directory, 'printf \'{"n":1,"msgs_per_s":8000,"words":"%s"}\' "$*"')
            told = Runner(pathlib.Path(directory)).run(program, Point('p', ('payload=64',), 4000, rate_share=0.5))
            self.assertEqual(told['words'], 'own=1 mode=paced payload=64 rate=4000 n=4000')

    def test_a_timed_program_gets_a_window_in_place_of_a_number_of_messages(self):
        with tempfile.TemporaryDirectory() as directory:
            self.program(directory, 'printf \'{"words":"%s"}\' "$*"')
            told = Runner(pathlib.Path(directory), 5).run(Program('it', 'program', is_timed=True), Point('p', ('payload=64',), 4000))
            self.assertEqual(told['words'], 'payload=64 warmup_ms=33 window_ms=100')

    def test_a_program_that_fails_or_moves_nothing_has_no_figure(self):
        for text in ('echo broken >&2; exit 3', 'exit 0', 'echo \'{"n":0}\''):
            with tempfile.TemporaryDirectory() as directory:
                program = self.program(directory, text)
                with self.assertRaises(rounds.Failed):
                    Runner(pathlib.Path(directory)).run(program, Point('p', (), 100))


class Scaling(unittest.TestCase):
    def measure_gossip(self, *runs):
        with tempfile.TemporaryDirectory() as directory:
            program = pathlib.Path(directory) / 'program'
            program.write_text('#!/bin/sh\nfor last; do echo; done\n'
                               f"echo '{json.dumps({'benchmarks': runs})}' >${{last#--benchmark_out=}}")
            program.chmod(0o755)
            question = scaling.Scaling('q', 'Q', '', (), (5,), (scaling.Line('deltas', 'deltas_a_second'),))
            return scaling.measure(question, program, 1, False, lambda _: None)['points'][0]['lines'][0]

    def test_the_trials_of_google_benchmark_count_and_its_aggregates_do_not(self):
        found = self.measure_gossip(*({'name': 'delta/nodes:5', 'run_type': kind, 'items_per_second': rate, 'frame_bytes': 9}
                                      for kind, rate in (('iteration', 10), ('iteration', 30), ('aggregate', 1))))
        self.assertEqual((found['trials'], found['p50']), (2, 20))

    def test_an_error_that_google_benchmark_only_reports_is_a_failure(self):
        with self.assertRaisesRegex(rounds.Failed, 'join/10: no agreement'):
            self.measure_gossip({'name': 'join/10', 'run_type': 'iteration', 'error_occurred': True, 'error_message': 'no agreement'})

    def test_every_trial_of_every_round_counts(self):
        line = scaling.Line('all', 'kill_ms')
        runs = [{'kill_ms': [[1.0, 5.0], [2.0, 3.0]]}, {'kill_ms': [[9.0, 9.5]]}]
        self.assertEqual(scaling.values_of(line, runs), [3.0, 5.0, 9.5])
        self.assertEqual(scaling.values_of(scaling.Line('first', 'kill_ms', 0), runs), [1.0, 2.0, 9.0])
        self.assertEqual(scaling.values_of(scaling.Line('join', 'join_ms'), [{'join_ms': 4.0}, {'join_ms': 2.0}]), [2.0, 4.0])

    def test_the_node_counts_are_the_users_or_the_questions(self):
        question = scaling.Scaling('q', 'Q', 'ms', (), (3, 5), ())
        self.assertEqual(scaling.asked(question, False), (3, 5))
        self.assertEqual(scaling.asked(question, False, (9, 4)), (4, 9))
        self.assertEqual(scaling.asked(question, True), (3,))

    def test_the_99th_of_100_is_not_the_slowest_of_more_than_a_hundred(self):
        self.assertEqual(scaling.summary([float(i) for i in range(1, 201)])['p99'], 198.0)
        self.assertEqual(scaling.summary([1.0, 2.0, 50.0])['p99'], 50.0)


class Sources(unittest.TestCase):
    def test_every_row_of_google_benchmark_checks_its_result(self):
        rows = [row for path in (ROOT / 'bench').glob('*.cpp') for row in
                re.findall(r'^void \w+\(benchmark::State& \w+\) \{.*?^\}', path.read_text('utf-8'), re.S | re.M)]
        self.assertGreater(len(rows), 20)
        self.assertEqual([row for row in rows if not re.search(r'\b(repeat|require|measure)\(', row)], [])


class Questions(unittest.TestCase):
    def test_names_are_unique_and_every_limit_is_another_program_than_its_sides(self):
        names = [question.name for question in (*QUESTIONS, *scaling.SCALINGS)]
        self.assertEqual(len(names), len(set(names)))
        for question in QUESTIONS:
            sides = [side.name for side in question.sides]
            self.assertNotIn(question.limit.name, sides)
            self.assertEqual(len(sides), len(set(sides)))


if __name__ == '__main__':
    result = unittest.TextTestRunner(verbosity=1).run(unittest.defaultTestLoader.loadTestsFromModule(sys.modules[__name__]))
    bad = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
