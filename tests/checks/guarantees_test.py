#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that each row of src/doc/guarantees.md has one row in tests/guarantees.md, and the other way round.

citations.py checks that the tests of those rows exist."""
import pathlib
import re
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = re.compile(r'^\| Guarantee \|.*\n\|---.*\n((?:\|.*\n)+)', re.MULTILINE)
LINK = re.compile(r'\[([^]]*)\]\([^)]*\)')


def rows_of(path):
    """The cells of each row, with the text of each link in its place."""
    text = LINK.sub(r'\1', (ROOT / path).read_text('utf-8'))
    return [line[2:-2].split(' | ') for table in TABLE.findall(text) for line in table.splitlines()]


class Guarantees(unittest.TestCase):
    guarantees = rows_of('src/doc/guarantees.md')
    tests = rows_of('tests/guarantees.md')

    def test_each_guarantee_has_one_row_that_names_a_test(self):
        self.assertTrue(self.guarantees)
        for text, *others in self.guarantees:
            self.assertEqual(len(others), 1, f'its test belongs in tests/guarantees.md: {text}')
            found = [names for start, names in self.tests if text.startswith(start)]
            self.assertEqual(len(found), 1, f'tests/guarantees.md needs one row for: {text}')
            self.assertRegex(found[0], '^`.*`$', text)

    def test_each_row_of_tests_belongs_to_one_guarantee(self):
        for start, _ in self.tests:
            self.assertEqual(sum(row[0].startswith(start) for row in self.guarantees), 1, start)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
