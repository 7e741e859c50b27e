# SPDX-License-Identifier: Apache-2.0
"""Runs a compiler on sources without generating code, and reports each source as a test."""
import concurrent.futures
import subprocess

import compilers

COLOUR_FLAGS = '-fdiagnostics-color=always', '-fcolor-diagnostics'


def run(build, commands):
    """`commands` maps a name to a compiler command that runs in `build`. Returns the exit status of the check."""
    def parse(command):
        words = [word for word in command if word not in COLOUR_FLAGS]
        return subprocess.run([*words, '-fsyntax-only'], cwd=build, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    failed = 0
    with concurrent.futures.ThreadPoolExecutor(compilers.count()) as pool:
        for name, done in zip(commands, pool.map(parse, commands.values())):
            failed += done.returncode != 0
            print(f'FAILED: {name}\n{done.stdout}' if done.returncode != 0 else f'ok {name}', flush=True)
    print(f'{len(commands) - failed} passed, {failed} failed')
    return 1 if failed else 0
