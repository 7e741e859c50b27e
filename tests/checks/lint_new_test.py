#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests lint_new.py with the real linters in a scratch repository."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
UNTYPED = 'def same(x):\n    return x\n'


class Lint(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name, 'checkout')
        self.cache = pathlib.Path(scratch.name, 'muster-lint')
        self.write({'.clang-tidy': (HERE / '../../.clang-tidy').read_text(), 'build/compile_commands.json': '[]',
                    'src/old.hpp': 'int OldName();\n', 'tests/old.py': 'import json\n', '.gitignore': '/build/lint/\n'})
        subprocess.run('git init -q && git add . && git -c user.name=test -c user.email=test@localhost '
                       '-c commit.gpgsign=false commit -qm old', shell=True, cwd=self.root, check=True)

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def failures(self, *files):
        done = subprocess.run([HERE / 'lint_new.py', self.root, self.root / 'build', *files, '--baseline', 'HEAD'],
                              capture_output=True, text=True,
                              env={**os.environ, 'CCACHE_DIR': str(self.cache.with_name('ccache'))})
        found = set(re.findall(r'(?m)^FAILED: (.*)', done.stdout))
        self.assertEqual(done.returncode, int(bool(found)), done.stderr)
        return found

    def test_each_linter_reports_a_new_file(self):
        self.write({'src/a.hpp': 'void BadName(int);\n', 'src/b.py': UNTYPED, 'tests/c.py': 'import os\n',
                    'src/d': '#!/bin/sh\nls $1\n', 'src/e.js': 'function same(x) { return x; }\n'})
        self.assertEqual(self.failures(),
                         {'clang-tidy src/a.hpp', 'mypy src/b.py', 'flake8 tests/c.py', 'shellcheck src/d',
                          'tsc src/e.js'})

    def test_old_headers_moved_files_and_untyped_tests_pass(self):
        self.write({'src/a.cpp': '#include "old.hpp"\n', 'tests/b.py': UNTYPED})
        (self.root / 'tests/old.py').rename(self.root / 'tests/moved.py')
        self.assertEqual(self.failures(), set())

    def test_a_listed_old_file_passes_but_not_its_neighbour(self):
        self.write({'tests/simulation/run.cpp': 'void BadRun();\n', 'tests/simulation/walk.cpp': 'void BadWalk();\n'})
        self.assertEqual(self.failures(), {'clang-tidy tests/simulation/walk.cpp'})

    def test_a_benchmark_peer_is_linted_only_if_the_build_has_it(self):
        peer = 'bench/peers/peer.cpp'
        self.write({peer: '#include <not/installed.hpp>\n'})
        self.assertEqual(self.failures(), set())
        entry = {'directory': str(self.root), 'file': peer, 'command': f'c++ -std=c++20 -o peer.o -c {peer}'}
        self.write({'build/compile_commands.json': json.dumps([entry])})
        self.assertEqual(self.failures(), {f'clang-tidy {peer}'})

    def test_a_system_include_folder_of_the_build_is_searched(self):
        self.write({'src/a.cpp': '#include <outside.h>\n', 'build/system/outside.h': ''})
        command = f'c++ -std=c++20 -isystem {self.root}/build/system -o a.o -c src/a.cpp'
        entry = {'directory': str(self.root), 'file': 'src/a.cpp', 'command': command}
        self.write({'build/compile_commands.json': json.dumps([entry])})
        self.assertEqual(self.failures(), set())

    def test_another_checkout_gets_the_findings_from_the_cache(self):
        self.write({'src/a.cpp': '#include "old.hpp"\n'})
        self.assertEqual(self.failures(), set())
        (entry,) = self.cache.iterdir()
        entry.write_text('["src/a.cpp:1:1: error: only in the cache"]')
        self.root = shutil.copytree(self.root, self.root.with_name('another checkout'))
        self.assertEqual(self.failures(), {'clang-tidy src/a.cpp'})
        entry.write_text('["damaged')
        self.assertEqual(self.failures(), set())

    def test_the_cache_notices_a_comment_a_header_a_flag_and_the_configuration(self):
        source = '#include "old.hpp"\nvoid Excused(); // NOLINT\n#ifdef ON\nvoid Hidden();\n#endif\nvoid fine();\n'
        entry = {'directory': str(self.root), 'file': 'src/a.cpp', 'command': 'c++ -DOFF'}
        self.write({'src/a.cpp': source, 'build/compile_commands.json': json.dumps([entry])})
        for name, old, new in (('src/a.cpp', 'NOLINT', ''), ('src/old.hpp', 'int', '#define ON\nint'),
                               ('build/compile_commands.json', '-DOFF', '-DON'),
                               ('.clang-tidy', 'lower_case', 'UPPER_CASE')):
            self.assertEqual(self.failures(), set(), name)
            text = (self.root / name).read_text()
            self.write({name: text.replace(old, new)})
            self.assertEqual(self.failures(), {'clang-tidy src/a.cpp'}, name)
            self.write({name: text})

    def test_files_whose_names_collide_are_linted_apart(self):
        self.write({'src/a.cpp': 'static int same;\n', 'src/b.cpp': 'static int same;\n'})
        self.assertEqual(self.failures(), set())

    def test_linted_cpp_is_linted_again_once_it_or_the_configuration_changes(self):
        self.write({'src/a.hpp': 'void BadName();\n'})
        subprocess.run('git add . && git tag passed $(git -c user.name=test -c user.email=test@localhost '
                       'commit-tree -m passed $(git write-tree))', shell=True, cwd=self.root, check=True)
        self.assertEqual(self.failures('--linted', 'passed'), set())
        self.assertEqual(self.failures('--linted', 'passed', '--all'), {'clang-tidy src/a.hpp'})
        for name in 'src/a.hpp', '.clang-tidy':
            text = (self.root / name).read_text()
            self.write({name: text + '\n'})
            self.assertEqual(self.failures('--linted', 'passed'), {'clang-tidy src/a.hpp'}, name)
            self.write({name: text})

    def test_linted_cpp_is_not_linted_again_after_a_move(self):
        self.write({'src/a/a.hpp': '#include "b/b.hpp"\n#include "c/c.hpp"\nvoid BadName();\n',
                    'src/b/b.hpp': '', 'src/c/c.hpp': '', 'src/user.hpp': '#include "b/b.hpp"\nvoid BadUser();\n'})
        subprocess.run('git add . && git tag passed $(git -c user.name=test -c user.email=test@localhost '
                       'commit-tree -m passed $(git write-tree)) && mv src/a src/y && mv src/b src/z',
                       shell=True, cwd=self.root, check=True)
        moved = '#include "c/c.hpp"\n#include "z/b.hpp"\nvoid BadName();\n'
        self.write({'src/y/a.hpp': moved, 'src/user.hpp': '#include "z/b.hpp"\nvoid BadUser();\n'})
        self.assertEqual(self.failures('--linted', 'passed'), set())

        for edited in moved + 'int added();\n', moved.replace('c/c.hpp', 'old.hpp'), moved.partition('\n')[2]:
            self.write({'src/y/a.hpp': edited})
            self.assertEqual(self.failures('--linted', 'passed'), {'clang-tidy src/y/a.hpp'}, edited)

        (self.root / 'src/y/a.hpp').unlink()
        self.write({'tests/a.hpp': moved})
        self.assertEqual(self.failures('--linted', 'passed'), {'clang-tidy tests/a.hpp'})

    def test_only_named_files_are_linted(self):
        self.write({'tests/c.py': 'import os\n'})
        self.assertEqual(self.failures('tests/old.py'), {'flake8 tests/old.py'})


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(1 if failed else 0)
