# SPDX-License-Identifier: Apache-2.0
"""Detects what this machine does not allow a test to do."""

import pathlib
import tempfile

import muster_process as mp


class NotRun(Exception):
    """The machine forbids this test: cause and cure."""


def uring_unavailable(program):
    """What muster-node says when this machine denies io_uring, or None."""
    with tempfile.NamedTemporaryFile() as log:
        node = mp.Node([program, "--backend", "uring", "--cluster", "probe"], name="probe", log_path=log.name)
        try:
            node.wait_event("listening")
        except mp.Timeout:
            text = pathlib.Path(log.name).read_text(errors="replace").strip()
            return text if node.process.poll() == 3 and "io_uring" in text else None
        finally:
            node.close()
    return None
