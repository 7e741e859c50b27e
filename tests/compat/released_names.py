# SPDX-License-Identifier: Apache-2.0
"""Cases for the lists in names/, which hold the documented names of the last release.

A name leaves its list only together with an upgrade step in the changelog.
"""
import functools
import json
import re

from harness import HERE, free_address, wait_until
from releases import COMMITS, PREVIOUS
from saved_stores import serving


def names_in(file):
    return {line for line in (HERE / 'names' / file).read_text().splitlines() if not line.startswith('#')}


def missing_headers(muster, names):
    return {name for name in names if not (muster.prefix / 'include' / name).is_file()}


def missing_flags(muster, names):
    """muster-node also accepts retired flags, which its help does not show."""
    known = {f'{tool} {word}'
             for tool, flag in (('muster', '--help'), ('muster-node', '--help-all'))
             for word in re.findall(r'[\w-]+', muster.run(tool, flag))}
    return {name for name in names - known if not name.startswith('muster-node ')
            or 'no such flag' in muster.attempt(*name.split(), '--check-config').stderr}


def missing_metrics(_muster, names):
    """Many metrics appear only after their event. documented_names.py ties this page to the code."""
    page = (HERE.parents[1] / 'src/doc/reference/metrics.md').read_text()
    return {name for name in names if f'`{name}`' not in page}


def missing_routes(muster, names):
    with muster.managed_node('muster-node', '--listen', '127.0.0.1:0') as management:
        for command in ('members', 'status', 'why', 'reachability', 'peers', 'decisions', 'metrics', 'config',
                        'log-level', 'shards'):
            management.run(command)
        paths = json.loads(management.get('/openapi.json'))['paths']
    return names - {f'{method} {path}' for path, methods in paths.items() for method in methods}


def fields_of(value, path):
    """The path and type of everything in a JSON value."""
    if isinstance(value, dict):
        return {field for key, item in value.items() for field in fields_of(item, f'{path}.{key}')}
    if isinstance(value, list):
        return {f'{path} list'}.union(*(fields_of(item, f'{path}[]') for item in value))
    kinds = {str: 'string', bool: 'boolean', int: 'number', float: 'number'}
    return set() if value is None else {f'{path} {kinds[type(value)]}'}


def reported(management, *queries):
    """The Prometheus metrics of a node, and the fields of its replies below /cluster."""
    found = set(re.findall(r'(?m)^# TYPE (.*)', management.get('/metrics')))
    for query in queries:
        path = f'/cluster/{query}'
        found |= fields_of(json.loads(management.get(path)), path.partition('?')[0])
    return found


def reported_with_a_lease(muster, folder):
    listen = free_address()
    (folder / 'self.txt').write_text(listen)
    with muster.managed_node('muster-node', '--listen', listen, '--discovery', f'file:{folder}/self.txt',
                             '--bootstrap-expect', '1', '--strategy', 'lease-majority',
                             '--lease-file', folder / 'own.lease') as management:
        return reported(management, 'members', 'why', 'decisions', 'reachability', 'shards')


def reported_with_entities(muster, _folder):
    with serving(muster, PREVIOUS, 'named.db', '--workers', '2', '--io-loops', '2',
                 '--metadata', 'zone=a') as management:
        found = reported(management, 'members', 'why', 'shards', 'versions', 'workers', 'activity', 'problems',
                         'entity-keys?type=accounts&keyPrefix=&limit=1', 'owner?type=accounts&key=carol',
                         *(f'entity?type=accounts&key={key}' for key in ('alice', 'carol', 'sleeper')),
                         'entity-failures?type=accounts', 'entity-shapes?type=accounts')
        management.run('owner', 'accounts', 'alice')
        entity = functools.partial(management.run, 'entity')
        assert 'bob' in entity('list', 'accounts', 'b', '--limit', '5', '--from', 'bo')
        assert 'bob' in entity('show', 'accounts', '--encoded', '%62ob')
        entity('stop', 'accounts', 'bob')
        entity('erase', 'accounts', 'bob')
        assert 'bob' not in entity('list', 'accounts')
    return found


def reported_with_a_failed_reminder(muster, _folder):
    with serving(muster, '0.6.0', 'named.db') as management:
        return reported(management, 'entity-failures?type=accounts', 'entity?type=accounts&key=carol')


def reported_while_waiting(muster, folder):
    """Of a node that waits for a silent one, which `muster bootstrap` then excuses."""
    listen, silent = free_address(), free_address()
    (folder / 'both.txt').write_text(f'{listen}\n{silent}\n')
    with muster.managed_node('muster-node', '--listen', listen, '--discovery', f'file:{folder}/both.txt',
                             '--bootstrap-expect', 'all', event='listening') as management:
        wait_until('the node names the silent one',
                   lambda: json.loads(management.get('/cluster/why')).get('joinWait', {}).get('nodes'))
        found = reported(management, 'why')
        management.run('bootstrap', '--confirm-off', silent)
    return found


def reported_after_a_downing(muster, _folder):
    """Once a member has crashed, and a new process has joined at its address."""
    seed, second = free_address(), free_address()
    node = functools.partial(muster.managed_node, 'muster-node', '--strategy', 'off', '--seed', seed, '--listen')
    with node(seed) as management:
        with node(second):
            pass
        with node(second):
            wait_until('the member is back', lambda: '"backAt"' in management.get('/cluster/why'))
            return reported(management, 'why')


def missing_replies(muster, names):
    reports = (reported_with_a_lease, reported_with_entities, reported_with_a_failed_reminder, reported_while_waiting,
               reported_after_a_downing)
    return names.difference(*(report(muster, muster.out / COMMITS[PREVIOUS]) for report in reports))


def check(muster, file, find_missing):
    names = names_in(file)
    assert names, f'{file} is empty'
    missing = find_missing(muster, names)
    assert not missing, sorted(missing)


def cases(muster):
    for file, find_missing in (('headers.txt', missing_headers), ('flags.txt', missing_flags),
                               ('metrics.txt', missing_metrics), ('routes.txt', missing_routes),
                               ('replies.txt', missing_replies)):
        yield f'{PREVIOUS}: the names in {file}', functools.partial(check, muster, file, find_missing)
