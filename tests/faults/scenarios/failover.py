# SPDX-License-Identifier: Apache-2.0
"""failover-after: a dead host is replaced early, and short or general faults still cost no member."""

import signal
import time

from catalog import scenario
from deployment import Deployment
from load_node import require, wait_until
from scenarios import entities, outages, overload

SETTING = {"restarts": True}  # for muster-load, which then has the default of 3 s
SETTLE_SECONDS = 7  # after a stall, in which a failover takes longer


def replace_leader(c, fault):
    """No ask fails that is sent after the detection."""
    c.settings = SETTING
    hosts = entities.Entities(c, 3, per_second=1000)
    victim, *others = c.nodes
    began, mark = time.monotonic(), others[0].mark()
    fault(victim)
    others[0].wait_event("UnreachableMember", victim.address, since=mark)
    require("asks", hosts.ask_all(others[0])[:5])
    c.facts["failover_s"] = round(time.monotonic() - began, 2)
    log = c.log_dir / f"{others[0].name}.log"  # another thread of the node writes it
    wait_until("the log names an early decision", lambda: "trigger=early" in log.read_text())
    return hosts, victim


@scenario("plain", workers=True)
def failover_after_replaces_a_killed_leader(c):
    hosts, _ = replace_leader(c, lambda victim: victim.kill())
    hosts.check(may_lose=True)


@scenario(workers=True)
def failover_after_replaces_a_frozen_leader(c):
    hosts, victim = replace_leader(c, lambda victim: victim.signal(signal.SIGSTOP))
    victim.signal(signal.SIGCONT)
    victim.wait_event("stopped", timeout=90)
    victim.ended = True
    hosts.check(may_lose=True)


@scenario()
def failover_after_loses_no_member_to_a_flood(c):
    c.settings = SETTING
    overload.busy_handlers_cause_no_alarm(c)


@scenario()
def failover_after_is_turned_on_kept_and_turned_off_in_rolling_restarts(c):
    hosts = entities.Entities(c, 3)
    for settings in (SETTING, SETTING, {}):
        c.settings = settings
        for node in c.live():
            node.leave()
            hosts.start(node.host)
            require("asks", hosts.settle()[:5])
    hosts.check()


def deploy(c):
    d = Deployment(c, 5).form()
    d.keep_everybody(SETTLE_SECONDS)
    return d


def cut_in_stages(d, *stages):
    """Each stage is its seconds, and then its cuts."""
    for seconds, apply in [(seconds, d.network.prepare_cuts(*cuts)) for seconds, *cuts in (*stages, (0,))]:
        end = time.monotonic() + seconds
        apply()
        d.keep_everybody(end - time.monotonic())
    outages.check_recovery(d, SETTLE_SECONDS)


def freeze_in_stages(d, *stages):
    """Each stage is its seconds, and the nodes that are frozen in it."""
    for seconds, frozen in (*stages, (0, ())):
        for i, node in d.nodes.items():
            node.signal(signal.SIGSTOP if i in frozen else signal.SIGCONT)
        d.keep_everybody(seconds)
    outages.check_recovery(d, SETTLE_SECONDS)


@scenario(idle=True)
def failover_after_loses_no_member_to_a_short_cut_a_pause_or_a_broken_link(c):
    d = deploy(c)
    cut_in_stages(d, (1, ([3, 4], [0, 1, 2])))
    freeze_in_stages(d, (1, [0]))
    cut_in_stages(d, (10, ([0], [4])))


@scenario(idle=True)
def failover_after_loses_no_member_to_a_blackout_with_an_uneven_heal(c):
    cut_in_stages(deploy(c), (15, *(([i], range(i)) for i in range(5))), (4, ([0, 4], [1, 2, 3])))


@scenario(idle=True)
def failover_after_loses_no_member_to_a_freeze_of_all_nodes(c):
    freeze_in_stages(deploy(c), (25, range(5)), (5, [3, 4]))


@scenario(idle=True)
def failover_after_loses_no_member_to_a_loss_of_20_percent(c):
    d = deploy(c)
    for i in d.all:
        d.network.lose_packets(i, 20)
    d.keep_everybody(60)
    d.network.heal()
    outages.check_recovery(d, SETTLE_SECONDS)
