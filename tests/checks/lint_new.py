#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lints the named files, or all files added after the baseline commit. A file that only moved is not new.

clang-tidy is slow, so it skips C++ files that are unchanged since LAST_LINTED, on which CI has passed
the stages lint and includes. It reads them again if a .clang-tidy has changed, and with --all.
A file counts as unchanged if it only moved, or if only the folders in its includes differ.

C++ gets clang-tidy, shell gets shellcheck, and Python gets flake8 and, outside tests/, mypy --strict.
The JavaScript files of a folder are one program, which tsc checks against its JSDoc types.
"""
import argparse
import concurrent.futures
import json
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import compilers
import lint
import not_run

BASELINE = '5f064bc'
# Files of the baseline that had changed too much, when they moved, for git to see the move.
MOVED_OLD_FILES = ('tests/simulation/run.cpp', 'tests/simulation/scenario.hpp', 'tests/simulation/scenario_json.cpp')
LAST_LINTED = '5d4bc3ef'
# Most of clang-tidy's time goes into system headers, so this many files share one translation unit.
UNIT_FILES_MAX = 100
INCLUDE_BLOCK = re.compile(rb'(?m)(?:^#include .*\n)+')
INCLUDED_FOLDERS = re.compile(rb'(?<=#include ")[^"\n]*/')
INSTALLED_INCLUDE = re.compile(rb'(?<=#include )<(muster/[^>\n]*)>')
TSC = ('tsc --allowJs --checkJs --noEmit --strict --noUnusedLocals --noUnusedParameters --noImplicitReturns '
       '--allowUnreachableCode false --skipLibCheck --target es2022').split()


def has_commit(root, commit):
    return not findings_of(root, 'git', 'cat-file', '-e', commit)


def differing_names(root, commit, *filters):
    """Includes uncommitted files. A scratch index lets git see moves that are not staged."""
    with tempfile.TemporaryDirectory() as scratch:
        def git(*arguments):
            return subprocess.check_output(['git', *arguments], cwd=root, text=True,
                                           env={**os.environ, 'GIT_INDEX_FILE': f'{scratch}/index'})
        git('read-tree', 'HEAD')
        git('add', '--all', '--intent-to-add')
        return git('diff', '-z', '--name-only', *filters, commit).split('\0')[:-1]


def differing_files(root, commit, *filters):
    return [root / name for name in differing_names(root, commit, *filters) if (root / name).is_file()]


def without_included_folders(text):
    """Also sorts adjacent includes, because the formatter orders them by their paths."""
    text = INSTALLED_INCLUDE.sub(rb'"\1"', text)
    return INCLUDE_BLOCK.sub(lambda block: b''.join(sorted(INCLUDED_FOLDERS.sub(b'', block[0]).splitlines(True))), text)


def edited_files(root, commit):
    """The files that differ from `commit`, without the C++ files that only moved or whose included files moved.

    Moves are found by content, because git misses that of a short file with many includes.
    A move to another top-level folder counts as an edit, because each has its own .clang-tidy.
    """
    def identity(file, text):
        return file.parent.relative_to(root).parts[:1], file.suffix, without_included_folders(text)

    in_place, gone = {}, set()
    for name in differing_names(root, commit, '--no-renames', '--diff-filter=DM'):
        file = root / name
        if file.suffix in ('.cpp', '.hpp'):
            before = identity(file, subprocess.check_output(['git', 'show', f'{commit}:{name}'], cwd=root))
            if file.is_file():
                in_place[file] = {before}
            else:
                gone.add(before)
    return [file for file in differing_files(root, commit, '--no-renames')
            if identity(file, file.read_bytes()) not in in_place.get(file, gone)]


def added_files(root, baseline):
    added = differing_files(root, baseline, '--find-renames', '-l0', '--diff-filter=A')
    return [file for file in added if str(file.relative_to(root)) not in MOVED_OLD_FILES]


def without_linted_cpp(root, commit, files):
    if not has_commit(root, commit):
        return files
    changed = set(edited_files(root, commit))
    if any(file.name == '.clang-tidy' for file in changed):
        return files
    return [file for file in files if file in changed or language_of(file) != 'c++']


def language_of(file):
    first_line = file.read_bytes().partition(b'\n')[0]
    if file.suffix in ('.cpp', '.hpp'):
        return 'c++'
    if file.suffix == '.py' or re.match(rb'#!.*python', first_line):
        return 'python'
    if file.suffix == '.sh' or re.match(rb'#!.*\b(ba)?sh\b', first_line):
        return 'shell'
    return None


def cpp_units(root, build, files):
    """Yields (files, flags). A file that the build does not compile borrows the flags of a neighbour, if possible
    one that includes it."""
    known = {}
    for entry in json.loads((build / 'compile_commands.json').read_text('utf-8')):
        source = pathlib.Path(entry['directory'], entry['file']).resolve()
        text = source.read_text('utf-8') if source.is_file() else ''
        # Some programs always have unity units, which include their sources by absolute paths.
        names = re.findall(r'(?m)^#include "([^/"]+)"', text) + re.findall(r'(?m)^#include<(/.+)>', text)
        for key in (source, source.parent, *((source.parent / name).resolve() for name in names)):
            known.setdefault(key, lint.flags_of(entry['command']))
    default = ('-std=c++20', f'-I{root}/include', f'-I{root}/src')
    groups = {}
    for file in sorted(files):
        config = next(folder for folder in file.parents if (folder / '.clang-tidy').exists())
        program = file if re.search(r'(?m)^(int main\(|BENCHMARK_MAIN)', file.read_text('utf-8')) else None
        groups.setdefault((known.get(file) or known.get(file.parent, default), config, program), []).append(file)
    for (flags, _, _), group in groups.items():
        size = math.ceil(len(group) / math.ceil(len(group) / UNIT_FILES_MAX))
        for first in range(0, len(group), size):
            yield group[first:first + size], flags


def unbuilt_peers(root, build, files):
    """The benchmark peers and the CAF example, if the build leaves them out because their library is not installed."""
    entries = json.loads((build / 'compile_commands.json').read_text('utf-8'))
    built = {pathlib.Path(entry['directory'], entry['file']).resolve() for entry in entries}
    caf = root / 'src/examples/caf'
    has_caf = any(file.parent == caf for file in built)
    return [file for file in files
            if (file.parent == root / 'bench/peers' and file.suffix == '.cpp' and file not in built)
            or (file.parent == caf and file.suffix in ('.cpp', '.hpp') and not has_caf)]


def with_installed_headers(root, build, files, check):
    """Leaves out the files that need headers which this host lacks, and reports `check` as not run for a peer."""
    peers = unbuilt_peers(root, build, files)
    for peer in peers:
        not_run.report(f'{check} {peer.relative_to(root)}', not_run.Cause.PEER, 'its library is missing')
    # These need Protocol Buffers, so the stage protobuf compiles and lints them.
    protobuf = root / 'tests/protobuf/protobuf_test.cpp', root / 'src/examples/protobuf/serializer.hpp'
    return [file for file in files if file not in (*peers, *protobuf)]


def clang_tidy(root, build, unit, flags, files):
    """Returns the findings in `files`, and compile errors wherever they are."""
    return '\n'.join(line for line in sorted(lint.lint(root, build, unit, flags))
                     if root / line.partition(':')[0] in files or 'clang-diagnostic-error' in line)


def findings_of(root, *command):
    done = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return (done.stdout or f'exit status {done.returncode}') if done.returncode else ''


def script_commands(root, build, files):
    """Yields (command, files). flake8 and mypy start slowly, so each run of them gets as many files as it can."""
    python = [file for file in files if language_of(file) == 'python']
    if python:
        yield ['flake8'], python
    typed = [file for file in python if not file.is_relative_to(root / 'tests')]
    for folder in sorted({file.parent for file in typed}):
        cache = build / 'mypy' / folder.relative_to(root)
        yield (['mypy', '--strict', '--follow-imports=silent', '--scripts-are-modules', f'--cache-dir={cache}'],
               [file for file in typed if file.parent == folder])
    for file in files:
        if language_of(file) == 'shell':
            yield ['shellcheck', '--external-sources'], [file]


def start_linters(pool, root, build, files):
    """Yields (linter, files, future findings)."""
    for command, scripts in script_commands(root, build, files):
        names = [file.relative_to(root) for file in scripts]
        yield command[0], scripts, pool.submit(findings_of, root, *command, *names)
    for folder in sorted({file.parent for file in files if file.suffix == '.js'}):
        scripts = sorted(folder.glob('*.js'))
        yield 'tsc', scripts, pool.submit(findings_of, root, *TSC, *scripts)
    units = cpp_units(root, build, [file for file in files if language_of(file) == 'c++'])
    for unit, flags in sorted(units, key=lambda unit: -len(unit[0])):
        yield 'clang-tidy', unit, pool.submit(clang_tidy, root, build, unit, flags, files)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('root', type=pathlib.Path)
    parser.add_argument('build', type=pathlib.Path, help='a configured build directory without unity units')
    parser.add_argument('files', nargs='*', help='relative to root')
    parser.add_argument('--baseline', default=BASELINE)
    parser.add_argument('--linted', default=LAST_LINTED)
    parser.add_argument('--all', action='store_true')
    options = parser.parse_args()
    root = options.root.resolve()
    files = [(root / name).resolve() for name in options.files]
    for file in files:
        if not file.is_file() or not file.is_relative_to(root):
            parser.error(f'{file} is not a file of the checkout')
    if not files and not has_commit(root, options.baseline):
        not_run.report('lint', not_run.Cause.HISTORY, f'commit {options.baseline} is missing')
        return 0
    if not files:
        files = added_files(root, options.baseline)
        if not options.all:
            files = without_linted_cpp(root, options.linted, files)
    files = with_installed_headers(root, options.build.resolve(), files, 'clang-tidy')
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(compilers.count()) as pool:
        work = list(start_linters(pool, root, options.build.resolve(), files))
        for linter, linted, future in work:
            findings = future.result()
            names = [str(file.relative_to(root)) for file in linted]
            name = ' '.join([linter, *([name for name in names if f'{name}:' in findings] or names)])
            failed += bool(findings)
            # The dots keep the runner's silence timeout from expiring.
            print(f'\nFAILED: {name}\n{findings}\n' if findings else '.', end='', flush=True)
    print(f'\n{len(work) - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
