# SPDX-License-Identifier: Apache-2.0
"""A running cluster adopts the setting `defaults` node by node, keeps it through a change of release, and drops it."""

import collections
import signal
import time

import actor_checker as rules
import released
from actor_cluster import Postgres, Sqlite, own_environment
from catalog import scenario
from deployment import DeployedNode
from load_node import wait_until
from scenarios.stored_actors import GROUPS, KEYS, StoredLists
from scenarios.upgrade import replace_stored

DEFAULTS = "--defaults", "0.11"
FAILOVER_SECONDS = 3
EXIT_INCOMPATIBLE = 6

Version = collections.namedtuple("Version", "program flags")


class Rollout(StoredLists):
    """Starts as a cluster of the previous release, under load."""

    def __init__(self, c, database):
        self.previous = Version(released.load_program(c.options, folder="actor_load"), ())
        self.plain = Version(c.options.actor_load, ("--run-service",))
        self.with_defaults = Version(c.options.actor_load, (*self.plain.flags, *DEFAULTS, "--no-bootstrap"))
        self.previous_with_defaults = Version(self.previous.program, self.with_defaults.flags)
        # The stable-after of the short set would rule out failover-after.
        super().__init__(c, database, entity_type="reminded-lists", program=self.previous.program, stable_after="20s")

    def replace(self, version, *hosts):
        self.program, self.program_flags = version
        for host in hosts:
            replace_stored(self, host)
            self.check_failover_reports()
            self.check_nobody_is_downed()

    def check_failover_reports(self):
        without = [node for node in self.c.live() if DEFAULTS[0] not in node.command]
        reports = ([f"not in effect: {node.address} runs without failover-after" for node in without]
                   or [f"in effect, after {FAILOVER_SECONDS * 1000} ms"])
        for node in self.c.live():
            report = node.call("why")["failover_after"]
            assert report in ([""] if node in without else reports), f"{node.name} reports '{report}'"

    def nodes_that_logged(self, text):
        return [node.name for node in self.c.nodes if text in (self.c.log_dir / f"{node.name}.log").read_text()]

    def check_nobody_is_downed(self):
        for code in "cluster.down", "cluster.self_down":
            assert not (nodes := self.nodes_that_logged(f" {code} ")), f"{nodes} have logged {code}"


def adopt_and_drop(c, database):
    lists = Rollout(c, database)
    # Host 0 has the leader and host 3 the client. Each of them changes first in one round, and last in another.
    lists.replace(lists.with_defaults, 0, 2, 1, 3)
    lists.replace(lists.previous_with_defaults, 1, 0, 3, 2)
    lists.replace(lists.with_defaults, 2, 3, 0, 1)
    lists.replace(lists.plain, 3, 1, 2, 0)
    if c.options.long:
        lists.replace(lists.with_defaults, 2, 3, 0, 1)
        lists.replace(lists.previous, 1, 0, 3, 2)

    for group in GROUPS:
        lists.client.call("stop", group=group)
    lists.check(rules.nothing_fails)
    lists.check(rules.items_are_kept, lists.read("busy", KEYS) | lists.read("quiet", KEYS), ("told", "acknowledged"))
    lists.check_nobody_is_downed()
    lists.audit()


@scenario("plain", tls=False)
def defaults_are_adopted_and_dropped_on_one_sqlite_file(c):
    adopt_and_drop(c, Sqlite)


@scenario(workers=True)
def defaults_are_adopted_and_dropped_on_one_postgres(c):
    adopt_and_drop(c, Postgres)


@scenario("plain", tls=False)
def defaults_remove_a_frozen_node_early_only_once_all_nodes_have_them(c):
    lists = Rollout(c, Sqlite)
    lists.replace(lists.with_defaults, 0, 1, 3)
    leader = lists.hosts()[1]
    lists.database.freeze(lists.client)
    leader.wait_status("the client is unreachable", lambda status: status["unreachable"])
    time.sleep(2 * FAILOVER_SECONDS)
    lists.client.signal(signal.SIGCONT)
    lists.check_nobody_is_downed()
    lists.settle()

    lists.replace(lists.with_defaults, 2)
    victim = lists.hosts()[1]
    lists.database.freeze(victim)
    victim.ended = True
    lists.settle()
    for text in "trigger=early", " cluster.down ":
        wait_until(f"a log has '{text}'", lambda: lists.nodes_that_logged(text))
    lists.wait_for_all_keys()

    victim.kill()
    lists.program, lists.program_flags = lists.plain
    lists.audit()


@scenario("plain", tls=False)
def defaults_join_a_cluster_without_a_resolver_only_with_strategy_off(c):
    def start(host, *flags):
        name, address = f"node{len(c.nodes)}", c.addresses[host]
        command = [*own_environment(), c.options.node, "--listen", address, "--seed", c.addresses[0], "--rejoin",
                   "--backend", c.options.backend, "--management-listen", "off", *c.io_loop_flags(), *flags]
        c.nodes.append(DeployedNode(command, name, c.log_dir / f"{name}.log", address))
        return c.nodes[-1]

    c.make_hosts(3)
    members = [start(host, "--strategy", "off") for host in range(2)]
    c.agree(members)

    refused = start(2, *DEFAULTS)
    assert refused.wait_exit() == EXIT_INCOMPATIBLE, f"{refused.name} has exited with code {refused.process.returncode}"
    assert refused.has_logged("cluster.join.incompatible_configuration"), "the log does not give the reason"
    for member in members:
        assert not member.find(lambda line: line.get("address") == refused.address), f"{member.name} has admitted it"

    c.agree([*members, start(2, *DEFAULTS, "--strategy", "off")])
