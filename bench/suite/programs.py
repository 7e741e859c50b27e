# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of a build, and says what the machine is."""

import json
import os
import platform
import socket
import subprocess
from typing import Any

KIB, MIB = 1 << 10, 1 << 20
RUN_SECONDS_MAX = 150
_TCP_CONGESTION = 13  # of <netinet/tcp.h>; older versions of mypy do not know socket.TCP_CONGESTION


class Failed(Exception):
    """A program that did not do what it was asked for."""


def output_of(command: list[str], seconds_max: float) -> str:
    """What a program prints, if it succeeds and prints anything."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=seconds_max)
    except subprocess.TimeoutExpired:
        raise Failed(f"{' '.join(command)}: no result within {seconds_max} s") from None
    if done.returncode != 0 or not done.stdout:
        raise Failed(f"{' '.join(command)}: status {done.returncode}: {done.stderr.strip()[-300:]}")
    return done.stdout


def told_by(command: list[str], seconds_max: float) -> dict[str, Any]:
    """What a program prints as its last line, which is JSON."""
    return dict(json.loads(output_of(command, seconds_max).splitlines()[-1]))


def _first_line(path: str, prefix: str = "") -> str:
    try:
        with open(path, encoding="utf-8") as lines:
            for line in lines:
                if line.startswith(prefix):
                    return line.split(":", 1)[-1].strip()
    except OSError:
        pass
    return "unknown"


def congestion_control() -> str:
    """What muster chooses between two nodes of one host. The system's default may pace a raw socket."""
    with socket.socket() as unconnected:
        try:
            unconnected.setsockopt(socket.IPPROTO_TCP, _TCP_CONGESTION, b"cubic")
        except OSError:
            return "reno"
    return "cubic"


def machine() -> dict[str, Any]:
    """What figures depend on."""
    return {
        "cpu": _first_line("/proc/cpuinfo", "model name"),
        "cores": os.cpu_count(),
        "kernel": platform.release(),
        "congestion_control": _first_line("/proc/sys/net/ipv4/tcp_congestion_control"),
        "load": os.getloadavg()[0],
    }
