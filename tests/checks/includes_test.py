#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests includes.py and sources_alone.py with Meson and a real compiler in a scratch repository."""
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
# Only first.cpp includes the header that last.cpp needs.
PROJECT = {
    '.clang-tidy': '',
    '.gitignore': '/build/\n',
    'meson.build': "project('scratch', 'cpp')\n"
                   "static_library('layer', 'first.cpp', 'second.cpp', 'last.cpp', cpp_args: '-DOWN_FLAG=1')\n",
    'report.hpp': '#pragma once\nstruct Report {};\n',
    'first.cpp': '#include "report.hpp"\n',
    'second.cpp': 'static_assert(OWN_FLAG);\n',
    'last.cpp': 'Report report;\n',
}
WITH_INCLUDE = '#include "report.hpp"\nReport report;\nstatic_assert(OWN_FLAG);\n'


class Includes(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name)
        self.write(PROJECT)
        self.shell('git init -q && git add . && git -c user.name=test -c user.email=test@localhost '
                   '-c commit.gpgsign=false commit -qm old')

    def write(self, files):
        for name, text in files.items():
            (self.root / name).write_text(text)

    def shell(self, command):
        subprocess.run(command, shell=True, cwd=self.root, check=True, stdout=subprocess.DEVNULL)

    def run_check(self, script, *arguments):
        return subprocess.run([HERE / script, *arguments], cwd=self.root, capture_output=True, text=True)

    def expect(self, command, passed, failed=()):
        done = self.run_check(*command.split())
        self.assertEqual(re.findall(r'(?m)^FAILED: (.*)', done.stdout), list(failed), done.stdout)
        self.assertIn(f'{passed} passed, {len(failed)} failed', done.stdout, done.stderr)
        self.assertEqual(done.returncode, int(bool(failed)))

    def test_a_unit_fails_until_it_has_its_own_include(self):
        self.shell('meson setup build -Dunity=on -Dunity_size=2')
        self.expect('includes.py build', 1, ['liblayer.a.p/meson-generated_layer-unity1.cpp.o'])
        self.write({'last.cpp': WITH_INCLUDE})
        self.expect('includes.py build', 2)

    def test_a_warning_fails_its_unit(self):
        self.write({'last.cpp': WITH_INCLUDE + 'void f() { int unused; }\n'})
        self.shell('meson setup build')
        self.expect('includes.py build', 2, ['liblayer.a.p/last.cpp.o'])

    def test_a_build_that_misses_an_object_fails_although_its_units_parse(self):
        self.write({'meson.build': PROJECT['meson.build'] + "static_library('whole', objects: 'unit.o')\n",
                    'unit.o': ''})
        self.shell('meson setup build -Dunity=on -Dunity_size=4')
        self.expect('includes.py build', 1)
        (self.root / 'unit.o').unlink()
        done = self.run_check('includes.py', 'build')
        self.assertEqual(done.returncode, 1)
        self.assertIn('unit.o', done.stderr)

    def test_an_old_source_must_compile_alone_once_it_changes(self):
        self.shell('meson setup build')
        command = 'sources_alone.py . build --since HEAD'
        self.expect(command, 0)
        self.expect(f'{command} --always .', 2, ['last.cpp'])
        self.write({'first.cpp': PROJECT['first.cpp'] + 'int added;\n', 'last.cpp': 'Report renamed;\n'})
        self.expect(command, 1, ['last.cpp'])
        self.write({'last.cpp': WITH_INCLUDE})
        self.expect(command, 2)

    def test_a_move_changes_neither_a_source_nor_those_that_include_the_moved_file(self):
        self.shell('meson setup build && mkdir new && mv report.hpp new && mv last.cpp renamed.cpp')
        self.write({'first.cpp': '#include "new/report.hpp"\n'})
        command = 'sources_alone.py . build --since HEAD'
        self.expect(command, 0)
        self.write({'first.cpp': '#include "new/report.hpp"\n#include <cstddef>\n'})
        self.expect(command, 1)

    def test_a_source_of_a_unity_unit_is_parsed_alone_with_the_flags_of_its_unit(self):
        self.shell('meson setup build -Dunity=on -Dunity_size=4')
        self.expect('sources_alone.py . build --all', 2, ['last.cpp'])

    def test_a_new_source_outside_the_build_must_compile_alone(self):
        self.shell('meson setup build')
        self.write({'example.cpp': 'Report example;\n'})
        self.expect('sources_alone.py . build --since HEAD', 0, ['example.cpp'])

    def test_only_the_check_of_all_sources_runs_without_history(self):
        self.shell('meson setup build && rm -rf .git')
        self.assertIn('sources-alone (history:', self.run_check('sources_alone.py', '.', 'build').stdout)
        self.expect('sources_alone.py . build --all', 2, ['last.cpp'])


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(1 if failed else 0)
