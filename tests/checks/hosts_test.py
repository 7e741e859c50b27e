#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what keeps the other tests independent of their host and their caller."""
import os
import pathlib
import re
import resource
import shlex
import subprocess
import sys
import tempfile
import unittest

import not_run
import standard_environment
from source_files import files_of

HERE = pathlib.Path(__file__).resolve().parent
TESTS = HERE.parent
PYTHON = shlex.quote(sys.executable)


def seen_by_a_test(script, caller):
    """The lines that `script` prints under run_tests.py, after a shell has run the commands `caller`."""
    runner = [sys.executable, HERE / 'run_tests.py', '--record', os.devnull, '--label', 'it', '--echo', '--']
    return subprocess.check_output(['bash', '-ec', f'{caller}; exec "$@"', '_', *runner, 'bash', '-c', script],
                                   cwd=HERE, text=True).splitlines()[:-1]


def sources(*suffixes):
    """Yields the name and text of each such file in tests/."""
    for path in files_of(TESTS.parent):
        if path.parts[0] == 'tests' and path.suffix in suffixes:
            yield str(path), (TESTS.parent / path).read_text(errors='replace')


class Environment(unittest.TestCase):
    def test_the_callers_umask_and_soft_limits_have_no_effect(self):
        descriptors = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 65536)
        self.assertEqual(seen_by_a_test('umask; ulimit -Sn', 'umask 077; ulimit -Sn 100'), ['0022', str(descriptors)])

    def test_a_low_hard_limit_is_used_in_full(self):
        self.assertEqual(seen_by_a_test('ulimit -Sn', 'ulimit -Sn 100; ulimit -Hn 200'), ['200'])

    def test_the_callers_settings_are_removed_and_those_of_tests_are_kept(self):
        removed = {'MUSTER_SEED=a:1', 'LANG=de_DE.UTF-8', 'TZ=Asia/Tokyo', 'PGHOST=a', 'http_proxy=a', 'ALL_PROXY=a'}
        kept = {'MUSTER_TEST_IO_LOOPS=3', 'MUSTER_RELEASED_PREFIX_1_2_3=a', 'MUSTER_PROMTOOL=a', 'RC_PARAMS=seed=1'}
        seen = seen_by_a_test('env', f'export {" ".join(removed | kept)}')
        self.assertEqual(set(seen) & (removed | kept), kept)

    def test_every_variable_that_a_unit_test_reads_is_kept(self):
        read = {name for _, text in sources('.cpp', '.hpp')
                for name in re.findall(r'(?:getenv|environment|number_from)\("(MUSTER_\w+)"', text)}
        self.assertIn('MUSTER_SCHEDULE_SEED', read)
        self.assertEqual([name for name in read if not standard_environment.OF_TESTS.fullmatch(name)], [])

    def test_a_download_gets_the_callers_proxy(self):
        code = 'import standard_environment as e; e.enter(); print(e.for_downloads()["http_proxy"])'
        self.assertEqual(seen_by_a_test(f"{PYTHON} -c '{code}'", 'export http_proxy=a'), ['a'])

    def test_a_signal_that_the_caller_ignores_reaches_the_test(self):
        self.assertEqual(seen_by_a_test('trap "echo caught" HUP; kill -HUP $$', 'trap "" HUP'), ['caught'])


class Causes(unittest.TestCase):
    def test_the_causes_and_cures_of_cpp_are_those_of_python(self):
        header = (TESTS / 'support/not_run.hpp').read_text()
        pairs = re.findall(r'return \{"(.*)",\s+"(.*)"\};', header)
        self.assertEqual(len(pairs), header.count('static NotRun '))
        self.assertLessEqual(set(pairs), {(str(cause), cause.value) for cause in not_run.Cause})

    def test_no_test_spells_its_own_report(self):
        spelled = re.compile(r'''["']not run: (?!NAME|Suite\.)''')
        files = [name for name, text in sources('.cpp', '.hpp', '.py', '.sh', '') if spelled.search(text)]
        self.assertEqual(files, ['tests/checks/not_run.py', 'tests/support/not_run.hpp'], 'use one of these two')


class SourceFiles(unittest.TestCase):
    def test_a_copy_without_git_leaves_out_ignored_files_even_inside_another_repository(self):
        with tempfile.TemporaryDirectory() as outer:
            root = pathlib.Path(outer, 'copy')
            (root / '__pycache__').mkdir(parents=True)
            (root / '__pycache__/a.pyc').touch()
            (root / 'a.py').touch()
            (root / '.gitignore').write_text('__pycache__/\n')
            expected = [pathlib.Path('.gitignore'), pathlib.Path('a.py')]
            self.assertEqual(files_of(root), expected)

            subprocess.run(['git', '--git-dir=.git', 'init'], cwd=outer, capture_output=True, check=True)
            (root.parent / '.gitignore').write_text('copy\n')
            self.assertEqual(files_of(root), expected)


class Restricted(unittest.TestCase):
    def restricted(self, code):
        done = subprocess.run([sys.executable, HERE / 'restricted.py', sys.executable, '-c', code],
                              capture_output=True, text=True, check=False)
        if done.stdout.startswith(not_run.PREFIX):
            print(f'\n{done.stdout}', end='', flush=True)
            self.skipTest('')
        return done

    def test_io_uring_namespaces_and_ipv6_are_refused(self):
        done = self.restricted('''
import ctypes, errno, socket
libc = ctypes.CDLL(None, use_errno=True)
for call, *arguments in [(libc.syscall, 425, 0, None), (libc.unshare, 0), (libc.setns, -1, 0),
                         (libc.socket, socket.AF_INET6, 1, 0), (libc.socket, socket.AF_INET, 1, 0)]:
    print("allowed" if call(*arguments) >= 0 else errno.errorcode[ctypes.get_errno()])''')
        self.assertEqual(done.stdout.split(), ['EPERM', 'EPERM', 'EPERM', 'EAFNOSUPPORT', 'allowed'], done)

    def test_an_ordinary_user_reads_the_callers_private_folder_and_returns_its_status(self):
        with tempfile.TemporaryDirectory() as private:
            done = self.restricted(f'import os; print(os.getuid() == 0, os.access({private!r}, os.R_OK)); exit(7)')
        stays_root = 'runs as root' in done.stderr
        self.assertEqual((done.stdout, done.returncode), (f'{stays_root} True\n', 7), done)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - len(result.skipped) - failed} passed, {failed} failed')
    sys.exit(1 if failed else 0)
