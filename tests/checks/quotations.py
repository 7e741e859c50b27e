#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The pages quote the files of src/examples exactly.

    quotations.py ROOT
    quotations.py --self-test

A block of code that begins with the comment "PATH" is that whole file, apart from its licence line, so a reader can
copy it. One that begins with "From PATH" has consecutive lines of that file, apart from their common indentation.
"""
import pathlib
import re
import sys
import textwrap

from source_files import files_of

QUOTATION = re.compile(r'^```\w+\n(?://|#) (From )?(src/\S+)\n(.*?)^```$', re.MULTILINE | re.DOTALL)


def is_part_of(source, quotation):
    lines, count = source.splitlines(keepends=True), quotation.count('\n')
    return any(textwrap.dedent(''.join(lines[first:first + count])) == quotation for first in range(len(lines)))


def verdicts(text, read):
    """Yields the line, the path and the correctness of each quotation. `read` returns the text of a path."""
    for match in QUOTATION.finditer(text):
        is_excerpt, path, quotation = match.groups()
        is_exact = is_part_of(read(path), quotation) if is_excerpt else read(path).partition('\n')[2] == quotation
        yield text.count('\n', 0, match.start()) + 1, path, is_exact


def summary(results):
    print(f'{sum(results)} passed, {len(results) - sum(results)} failed')
    return 0 if results and all(results) else 1


def self_test():
    files = {'src/a': '// licence\n{\n    if (b)\n        c();\n}\n'}
    cases = {'// src/a\n{\n    if (b)\n        c();\n}\n': True, '# src/a\n{\n    if (b)\n': False,
             '// From src/a\nif (b)\n    c();\n': True, '// From src/a\n{\n}\n': False}
    return summary([list(verdicts(f'x\n```cpp\n{block}```\n', files.get)) == [(2, 'src/a', is_exact)]
                    for block, is_exact in cases.items()])


def main(root):
    def read(path):
        return (root / path).read_text('utf-8')

    results = []
    for page in (path for path in files_of(root) if path.suffix == '.md'):
        for line, path, is_exact in verdicts(read(page), read):
            results.append(is_exact)
            if not is_exact:
                print(f'FAILED: {page}:{line}: this block differs from {path}')
    return summary(results)


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(self_test() if sys.argv[1] == '--self-test' else main(pathlib.Path(sys.argv[1]).resolve()))
