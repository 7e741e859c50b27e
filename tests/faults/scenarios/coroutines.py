# SPDX-License-Identifier: Apache-2.0
"""A recipient that is a coroutine, and awaits a timer in each call."""

import checker
from catalog import KIB, scenario
from load_node import wait_until

CALLS_MAX = 16  # of load/recipients.hpp
# The stream outlasts the leaver, so its last tells are never sent.
DROP_REASONS = "unconfirmed", "link_ended", "unreachable", "refused", "other_incarnation", "quarantined"


def check_open_calls(receiver):
    most = receiver.query("report")["open_calls_max"]
    assert most == CALLS_MAX, f"{receiver.name} had up to {most} open calls, and not {CALLS_MAX}"


@scenario("workers")
def coroutine_calls_lose_nothing_when_connections_break(c):
    receiver, flooder, bystander = c.form(3)
    receiver.call("cost", us=1000)
    flood = c.stream(flooder, receiver, recipient="awaiting", sizes=[KIB, 16, 16 * KIB, 400])
    flood.wait_full()
    for i in range(c.pick(4, 30)):
        flood.wait_delivered(1000)
        bystander.ask(receiver, count=10, reply_bytes=16, timeout=5)()
        (flooder, receiver)[i % 2].reset(bytes_min=64 * KIB)
    c.check_unharmed()
    check_open_calls(receiver)


@scenario("plain", workers=True)
def a_leave_finishes_the_coroutine_calls_of_confirmed_tells(c):
    sender, bystander, leaver = c.form(3)
    leaver.call("cost", us=20_000)  # so its full mailbox takes over a second
    stream = c.stream(sender, leaver, recipient="awaiting", sizes=[16 * KIB])
    stream.wait_full()
    leaver.reset(bytes_min=64 * KIB)
    stream.wait_delivered(100)
    bystander.ask(leaver, count=10, reply_bytes=16, timeout=5)()
    stream.wait_full()
    before = stream.delivered()
    leaver.leave()
    stream.stop()
    c.agree()

    def dropped():
        return sum(sender.metric(f"transport.tells.dropped.{reason}") for reason in DROP_REASONS)

    missing = checker.missing(stream.sent(), stream.received())
    wait_until(f"the sender counts all {missing} unhandled tells as dropped", lambda: dropped() >= missing)
    c.facts.update(handled_during_leave=stream.delivered() - before, missing=missing, dropped=dropped())
    assert c.facts["handled_during_leave"] > CALLS_MAX, "the backlog was gone before the leave"
    stream.check(checker.loss_is_reported, dropped())
    check_open_calls(leaver)
    c.check_no_alarm()
