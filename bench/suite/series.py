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


def parts(result: Result) -> list[Result]:
    """The result itself, and then the earlier ones whose other cases it has kept. Each case is in only one."""
    return [{key: value for key, value in result.items() if key != "earlier"}, *result.get("earlier", [])]


def completed(partial: Result, earlier: Result) -> Result:
    """`partial` with the cases of `earlier` that it lacks, which keep their method, build and machine."""
    kept = ({**part, "runs": {case: sides for case, sides in part["runs"].items() if case not in partial["runs"]}}
            for part in parts(earlier))
    return {**partial, "earlier": [part for part in kept if part["runs"]]}


def values(result: Result, case: str, side: str, key: str) -> list[float]:
    """One for each round. Empty if the cell was not measured."""
    return [run[key] for part in parts(result) for run in part["runs"].get(case, {}).get(side, [])]


def notes(result: Result) -> list[str]:
    """The paragraphs that report what went wrong."""
    count = len(result["repeated"])
    repeated = [f"Runs that failed and were repeated: {count}."] if count else []
    return [*repeated, *(f"Failed: {line}" for line in result["failed"])]
