# SPDX-License-Identifier: Apache-2.0
# The node of the benchmark `clusters`. It is built with the tests, too, which run that benchmark over network namespaces.
executable('cluster_node', files('cluster_node.cpp'), cpp_args: layer_args, dependencies: [pch['tools'], muster_config, fmt, threads])
