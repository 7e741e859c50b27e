# SPDX-License-Identifier: Apache-2.0
"""Removes from an SVG of matplotlib what does not change its picture."""

import re

_REPLACEMENTS = (
    (r"(?s)<metadata>.*?</metadata>\n", ""),
    (r"(?m)^ +(?=<)", ""),
    (r" \n", " "),  # within a path
    (r' transform="rotate\(-0 [^"]*"', ""),
    (r"('DejaVu Sans', )[^;\"]*(sans-serif)", r"\1\2"),  # ten fonts, repeated for every text
    (r'<g id="\w[\w.]*"', "<g"),  # only paths and clip paths are referred to
)


def lean(svg: str) -> str:
    for pattern, replacement in _REPLACEMENTS:
        svg = re.sub(pattern, replacement, svg)
    return svg
