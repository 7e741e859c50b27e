# SPDX-License-Identifier: Apache-2.0
"""Restores the dumps of the entity stores that a release wrote. Each context has the store's location."""
import contextlib
import importlib
import re
import sqlite3
import sys

from harness import HERE
from releases import COMMITS

sys.path.append(str(HERE.parent / 'store'))
pg = importlib.import_module('postgres_server')


def dump(folder, name):
    """A release with an unchanged schema saves only rows. Its schema.txt names the release whose dump has the rest."""
    saved = (folder / name).read_text()
    if not (folder / 'schema.txt').exists():
        return saved
    earlier = HERE / COMMITS[(folder / 'schema.txt').read_text().strip()] / name
    return re.sub(r'(?m)^INSERT INTO .*;\n', '', earlier.read_text()) + saved


def restore_sqlite(folder, name):
    with contextlib.closing(sqlite3.connect(folder / name)) as database:
        database.executescript(dump(folder, 'sqlite.sql'))
    return f'sqlite:{folder}/{name}'


@contextlib.contextmanager
def sqlite(folder):
    yield restore_sqlite(folder, 'saved.db')


@contextlib.contextmanager
def postgres(folder):
    with pg.Postgres() as server:
        server.sql(f'SET ROLE {pg.USER};\n' + dump(folder, 'postgres.sql'))
        yield server.url


@contextlib.contextmanager
def postgres_with_least_privileges(setup_script, folder):
    """The user has only what the output of `muster store-sql` grants."""
    with pg.Postgres() as server:
        server.sql(dump(folder, 'postgres.sql'))
        server.sql(f'ALTER DATABASE {pg.DATABASE} OWNER TO postgres; REVOKE CREATE ON SCHEMA public FROM PUBLIC')
        server.sql(setup_script)
        yield server.url
