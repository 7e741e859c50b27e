# SPDX-License-Identifier: Apache-2.0
"""The options of bench/run that belong to the benchmark `links`."""

import argparse
from pathlib import Path
from typing import Sequence

from . import NAME, ROUND_TRIPS_MS
from .driver import ROUNDS, Plan
from .emulation import RATES_MBIT
from .situations import PUBLISHED, SITUATIONS

_QUICK_ROUND_TRIPS_MS = (2.0,)


def add_to(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group(f"options of {NAME}")
    group.add_argument("--situation", action="append", default=[], choices=SITUATIONS, metavar="NAME",
                       help="this one, in place of the published ones; may be repeated: %(choices)s")
    group.add_argument("--round-trips", type=float, nargs="+", default=[], metavar="MS",
                       help=f"these round trips ({' '.join(f'{time:g}' for time in ROUND_TRIPS_MS)})")
    group.add_argument("--mbit", type=int, metavar="N",
                       help=f"the rate of the fastest links (default: what this host emulates, up to {RATES_MBIT[0]})")
    group.add_argument("--library", type=Path, metavar="FOLDER",
                       help="compile only the benchmark's programs, against this installed prefix or build directory")


def check(parser: argparse.ArgumentParser, words: argparse.Namespace, names: Sequence[str]) -> None:
    if (words.situation or words.round_trips or words.mbit) and NAME not in names:
        parser.error(f"--situation, --round-trips and --mbit apply only to {NAME}")
    if words.library and (list(names) != [NAME] or words.build):
        parser.error(f"--library needs --only {NAME}, and excludes --build")
    if not all(0.05 <= time <= 500 for time in words.round_trips):
        parser.error("--round-trips: use 0.05 to 500")
    if words.mbit is not None and not 10 <= words.mbit <= 100_000:
        parser.error("--mbit: use 10 to 100000")


def plan_of(words: argparse.Namespace) -> Plan:
    round_trips, rates = (_QUICK_ROUND_TRIPS_MS, RATES_MBIT[-1:]) if words.quick else (ROUND_TRIPS_MS, RATES_MBIT)
    wanted = words.situation or (SITUATIONS if words.quick else PUBLISHED)
    return Plan(situations=[name for name in SITUATIONS if name in wanted],
                round_trips_ms=sorted(set(words.round_trips or round_trips)),
                rates_mbit=[words.mbit] if words.mbit else rates,
                rounds=1 if words.quick else words.rounds or ROUNDS, quick=words.quick)
