# SPDX-License-Identifier: Apache-2.0
"""Compiles the programs against a library that is already built, through pkg-config as a user does."""

import hashlib
import os
import shlex
import subprocess
from pathlib import Path
from typing import Sequence

from .. import baselines, builds
from ..baselines import ROOT, Baseline, Unusable, escaped, joined
from . import MUSTER_END

_PACKAGE = "muster-config"
_PLACES = ("lib*/pkgconfig", "lib/*/pkgconfig", "meson-uninstalled", "build-bench/meson-uninstalled")


def _find_package(library: Path) -> Path:
    for place in _PLACES:
        for file in library.glob(f"{place}/{_PACKAGE}*.pc"):
            return file.parent
    raise Unusable(f"{library} is neither an installed prefix nor a build directory: {_PACKAGE}.pc is missing")


def _pkg_config(place: Path, *words: str) -> list[str]:
    path = os.pathsep.join(filter(None, [str(place), os.environ.get("PKG_CONFIG_PATH")]))
    return shlex.split(subprocess.check_output(["pkg-config", *words], text=True,
                                               env={**os.environ, "PKG_CONFIG_PATH": path}))


def _ninja_file(place: Path, compiler: list[str], programs: Sequence[str]) -> str:
    binaries = Path(" ".join(_pkg_config(place, "--variable=libraries_at", _PACKAGE)))
    is_shared = (binaries / f"lib{_PACKAGE}.so").exists()
    archives = [] if is_shared else sorted(binaries.glob("libmuster*.a"))
    if not is_shared and binaries / f"lib{_PACKAGE}.a" not in archives:
        raise Unusable(f"{binaries} has no lib{_PACKAGE}; build the target `library`")
    common = [*_pkg_config(place, "--cflags", "--libs", "fmt", "openssl"), "-pthread"]
    own = [*_pkg_config(place, "--cflags", "--libs", *([] if is_shared else ["--static"]), _PACKAGE),
           # Unlike RUNPATH, RPATH outranks LD_LIBRARY_PATH, which could give both ends the same library.
           f"-Wl,--disable-new-dtags,-rpath,{binaries}"]
    lines = ["rule program", f"  command = {joined(compiler)} -std=c++20 -MD -MF $out.d -o $out $in $flags",
             "  depfile = $out.d", "  description = Compiling $in"]
    for program in programs:
        lines += [f"build {program}: program {escaped(ROOT / program)}.cpp | {' '.join(map(escaped, archives))}",
                  f"  flags = {joined(own + common if program == MUSTER_END else common)}"]
    return "\n".join([*lines, ""])


def compile_against(library: Path, programs: Sequence[str]) -> Baseline:
    """Only reads `library`. Respects CXX and CXXFLAGS. Raises Unusable."""
    place = _find_package(library.resolve())
    folder = ROOT / "build-baseline" / f"links-{hashlib.sha256(bytes(place)).hexdigest()[:8]}"
    compiler = shlex.split(f"{os.environ.get('CXX', 'c++')} -O2 {os.environ.get('CXXFLAGS', '')}")
    try:
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "build.ninja").write_text(_ninja_file(place, compiler, programs), encoding="utf-8")
        builds.ninja(folder)
        version, = _pkg_config(place, "--modversion", _PACKAGE)
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unusable(str(error)) from None
    described = builds.describe_build(place.parent)
    level = [word for word in compiler if word.startswith("-O")][-1].removeprefix("-O")
    return Baseline(folder, {"library_optimization": described["optimization"], **described,
                             "optimization": level, "version": version})


def prepare_baseline(name: str) -> Baseline:
    """`name` is a folder as for compile_against, or a commit. Raises Unusable."""
    if Path(name).is_dir():
        return compile_against(Path(name), [MUSTER_END])
    try:
        library, commit = baselines.build_commit(name, "library")
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unusable(str(error)) from None
    compiled = compile_against(library, [MUSTER_END])
    return Baseline(compiled.build, {**compiled.described, "commit": commit})
