# SPDX-License-Identifier: Apache-2.0
# Tests of the simulated network, below any cluster.
test('sim', executable('muster-sim-tests',
  files('busy_process_test.cpp', 'determinism_test.cpp', 'faults_test.cpp', 'network_test.cpp', 'process_test.cpp',
        'loop_loan_test.cpp', 'shared_cpu_test.cpp', 'stream_test.cpp'),
  objects: net_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_sim, muster_runtime, gtest, threads]),
  protocol: 'gtest')

# Tests of whole nodes in a simulated world: one executable.
sim_world_test_sources = files(
  'application_test.cpp',
  'checker_test.cpp',
  'cycles_test.cpp',
  'fair_queues_test.cpp',
  'data_centers_test.cpp',
  'disk_test.cpp',
  'failover_test.cpp',
  'fleet_test.cpp',
  'metadata_scenario_test.cpp',
  'found_test.cpp',
  'hiccups_test.cpp',
  'io_loop_stalls_test.cpp',
  'large_cluster_test.cpp',
  'leak_test.cpp',
  'leavers_test.cpp',
  'links_test.cpp',
  'load_test.cpp',
  'process_end_test.cpp',
  'proxy_test.cpp',
  'scenario_test.cpp',
  'session_checker_test.cpp',
  'shard_history_test.cpp',
  'shards_test.cpp',
  'sick_nodes_test.cpp',
  'split_brain_test.cpp',
  'stalling_nodes_test.cpp',
  'starved_cluster_test.cpp',
  'stopped_nodes_test.cpp',
  'survival_test.cpp',
  'timeline_test.cpp',
  'tls_test.cpp',
  '../tls/pki.cpp',
  'topic_scenario_test.cpp',
  'workers_test.cpp',
  'world_test.cpp',
  'data_center_reunion_test.cpp',
  'data_center_joiner_test.cpp',
)
simulation_objects = get_option('sanitize_layers') ? [] : [simulation_lib.extract_all_objects(recursive: false)]
world_test_kwargs = {'objects': world_objects + simulation_objects, 'override_options': test_units,
                     'dependencies': [simulation, muster_runtime, openssl, gtest, gmock, threads]}
test('sim-actors', executable('muster-sim-actor-tests',
    files('actor_history_test.cpp', 'actors_test.cpp', 'non_voting_test.cpp', 'entity_kit_test.cpp', 'defaults_test.cpp',
          'activation/first_state_test.cpp', 'activation/generated_programs_test.cpp', 'activation/kit_passivation_test.cpp',
          'activation/stored_messages_test.cpp', 'activation/singleton_start_test.cpp'),
    cpp_args: test_args, kwargs: world_test_kwargs),
  protocol: 'gtest', priority: 10, suite: 'long')
test('sim-failures', executable('muster-sim-failure-tests', files('combined_test.cpp', 'electorate_test.cpp', 'no_descriptors_test.cpp', 'detection_test.cpp',
      'firewalled_joiner_test.cpp', 'lease_broken_links_test.cpp', 'shortage_scenario_test.cpp', 'scenario_defaults_test.cpp',
      'coroutine_scenario_test.cpp', 'leave_intake_test.cpp', 'suspicion_test.cpp', 'exit_test.cpp'),
    cpp_args: test_args, kwargs: world_test_kwargs),
  protocol: 'gtest', priority: 20, suite: 'long')
has_many_worlds = get_option('optimization') != '0' and not is_sanitized
sim_world_tests = executable('muster-sim-world-tests', sim_world_test_sources,
  cpp_args: test_args + (has_many_worlds ? ['-DMUSTER_MANY_WORLDS'] : []), kwargs: world_test_kwargs)
# In halves, and before all others: together they take longer than any other program.
foreach half : ['0', '1']
  test('sim-world-' + half, sim_world_tests, protocol: 'gtest', priority: 20,
    env: ['GTEST_TOTAL_SHARDS=2', 'GTEST_SHARD_INDEX=' + half], suite: 'long')
endforeach
subdir('histories')
subdir('timeline_browser')
