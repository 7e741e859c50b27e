# SPDX-License-Identifier: Apache-2.0
"""Faults that must cost no member: short outages, freezes of all nodes, and packet loss."""

import signal
import time

from catalog import scenario
from deployment import STABLE_AFTER, Deployment

OUTAGE_HEADROOM = 2


def check_recovery(d, seconds):
    d.keep_everybody(seconds)
    d.wait_for_cluster_of(d.all)
    d.keep_everybody(0)


def outage(c, cuts, *flags):
    """Lasts 18 s. TCP's next retransmission, at 25 s, comes after the resolver's decision."""
    d = Deployment(c, 5, *flags).form()
    d.keep_everybody(c.pick(2, 11))
    cut, heal = d.network.prepare_cuts(*cuts), d.network.prepare_cuts()
    end = time.monotonic() + STABLE_AFTER - OUTAGE_HEADROOM
    cut()
    d.keep_everybody(end - time.monotonic())
    heal()
    assert d.nodes[0].events("UnreachableMember"), "the outage went unnoticed"
    check_recovery(d, c.pick(8, 30))


@scenario("plain", idle=True)
def a_blackout_that_ends_before_stable_after_costs_no_member(c):
    outage(c, [([i], range(i)) for i in range(5)])


@scenario("tls", idle=True)
def without_failover_after_a_partition_that_ends_before_stable_after_costs_no_member(c):
    outage(c, [([0, 1], [2, 3, 4])], "--failover-after", "off")


def staggered_freeze(c, count):
    """The others freeze once they have found the leader unreachable. The leader resumes last."""
    d = Deployment(c, count).form()
    d.keep_everybody(3)
    mark = d.nodes[1].mark()
    d.nodes[0].signal(signal.SIGSTOP)
    d.keep_everybody(1.5)
    d.nodes[1].wait_event("UnreachableMember", since=mark)
    for node in d.nodes.values():
        node.signal(signal.SIGSTOP)
    d.keep_everybody(c.pick(25, 45))
    for i in d.all[1:]:
        d.nodes[i].signal(signal.SIGCONT)
    d.keep_everybody(0.2)
    d.nodes[0].signal(signal.SIGCONT)
    check_recovery(d, STABLE_AFTER + 3)


@scenario(idle=True)
def a_freeze_of_both_nodes_costs_no_member(c):
    staggered_freeze(c, 2)


@scenario("plain", idle=True)
def a_freeze_of_all_three_nodes_costs_no_member(c):
    staggered_freeze(c, 3)


@scenario(idle=True)
def a_freeze_of_all_five_nodes_costs_no_member(c):
    staggered_freeze(c, 5)


def packet_loss(c, percent):
    """Returns the false alarms per minute at the node that reported the most."""
    d = Deployment(c, 7).form()
    for i in d.all:
        d.network.lose_packets(i, percent)
    began, seconds = time.monotonic(), c.pick(30, 120)
    d.keep_everybody(seconds)
    rate = max(len(node.events("UnreachableMember", began)) for node in d.nodes.values()) * 60 / seconds
    c.facts["alarms_per_minute"] = rate
    d.network.heal()
    check_recovery(d, c.pick(0, STABLE_AFTER))
    return rate


@scenario(idle=True)
def a_loss_of_20_percent_causes_few_alarms(c):
    # The target is a mean below one a minute. A two-minute sample of that mean rarely exceeds this limit.
    assert packet_loss(c, 20) <= 3


@scenario("plain", idle=True)
def a_loss_of_30_percent_costs_no_member(c):
    packet_loss(c, 30)


@scenario("tls")
def the_second_node_joins_without_an_alarm(c):
    d = Deployment(c, 2).form()
    d.keep_everybody(2)
    for i in c.pick((1,), (1, 0, 1, 0)):
        d.terminate(i)
        d.start(i)
        d.wait_for_cluster_of(d.all)
        d.keep_everybody(2)
    for node in c.nodes:
        assert not node.events("UnreachableMember"), f"{node.name} reports {node.events('UnreachableMember')[0]}"
