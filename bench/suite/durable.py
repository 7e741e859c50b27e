# SPDX-License-Identifier: Apache-2.0
"""The benchmark `durable`: asks that change stored entities, beside plain SQL, on a private PostgreSQL."""

import sys
from pathlib import Path
from typing import Callable

from . import spread
from .markdown import table
from .method import Method, method_sentence
from .programs import RUN_SECONDS_MAX, machine, told_by
from .series import Result

NAME = "durable"
TITLE = "Durable turns a second on PostgreSQL, beside plain SQL"
_PROGRAM = "bench/durable_asks"
TARGETS = (_PROGRAM,)
_WITH_SERVER = Path(__file__).resolve().parents[2] / "tests/store/postgres_server.py"
PLAIN_SQL = "plain SQL"

MANY_CLIENTS, ONE_CLIENT = "1 000 clients update random keys", "One client updates random keys"
# The keys of muster and of plain SQL in the program's line.
_CASES = {MANY_CLIENTS: ("durable", "plain"), "1 000 clients pay between random keys": ("payment", "plain-payment"),
          "250 clients update one key": ("durable-hot", "plain-hot"), ONE_CLIENT: ("single", "plain-single")}


def measure(build: Path, method: Method, say: Callable[[str], None]) -> Result:
    """Returns the content of durable.json. Each round runs every case once, on one server. Raises Failed."""
    say("the database is in the temporary directory; TMPDIR chooses another disk")
    hardware = machine()
    words = [f"keys={1000 if method.quick else 10_000}", f"rounds={method.rounds}", *method.window_words]
    # Each side of a case can take longer than its window, and may wait for seconds before and after it.
    seconds = RUN_SECONDS_MAX + method.rounds * 2 * len(_CASES) * (1 + 2 * method.window_ms / 1000)
    found = told_by([sys.executable, "-B", str(_WITH_SERVER), str(build / _PROGRAM), *words], seconds)
    return {"question": NAME, "title": TITLE, "machine": hardware, "method": method.described, "rates": found}


def rates(result: Result, case: str) -> list[list[float]]:
    """The rounds of muster, and those of plain SQL."""
    return [result["rates"][key] for key in _CASES[case]]


def details(result: Result) -> str:
    def row(case: str) -> list[str]:
        own, plain = rates(result, case)
        return [case, spread.cell(own, "/s"), spread.cell(plain, "/s"), spread.cell(spread.ratios(own, plain))]

    return f"{table(['Workload', 'muster', PLAIN_SQL, 'Ratio'], map(row, _CASES))}\n\n{method_sentence(result)}"
