# SPDX-License-Identifier: Apache-2.0
"""Builds the load program against a release."""

import functools
import os
import pathlib
import shlex
import subprocess

import releases
from machine import NotRun

HERE = pathlib.Path(__file__).resolve().parent


@functools.cache
def load_program(build, version="0.2.0"):
    try:
        prefix = releases.installation(version, build)
    except releases.Unavailable as cause:
        raise NotRun(str(cause)) from cause
    package = next(prefix.rglob("muster.pc"), None)
    assert package, f"muster is not installed in {prefix}"
    flags = shlex.split(subprocess.check_output(["pkg-config", "--cflags", "--libs", package], text=True))
    program = build / "tests" / "faults" / f"muster-load-{version}"
    inputs = [package, *(HERE / "load").iterdir()]
    if not program.exists() or any(path.stat().st_mtime > program.stat().st_mtime for path in inputs):
        subprocess.run([*shlex.split(os.environ.get("CXX", "c++")), "-std=c++20", *HERE.glob("load/*.cpp"),
                        "-o", program, *flags, "-lboost_json", f"-Wl,-rpath,{package.parents[1]}"], check=True)
    return program
