# SPDX-License-Identifier: Apache-2.0
"""What a build directory can make, and what it was made from."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterable


def _introspect(build: Path, name: str) -> Any:
    return json.loads((build / "meson-info" / f"{name}.json").read_text(encoding="utf-8"))


def configure(source: Path, build: Path) -> None:
    """Sets up a release build with the benchmarks, unless `build` already is a build directory."""
    if not (build / "build.ninja").is_file():
        options = ["-Dbuildtype=release", "-Dbench=true", "-Ddefault_library=static", "-Dwhole_layers=true"]
        # The units of src/tools/toolchain.sh. A baseline gets them too, because units decide what can be inlined.
        options.append("-Dunit_sources=256")
        subprocess.run(["meson", "setup", str(build), str(source), *options], check=True, stdout=sys.stderr)


def ninja(build: Path, *arguments: str) -> None:
    """Builds with as many compilers as the CPUs and the memory allow."""
    compilers = int(subprocess.check_output([Path(__file__).resolve().parents[2] / "src/tools/build_jobs"]))
    subprocess.run(["ninja", "-C", str(build), f"-j{compilers}", *arguments], check=True, stdout=sys.stderr)


def buildable(build: Path, files: Iterable[str]) -> list[str]:
    """Those of `files` that a configured build directory can make. It cannot make peers that are not installed."""
    known = {Path(file).resolve() for target in _introspect(build, "intro-targets") for file in target["filename"]}
    return sorted({file for file in files if (build / file).resolve() in known})


def describe_build(build: Path) -> dict[str, str]:
    """The version, compiler, optimisation level and commit of a build; "unknown" where that cannot be read."""
    described = dict.fromkeys(("version", "compiler", "optimization", "commit"), "unknown")
    try:
        described["version"] = _introspect(build, "intro-projectinfo")["version"]
        targets = {target["name"]: target for target in _introspect(build, "intro-targets")}
        program = targets.get("actor_workloads") or targets["muster_base"]
        compiler = program["target_sources"][0]["compiler"]
        described["compiler"] = subprocess.check_output([*compiler, "--version"], text=True).splitlines()[0]
        options = {one["name"]: one["value"] for one in _introspect(build, "intro-buildoptions")}
        described["optimization"] = options["optimization"]
        if options.get("optimize_layers"):
            described["library_optimization"] = "1"
        described["commit"] = subprocess.check_output(
            ["git", "describe", "--always", "--dirty", "--exclude=*"], text=True, stderr=subprocess.DEVNULL,
            cwd=_introspect(build, "meson-info")["directories"]["source"]).strip()
    except (OSError, KeyError, subprocess.CalledProcessError):
        pass
    return described


def memberlist_version() -> str:
    """The version of the Debian package from which that peer is built, or "" without it."""
    query = ["dpkg-query", "--show", "--showformat=${source:Upstream-Version}",
             "golang-github-hashicorp-memberlist-dev"]
    try:
        return subprocess.check_output(query, text=True, stderr=subprocess.DEVNULL)
    except (OSError, subprocess.CalledProcessError):
        return ""


def provenance(result: dict[str, Any]) -> str:
    """A sentence that says what a result of bench/run was measured on."""
    build, machine = result["build"], result["machine"]
    level = f"-O{build['optimization']}"
    if "library_optimization" in build:
        level = f"the library at -O{build['library_optimization']} and the programs at {level}"
    hosts = [host for host in result.get("hosts", ()) if host["name"] != "localhost"] or [machine]
    kinds = dict.fromkeys(f"{host['cores']} cores ({host['cpu']}), Linux {host['kernel']}" for host in hosts)
    hardware = (f"{len(hosts)} hosts with " if len(hosts) > 1 else "") + " or ".join(kinds)
    return f"Measured on {build['version']} (commit {build['commit']}): {build['compiler']}, {level}, {hardware}."
