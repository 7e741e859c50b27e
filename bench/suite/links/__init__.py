# SPDX-License-Identifier: Apache-2.0
"""The benchmark `links`: muster beside plain TCP, over an emulated link. bench/README.md has the method."""

NAME = "links"
TITLE = "muster beside plain TCP, by the round trip of the link"

LINE, TCP_END, MUSTER_END = "bench/links/delay_line", "bench/links/tcp_end", "bench/links/muster_end"
TARGETS = (LINE, TCP_END, MUSTER_END)

ROUND_TRIPS_MS = (0.2, 30.0)  # within a data center, and between regions

# The sides of a result.
TCP, MUSTER, BASELINE_SENDS, BASELINE_RECEIVES = "plain TCP", "muster", "baseline sends", "baseline receives"
