# SPDX-License-Identifier: Apache-2.0
"""The benchmark `durable`: asks that change stored entities, on a private PostgreSQL."""

from dataclasses import replace
from pathlib import Path
from typing import Callable

from . import store
from .actors import Method

NAME = "durable"
TITLE = "Durable asks on PostgreSQL"

_PROGRAM = "bench/durable_asks"
TARGETS = (_PROGRAM,)
# A client's ask waits for a whole batch, and a window must hold many of those.
_WINDOW_FACTOR = 4

CASES = {
    "save": "`co_await save()`, all keys",
    "save-hot": "`co_await save()`, one key",
    "durable": "`DurableActor`, all keys",
    "durable-hot": "`DurableActor`, one key",
    "payment": "`DurableActor`, payments between all keys",
    "idempotent": "`DurableActor`, idempotent asks with their expiry",
    "single": "`DurableActor`, a single client",
    "plain": "plain SQL, all keys",
    "plain-hot": "plain SQL, one key",
    "plain-payment": "plain SQL, payments in one statement",
    "plain-idempotent": "plain SQL, idempotent updates with their expiry",
    "plain-single": "plain SQL, a single client",
}
RATIOS = (
    ("Rate of updates: `DurableActor` to plain SQL", "durable", "plain"),
    ("Rate of payments: `DurableActor` to plain SQL", "payment", "plain-payment"),
    ("Rate of idempotent asks: `DurableActor` to plain SQL", "idempotent", "plain-idempotent"),
    ("Rate of one key: `DurableActor` to plain SQL", "durable-hot", "plain-hot"),
    ("Rate of a single client: `DurableActor` to plain SQL", "single", "plain-single"),
    ("Rate of one key: `DurableActor` to `co_await save()`", "durable-hot", "save-hot"),
    ("Time: a payment to an update of a `DurableActor`", "durable", "payment"),
    ("Time: an idempotent ask to an update of a `DurableActor`", "durable", "idempotent"),
)


def measure(build: Path, method: Method, say: Callable[[str], None]) -> store.Result:
    """Returns the content of durable.json. Raises rounds.Failed."""
    longer = replace(method, window_ms=_WINDOW_FACTOR * method.window_ms)
    return {**store.measure(build, longer, say, _PROGRAM, CASES), "question": NAME, "title": TITLE}


def details(result: store.Result) -> str:
    return store.details(result, CASES, RATIOS)
