# SPDX-License-Identifier: Apache-2.0
"""The releases whose real nodes the tests run, and where they are installed."""
import os
import pathlib
import shutil
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
COMMITS = {'0.6.0': '7d27a532', '0.7.0': 'fbb22fe0'}
PREVIOUS = '0.7.0'  # the one from which nodes upgrade one by one
OUTSIDE = '0.6.0'  # the newest one outside the upgrade window


class Unavailable(Exception):
    """The release is neither installed nor in the git history."""


def installation(version, folder, with_node=False):
    """The prefix of a release: the one that its variable names, or else one in `folder`, built on first use."""
    variable = 'MUSTER_RELEASED_PREFIX_' + version.replace('.', '_')
    given = os.environ.get(variable)
    if given:
        return pathlib.Path(given).resolve()
    commit = COMMITS[version]
    lookup = ['git', '-C', HERE, 'cat-file', '-e', commit]
    if not shutil.which('git') or subprocess.run(lookup, capture_output=True).returncode != 0:
        raise Unavailable(f'the git history lacks release {version}; run git fetch --unshallow, or set {variable}')
    prefix = folder / f'prefix-{commit}'
    options = ['--with-node'] if with_node else []
    subprocess.run([HERE / 'install_release', *options, commit, prefix], check=True)
    return prefix
