#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""coroutines.py INCLUDE SOURCE COMPILER [ARGUMENT...]: each coroutine in SOURCE is refused with one clear error."""
import pathlib
import re
import subprocess
import sys

SENTENCE = 'a coroutine would never run; pass a plain function that starts it with boost::asio::co_spawn'


def wrong_refusals(source, compiler):
    lines = source.read_text('utf-8').splitlines()
    uses = [number for number, line in enumerate(lines, 1) if re.search(r'(?<!#define )COROUTINE\(', line)]
    done = subprocess.run([*compiler, '-fsyntax-only', '-ftemplate-backtrace-limit=0', '-DWITH_COROUTINES', source],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    errors = [line for line in done.stdout.splitlines() if 'error: ' in line]
    yield from (f'another error: {error}' for error in errors if SENTENCE not in error)
    refusals = sum(SENTENCE in error for error in errors)
    if not uses or refusals != len(uses):
        silent = [number for number in uses if f'{source.name}:{number}:' not in done.stdout]
        yield f'{refusals} refusals for {len(uses)} coroutines; no error names the lines {silent}'


def main(include, source, *compiler):
    failures = list(wrong_refusals(pathlib.Path(source), [*compiler, f'-I{include}']))
    for failure in failures:
        print(failure)
    print('0 passed, 1 failed' if failures else '1 passed, 0 failed')
    return 1 if failures else 0


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
