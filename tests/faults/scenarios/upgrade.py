# SPDX-License-Identifier: Apache-2.0
"""Clusters with nodes of release 5f064bc, which has no sessions."""

import checker
import released
from catalog import MIXED_SIZES, scenario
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
