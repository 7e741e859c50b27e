# SPDX-License-Identifier: Apache-2.0
"""Arguments, environment and reporting for the compatibility tests."""
import argparse
import importlib
import os
import pathlib
import sys
import traceback

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / 'src' / 'tools'))
mp = importlib.import_module('muster_process')
sys.path.append(str(HERE.parent / 'checks'))
not_run = importlib.import_module('not_run')


def parse_arguments(description, versions, counts=None, **switches):
    """Returns the prefix, the output directory (created), the releases, each count, and whether each switch is given.

    `counts` and `switches` map the names of further options to their help.
    """
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument('--prefix', type=pathlib.Path, required=True)
    parser.add_argument('--out', type=pathlib.Path, required=True)
    parser.add_argument('--release', action='append', choices=list(versions),
                        help='test only this release')
    counts = counts or {}
    for name, text in counts.items():
        parser.add_argument(f'--{name}', dest=name, type=int, default=0, metavar='N', help=text)
    for name, text in switches.items():
        parser.add_argument(f'--{name}', action='store_true', help=text)
    arguments = parser.parse_args()
    arguments.out.mkdir(parents=True, exist_ok=True)
    return (arguments.prefix.resolve(), arguments.out.resolve(),
            arguments.release or list(versions),
            *(getattr(arguments, name) for name in (*counts, *switches)))


def using(prefix):
    """The start of a command that uses the installation at `prefix`."""
    package = next(prefix.rglob('muster.pc'), None)
    assert package, f'muster is not installed in {prefix}'
    command = ['env']
    for name in os.environ:
        if name.startswith('MUSTER_'):
            command += ['-u', name]
    for name, first in (('PATH', prefix / 'bin'),
                        ('PKG_CONFIG_PATH', package.parent),
                        ('LD_LIBRARY_PATH', package.parents[1])):
        rest = os.environ.get(name)
        command.append(f'{name}={first}' + (f':{rest}' if rest else ''))
    return command


class Report:
    def __init__(self):
        self.results = []

    def add(self, name, passed):
        self.results.append(passed)
        print('ok' if passed else 'FAILED', name, flush=True)
        return passed

    def case(self, name, function, *arguments):
        """Runs one case, which fails by raising."""
        try:
            function(*arguments)
        except Exception:
            traceback.print_exc(file=sys.stdout)
            return self.add(name, False)
        return self.add(name, True)

    def finish(self):
        failed = self.results.count(False)
        print(f'{len(self.results) - failed} passed, {failed} failed')
        return 1 if failed else 0
