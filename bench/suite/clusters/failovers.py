# SPDX-License-Identifier: Apache-2.0
"""A node is frozen or killed: the time until all have removed it, and until all its shards run elsewhere."""

import time
from typing import NamedTuple

from . import delays, freezes
from .cluster import Broken, Cluster
from .delays import NEVER
from .outcomes import Outcome, measured
from .testbed import Usage

_SHARDS_PER_NODE = 3
# For 5.6 s after a removal or a join, a takeover waits for the whole lease. That is the case of two failures.
_CALM_SECONDS = 6.5


class Case(NamedTuple):
    title: str
    fault: str
    removal: str  # the names of its outcomes
    keys: str
    tells_per_ms: int = 0  # of each node


FROZEN = Case("frozen", freezes.FREEZE, freezes.REMOVAL, "keys")
KILLED = Case("killed", "SIGKILL", "killed_removal", "killed_keys")
LOADED = Case("killed under load", "SIGKILL", "loaded_removal", "loaded_keys", tells_per_ms=2)
CASES = (FROZEN, KILLED, LOADED)


def _prepare(cluster: Cluster, case: Case) -> None:
    """Waits until every member has shards, and the last failure has no more effect."""
    if not cluster.system.HAS_SHARDS:
        cluster.sleep(cluster.system.WARM_UP_SECONDS)
        return
    cluster.command(cluster.members, f"host {_SHARDS_PER_NODE * cluster.size} {case.tells_per_ms}")
    if not cluster.wait(lambda: set(cluster.seen.hosts().values()) == set(cluster.members),
                        cluster.reaction_seconds_max):
        raise Broken("the shards did not spread over the members")
    cluster.sleep(_CALM_SECONDS)


def _fail_one(cluster: Cluster, case: Case) -> tuple[freezes.Trial, float]:
    """Also returns the seconds until the last of the victim's shards has begun elsewhere."""
    def keys_back() -> float:
        return max((cluster.delay_of("began", shard, trial.began) for shard, host in hosts.items() if host == victim),
                   default=NEVER)

    _prepare(cluster, case)
    hosts = cluster.seen.hosts()
    victim, trial = freezes.fail_one(cluster, case.fault)
    cluster.wait(lambda: not hosts or keys_back() < NEVER, cluster.reaction_seconds_max)
    seconds = keys_back()
    cluster.replace([victim])
    return trial, seconds


def measure(case: Case, cluster: Cluster, idle: Usage) -> dict[str, Outcome]:
    began = time.monotonic()
    pairs = [_fail_one(cluster, case) for _ in range(cluster.trials)]
    trials, keys = [trial for trial, _ in pairs], [seconds for _, seconds in pairs]
    busy = cluster.testbed.busiest(began, time.monotonic())
    pause = {"pause_ms": freezes.pause_ms(trials)} if case == FROZEN else {}
    found = {case.removal: measured({**delays.summary([trial.all_removed for trial in trials]), **pause}, busy)}
    return found | ({case.keys: measured(delays.summary(keys), busy)} if cluster.system.HAS_SHARDS else {})
