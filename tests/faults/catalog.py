# SPDX-License-Identifier: Apache-2.0
"""The list of scenarios, and the values that several of them share."""

import collections

KIB = 1024
MIB = 1024 * KIB
# Mostly small tells. The last two sizes are above 256 KiB, so these tells are fragmented.
MIXED_SIZES = [*range(16, 400), 4 * KIB, 64 * KIB, *range(400, 16, -1), 300_000, MIB + 1]

# Default limits of TcpTransportOptions, in MiB.
ASSOCIATION_MIB = 8
WINDOW_MIB = 16
RETAINED_MIB = 64
# The asks of a single peer pause when its replies take half of DaemonConfig::waiting_reply_bytes_max.
REPLY_SHARE_MIB = 128
# What a bidirectional flood with one peer may use: three queues (small, fragmented, and small behind fragmented
# tells), the receive window, and an allowance for I/O buffers, the allocator and the load program.
FLOOD_MIB = 3 * ASSOCIATION_MIB + WINDOW_MIB + 32

Scenario = collections.namedtuple("Scenario", "name run short idle workers tls")
SCENARIOS = []


def scenario(*short, idle=False, workers=False, tls=True):
    """Registers a function of a Cluster. `short` names its variants in the short set: "plain", "tls", "workers".

    An `idle` scenario mostly waits, in namespaces of its own, and so runs side by side with other such scenarios.
    With `workers`, or that variant, the scenario also holds when the application runs on workers.
    Without `tls` the long set has no variant with TLS.
    """
    def register(function):
        SCENARIOS.append(Scenario(function.__name__, function, short, idle, workers or "workers" in short, tls))
        return function

    return register
