#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clusters of real processes under load and faults, and judges them from outside.

Prints a line per case and ends with "N passed, N failed". A case that the machine forbids prints
"not run: NAME (cause and cure)". The logs of a failed case stay in BUILD/tests/faults/logs.
A scenario with a release builds it from git history, unless a variable such as MUSTER_RELEASED_PREFIX_0_15_0 names it.
"""

import argparse
import collections
import contextlib
import functools
import io
import multiprocessing
import pathlib
import shutil
import signal
import sys
import tempfile
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "src" / "tools"),
                 *(str(ROOT / "tests" / folder) for folder in ("processes", "compat", "store"))]
sys.dont_write_bytecode = True
import released  # noqa: E402
from catalog import SCENARIOS  # noqa: E402
from cluster import Cluster  # noqa: E402
from machine import NotRun, standard_environment, uring_unavailable  # noqa: E402
from scenarios import bank, bootstrap, credentials, departures, links, outages, overload, partitions  # noqa: E402, F401
from scenarios import actors, entities, failover, game, gateways, resets, stored_actors, upgrade  # noqa: E402, F401
from scenarios import coroutines, mixed, store_outages  # noqa: E402, F401

SIDE_BY_SIDE_MAX = 12
WORKERS = 4  # of the variant "workers"
# By module. All other scenarios form the part "cluster".
PARTS = {**{module.__name__: "actors" for module in (actors, bank, store_outages, stored_actors)},
         **{module.__name__: "upgrade" for module in (mixed, upgrade)}}


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, help="meson build directory, configured with -Dtests=true")
    parser.add_argument("--backend", default="epoll", choices=("epoll", "uring"))
    parser.add_argument("--long", action="store_true", help="all scenarios at full length, with and without TLS")
    parser.add_argument("--tls", action="store_true", help="run every selected scenario with TLS only")
    parser.add_argument("--workers", type=int, metavar="N",
                        help="only the scenarios that support workers, with N of them in each node")
    parser.add_argument("--io-loops", type=int, default=0, metavar="N",
                        help="give N I/O loops to each node, except those of a release")
    parser.add_argument("--only", default="", metavar="TEXT[,TEXT..]", help="only cases whose name contains a TEXT")
    parser.add_argument("--part", choices=("cluster", "actors", "upgrade"), help="only this part of the suite")
    parser.add_argument("--build-release", action="store_true", help="build what the part 'upgrade' needs, and exit")
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="run each case N times")
    parser.add_argument("--list", action="store_true", help="print the selected cases and exit")
    options = parser.parse_args()
    if options.repeat < 1:
        parser.error("--repeat must be at least 1")
    if options.workers is not None and not 1 <= options.workers <= 256:
        parser.error("--workers must be 1 to 256")
    if not 0 <= options.io_loops <= 64:
        parser.error("--io-loops must be 0 to 64")
    cases, texts = all_cases(options), options.only.split(",")
    for text in texts:
        if not any(text in name for name in cases):
            parser.error(f"no case matches '{text}'; see --list and --list --long")
    options.cases = {name: case for name, case in cases.items() if any(text in name for text in texts)}
    if not options.list:
        if not options.build:
            parser.error("--build is required")
        options.build = options.build.resolve()
        options.load = options.build / "tests" / "faults" / "muster-load"
        options.actor_load = options.load.with_name("muster-actor-load")
        options.node = options.build / "src" / "tools" / "muster-node"
        for program in options.load, options.node:
            if not program.exists() and not options.build_release:
                parser.error(f"{program} is not built")
    return options


def all_cases(options):
    """Maps the name of each case to its scenario, whether it uses TLS, and its number of workers."""
    cases = {}
    for scenario in SCENARIOS:
        if (options.workers and not scenario.workers) or (options.tls and not scenario.tls):
            continue
        if options.part not in (None, PARTS.get(scenario.run.__module__, "cluster")):
            continue
        long_variants = ["plain", *["tls"] * scenario.tls, *["workers"] * scenario.workers]
        for variant in long_variants if options.long else scenario.short:
            tls = options.tls or variant == "tls"
            workers = options.workers or (WORKERS if variant == "workers" else 0)
            label = ("tls-workers" if tls else "workers") if workers else ("tls" if tls else "plain")
            backend = f"{options.backend}-io-loops" if options.io_loops else options.backend
            cases[f"faults/{backend}/{label}/{scenario.name}"] = scenario, tls, workers
    return cases


def run_case(options, name, scenario, tls, workers):
    """Prints the result, and returns "passed", "failed" or "not run"."""
    logs = options.load.parent / "logs"
    logs.mkdir(exist_ok=True)
    log_dir = pathlib.Path(tempfile.mkdtemp(prefix=f"{scenario.name}-", dir=logs))
    began = time.monotonic()
    with contextlib.closing(Cluster(options, log_dir, tls, workers)) as cluster:
        try:
            scenario.run(cluster)
        except NotRun as cause:
            cause.report(name)
            outcome = "not run"
        except Exception:
            print(f"FAILED {name}\n{traceback.format_exc()}{summary(cluster, began)}; logs are in {log_dir}")
            print(*cluster.describe(), sep="\n")
            return "failed"
        else:
            print(f"ok {name} ({summary(cluster, began)})")
            outcome = "passed"
    shutil.rmtree(log_dir)
    return outcome


def run_captured(options, name):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        return run_case(options, name, *options.cases[name]), output.getvalue()


def run_side_by_side(options, names):
    """Yields the outcomes. Leaving the pool early sends SIGTERM to its workers, which then clean up."""
    if not names:
        return
    with multiprocessing.get_context("fork").Pool(min(len(names), SIDE_BY_SIDE_MAX)) as pool:
        for outcome, output in pool.imap_unordered(functools.partial(run_captured, options), names):
            print(output, end="")
            yield outcome
        pool.close()
        pool.join()


def summary(cluster, began):
    return "; ".join([f"{time.monotonic() - began:.1f} s", *(f"{key}={value}" for key, value in cluster.facts.items())])


def main():
    options = parse_options()
    if options.list:
        print(*options.cases, sep="\n")
        return 0
    if options.build_release:
        for folder in released.MODULES:
            released.load_program(options, folder=folder)
        return 0
    standard_environment.enter()
    sys.stdout.reconfigure(line_buffering=True)
    # SystemExit unwinds through Cluster.close, which removes the namespaces as well as the processes.
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP:
        signal.signal(number, lambda received, _frame: sys.exit(128 + received))
    outcomes = collections.Counter()
    if options.backend == "uring" and (cause := uring_unavailable(options.node)):
        cause.report("faults/uring")
    else:
        idle = [name for name, (scenario, *_) in options.cases.items() if scenario.idle]
        for name, case in options.cases.items():
            if name not in idle:
                outcomes.update(run_case(options, name, *case) for _ in range(options.repeat))
        outcomes.update(run_side_by_side(options, idle * options.repeat))
    print(f"{outcomes['passed']} passed, {outcomes['failed']} failed")
    return 1 if outcomes["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
