# SPDX-License-Identifier: Apache-2.0
"""Sharded entities under load, while their nodes leave, die, freeze and block."""

import signal
import time

import entity_checker
from catalog import scenario
from load_node import require, wait_until

STABLE_AFTER = 20
LOAD_SECONDS = 0.5  # of steady load before each change


class Entities:
    """Every node hosts the entities and sends to all of them."""

    def __init__(self, c, nodes, shards=100, state_bytes=0, per_second=5000, program=None, first_program=None):
        self.c = c
        self.shards = shards
        self.settings = {"shards": shards, "state_bytes": state_bytes, "per_second": per_second}
        c.make_hosts(nodes + 1)
        for host in range(nodes):
            self.start(host, program=first_program if host == 0 and first_program else program)
        self.settle()
        time.sleep(LOAD_SECONDS)

    def start(self, host, seeds=None, program=None):
        node = self.c.start(host, program, seeds=seeds)
        node.call("host", sender=self.c.nodes.index(node), **self.settings)
        if not seeds:
            self.c.agree()
        return node

    def settle(self, nodes=None, timeout=30):
        """Waits until these nodes run all shards, each of them some, and asks all. Returns the failures."""
        nodes = nodes or self.c.live()

        def is_spread():
            counts = [node.call("shards")["running"] for node in nodes]
            return sum(counts) == self.shards and min(counts) > 0

        wait_until("every shard runs", is_spread, timeout)
        return [failure for node in nodes for failure in self.ask_all(node)]

    @staticmethod
    def ask_all(node):
        mark = node.mark()
        node.call("ask_entities")
        return node.wait_event("answers", timeout=60, since=mark)["failures"]

    def take_over_from(self, victim):
        """Waits for the takeover. The short set downs the victim instead of waiting for the resolver."""
        others = [node for node in self.c.live() if node is not victim]
        began = time.monotonic()
        if not self.c.options.long:
            others[0].wait_event("UnreachableMember", victim.address)
            others[0].call("down", address=victim.address)
        self.c.agree(others)
        return others, began

    def check(self, may_lose=False):
        for node in self.c.live():
            node.call("stop_entities")
        # An ask follows the tells of its sender, so its reply shows that they have arrived.
        require("asks at rest", self.settle()[:5])
        reports = [node.query("report")["entities"] for node in self.c.nodes]
        self.c.facts.update(messages=sum(sum(report["queued"]) for report in reports),
                            moves=len(entity_checker.successions(reports)))
        require("ownership", entity_checker.one_owner(reports)[:5])
        require("state", entity_checker.state_is_kept(reports, may_lose)[:5])
        require("delivery", entity_checker.delivery(reports, may_lose)[:5])


def leave_with_state(c, shards, state_bytes):
    entities = Entities(c, 2, shards, state_bytes)
    c.nodes[0].leave()
    entities.check()


@scenario("plain", workers=True)
def entities_keep_their_state_when_a_node_leaves(c):
    leave_with_state(c, shards=100, state_bytes=100_000)


@scenario("tls", workers=True)
def entities_keep_large_states_when_a_node_leaves(c):
    leave_with_state(c, shards=40, state_bytes=1_000_000)


@scenario("plain", workers=True)
def entities_lose_nothing_when_two_nodes_leave_together(c):
    entities = Entities(c, 4, state_bytes=10_000)
    for node in c.nodes[:2]:
        node.send("leave")
    for node in c.nodes[:2]:
        node.leave()
    entities.check()


@scenario("plain", "workers")
def entities_lose_nothing_in_a_rolling_restart(c):
    entities = Entities(c, 3, per_second=c.pick(20_000, 200_000))
    for node in c.live():
        node.leave()
        entities.start(node.host)
        require("asks", entities.settle()[:5])
        time.sleep(LOAD_SECONDS)
    entities.check()


def outlive(c, entities, victim, resume):
    """The others take over, and then the victim resumes with a backlog of messages for its shards."""
    others, began = entities.take_over_from(victim)
    # This node has not seen the removal.
    others.append(entities.start(len(c.nodes), seeds=[others[0].address]))
    c.agree(others)
    entities.settle(others, timeout=STABLE_AFTER + 30)
    c.facts["takeover_s"] = round(time.monotonic() - began, 1)
    resume()
    victim.wait_event("stopped", timeout=90)
    victim.ended = True
    entities.check(may_lose=True)


@scenario("plain", workers=True)
def entities_of_a_frozen_node_never_run_twice(c):
    entities = Entities(c, 3)
    victim = c.nodes[0]
    victim.signal(signal.SIGSTOP)
    outlive(c, entities, victim, resume=lambda: victim.signal(signal.SIGCONT))


@scenario(workers=True)
def entities_of_a_blocked_loop_never_run_twice(c):
    """The node's other threads go on, and one of them keeps calling runs()."""
    entities = Entities(c, 3)
    victim = c.nodes[0]
    victim.send("block")
    outlive(c, entities, victim, resume=lambda: victim.signal(signal.SIGUSR1))


@scenario(workers=True)
def entities_of_a_killed_node_start_elsewhere(c):
    entities = Entities(c, 3)
    victim = c.nodes[0]
    victim.kill()
    entities.take_over_from(victim)
    entities.check(may_lose=True)


def kill_a_bystander(c):
    """Kills the coordinator of five hosts. It stays a member until the scenario downs it."""
    entities = Entities(c, 5, per_second=1000)
    victim = c.nodes[0]
    orphans = victim.call("shards")["running"]
    victim.kill()
    for node in c.live():
        node.wait_event("UnreachableMember", victim.address)
    return entities, victim, orphans


def check_only_orphans_are_lost(c, entities, orphans):
    entities.check(may_lose=True)
    reports = [node.query("report")["entities"] for node in c.nodes]
    lost = {tenure["shard"] for report in reports for tenure in report["tenures"] if tenure["origin"] == "lost"}
    assert len(lost) == orphans, f"{len(lost)} shards were lost, and the dead node had {orphans}"


@scenario("plain", workers=True)
def entities_move_off_a_leaver_beside_a_dead_member(c):
    entities, victim, orphans = kill_a_bystander(c)
    leaver, *others = c.live()
    leaver.send("leave")
    wait_until("the others run the leaver's shards",
               lambda: sum(node.call("shards")["running"] for node in others) == entities.shards - orphans,
               timeout=STABLE_AFTER / 2)
    if not c.options.long:
        others[0].call("down", address=victim.address)
    leaver.wait_event("stopped", timeout=STABLE_AFTER + 40)
    leaver.ended = True
    c.agree()
    check_only_orphans_are_lost(c, entities, orphans)


@scenario(workers=True)
def entities_answer_a_joiner_beside_a_dead_member(c):
    entities, victim, orphans = kill_a_bystander(c)
    joiner = entities.start(len(c.nodes), seeds=[c.live()[0].address])
    wait_until("the joiner has routes to the running shards", lambda: joiner.call("shards")["unrouted"] <= orphans,
               timeout=STABLE_AFTER / 2)
    entities.take_over_from(victim)
    check_only_orphans_are_lost(c, entities, orphans)
