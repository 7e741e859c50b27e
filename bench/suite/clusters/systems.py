# SPDX-License-Identifier: Apache-2.0
"""The systems that are compared, and the protocol of their node programs.

A node is named by its port. It reports each event on stdout as "NANOSECONDS NODE KIND SUBJECT VALUE", with the time of
CLOCK_MONOTONIC. Unused fields are 0.

    loaded       the process waits for `start`
    serving      the node has joined, and an entity of each of its types has replied
    up, removed  SUBJECT has become a member, or is none any more
    unreachable  muster only: the failure detector has accused SUBJECT
    metadata     SUBJECT's metadata is now the version VALUE
    shards       muster only: the node now runs VALUE shards; checked twice a second
    replies      VALUE requests were answered since the previous `load`

It reads commands from stdin, and exits when that closes.

    start                  the first command: open the port and join
    update VERSION         change the own metadata
    leave                  leave gracefully and exit
    load RATE ADDRESS...   send RATE requests a second to these nodes in turn
    down ADDRESS           muster only: remove this dead member
    sync                   memberlist only: exchange the whole state with the seeds
"""

import abc
import math
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

MUSTER = "muster"
MUSTER_WITH_TYPES = "muster, 5 entity types"
MEMBERLIST = "memberlist"
MEMBERLIST_TUNED = "memberlist, tuned"
# In the order of running: memberlist is tuned to the packets that muster has sent.
NAMES = (MUSTER, MEMBERLIST, MEMBERLIST_TUNED, MUSTER_WITH_TYPES)

TYPES = 5
SHARDS_PER_NODE = 10  # as sizing.md advises


class System(abc.ABC):
    PROGRAM: ClassVar[str]  # relative to the build directory
    ACCUSATION: ClassVar[str]  # the event by which a node says that a member has failed
    WARM_UP_SECONDS: ClassVar[float]  # until a new member is monitored like any other
    NEEDS_DOWN: ClassVar[bool] = False  # a dead member stays until `down` or the resolver removes it
    NEEDS_SYNC: ClassVar[bool] = False  # gossip can miss a node, which then waits for a periodic exchange
    DIALS_FOR_METADATA: ClassVar[bool] = False  # a node's first update opens connections

    @abc.abstractmethod
    def command(self, build: Path, address: str, seeds: list[str]) -> list[str]:
        """The command line of the node at `address`."""

    def idle_packets_max(self) -> float:
        """A node that sends more packets a second is not idle yet."""
        return math.inf


@dataclass(frozen=True)
class Muster(System):
    PROGRAM = "bench/service/cluster_node"
    ACCUSATION = "unreachable"
    WARM_UP_SECONDS = 1.5
    NEEDS_DOWN = True
    DIALS_FOR_METADATA = True

    types: int = 0
    shards: int = 1

    def command(self, build: Path, address: str, seeds: list[str]) -> list[str]:
        # Without --same-host=off, the nodes of a host would use Unix sockets, and the kernel would report their exits.
        return [str(build / self.PROGRAM), f"--id={address.partition(':')[2]}", f"--listen={address}",
                *(f"--seed={seed}" for seed in seeds), "--same-host=off", "--insecure",
                f"--types={self.types}", f"--shards={self.shards}"]


@dataclass(frozen=True)
class Memberlist(System):
    PROGRAM = "bench/peers/peer_memberlist"
    ACCUSATION = "removed"
    WARM_UP_SECONDS = 0.3
    NEEDS_SYNC = True

    # An idle node sends one ping per probe interval, and one ack on average. The default interval is 1 s.
    packets_per_second: float = 2

    def command(self, build: Path, address: str, seeds: list[str]) -> list[str]:
        return [str(build / self.PROGRAM), f"-listen={address}", f"-seeds={','.join(seeds)}",
                f"-probe-interval={2 / self.packets_per_second:.4f}s"]

    def idle_packets_max(self) -> float:
        return 1.1 * self.packets_per_second + 1  # with room for the periodic exchanges
