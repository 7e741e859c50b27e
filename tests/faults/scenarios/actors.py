# SPDX-License-Identifier: Apache-2.0
"""Entities that await, without a store, while their hosts join, leave, die, freeze and change their release."""

import collections
import signal

import actor_checker as rules
from actor_cluster import ActorCluster
from catalog import scenario
from load_node import wait_until

ACCOUNTS = 1000
LISTS = 24
ROOMS = 30  # at a time, for each client


@scenario("plain", workers=True)
def actors_pay_each_other_through_joins_and_leaves(c):
    cluster = ActorCluster(c, "accounts")
    cluster.client.call("send", group="account", clients=100)
    cluster.wait_for_records("paid", keys=ACCOUNTS // 2)
    free_host = 4
    for _ in range(c.pick(4, 20) // 2):
        cluster.start(free_host)
        cluster.wait_for_records("paid", keys=ACCOUNTS // 2)
        oldest = cluster.hosts()[0]
        oldest.leave()
        cluster.settle()
        cluster.wait_for_records("paid", keys=ACCOUNTS // 2)
        free_host = oldest.host
    cluster.client.call("stop", group="account")
    cluster.count("paid", "start")
    cluster.check(rules.nothing_fails)
    cluster.check(rules.exact_balances, cluster.read("account", ACCOUNTS))


def unfinished_turns(cluster):
    records = cluster.records()
    turns = collections.Counter(r.process for r in rules.of(records, "begin"))
    turns.subtract(r.process for r in rules.of(records, "end"))
    return turns


def freeze_in_turns(cluster, node):
    """Each of its loops may still end one turn when it wakes, so more must be open."""
    def is_caught():
        node.freeze()
        if unfinished_turns(cluster)[node.number] > max(cluster.c.workers, 1):
            return True
        node.signal(signal.SIGCONT)
        return False

    wait_until(f"{node.name} is frozen in its turns", is_caught)


@scenario("workers")
def actors_run_one_turn_at_a_time_through_a_leave_a_freeze_and_a_crash(c):
    cluster = ActorCluster(c, "lists")

    def replace(victim):
        victim.ended = True
        cluster.settle()
        cluster.wait_for_records("acknowledged", keys=LISTS)

    cluster.client.call("send", group="list", clients=LISTS)
    cluster.wait_for_records("acknowledged", keys=LISTS)
    leaver = cluster.busiest_host("list")
    leaver.leave()
    replace(leaver)
    cluster.start(leaver.host)
    cluster.client.call("stop", group="list")
    cluster.check(rules.nothing_fails)
    cluster.check(rules.items_are_kept, cluster.read("list", LISTS), ("told", "acknowledged"))

    cluster.client.call("send", group="list", clients=LISTS)
    cluster.wait_for_records("acknowledged", keys=LISTS)
    frozen = cluster.busiest_host("list")
    freeze_in_turns(cluster, frozen)
    replace(frozen)
    frozen.signal(signal.SIGCONT)
    frozen.wait_event("stopped", timeout=90)

    killed = cluster.busiest_host("list")
    freeze_in_turns(cluster, killed)
    killed.kill()
    replace(killed)
    cluster.client.call("stop", group="list")
    cluster.count("begin", "start")
    cluster.check(rules.one_turn_at_a_time, {frozen.number: max(c.workers, 1)})
    unfinished = unfinished_turns(cluster)
    assert unfinished[frozen.number] and unfinished[killed.number], f"a fault met no turn: {unfinished}"


@scenario("plain", workers=True)
def actors_gain_a_field_in_a_rolling_upgrade_and_lose_it_in_the_rollback(c):
    """Clients of both releases play throughout."""
    cluster = ActorCluster(c, "rooms-1")
    clients = {"old": cluster.client, "new": cluster.start(4, "rooms-2", is_client=True)}
    for group, client in clients.items():
        client.call("send", group=group, clients=ROOMS)
    release_of = {node.number: 1 for node in cluster.hosts()}
    for release in 2, 1:
        for node in cluster.hosts():
            cluster.wait_for_records("scored", keys=ROOMS // 2)
            node.leave()
            cluster.settle()
            release_of[cluster.start(node.host, f"rooms-{release}").number] = release
        cluster.wait_for_records("ended", keys=2 * ROOMS)
    for group, client in clients.items():
        client.call("stop", group=group)

    def have_ended():
        records = cluster.records()
        return {r.key for r in rules.of(records, "played")} <= {r.key for r in rules.of(records, "ended")}

    cluster.check(rules.nothing_fails)
    wait_until("every room ends", have_ended, interval=0.5)
    cluster.count("ended", "scored")
    cluster.check(rules.rooms_end)

    moves, last = set(), {}
    for record in rules.of(cluster.records(), "start"):
        moves.add((last.get(record.key), release_of[record.process]))
        last[record.key] = release_of[record.process]
    assert {(1, 2), (2, 1)} <= moves, f"no state has moved between the releases in both directions: {moves}"
    assert any(r.values[1] != "0" for r in rules.of(cluster.records(), "ended")), "no room has got a bonus"
