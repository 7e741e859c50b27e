# SPDX-License-Identifier: Apache-2.0
"""The benchmark `durable`: asks that change stored entities, on a private PostgreSQL."""

from pathlib import Path
from typing import Callable, NamedTuple

from . import bars, spread, store
from .actors import Method
from .markdown import table
from .store import Result

NAME = "durable"
TITLE = "Durable operations a second, on PostgreSQL"

_PROGRAM = "bench/durable_asks"
TARGETS = (_PROGRAM,)
_OWN, _PLAIN = "muster", "plain SQL"


class Case(NamedTuple):
    label: str
    own: str  # this and the next are keys of the program's line
    plain: str


CASES = (
    Case("updates of random keys", "durable", "plain"),
    Case("payments between random keys", "payment", "plain-payment"),
    Case("updates of one key", "durable-hot", "plain-hot"),
    Case("updates by a single client", "single", "plain-single"),
    Case("idempotent updates, with their expiry", "idempotent", "plain-idempotent"),
    Case("`co_await save()`, random keys", "save", "plain"),
    Case("`co_await save()`, one key", "save-hot", "plain-hot"),
)


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of durable.json. Raises rounds.Failed."""
    words = [f"warmup_ms={method.warmup_ms}", f"all={not method.published:d}"]
    measured = store.measure(build, method, say, _PROGRAM, 2 * len(CASES), words)
    return {**measured, "question": NAME, "title": TITLE}


def _measured(result: Result) -> list[tuple[str, list[float], list[float]]]:
    rates = result["rates"]
    return [(case.label, rates[case.own], rates[case.plain]) for case in CASES if case.own in rates]


def panels(result: Result) -> list[bars.Panel]:
    return [bars.Panel(f"{label.replace('`', '')} (more is better)", "/s", {_OWN: own, _PLAIN: plain}, [_OWN])
            for label, own, plain in _measured(result)]


def details(result: Result) -> str:
    rows = ([label, spread.cell(own, "/s"), spread.cell(plain, "/s"), spread.cell(spread.ratios(own, plain), digits=2)]
            for label, own, plain in _measured(result))
    return f"{store.method_sentence(result)}\n\n{table(['Case', _OWN, _PLAIN, 'Ratio within a round'], rows)}"
