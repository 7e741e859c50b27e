# SPDX-License-Identifier: Apache-2.0
"""The number of compilers or linters that may run at a time."""
import pathlib
import subprocess


def count():
    return int(subprocess.check_output([pathlib.Path(__file__).resolve().parents[2] / 'src/tools/build_jobs']))
