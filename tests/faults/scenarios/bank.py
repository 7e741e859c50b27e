# SPDX-License-Identifier: Apache-2.0
"""The bank of src/examples/bank, judged by its SQLite file."""

import contextlib
import sqlite3

import demo_bank
import muster_process as mp
from catalog import scenario
from demo_bank import call, leave
from machine import NotRun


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
