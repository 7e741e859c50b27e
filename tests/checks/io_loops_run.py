#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Selects the tests that run a second time with I/O loops, and checks that this run covered each subject.

    io_loops_run.py filter            prints the value for GTEST_FILTER
    io_loops_run.py all RECORD        the tests in SUBJECTS have had loops
    io_loops_run.py threads RECORD    the same for the tests with real threads in THREAD_TESTS

tests/support/io_loops_switch.cpp writes RECORD.
"""
import fnmatch
import pathlib
import re
import sys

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

# Suites that test the guarantees of each subject. They show that the switch reaches the programs of every layer.
SUBJECTS: dict[str, tuple[str, ...]] = {
    'tells': ('Sessions.*', 'NodeSessions.*', 'Sinks.*', 'Mailboxes.*', 'FlushOnLeave.*', 'TransportThreads.*'),
    'asks': ('Responders.*', 'TypedCoroutines.*', 'CoroutineCalls.*', 'WatchedActors.*'),
    'shards': ('ShardMessages.*', 'ShardMoves.*', 'ShardsOnWorkers.*', 'SimShards.*'),
    'entities': ('Turns.*', 'Moves.*', 'Stored.*', 'DurableFaults.*', 'SimActors.*'),
    'topics': ('TopicFlow.*', 'TopicCatchUp.*', 'TopicsWithGateways.*'),
}

# ThreadSanitizer sees races only between real threads.
THREAD_TESTS: dict[str, tuple[str, ...]] = {
    'sessions': ('RelayedNodes.Tells*', 'RelayedNodes.Asks*', 'TransportThreads.*'),
    'watches': ('RelayedNodes.AWatch*',),
    'moves': ('RelayedNodes.Entities*', 'ShardGroupThreads.*', 'ActorThreads.*', 'FourWorkers.*'),
    'topics': ('RelayedNodes.Topics*',),
}


def recorded_tests(record: pathlib.Path) -> set[str]:
    """Names without the parts that a parameter adds: Backends/Suite.Test/epoll is Suite.Test."""
    return {re.sub(r'^\w+/(?=\w+\.)|/[^.]*', '', line) for line in record.read_text().splitlines()}


def check(subjects: dict[str, tuple[str, ...]], record: pathlib.Path) -> int:
    recorded = recorded_tests(record)
    patterns = [pattern for names in subjects.values() for pattern in names]
    problems = [f'{pattern} has not run with I/O loops' for pattern in patterns
                if not fnmatch.filter(recorded, pattern)]
    for problem in problems:
        print('FAILED', problem)
    print(f'{len(recorded)} tests have had I/O loops')
    print(f'{len(patterns) - len(problems)} passed, {len(problems)} failed')
    return 1 if problems else 0


def main() -> int:
    match sys.argv[1:]:
        case ['filter']:
            print('-' + ':'.join(f'{name}:*/{name}/*' for name in LEFT_OUT))
            return 0
        case ['all', record]:
            return check(SUBJECTS, pathlib.Path(record))
        case ['threads', record]:
            return check(THREAD_TESTS, pathlib.Path(record))
    sys.exit(__doc__)


if __name__ == '__main__':
    sys.exit(main())
