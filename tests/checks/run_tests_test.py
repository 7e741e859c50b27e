#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests of run_tests.py's counting: what a program may print, and what is made of it."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import run_tests

HERE = pathlib.Path(__file__).resolve().parent
GTEST_TWO = '''cat <<'X'
[ RUN      ] Suite.One
[       OK ] Suite.One (0 ms)
[ RUN      ] Suite.Two/3
{middle}
[{verdict}] Suite.Two/3, where GetParam() = 3 (1 ms)
[==========] 2 tests ran.
X
exit {status}'''


def outcome(script, timeout='20', require=''):
    """Runs `script` through run_tests.py: (exit status, recorded lines, printed text)."""
    with tempfile.TemporaryDirectory() as directory:
        record = pathlib.Path(directory) / 'record'
        done = subprocess.run([sys.executable, HERE / 'run_tests.py', '--record', record, '--label', 'it', '--timeout', timeout,
                               '--', 'bash', '-c', script],
                              capture_output=True, text=True, env={'PATH': '/usr/bin:/bin', 'MUSTER_REQUIRE': require})
        lines = record.read_text().splitlines() if record.exists() else []
        return done.returncode, lines, done.stdout + done.stderr


def gtest_two(middle='', verdict='       OK ', status=0):
    return GTEST_TWO.format(middle=middle, verdict=verdict, status=status)


class Counting(unittest.TestCase):
    def test_googletest_cases_are_counted_one_by_one(self):
        self.assertEqual(outcome(gtest_two())[:2], (0, ['passed 2']))

    def test_a_failed_case_is_named_and_the_others_count(self):
        status, lines, text = outcome(gtest_two('expected 1', '  FAILED  ', 1))
        self.assertEqual((status, lines), (1, ['failed it: Suite.Two/3: failed', 'passed 1']))
        self.assertIn('expected 1', text)

    def test_a_case_that_kills_the_program_is_a_failure(self):
        _, lines, _ = outcome('echo "[ RUN      ] Suite.One"; kill -SEGV $$')
        self.assertEqual(lines, ['failed it: Suite.One: died (signal SIGSEGV)', 'passed 0'])

    def test_a_hang_is_a_failure_that_names_the_case_and_ends_its_children(self):
        _, lines, text = outcome('echo "[ RUN      ] Suite.One"; sleep 1000 & sleep 1000', timeout='0.5')
        self.assertEqual(lines, ['failed it: Suite.One: hung', 'passed 0'])
        self.assertIn('no word for 0.5 s', text)

    def test_who_closes_the_output_and_does_not_end_has_hung(self):
        _, lines, _ = outcome(gtest_two().rsplit('exit', 1)[0] + 'exec >&- 2>&-; sleep 1000', timeout='1')
        self.assertEqual(lines, ['failed it: it: hung after its last test case', 'passed 2'])

    def test_a_slow_program_that_goes_on_printing_has_not_hung(self):
        _, lines, _ = outcome('for i in 1 2 3 4 5 6; do echo .; sleep 0.5; done;' + gtest_two(), timeout='1.5')
        self.assertEqual(lines, ['passed 2'])

    def test_a_bad_exit_status_after_good_cases_is_a_failure(self):
        _, lines, _ = outcome(gtest_two(status=1))
        self.assertEqual(lines, ['failed it: ended with exit status 1 although its cases passed'.replace('it:', 'it: it:'),
                                 'passed 2'])

    def test_a_program_without_googletest_is_counted_by_its_last_line(self):
        self.assertEqual(outcome('echo "7 passed, 0 failed"')[:2], (0, ['passed 7']))
        status, lines, _ = outcome('echo "7 passed, 2 failed"; exit 1')
        self.assertEqual((status, len([line for line in lines if line.startswith('failed ')])), (1, 2))

    def test_the_failures_that_such_a_program_names_are_reported_by_name(self):
        _, lines, _ = outcome('echo "FAILED some/test"; echo "FAILED: a rule"; echo "1 passed, 3 failed"; exit 1')
        self.assertEqual(lines[:3], ['failed it: some/test: failed, see above', 'failed it: a rule: failed, see above',
                                     'failed it: it: failed, see above'])

    def test_a_silent_program_is_one_case(self):
        self.assertEqual(outcome('true')[:2], (0, ['passed 1']))
        self.assertEqual(outcome('exit 3')[:2], (1, ['failed it: it: ended with exit status 3', 'passed 0']))

    def test_a_program_that_cannot_start_is_a_failure(self):
        self.assertEqual(outcome('exec /nonexistent/program 2>/dev/null')[0], 1)


