# SPDX-License-Identifier: Apache-2.0
# Tests of sharding: its protocols as values, and whole nodes in the simulated world.
test('entities', executable('muster-entity-tests',
    files('entities_test.cpp', 'entity_table_test.cpp', 'singleton_test.cpp', 'topics_test.cpp', 'typed_sharding_test.cpp',
          'placement_test.cpp', 'slow_hooks_test.cpp', 'workers_test.cpp', 'typed_topics_test.cpp'),
    cpp_args: test_args, override_options: test_units, dependencies: [muster_sharding, muster_sim, gtest, gmock, threads]),
  protocol: 'gtest', timeout: 120)
group_tests = executable('muster-group-tests',
  files('group_bad_input_test.cpp', 'group_test.cpp', 'leave_test.cpp', 'protocol_test.cpp', 'protocol_cost_test.cpp',
        'late_replies_test.cpp', 'waiting_tells_test.cpp', 'topic_flow_test.cpp', 'receipts_test.cpp'),
  cpp_args: test_args, override_options: test_units, dependencies: [muster_sharding, muster_sim, gtest, gmock, threads])
test('shard-groups', group_tests, protocol: 'gtest', suite: 'sharding', timeout: 120)
test('shards', executable('muster-shards-tests', files('shards_test.cpp'), cpp_args: test_args,
    dependencies: [muster_sharding, muster_sim_world, gtest, threads]),
  protocol: 'gtest', suite: 'sharding', timeout: 120)
test('shard-moves', executable('muster-move-tests', files('availability_test.cpp', 'failover_after_test.cpp', 'placed_entities_test.cpp'),
    cpp_args: test_args, override_options: test_units, dependencies: [muster_sharding, muster_sim_world, gtest, threads]),
  protocol: 'gtest', suite: 'sharding', timeout: 300)
test('actors', executable('muster-actor-tests',
    files('actors/turns_test.cpp', 'actors/life_test.cpp', 'actors/moves_test.cpp', 'actors/store_test.cpp',
          'actors/local_test.cpp', 'actors/overload_test.cpp', 'actors/degraded_hosts_test.cpp',
          'actors/records_test.cpp', 'actors/hosts_test.cpp', 'actors/states_test.cpp', 'actors/state_types_test.cpp'),
    cpp_args: test_args, override_options: test_units, dependencies: [muster_sharding, muster_sim, gtest, gmock, threads]),
  protocol: 'gtest', suite: 'sharding', timeout: 300)
test('state-shapes', executable('muster-state-shape-tests', files('actors/state_shapes_test.cpp'), cpp_args: test_args,
    dependencies: [muster_sharding, muster_sim, gtest, gmock, threads]),
  protocol: 'gtest', suite: 'sharding', timeout: 300)
test('life-cycle', executable('muster-life-cycle-tests', files('actors/life_cycle_test.cpp'), cpp_args: test_args,
    dependencies: [muster_sharding, gtest, threads]),
  protocol: 'gtest', suite: 'sharding')
refused = find_program('../wire/refused/run')
refused_args = ['-std=c++20', '-I' + meson.project_source_root() / 'include']
test('actors-refused', refused, args: [files('actors/refused.cpp'), cpp.cmd_array(), refused_args], timeout: 300)
test('actors-refused-with-werror', refused,
  args: [files('actors/warned.cpp'), cpp.cmd_array(), refused_args, '-Werror=deprecated-declarations'], timeout: 300)
test('durable', executable('muster-durable-tests', files('actors/durable_test.cpp'), cpp_args: test_args,
    dependencies: [muster_sharding, muster_sim, gtest, gmock, threads]),
  protocol: 'gtest', suite: 'sharding', timeout: 300)
test('durable-queue', executable('muster-durable-queue-tests',
    files('actors/queue/pass_test.cpp', 'actors/queue/send_intake_test.cpp', 'actors/queue/kept_replies_test.cpp',
          'actors/queue/stored_row_test.cpp', 'actors/queue/retries_test.cpp', 'actors/queue/sends_test.cpp',
          'actors/queue/store_alarms_test.cpp', 'actors/queue/bank_scenario_test.cpp'),
    cpp_args: test_args, override_options: test_units, dependencies: [muster_sharding, muster_sim_world, gtest, gmock, threads]),
  protocol: 'gtest', suite: 'sharding', timeout: 300)
gcc_12 = find_program('g++-12', required: false)
if gcc_12.found()
  test('actors-refused-by-gcc-12', refused, args: [files('actors/refused_by_gcc_12.cpp'), gcc_12.full_path(), refused_args],
    timeout: 300)
endif
