#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that each row of all-guarantees.md cites a test that CI runs, or one that needs a server of SERVER_STAGES.

    guarantees_in_ci.py BUILD

To learn what CI runs, this runs a copy of its stages that only records their test commands. BUILD is a configured build
directory with tests, which says what each program is made of. Nothing is compiled.
A run with a GoogleTest filter does not count. citations.py checks that the cited tests exist.
"""
import argparse
import fnmatch
import functools
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import citations
import run_tests

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Their servers are too large for CI.
SERVER_STAGES = 'kubernetes'

RECORDERS = r'''
record_command() { local IFS=$'\t'; [[ -n ${GTEST_FILTER+set} || $* == *--gtest_filter* ]] || echo "$*" >>commands; }
counted() { record_command "${@:2}"; }
counted_beside() { counted "$@"; }
on_both_backends() { record_command "${@:3}"; }
suites() { record_command suites "${@:3}"; }
choose_tsan() { tsan_cxx=g++ tsan_wrapper=''; }
cpu_seconds() { echo 0; }
choose_tools() { gxx=g++ clangxx=g++; }
need() { :; }
check() { :; }
summarize() { :; }
'''


def recorded_commands(*arguments, edit=lambda text: text):
    """The test commands of `tests/run ARGUMENT..`, with `edit` applied to its scripts. Other commands are not found."""
    with tempfile.TemporaryDirectory() as scratch:
        copy = pathlib.Path(scratch).resolve()
        for folder in 'bin', 'src/tools', 'tests/stages':
            (copy / folder).mkdir(parents=True)
        for tool in 'bash', 'dirname', 'mkdir', 'nproc':
            (copy / 'bin' / tool).symlink_to(shutil.which(tool))
        for name in 'src/tools/build_jobs', 'src/tools/toolchain.sh':
            (copy / name).symlink_to(ROOT / name)
        (copy / 'tests/run').write_text(edit((ROOT / 'tests/run').read_text('utf-8')), 'utf-8')
        for script in ROOT.glob('tests/stages/*.sh'):
            (copy / script.relative_to(ROOT)).write_text(edit(script.read_text('utf-8')) + RECORDERS, 'utf-8')

        done = subprocess.run([copy / 'bin/bash', 'tests/run', '--serial', '--no-setup', *arguments], cwd=copy,
                              env={'PATH': str(copy / 'bin')}, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f'cannot record the commands of the stages:\n{done.stderr}')
        return [line.split('\t') for line in (copy / 'commands').read_text().replace(f'{copy}/', '').splitlines()]


def programs_of_suites(build, arguments):
    parser = argparse.ArgumentParser(allow_abbrev=False)
    for option in '--only', '--skip', '--layers':
        parser.add_argument(option, default='')
    options = parser.parse_known_args(arguments)[0]
    tests = json.loads((build / 'meson-info/intro-tests.json').read_text('utf-8'))
    programs = [pathlib.Path(test['cmd'][0]).resolve() for test in tests if run_tests.is_selected(test, options)]
    return {str(program.relative_to(build)) for program in programs if program.is_relative_to(build)}


def sources_of(build, programs):
    inputs = subprocess.check_output(['ninja', '-C', build, '-t', 'inputs', *programs], text=True).splitlines()
    sources = {build / name for name in inputs if name.endswith('.cpp')}
    for unit in [source for source in sources if re.search(r'-unity\d+$', source.stem)]:
        sources.update(map(pathlib.Path, re.findall(r'#include *[<"](.+)[>"]', unit.read_text('utf-8'))))
    return {source.resolve() for source in sources}


@functools.cache
def fault_scenario_files(*arguments):
    cases = subprocess.check_output([sys.executable, ROOT / 'tests/faults/run.py', *arguments, '--list'], text=True)
    functions = {case.rpartition('/')[2] for case in cases.split()}
    return {file for file in ROOT.glob('tests/faults/scenarios/*.py')
            if functions.intersection(re.findall(r'(?m)^def (\w+)', file.read_text('utf-8')))}


def files_of_script(script, arguments):
    if script == 'tests/faults/run.py':
        return fault_scenario_files(*arguments)
    if script == 'tests/processes/run':
        modules = re.findall(r'(?m)^import (\w+)', (ROOT / script).read_text('utf-8'))
        return {ROOT / script, *(ROOT / f'tests/processes/{module}.py' for module in modules)}
    return {ROOT / script}


@functools.cache
def cases_in(source):
    cases = citations.TEST_MADE.findall(source.read_text('utf-8'))
    return {f'{suite}.{case}' for suite, case in cases if 'DISABLED_' not in suite + case}


def tests_of(build, commands):
    """What the commands run, in the forms of a citation: GoogleTest names, files in tests/, and simulated scenarios."""
    names, files, programs = set(), set(), set()
    for command in commands:
        if command[0] == 'suites':
            programs |= programs_of_suites(build, command[1:])
        names.update(re.findall(r'muster-sim --scenario \S+', ' '.join(command)))
        for index, word in enumerate(command):
            if program := re.fullmatch(r'build-[^/]*/(tests/.*-tests)', word):
                programs.add(program[1])
            elif word.startswith('tests/'):
                files |= files_of_script(word, command[index + 1:])
    for file in files | sources_of(build, programs):
        if file.is_relative_to(ROOT / 'tests'):
            names.add(str(file.relative_to(ROOT / 'tests')))
            if file.suffix == '.cpp':
                names |= cases_in(file)
    return names


def tests_that_count(build, edit=lambda text: text):
    commands = recorded_commands('--ci', edit=edit) + recorded_commands('--full', '--only', SERVER_STAGES, edit=edit)
    return tests_of(build, commands)


def untested_rows(table, tests):
    rows = re.findall(r'(?m)^\| ([^|]*) \|(?:[^|\n]*\|)? (`\w[^|]*`) \|$', table)
    if not rows:
        sys.exit('the table cites no test')
    return [start for start, cited in rows
            if not any(fnmatch.filter(tests, pattern) for pattern in re.findall(r'`([^`]+)`', cited))]


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    tests = tests_that_count(pathlib.Path(sys.argv[1]).resolve())
    untested = untested_rows((ROOT / 'src/doc/internals/all-guarantees.md').read_text('utf-8'), tests)
    for start in untested:
        print(f'FAILED: CI runs none of the tests that all-guarantees.md cites for "{start}"')
    print(f'{0 if untested else 1} passed, {len(untested)} failed')
    return 1 if untested else 0


if __name__ == '__main__':
    sys.exit(main())
