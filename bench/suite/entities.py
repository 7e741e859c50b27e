# SPDX-License-Identifier: Apache-2.0
"""The benchmark `entities`: what a tell, a rolling restart, a failover and many shards cost."""

import functools
from pathlib import Path
from typing import Callable

from . import series, spread
from .actors import Method
from .markdown import table
from .programs import RUN_SECONDS_MAX, machine, told_by
from .series import Result

NAME = "entities"
TITLE = "Sharded entities: tells, a rolling restart, failover, and the number of shards"
TARGETS = ("bench/actor_workloads", "bench/entity_tells", "bench/entity_moves", "bench/entity_costs")
PUBLISHED_TARGETS = TARGETS[2:]
_PUBLISHED = ("idle", "rolling", "early-crash-3", "early-freeze-3", "patient-freeze-3",
              "calm-early-freeze-3", "calm-patient-freeze-3")
_FAILOVER_AFTER_MS = {"early": 1500, "patient": 0}
_WAITING_ROUNDS = 3  # of the cases that mostly wait for a timeout
_SIDE = "muster"
SIGNALS = {"crash": "SIGKILL", "freeze": "SIGSTOP"}
HOSTS = (3, 10, 50)
CALM_SECONDS = 7  # longer than any wait that a join can cause


def _commands(method: Method) -> dict[str, list[str]]:
    """The program and arguments of each case. A quick run is small, and waits less for the resolver."""
    window = method.window_words
    actors, tells, moves, costs = TARGETS
    many = 10_000 if method.quick else 1_000_000

    def failover(verdict: str, mode: str, hosts: int) -> list[str]:
        return [moves, f"mode={mode}", f"hosts={hosts}", f"failover_after_ms={_FAILOVER_AFTER_MS[verdict]}",
                f"stable_after_ms={2000 if method.quick else 20_000}"]

    return {
        "actor-100k": [actors, f"actors={1000 if method.quick else 100_000}", *window],
        "entity-1m": [tells, f"actors={1000 if method.quick else 1_000_000}", *window],
        **{api: [tells, f"api={api}", "actors=1000", *window] for api in ("entities", "plain", "coroutine")},
        "turns": [costs, "mode=turns", f"count={many}"],
        "idle": [costs, "mode=idle", f"count={many}"],
        "timers-few": [costs, "mode=timers", f"count={many // 10}"],
        "timers": [costs, "mode=timers", f"count={many}"],
        "suspended-few": [costs, "mode=suspended", f"count={many // 100}"],
        "suspended": [costs, "mode=suspended", f"count={many // 10}"],
        "rolling": [moves, "mode=rolling", f"rate={1000 if method.quick else 100_000}",
                    f"keys={500 if method.quick else many}"],
        **{f"{verdict}-{mode}-{hosts}": failover(verdict, mode, hosts)
           for verdict in _FAILOVER_AFTER_MS for mode in SIGNALS for hosts in HOSTS
           if not method.quick or (mode, hosts) == ("freeze", 3)},
        **{f"calm-{verdict}-freeze-3": [*failover(verdict, "freeze", 3),
                                        f"calm_ms={100 if method.quick else 1000 * CALM_SECONDS}"]
           for verdict in _FAILOVER_AFTER_MS},
        "shards-1k": [moves, "mode=shards", "shards=1000"],
        "shards-10k": [moves, "mode=shards", "shards=10000"],
    }


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of entities.json."""
    hardware = machine()
    cells = {name: {_SIDE: functools.partial(told_by, [str(build / program), *words], RUN_SECONDS_MAX)}
             for name, (program, *words) in _commands(method).items() if name in _PUBLISHED or not method.published}
    rounds_max = {name: _WAITING_ROUNDS for name in cells if name.startswith(("patient", "calm"))}
    rounds_max["idle"] = 1  # the heap is the same every time
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": vars(method),
            **series.measure(cells, method.rounds, say, rounds_max)}


def details(result: Result) -> str:
    runs = result["runs"]

    def values(case: str, key: str) -> list[float]:
        return series.values(result, case, _SIDE, key)

    def ratios(case: str, base: str, key: str) -> list[float]:
        return spread.ratios(values(case, key), values(base, key))

    def row(what: str, figures: list[float], unit: str = "") -> list[str]:
        return [what, spread.cell(figures, f" {unit}".rstrip())]

    stable_after = max(values("patient-freeze-3", "stable_after_s"), default=0)
    settings = {"early": "`failover-after` 1.5 s", "patient": f"only `stable-after` {stable_after:.0f} s"}
    rows = [
        row("CPU per tell, a million entities", values("entity-1m", "cpu_ns_per_msg"), "ns"),
        row("The same, relative to `actor-100k`", ratios("entity-1m", "actor-100k", "cpu_ns_per_msg")),
        row("CPU per tell to `Entities`, 1 000 keys", values("entities", "cpu_ns_per_msg"), "ns"),
        row("A plain turn of an `Actor`, relative to that", ratios("plain", "entities", "cpu_ns_per_msg")),
        row("A coroutine turn, relative to that", ratios("coroutine", "entities", "cpu_ns_per_msg")),
        row("Allocations per 1 000 plain turns, with sending",
            [1000 * n for n in values("turns", "plain_allocations")]),
        row("The same for coroutine turns", [1000 * n for n in values("turns", "turn_allocations")]),
        row("An idle `Actor` beyond its fields, of a million", values("idle", "bytes_per_key"), "B"),
        row("A million timers: CPU per timer, with its entity's start", values("timers", "cpu_ns_per_key"), "ns"),
        row("The same, relative to 100 000", ratios("timers", "timers-few", "cpu_ns_per_key")),
        row("100 000 suspended turns: CPU per turn, with its entity's start",
            values("suspended", "cpu_ns_per_key"), "ns"),
        row("The same, relative to 10 000", ratios("suspended", "suspended-few", "cpu_ns_per_key")),
        row("Memory per suspended turn, with its entity", values("suspended", "bytes_per_key"), "B"),
        row("Rolling restart: longest delay of a message", values("rolling", "delay_ms_max"), "ms"),
        row("The same before the restart begins", values("rolling", "calm_delay_ms_max"), "ms"),
        row("Rolling restart: messages lost", values("rolling", "lost")),
        *(row(f"{signal} of one of {hosts} hosts with {setting}, right after a join, until all shards answer",
              values(case, "failover_s"), "s")
          for verdict, setting in settings.items() for mode, signal in SIGNALS.items() for hosts in HOSTS
          if (case := f"{verdict}-{mode}-{hosts}") in runs),
        *(row(f"SIGSTOP of one of 3 hosts with {setting}, {CALM_SECONDS} s after a join, until all shards answer",
              values(f"calm-{verdict}-freeze-3", "failover_s"), "s") for verdict, setting in settings.items()),
        row("CPU to start, spread and move 10 000 shards", values("shards-10k", "cpu_ms"), "ms"),
        row("The same, relative to 1 000 shards", ratios("shards-10k", "shards-1k", "cpu_ms")),
    ]
    measured = table(["Case", "Figure"], (cells for cells in rows if cells[1]))
    rounds = result["method"]["rounds"]
    method = f"Medians of {rounds} rounds, and of {min(rounds, _WAITING_ROUNDS)} for the cases that mostly wait."
    return "\n\n".join([method, measured, *series.notes(result)])
