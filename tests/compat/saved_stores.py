# SPDX-License-Identifier: Apache-2.0
"""Cases that open the entity stores which the releases wrote."""
import functools
import json

import saved_databases
from harness import HERE, require_checks
from releases import COMMITS

WITH_STORES = [version for version, commit in COMMITS.items() if (HERE / commit / 'sqlite.sql').exists()]
WITH_FAILED_SENDS = '0.6.0', '0.7.0', '0.8.0', '0.9.0', '0.14.0', '0.15.0'  # from alice to carol


def read(muster, version, restore):
    with restore(muster.out / COMMITS[version]) as location:
        require_checks(muster.run(muster.reader, 'read', version, location))


def serving(muster, version, file, *flags):
    """A context with the Management of a node on the release's store, restored into `file`."""
    location = saved_databases.restore_sqlite(muster.out / COMMITS[version], file)
    return muster.managed_node(muster.reader, 'serve', version, '--listen', '127.0.0.1:0', '--cluster', 'bank',
                               '--entity-store', location, *flags, event='serving')


def operate_on_failed_sends(muster, version):
    with serving(muster, version, 'served.db') as management:
        entity = functools.partial(management.run, 'entity')
        assert 'cents:i64' in entity('shapes', 'accounts')
        failing = json.loads(entity('failing', 'accounts', '--limit', '10', '--json'))['failing']
        (send,) = (row for row in failing if row['key'] == 'carol' and row.get('senderKey') == 'alice')
        assert send['senderType'] == 'accounts' and send['attempts'] >= 5, send
        entity('retry', 'accounts', 'carol', send['id'])
        assert send['id'] in entity('show', 'accounts', 'carol', '--json')
        entity('discard', 'accounts', 'carol', send['id'])
        assert send['id'] not in entity('show', 'accounts', 'carol', '--json')
        entity('retry', 'accounts', '--all')


def read_cases(muster, *restores):
    for version in WITH_STORES:
        for restore in restores:
            yield f'{version}: {restore.__name__}', functools.partial(read, muster, version, restore)


def postgres_cases(muster):
    def postgres_with_least_privileges(folder):
        script = muster.run('muster', 'store-sql', saved_databases.pg.USER)
        return saved_databases.postgres_with_least_privileges(script, folder)

    return read_cases(muster, saved_databases.postgres, postgres_with_least_privileges)


def cases(muster):
    yield from read_cases(muster, saved_databases.sqlite)
    for version in WITH_FAILED_SENDS:
        yield (f'{version}: an operator finds the shapes and the failed sends',
               functools.partial(operate_on_failed_sends, muster, version))
