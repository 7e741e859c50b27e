# SPDX-License-Identifier: Apache-2.0
"""The game of src/examples/game, with default settings."""

import demo_game
import muster_process as mp
from actor_cluster import Postgres, own_environment
from catalog import scenario


def game_command(c):
    c.cleanup.callback(mp.stop_all)
    return [*own_environment(), c.options.build / "src" / "examples" / "game" / "game", "--backend", c.options.backend,
            "--workers", str(c.workers), *c.io_loop_flags()]


@scenario("plain", tls=False, workers=True)
def the_game_loses_no_write_when_a_host_is_killed(c):
    demo_game.kill_a_host(game_command(c), c.log_dir, lambda text: c.facts.update(result=text))


@scenario(tls=False)
def the_game_ends_every_room_on_postgres_after_all_nodes_are_killed(c):
    """No message reaches the rooms afterwards, so only their reminders can end them."""
    server = Postgres(c).server

    def open_rooms():
        return int(server.sql("SELECT count(*) FROM muster_reminders"))

    game = demo_game.Game(game_command(c), c.log_dir, server.url)
    for address in game.addresses:
        game.start_host(address)
    game.start_gateway()
    game.play(matches=2)
    for address in game.addresses:
        game.kill_host(address)
    game.gateway.close()
    acknowledged = game.acknowledged()
    c.facts.update(joins=len(acknowledged), open_rooms=open_rooms())
    assert open_rooms() > 0
    lost = acknowledged - game.stored(open_rooms)
    assert not lost, f"acknowledged joins are in no profile: {sorted(lost)[:5]}"
