# SPDX-License-Identifier: Apache-2.0
"""Measures a table in rounds. A row is a *case*, and a column is a *side*, such as a library.

Each round runs every cell once, so the rounds of a cell are spread over the whole run, and the sides of a case run
back to back. Every second round runs the sides in reverse order. A cell's first failed run is repeated. After a second
one the cell has no figure, and the others go on."""

from typing import Any, Callable, Mapping, Optional, Sequence

from .programs import Failed

Run = dict[str, Any]  # the line that a program prints
Result = dict[str, Any]
Cells = Mapping[str, Mapping[str, Callable[[], Run]]]  # by case and side


class Fastest:
    """Tries every tuning of a peer in the first round, and keeps the fastest."""

    def __init__(self, run: Callable[[str], Run], tunings: Sequence[str]) -> None:
        self._run = run
        self._tunings = tunings

    def __call__(self) -> Run:
        runs = ({**self._run(tuning), "tuning": tuning} for tuning in self._tunings)
        fastest = max(runs, key=lambda run: float(run["msgs_per_s"]))
        self._tunings = [fastest["tuning"]]
        return fastest


def measure(cells: Cells, rounds: int, say: Callable[[str], None]) -> Result:
    """Returns "runs" by case and side, and a line for each run that was "repeated" and each cell that "failed"."""
    runs: dict[str, dict[str, list[Run]]] = {case: {side: [] for side in sides} for case, sides in cells.items()}
    repeated: dict[str, str] = {}
    failed: list[str] = []

    def attempt(case: str, side: str) -> Optional[Run]:
        name = f"{case}, {side}"
        while True:
            try:
                return cells[case][side]()
            except (Failed, OSError, ValueError) as error:
                line = f"{name}: {error}"
            say(line)
            if name in repeated:
                failed.append(line)
                return None
            repeated[name] = line

    for number in range(rounds):
        say(f"round {number + 1} of {rounds}")
        for case in cells:
            for side in list(runs[case])[::-1 if number % 2 else 1]:
                if (run := attempt(case, side)) is None:
                    del runs[case][side]
                else:
                    runs[case][side].append(run)
    return {"runs": runs, "repeated": list(repeated.values()), "failed": failed}


def values(result: Result, case: str, side: str, key: str) -> list[float]:
    """One for each round. Empty if the cell was not measured."""
    return [run[key] for run in result["runs"].get(case, {}).get(side, [])]


def notes(result: Result) -> list[str]:
    """The paragraphs that report what went wrong."""
    count = len(result["repeated"])
    repeated = [f"Runs that failed and were repeated: {count}."] if count else []
    return [*repeated, *(f"Failed: {line}" for line in result["failed"])]
