# SPDX-License-Identifier: Apache-2.0
"""How a cluster's agreement and its cost grow with the number of its nodes.

bench/agreement or bench/gossip_throughput runs for each node count, in rounds, and every trial of every round counts. bench/message_level does so for large clusters,
in virtual time: there one round is enough."""

import math
import statistics
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

from .programs import told_by

RUN_SECONDS_MAX = 600


@dataclass(frozen=True)
class Line:
    """A line of a chart: what the program printed under `key`, once or for each trial."""

    name: str
    key: str
    # Of a trial's [first, all]: when all had seen it. None: the figure itself.
    place: int = 1
    # More words for the program; lines with the same ones share its runs.
    words: tuple = ()
    # Node counts of its own, in place of the question's.
    counts: tuple = ()
    # False: too slow for a quick run.
    quick: bool = True
    needs_firewall: bool = False


@dataclass(frozen=True)
class Scaling:
    name: str  # of its files
    title: str
    unit: str
    words: tuple
    counts: tuple  # of nodes
    lines: tuple
    trials: int = 5  # in a run
    runs: int = 1  # in a round
    rounds_max: int = 2
    seconds: int = 10  # of what is watched for a time
    bars: bool = False  # its chart compares the lines, not the node counts
    program: str = "agreement"


_COUNTS = (3, 5, 10, 20, 50, 100, 200, 500)
_PROCESSES = {"words": ("processes=1",), "counts": (3, 5, 10)}
_STRATEGIES = ("keep-majority", "static-quorum", "keep-oldest", "keep-referee", "lease-majority", "role-weighted-quorum")
_STARVATIONS = (("4 busy processes", "busy=4"), ("32 busy processes", "busy=32"), ("all stopped for 97 of 100 ms", "stutter=1"),
                ("5 stopped for 4 of 5 s", "paused=5"), ("a loop blocked for 1 of 5 s", "blocked=1"))
_GOSSIP = (("rounds at rest", "round"), ("deltas", "delta"), ("whole gossips", "envelope"), ("merges", "merge"))
_GOSSIP_COUNTS = (*_COUNTS[1:], 1000, 2000, 10000)

SCALINGS = (
    Scaling("gossip", "Gossip that one core makes, encodes, decodes and takes", "a second", (), _GOSSIP_COUNTS,
            tuple(Line(name, f"{kind}s_a_second") for name, kind in _GOSSIP), program="gossip_throughput"),
    Scaling("gossip-bytes", "The size of one frame of gossip", "bytes", ("trials=0",), _GOSSIP_COUNTS,
            tuple(Line(name, f"{kind}_bytes") for name, kind in _GOSSIP[:3]), rounds_max=1, program="gossip_throughput"),
    Scaling("joins", "Time until all nodes are Up after a simultaneous start", "ms", ("ask=join",), _COUNTS, (
        Line("muster", "join_ms"),
        Line("muster, one process per node, including its start", "join_ms", **_PROCESSES)), runs=3, rounds_max=5),
    Scaling("agreement", "From a change until every node has seen it", "ms", ("ask=change",), _COUNTS, (
        Line("one node joins", "join_seen_ms"),
        Line("one node leaves", "leave_seen_ms"),
        Line("one node leaves: removed", "leave_removed_ms"),
        Line("one node leaves, a process each", "leave_seen_ms", **_PROCESSES)), trials=10),
    Scaling("crashes", "From SIGKILL until the member is unreachable", "ms", ("ask=kill",), _COUNTS, (
        Line("first node", "kill_unreachable_ms", 0),
        Line("every node", "kill_unreachable_ms"),
        Line("every node, a process each", "kill_unreachable_ms", words=("processes=1",), counts=(10,)),
        Line("every node, epoll", "kill_unreachable_ms", words=("backend=epoll",), counts=(10, 100), quick=False),
        Line("every node, same host", "kill_unreachable_ms", words=("same_host=1",), counts=(10, 100)),
        Line("fast-failover: removed everywhere", "kill_removed_ms", words=("fast=1", "stable_after=20000"), counts=(10, 100)))),
    Scaling("silence", "From SIGSTOP, or a partition that drops all packets, until the member is unreachable", "ms", ("ask=stop",), _COUNTS, (
        Line("SIGSTOP, first node", "stop_unreachable_ms", 0),
        Line("SIGSTOP, every node", "stop_unreachable_ms"),
        Line("partition, every node", "cut_unreachable_ms", words=("ask=cut",), counts=(10, 100), needs_firewall=True),
        Line("preset local: SIGSTOP, every node", "stop_unreachable_ms", words=("detection=local",), counts=(10, 100), quick=False))),
    Scaling("failover", "From SIGKILL until the member is removed everywhere, with stable-after 1 s", "ms",
            ("ask=kill", "stable_after=1000"), (10, 100),
            tuple(Line(name, "kill_removed_ms", words=(f"strategy={name}",)) for name in _STRATEGIES), bars=True),
    Scaling("false-alarms", "Members that are accused or removed in a minute of starvation", "times that a node saw it",
            ("ask=alarms", "stable_after=20000"), (50,), tuple(
                Line(f"{script}: {what}", key, words=(word,), quick=word == "busy=4") for script, word in _STARVATIONS
                for what, key in (("healthy accused", "healthy_called_unreachable"), ("healthy removed", "healthy_removed"),
                                  ("disturbed removed", "disturbed_removed"))
                if key != "disturbed_removed" or word in ("paused=5", "blocked=1")), seconds=60, rounds_max=1, bars=True),
    Scaling("steady", "What a node costs that has nothing to tell", "as each line says", ("ask=steady",), _COUNTS, (
        Line("CPU, ms a second", "cpu_ms_per_node_second"),
        Line("sent, bytes a second", "sent_bytes_per_node_second"),
        Line("received, bytes a second", "received_bytes_per_node_second"),
        Line("sent with TCP and IP, bytes a second", "wire_bytes_per_node_second"),
        Line("open descriptors", "descriptors_per_node")), trials=10, rounds_max=1),
    Scaling("joins-tls", "All nodes join at once, and what a node costs at rest, with and without encryption", "as each line says",
            ("ask=join,steady",), (10, 50, 100), tuple(
                Line(f"{what}, {kind}", key, words=(f"tls={kind}",))
                for what, key in (("joined, ms", "join_ms"), ("CPU at rest, ms a second", "cpu_ms_per_node_second"))
                for kind in ("off", "secret", "certificates")), trials=1, rounds_max=3),
    Scaling("large-clusters", "What a change takes and costs in large clusters, in virtual time", "as each line says",
            ("ask=join,change,changes,death",), (100, 1000, 2000), (
                Line("one leaves: seen by every node, ms", "leave_seen_ms"),
                Line("one loses its power: unreachable for every node, ms", "power_loss_unreachable_ms"),
                Line("one change, bytes for each node", "bytes_a_change"),
                Line("each further changed member, bytes for each node", "bytes_a_further_member")),
            trials=10, rounds_max=1, program="message_level"),
)


