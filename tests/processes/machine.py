# SPDX-License-Identifier: Apache-2.0
"""Detects what this machine does not allow a test to do."""

import pathlib
import resource
import sys
import tempfile

import muster_process as mp

CHECKS = pathlib.Path(__file__).resolve().parents[1] / "checks"
sys.path.append(str(CHECKS))
import standard_environment  # noqa: E402, F401
from not_run import PREFIX, Cause, NotRun  # noqa: E402, F401

SPARE_DESCRIPTORS = 90  # for pipes, logs and the links of a cluster


def need_connections(count):
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if limit < count + SPARE_DESCRIPTORS:
        raise NotRun(Cause.DESCRIPTORS, f"the test needs {count + SPARE_DESCRIPTORS}, and the limit is {limit}")


def uring_unavailable(program):
    """A NotRun with the error of muster-node if this machine denies io_uring, or else None."""
    with tempfile.NamedTemporaryFile() as log:
        command = [program, "--backend", "uring", "--listen", "127.0.0.1:0", "--management-listen", "off"]
        node = mp.Node(command, name="probe", log_path=log.name)
        try:
            node.wait_event("listening")
        except mp.Timeout:
            code = node.wait_exit()  # the output ends before the process does
            text = pathlib.Path(log.name).read_text(errors="replace")
            return NotRun(Cause.URING, text) if code == 3 and "io_uring" in text else None
        finally:
            node.close()
    return None
