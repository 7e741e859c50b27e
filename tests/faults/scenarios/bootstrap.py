# SPDX-License-Identifier: Apache-2.0
"""Restarted seeds that cannot reach their cluster, or that the cluster cannot reach."""

import time

from catalog import scenario
from deployment import Deployment
from load_node import wait_until

SEED_TIMEOUT = 5
MERGED_WITHIN = 15


def restart_minority(d, minority):
    """Cuts these nodes off, and waits until they are downed, so that they start again. Returns the survivors."""
    majority = [i for i in d.all if i not in minority]
    d.network.prepare_cuts((minority, majority))()
    assert d.wait_for_survivors() == majority
    return majority


def stay_outside(d, i, seconds):
    """The node keeps running for this long, and does not bootstrap."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert d.members_seen_by(i) != {d.nodes[i].address}, f"node {i} has bootstrapped a second cluster"
        assert d.nodes[i].runs(), f"node {i} has exited"
        time.sleep(0.2)


def check_reunion(d, survivors):
    d.wait_for_cluster_of(d.all)
    assert d.never_downed() == survivors, "a node of the older cluster was downed"


def second_cluster_yields(c, count, seeds):
    """With bootstrap-expect 0, a new process of the first seed bootstraps when no other seed answers."""
    d = Deployment(c, count, seeds=seeds, bootstrap_expect=0).form()
    minority = range(count // 2)
    survivors = restart_minority(d, minority)
    for i in minority:
        d.nodes[i].close()
    for i in minority:
        d.start(i)
    d.wait_for_cluster_of(minority)
    later = [d.nodes[i] for i in minority]
    time.sleep(c.pick(0, 30))  # the survivors' attempts to reach the seeds may back off meanwhile
    d.network.prepare_cuts()()
    healed_at = time.monotonic()
    wait_until("the later cluster yields", lambda: all(node.downings() for node in later), MERGED_WITHIN)
    c.facts["yielded_after_s"] = round(time.monotonic() - healed_at, 1)
    check_reunion(d, survivors)


@scenario("plain", idle=True)
def a_cluster_of_restarted_seeds_yields_after_the_heal(c):
    second_cluster_yields(c, 5, seeds=2)


@scenario(idle=True)
def a_cluster_of_the_restarted_first_seed_yields_after_the_heal(c):
    second_cluster_yields(c, 3, seeds=3)


@scenario("plain", idle=True)
def bootstrap_expect_keeps_a_restarted_minority_from_bootstrapping(c):
    d = Deployment(c, 3, bootstrap_expect=2).form()
    survivors = restart_minority(d, [0])
    stay_outside(d, 0, c.pick(2, 6) * SEED_TIMEOUT)
    d.network.heal()
    check_reunion(d, survivors)


@scenario("plain", idle=True)
def a_rolling_update_with_stale_dns_keeps_one_cluster(c):
    d = Deployment(c, 3, dns=True).form()
    for i in c.pick((0,), (1, 0)):
        d.terminate(i)
        d.move(i)
        d.start(i)
        stay_outside(d, i, 2 * SEED_TIMEOUT)
        d.update_dns()
        d.wait_for_cluster_of(d.all)
