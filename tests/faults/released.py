# SPDX-License-Identifier: Apache-2.0
"""Builds the load programs against the previous release."""

import functools
import os
import pathlib
import shlex
import subprocess

import releases
from machine import Cause, NotRun

HERE = pathlib.Path(__file__).resolve().parent
MODULES = {"load": ["muster"], "actor_load": ["muster-config", "muster-store"]}


def folder_beside(build):
    out = build.parent / "build-releases"
    out.mkdir(exist_ok=True)
    return out


@functools.cache
def installation(build):
    """The release's prefix, and its muster.pc."""
    try:
        prefix = releases.previous_installation(folder_beside(build))
    except releases.Unavailable as cause:
        raise NotRun(Cause.HISTORY, cause) from cause
    package = next(prefix.rglob("muster.pc"), None)
    assert package, f"muster is not installed in {prefix}"
    return prefix, package


def node_command(options):
    prefix, package = installation(options.build)
    return ["env", f"LD_LIBRARY_PATH={package.parents[1]}", prefix / "bin" / "muster-node"]


def load_program(options, folder="load"):
    return build_program(options.build, folder)


@functools.cache
def build_program(build, folder):
    _, package = installation(build)

    def compiler(kind, *arguments):
        path = os.pathsep.join([str(package.parent), os.environ.get("PKG_CONFIG_PATH", "")])
        flags = subprocess.check_output(["pkg-config", kind, *MODULES[folder]], text=True,
                                        env={**os.environ, "PKG_CONFIG_PATH": path})
        subprocess.run([*shlex.split(os.environ.get("CXX", "c++")), *arguments, *shlex.split(flags)], check=True)

    program = folder_beside(build) / f"{folder}-{releases.PREVIOUS}"
    inputs = [package, *(HERE / folder).iterdir()]
    if not program.exists() or any(path.stat().st_mtime > program.stat().st_mtime for path in inputs):
        objects = {source: f"{program}-{source.stem}.o" for source in sorted((HERE / folder).glob("*.cpp"))}
        for source, target in objects.items():
            compiler("--cflags", "-std=c++20", "-c", source, "-o", target)
        # Unlike RUNPATH, RPATH also serves the libraries that the program's libraries need.
        compiler("--libs", *objects.values(), "-o", f"{program}.new", "-lboost_json",
                 f"-Wl,--disable-new-dtags,-rpath,{package.parents[1]}")
        os.replace(f"{program}.new", program)
    return program
