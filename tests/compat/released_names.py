# SPDX-License-Identifier: Apache-2.0
"""The lists in names/. Each has a section [VERSION] with the names that were first frozen with that release."""
import hashlib

from harness import HERE
from releases import COMMITS

LISTS = ('flags', 'headers', 'metrics', 'replies', 'routes')
# Of each release's sections. A new release adds its own, and no other one ever changes.
DIGESTS = {
    '0.1.0': '6304724859c107aa',
    '0.2.0': '1a3eb111bb1c3a63',
    '0.3.0': 'e45e87caac4ecb67',
    '0.4.0': '6ff7cd9c12cc2b54',
    '0.5.0': '6bb7845891110fc5',
    '0.6.0': '7b36d0e8d28e3d69',
    '0.7.0': 'fdddf706b5b13ef8',
    '0.8.0': '79345dacc5ca1095',
    '0.9.0': '4cbdbf8d7fbac56a',
    '0.10.0': '730259edf67fe037',
    '0.11.0': '4c97c1cefc6dfd52',
    '0.12.0': 'a81d26d2fc0c014e',
    '0.13.0': 'f7527041a2fcd181',
}


def added_by(version, kind):
    _, _, rest = (HERE / 'names' / f'{kind}.txt').read_text().partition(f'\n[{version}]\n')
    return rest.partition('\n[')[0].splitlines()


def up_to(version, kind):
    order = list(COMMITS)
    return [name for release in order[:order.index(version) + 1] for name in added_by(release, kind)]


def digest_of(version):
    text = '\n'.join(f'{kind} {name}' for kind in LISTS for name in added_by(version, kind))
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def check_unchanged():
    changed = {version: digest for version in COMMITS if (digest := digest_of(version)) != DIGESTS.get(version)}
    assert not changed, f'restore the names of these releases, or add a new release to DIGESTS: {changed}'
