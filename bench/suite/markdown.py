# SPDX-License-Identifier: Apache-2.0
"""Tables, figures and generated blocks of Markdown pages."""

import math
import re
from typing import Iterable, Sequence


def figure(value: float, digits: int = 2) -> str:
    """Rounds to significant digits and groups thousands: 0.042, 12, 2 100."""
    rounded = float(f"{value:.{digits}g}")
    decimals = max(0, digits - 1 - math.floor(math.log10(abs(rounded)))) if rounded else 0
    return f"{rounded:,.{decimals}f}".replace(",", " ")


def _line(cells: Sequence[str]) -> str:
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join([_line(head), "|" + "---|" * len(head), *map(_line, rows)])


def replace_block(page: str, name: str, content: str) -> str:
    """Replaces the lines between `<!-- bench: NAME -->` and the next `<!-- bench: end -->`."""
    start, end = f"<!-- bench: {name} -->\n", "<!-- bench: end -->"
    block = re.compile(f"{re.escape(start)}(?:(?!<!-- bench:).)*{re.escape(end)}", re.DOTALL)
    replaced, count = block.subn(lambda _: f"{start}\n{content}\n\n{end}", page)
    if count != 1:
        raise ValueError(f"expected one block from {start.strip()} to {end}, found {count}")
    return replaced
