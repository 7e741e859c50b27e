# SPDX-License-Identifier: Apache-2.0
"""Hosts and clients of muster-actor-load, and the databases behind them."""

import collections
import contextlib
import fcntl
import os
import secrets
import signal
import sqlite3
import struct

import actor_checker
import postgres_server
from load_node import LoadNode, require, wait_until

SHARDS = 100
WAL_WRITE_LOCK = 120  # the byte of the -shm file that a writer locks
WAL_CHECKPOINT_LOCK = 121
FLOCK = struct.Struct("hhqqi4x")


def own_environment():
    """A command prefix that removes the variables which could point a node to another cluster or database."""
    return ["env", *(f"--unset={name}" for name in os.environ if name.startswith(("PG", "MUSTER_")))]


class ActorNode(LoadNode):
    def call(self, command, **arguments):
        return super().call(command, wait=90, **arguments)

    def query(self, _what):
        return {}  # it reports through the journal

    def leave(self):
        self.signal(signal.SIGTERM)
        code = self.wait_event("stopped", timeout=130)["code"]
        assert code == 0, f"{self.name} has left with code {code}"
        self.kill()

    def kill(self):
        self.ended = True
        self.close()

    def freeze(self):
        self.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)


class Sqlite:
    def __init__(self, c):
        self.file = c.log_dir / "entities.db"
        self.location = f"sqlite:{self.file}"

    def rows(self):
        with contextlib.closing(sqlite3.connect(self.file, timeout=30)) as database:
            rows = database.execute("SELECT key, version, state FROM muster_entities").fetchall()
        return {key.decode(): rest for key, *rest in rows}

    def number(self, query):
        with contextlib.closing(sqlite3.connect(self.file, timeout=30)) as database:
            return database.execute(query).fetchone()[0]

    def holder(self, offset=WAL_WRITE_LOCK):
        """The process that holds a lock of the log, or 0."""
        with open(f"{self.file}-shm", "rb") as index:
            lock = fcntl.fcntl(index, fcntl.F_GETLK, FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, offset, 1, 0))
        return FLOCK.unpack(lock)[4]

    def freeze_in_checkpoint(self, nodes):
        """Returns the node that was caught."""
        def catch():
            for node in nodes:
                if node.process.pid == self.holder(WAL_CHECKPOINT_LOCK):
                    node.freeze()
                    if node.process.pid == self.holder(WAL_CHECKPOINT_LOCK):
                        return True
                    node.signal(signal.SIGCONT)
            return False

        wait_until("a host is frozen in a checkpoint", catch, timeout=120, interval=0.001)
        return next(node for node in nodes if node.process.pid == self.holder(WAL_CHECKPOINT_LOCK))

    def freeze(self, node, with_lock=False):
        def is_caught():
            node.freeze()
            if (self.holder() == node.process.pid) == with_lock:
                return True
            node.signal(signal.SIGCONT)
            return False

        wait_until(f"{node.name} is frozen {'with' if with_lock else 'without'} the write lock",
                   is_caught, interval=0.01)


class Postgres:
    def __init__(self, c):
        self.server = c.cleanup.enter_context(postgres_server.Postgres())
        # A Unix socket reaches the server from every network namespace, so a node that is cut off can still write.
        self.location = (f"postgresql:///{postgres_server.DATABASE}?host={self.server.folder}&port={self.server.port}"
                         f"&user={postgres_server.USER}")

    def rows(self):
        text = self.server.sql("SELECT convert_from(key, 'UTF8'), version, md5(state) FROM muster_entities")
        return {key: rest for key, *rest in (line.split("|") for line in text.splitlines())}

    def number(self, query):
        return int(self.server.sql(query))

    @staticmethod
    def freeze(node):
        node.freeze()


class ActorCluster:
    """Three hosts and a client. The client is the youngest member, and hosts nothing."""

    def __init__(self, c, entity_type, *flags, namespaces=False, program=None):
        self.c = c
        self.program = program or c.options.actor_load  # of the nodes that start next
        self.entity_type = entity_type
        self.journal = c.log_dir / "journal"
        self.flags = [*flags, "--backend", c.options.backend, "--workers", str(c.workers), "--same-host", "off",
                      "--management-listen", "off", "--log-level", "info", "--journal", self.journal]
        if c.tls:
            secret = c.log_dir / "secret"
            secret.touch(0o600)
            secret.write_text(f"1 {secrets.token_hex(32)}")
            self.flags += ["--tls-secret", secret]
        else:
            self.flags.append("--insecure")
        c.make_hosts(5, namespaces)
        self.form()

    def form(self):
        for host in range(3):
            self.start(host)
        self.client = self.start(3, is_client=True)

    def start(self, host, entity_type=None, is_client=False):
        c, address, number = self.c, self.c.addresses[host], len(self.c.nodes)
        command = [*own_environment(), *(c.network.prefix(host) if c.network else ()),
                   self.program, *self.flags, "--listen", address,
                   *(c.io_loop_flags() if self.program == c.options.actor_load else ()),
                   "--process", str(number), "--type", entity_type or self.entity_type, *["--client"] * is_client,
                   *(word for node in c.live() for word in ("--seed", node.address)),
                   "--no-bootstrap" if c.live() else "--bootstrap-expect=0"]
        node = ActorNode(command, f"node{number}", c.log_dir / f"node{number}.log", host, address)
        node.number, node.is_client, node.program = number, is_client, self.program
        c.nodes.append(node)
        self.settle()
        return node

    def restart_all(self):
        nodes = self.c.live()
        for node in nodes:
            node.signal(signal.SIGKILL)
        for node in nodes:
            node.kill()
        self.form()

    def hosts(self):
        """The oldest first."""
        return [node for node in self.c.live() if not node.is_client]

    def settle(self):
        """Waits until the live nodes are the cluster, and every host has its share of the shards."""
        def is_spread():
            counts = [node.status()["shards"] for node in self.hosts()]
            return sum(counts) == SHARDS and min(counts) > 0

        self.c.agree(timeout=90)
        # A host that has crashed twice takes its share a minute later.
        wait_until("every shard runs", is_spread, timeout=60 + 60)

    def records(self):
        return actor_checker.parse(self.journal.read_text())

    def wait_for_records(self, event, keys):
        """Waits for a further record of this event for so many keys."""
        seen = set()
        with self.journal.open() as file:
            text = file.read().rpartition("\n")[2]

            def has_enough():
                nonlocal text
                text += file.read()
                seen.update(record.key for record in actor_checker.of(actor_checker.parse(text), event))
                text = text.rpartition("\n")[2]
                return len(seen) >= keys

            wait_until(f"{keys} keys have a new record '{event}'", has_enough, timeout=60)

    def busiest_host(self, group):
        """The host with the most entities of this group."""
        owners = {r.key: r.process for r in actor_checker.of(self.records(), "start") if r.key.startswith(group)}
        counts = collections.Counter(owners.values())
        return max(self.hosts(), key=lambda node: counts[node.number])

    def read(self, group, count):
        return self.client.call("read", keys=[f"{group}-{i}" for i in range(count)])["values"]

    def check(self, rule, *arguments):
        require(rule.__name__, rule(self.records(), *arguments)[:5])

    def count(self, *events):
        records = self.records()
        self.c.facts.update({event: len(actor_checker.of(records, event)) for event in events})
