#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that CI runs every GoogleTest case and every file of fault scenarios.

    ci_coverage.py BUILD

To learn what CI runs, this runs a copy of its stages that only records their test commands. BUILD is a configured build
directory with tests, which says what each program is made of. Nothing is compiled.
A run with a GoogleTest filter does not count.
citations.py checks that each guarantee names such a test.
"""
import argparse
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
# CI does not install Protocol Buffers.
ONLY_IN_FULL = {ROOT / 'tests/protobuf/protobuf_test.cpp'}
PROGRAM = re.compile(r'build-[^/]*/(tests/.*-tests)')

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
    parser.add_argument('--quick', action='store_true')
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


@functools.cache
def files_with_tests():
    sources = {file for file in ROOT.glob('tests/**/*.cpp') if citations.TEST_MADE.search(file.read_text('utf-8'))}
    scenarios = {file for file in ROOT.glob('tests/faults/scenarios/*.py') if '@scenario' in file.read_text('utf-8')}
    return (sources | scenarios) - ONLY_IN_FULL


def files_left_out(build, edit=lambda text: text):
    files, programs = set(), set()
    for command in recorded_commands('--ci', edit=edit):
        if command[0] == 'suites':
            programs |= programs_of_suites(build, command[1:])
        elif command[0] == 'tests/faults/run.py':
            files |= fault_scenario_files(*command[1:])
        programs.update(program[1] for word in command if (program := PROGRAM.fullmatch(word)))
    return sorted(str(file.relative_to(ROOT)) for file in files_with_tests() - files - sources_of(build, programs))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    left_out = files_left_out(pathlib.Path(sys.argv[1]).resolve())
    for file in left_out:
        print(f'FAILED: CI does not run {file}')
    print(f'{0 if left_out else 1} passed, {len(left_out)} failed')
    return 1 if left_out else 0


if __name__ == '__main__':
    sys.exit(main())
