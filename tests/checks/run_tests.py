#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs test programs for tests/run and counts their test cases. One that prints nothing for the timeout has hung: how long the
whole takes depends on the machine.

    run_tests.py --record FILE --label NAME --build DIR [--timeout S]         every test() of a meson build directory
    run_tests.py --record FILE --label NAME [--timeout S] -- COMMAND ARG...   one program
    run_tests.py --for-meson DIR -- COMMAND ARG...                            one program of `meson test`

Appends to FILE one line per outcome: "passed N", "failed NAME: why" or "not-run CAUSE NAME (cause and cure)".
Meson gets an exit status instead, which marks a program as skipped if any of its cases was not run.

A GoogleTest program is counted by its test cases; any other by its "N passed, N failed" line; else it is one case, judged by
its exit status. A case that finds the machine unable to run it reports a cause of not_run.py and returns; it
counts as not run, unless MUSTER_REQUIRE names that cause. All programs get the settings of standard_environment.py.

The programs of a build run side by side, one for each core. Those of the suite "waits" run first: they mostly wait, so each is
divided into shards. Where network namespaces are allowed, every shard has its own, and several share a core.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time

import standard_environment
from not_run import CAUSES

WAITING_SHARDS_PER_CORE = 6
# The same on every host, so that the same cases share a process. No more than these run at a time, because the io_uring
# rings of all shards count against one user's limit of locked memory.
WAITING_SHARDS = 12
MESON_SKIP = 77
# Ways to give a command its own network. The second needs no root, and takes the namespace's capabilities away again.
NAMESPACE_WRAPPERS = (
    ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', '_'],
    ['unshare', '--user', '--map-current-user', '--keep-caps', '--net', 'sh', '-c',
     'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec setpriv --inh-caps=-all --ambient-caps=-all "$@"', '_'])

NOT_RUN = re.compile(r'^\s*not run: (?P<name>.+?) \((?P<why>.*)\)\s*$')
GTEST_START = re.compile(r'^\[==========\] Running \d+ test')
GTEST_RUN = re.compile(r'^\[ RUN      \] (\S+)')
GTEST_END = re.compile(r'^\[ +(OK|FAILED|SKIPPED) +\] ([^\s,]+).*\(\d+ ms\)$')
TOTALS = re.compile(r'^(\d+) passed, (\d+) failed$')
NAMED_FAILURE = re.compile(r'^FAILED:? (.+)$')


class Tally:
    """Outcomes read from the output of one program."""

    def __init__(self, required):
        self.required = required
        self.passed = 0
        self.failed = []  # (name, why)
        self.not_run = []  # (cause, text)
        self.running = None  # the test case between its RUN and its end line
        self.saw_gtest = False
        self.totals = None
        self.named = []  # what a program with totals says that failed
        self.excused = False  # the running case said "not run"

    def read(self, line):
        if match := NOT_RUN.match(line):
            self.excuse(match['name'], match['why'])
        elif GTEST_START.match(line):
            self.saw_gtest = True
        elif match := GTEST_RUN.match(line):
            self.saw_gtest = True
            self.running, self.excused = match[1], False
        elif (match := GTEST_END.match(line)) and self.running == match[2]:
            self.end_case(match[1])
        elif match := TOTALS.match(line):
            self.totals = int(match[1]), int(match[2])
        elif match := NAMED_FAILURE.match(line):
            self.named.append(match[1])

    def excuse(self, name, why):
        cause = why.partition(': ')[0]
        if cause not in CAUSES:
            self.failed.append((name, f'not run for a cause that is not allowed: {why}'))
        elif cause in self.required:
            self.failed.append((name, f'not run, but MUSTER_REQUIRE has {cause}: {why}'))
        else:
            self.not_run.append((cause, f'{name} ({why})'))
        self.excused = True

    def end_case(self, verdict):
        if verdict == 'FAILED':
            self.failed.append((self.running, 'failed'))
        elif verdict == 'SKIPPED' and not self.excused:
            self.failed.append((self.running, 'skipped without a cause; use tests/support/not_run.hpp'))
        elif not self.excused:
            self.passed += 1
        self.running = None

    def finish(self, name, status, timed_out):
        if self.running:
            end = 'hung' if timed_out else f'died ({describe(status)})'
            self.failed.append((self.running, end))
            self.running = None
        elif timed_out:
            self.failed.append((name, 'hung after its last test case'))
        elif not self.saw_gtest:
            self.finish_without_cases(name, status)
        elif status != 0 and not self.failed:
            self.failed.append((name, f'ended with {describe(status)} although its cases passed'))

    def add(self, shard):
        self.passed += shard.passed
        self.failed += shard.failed
        self.not_run += shard.not_run
        self.saw_gtest |= shard.saw_gtest

    def has_no_case(self):
        return self.saw_gtest and self.passed + len(self.failed) + len(self.not_run) == 0

    def finish_without_cases(self, name, status):
        if self.totals:
            self.passed += self.totals[0]
            names = (self.named + [name] * self.totals[1])[:self.totals[1]]
            self.failed += [(case, 'failed, see above') for case in names]
        if status != 0 and not self.failed:
            self.failed.append((name, f'ended with {describe(status)}'))
        elif status == 0 and not self.totals and not self.excused:
            self.passed += 1


