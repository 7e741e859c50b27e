# SPDX-License-Identifier: Apache-2.0
"""What the kernel counts for this host and its processes."""

import contextlib
import fcntl
import os
import socket
import struct
import time
from pathlib import Path

_SIOCGIFADDR = 0x8915
_CPUCLOCK_SCHED = 2


def cores() -> int:
    return len(os.sched_getaffinity(0))


def cpu_model() -> str:
    fields = (line.partition(":") for line in Path("/proc/cpuinfo").read_text().splitlines())
    return next((value.strip() for name, _, value in fields if name.strip() == "model name"), os.uname().machine)


def idle_seconds() -> float:
    """The idle time of the CPUs that this process may use. Time that a hypervisor steals is not idle."""
    usable = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    rows = (line.split() for line in Path("/proc/stat").read_text().splitlines())
    return sum(int(row[4]) + int(row[5]) for row in rows if row[0] in usable) / os.sysconf("SC_CLK_TCK")


def throttled_seconds() -> float:
    """The time for which a CPU quota has stopped this container. Its CPUs look idle meanwhile."""
    try:
        fields = dict(line.split() for line in Path("/sys/fs/cgroup/cpu.stat").read_text().splitlines())
    except OSError:
        return 0
    return int(fields.get("throttled_usec", 0)) / 1e6


def available_bytes() -> int:
    """The memory that new processes can have, at most the limit of this container."""
    fields = dict(line.split()[:2] for line in Path("/proc/meminfo").read_text().splitlines())
    available = 1024 * int(fields["MemAvailable:"])
    try:
        return min(available, int(Path("/sys/fs/cgroup/memory.max").read_text()))
    except (OSError, ValueError):
        return available


def interfaces_of(address: str) -> set[str]:
    """Loopback, and the interface that has `address`. All interfaces, if it is the primary address of none."""
    names = {name for _, name in socket.if_nameindex()}
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
            probe.connect(probe.getsockname())  # without any interface up, bind() accepts every address
        except OSError as error:
            raise OSError(f"{address} is not a usable address of this host: {error.strerror}") from None
        for name in names:
            try:
                reply = fcntl.ioctl(probe, _SIOCGIFADDR, struct.pack("40s", name.encode()))
            except OSError:
                continue  # it has no IPv4 address
            if socket.inet_ntoa(reply[20:24]) == address:
                return {"lo", name}
    return names


def sent(interfaces: set[str]) -> tuple[int, int]:
    """The bytes, with all headers, and the packets that these interfaces have sent."""
    rows = (line.replace(":", " ").split() for line in Path("/proc/net/dev").read_text().splitlines()[2:])
    chosen = [row for row in rows if row[0] in interfaces]
    return sum(int(row[9]) for row in chosen), sum(int(row[10]) for row in chosen)


def cpu_seconds(pid: int) -> float:
    """The CPU time of all threads of a child that was not yet reaped. The clock is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | _CPUCLOCK_SCHED)


def has_ring(pid: int) -> bool:
    """Whether a process uses io_uring."""
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            if os.readlink(descriptor) == "anon_inode:[io_uring]":
                return True
    return False
