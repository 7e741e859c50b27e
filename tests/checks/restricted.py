#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a command as an ordinary user in a container would. It is a test fixture, and no security boundary.

    restricted.py COMMAND ARG...

The command gets no io_uring, namespaces or IPv6. It starts with a soft limit of 1 024 descriptors, umask 002, a proxy
that refuses connections, a German locale, a long TMPDIR and a setting for nodes.

Root becomes the user nobody, but can still read all files, because the checkout and python3 may be in root's home.
Any other caller keeps its user, and so does a root that lacks the capabilities for this change.
"""
import ctypes
import errno
import os
import pathlib
import platform
import resource
import socket
import struct
import subprocess
import sys
import tempfile

import not_run

NOBODY = 65534
# Without the secure bit, access(2) would ignore the capability.
AS_NOBODY = ['setpriv', f'--reuid={NOBODY}', f'--regid={NOBODY}', '--clear-groups', '--securebits=+no_setuid_fixup',
             '--inh-caps=-all,+dac_read_search', '--ambient-caps=-all,+dac_read_search']

SYSTEM_CALLS = {'x86_64': {'socket': 41, 'unshare': 272, 'setns': 308, 'io_uring_setup': 425},
                'aarch64': {'socket': 198, 'unshare': 97, 'setns': 268, 'io_uring_setup': 425}}
# From seccomp(2), prctl(2) and linux/bpf_common.h.
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2
SECCOMP_RET_ERRNO, SECCOMP_RET_ALLOW = 0x50000, 0x7fff0000
LOAD, IF_EQUAL, RETURN = 0x20, 0x15, 0x06
NUMBER_OFFSET, FIRST_ARGUMENT_OFFSET = 0, 16


class FilterProgram(ctypes.Structure):
    _fields_ = [('length', ctypes.c_ushort), ('instructions', ctypes.c_char_p)]


def instruction(code, operand, else_skip=0):
    return struct.pack('HBBI', code, 0, else_skip, operand)


def refuse_system_calls():
    numbers = SYSTEM_CALLS.get(platform.machine())
    if not numbers:
        raise OSError(f'the system calls of {platform.machine()} are unknown')
    rules = [instruction(LOAD, NUMBER_OFFSET)]
    for name in 'unshare', 'setns', 'io_uring_setup':
        rules += [instruction(IF_EQUAL, numbers[name], else_skip=1),
                  instruction(RETURN, SECCOMP_RET_ERRNO | errno.EPERM)]
    rules += [instruction(IF_EQUAL, numbers['socket'], else_skip=3),
              instruction(LOAD, FIRST_ARGUMENT_OFFSET),
              instruction(IF_EQUAL, socket.AF_INET6, else_skip=1),
              instruction(RETURN, SECCOMP_RET_ERRNO | errno.EAFNOSUPPORT),
              instruction(RETURN, SECCOMP_RET_ALLOW)]
    program = FilterProgram(len(rules), b''.join(rules))

    prctl = ctypes.CDLL(None, use_errno=True).prctl
    prctl.argtypes = [ctypes.c_int, *[ctypes.c_ulong] * 4]
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0
            or prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ctypes.addressof(program), 0, 0) != 0):
        raise OSError(os.strerror(ctypes.get_errno()))


def change_of_user():
    """The prefix of the command, which is empty if the caller keeps its user."""
    if os.geteuid() != 0:
        return []
    probe = subprocess.run([*AS_NOBODY, 'true'], capture_output=True, text=True, check=False)
    if probe.returncode == 0:
        return AS_NOBODY
    print(f'restricted.py: the command runs as root: {probe.stderr.strip()}', file=sys.stderr)
    return []


def main(command):
    try:
        refuse_system_calls()
    except OSError as error:
        not_run.report(f'restricted {command[0]}', not_run.Cause.SECCOMP, error)
        return 0
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(1024, hard), hard))
    os.umask(0o002)

    with tempfile.TemporaryDirectory(prefix='muster-home-') as home, socket.socket() as proxy:
        temporary = pathlib.Path(home, 'longer-than-the-path-of-a-unix-socket-' * 3)
        temporary.mkdir()
        if prefix := change_of_user():
            for folder in temporary, home:
                os.chown(folder, NOBODY, NOBODY)

        proxy.bind(('127.0.0.1', 0))  # it never listens
        url = f'http://127.0.0.1:{proxy.getsockname()[1]}'
        variables = {name: value for name, value in os.environ.items() if name.upper() not in ('NO_PROXY', 'LC_ALL')}
        variables.update(HOME=home, TMPDIR=str(temporary), LANG='de_DE.UTF-8', TZ='Pacific/Chatham', http_proxy=url,
                         https_proxy=url, MUSTER_MIN_MEMBERS='99')
        status = subprocess.run([*prefix, *command], env=variables, check=False).returncode
    return status if status >= 0 else 128 - status


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]) if sys.argv[1:] else __doc__)
