# SPDX-License-Identifier: Apache-2.0
"""Partial partitions, and topologies that change as the resolver decides."""

import time

from catalog import scenario
from deployment import STABLE_AFTER, Deployment
from load_node import wait_until

LEAD = 0.2


def decision_time(d, since):
    """The earliest time at which the leader decides. Its resolver ticks once a second."""
    return d.nodes[0].events("UnreachableMember", since)[-1]["received_at"] + STABLE_AFTER


def break_link(d, a, b):
    """Returns the time of the cut, once the leader knows of it."""
    cut_at = time.monotonic()
    d.network.prepare_cuts(([a], [b]))()
    wait_until("the leader reports the broken link", lambda: d.nodes[0].events("UnreachableMember", cut_at))
    return cut_at


def before_the_decision(d, cut_at):
    wait_until("the decision is near", lambda: time.monotonic() >= decision_time(d, cut_at) - LEAD, 120, 0.01)


def at_the_vote(d, _cut_at):
    wait_until("the leader starts a vote", lambda: d.nodes[0].has_logged("cluster.sbr.vote"), 120, 0.001)


def swap(c, aim):
    """The leader bridges the two other nodes. Then it is cut off, and their link heals."""
    d = Deployment(c, 3).form()
    change = d.network.prepare_cuts(([0], [1, 2]))
    aim(d, break_link(d, 1, 2))
    change()
    d.wait_for_survivors()


def link_split(c, aim):
    """One link is broken. Then a partition leaves the leader in the minority."""
    d = Deployment(c, 5).form()
    change = d.network.prepare_cuts(([3], [4]), ([0, 1], [2, 3, 4]))
    aim(d, break_link(d, 3, 4))
    change()
    d.wait_for_survivors()


@scenario("plain", idle=True)
def a_swap_before_the_decision_leaves_at_most_one_cluster(c):
    swap(c, before_the_decision)


@scenario(idle=True)
def a_swap_at_the_vote_leaves_at_most_one_cluster(c):
    swap(c, at_the_vote)


@scenario("plain", idle=True)
def a_link_split_before_the_decision_leaves_at_most_one_cluster(c):
    link_split(c, before_the_decision)


@scenario(idle=True)
def a_link_split_at_the_vote_leaves_at_most_one_cluster(c):
    link_split(c, at_the_vote)


@scenario("plain", idle=True)
def a_broken_link_costs_one_of_its_ends(c):
    d = Deployment(c, 3).form()
    cut_at = break_link(d, 1, 2)
    assert d.wait_for_survivors() in ([0, 1], [0, 2])
    # If the resolver's waits change, the scenarios that aim at the decision would pass without hitting it.
    late = d.nodes[0].events("MemberDowned")[0]["received_at"] - decision_time(d, cut_at)
    c.facts["after_aim_s"] = round(late, 2)
    assert -1 < late < 5, f"decision_time() is off by {late:.1f} s"


@scenario("plain", idle=True)
def a_fully_connected_majority_survives_a_bridged_partition(c):
    d = Deployment(c, 7).form()
    d.network.prepare_cuts(([0, 1, 2], [4, 5, 6]))()
    assert d.wait_for_survivors() in ([0, 1, 2, 3], [3, 4, 5, 6])
