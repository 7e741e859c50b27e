# SPDX-License-Identifier: Apache-2.0
"""Changes files that a running node may be reading."""

import os
import pathlib
import tempfile


def replace(path, text):
    """A reader gets the old text or the new one, and never a part. Only the owner can read the new file."""
    with tempfile.NamedTemporaryFile(dir=pathlib.Path(path).parent, delete=False) as staged:
        staged.write(text.encode())
    os.replace(staged.name, path)


def copy(source, target):
    replace(target, pathlib.Path(source).read_text())
