# SPDX-License-Identifier: Apache-2.0
"""TCP connections are reset while they carry tells."""

import random

from catalog import FLOOD_MIB, KIB, MIXED_SIZES, scenario


@scenario("plain", "tls", "workers")
def resets_lose_no_tell_of_any_size(c):
    nodes = c.form(2)
    for sender, receiver in nodes, reversed(nodes):
        c.stream(sender, receiver, sizes=MIXED_SIZES, per_second=20_000)
        c.stream(sender, receiver, recipient="busy", per_second=20_000)  # a second recipient, between the fragments
    for i in range(c.pick(6, 50)):
        for stream in c.streams:
            stream.wait_delivered(len(MIXED_SIZES))
        nodes[i % 2].reset()
        if i % 3 == 2:
            nodes[i % 2].reset()  # the new connection, as early as possible
    c.check_unharmed()


def reset_with_a_backlog(c, sender, receiver, resets):
    """The receiver still has undelivered tells of the old connection when the new one starts."""
    receiver.call("cost", us=5)
    flood = c.stream(sender, receiver, recipient="busy")
    c.stream(receiver, sender, per_second=1000)  # a write notices the reset before the backlog has been read
    for i in range(resets):
        flood.wait_delivered(20_000)
        (sender, receiver)[i % 2].reset(bytes_min=64 * KIB)
    return flood


@scenario("plain", workers=True)
def resets_under_a_flood_keep_the_order(c):
    reset_with_a_backlog(c, *c.form(2), resets=c.pick(6, 30))
    c.check_unharmed()


@scenario("plain", "tls", workers=True)
def many_resets_lose_nothing_within_bounded_memory(c):
    a, b = c.form(2)
    c.stream(a, b, sizes=[KIB])
    c.stream(b, a, sizes=MIXED_SIZES)
    choices = random.Random(1)
    resets = c.pick(50, 1000)
    for done in range(resets):
        choices.choice((a, b)).reset(bytes_min=choices.randrange(16 * KIB, 1024 * KIB))
        c.facts["resets"] = done + 1
    c.check_unharmed()
    c.check_memory(FLOOD_MIB)
    broken = sum(node.metric("transport.links.broken") for node in (a, b))
    assert broken >= resets, f"{resets} resets broke only {broken} links"
