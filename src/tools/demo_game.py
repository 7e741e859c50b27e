# SPDX-License-Identifier: Apache-2.0
"""The demo's step with src/examples/game: a host is killed, and the stored profiles are compared with the replies."""

import contextlib
import pathlib
import signal
import sqlite3
import time
from typing import Any, Callable

import muster_process

mp: Any = muster_process  # it has no type annotations

HOSTS = 3
BOTS = 40
Seats = set[tuple[str, int]]  # player and room


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, f"not within 90 s: {what}"
        time.sleep(0.05)


class Game:
    """The processes of one game, with default settings. Each joins through the hosts that run."""

    def __init__(self, command: list[str], folder: pathlib.Path, store: str) -> None:
        self.command = command
        self.folder = folder
        self.store = store
        *self.addresses, self.gateway_address = (f"127.0.0.1:{port}" for port in mp.free_ports(HOSTS + 1))
        self.hosts: dict[str, Any] = {}  # by address
        self.gateway: Any = None

    def start(self, address: str, *flags: str) -> Any:
        seeds = [word for seed in self.hosts for word in ("--seed", seed)]
        joining = [*seeds, "--no-bootstrap"] if seeds else []
        command = [*self.command, "--listen", address, "--management-listen", "off", *joining, *flags]
        return mp.Node(command, f"game {address}", self.folder / f"game-{address}.log")

    def start_host(self, address: str) -> None:
        self.hosts[address] = self.start(address, "--entity-store", self.store)
        self.hosts[address].wait_event("up", timeout=60)

    def start_gateway(self) -> None:
        self.gateway = self.start(self.gateway_address, "--bots", str(BOTS))

    def kill_host(self, address: str) -> None:
        self.hosts.pop(address).close()

    def acknowledged(self, since: int = 0) -> Seats:
        return {(line["player"], line["room"]) for line in self.gateway.lines[since:] if line["event"] == "joined"}

    def play(self, matches: int) -> None:
        """Waits until every bot has joined this many further rooms."""
        mark = self.gateway.mark()

        def have_played() -> bool:
            players = [player for player, _ in self.acknowledged(mark)]
            return all(players.count(f"bot-{i}") >= matches for i in range(BOTS))

        wait_until(f"every bot joins {matches} rooms", have_played)

    def stop(self) -> None:
        """The gateway and the hosts leave."""
        for node in (self.gateway, *self.hosts.values()):
            node.signal(signal.SIGTERM)
            code = node.wait_exit(130)
            assert code == 0, f"{node.name} exited with {code} instead of 0"
            node.close()
        self.hosts.clear()

    def stored(self, open_rooms: Callable[[], int]) -> Seats:
        """The matches in the players' profiles, as a new cluster loads them once it has ended the open rooms."""
        assert not self.hosts
        self.start_host(self.addresses[0])
        wait_until("every room ends", lambda: open_rooms() == 0)
        self.start_gateway()
        seats: Seats = set()
        for name in (f"bot-{i}" for i in range(BOTS)):
            profile = self.gateway.wait_for(f"the profile of {name}",
                                            lambda line: line["event"] == "profile" and line["player"] == name)
            seats.update((name, room) for room in profile["rooms"])
        self.stop()
        return seats


def kill_a_host(command: list[str], folder: pathlib.Path, say: Callable[[str], None]) -> None:
    """Raises AssertionError unless every acknowledged join ends as a result in that player's stored profile."""
    file = folder / "game.db"

    def open_rooms() -> int:
        with contextlib.closing(sqlite3.connect(file, timeout=30)) as database:
            return int(database.execute("SELECT count(*) FROM muster_reminders").fetchone()[0])

    game = Game(command, folder, f"sqlite:{file}")
    for address in game.addresses:
        game.start_host(address)
    say(f"{HOSTS} hosts keep players, rooms and a matchmaker in SQLite")
    game.start_gateway()
    game.play(matches=3)  # a takeover waits longer in the first 6 s after a join
    say(f"{BOTS} bots play in {open_rooms()} rooms, which tick at 20 Hz")
    killed_at = time.monotonic()
    game.kill_host(game.addresses[0])
    say("SIGKILL for the oldest host, which runs the matchmaker")
    back = game.hosts[game.addresses[1]].wait_event("matchmaker", timeout=60)
    say(f"its keys were away for {back['received_at'] - killed_at:.1f} s")
    game.start_host(game.addresses[0])
    say("it has been restarted, and is Up")
    game.play(matches=1)
    say("every bot plays again")
    game.stop()
    acknowledged = game.acknowledged()
    say(f"all nodes have left; {open_rooms()} rooms are open")
    lost = acknowledged - game.stored(open_rooms)
    say("a new cluster has ended them by their reminders, and loaded the profiles")
    assert not lost, f"{len(lost)} of {len(acknowledged)} acknowledged joins are in no profile: {sorted(lost)[:5]}"
    say(f"no acknowledged write was lost: all {len(acknowledged)} joins have their result in a stored profile")