def values_of(line: Line, runs: list) -> list:
    """Every trial of every run, sorted."""
    values = []
    for run in runs:
        told = run.get(line.key, [])
        values += [trial[line.place] if isinstance(trial, list) else trial for trial in (told if isinstance(told, list) else [told])]
    return sorted(values)


def summary(values: list) -> dict:
    """The 99th of 100 is the largest of fewer than a hundred."""
    return {"trials": len(values), "p50": statistics.median(values), "p99": values[math.ceil(0.99 * len(values)) - 1],
            "min": values[0], "max": values[-1]}


def has_firewall() -> bool:
    """Whether this user may drop packets in a network namespace of his own."""
    rule = "unshare --net iptables -A OUTPUT -m owner --gid-owner 1 -j CONNMARK --set-mark 1"
    return subprocess.run(rule, shell=True, capture_output=True).returncode == 0


def asked(scaling: Scaling, lines: list, quick: bool, counts: tuple = ()) -> list:
    """(node count, line) for all that is measured. `counts`: the user's, for every line. Quick: each line's smallest cluster."""
    return [(count, line) for line in lines if line.quick or not quick
            for count in (counts or line.counts or scaling.counts)[:1 if quick else None]]


def measure(scaling: Scaling, program: Path, rounds: int, quick: bool, say: Callable[[str], None], counts: tuple = ()) -> dict:
    """Every round asks all node counts, so that a slow phase of the machine meets them all. Quick: one trial."""
    rounds = 1 if quick else min(rounds, scaling.rounds_max)
    sizes = ("trials=1", "seconds=1", "settle=0") if quick else (f"trials={scaling.trials}", f"seconds={scaling.seconds}", "settle=35")
    not_run = {line.name: "it needs root and iptables" for line in scaling.lines if line.needs_firewall and not has_firewall()}
    wanted = asked(scaling, [line for line in scaling.lines if line.name not in not_run], quick, counts)
    runs = {(count, line.words): [] for count, line in wanted}
    for number in range(rounds):
        for (count, more), told in runs.items():
            # Of two words with one key the programs take the first.
            command = [str(program), f"nodes={count}", *more, *scaling.words, *sizes]
            told += [told_by(command, RUN_SECONDS_MAX) for _ in range(1 if quick else scaling.runs)]
        say(f"round {number + 1} of {rounds}")
    points = [{"nodes": nodes,
               "lines": [{"name": line.name, **summary(values_of(line, runs[count, line.words]))}
                         for count, line in wanted if count == nodes]}
              for nodes in sorted({count for count, _ in wanted})]
    return {"question": scaling.name, "title": scaling.title, "unit": scaling.unit, "not_run": not_run, "points": points}
