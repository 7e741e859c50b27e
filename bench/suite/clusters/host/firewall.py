# SPDX-License-Identifier: Apache-2.0
"""Cuts single nodes off the network, with a table of nftables that belongs to this process alone.

The firewall knows the sender of a packet only by its user and group. Each node therefore runs as root, with its port
as its group."""

import os
import subprocess
from pathlib import Path
from typing import Optional

_TABLE = f"inet muster_bench_{os.getpid()}"
# The second rule is for what the kernel sends on connections that the node has not accepted.
_RULES = f"""table {_TABLE} {{
    set groups {{ type gid; }}
    set ports {{ type inet_service; }}
    chain outbound {{
        type filter hook output priority 0
        meta skuid 0 meta skgid @groups drop
        meta l4proto {{ tcp, udp }} ip saddr ADDRESS th sport @ports drop
    }}
    chain inbound {{
        type filter hook input priority 0
        meta l4proto {{ tcp, udp }} ip daddr ADDRESS th dport @ports drop
    }}
}}
"""


def _nft(script: str, *options: str) -> None:
    done = subprocess.run(["nft", *options, "--file", "-"], input=script, text=True, capture_output=True)
    if done.returncode != 0:
        raise OSError(f"nft failed: {done.stderr.strip().splitlines()[:1]}")


class Firewall:
    """Has rules only between cut_off() and heal(), so they cost nothing at other times."""

    def __init__(self, address: str) -> None:
        self._rules = _RULES.replace("ADDRESS", address)
        self._is_installed = False

    def obstacle(self) -> Optional[str]:
        """Why this host cannot make a partition, if it cannot."""
        # A user namespace that an ordinary user has made maps one group only.
        groups = sum(int(line.split()[2]) for line in Path("/proc/self/gid_map").read_text().splitlines())
        if os.geteuid() != 0 or groups < 65536:
            return "a partition needs root"
        try:
            _nft(self._rules, "--check")
        except OSError as error:
            return f"a partition needs nftables: {error}"
        return None

    def cut_off(self, port: int) -> None:
        """Drops all that the node sends, and all that is sent to its port."""
        rules = "" if self._is_installed else self._rules
        _nft(f"{rules}add element {_TABLE} groups {{ {port} }}\nadd element {_TABLE} ports {{ {port} }}\n")
        self._is_installed = True

    def heal(self) -> None:
        if self._is_installed:
            _nft(f"delete table {_TABLE}\n")
            self._is_installed = False
