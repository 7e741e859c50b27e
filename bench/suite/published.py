# SPDX-License-Identifier: Apache-2.0
"""The part of the suite that the documentation shows (`bench/run --published`).

Each of these benchmarks also leaves out some of its cases, by Method.published."""

from . import actors, bulk, clusters, durable, entities, instructions, io_loops, links, patterns, removal, round_trips
from . import ask_timeouts, awaited_tells, busy_peers
from .clusters import overview

# An even number, so that spread.py compares two equal halves.
ROUNDS = 12
WINDOW_MS = 1000

# What `bench/run --messages` measures.
MESSAGES = [round_trips.NAME, patterns.NAME, durable.NAME, io_loops.NAME, actors.NAME, bulk.NAME, entities.NAME,
            links.NAME, instructions.NAME, busy_peers.NAME, ask_timeouts.NAME, awaited_tells.NAME]
NAMES = [*MESSAGES, overview.NAME, clusters.NAME, removal.NAME]
