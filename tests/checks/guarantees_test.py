#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that each row of src/doc/internals/all-guarantees.md has its assumptions and names a test.

citations.py checks that the tests of those rows exist."""
import pathlib
import re
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = re.compile(r'^\| Guarantee \|.*\n\|---.*\n((?:\|.*\n)+)', re.MULTILINE)


class Guarantees(unittest.TestCase):
    def test_each_guarantee_has_its_assumptions_and_names_a_test(self):
        page = (ROOT / 'src/doc/internals/all-guarantees.md').read_text('utf-8')
        rows = [line[2:-2].split(' | ') for table in TABLE.findall(page) for line in table.splitlines()]
        self.assertTrue(rows)
        for cells in rows:
            self.assertEqual(len(cells), 3, cells[0])
            self.assertRegex(cells[2], r'^`\w.*`$', cells[0])


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed != 0)
