# SPDX-License-Identifier: Apache-2.0
muster_sim_lib = static_library('muster_sim',
  files('fabric.cpp', 'faults.cpp', 'leak_counter.cpp', 'link_model.cpp', 'process.cpp', 'random.cpp', 'runtime.cpp', 'socket.cpp', '../testing/process.cpp'),
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_net], pic: true, override_options: layer_options)
muster_sim = declare_dependency(link_with: muster_sim_lib, include_directories: includes, dependencies: [muster_net])

# The layer over node: worlds of whole nodes.
sim_world_sources = files(
  'world/aim.cpp',
  'world/checker/accusations.cpp',
  'world/checker/agreement.cpp',
  'world/checker/checker.cpp',
  'world/checker/endings.cpp',
  'world/checker/leaks.cpp',
  'world/checker/limits.cpp',
  'world/checker/members.cpp',
  'world/checker/non_voting.cpp',
  'world/checker/numbers.cpp',
  'world/checker/protection.cpp',
  'world/checker/resolver.cpp',
  'world/checker/sessions.cpp',
  'world/checker/split_brain.cpp',
  'world/checker/tells.cpp',
  'world/checker/versions.cpp',
  'world/discovery_scenario.cpp',
  'world/hiccup_scenario.cpp',
  'world/host_faults.cpp',
  'world/load.cpp',
  'world/load_scenario.cpp',
  'world/non_voting_scenario.cpp',
  'world/promises.cpp',
  'world/random_scenario.cpp',
  'world/recorder.cpp',
  'world/run.cpp',
  'world/scenario.cpp',
  'world/scenario_json.cpp',
  'world/scenario_names.cpp',
  'world/shards/drawing.cpp',
  'world/shards/expectations.cpp',
  'world/shards/history.cpp',
  'world/shards/host.cpp',
  'world/shards/move_steps.cpp',
  'world/shards/workload.cpp',
  'world/shrink.cpp',
  'world/split_brain_scenario.cpp',
  'world/strangers.cpp',
  'world/timeline.cpp',
  'world/worker_scenario.cpp',
  'world/worker_sink.cpp',
  'world/world.cpp',
  'world/world_record.cpp',
)
subdir('world/timeline')
sim_world_sources += [timeline_page, muster_tls_authority_sources]
muster_sim_world_lib = static_library('muster_sim_world', sim_world_sources,
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_sharding, muster_sim, boost_json, openssl, fmt], pic: true, override_options: layer_options)
muster_sim_world = declare_dependency(link_with: muster_sim_world_lib, include_directories: includes,
  dependencies: [muster_sharding, muster_sim, boost_json, fmt])
