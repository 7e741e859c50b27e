# SPDX-License-Identifier: Apache-2.0
# muster-sim with rules that can be broken (src/base/mutants.hpp). The layers that have such hooks are compiled once more, with
# MUSTER_MUTANTS, into the program itself: the linker then takes nothing of the same name from their libraries.
mutated = static_library('muster-mutated', cluster_state_sources, cluster_protocol_sources, cluster_failure_sources, cluster_sbr_sources,
  cluster_core_sources, cluster_removal_sources, cluster_compat_sources, muster_transport_sources,
  include_directories: includes, cpp_args: layer_args + ['-DMUSTER_MUTANTS'], override_options: layer_options + ['unity=on', 'unity_size=17'],
  dependencies: [muster_tls, boost_json, xxhash, fmt, threads])
mutated_node = static_library('muster-mutated-node', muster_node_sources,
  include_directories: includes, cpp_args: layer_args + ['-DMUSTER_MUTANTS'], override_options: layer_options, dependencies: [muster_mailbox])
executable('muster-sim-mutants', simulation_tool_sources, link_whole: [mutated, mutated_node],
  cpp_args: layer_args + ['-DMUSTER_MUTANTS'],
  dependencies: [simulation, cli11, threads])
