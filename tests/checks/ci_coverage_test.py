#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""ci_coverage_test.py BUILD: takes tests out of a copy of CI, and expects ci_coverage.py to notice."""
import pathlib
import re
import subprocess
import sys
import unittest

import ci_coverage as check

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()


def without_stages(pattern):
    return lambda text: re.sub(r'(default|ci)_stages=\([^)]*', lambda found: re.sub(pattern, '', found[0]), text)


def programs_of(*arguments):
    return {program for command in check.recorded_commands(*arguments) if command[0] == 'suites'
            for program in check.programs_of_suites(BUILD, command[1:])}


class Coverage(unittest.TestCase):
    def test_a_stage_that_leaves_ci_is_noticed(self):
        left_out = check.files_left_out(BUILD, without_stages(' (models|faults)'))
        self.assertIn('tests/faults/scenarios/outages.py', left_out)
        self.assertTrue([file for file in left_out if file.startswith('tests/cluster/')])

    def test_a_suite_that_no_stage_selects_is_noticed(self):
        left_out = check.files_left_out(BUILD, lambda text: text.replace('if is_plain_run;', 'if true;'))
        self.assertIn('tests/node/failing_dials_test.cpp', left_out)

    def test_ci_runs_every_unit_test_program_and_the_sanitizers_do_too(self):
        every = programs_of('--only', 'unit')
        self.assertLessEqual({'tests/sim/muster-sim-world-tests', 'tests/node/muster-node-tests'}, every)
        self.assertLessEqual(every, programs_of('--ci'))
        self.assertLessEqual(every, programs_of('--only', 'sanitizers'))

    def test_ci_sanitizes_every_unit_test_program_of_the_layers_that_read_a_peers_bytes(self):
        layers = 'base', 'cluster', 'wire', 'net', 'tls', 'transport'
        every = programs_of('--only', 'unit')
        self.assertEqual(programs_of('--ci', '--only', 'sanitizers'),
                         {program for program in every if program.split('/')[1] in layers})

    def test_a_plain_run_leaves_to_ci_exactly_the_programs_that_it_does_not_build(self):
        script = 'source tests/stages/builds.sh; printf %s "$simulation_programs"'
        pattern = subprocess.check_output(['bash', '-c', script], cwd=check.ROOT, text=True)
        every = programs_of('--only', 'unit')
        unbuilt = {program for program in every if re.fullmatch(pattern, program)}
        self.assertIn('tests/sim/muster-sim-world-tests', unbuilt)
        self.assertEqual(programs_of(), every - unbuilt)
        self.assertLessEqual(unbuilt, programs_of('--ci', '--only', 'unit'))


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
