# SPDX-License-Identifier: Apache-2.0
"""The releases, and where the last one is installed for the tests that run its nodes."""
import os
import pathlib
import shutil
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
# Oldest first. A folder with the commit's name holds what users stored with that release.
COMMITS = {'0.1.0': '0f72c34', '0.2.0': '5f064bc', '0.3.0': 'fafd130', '0.4.0': 'ad4706d8', '0.5.0': 'ba81c75f',
           '0.6.0': '7d27a532', '0.7.0': 'fbb22fe0', '0.8.0': '3718619b', '0.9.0': 'ad02fc0d',
           '0.10.0': '79109b28', '0.11.0': '7583252f', '0.12.0': '65e92a14', '0.13.0': '67d26e4f',
           '0.14.0': '2377c620', '0.15.0': '6725581b'}
PREVIOUS = '0.15.0'  # its programs keep working, and its nodes upgrade one by one


class Unavailable(Exception):
    """The release is neither installed nor in the git history."""


def is_in_history(commit):
    lookup = ['git', '-C', HERE, 'cat-file', '-e', commit]
    return shutil.which('git') and subprocess.run(lookup, capture_output=True).returncode == 0


def previous_installation(folder):
    """The prefix that the release's variable names, or else one in `folder`, built on first use."""
    variable = 'MUSTER_RELEASED_PREFIX_' + PREVIOUS.replace('.', '_')
    given = os.environ.get(variable)
    if given:
        return pathlib.Path(given).resolve()
    commit = COMMITS[PREVIOUS]
    if not is_in_history(commit):
        raise Unavailable(f'the git history lacks release {PREVIOUS}; run git fetch --unshallow, or set {variable}')
    prefix = folder / f'prefix-{commit}'
    subprocess.run([HERE / 'install_release', commit, prefix], check=True)
    return prefix
