#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The guide and the guarantees name no release of muster. What depends on one belongs in compatibility.md.

    release_numbers.py ROOT          scan the pages
    release_numbers.py --self-test   show what is refused and what is not

The releases are those in the table of compatibility.md, with any patch number, so the versions of other software pass.
So does the one behind "atomr-cluster", whose series is also one of muster's.
A number such as 0.5 is usually a quantity, and counts only behind "muster", "release" or "version".
"""
import pathlib
import re
import sys
import tempfile

COMPATIBILITY = 'src/doc/compatibility.md'
GUARANTEES = 'src/doc/guarantees.md'
GUIDE = 'src/doc/guide'
REFERENCE = 'src/doc/reference'
# These pages of the reference have the details of the guide and of the guarantees.
DETAILS = ('all-guarantees', 'alternatives', 'atomr-cluster', 'behaviour', 'limits', 'platforms', 'serialization',
           'simulator')
VERSION_ROW = re.compile(r'^\| Version \|.*', re.MULTILINE)
NUMBER = re.compile(r'(?P<word>(?<!find_package\()\b(?:muster|release|version)\s+)?'
                    r'(?<![\d.])(?<!atomr-cluster )(?P<series>\d+\.\d+)(?P<patch>\.(?:\d+|x))?(?!\.?\d)',
                    re.IGNORECASE)


def released_series(root: pathlib.Path) -> set[str]:
    """The major.minor of every release."""
    row = VERSION_ROW.search((root / COMPATIBILITY).read_text('utf-8'))
    return {number['series'] for number in NUMBER.finditer(row[0])} if row else set()


def problems_of(root: pathlib.Path) -> list[str]:
    series = released_series(root)
    if not series:
        return [f'{COMPATIBILITY} has no table of releases']
    guide = sorted((root / GUIDE).rglob('*.md'))
    if not guide:
        return [f'{GUIDE} has no pages']

    details = sorted(page for page in (root / REFERENCE).glob('*.md') if page.stem in DETAILS)
    problems = []
    for page in [root / GUARANTEES, *guide, *details]:
        text = page.read_text('utf-8')
        for number in NUMBER.finditer(text):
            if number['series'] in series and (number['word'] or number['patch']):
                line = text.count('\n', 0, number.end()) + 1
                problems.append(f'{page.relative_to(root)}:{line}: names {number[0]}; move that to {COMPATIBILITY}')
    return problems


def report(root: pathlib.Path) -> int:
    problems = problems_of(root)
    print(f'{"FAILED" if problems else "ok"}: the guide and the guarantees name no release')
    for problem in problems:
        print(f'  {problem}')
    print('0 passed, 1 failed' if problems else '1 passed, 0 failed')
    return 1 if problems else 0


PAGE = 'src/doc/guide/topics.md'
DETAIL = 'src/doc/reference/limits.md'
SELF_TEST_TREE = {COMPATIBILITY: '| Version | 0.1.0 | 0.5.0 | 0.9.0 | 0.10.0 | 1.0.0 |\n', GUARANTEES: '', PAGE: ''}
# A file, its content (None: it is missing), and the start of the one problem (None: there is none).
SELF_TEST: list[tuple[str, str | None, str | None]] = [
    (PAGE, 'Topics\n\nA node of 0.5.0 drops it.', f'{PAGE}:3: names 0.5.0;'),
    (GUARANTEES, '| The leaver runs 1.0.0. |', f'{GUARANTEES}:1: names 1.0.0;'),
    (DETAIL, 'since 0.5.0', f'{DETAIL}:1: names 0.5.0;'),
    (PAGE, 'since v0.5.2', f'{PAGE}:1: names 0.5.2;'),
    (PAGE, 'in 0.5.x', f'{PAGE}:1: names 0.5.x;'),
    (PAGE, 'Release 0.5 drops it.', f'{PAGE}:1: names Release 0.5;'),
    (PAGE, 'since 0.10.0', f'{PAGE}:1: names 0.10.0;'),
    (PAGE, 'after 0.5 s', None),
    (PAGE, '0.10 ms on 10.0.10.0', None),
    (PAGE, '10.0.1.0, 0.1.0.7 and 10.5.0', None),
    (PAGE, 'atomr-cluster 0.9.2', None),
    (PAGE, 'find_package(muster 0.1)', None),
    ('src/doc/CHANGELOG.md', '## 0.5.0', None),
    (COMPATIBILITY, '0.5.0', f'{COMPATIBILITY} has no table'),
    (PAGE, None, f'{GUIDE} has no pages'),
]


def self_test() -> int:
    failed = 0
    for name, content, expected in SELF_TEST:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            (root / GUIDE).mkdir(parents=True)
            (root / REFERENCE).mkdir()
            for file, text in {**SELF_TEST_TREE, name: content}.items():
                if text is not None:
                    (root / file).write_text(text, 'utf-8')
            problems = problems_of(root)
        is_right = (len(problems) == 1 and problems[0].startswith(expected)) if expected else not problems
        if not is_right:
            failed += 1
            print(f'FAILED: {name} with {content!r}: expected {expected}, found {problems}')
    print(f'{len(SELF_TEST) - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(self_test() if sys.argv[1] == '--self-test' else report(pathlib.Path(sys.argv[1])))
