# SPDX-License-Identifier: Apache-2.0
"""One end of a session goes away while tells are waiting."""

import checker
from catalog import KIB, scenario
from cluster import UNCONFIRMED
from load_node import wait_until


def build_backlog(c, sender, receiver, cost_us):
    """Returns a stopped stream with a full queue: about 500 tells, each of which takes `cost_us` to handle."""
    receiver.call("cost", us=cost_us)
    stream = c.stream(sender, receiver, recipient="busy", sizes=[16 * KIB])
    stream.wait_delivered(100)
    stream.wait_full()
    stream.stop()
    return stream


@scenario("plain", "tls")
def a_graceful_leave_delivers_all_tells(c):
    nodes = c.form(3)
    receiver = nodes[1]
    for leaver in nodes[2], nodes[0]:  # an ordinary member, then the leader
        # The backlog takes longer than the leave, and much less than transport_shutdown_timeout.
        stream = build_backlog(c, leaver, receiver, cost_us=1500)
        assert stream.delivered() < stream.sent()["queued"], "the backlog was gone before the leave"
        leaver.leave()
        stream.check(checker.exactly_once)
        c.agree()
    c.check_unharmed()


@scenario("plain")
def tells_to_a_killed_receiver_are_counted_as_unconfirmed(c):
    sender, _, receiver = c.form(3)
    stream = build_backlog(c, sender, receiver, cost_us=4000)
    receiver.kill()
    if not c.options.long:
        sender.call("down", address=receiver.address)  # instead of waiting for the resolver
    c.agree()
    unconfirmed = wait_until("the sender reports unconfirmed tells", lambda: sender.metric(UNCONFIRMED))
    c.facts.update(missing=checker.missing(stream.sent(), stream.received()), unconfirmed=unconfirmed)
    assert c.facts["missing"] > 0, "the backlog was gone before the kill"
    stream.check(checker.loss_is_reported, unconfirmed)
    assert unconfirmed < stream.sent()["queued"], "no tell was ever confirmed"
    c.check_no_alarm(failed=[receiver])
