# SPDX-License-Identifier: Apache-2.0
# The node of the benchmarks of clusters. It is built with the tests, too, which run them over network namespaces.
executable('cluster_node', files('cluster_node.cpp'), cpp_args: layer_args, dependencies: [pch['tools'], muster_config, muster_sharding, fmt, threads])
