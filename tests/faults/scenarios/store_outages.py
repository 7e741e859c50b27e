# SPDX-License-Identifier: Apache-2.0
"""Steady tells to durable entities, while PostgreSQL is away for longer than a call to it waits."""

import collections
import signal
import time

import actor_checker as rules
from actor_cluster import ActorCluster
from catalog import scenario
from database_relay import RelayedPostgres
from load_node import require, wait_until

KEYS = 24
OUTAGE_SECONDS = 12  # above the timeouts of the store and of a turn


class Tallies(ActorCluster):
    def __init__(self, c, program=None):
        self.database = RelayedPostgres(c)
        super().__init__(c, "tallies", "--entity-store", self.database.location, program=program)
        self.client.call("send", group="tally", clients=KEYS)
        self.wait_for_commits()

    def wait_for_commits(self):
        self.wait_for_records("committed", keys=KEYS)

    def tells(self, event):
        return [(r.key, int(r.values[0])) for r in rules.of(self.records(), event)]

    def rerun(self):
        return {tell for tell, runs in collections.Counter(self.tells("ran")).items() if runs > 1}

    def stored(self):
        """Stops the client, and returns the tells that have taken effect."""
        self.wait_for_commits()
        self.client.call("stop", group="tally")
        lists = self.read("tally", KEYS)
        require("tells are repeated or out of order", [key for key, got in lists.items() if got != sorted(set(got))])
        return {(key, number) for key, numbers in lists.items() for number in numbers}

    def audit(self):
        stored = self.stored()
        require("accepted tells are lost", sorted(set(self.tells("told")) - stored)[:5])
        self.c.facts.update(told=len(stored), landed_without_reply=len(stored - set(self.tells("committed"))),
                            rerun=len(self.rerun()))

    def stop_without_database(self, node, direction):
        """Returns its exit code."""
        with self.database.losing(node, direction):
            time.sleep(0.5)
            node.signal(signal.SIGTERM)
            code = node.wait_event("stopped", timeout=130)["code"]
        node.kill()
        return code


@scenario(tls=False, workers=True)
def tells_outlast_a_crash_of_postgres(c):
    tallies = Tallies(c)
    tallies.database.server.kill()
    time.sleep(OUTAGE_SECONDS)
    tallies.database.server.start()
    tallies.audit()


@scenario("plain", tls=False, workers=True)
def tells_run_once_if_their_commit_lands_without_a_reply_and_their_host_leaves(c):
    """The first reply that is lost may be that of a poll, so it takes several attempts."""
    tallies = Tallies(c)
    for _ in range(5):
        victim = tallies.busiest_host("tally")
        code = tallies.stop_without_database(victim, "replies")
        assert code != 0, "the leave has dropped the after_commit actions of those turns, and exits with 0"
        tallies.wait_for_commits()
        committed = set(tallies.tells("committed"))
        last = dict(sorted(committed))
        if any(number < last[key] for key, number in set(tallies.tells("ran")) - committed):
            break
        tallies.start(victim.host)
    tallies.audit()
    assert c.facts["landed_without_reply"] > 0, "no commit has landed without a reply"


@scenario(tls=False, workers=True)
def tells_follow_the_shards_of_a_host_that_has_lost_postgres(c):
    tallies = Tallies(c)
    victim = tallies.busiest_host("tally")
    with tallies.database.losing(victim, "requests"):
        wait_until("the host withdraws", lambda: victim.status()["shards"] == 0, timeout=60)
        tallies.wait_for_commits()
    tallies.audit()
    assert c.facts["rerun"] > 0, "no tell has moved with its commit"


@scenario(tls=False)
def the_last_host_fails_its_stop_if_postgres_lacks_its_tells(c):
    tallies = Tallies(c)
    last, *others = tallies.hosts()
    for node in others:
        node.leave()
    tallies.wait_for_commits()
    with tallies.database.losing(last, "requests"):
        time.sleep(0.5)
        tallies.client.call("stop", group="tally")
        tallies.client.leave()
        last.signal(signal.SIGTERM)
        assert last.wait_event("stopped", timeout=130)["code"] != 0, "it has lost tells, and exits with 0"
    last.kill()
    assert "sharding.tells.uncommitted" in (c.log_dir / f"{last.name}.log").read_text(), "the loss is not logged"
