#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The only causes for which a test may be left out, and the line that reports it to run_tests.py.

Python tests raise NotRun or call report(). C++ tests use tests/support/not_run.hpp. Shell scripts run this:

    not_run.py NAME CAUSE DETAIL
"""
import argparse
import enum


@enum.unique
class Cause(enum.Enum):
    """What the host lacks. The value is the cure."""
    ANOTHER_USER = 'run as root'
    CLANG_FORMAT = 'use Debian 12, which has clang-format-16'
    DEBOOTSTRAP = 'run src/tools/setup roots, and run as root with a Debian mirror in apt or MUSTER_MIRROR'
    DESCRIPTORS = 'raise the hard limit of open files, ulimit -Hn'
    EMULATION = 'use Debian on x86-64, with a Debian mirror in apt or MUSTER_MIRROR'
    HISTORY = 'use a full git clone'
    IDLE_PRIORITY = 'run where SCHED_IDLE is allowed'
    IPTABLES = 'install iptables and nftables, and run as root with CAP_NET_ADMIN'
    IPV6 = 'enable IPv6 on the loopback interface'
    MICROMAMBA = 'install micromamba'
    NETNS = 'run as root, outside a container or in a privileged one'
    PEER = 'run src/tools/setup bench'
    PIDFD = 'use Linux 6.5 or later'
    PROMTOOL = 'install promtool, or set MUSTER_PROMTOOL to its path'
    SCHEDULING = 'run where SCHED_BATCH and CPU affinity are allowed'
    SECCOMP = 'run outside a container, on a kernel with seccomp'
    TSAN = 'run sysctl vm.mmap_rnd_bits=28'
    URING = 'use a recent kernel that allows io_uring'

    def __str__(self):
        """The name in reports and in MUSTER_REQUIRE."""
        return self.name.lower().replace('_', '-')


CAUSES = {str(cause): cause for cause in Cause}
PREFIX = 'not run: '


def report(name, cause, detail):
    one_line = ' '.join(str(detail).split())
    print(f'{PREFIX}{name} ({cause}: {one_line}; {cause.value})', flush=True)


class NotRun(Exception):
    """The host forbids the running test."""

    def __init__(self, cause, detail):
        super().__init__(Cause(cause), detail)

    def report(self, name):
        report(name, *self.args)


if __name__ == '__main__':
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('name')
    parser.add_argument('cause', choices=CAUSES)
    parser.add_argument('detail')
    options = parser.parse_args()
    report(options.name, CAUSES[options.cause], options.detail)
