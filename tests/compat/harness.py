# SPDX-License-Identifier: Apache-2.0
"""The installation under test, its running nodes, and the report of tests/compat/run."""
import concurrent.futures
import contextlib
import http.client
import importlib
import os
import pathlib
import re
import subprocess
import sys
import time
import traceback

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / 'src' / 'tools'))
mp = importlib.import_module('muster_process')

SIDE_BY_SIDE_MAX = 6  # the cases mostly wait


def free_address():
    return f'127.0.0.1:{mp.free_ports(1)[0]}'


def wait_until(what, condition, timeout=60):
    """Polls `condition`, and returns its first true value."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        assert time.monotonic() < deadline, f'not within {timeout} s: {what}'
        time.sleep(0.1)
    return value


def require_checks(output):
    """Of a run of the reader, which prints "ok NAME" or "FAILED NAME" for each check."""
    assert re.search(r'(?m)^ok ', output) and not re.search(r'(?m)^FAILED ', output), output


class Installation:
    """Runs the programs of `prefix`, and those that were built against it in `out`.

    `simulation` is the build folder of tests/simulation, whose programs are not installed.
    """

    def __init__(self, prefix, out, simulation):
        self.prefix = prefix
        self.out = out
        self.simulation = simulation
        self.reader = out / 'reader'
        package = next(prefix.rglob('muster.pc'), None)
        assert package, f'muster is not installed in {prefix}'
        self.variables = [f'--unset={name}' for name in os.environ if name.startswith(('MUSTER_', 'PG'))]
        for name, first in (('PATH', prefix / 'bin'), ('PKG_CONFIG_PATH', package.parent),
                            ('LD_LIBRARY_PATH', package.parents[1])):
            rest = os.environ.get(name)
            self.variables.append(f'{name}={first}' + (f':{rest}' if rest else ''))

    def command(self, *words, folder=None):
        return ['env', '-C', folder or self.out, *self.variables, *words]

    def attempt(self, *words, folder=None, timeout=300):
        return subprocess.run(self.command(*words, folder=folder), text=True, timeout=timeout,
                              stdin=subprocess.DEVNULL, capture_output=True, check=False)

    def run(self, *words, **options):
        """Returns the standard output of a command that must succeed."""
        done = self.attempt(*words, **options)
        assert done.returncode == 0, f'exit {done.returncode}\n{done.stdout}{done.stderr}'
        return done.stdout

    def start(self, *words, folder=None):
        """A context with a running process."""
        return contextlib.closing(mp.Node(self.command(*words, folder=folder), pathlib.Path(words[0]).name))

    @contextlib.contextmanager
    def managed_node(self, *words, event='MemberUp'):
        """Yields the Management of a node that has printed `event`."""
        management = Management(self)
        with self.start(*words, '--backend', 'epoll', '--management-listen', management.address,
                        '--management-writes', '--management-write-token-file', management.token_file) as node:
            node.wait_event(event, timeout=90)
            yield management


class Management:
    def __init__(self, muster):
        self.muster = muster
        self.address = free_address()
        self.token = os.urandom(16).hex()
        self.token_file = muster.out / f'token-{self.address.partition(":")[2]}.txt'
        self.token_file.touch(0o600)
        self.token_file.write_text(self.token)

    def get(self, path):
        connection = http.client.HTTPConnection(self.address, timeout=30)
        with contextlib.closing(connection):
            connection.request('GET', path, headers={'Authorization': f'Bearer {self.token}'})
            return connection.getresponse().read().decode()

    def run(self, *words):
        """A command of the tool `muster`."""
        return self.muster.run('muster', '--url', f'http://{self.address}', '--token-file', self.token_file, *words)


def failure_of(case):
    try:
        case()
    except Exception:
        return traceback.format_exc()
    return ''


def run_cases(cases):
    """`cases` maps names to functions, which fail by raising. Returns the exit status."""
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE_MAX) as pool:
        for name, failure in zip(cases, pool.map(failure_of, cases.values())):
            print(f'{failure}FAILED' if failure else 'ok', name, flush=True)
            failed += bool(failure)
    print(f'{len(cases) - failed} passed, {failed} failed')
    return 1 if failed else 0
