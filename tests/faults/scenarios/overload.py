# SPDX-License-Identifier: Apache-2.0
"""Applications that produce more than their recipients can handle."""

import time

from catalog import FLOOD_MIB, KIB, MIXED_SIZES, REPLY_SHARE_MIB, RETAINED_MIB, scenario


def flood_busy_handlers(c, nodes):
    """Each node floods a handler of the next one, which computes for 50 us per tell."""
    for node in nodes:
        node.call("cost", us=50)
    floods = [c.stream(*pair, recipient="busy") for pair in zip(nodes, nodes[1:] + nodes[:1])]
    for flood in floods:
        flood.wait_full()
    return floods


@scenario("plain", workers=True)
def busy_handlers_cause_no_alarm(c):
    floods = flood_busy_handlers(c, c.form(3))
    c.stay_healthy(c.pick(5, 45))
    for flood in floods:
        flood.wait_delivered()
    c.check_unharmed()


@scenario(workers=True)
def busy_handlers_cause_no_alarm_on_unix_sockets(c):
    c.same_host = True
    busy_handlers_cause_no_alarm(c)


@scenario("plain", workers=True)
def nodes_join_under_load(c):
    joiners = c.pick(2, 3)
    flood_busy_handlers(c, c.form(3, spare_hosts=joiners))
    for host in range(3, 3 + joiners):
        for stream in c.all_to_all(sizes=MIXED_SIZES, per_second=c.pick(2000, 10_000)):
            stream.wait_delivered(len(MIXED_SIZES))
        c.start(host)
        c.agree(timeout=25)
    c.check_unharmed()


@scenario("plain", workers=True)
def a_slow_recipient_does_not_delay_a_bystander(c):
    receiver, flooder, bystander = c.form(3)
    receiver.call("cost", us=4000)
    flood = c.stream(flooder, receiver, recipient="slow", sizes=[4 * KIB])
    flood.wait_full()
    # More than a receive window, so the bystander needs new credit. Its asks queue behind these tells.
    traffic = c.stream(bystander, receiver, sizes=[16 * KIB], per_second=500)
    for _ in range(c.pick(30, 150)):
        bystander.ask(receiver, count=1, reply_bytes=16, timeout=2)()
        time.sleep(0.1)
    traffic.wait_delivered()
    flood.wait_full()
    c.check_memory(2 * RETAINED_MIB + FLOOD_MIB)
    c.check_unharmed()


@scenario("plain", "tls", "workers")
def asks_with_large_replies_succeed_in_both_directions(c):
    a, b = c.form(2)
    # The replies to 4 000 asks exceed the memory limit, so buffering them all does not pass.
    for count in 1000, 4000:
        for pairs in [(a, b)], [(a, b), (b, a)]:
            for check in [asker.ask(to, count, reply_bytes=64 * KIB, timeout=20) for asker, to in pairs]:
                check()
    c.check_memory(REPLY_SHARE_MIB + FLOOD_MIB)
    c.check_no_alarm()
