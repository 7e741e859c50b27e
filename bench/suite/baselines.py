# SPDX-License-Identifier: Apache-2.0
"""Builds this checkout's benchmark programs against the library of another commit (`bench/run --baseline`)."""

import shlex
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Iterable, Optional

from . import builds

ROOT = Path(__file__).resolve().parents[2]
_FOLDER = ROOT / "build-baseline"
_LIBRARY = "src/libmuster.a"
# Every program gets the compiler, flags and libraries that this one has in the baseline's own build.
_MODEL = "bench/patterns"

# The keys of the two libraries in a result.
OWN, BASELINE = "own", "baseline"


class Unusable(Exception):
    """A baseline that cannot be found or built."""


@dataclass(frozen=True)
class Baseline:
    build: Path  # has the programs in bench/, as a build directory does
    described: dict[str, str]  # see builds.describe_build


def folders(build: Path, baseline: Optional[Baseline]) -> dict[str, Path]:
    return {OWN: build, **({BASELINE: baseline.build} if baseline else {})}


def headings(result: dict[str, Any]) -> dict[str, str]:
    """What the tables call each library of a result."""
    own, other = result["build"], result.get("baseline")
    if not other:
        return {OWN: own["version"]}
    if other["version"] == own["version"]:
        return {OWN: own["version"], BASELINE: "baseline"}
    return {OWN: own["version"], BASELINE: other["version"]}


def _output(*command: str) -> str:
    return subprocess.check_output(command, text=True).strip()


def _extract(commit: str, source: Path) -> None:
    """`source` exists only once it is complete."""
    partial = source.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(parents=True)
    archive = subprocess.check_output(["git", "-C", str(ROOT), "archive", commit])
    subprocess.run(["tar", "-x", "-C", str(partial)], input=archive, check=True)
    partial.rename(source)


def build_commit(name: str, target: str) -> tuple[Path, str]:
    """Returns the build directory and the commit."""
    try:
        commit = _output("git", "-C", str(ROOT), "rev-parse", "--quiet", "--verify", "--short=8", f"{name}^{{commit}}")
    except subprocess.CalledProcessError:
        raise Unusable(f"{name} is neither a folder nor a commit of this repository") from None
    source = _FOLDER / commit / "source"
    if not source.is_dir():
        _extract(commit, source)
    library = source / "build-bench"
    builds.configure(source, library)
    builds.ninja(library, target)
    return library, commit


def escaped(path: Path) -> str:
    """As a path in a Ninja file."""
    return str(path).replace("$", "$$").replace(" ", "$ ").replace(":", "$:")


def joined(words: list[str]) -> str:
    """As a command in a Ninja file."""
    return shlex.join(words).replace("$", "$$")


def _ninja_file(library: Path, folder: Path, programs: Iterable[str]) -> str:
    """Its paths are absolute, or relative to `library`."""
    listed = _output("ninja", "-C", str(library), "-t", "commands", _MODEL)
    commands = [shlex.split(line) for line in listed.splitlines()]
    compiler = next((words for words in commands if words[-1].endswith(f"/{_MODEL}.cpp")), None)
    if compiler is None:
        raise Unusable(f"{library} does not build {_MODEL}")
    linker = commands[-1]
    after_object = linker.index(compiler[compiler.index("-o") + 1]) + 1

    lines = [f"builddir = {escaped(folder)}",
             "rule compile",
             f"  command = {joined(compiler[:compiler.index('-MD')])} -MD -MQ $out -MF $out.d -o $out -c $in",
             "  depfile = $out.d", "  deps = gcc", "  description = Compiling $in for the baseline",
             "rule link",
             f"  command = {joined(linker[:linker.index('-o')])} -o $out $in {joined(linker[after_object:])}",
             "  description = Linking $out"]
    for program in programs:
        lines += [f"build {escaped(folder / program)}.o: compile {escaped(ROOT / program)}.cpp",
                  f"build {escaped(folder / program)}: link {escaped(folder / program)}.o | {_LIBRARY}"]
    return "\n".join([*lines, ""])


def prepare(name: str, programs: Iterable[str]) -> Baseline:
    """`name` is a commit, or a source folder whose build-bench already has the library; that folder is only read.

    Each of `programs`, such as bench/patterns, has one source file. Raises Unusable."""
    try:
        if Path(name).is_dir():
            source = Path(name).resolve()
            library, folder = source / "build-bench", _FOLDER / f"folder-{source.name}"
            if not (library / _LIBRARY).is_file():
                raise Unusable(f"{library / _LIBRARY} is missing; build it, or name a commit")
            described = builds.describe_build(library)
            if not (source / ".git").exists():  # git would describe a repository around the folder
                described["commit"] = "unknown"
        else:
            library, commit = build_commit(name, _LIBRARY)
            folder, described = _FOLDER / commit, {**builds.describe_build(library), "commit": commit}
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "build.ninja").write_text(_ninja_file(library, folder, sorted(set(programs))), encoding="utf-8")
        builds.ninja(library, "-f", str(folder / "build.ninja"))
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unusable(str(error)) from None
    return Baseline(folder, described)
