#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Finds the missing includes that precompiled headers hide, by parsing sources without them.

    includes.py ROOT BUILD [FOLDER..]

BUILD is a build directory with unity units and without precompiled headers. Each unit of src/ that has no current
object there is parsed with its own flags. So is each test of the archive alone: it shows what a user must include.
With folders, such as src/config, only their units are parsed.
"""
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

import compilers


def parser_of(entry):
    """The entry's command, without its source and its outputs."""
    words, kept = iter(shlex.split(entry['command'])), []
    for word in words:
        if word in ('-o', '-MF', '-MQ', '-c'):
            next(words)
        elif word != '-MD':
            kept.append(word)
    return [*kept, '-fsyntax-only']


def is_current(build, target):
    return 'no work to do' in subprocess.check_output(['ninja', '-C', build, '-n', target], text=True)


def make_generated_sources(build):
    targets = json.loads((build / 'meson-info/intro-targets.json').read_text())
    files = [os.path.relpath(file, build) for target in targets if target['type'] == 'custom'
             for file in target['filename'] if file.endswith('.cpp')]
    subprocess.run(['ninja', '-C', build, '--quiet', *files], check=True)


def sources_of(build, folders):
    """Yields (source, command)."""
    for entry in json.loads((build / 'compile_commands.json').read_text()):
        output, source = entry['output'], (build / entry['file']).resolve()
        if folders and not any(pathlib.Path(output).is_relative_to(folder) for folder in folders):
            continue
        if output.startswith('src/') and not output.startswith('src/examples/caf/') and not is_current(build, output):
            yield source, parser_of(entry)
        elif output.startswith('tests/wire/muster-wire-tests.p/'):
            for name in re.findall(r'#include *[<"](.+)[>"]', source.read_text()):
                yield pathlib.Path(name), parser_of(entry)


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    root, build = (pathlib.Path(path).resolve() for path in sys.argv[1:3])
    make_generated_sources(build)

    def parse(work):
        return subprocess.run([*work[1], work[0]], cwd=build, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True)

    work, failed = list(sources_of(build, sys.argv[3:])), 0
    with concurrent.futures.ThreadPoolExecutor(compilers.count()) as pool:
        for (source, _), done in zip(work, pool.map(parse, work)):
            name = os.path.relpath(source, root)
            failed += done.returncode != 0
            print(f'FAILED: {name}\n{done.stdout}' if done.returncode != 0 else f'ok {name}', flush=True)
    print(f'{len(work) - failed} passed, {failed} failed')
    return 1 if failed or not work else 0


if __name__ == '__main__':
    sys.exit(main())
