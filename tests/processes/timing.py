# SPDX-License-Identifier: Apache-2.0
"""Nodes run with the default times. A test that needs another time passes one of these."""

# For a test that waits for the resolver: 5 s in place of 20 s. It is still above failover-after and crash-after.
SHORT_STABLE_AFTER = ("--stable-after", "5s")
# For a test that fills the cores and forbids false alarms: 2 s in place of 350 ms.
LONG_ACCEPTABLE_PAUSE = ("--acceptable-pause", "2s")
