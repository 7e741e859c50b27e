#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the public declarations and type traits of this tree with those of the last release in the git history.

That release was itself compared with all earlier ones, and --all repeats those comparisons for this tree.
Additions are allowed. Any other change fails, unless changed_declarations.txt lists it.
It runs with the system's Python, which has the package python3-clang.
"""
import argparse
import concurrent.futures
import fnmatch
import pathlib
import subprocess
import sys
import tempfile

import public_api
import releases
from harness import HERE, Report, not_run

ROOT = HERE.parents[1]


def describe_release(version):
    with tempfile.TemporaryDirectory() as folder:
        archive = subprocess.check_output(['git', '-C', ROOT, 'archive', releases.COMMITS[version], 'include'])
        subprocess.run(['tar', '-x', '-C', folder], input=archive, check=True)
        include = pathlib.Path(folder, 'include')
        if version == '0.7.0':  # its SyncFunction<S> is read as std::function<S>
            header = include / 'muster/sync_function.hpp'
            header.write_text(header.read_text().replace('detail::Synchronous<Signature>', 'Signature'))
        return public_api.describe(include)


def exceptions(version):
    """Patterns for the names that a later release has changed."""
    patterns, applies = [], False
    for line in (HERE / 'changed_declarations.txt').read_text().splitlines():
        if line.startswith('['):
            order = list(releases.COMMITS)
            applies = order.index(version) < order.index(line.strip('[]'))
        elif applies and not line.startswith('#'):
            patterns += [f'muster::{name}: *' for name in line.split()]
    return patterns


def breaks(version, released, current):
    patterns = exceptions(version)
    return sorted(line for line in released - current
                  if not any(fnmatch.fnmatchcase(line, pattern) for pattern in patterns))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--include', type=pathlib.Path, default=ROOT / 'include', help='the headers to check')
    which = parser.add_mutually_exclusive_group()
    which.add_argument('--release', action='append', choices=list(releases.COMMITS), help='compare with this release')
    which.add_argument('--all', action='store_true', help='compare with every release')
    arguments = parser.parse_args()
    versions = releases.COMMITS if arguments.all else arguments.release or [releases.PREVIOUS]
    report = Report()
    with concurrent.futures.ProcessPoolExecutor(2) as pool:
        current = pool.submit(public_api.describe, arguments.include)
        released = {}
        for version in versions:
            if releases.is_in_history(version):
                released[version] = pool.submit(describe_release, version)
            else:
                not_run.report(f'declarations of {version}', not_run.Cause.HISTORY, 'its commit is missing')
        for version, lines in released.items():
            lost = breaks(version, lines.result(), current.result())
            for line in lost:
                print(f'  no longer true: {line}')
            report.add(f'{version}: {len(lines.result())} declarations and traits', not lost)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
