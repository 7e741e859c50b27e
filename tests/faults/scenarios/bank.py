# SPDX-License-Identifier: Apache-2.0
"""Payments between durable accounts. Every run ends with a crash of all nodes, and audits what the database has."""

import signal
import time

import actor_checker
import bank_checker
from actor_cluster import ActorCluster, Sqlite
from bank_checker import ACCOUNTS
from catalog import scenario
from database_relay import RelayedPostgres
from load_node import require, wait_until

NO_FAILOVER = "--failover-after", "off"
# The other rows are kept replies, which are due after an hour.
UNHANDLED = "SELECT count(*) FROM muster_reminders WHERE due < {:.0f}"


class Bank(ActorCluster):
    def __init__(self, c, database, *flags, program=None):
        self.database = database(c)
        super().__init__(c, "bank", "--entity-store", self.database.location, *flags, namespaces=c.options.long,
                         program=program)
        self.outage_seconds = c.pick(1, 15)  # the long one outlasts the timeouts of the store and of a turn

    def endure(self, *faults):
        self.send()
        for fault in faults:
            self.c.facts["last_fault"] = fault.__name__
            fault(self)
            self.wait_for_payments()
        self.restart_all()
        query = UNHANDLED.format((time.time() + 60) * 1000)
        wait_until("all sends and reminders are handled", lambda: self.database.number(query) == 0, 120, interval=0.5)
        self.count("acknowledged", "declined", "failed")
        self.check(bank_checker.payments_take_effect_once, self.read("account", ACCOUNTS))

    def send(self):
        self.client.call("send", group="account", clients=2 * ACCOUNTS)
        self.wait_for_payments()

    def wait_for_payments(self):
        self.wait_for_records("acknowledged", keys=ACCOUNTS)

    def replace_oldest(self, fault, repair=None):
        victim = self.hosts()[0]
        fault(victim)
        victim.ended = True
        self.settle()
        if repair:
            self.wait_for_payments()
            repair(victim)
            victim.wait_event("stopped", timeout=90)
        victim.kill()
        self.start(victim.host)


def kill(bank):
    bank.replace_oldest(lambda victim: victim.kill())


def freeze(bank):
    bank.replace_oldest(bank.database.freeze, lambda victim: victim.signal(signal.SIGCONT))


def partition(bank):
    """The host that is cut off still reaches the database."""
    c = bank.c
    bank.replace_oldest(lambda victim: c.network.cut([victim.host], [n.host for n in c.live() if n is not victim]),
                        lambda _victim: c.network.heal())


def roll(bank):
    before = len(bank.records())
    for _ in range(bank.c.pick(1, 3)):
        bank.replace_oldest(lambda victim: victim.leave())
    if bank.c.options.long:  # the short set shares its machine, where an ask may time out
        require("rolling restart", actor_checker.nothing_fails(bank.records()[before:])[:5])


def stop_all(bank):
    for node in bank.c.live():
        node.leave()
    bank.form()
    bank.send()


def kill_all(bank):
    bank.restart_all()
    bank.send()


def cut_database(bank, direction="requests"):
    with bank.database.losing(bank.hosts()[0], direction):
        time.sleep(bank.outage_seconds)


def lose_replies(bank):
    cut_database(bank, "replies")


def kill_without_replies(bank):
    """The host dies with one write that has committed, and with later turns that have not."""
    def fault(victim):
        with bank.database.losing(victim, "replies"):
            time.sleep(0.5)
            victim.kill()

    bank.replace_oldest(fault)


def crash_database(bank):
    bank.database.server.kill()
    time.sleep(bank.outage_seconds)
    bank.database.server.start()


OF_NODES = roll, kill, freeze, partition, stop_all, kill_all
OF_DATABASE = kill_without_replies, lose_replies, crash_database, cut_database


@scenario("workers", tls=False)
def a_bank_on_sqlite_keeps_every_cent(c):
    Bank(c, Sqlite).endure(*c.pick((roll, freeze), OF_NODES))


@scenario("workers", tls=False)
def a_bank_on_postgres_keeps_every_cent(c):
    Bank(c, RelayedPostgres).endure(*c.pick((), OF_NODES), *OF_DATABASE)


@scenario(tls=False, workers=True)
def a_bank_on_postgres_keeps_every_cent_without_failover_after(c):
    Bank(c, RelayedPostgres, *NO_FAILOVER).endure(*OF_NODES, *OF_DATABASE)
