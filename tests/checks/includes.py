#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Parses every unit of a configured build directory with the unit's own compiler and flags.

    includes.py BUILD

The tests' builds have larger units than a user's build, and precompiled headers. Both hide missing includes.
This check finds them in a fraction of the time that the user's build takes. It generates no code and links nothing.
A warning fails its unit too, because users would see it.
"""
import json
import os
import pathlib
import shlex
import subprocess
import sys

import syntax_check


def without_outputs(command):
    words, kept = iter(shlex.split(command)), []
    for word in words:
        if word in ('-o', '-MF', '-MQ'):
            next(words)
        elif word not in ('-MD', '-c'):
            kept.append(word)
    return kept


def generated_sources(build):
    targets = json.loads((build / 'meson-info/intro-targets.json').read_text('utf-8'))
    return [os.path.relpath(file, build) for target in targets if target['type'] == 'custom'
            for file in target['filename'] if file.endswith(('.cpp', '.hpp'))]


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = pathlib.Path(sys.argv[1]).resolve()
    ninja = ['ninja', '-C', build, '--quiet']
    subprocess.run([*ninja, 'build.ninja'], check=True)
    subprocess.run([*ninja, 'build.ninja', *generated_sources(build)], check=True)

    # Meson 1.0 links one unit too many if a layer's last unit is full, although every unit compiles.
    if subprocess.run([*ninja, '-n']).returncode != 0:
        sys.exit('ninja cannot start this build. If it misses a unit, see larger_unit_size in src/meson.build.')

    entries = json.loads((build / 'compile_commands.json').read_text('utf-8'))
    if not entries:
        sys.exit(f'{build} has no units')
    commands = {entry['output']: [*without_outputs(entry['command']), '-Werror'] for entry in entries}
    return syntax_check.run(build, commands)


if __name__ == '__main__':
    sys.exit(main())
