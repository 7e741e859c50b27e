#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the control flow of tests/run in a scratch tree, with stand-ins for setup and the build tools."""
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]


class Stages(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)
        shutil.copytree(TESTS / 'stages', self.root / 'tests/stages')
        shutil.copy(TESTS / 'run', self.root / 'tests')
        self.script('src/tools/setup', 'echo "groups: $*."')
        self.script('bin/meson', '[ "$1" != setup ] || { mkdir "$2"; echo "$CXX" >compiler; }')
        self.script('bin/ninja', 'true')
        self.script('bin/clang++', 'echo 14.0.6')
        for tool in 'bash env dirname nproc mkdir rm mv cat awk grep sed cut tail'.split():
            (self.root / 'bin' / tool).symlink_to(shutil.which(tool))

    def script(self, name, body):
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f'#!/bin/sh\n{body}\n')
        file.chmod(0o755)

    def output(self, *arguments, status=0):
        done = subprocess.run([self.root / 'tests/run', *arguments], env={'PATH': str(self.root / 'bin')},
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def test_the_tools_that_setup_installs_are_used(self):
        self.script('packages/clang++-16', 'echo 16.0.6')
        self.script('packages/ccache', 'true')
        self.script('src/tools/setup', 'mv packages/* bin')
        self.output('--only', 'setup,build')
        self.assertEqual((self.root / 'compiler').read_text(), 'ccache clang++-16\n')

    def test_an_old_clang_is_not_used(self):
        self.output('--only', 'build')
        self.assertEqual((self.root / 'compiler').read_text(), 'g++\n')

    def test_a_failed_build_is_one_failure_and_its_stages_do_not_run(self):
        self.script('bin/ninja', 'false')
        output = self.output('--only', 'build,unit,seeds,readme,processes', status=1)
        self.assertIn('== not run: 4\n', output)
        self.assertTrue(output.endswith('\n0 passed, 1 failed\n'), output)

    def test_a_failed_setup_is_one_failure(self):
        self.script('src/tools/setup', 'false')
        self.assertTrue(self.output(status=1).endswith('\n0 passed, 1 failed\n'))

    def test_each_tier_installs_only_its_groups(self):
        self.assertIn('groups: unit.', self.output('--only', 'setup'))
        self.assertIn('groups: test.', self.output('--ci', '--only', 'setup'))
        self.assertIn('groups: test bench docs roots protobuf.', self.output('--ci', '--full', '--only', 'setup'))

    def test_released_stage_names_remain(self):
        released = ('setup checks headers sanitizers worlds fuzz release bench simulation symbols consumer threads '
                    'processes quick-start clang-tests sanitizers-O1 lint')
        self.assertLessEqual(set(released.split()), set(self.output('--list').split()))

    def test_bad_arguments_are_refused(self):
        for arguments in (['--only', 'nothing'], ['--layer', 'nothing'], ['--nothing'], ['nothing']):
            self.output(*arguments, status=2)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(1 if failed else 0)