def describe(status):
    if status is None:
        return 'no status'
    if status < 0:
        try:
            return f'signal {signal.Signals(-status).name}'
        except ValueError:
            return f'signal {-status}'
    return f'exit status {status}'


class Output:
    """What a program prints until it ends. A test may print any bytes."""

    def __init__(self, process):
        self.process = process
        self.parts = []
        self.heard = time.monotonic()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        while part := os.read(self.process.stdout.fileno(), 1 << 16):
            self.parts.append(part)
            self.heard = time.monotonic()
        self.process.wait()  # it may have closed its output long before

    def ends(self, silence_max):
        """Waits for the end. False: nothing came for so many seconds."""
        since = time.monotonic()
        while self.reader.is_alive():
            rest = max(self.heard, since) + silence_max - time.monotonic()
            if rest <= 0:
                return False
            self.reader.join(rest)
        return True

    def text(self):
        return b''.join(self.parts).decode(errors='replace')


def run(name, command, timeout, required, cwd=None, env=None):
    """Runs one program and returns its Tally. Its output is shown only when something failed."""
    tally = Tally(required)
    started = time.monotonic()
    try:
        # Its own session, so that a hang's children die with it.
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   cwd=cwd, env=env, start_new_session=True)
    except OSError as error:
        tally.failed.append((name, f'cannot be started: {error}'))
        return tally, '', 0.0
    output = Output(process)
    timed_out = not output.ends(silence_max=timeout)
    if timed_out:
        os.killpg(process.pid, signal.SIGABRT)
        if not output.ends(silence_max=10):
            os.killpg(process.pid, signal.SIGKILL)
            output.ends(silence_max=10)
    output = output.text()
    if timed_out:
        output += f'\n{name}: no word for {timeout} s, killed\n'
    for line in output.splitlines():
        tally.read(line)
    tally.finish(name, process.returncode, timed_out)
    return tally, output, time.monotonic() - started


def show_failure(tally, output, lines_max=60):
    """The output around each failed case: from its RUN line to its end, or the last lines."""
    lines = output.splitlines()
    shown = []
    names = {name for name, _ in tally.failed}
    keep = False
    for line in lines:
        if match := GTEST_RUN.match(line):
            keep = match[1] in names
        if keep:
            shown.append(line)
        if GTEST_END.match(line):
            keep = False
    for line in (shown or lines)[:lines_max]:
        print(f'    | {line}')
    rest = lines[-lines_max:] if shown else lines[lines_max:][-lines_max:]
    if len(shown) != len(lines) and rest:
        print(f'    | .. the end of the output:')
        for line in rest:
            print(f'    | {line}')


def suites_of(build):
    try:
        listed = subprocess.run(['meson', 'introspect', '--tests', build], capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f'cannot list the tests of {build}: {error}')
        return []
    return json.loads(listed.stdout)


def is_in(suite, test):
    return any(name.endswith(f':{suite}') for name in test.get('suite', ()))


def is_selected(test, options):
    if options.quick and is_in('long', test):
        return False
    if options.layers and not any(re.search(f'/tests/({options.layers})/', word) for word in test['cmd']):
        return False
    return re.fullmatch(options.only or '.*', test['name']) and not re.fullmatch(options.skip, test['name'])


def namespace_wrapper():
    for wrapper in NAMESPACE_WRAPPERS:
        with contextlib.suppress(OSError):
            if subprocess.run([*wrapper, 'true'], capture_output=True, check=False).returncode == 0:
                return wrapper
    return []


def usable_cores():
    """A container may see all cores of its host, and have a CPU quota for only a few."""
    return int(subprocess.check_output([os.path.join(os.path.dirname(__file__), '../../src/tools/build_jobs'), '--cpus']))


