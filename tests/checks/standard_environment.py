#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Gives tests the same variables, limits, umask and signal actions, whoever starts them.

    standard_environment.py COMMAND ARG...
"""
import os
import re
import resource
import signal
import sys

# Variables that tests read. Any other MUSTER_ variable would configure their nodes. Begin a new name with MUSTER_TEST_.
OF_TESTS = re.compile(r'MUSTER_(TEST_\w+|RELEASED_PREFIX_\w+|PROMTOOL|BANK_ROUNDS|BOOTSTRAP_(SEED|SCHEDULES)'
                      r'|ENUMERATION_FULL|SCHEDULES|SCHEDULE_(SEED|FIRST)|(OWNERSHIP|SHARD)_SEEDS)')
REMOVED = re.compile(r'(MUSTER_|PG|KUBERNETES_|ETCD_|LC_).*|LANG|LANGUAGE|LOCALDOMAIN|RES_OPTIONS|PYTHONOPTIMIZE'
                     r'|MALLOC_PERTURB_')
PROXY = re.compile(r'[a-z]+_proxy', re.IGNORECASE)
SAVED = 'FOR_DOWNLOADS_'  # the prefix under which the caller's proxy variables are kept

# Each is lowered to the hard limit. None stands for the hard limit itself.
SOFT_LIMITS = {resource.RLIMIT_NOFILE: 65536, resource.RLIMIT_STACK: 8 << 20, resource.RLIMIT_MEMLOCK: None,
               resource.RLIMIT_NPROC: None, resource.RLIMIT_AS: None, resource.RLIMIT_DATA: None,
               resource.RLIMIT_FSIZE: None, resource.RLIMIT_CPU: None}


def set_variables():
    for name in list(os.environ):
        if PROXY.fullmatch(name):
            os.environ[SAVED + name] = os.environ.pop(name)
        elif REMOVED.fullmatch(name) and not OF_TESTS.fullmatch(name):
            del os.environ[name]
    os.environ.update(LC_ALL='C.UTF-8', TZ='UTC')

    # The caller's folder may be too long for a Unix socket, or closed to the user of a test's server.
    if os.access('/tmp', os.W_OK) and not os.statvfs('/tmp').f_flag & os.ST_NOEXEC:
        os.environ['TMPDIR'] = '/tmp'


def set_limits():
    for limit, wanted in SOFT_LIMITS.items():
        _, hard = resource.getrlimit(limit)
        is_allowed = wanted is not None and (hard == resource.RLIM_INFINITY or wanted <= hard)
        resource.setrlimit(limit, (wanted if is_allowed else hard, hard))


def enter():
    """Changes this process, and so all that it starts later. Call it from the main thread."""
    set_variables()
    set_limits()
    os.umask(0o022)

    # nohup and a shell's & ignore these. A child would inherit that, but it inherits no handler.
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGQUIT:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


def for_downloads():
    """The variables for a package manager, which needs the caller's proxy."""
    return {name.removeprefix(SAVED): value for name, value in os.environ.items()}


if __name__ == '__main__':
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    enter()
    for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
        signal.signal(ignored_by_python, signal.SIG_DFL)
    os.execvp(sys.argv[1], sys.argv[1:])
