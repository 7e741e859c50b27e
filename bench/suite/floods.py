# SPDX-License-Identifier: Apache-2.0
"""The benchmark `floods`: whether this build has the rates of a baseline, in alternating pairs of runs."""

import functools
import statistics
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Sequence

from . import baselines, messages, paired, series, spread
from .baselines import BASELINE, OWN, Baseline
from .markdown import figure, table
from .method import Method, method_sentence
from .programs import machine, told_by
from .series import Result, Run

NAME = "floods"
TITLE = "The rates of floods, relative to those of --baseline"
# Rates differ more between processes than within one, so many short runs say more than a few long ones.
PAIRS = 36
WINDOW_MS = 300

_WORKLOADS, _ENTITIES, _PATTERNS = messages.PROGRAM, "bench/entity_tells", "bench/patterns"


@dataclass(frozen=True)
class Flood:
    words: tuple[str, ...]
    file: str = _WORKLOADS
    rate_key: str = "msgs_per_s"
    backend: str = "uring"


_PATTERN = functools.partial(Flood, file=_PATTERNS, rate_key="ops_per_s")
_TWO_NODES = ("nodes=2", "workers=1")
FLOODS = {
    "actor-1k": Flood(("actors=1000",)),
    "threads-1k": Flood(("actors=1000", "threads=4")),
    "ask-1k": Flood(("actors=1000", "asks=1000")),
    "peers-ask-1k": Flood(("actors=1024", *messages.ASKS_TO_PEERS)),
    "peers-ask-1k-epoll": Flood(("actors=1024", *messages.ASKS_TO_PEERS), backend="epoll"),
    "awaited-struct-1k": Flood((*messages.AWAITED_STRUCT, "actors=1000")),
    "coroutine-1k": Flood((*messages.COROUTINES, "actors=1000")),
    "suspend-1k": Flood((*messages.COROUTINES, "suspend=1", "actors=1000")),
    "awaited-ask-1": Flood((*messages.COROUTINES, "asks=1")),
    "awaited-ask-256": Flood((*messages.COROUTINES, "asks=256", "actors=1000")),
    "tls-1-mib": Flood((*messages.ZERO_COPY, "tls=1", f"payload={1 << 20}")),
    "zero-copy-1-mib": Flood((*messages.ZERO_COPY, f"payload={1 << 20}")),
    "entity-1k": Flood(("actors=1000",), _ENTITIES),
    "ring-1": _PATTERN(("pattern=ring", "flight=1", "actors=1000", *_TWO_NODES)),
    "ring-1k": _PATTERN(("pattern=ring", "flight=1000", "actors=1000", *_TWO_NODES)),
    "pairs-1k": _PATTERN(("pattern=pairs", "flight=1000", "actors=1", *_TWO_NODES)),
    **{f"worker-{label}": Flood(("workers=1", f"payload={size}"))
       for label, size in (("4-kib", 4 << 10), ("64-kib", 64 << 10), ("1-mib", 1 << 20))},
}


def targets(names: Sequence[str]) -> list[str]:
    """The programs of these floods, or of all. Not every program compiles against an old baseline."""
    return sorted({FLOODS[name].file for name in names or FLOODS})


def measure(build: Path, method: Method, say: Callable[[str], None], baseline: Baseline,
            names: Sequence[str]) -> Result:
    """Returns the content of floods.json. Without `names` it measures all floods."""
    def run(folder: Path, flood: Flood) -> Run:
        command = [str(folder / flood.file), f"backend={flood.backend}", *flood.words, *method.window_words]
        return told_by(command, method.seconds_max)

    hardware = machine()
    folders = baselines.folders(build, baseline)
    cells = {name: {side: functools.partial(run, folder, FLOODS[name]) for side, folder in folders.items()}
             for name in names or FLOODS}
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": method.described,
            "baseline": baseline.described, **series.measure(cells, method.rounds, say)}


def _row(result: Result, name: str) -> list[str]:
    own, other = (series.values(result, name, side, FLOODS[name].rate_key) for side in (OWN, BASELINE))
    rates = [f"{figure(statistics.median(values), 3)}/s" if values else "" for values in (own, other)]
    ratios = spread.ratios(own, other)
    if not ratios:
        return [name, *rates, "", "", "", "failed"]
    found = paired.compare(ratios)
    interval = " to ".join(f"{end:.3f}" for end in found.interval or ())
    return [name, *rates, f"{found.median:.3f}", interval, f"{found.won} of {found.pairs}", found.verdict]


def details(result: Result) -> str:
    head = ["Flood", *baselines.headings(result).values(), "Median ratio", f"{100 * paired.CONFIDENCE:.0f} % interval",
            "Pairs won", "Verdict"]
    return "\n\n".join([method_sentence(result), table(head, (_row(result, name) for name in result["runs"])),
                        *series.notes(result)])
