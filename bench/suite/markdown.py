# SPDX-License-Identifier: Apache-2.0
"""Tables, figures and generated blocks of Markdown pages."""

import math
import re
from typing import Iterable, Sequence


def figure(value: float, digits: int = 3) -> str:
    """Rounds to significant digits and groups thousands: 0.0421, 12.3, 2 110."""
    rounded = float(f"{value:.{digits}g}")
    decimals = max(0, digits - 1 - math.floor(math.log10(abs(rounded)))) if rounded else 0
    return f"{rounded:,.{decimals}f}".replace(",", " ")


def _line(cells: Sequence[str]) -> str:
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join([_line(head), "|" + "---|" * len(head), *map(_line, rows)])


def replace_rows(page: str, name: str, subjects: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """In the table of the block NAME, puts `rows` in place of those that begin with one of `subjects`."""
    before, start, rest = page.partition(f"<!-- bench: {name} -->\n")
    block, end, after = rest.partition("<!-- bench: end -->")
    lines = block.split("\n")
    beginnings = tuple(f"| {subject}" for subject in subjects)
    first = next((index for index, line in enumerate(lines) if line.startswith(beginnings)), None)
    if first is None:
        raise ValueError(f"expected a row '{subjects[0]}' in the block {name}")
    lines[first:] = [*map(_line, rows), *(line for line in lines[first:] if not line.startswith(beginnings))]
    return before + start + "\n".join(lines) + end + after


def replace_block(page: str, name: str, content: str) -> str:
    """Replaces the lines between `<!-- bench: NAME -->` and the next `<!-- bench: end -->`."""
    start, end = f"<!-- bench: {name} -->\n", "<!-- bench: end -->"
    block = re.compile(f"{re.escape(start)}(?:(?!<!-- bench:).)*{re.escape(end)}", re.DOTALL)
    replaced, count = block.subn(lambda _: f"{start}\n{content}\n\n{end}", page)
    if count != 1:
        raise ValueError(f"expected one block from {start.strip()} to {end}, found {count}")
    return replaced


_BLOCK = re.compile(r"(?P<content><!-- bench: (?!end ).*?\n\n)(?P<origin>Measured on [^\n]*\n\n)?"
                    r"(?=<!-- bench: end -->)", re.DOTALL)


def _with_origins(page: str, *, repeats: bool) -> str:
    """Writes the line "Measured on .." in every block, or only in those for which it differs from the block before."""
    previous = ""

    def rewritten(block: re.Match[str]) -> str:
        nonlocal previous
        origin = block["origin"] or previous
        shown = origin if repeats or origin != previous else ""
        previous = origin
        return block["content"] + shown

    return _BLOCK.sub(rewritten, page)


def replace_measured_block(page: str, name: str, content: str, origin: str) -> str:
    """As replace_block. `origin` is a line "Measured on ..", which also holds for the blocks up to the next one."""
    complete = replace_block(_with_origins(page, repeats=True), name, f"{content}\n\n{origin}")
    return _with_origins(complete, repeats=False)
