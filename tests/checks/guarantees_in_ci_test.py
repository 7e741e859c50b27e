#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""guarantees_in_ci_test.py BUILD: takes tests out of a copy of CI, and expects guarantees_in_ci.py to notice."""
import pathlib
import re
import subprocess
import sys
import unittest

import guarantees_in_ci as check

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
TABLE = '''
| model | `Forcing.*` |
| model or unit | `Forcing.*`, `MergeProperty.*` |
| also filtered | `SimShards.*` |
| source | `node/failing_dials_test.cpp` |
| linked library | `StoreContract.RefusesEveryWriteOfAPredecessor` |
| fault | `faults/scenarios/outages.py` |
| process | `processes/security.py` |
| scenario | `muster-sim --scenario survival` |
| server | `platform/manifests.py` |
| full tier | `portability/three_nodes.sh` |
'''


def without_stages(pattern):
    return lambda text: re.sub(r'(default|ci)_stages=\([^)]*', lambda found: re.sub(pattern, '', found[0]), text)


def programs_of(*arguments):
    return {program for command in check.recorded_commands(*arguments) if command[0] == 'suites'
            for program in check.programs_of_suites(BUILD, command[1:])}


class GuaranteesInCi(unittest.TestCase):
    def expect(self, edit, *untested):
        self.assertEqual(check.untested_rows(TABLE, check.tests_that_count(BUILD, edit)), [*untested, 'full tier'])

    def test_a_stage_that_leaves_ci_is_noticed(self):
        self.expect(without_stages(' (models|faults|processes|seeds)'), 'model', 'fault', 'process', 'scenario')

    def test_a_suite_that_no_stage_selects_is_noticed(self):
        self.expect(lambda text: text.replace('if is_plain_run;', 'if true;'), 'also filtered', 'source')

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

    def test_only_a_plain_run_leaves_out_the_long_seeds_the_checks_and_the_releases(self):
        moved = {'combined', 'survival', 'tests/checks/citations.py', 'tests/compat/run',
                 'tests/checks/includes.py'}
        stages = 'checks,seeds,compat,includes'
        for arguments, expected in ([], set()), (['--ci'], moved), (['--only', stages], moved):
            words = {word for command in check.recorded_commands(*arguments) for word in command}
            self.assertEqual(words & moved, expected)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