def run_programs(programs, timeout, required):
    """Yields (name, the results of its shards). `programs` are (name, command, directory, environment, waits)."""
    cores = usable_cores()
    waiting = [program for program in programs if program[4]]
    others = [program for program in programs if not program[4]]
    wrapper = namespace_wrapper() if waiting else []
    if wrapper:
        phases = [(waiting, min(cores * WAITING_SHARDS_PER_CORE, WAITING_SHARDS), wrapper), (others, cores, [])]
    else:
        phases = [(waiting + others, min(cores, WAITING_SHARDS), [])]
    for chosen, at_once, prefix in phases:
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            started = []
            for name, command, directory, environment, waits in chosen:
                count, futures = WAITING_SHARDS if waits else 1, []
                for index in range(count):
                    shard = {'GTEST_TOTAL_SHARDS': str(count), 'GTEST_SHARD_INDEX': str(index)} if count > 1 else {}
                    # What the caller's environment says wins over the build's.
                    futures.append(pool.submit(run, name, [*prefix, *command], timeout, required, directory,
                                               {**environment, **os.environ, **shard}))
                started.append((name, futures))
            for name, futures in started:
                yield name, [future.result() for future in futures]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--record', default=os.devnull)
    parser.add_argument('--label', default='test')
    parser.add_argument('--build')
    parser.add_argument('--for-meson', metavar='DIR')
    parser.add_argument('--quick', action='store_true', help='leave out the suite "long", as `meson test` does')
    parser.add_argument('--only', help='regular expression of suite names')
    parser.add_argument('--skip', default='', help='regular expression of suite names to leave out')
    parser.add_argument('--layers', help='regular expression of folders of tests/ whose suites run')
    parser.add_argument('--timeout', type=float, default=600, help='seconds without a word')
    parser.add_argument('--echo', action='store_true', help='show the output of a single program as it is')
    parser.add_argument('command', nargs='*')
    options = parser.parse_args()
    required = {cause for cause in re.split(r'[,\s]+', os.environ.get('MUSTER_REQUIRE', '')) if cause}
    if unknown := required - set(CAUSES):
        sys.exit(f'MUSTER_REQUIRE: unknown {", ".join(sorted(unknown))}; known are {", ".join(CAUSES)}')
    standard_environment.enter()

    if options.build:
        # What takes longest begins first, so that no core is idle at the end.
        work = [(f"{options.label}/{test['name']}", test['cmd'], test.get('workdir'), test.get('env') or {},
                 is_in('waits', test))
                for test in sorted(suites_of(options.build), key=lambda test: -test.get('priority', 0))
                if is_selected(test, options)]
    else:
        waits = bool(options.for_meson) and any(is_in('waits', test) and test['cmd'][0] == options.command[0]
                                                for test in suites_of(options.for_meson))
        work = [(options.label, options.command, None, {}, waits)]
    all_passed, all_ran = True, True
    with open(options.record, 'a', encoding='utf-8') as record:
        if not work:
            print(f'{options.label}: FAILED: there is no test to run')
            record.write(f'failed {options.label}: there is no test to run\n')
            all_passed = False
        # A filter may leave nothing of one program, but not of all.
        is_filtered, has_cases = bool(options.build) and 'GTEST_FILTER' in os.environ, False
        for index, (name, shards) in enumerate(run_programs(work, options.timeout, required)):
            tally, seconds = Tally(required), max(shard[2] for shard in shards)
            for shard, output, _ in shards:
                tally.add(shard)
                if options.echo:
                    sys.stdout.write(output)
            has_cases |= tally.saw_gtest and not tally.has_no_case()
            if tally.has_no_case() and not is_filtered:
                tally.failed.append((name, 'ran no test case'))
            elif is_filtered and index == len(work) - 1 and not has_cases:
                tally.failed.append((name, f'GTEST_FILTER={os.environ["GTEST_FILTER"]} matches no test case'))
            counts = f'{tally.passed} passed, {len(tally.failed)} failed'
            if tally.not_run:
                counts += f', {len(tally.not_run)} not run'
            print(f'  {name}: {counts} ({seconds:.1f} s)', flush=True)
            for case, why in tally.failed:
                print(f'  FAILED {name}: {case}: {why}')
                record.write(f'failed {name}: {case}: {why}\n')
                all_passed = False
            for cause, text in tally.not_run:
                print(f'  not run: {text}')
                record.write(f'not-run {cause} {name}: {text}\n')
                all_ran = False
            record.write(f'passed {tally.passed}\n')
            for shard, output, _ in shards:
                if shard.failed and not options.echo:
                    show_failure(shard, output)
            sys.stdout.flush()
    if not all_passed:
        return 1
    return MESON_SKIP if options.for_meson and not all_ran else 0


if __name__ == '__main__':
    sys.exit(main())
