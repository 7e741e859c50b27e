# SPDX-License-Identifier: Apache-2.0
"""Builds the load program against release 5f064bc."""

import functools
import os
import pathlib
import shlex
import shutil
import subprocess

from machine import NotRun

HERE = pathlib.Path(__file__).resolve().parent
RELEASE = "5f064bc"


def installation(build):
    if given := os.environ.get("MUSTER_RELEASED_PREFIX"):
        return pathlib.Path(given).resolve()
    lookup = ["git", "-C", HERE, "cat-file", "-e", RELEASE]
    if not shutil.which("git") or subprocess.run(lookup, capture_output=True).returncode != 0:
        raise NotRun(f"the git history lacks {RELEASE}; run git fetch --unshallow, or set MUSTER_RELEASED_PREFIX")
    prefix = build / f"prefix-{RELEASE}"
    subprocess.run([HERE.parent / "compat" / "install_release", RELEASE, prefix], check=True)
    return prefix


@functools.cache
def load_program(build):
    prefix = installation(build)
    package = next(prefix.rglob("muster.pc"), None)
    assert package, f"muster is not installed in {prefix}"
    flags = shlex.split(subprocess.check_output(["pkg-config", "--cflags", "--libs", package], text=True))
    program = build / "tests" / "faults" / f"muster-load-{RELEASE}"
    inputs = [package, *(HERE / "load").iterdir()]
    if not program.exists() or any(path.stat().st_mtime > program.stat().st_mtime for path in inputs):
        subprocess.run([*shlex.split(os.environ.get("CXX", "c++")), "-std=c++20", *HERE.glob("load/*.cpp"),
                        "-o", program, *flags, "-lboost_json", f"-Wl,-rpath,{package.parents[1]}"], check=True)
    return program
