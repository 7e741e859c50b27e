#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Parses each C++ source that has changed since LAST_PARSED on its own, also a source that is exempt from lint.

A source that relies on the includes of another source in its unit breaks as soon as the units are divided differently.
"""
import argparse
import json
import pathlib
import sys

import lint_new
import not_run
import source_files
import syntax_check

LAST_PARSED = '82cff3a6'


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('root', type=pathlib.Path)
    parser.add_argument('build', type=pathlib.Path, help='a configured build directory without precompiled headers')
    parser.add_argument('--since', default=LAST_PARSED, metavar='COMMIT')
    parser.add_argument('--all', action='store_true', help='also the sources that have not changed')
    parser.add_argument('--always', action='append', default=[], metavar='FOLDER',
                        help='also the unchanged sources of this folder, without its subfolders')
    options = parser.parse_args()
    root, build = options.root.resolve(), options.build.resolve()

    if options.all:
        files = [root / name for name in source_files.files_of(root)]
    elif lint_new.has_commit(root, options.since):
        files = lint_new.edited_files(root, options.since)
    else:
        not_run.report('sources-alone', not_run.Cause.HISTORY, f'commit {options.since} is missing')
        return 0
    files += [file for folder in options.always for file in (root / folder).iterdir()]
    sources = lint_new.with_installed_headers(root, build, {file for file in files if file.suffix == '.cpp'}, 'parse')

    targets = json.loads((build / 'meson-info/intro-targets.json').read_text('utf-8'))
    compiler = next(part['compiler'] for target in targets for part in target['target_sources']
                    if part.get('language') == 'cpp')
    commands = {source.relative_to(root): [*compiler, *flags, source]
                for group, flags in lint_new.cpp_units(root, build, sources) for source in group}
    return syntax_check.run(build, commands)


if __name__ == '__main__':
    sys.exit(main())
