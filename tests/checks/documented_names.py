#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every log code and metric of the code is declared in a telemetry.hpp, and the reference shows those declarations.

    documented_names.py ROOT
    documented_names.py --fix ROOT    first write the tables of metrics.md and logging.md
    documented_names.py --self-test   show that each rule is noticed when it is broken

A name is a string literal that begins with a layer's name and a dot. A literal that ends in a dot is the front of
names made at run time: it stands for every declared name that begins with it.
src/base/telemetry_types.hpp has the form of a declaration. A page has `<!-- table: NAME -->` above each table.
"""
import collections
import pathlib
import re
import sys
import tempfile

LAYERS = ('base', 'cluster', 'net', 'runtime', 'transport', 'node', 'wire', 'sim', 'management', 'sharding',
          'muster_node')
IN_CODE = re.compile(r'"((?:' + '|'.join(LAYERS) + r')(?:\.[a-z0-9_]+)+\.?)"')
FILE_ENDINGS = ('.hpp', '.cpp', '.h')
DECLARATIONS = 'telemetry.hpp'
PAGES = {'MetricRow': 'src/doc/reference/metrics.md', 'LogRow': 'src/doc/reference/logging.md'}

LITERAL = re.compile(r'"((?:\\.|[^"\\])*)"')
TEXT = r'(?:"(?:\\.|[^"\\])*"\s*)+'
ARRAY = re.compile(r'^constexpr (\w+) \w+\[\] = \{\n(.*?)^\};', re.MULTILINE | re.DOTALL)
ITEM = re.compile(r'\s*(?:// (?P<table>.*)|\{\{(?P<names>[^}]*)\},\s*'
                  rf'(?:Kind::(?P<kind>[CGH])\w+|(?P<level>{TEXT})),\s*(?P<meaning>{TEXT})\}},|(?P<other>\S.*))')
TABLE = re.compile(r'^(<!-- table: (.*) -->\n\n\|.*\n\|.*\n)(?:\|.*\n)*', re.MULTILINE)

Row = collections.namedtuple('Row', 'page table names cells')

RULES = {
    'undeclared': f'every name in the code is declared in a {DECLARATIONS}',
    'unused': 'every declared name is in the code',
    'repeated': 'no name has two rows on a page',
    'misplaced': 'the rows and the pages name the same tables',
    'stale': 'the pages show the declarations; documented_names.py --fix writes them',
}


def names_in_code(root):
    names = {}
    for top in ('src', 'include'):
        for file in sorted((root / top).rglob('*')):
            if file.suffix not in ('.hpp', '.cpp') or file.name == DECLARATIONS:
                continue
            if {'tools', 'examples'}.intersection(file.relative_to(root).parts):
                continue
            for number, line in enumerate(file.read_text(encoding='utf-8').splitlines(), 1):
                if line.lstrip().startswith(('//', '#include', '.known_as(')):
                    continue
                for name in IN_CODE.findall(line):
                    if not name.endswith(FILE_ENDINGS):
                        names.setdefault(name, f'{file.relative_to(root)}:{number}')
    return names


def joined(literals):
    return re.sub(r'\\(.)', r'\1', ''.join(LITERAL.findall(literals)))


def declared_rows(root):
    for file in sorted(root.glob(f'src/*/{DECLARATIONS}')):
        for row_type, body in ARRAY.findall(file.read_text('utf-8')):
            table = None
            for item in ITEM.finditer(body):
                if item['other']:
                    sys.exit(f'{file}: this is neither a row nor the name of a table: {item["other"]}')
                table = item['table'] or table
                if not item['table']:
                    cells = item['kind'] or joined(item['level']), joined(item['meaning'])
                    yield Row(PAGES[row_type], table, LITERAL.findall(item['names']), cells)


def with_tables(text, rows):
    def line_of(row):
        return '| ' + ' | '.join([', '.join(f'`{name}`' for name in row.names), *row.cells]) + ' |\n'

    return TABLE.sub(lambda table: table[1] + ''.join(line_of(row) for row in rows if row.table == table[2]), text)


def scan(root, fix=False):
    code, all_rows = names_in_code(root), list(declared_rows(root))
    declared = {name for row in all_rows for name in row.names}
    fronts = tuple(name for name in code if name.endswith('.'))
    found = {rule: [] for rule in RULES}
    found['undeclared'] = [f'{place}: {name}' for name, place in code.items() if name not in {*declared, *fronts}]
    found['unused'] = [name for name in declared if name not in code and not name.startswith(fronts)]
    for page in PAGES.values():
        rows, text = [row for row in all_rows if row.page == page], (root / page).read_text('utf-8')
        counts = collections.Counter(name for row in rows for name in row.names)
        found['repeated'] += [name for name, count in counts.items() if count > 1]
        tables = {row.table for row in rows} ^ {name for _, name in TABLE.findall(text)}
        found['misplaced'] += [f'{page}: {table}' for table in tables]
        if fix:
            (root / page).write_text(with_tables(text, rows), 'utf-8')
        elif with_tables(text, rows) != text:
            found['stale'].append(page)
    return found


def report(root, fix):
    found = scan(root, fix)
    for rule, sentence in RULES.items():
        print(f'{"FAILED" if found[rule] else "ok"}: {sentence}')
        for text in sorted(found[rule]):
            print(f'  {text}')
    failed = sum(map(bool, found.values()))
    print(f'{len(RULES) - failed} passed, {failed} failed')
    return 1 if failed else 0


SAMPLE_HEAD = '<!-- table: A -->\n\n| name |\n|---|\n'
SAMPLE = {
    'src/net/a.cpp': 'count("net.sent", "net.lost." + reason); log("net.failed");\n',
    f'src/net/{DECLARATIONS}': 'constexpr MetricRow a[] = {\n    // A\n'
                               '    {{"net.sent", "net.lost.late"}, Kind::Gauge, "one "\n     "\\"two\\""},\n};\n'
                               'constexpr LogRow b[] = {\n    // A\n    {{"net.failed"}, "error", "three"},\n};\n',
    PAGES['MetricRow']: SAMPLE_HEAD + '| `net.sent`, `net.lost.late` | G | one "two" |\n\nProse.\n',
    PAGES['LogRow']: SAMPLE_HEAD + '| `net.failed` | error | three |\n',
}
# A replacement in every file of the sample, and the rules that must notice it.
SELF_TEST = [
    ('', '', []),
    ('log(', 'log("net.new", ', ['undeclared']),
    ('log("net.failed")', '', ['unused']),
    ('net.lost.late', 'net.sent', ['repeated']),
    ('table: A', 'table: B', ['misplaced', 'stale']),
    ('"three"', '"four"', ['stale']),
]


def self_test():
    failed = 0
    for old, new, expected in SELF_TEST:
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for name, text in SAMPLE.items():
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                (root / name).write_text(text.replace(old, new))
            broken = [rule for rule, texts in scan(root).items() if texts]
            scan(root, fix=True)
            if broken != expected or scan(root)['stale']:
                print(f'FAILED: {old!r} as {new!r} breaks {broken}, or --fix leaves a page stale')
                failed += 1
    print(f'{len(SELF_TEST) - failed} passed, {failed} failed')
    return 1 if failed else 0


def main():
    match sys.argv[1:]:
        case ['--self-test']:
            return self_test()
        case ['--fix', root] | [root]:
            return report(pathlib.Path(root), fix=sys.argv[1] == '--fix')
    sys.exit(__doc__)


if __name__ == '__main__':
    sys.exit(main())
