# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of a build, and says what the machine is."""

import json
import os
import platform
import socket
import subprocess
import tempfile
from pathlib import Path

from .questions import Point, Program
from .rounds import Failed

RUN_SECONDS_MAX = 150
# A paced run takes about so long.
PACED_SECONDS = 1.0
PACED_MESSAGES_MAX = 2_000_000
# Of a program that runs for a time.
WINDOW_MS = 500
_TCP_CONGESTION = 13  # of <netinet/tcp.h>; older versions of mypy do not know socket.TCP_CONGESTION


def output_of(command: list, seconds_max: float) -> str:
    """What a program prints, if it succeeds and prints anything."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=seconds_max)
    except subprocess.TimeoutExpired:
        raise Failed(f"{' '.join(command)}: no result within {seconds_max} s") from None
    if done.returncode != 0 or not done.stdout:
        raise Failed(f"{' '.join(command)}: status {done.returncode}: {done.stderr.strip()[-300:]}")
    return done.stdout


def told_by(command: list, seconds_max: float) -> dict:
    """What a program prints as its last line, which is JSON."""
    return json.loads(output_of(command, seconds_max).splitlines()[-1])


def google_benchmark_runs(command: list, seconds_max: float) -> list:
    """The runs of a program that uses Google Benchmark, without their aggregates. That library exits with 0 after an error in one."""
    with tempfile.NamedTemporaryFile("r", encoding="utf-8") as out:
        output_of([*command, f"--benchmark_out={out.name}"], seconds_max)
        runs = [run for run in json.load(out)["benchmarks"] if run["run_type"] == "iteration"]
    for run in runs:
        if run.get("error_occurred"):
            raise Failed(f"{' '.join(command)}: {run['name']}: {run['error_message']}")
    return runs


class Runner:
    """Runs sides of questions. `shorter` divides the messages or the time of every run."""

    def __init__(self, build: Path, shorter: int = 1):
        self.build = build
        self.shorter = shorter
        self._rates = {}

    def path_of(self, program: Program) -> Path:
        folder = "bench/peers" if program.executable.startswith("peer_") else "bench"
        return self.build / folder / program.executable

    def is_built(self, program: Program) -> bool:
        return self.path_of(program).is_file()

    def run(self, program: Program, point: Point) -> dict:
        if point.rate_share is None:
            return self._run(program, point.words, max(point.n_min, int(point.n * program.share) // self.shorter))
        rate = max(1, int(self._rate_of(program, point) * point.rate_share))
        messages = min(PACED_MESSAGES_MAX, int(rate * PACED_SECONDS)) // self.shorter
        return self._run(program, ("mode=paced", *point.words, f"rate={rate}"), max(100, messages))

    def _rate_of(self, program: Program, point: Point) -> float:
        key = (program, point.words)
        if key not in self._rates:
            messages = max(100, int(point.n * program.share) // self.shorter)
            self._rates[key] = self._run(program, ("mode=stream", *point.words), messages)["msgs_per_s"]
        return self._rates[key]

    def _run(self, program: Program, words: tuple, messages: int) -> dict:
        # Of two words with one name the first one counts: the program's own.
        command = [str(self.path_of(program)), *program.words, *words]
        if program.is_timed:
            window_ms = WINDOW_MS // self.shorter
            return told_by([*command, f"warmup_ms={window_ms // 3}", f"window_ms={window_ms}"], RUN_SECONDS_MAX)
        command.append(f"n={messages}")
        result = told_by(command, RUN_SECONDS_MAX)
        if result["n"] <= 0:
            raise Failed(f"{' '.join(command)}: it moved no message")
        return result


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


def machine() -> dict:
    """What figures depend on."""
    return {
        "cpu": _first_line("/proc/cpuinfo", "model name"),
        "cores": os.cpu_count(),
        "kernel": platform.release(),
        "congestion_control": _first_line("/proc/sys/net/ipv4/tcp_congestion_control"),
        "load": os.getloadavg()[0],
    }
