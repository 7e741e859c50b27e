# SPDX-License-Identifier: Apache-2.0
"""The releases, and where those are installed whose real nodes the tests run."""
import os
import pathlib
import shutil
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
# Oldest first. Compare releases by their position here, because as text 0.10.0 sorts before 0.9.0.
COMMITS = {'0.1.0': '0f72c34', '0.2.0': '5f064bc', '0.3.0': 'fafd130', '0.4.0': 'ad4706d8', '0.5.0': 'ba81c75f',
           '0.6.0': '7d27a532', '0.7.0': 'fbb22fe0', '0.8.0': '3718619b', '0.9.0': 'ad02fc0d',
           '0.10.0': '79109b28', '0.11.0': '7583252f', '0.12.0': '65e92a14', '0.13.0': '67d26e4f'}
WINDOW = ('0.12.0', '0.13.0')  # those from which nodes upgrade one by one
OLDEST, PREVIOUS = WINDOW[0], WINDOW[-1]
OUTSIDE = '0.11.0'  # the newest one outside the upgrade window


class Unavailable(Exception):
    """The release is neither installed nor in the git history."""


def is_in_history(version):
    lookup = ['git', '-C', HERE, 'cat-file', '-e', COMMITS[version]]
    return shutil.which('git') and subprocess.run(lookup, capture_output=True).returncode == 0


def installation(version, folder, with_node=False):
    """The prefix of a release: the one that its variable names, or else one in `folder`, built on first use."""
    variable = 'MUSTER_RELEASED_PREFIX_' + version.replace('.', '_')
    given = os.environ.get(variable)
    if given:
        return pathlib.Path(given).resolve()
    commit = COMMITS[version]
    if not is_in_history(version):
        raise Unavailable(f'the git history lacks release {version}; run git fetch --unshallow, or set {variable}')
    prefix = folder / f'prefix-{commit}'
    options = ['--with-node'] if with_node else []
    subprocess.run([HERE / 'install_release', *options, commit, prefix], check=True)
    return prefix
