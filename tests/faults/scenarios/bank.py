# SPDX-License-Identifier: Apache-2.0
"""The bank of src/examples/bank, judged by its SQLite file."""

import contextlib
import fcntl
import os
import signal
import sqlite3
import struct
import time

import demo_bank
import muster_process as mp
from catalog import scenario
from demo_bank import call, leave
from load_node import wait_until
from machine import NotRun

WAL_WRITE_LOCK = 120  # the byte of the -shm file that a writer locks
FLOCK = struct.Struct("hhqqi4x")


@contextlib.contextmanager
def bank_program(c):
    """Ends the bank's processes afterwards."""
    program = c.options.build / "src" / "examples" / "bank" / "bank"
    if not program.exists():
        raise NotRun("the bank is not built; it needs SQLite, which src/tools/setup installs")
    if c.tls:
        raise NotRun("the bank has no TLS")
    try:
        yield program
    finally:
        mp.stop_all()


@scenario("plain")
def the_bank_stores_every_deposit_in_a_rolling_restart(c):
    with bank_program(c) as program:
        demo_bank.rolling_restart(program, c.log_dir, lambda text: c.facts.update(result=text))


@scenario("plain")
def the_bank_refuses_a_former_owner_and_restarts_above_its_token(c):
    with bank_program(c) as program:
        bank = demo_bank.Bank(program, c.log_dir)
        branch_address, teller_address = (f"127.0.0.1:{port}" for port in mp.free_ports(2))
        bank.start_branch(branch_address)
        teller = bank.start_teller(teller_address)
        assert call(teller, "deposit 7 5")["balance"] == 10_005
        assert "insufficient funds" in call(teller, "deposit 7 -10006")["error"]
        assert "no account" in call(teller, "deposit 1000000 1")["error"]
        assert "integer" in call(teller, "deposit 7 five")["error"]

        # As if another owner had claimed every shard, with an epoch far ahead of the clock.
        with contextlib.closing(sqlite3.connect(bank.ledger)) as ledger, ledger:
            ledger.execute("UPDATE fences SET epoch = epoch * 2")
        assert "another owner" in call(teller, "deposit 7 100")["error"]

        leave(teller)
        leave(bank.branches.pop(branch_address))
        bank.start_branch(branch_address)
        assert call(bank.start_teller(teller_address), "deposit 7 1")["balance"] == 10_006


def writer_of(ledger):
    """The process that holds the ledger's write lock, or 0."""
    with open(f"{ledger}-shm", "rb") as index:
        lock = fcntl.fcntl(index, fcntl.F_GETLK, FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, WAL_WRITE_LOCK, 1, 0))
    return FLOCK.unpack(lock)[4]


def freeze_in_a_transaction(branch, ledger):
    def is_caught():
        branch.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, branch.process.pid, os.WSTOPPED)
        if writer_of(ledger) == branch.process.pid:
            return True
        branch.signal(signal.SIGCONT)
        return False

    wait_until(f"{branch.name} is frozen with the write lock", is_caught, interval=0.01)


@scenario("plain")
def the_bank_outlasts_a_branch_that_freezes_with_the_lock(c):
    """The others remove the branch meanwhile. In the long freeze their claims of its shards also time out."""
    with bank_program(c) as program:
        bank = demo_bank.Bank(program, c.log_dir)
        *addresses, teller_address = (f"127.0.0.1:{port}" for port in mp.free_ports(4))
        for address in addresses:
            bank.start_branch(address)
        cents_before = bank.audit()[1]
        teller = bank.start_teller(teller_address)
        call(teller, "load 1000")
        frozen = bank.branches.pop(addresses[-1])
        freeze_in_a_transaction(frozen, bank.ledger)
        end = time.monotonic() + c.pick(25, 45)
        while time.monotonic() < end:
            assert all(branch.status() for branch in bank.branches.values())
            time.sleep(0.2)
        for address in bank.branches:
            assert "waiting for another process" in (c.log_dir / f"bank-{address}.log").read_text()
        frozen.close()
        wait_until("the others run all shards", timeout=60, condition=lambda: demo_bank.SHARDS == sum(
            branch.status()["shards"] for branch in bank.branches.values()))
        totals = call(teller, "stop")
        for account in range(20):
            assert "balance" in call(teller, f"deposit {account} 0")
        for node in teller, *bank.branches.values():
            leave(node)
        stored = bank.audit()[1] - cents_before
        c.facts.update(confirmed=totals["confirmed"], failed=totals["failed"], stored=stored)
        assert 0 < totals["confirmed"] <= stored <= totals["confirmed"] + totals["failed"]


@scenario("plain")
def the_branches_of_a_new_bank_start_together(c):
    """The test plays a branch that has just begun to create the file. SQLite refuses the others without waiting."""
    with bank_program(c) as program:
        bank = demo_bank.Bank(program, c.log_dir)
        addresses = [f"127.0.0.1:{port}" for port in mp.free_ports(3)]
        logs = [c.log_dir / f"bank-{address}.log" for address in addresses]
        with contextlib.closing(sqlite3.connect(bank.ledger, isolation_level=None)) as first:
            first.execute("BEGIN IMMEDIATE")
            branches = [mp.Node([program, "branch", bank.ledger, address, addresses[0]], address, log)
                        for address, log in zip(addresses, logs)]
            wait_until("all branches have met the lock", lambda: all("is locked" in log.read_text() for log in logs))
        for branch in branches:
            branch.wait_event("up", timeout=60)
        wait_until("all shards run", lambda: sum(branch.status()["shards"] for branch in branches) == demo_bank.SHARDS)
        assert bank.audit() == (1_000_000, 1_000_000 * 10_000)
