# SPDX-License-Identifier: Apache-2.0
"""The first half of `run --restricted`: the same tests in a child process, under tests/checks/restricted.py."""

import re
import subprocess
import sys

from machine import CHECKS, PREFIX


def run():
    """Prints the results, and returns the names that passed and those that failed. The caller runs the other tests."""
    arguments = [word for word in sys.argv if word != "--restricted"]
    names = {"ok": [], "FAILED": []}
    with subprocess.Popen([sys.executable, "-B", CHECKS / "restricted.py", sys.executable, *arguments],
                          stdout=subprocess.PIPE, text=True, errors="replace") as child:
        for line in child.stdout:
            if result := re.match(r"(ok|FAILED) (processes/\S+)", line):
                names[result[1]].append(result[2])
            if line.startswith(f"{PREFIX}processes/"):
                print("deferred until the restrictions end:", line.removeprefix(PREFIX), end="", flush=True)
            elif not re.fullmatch(r"\d+ passed, \d+ failed\n", line):
                print(line, end="", flush=True)
    if child.returncode != 0 and not names["FAILED"]:
        sys.exit(f"the restricted tests ended with status {child.returncode}")
    return names["ok"], names["FAILED"]
