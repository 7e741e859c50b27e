#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes a C++ table of the rows of metrics.md, so that /metrics says what the page says.

    embed_metrics.py OUT metrics.md
"""
import pathlib
import re
import sys

ROW = re.compile(r'^\| (`[^|]+`) \| ([CGH]) \| ([^|]*) \|')
NAME = re.compile(r'`([^`]+)`')
KINDS = {'C': 'Counter', 'G': 'Gauge', 'H': 'Histogram'}


def rows_of(text):
    rows = {}
    for line in text.splitlines():
        if row := ROW.match(line):
            # A link or code mark of the page means nothing in a help text.
            meaning = re.sub(r'\[([^]]+)\]\([^)]*\)', r'\1', row[3]).replace('`', '').strip()
            for name in NAME.findall(row[1]):
                if name in rows:
                    sys.exit(f'embed_metrics.py: {name} has two rows')
                rows[name] = (KINDS[row[2]], meaning)
    return sorted(rows.items(), key=lambda row: row[0].encode())


def as_source(rows):
    def literal(text):
        return '"' + text.replace('\\', '\\\\').replace('"', '\\"') + '"'

    lines = [f'    {{{literal(name)}, MetricValue::Kind::{kind}, {literal(meaning)}}},' for name, (kind, meaning) in rows]
    return ('#include "management/metric_names.hpp"\n\nnamespace muster::management {\nnamespace {\n\n'
            'constexpr DocumentedMetric metric_rows[] = {\n' + '\n'.join(lines) + '\n};\n\n} // namespace\n\n'
            'std::span<const DocumentedMetric> documented_metrics() noexcept { return metric_rows; }\n\n'
            '} // namespace muster::management\n')


def main(out, page):
    rows = rows_of(pathlib.Path(page).read_text(encoding='utf-8'))
    if not rows:
        sys.exit('embed_metrics.py: the page has no rows')
    pathlib.Path(out).write_text(as_source(rows), encoding='utf-8')


if __name__ == '__main__':
    main(*sys.argv[1:])
