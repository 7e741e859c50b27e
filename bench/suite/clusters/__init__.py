# SPDX-License-Identifier: Apache-2.0
"""The benchmark `clusters`: muster and memberlist with one process per node. performance.md has the method.

    driver.py         the order of everything, within the time that plans.py allows
    systems.py        muster and memberlist, and the protocol of their node programs
    launcher.py       reaches a host, where the package `host` runs the nodes; clocks.py converts its times
    testbed.py        all hosts together; saturation.py judges their CPUs
    cluster.py        one running cluster; observations.py keeps what its nodes report
    start.py, detection.py, churn.py, updates.py
                      the measurements, with changes.py, delays.py and outcomes.py
    report.py, charts.py
                      the tables and the charts, from the JSON
"""

NAME = "clusters"
TITLE = "Start, idle cost, failure detection and gossip throughput, with one process per node"
