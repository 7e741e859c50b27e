# SPDX-License-Identifier: Apache-2.0
"""Cases that open the files which users saved with the releases, apart from the entity stores."""
import base64
import functools
import json
import re
import tomllib

import saved_leases
from harness import free_address, require_checks
from releases import COMMITS

# These select nothing. A saved file may name them, and every other key must keep its value.
RETIRED_SETTINGS = {'defaults', 'pace-bursts', 'classic', 'no-eager-gossip', 'eager-deltas', 'patient-leave',
                    'fair-queues', 'bounded-backlogs', 'flush-on-leave', 'withdraw-on-broken-link'}
RETIRED_SCENARIO_KEYS = {'defaults', 'pace_bursts', 'previous_release_permille',
                         'defaults_mixed', 'fair_queues', 'fair_queues_mixed', 'bounded_backlogs',
                         'bounded_backlogs_mixed', 'withdraw_on_broken_link', 'withdraw_on_broken_link_mixed'}
RETIRED_SETTINGS |= {'fast-failover', 'indirectly-connected', 'fast-monitors'}
RETIRED_SCENARIO_KEYS |= {'classic', 'fast_failover'}
CONFIGURATIONS = 'node.toml', 'with-defaults.toml', 'metadata.toml', 'quota.toml'
SCENARIOS = 'scenario.json', 'metadata.json', 'topics.json'
EXIT_USAGE = 2


def read_through_the_library(muster):
    with saved_leases.serving(muster.out / COMMITS['0.3.0']) as url:
        require_checks(muster.run(muster.reader, 'files', url))


def spellings(key, value):
    """How --print-config may show a saved value."""
    if key == 'asks-expire':
        return [value != 'off', str(value != 'off').lower()]
    if isinstance(value, dict):
        return [[f'{name}={item}' for name, item in sorted(value.items())]]
    if seconds := re.fullmatch(r'(\d+)s', str(value)):
        return [value, f'{seconds[1]}000ms']
    return [value, f'{value}ms']  # 0.2.0 saved a duration without its unit


def load_configuration(muster, file):
    saved = tomllib.loads(file.read_text())
    command = ['muster-node', '--config', file.name]
    if len(saved.get('seed', ())) > 1 and 'bootstrap-expect' not in saved:
        refused = muster.attempt(*command, '--check-config', folder=file.parent)
        assert refused.returncode == EXIT_USAGE and '--bootstrap-expect' in refused.stderr, refused
        command += ['--bootstrap-expect', str(len(saved['seed']))]
    for key in 'tls-secret', 'management-write-token-file':
        if str(saved.get(key)).startswith('/etc/'):
            stand_in = file.with_name(key)
            stand_in.touch(0o600)
            stand_in.write_text('1 ' * (key == 'tls-secret') + 'a1' * 32)
            command += [f'--{key}', stand_in]
            del saved[key]
    muster.run(*command, '--check-config', folder=file.parent)
    loaded = tomllib.loads(muster.run(*command, '--print-config', folder=file.parent))
    changed = {key: (value, loaded.get(key)) for key, value in saved.items()
               if key not in RETIRED_SETTINGS and loaded.get(key) not in spellings(key, value)}
    assert not changed, changed


def lost_values(saved, loaded, path=''):
    """Yields the paths of a scenario's values that have changed. to_json() may omit a zero."""
    if isinstance(saved, dict) and isinstance(loaded, dict):
        for key in saved.keys() - RETIRED_SCENARIO_KEYS:
            yield from lost_values(saved[key], loaded.get(key), f'{path}.{key}')
    elif isinstance(saved, list) and isinstance(loaded, list) and len(saved) == len(loaded):
        for index, pair in enumerate(zip(saved, loaded)):
            yield from lost_values(*pair, f'{path}[{index}]')
    elif saved != loaded and (saved or loaded):
        yield f'{path}: {saved} has become {loaded}'


def load_scenario(muster, file):
    # 0.1.0 had other names for some keys, and 0.2.0 saved the same scenario.
    renamed = file.parent.name == COMMITS['0.1.0']
    saved = json.loads((muster.out / COMMITS['0.2.0'] / file.name if renamed else file).read_text())
    if saved.get('detection') == 'classic':
        saved['detection'] = 'wan'  # the retired preset is read as the slow one
    lost = list(lost_values(saved, json.loads(muster.run(muster.simulation / 'print-scenarios', file))))
    assert not lost, lost
    muster.run(muster.simulation / 'muster-sim', '--scenario', file, '--shrink', '0', folder=file.parent)


def secrets_in_hexadecimal(file):
    for line in file.read_text().splitlines():
        if line and not line.startswith('#'):
            name, secret = line.split()
            yield f'{name} {secret if re.fullmatch("[0-9a-fA-F]+", secret) else base64.b64decode(secret).hex()}'


def admit_each_secret(muster, file):
    """A node with the saved file admits a node that presents any one of its secrets."""
    def start(address, secrets):
        return muster.start('muster-node', '--listen', address, '--seed', seed, '--tls-secret', secrets,
                            '--management-listen', 'off')

    seed, lines = free_address(), list(secrets_in_hexadecimal(file))
    with start(seed, file) as first:
        first.wait_event('MemberUp')
        for number, line in enumerate(lines):
            own, address = file.with_name(f'secret-{number}'), free_address()
            own.touch(0o600)
            own.write_text('\n'.join(dict.fromkeys([line, lines[0]])))
            with start(address, own) as joiner:
                joiner.wait_event('MemberUp', address)
                joiner.process.terminate()
                assert joiner.wait_exit(60) == 0


def cases(muster):
    yield 'archives, shapes, leases, discovery files and handed-over states', functools.partial(
        read_through_the_library, muster)
    for version, commit in COMMITS.items():
        for file in sorted((muster.out / commit).iterdir()):
            case = (load_configuration if file.name in CONFIGURATIONS else
                    load_scenario if file.name in SCENARIOS else
                    admit_each_secret if file.name == 'secrets.txt' else None)
            if case:
                yield f'{version}: {file.name}', functools.partial(case, muster, file)
