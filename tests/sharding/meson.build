# SPDX-License-Identifier: Apache-2.0
# Tests of sharding: its protocols as values, and whole nodes in the simulated world.
sharding_test_kwargs = {'objects': world_objects, 'cpp_args': test_args, 'override_options': test_units}
sharding_test_dependencies = [node_world, muster_runtime, gmock, threads]
test('sharding', executable('muster-sharding-tests',
    files('entities_test.cpp', 'entity_table_test.cpp', 'singleton_test.cpp',
          'placement_test.cpp', 'slow_hooks_test.cpp', 'workers_test.cpp', 'fair_queues_test.cpp', 'order_across_recipients_test.cpp',
          'group_bad_input_test.cpp', 'group_test.cpp', 'leave_test.cpp', 'gateway_test.cpp', 'protocol_test.cpp', 'protocol_cost_test.cpp',
          'group_hosts_test.cpp', 'availability_test.cpp', 'crash_loop_test.cpp', 'failover_after_test.cpp', 'placed_entities_test.cpp',
          'awaited_tells_test.cpp', 'awaited_streams_test.cpp', 'late_replies_test.cpp', 'waiting_tells_test.cpp', 'receipts_test.cpp',
          'direct_messages_test.cpp', 'large_asks_test.cpp', 'stale_members_test.cpp', 'handover_test.cpp', 'large_groups_test.cpp',
          'leave_backlog_test.cpp', 'link_withdrawal_test.cpp', 'committed_outputs_test.cpp', 'leaving_readers_test.cpp'),
    kwargs: sharding_test_kwargs, dependencies: [sharding_test_dependencies, gtest]),
  # Without memory, a sanitizer ends the process instead of throwing bad_alloc.
  args: is_sanitized ? ['--gtest_filter=-StatesBeyondMemory.*'] : [],
  protocol: 'gtest', suite: 'sharding', priority: 10)
test('actors', executable('muster-actor-tests',
    files('actors/turns_test.cpp', 'actors/life_test.cpp', 'actors/moves_test.cpp', 'actors/store_test.cpp',
          'actors/local_test.cpp', 'actors/overload_test.cpp', 'actors/degraded_hosts_test.cpp', 'actors/pipeline_test.cpp',
          'actors/records_test.cpp', 'actors/hosts_test.cpp', 'actors/states_test.cpp', 'actors/state_types_test.cpp',
          'actors/two_sides_test.cpp', 'actors/own_side_test.cpp', 'actors/async_ask_test.cpp'),
    kwargs: sharding_test_kwargs, dependencies: [sharding_test_dependencies, instrumented_gtest]),
  protocol: 'gtest', suite: 'sharding', priority: 10)
test('durable', executable('muster-durable-tests',
    files('actors/durable_test.cpp', 'actors/life_cycle_test.cpp',
          'actors/state_shapes_test.cpp', 'actors/rollouts_test.cpp', 'actors/state_graphs_test.cpp', 'actors/message_shapes_test.cpp',
          'actors/entity_shapes_test.cpp', 'actors/edited_messages_test.cpp', 'actors/newer_fields_test.cpp',
          'actors/queue/fan_in_test.cpp', 'actors/queue/lost_commits_test.cpp', 'actors/queue/wrong_clocks_test.cpp',
          'actors/queue/pass_test.cpp', 'actors/queue/send_intake_test.cpp', 'actors/queue/kept_replies_test.cpp',
          'actors/queue/stored_row_test.cpp', 'actors/queue/retries_test.cpp', 'actors/queue/sends_test.cpp',
          'actors/queue/fatal_keys_test.cpp', 'actors/queue/ticks_test.cpp', 'actors/queue/blocked_loop_test.cpp',
          'actors/queue/pruning_test.cpp', 'actors/queue/sweeping_test.cpp', 'actors/queue/store_alarms_test.cpp',
          'actors/queue/outages_test.cpp', 'actors/queue/failovers_test.cpp', 'actors/queue/steady_sends_test.cpp',
          'actors/queue/bank_scenario_test.cpp'),
    kwargs: sharding_test_kwargs, dependencies: [sharding_test_dependencies, simulation, gtest]),
  protocol: 'gtest', suite: 'sharding', priority: 10)
test('time-budgets', executable('muster-time-budget-tests',
    files('large_moves_test.cpp', '../node/many_callbacks_test.cpp'),
    kwargs: sharding_test_kwargs, dependencies: [sharding_test_dependencies, simulation, gtest]),
  protocol: 'gtest', suite: 'sharding')
if checks_layers
  test('invariants', executable('muster-invariant-tests', files('invariants_test.cpp'), cpp_args: test_args,
      dependencies: [muster_shard_groups, muster_store, plain_gtest, pch['tests'], threads]),
    protocol: 'gtest', suite: 'sharding')
endif
# It replaces memcpy for the whole program.
copy_counter = static_library('copy-counter', files('../support/copy_counter.cpp'),
  cpp_args: is_sanitized ? ['-DMUSTER_SANITIZED'] : [], dependencies: cpp.find_library('dl', required: false))
test('large-payloads', executable('muster-large-payload-tests', files('copy_counts_test.cpp', 'large_payloads_test.cpp'),
    kwargs: sharding_test_kwargs, link_with: copy_counter, dependencies: [sharding_test_dependencies, gtest]),
  protocol: 'gtest', suite: 'sharding')
refused = find_program('../wire/refused/run')
refused_args = ['-std=c++20', '-I' + meson.project_source_root() / 'include']
test('actors-refused', refused, args: [files('actors/refused.cpp'), cpp.cmd_array(), refused_args], suite: 'long')
test('actors-misused', refused, args: [files('actors/misused.cpp'), cpp.cmd_array(), refused_args])
gcc_12 = find_program('g++-12', required: false)
if gcc_12.found()
  test('actors-refused-by-gcc-12', refused, args: [files('actors/refused_by_gcc_12.cpp'), gcc_12.full_path(), refused_args], suite: 'long')
endif
