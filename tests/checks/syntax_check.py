# SPDX-License-Identifier: Apache-2.0
"""Runs a compiler on sources without generating code, and reports each source as a test."""
import concurrent.futures
import subprocess

import compilers


def run(build, commands):
    """`commands` maps a name to a compiler command that runs in `build`. Returns the exit status of the check."""
    def parse(command):
        return subprocess.run([*command, '-fsyntax-only', '-fdiagnostics-color=never'], cwd=build, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    failed = 0
    with concurrent.futures.ThreadPoolExecutor(compilers.count()) as pool:
        for name, done in zip(commands, pool.map(parse, commands.values())):
            failed += done.returncode != 0
            print(f'FAILED: {name}\n{done.stdout}' if done.returncode != 0 else f'ok {name}', flush=True)
    print(f'{len(commands) - failed} passed, {failed} failed')
    return 1 if failed else 0
