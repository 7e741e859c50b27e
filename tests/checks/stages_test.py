#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the control flow of tests/run in a scratch tree, with stand-ins for setup and the build tools."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import not_run

TESTS = pathlib.Path(__file__).resolve().parents[1]


class Stages(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)
        shutil.copytree(TESTS / 'stages', self.root / 'tests/stages')
        shutil.copy(TESTS / 'run', self.root / 'tests')
        self.script('src/tools/setup', 'echo "groups: $*."')
        shutil.copy(TESTS.parent / 'src/tools/toolchain.sh', self.root / 'src/tools')
        self.script('bin/meson', '[ "$1" != setup ] || { mkdir "$2"; echo "$CXX" >compiler; }')
        self.script('src/tools/build_jobs', 'echo "${BUILD_JOBS_MAX:-2}"')
        self.script('bin/ninja', 'true')
        self.script('bin/clang++', 'echo 14.0.6')
        for tool in 'bash env dirname mkdir rm mv cat awk grep sed cut tail flock sleep'.split():
            (self.root / 'bin' / tool).symlink_to(shutil.which(tool))
        (self.root / 'bin/python3').symlink_to(sys.executable)

    def script(self, name, body):
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f'#!/bin/sh\n{body}\n')
        file.chmod(0o755)

    def output(self, *arguments, status=0):
        done = subprocess.run([self.root / 'tests/run', *arguments], env={'PATH': str(self.root / 'bin')},
                              capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def test_the_tools_that_setup_installs_are_used(self):
        self.script('packages/clang++-16', 'echo 16.0.6')
        self.script('src/tools/setup', 'mv packages/* bin')
        self.output('--only', 'setup,build')
        self.assertEqual((self.root / 'compiler').read_text(), f'{self.root}/src/tools/compile clang++-16\n')

    def test_an_old_clang_is_not_used(self):
        self.output('--only', 'build')
        self.assertEqual((self.root / 'compiler').read_text(), f'{self.root}/src/tools/compile g++\n')

    def test_the_plain_build_is_configured_anew_in_each_run(self):
        self.script('bin/meson', 'mkdir "$2"; : >"$2/build.ninja"; echo "$2" >>configured')
        self.stages('counted() { pass; }')
        for _ in range(2):
            self.output('--only', 'includes')
        self.assertEqual((self.root / 'configured').read_text().split(), ['build-plain', 'build-alone', 'build-plain'])

    def test_a_failed_build_is_one_failure_and_its_stages_do_not_run(self):
        self.script('bin/ninja', 'false')
        output = self.output('--only', 'build,unit,seeds,readme,processes', status=1)
        self.assertIn('== not run: 4\n', output)
        self.assertTrue(output.endswith('\n0 passed, 1 failed\n'), output)

    def test_a_failed_setup_is_one_failure(self):
        self.script('src/tools/setup', 'false')
        self.assertTrue(self.output(status=1).endswith('\n0 passed, 1 failed\n'))

    def stages(self, text):
        """Replaces stages. `await FILE` waits for another process to create that file."""
        with (self.root / 'tests/stages/portability.sh').open('a') as last:
            last.write('await() { until [ -e "$1" ] || [ $SECONDS -gt 300 ]; do sleep 0.02; done; }\n'
                       f'stage_unit() {{ pass; }}; stage_stores() {{ pass; }}; stage_lint() {{ pass; }}\n{text}\n')

    def need_idle_priority(self):
        probe = [sys.executable, TESTS / 'stages/idle_jobs.py', '0', self.root, 'probe', 'true']
        if subprocess.run(probe, capture_output=True).returncode != 0:
            print(flush=True)  # ends unittest's line of dots
            not_run.report(self.id(), not_run.Cause.IDLE_PRIORITY, 'this machine forbids it')
            self.skipTest('')

    def test_work_ahead_follows_setup_is_idle_and_counts_for_nothing(self):
        self.need_idle_priority()
        self.script('src/tools/setup', ': >installed')
        self.stages("""
            ahead_stores() { pass; fail early why; exit 1; }
            ahead_lint() { cat installed && cat /proc/self/stat >stat; cat /proc/self/autogroup >group; : >worked; }
            stage_unit() { await worked; pass; }""")
        output = self.output('--only', 'setup,unit,stores,lint')
        self.assertRegex(output, r'  unit +\d+ s .*\n  stores +\d+ s .*\n  lint +\d+ s .*\n  total .*\n'
                                 r'4 passed, 0 failed\n$')
        self.assertEqual(int((self.root / 'stat').read_text().split()[40]), os.SCHED_IDLE)
        self.assertRegex((self.root / 'group').read_text(), r'^$|nice 19')

    def test_a_stage_stops_its_work_ahead_and_waits_for_all_its_processes(self):
        self.need_idle_priority()
        self.stages("""
            ahead_stores() { (trap 'sleep 0.5; : >cleaned; exit' TERM; : >begun; await never) & wait; }
            ahead_lint() { : >next; }
            stage_unit() { await begun; jobs=1 wait_for_core; wait; [ ! -e next ] && pass; }
            stage_stores() { [ -e cleaned ] && await next && pass; }""")
        output = self.output('--only', 'unit,stores,lint')
        self.assertIn('== stores\n  the work ahead stopped', output)
        self.assertIn('\n3 passed, 0 failed', output)

    def test_work_ahead_ends_with_a_killed_run(self):
        self.need_idle_priority()
        self.stages('ahead_lint() { : >begun; await never; }; stage_unit() { await begun; kill -9 $$; }')
        self.output('--only', 'unit,lint', status=-9)
        log = subprocess.check_output(['flock', 'lint.lock', 'cat', 'lint.log'], cwd=self.root / 'build-logs/ahead')
        self.assertIn(b'stopped', log)

    def test_stages_run_when_no_work_ahead_is_possible(self):
        (self.root / 'tests/stages/idle_jobs.py').unlink()
        self.stages('')
        self.assertIn('\n3 passed, 0 failed', self.output('--only', 'unit,stores,lint'))

    def test_work_ahead_gets_only_the_spare_compilers(self):
        self.need_idle_priority()
        self.script('src/tools/build_jobs', '[ "$1" = --spare ] && echo 3 || echo "${BUILD_JOBS_MAX:-5}"')
        self.script('bin/ninja', 'echo "$*" >>built')
        self.stages('ahead_lint() { compile early; : >worked; }; stage_unit() { await worked; compile late; }')
        self.output('--only', 'unit,lint')
        self.assertEqual((self.root / 'built').read_text(), '-C early -j 3 -k 0\n-C late -j 5 -k 0\n')

    def test_nothing_works_ahead_without_spare_memory(self):
        self.script('src/tools/build_jobs', '[ "$1" = --spare ] && echo 0 || echo 2')
        self.stages('stage_lint() { [ -z "${!:-}" ] && pass; }')
        self.assertRegex(self.output('--only', 'unit,lint'), r'(?s)no work ahead: the memory.*\n2 passed')

    def test_the_builds_of_single_layers_and_of_the_sanitizers_include_the_histories(self):
        self.script('tests/sim/meson.build', 'test()')
        self.script('bin/meson', 'mkdir -p "$2"')
        self.script('bin/ninja', '''case $* in
            *'-t targets'*) printf '%s: cpp_LINKER\\n' tests/sim/one tests/sim/histories/two tests/sim/page/three ;;
            *-k*) echo "$*" >built ;;
            esac''')
        for build, arguments in (('asan', ['--only', 'unit']), ('default', ['--layer', 'sim']),
                                 ('edit', ['--edit', 'sim'])):
            self.stages(f'stage_unit() {{ need {build}; }}')
            self.output(*arguments)
            self.assertRegex((self.root / 'built').read_text(), r'-k 0 tests/sim/one tests/sim/histories/two$')

    def sanitized_programs(self):
        """Gives build-asan some programs. Returns those that CI needs, and the others."""
        of_ci = [f'tests/{layer}/tests' for layer in ('base', 'cluster', 'wire', 'net', 'tls', 'transport')]
        of_ci += [f'tests/fuzz/fuzz_{name}' for name in ('seeds', 'frame', 'archive', 'core', 'link', 'tls')]
        others = ['tests/node/tests', 'tests/fuzz/fuzz_http', 'tests/fuzz/fuzz_toml']
        self.script('bin/meson', 'mkdir -p "$2"')
        self.script('bin/ninja', f'''case $* in
            *'-t targets'*) printf '%s: cpp_LINKER\\n' {' '.join(of_ci + others)} ;;
            *-k*) echo "$*" >built ;;
            esac''')
        return of_ci, others

    def built(self):
        return (self.root / 'built').read_text().partition(' -k 0 ')[2].split()

    def test_only_ci_limits_the_sanitized_layers_and_the_fuzz_targets(self):
        of_ci, others = self.sanitized_programs()
        self.stages('suites() { pass; }; counted() { echo "$1"; }; make_fuzz() { :; }\n'
                    'check() { "${@:3}" || :; }; fuzz_one() { echo "fuzzes $1"; }')
        for tier, programs in (['--ci'], of_ci), (['--full'], of_ci + others), ([], of_ci + others):
            output = self.output(*tier, '--serial', '--only', 'sanitizers,fuzz')
            self.assertEqual(self.built(), programs)
            self.assertCountEqual(re.findall(r'fuzzes build-\w+/(.*)', output),
                                  [name for name in programs if 'fuzz_' in name and 'seeds' not in name])
            self.assertEqual('asan/postgres' in output, tier != ['--ci'])

    def test_bad_arguments_are_refused(self):
        for arguments in (['--only', 'nothing'], ['--layer', 'nothing'], ['--edit', 'nothing'], ['--nothing'],
                          ['nothing']):
            self.output(*arguments, status=2)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - len(result.skipped) - failed} passed, {failed} failed')
    sys.exit(1 if failed else 0)
