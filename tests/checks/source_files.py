# SPDX-License-Identifier: Apache-2.0
"""Lists the project's own files, with the same result in a clone and in a copy without .git."""
import os
import pathlib
import subprocess
import tempfile


def files_of(root):
    """The sorted paths, relative to `root`, that no .gitignore excludes."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith('GIT_')}
    variables['GIT_CEILING_DIRECTORIES'] = str(root.resolve().parent)  # the copy may lie in another repository

    def git(*arguments):
        return subprocess.check_output(['git', *arguments], cwd=root, env=variables, text=True, stderr=subprocess.PIPE)

    listing = 'ls-files', '-z', '--cached', '--others', '--exclude-standard'
    try:
        names = git(*listing)
    except subprocess.CalledProcessError:
        # An empty repository elsewhere lets git apply the .gitignore files.
        with tempfile.TemporaryDirectory() as empty:
            git('init', '--bare', empty)
            names = git(f'--git-dir={empty}', '--work-tree=.', *listing)
    return sorted(pathlib.Path(name) for name in names.split('\0') if (root / name).is_file())
