# SPDX-License-Identifier: Apache-2.0
"""What runs on each host. launcher.py sends these modules there, so they use only Python's standard library.

agent.py serves the driver, processes.py owns the nodes, and counters.py reads the kernel's figures.
All times are seconds on the host's own monotonic clock."""
