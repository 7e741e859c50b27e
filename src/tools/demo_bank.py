# SPDX-License-Identifier: Apache-2.0
"""The demo's step with src/examples/bank: a rolling restart under load, and an audit of the SQLite file."""

import contextlib
import pathlib
import sqlite3
import time
from typing import Any, Callable

import muster_process

mp: Any = muster_process  # it has no type annotations

BRANCHES = 3
SHARDS = 100
DEPOSITS_PER_SECOND = 5000


class Bank:
    """The processes of one bank. Each joins through the branches that run."""

    def __init__(self, program: str, folder: pathlib.Path) -> None:
        self.program = program
        self.folder = folder
        self.ledger = folder / "bank.db"
        self.branches: dict[str, Any] = {}  # by address

    def start(self, name: str, address: str, *role: str) -> Any:
        node = mp.Node([self.program, *role, address, *self.branches], name, self.folder / f"bank-{address}.log")
        node.wait_event("up", timeout=60)
        return node

    def start_teller(self, address: str) -> Any:
        return self.start("the teller", address, "teller")

    def start_branch(self, address: str) -> list[int]:
        """Returns the shards of each branch, once the new one has its share."""
        self.branches[address] = self.start(f"branch {address}", address, "branch", str(self.ledger))
        deadline = time.monotonic() + 30
        while True:
            shards = [int(branch.status()["shards"]) for branch in self.branches.values()]
            if sum(shards) == SHARDS and min(shards) > 0:
                return shards
            assert time.monotonic() < deadline, f"the branches run {shards} of {SHARDS} shards"
            time.sleep(0.02)

    def audit(self) -> tuple[int, int]:
        """The number of accounts, and their cents."""
        with contextlib.closing(sqlite3.connect(self.ledger)) as ledger:
            accounts, cents = ledger.execute("SELECT count(*), sum(balance) FROM accounts").fetchone()
        return accounts, cents


def call(node: Any, line: str) -> Any:
    mark = node.mark()
    node.send(line)
    return node.wait_event(line.split()[0], timeout=70, since=mark)


def leave(node: Any) -> None:
    node.process.stdin.close()
    code = node.wait_exit(70)
    assert code == 0, f"{node.name} exited with {code} instead of 0"
    node.close()


def rolling_restart(program: str, folder: pathlib.Path, say: Callable[[str], None]) -> None:
    """Raises AssertionError unless every deposit was confirmed, and is in the ledger once."""
    bank = Bank(program, folder)
    *addresses, teller_address = (f"127.0.0.1:{port}" for port in mp.free_ports(BRANCHES + 1))
    for address in addresses:
        shards = bank.start_branch(address)
    accounts, cents_before = bank.audit()
    say(f"{BRANCHES} branches run {shards} shards; SQLite holds {accounts} accounts")
    teller = bank.start_teller(teller_address)
    call(teller, f"load {DEPOSITS_PER_SECOND}")
    say(f"a teller sends {DEPOSITS_PER_SECOND} one-cent deposits per second")
    for number, address in enumerate(addresses, 1):
        leave(bank.branches.pop(address))
        say(f"branch {number} has handed over its shards and exited")
        say(f"branch {number} is back with {bank.start_branch(address)[-1]} shards")
    totals = call(teller, "stop")
    for node in (teller, *bank.branches.values()):
        leave(node)
    lost = totals["confirmed"] - (bank.audit()[1] - cents_before)
    say(f"{totals['confirmed']} deposits confirmed, {totals['failed']} failed, {lost} lost; "
        f"longest pause {totals['longest_wait_ms']} ms")
    assert totals["confirmed"] > 0 and totals["failed"] == 0 and lost == 0, "not every deposit was stored once"
