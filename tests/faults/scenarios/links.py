# SPDX-License-Identifier: Apache-2.0
"""Links that are slow or drop large packets, in network namespaces."""

from catalog import KIB, scenario
from load_node import wait_until

STALLED = "transport.links.stalled"


def stay_healthy_and_deliver(c, seconds):
    """A node must not keep its heartbeats on time by sending no tells. Expects tells of 1 KiB."""
    before = [stream.delivered() for stream in c.streams]
    c.stay_healthy(seconds)
    delivered = [stream.delivered() - count for stream, count in zip(c.streams, before)]
    c.facts["kbit_per_stream"] = [count * KIB * 8 // 1000 // seconds for count in delivered]
    for stream in c.streams:
        stream.wait_delivered()


def heal_and_check(c):
    for stream in c.streams:
        stream.stop()
    c.network.heal()
    c.check_unharmed()


@scenario("plain")
def flooded_slow_links_cause_no_alarm(c):
    for node in c.form(3, namespaces=True):
        c.network.throttle(node.host, kbit=1000)
    for flood in c.all_to_all(sizes=[KIB]):
        flood.wait_full()
    stay_healthy_and_deliver(c, c.pick(8, 80))
    heal_and_check(c)


@scenario("plain")
def a_link_throttled_during_a_flood_costs_no_member(c):
    a, b, _ = c.form(3, namespaces=True)
    c.network.throttle(b.host, kbit=100_000)
    floods = c.stream(a, b, sizes=[KIB]), c.stream(b, a, sizes=[KIB])
    for flood in floods:
        flood.wait_delivered(5000)  # the sender has adapted to the fast link
    c.network.throttle(b.host, kbit=1000)
    # Bytes sent at the old rate fill the link's queue, and can delay the side channel beyond the detector's patience.
    c.tolerate_alarms(seconds=4)
    stay_healthy_and_deliver(c, c.pick(5, 40))
    heal_and_check(c)


@scenario("tls")
def an_mtu_black_hole_is_reported_and_causes_no_alarm(c):
    nodes = c.form(3, namespaces=True)
    for stream in c.all_to_all(sizes=[64, 8 * KIB], per_second=100):
        stream.wait_delivered(2)
    before = {node: node.metric(STALLED) for node in nodes}
    for node in nodes:
        c.network.drop_large_packets(node.host, bytes_max=1400)
    c.stay_healthy(c.pick(4, 40))  # the long run exceeds stable-after and half_open_timeout, but not session_timeout
    wait_until(f"{STALLED} rises", lambda: any(node.metric(STALLED) > before[node] for node in nodes), timeout=10)
    c.facts["stalled"] = [node.metric(STALLED) for node in nodes]
    heal_and_check(c)
