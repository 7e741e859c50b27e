#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Selects the tests that run a second time with I/O loops, and checks that this run covered the guarantees.

    io_loops_run.py filter            prints the value for GTEST_FILTER
    io_loops_run.py cited RECORD      every test that all-guarantees.md cites in SECTIONS has had loops
    io_loops_run.py threads RECORD    the same for the tests with real threads in THREAD_TESTS

tests/support/io_loops_switch.cpp writes RECORD.
"""
import fnmatch
import pathlib
import re
import sys

GUARANTEES = pathlib.Path(__file__).resolve().parents[2] / 'src/doc/internals/all-guarantees.md'
SECTIONS = ('Tells and asks', 'Shards', 'Entities', 'Topics')

# Tests that cannot apply to a transport with I/O loops. Any other failure is a defect, and does not belong here.
LEFT_OUT: dict[str, str] = {
    '*WithoutIoLoops*': 'they test a node without loops',
    'LoopLoads.*': 'each chooses its number of loops, which may be 0',
    'Association.DeliversMembershipMessagesBeforeTellsThatWereQueuedEarlier': 'a loop writes while the test queues',
    'Parting.NodesOfOneLoopReportOnlyUndeliveredTellsWhenTheyAreDestroyed': 'it needs both nodes on one thread',
    'LeanPathOnARing.SendsToSeveralPeersShareTheRing': 'it counts the system calls of one ring',
    'BadSessionPeer.CannotResumeTheSessionOfAnotherIncarnation': 'the loop of another address has no such session',
    'ClaimedAddress.GoesToTheClaimant*': 'it counts refused dials, and links close on other threads',
    'RenewedLinksInVirtualTime.AreReplacedOneAfterTheOther': 'each loop paces its own links',
    'SilentHandshakesInVirtualTime.AreProbedAndAbandonedOnlyWithinTheDialBudget': 'loops take one dial on credit',
    'TimedOutSessions.FailTheAsksThatThePeerHasReceivedButNotDelivered': 'the pause also holds the first ask',
    'Daemons.*': 'a child cannot take over a node that has threads',
    'ForkedNodes.AChildMayNotRunTheNodeOfALivingParent': 'it expects the refusal for a node without threads',
    'ForkedNodes.AChildMayStartANodeOfItsOwn': 'ThreadSanitizer forbids new threads after a threaded fork',
    'ManagementServer.ShowsTheLoadOfTheNodesLoopByDefault': 'it tests a node without loops',
    'World.TheRunIsTheSameOnEveryCompiler': 'its recorded trace is that of one loop',
}

# Cited tests that start no TcpClusterTransport.
WITHOUT_TRANSPORT: tuple[str, ...] = (
    'AskFailures.*', 'AsksTest.*', 'Evolution.*', 'FullOutbox.*', 'PacedQueue.*', 'Postgres.*', 'PostgresAsRoot.*',
    'QueueOrder.*', 'ShardProtocol.*', 'SqliteFile.*', 'StaleMembers.*', 'StalledTell.*', 'StoreContract.*',
    'TopicDirectory.*',
)

# ThreadSanitizer sees races only between real threads.
THREAD_TESTS: dict[str, tuple[str, ...]] = {
    'sessions': ('RelayedNodes.Tells*', 'RelayedNodes.Asks*', 'TransportThreads.*'),
    'watches': ('RelayedNodes.AWatch*',),
    'moves': ('RelayedNodes.Entities*', 'ShardGroupThreads.*', 'ActorThreads.*', 'FourWorkers.*'),
    'topics': ('RelayedNodes.Topics*',),
}


def cited_tests() -> list[str]:
    """The GoogleTest names and patterns in the last column of the tables."""
    sections = dict(part.split('\n', 1) for part in GUARANTEES.read_text().split('\n## '))
    rows = [line for title in SECTIONS for line in sections[title].splitlines() if line.startswith('|')]
    return sorted({name for row in rows for name in re.findall(r'`([A-Z]\w*\.(?:\w+\*?|\*))`', row.split('|')[-2])})


def recorded_tests(record: pathlib.Path) -> set[str]:
    """Names without the parts that a parameter adds: Backends/Suite.Test/epoll is Suite.Test."""
    return {re.sub(r'^\w+/(?=\w+\.)|/[^.]*', '', line) for line in record.read_text().splitlines()}


def problem_of(pattern: str, recorded: set[str]) -> str | None:
    for name in LEFT_OUT:
        if fnmatch.fnmatchcase(name, pattern) or fnmatch.fnmatchcase(pattern, name):
            return f'{name} is left out'
    has_had_loops = any(fnmatch.fnmatchcase(name, pattern) for name in recorded)
    if any(fnmatch.fnmatchcase(pattern, name) for name in WITHOUT_TRANSPORT):
        return 'it has a transport, so remove it from WITHOUT_TRANSPORT' if has_had_loops else None
    return None if has_had_loops else 'it has not run with I/O loops'


def check(patterns: list[str], record: pathlib.Path) -> int:
    recorded = recorded_tests(record)
    problems = [f'{pattern}: {problem}' for pattern in patterns if (problem := problem_of(pattern, recorded))]
    for problem in problems:
        print('FAILED', problem)
    print(f'{len(recorded)} tests have had I/O loops')
    print(f'{len(patterns) - len(problems)} passed, {len(problems)} failed')
    return 1 if problems or not patterns else 0


def main() -> int:
    match sys.argv[1:]:
        case ['filter']:
            print('-' + ':'.join(f'{name}:*/{name}/*' for name in LEFT_OUT))
            return 0
        case ['cited', record]:
            return check(cited_tests(), pathlib.Path(record))
        case ['threads', record]:
            return check([name for names in THREAD_TESTS.values() for name in names], pathlib.Path(record))
    sys.exit(__doc__)


if __name__ == '__main__':
    sys.exit(main())
