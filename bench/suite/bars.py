# SPDX-License-Identifier: Apache-2.0
"""A chart of horizontal bars as SVG. It needs no library, so bench/publish.py can draw it from a result anywhere."""

import statistics
from html import escape
from typing import Mapping, NamedTuple, Sequence

from . import spread
from .markdown import figure


class Panel(NamedTuple):
    """Bars that share a scale, which begins at zero."""

    title: str
    unit: str
    bars: Mapping[str, Sequence[float]]  # the rounds of each; one without any is left out
    own: Sequence[str] = ()  # the bars that stand out


_WIDTH, _MARGIN, _LINE = 780, 12, 20
_BAR_LEFT, _BAR_WIDTH_MAX = 150, 450
_OWN_COLOUR, _OTHER_COLOUR, _INK = "#4a90c4", "#b8b8b8", "#222222"


def _text(x: float, y: float, text: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y + 14:.0f}" {style}>{escape(text)}</text>'


def _bar(name: str, values: Sequence[float], panel: Panel, scale: float, y: int) -> list[str]:
    median = statistics.median(values)
    low, high = (_BAR_LEFT + scale * value for value in (min(values), max(values)))
    colour = _OWN_COLOUR if name in panel.own else _OTHER_COLOUR
    mark = f" ({spread.UNSTEADY})" if len(values) > 1 and not spread.is_steady(values) else ""
    return [_text(_BAR_LEFT - 8, y, name, 'text-anchor="end"'),
            f'<rect x="{_BAR_LEFT}" y="{y + 2}" width="{scale * median:.1f}" height="{_LINE - 4}" fill="{colour}"/>',
            f'<path d="M{low:.1f} {y + 6}v8m0 -4H{high:.1f}m0 -4v8" stroke="{_INK}" fill="none"/>',
            _text(high + 6, y, f"{figure(median)}{panel.unit}{mark}")]


def svg(title: str, panels: Sequence[Panel]) -> str:
    parts = [_text(_MARGIN, _MARGIN, title, 'font-size="14" font-weight="bold"'),
             _text(_MARGIN, _MARGIN + _LINE, "Bars: the median. Lines: the lowest and highest round. "
                   "Each group has its own scale, from zero.", 'fill="#666666"')]
    y = _MARGIN + 2 * _LINE
    for panel in panels:
        bars = {name: values for name, values in panel.bars.items() if values}
        longest = max((max(values) for values in bars.values()), default=0)
        if not longest:
            continue
        parts.append(_text(_MARGIN, y + _MARGIN, panel.title, 'font-weight="bold"'))
        y += _MARGIN + _LINE
        for name, values in bars.items():
            parts += _bar(name, values, panel, _BAR_WIDTH_MAX / longest, y)
            y += _LINE
    height = y + _MARGIN
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" height="{height}" viewBox="0 0 {_WIDTH} {height}" '
        f'font-family="sans-serif" font-size="12" fill="{_INK}">',
        '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>\n"])
