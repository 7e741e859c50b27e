# SPDX-License-Identifier: Apache-2.0
"""The runner of test programs that start servers: options, a network namespace, and the closing count."""

import argparse
import pathlib
import tempfile
import time
import traceback

import servers

CASES = []


def case(*groups):
    """Registers function(options, folder) for these values of --group."""
    def register(function):
        CASES.append((function, groups))
        return function
    return register


def passes(function, options):
    """True, False, or None if the machine cannot run the case."""
    name = f"{options.group}: {function.__name__}"
    started = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="muster-platform-") as folder:
        try:
            function(options, pathlib.Path(folder))
        except servers.NotRun as cause:
            cause.report(name)
            return None
        except Exception:
            print(f"FAILED: {name}\n{traceback.format_exc()}", flush=True)
            return False
    print(f"ok: {name} ({time.monotonic() - started:.1f} s)", flush=True)
    return True


def main(description):
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="a build directory with tests")
    parser.add_argument("--group", required=True, choices=sorted({g for _, groups in CASES for g in groups}))
    parser.add_argument("--only", default="", help="run the cases whose name contains this text")
    options = parser.parse_args()
    try:
        if options.group == "kubernetes":
            servers.kubernetes_program("kubectl")
        servers.enter_namespace()
    except servers.NotRun as cause:
        cause.report(f"{parser.prog} {options.group}")
        print("0 passed, 0 failed")
        return 0
    outcomes = [passes(function, options) for function, groups in CASES
                if options.group in groups and options.only in function.__name__]
    print(f"{outcomes.count(True)} passed, {outcomes.count(False)} failed")
    return 1 if False in outcomes else 0
