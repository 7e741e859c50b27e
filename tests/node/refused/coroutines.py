#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""coroutines.py INCLUDE SOURCE COMPILER [ARGUMENT...]: every callback refuses a coroutine with one clear error.

One compilation of SOURCE covers all callbacks. The headers under INCLUDE must declare no unguarded one.
"""
import pathlib
import re
import subprocess
import sys

SENTENCE = 'a coroutine would never run; pass a plain function that starts it with boost::asio::co_spawn'
# What may stay a plain std::function: the end of its declaration, and the reason.
UNGUARDED = {
    '(GossipPdu)> gossip_inbox': 'muster makes it',
    '(ActorFate)> callback': 'an overload refuses the coroutine',
    '()>)>;': 'muster makes the argument of an executor',
    '(LeaseAnswer)>;': 'applications override functions that take it',
}


def unguarded_callbacks(include):
    for header in sorted(include.rglob('*.hpp')):
        if header.name == 'sync_function.hpp':
            continue
        for number, line in enumerate(header.read_text('utf-8').splitlines(), 1):
            for rest in line.split('//')[0].split('std::function<void')[1:]:
                if not rest.startswith(tuple(UNGUARDED)):
                    yield f'{header}:{number}: would drop a coroutine; use SyncFunction or UniqueFunction'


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
    checks = [list(unguarded_callbacks(pathlib.Path(include))),
              list(wrong_refusals(pathlib.Path(source), [*compiler, f'-I{include}']))]
    for failures in checks:
        for failure in failures:
            print(failure)
    failed = sum(map(bool, checks))
    print(f'{len(checks) - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
