# SPDX-License-Identifier: Apache-2.0
"""Clusters with nodes of release 0.2.0, which has no sessions, and of release 0.3.0."""

import checker
import released
from catalog import MIXED_SIZES, scenario
from load_node import require, wait_until
from scenarios.entities import Entities
from scenarios.resets import reset_with_a_backlog


@scenario()
def resets_do_not_reorder_the_tells_of_a_released_sender(c):
    sender, receiver = c.form(2, programs=[released.load_program(c.options.build)])
    flood = reset_with_a_backlog(c, sender, receiver, resets=10)  # after more, the release backs off for seconds
    flood.wait_delivered(20_000)
    flood.stop()
    flood.drain()
    flood.check(checker.at_most_once)
    c.facts.update(tells=flood.delivered(), lost=checker.missing(flood.sent(), flood.received()))
    c.agree()


def load_all_pairs(c):
    for stream in c.all_to_all(sizes=MIXED_SIZES, per_second=5000):
        stream.wait_delivered(len(MIXED_SIZES))
    c.stay_healthy(2)


@scenario()
def a_released_cluster_upgrades_under_load(c):
    old = c.form(3, programs=[released.load_program(c.options.build)] * 3)
    for node in old[2], old[0], old[1]:  # a new node joins an old leader, and an old node leaves a new leader
        load_all_pairs(c)
        affected = [s for s in c.streams if node in (s.sender, s.receiver) and not (s.sender.ended or s.receiver.ended)]
        for stream in affected:
            stream.wait_delivered()
            ranges = stream.received()["ranges"]
            assert [begin for begin, _ in ranges] == [0], f"{stream} lost tells between two members: {ranges[:3]}"
        node.leave()
        c.agree()
        for stream in affected:
            stream.stop()
            stream.check(checker.at_most_once)
        c.start(node.host)
        c.agree()
    load_all_pairs(c)
    for node in c.live():
        node.call("reset", bytes_min=0)  # on TCP this loses tells unless the upgraded nodes have sessions
    c.check_exactly_once([s for s in c.streams if s.sender not in old and s.receiver not in old])
    c.check_no_alarm()
    for node in c.nodes:
        assert node.metric("transport.frames.malformed") == 0, f"{node.name} received a malformed frame"


@scenario()
def a_released_cluster_upgrades_under_load_on_unix_sockets(c):
    c.same_host = True
    a_released_cluster_upgrades_under_load(c)


def load_everything(c):
    """Returns once every node has exchanged tells and asks with every other one, and with the entities."""
    for stream in c.all_to_all(sizes=MIXED_SIZES, per_second=1000):
        stream.wait_delivered(len(MIXED_SIZES))
    for node in c.live():
        node.call("keep_asking", in_flight=4)
        for other in c.live():
            node.ask(other, count=20, reply_bytes=1000, timeout=30)()
        goal = node.call("asks")["replied"] + 200
        wait_until(f"entities reply to {node.name}", lambda: replies_to(node)["replied"] >= goal)


def replies_to(node):
    asks = node.call("asks")
    require(f"asks of {node.name}", asks["failures"])
    return asks


def finish_asks(c, node):
    node.call("keep_asking", in_flight=0)
    wait_until(f"the asks of {node.name} end", lambda: replies_to(node)["in_flight"] == 0, timeout=60)
    c.facts["asks"] = c.facts.get("asks", 0) + replies_to(node)["replied"]


def replace_under_load(c, entities, node, program):
    """Only the asks of the leaver and the tells to its own actors stop first. All other traffic goes on."""
    finish_asks(c, node)
    for stream in c.streams:
        if stream.receiver is node:
            stream.stop()
            stream.drain()
    node.leave()
    c.agree()
    entities.start(node.host, program=program)
    require("asks", entities.settle()[:5])
    load_everything(c)


@scenario(workers=True)
def release_0_3_upgrades_and_rolls_back_with_entities(c):
    old, new = released.load_program(c.options.build, "0.3.0"), c.options.load
    entities = Entities(c, 3, state_bytes=10_000, program=old)
    load_everything(c)
    # Host 0 has the leader, and the oldest node coordinates the shards. Both roles pass in both directions.
    for host, program in (2, new), (0, new), (1, new), (1, old), (2, old), (0, old):
        replace_under_load(c, entities, next(node for node in c.live() if node.host == host), program)
    for node in c.live():
        finish_asks(c, node)
    c.check_exactly_once()
    entities.check()
    c.check_no_alarm()
    for node in c.nodes:
        for name in "transport.frames.malformed", "sharding.protocol.malformed":
            assert not node.query("metrics").get(name), f"{node.name} counts {name}"