class NotRun(unittest.TestCase):
    LINE = 'not run: Suite.Two/3 (uring: denied by seccomp; allow it)'

    def test_an_allowed_cause_counts_neither_way(self):
        status, lines, _ = outcome(gtest_two(self.LINE))
        self.assertEqual((status, lines),
                         (0, ['not-run uring it: Suite.Two/3 (uring: denied by seccomp; allow it)', 'passed 1']))

    def test_meson_is_told_to_skip_unless_a_case_fails(self):
        def status(script):
            with tempfile.TemporaryDirectory() as build:
                return subprocess.run([HERE / 'run_tests.py', '--for-meson', build, '--', 'bash', '-c', script],
                                      capture_output=True, env={'PATH': '/usr/bin:/bin'}).returncode
        self.assertEqual(status(gtest_two()), 0)
        self.assertEqual(status(gtest_two(self.LINE, '  SKIPPED ')), 77)
        self.assertEqual(status(gtest_two(self.LINE, '  FAILED  ', 1)), 1)

    def test_another_cause_is_a_failure(self):
        status, lines, _ = outcome(gtest_two('not run: Suite.Two/3 (Monday: io_uring rests; wait)'))
        self.assertEqual(status, 1)
        self.assertIn('not allowed', lines[0])

    def test_a_required_cause_is_a_failure(self):
        status, lines, _ = outcome(gtest_two(self.LINE), require='netns,uring')
        self.assertEqual(status, 1)
        self.assertIn('MUSTER_REQUIRE', lines[0])

    def test_a_skip_without_a_sentence_is_a_failure(self):
        status, lines, _ = outcome(gtest_two(verdict='  SKIPPED '))
        self.assertEqual(status, 1)
        self.assertIn('skipped', lines[0])

    def test_a_case_that_fails_and_says_not_run_is_a_failure(self):
        self.assertEqual(outcome(gtest_two(self.LINE, '  FAILED  ', 1))[0], 1)

    def test_an_unknown_requirement_is_refused(self):
        status, _, text = outcome('true', require='unring')
        self.assertNotEqual(status, 0)
        self.assertIn('unknown unring', text)


class Shards(unittest.TestCase):
    """A build with one program that waits. Its shard 0 has no case, and every other shard has one."""
    PROGRAM = r'''echo "$GTEST_SHARD_INDEX $GTEST_TOTAL_SHARDS $(readlink /proc/self/ns/net)" >>shards
        echo "[==========] Running 1 test from 1 test suite."
        [ "$GTEST_SHARD_INDEX" != 0 ] && [ "${GTEST_FILTER:-}" != none ] || exit 0
        echo "[ RUN      ] Suite.Case$GTEST_SHARD_INDEX"
        [ "$GTEST_SHARD_INDEX" != "${DIES:-}" ] || kill -SEGV $$
        echo "[       OK ] Suite.Case$GTEST_SHARD_INDEX (0 ms)"'''

    def run_build(self, unshare=None, cores=2, **environment):
        """Returns the recorded lines, and (index, total, namespace) of each shard."""
        with tempfile.TemporaryDirectory() as directory:
            folder = pathlib.Path(directory)
            tests = [{'name': 'it', 'cmd': ['bash', '-c', self.PROGRAM], 'workdir': directory, 'suite': ['muster:waits']}]
            (folder / 'tests.json').write_text(json.dumps(tests))
            for name, body in {'meson': f'cat {folder}/tests.json', 'unshare': unshare, 'nproc': f'echo {cores}'}.items():
                if body:
                    (folder / name).write_text(f'#!/bin/sh\n{body}\n')
                    (folder / name).chmod(0o755)
            subprocess.run([sys.executable, HERE / 'run_tests.py', '--record', folder / 'record', '--label', 'unit', '--build', folder],
                           capture_output=True, env={'PATH': f'{folder}:/usr/sbin:/usr/bin:/sbin:/bin', **environment})
            return (folder / 'record').read_text().splitlines(), [line.split() for line in (folder / 'shards').read_text().splitlines()]

    def setUp(self):
        self.WRAPPED = 'shift 5; exec "$@"'  # an unshare that is allowed, and does nothing
        self.count = run_tests.WAITING_SHARDS

    def test_every_shard_runs_once_and_an_empty_one_counts_for_nothing(self):
        lines, shards = self.run_build(self.WRAPPED)
        self.assertEqual(sorted((int(index), int(total)) for index, total, _ in shards), [(i, self.count) for i in range(self.count)])
        self.assertEqual(lines, [f'passed {self.count - 1}'])

    def test_a_shard_that_dies_fails_the_program(self):
        lines, _ = self.run_build(self.WRAPPED, DIES='3')
        self.assertEqual(lines, ['failed unit/it: Suite.Case3: died (signal SIGSEGV)', f'passed {self.count - 2}'])

    def test_the_shards_depend_neither_on_the_cores_nor_on_namespaces(self):
        for unshare in self.WRAPPED, 'exit 1':
            for cores in 1, 2, 64:
                lines, shards = self.run_build(unshare, cores)
                self.assertEqual((lines, len(shards)), ([f'passed {self.count - 1}'], self.count))

    def test_no_shard_uses_the_callers_network_where_namespaces_are_allowed(self):
        _, shards = self.run_build()
        if run_tests.namespace_wrapper():
            self.assertNotIn(os.readlink('/proc/self/ns/net'), [namespace for *_, namespace in shards])

    def test_a_filter_that_matches_nothing_is_a_failure(self):
        lines, _ = self.run_build(self.WRAPPED, GTEST_FILTER='none')
        self.assertEqual(lines, ['failed unit/it: unit/it: GTEST_FILTER=none matches no test case', 'passed 0'])


if __name__ == '__main__':
    result = unittest.TextTestRunner(verbosity=1).run(unittest.defaultTestLoader.loadTestsFromModule(sys.modules[__name__]))
    bad = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - bad} passed, {bad} failed')
    sys.exit(1 if bad else 0)
