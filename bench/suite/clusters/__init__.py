# SPDX-License-Identifier: Apache-2.0
"""The benchmarks `clusters` and `detection`: muster and memberlist with one process per node.
bench/clusters.md has the method.

    driver.py         the order of the clusters, within the time that plans.py allows
    measurements.py   the measurements of each benchmark on one cluster, and their order
    systems.py        muster and memberlist, their settings, and the protocol of their node programs
    budget.py         the share of the CPUs to which a large cluster is fitted
    ceilings.py       repeats a cluster of memberlist whose flags may have limited its rate
    launcher.py       reaches a host, where the package `host` runs the nodes; clocks.py converts its times
    testbed.py        all hosts together; saturation.py judges their CPUs
    cluster.py        one running cluster; observations.py keeps what its nodes report
    start.py, freezes.py, changes.py, updates.py; for `detection`, suspicions.py and failovers.py
                      the measurements, with rates.py, costs.py, delays.py and outcomes.py
    results.py        the JSON file, and what a resumed run keeps of it
    report.py, google_benchmark.py
                      the tables and a second format, from the JSON
"""

NAME = "clusters"
DETECTION = "detection"
TITLES = {NAME: "Gossip throughput and the removal of a frozen node by node count, beside memberlist",
          DETECTION: "Suspicion of a frozen node, removal of a killed one, and the return of keys, beside memberlist"}
