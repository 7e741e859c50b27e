# SPDX-License-Identifier: Apache-2.0
# Tests of node: whole nodes over the real transport in the simulated world.
# world.hpp, which the tests of higher layers use too.
node_world = declare_dependency(dependencies: muster_sim_world,
  link_with: static_library('node-world', files('world.cpp'), cpp_args: test_args, dependencies: [muster_sim_world, gtest, threads]))
node_tests = executable('muster-node-tests',
  files('actor_watches_test.cpp', 'forwarding_test.cpp', 'handlers_test.cpp', 'loop_load_test.cpp', 'mistakes_test.cpp',
        'asks_test.cpp', 'awaited_sends_test.cpp', 'backlog_test.cpp', 'bootstrap_test.cpp', 'wrong_address_test.cpp',
        'cluster_test.cpp', 'coordinated_shutdown_test.cpp', 'daemon_config_test.cpp', 'daemon_test.cpp',
        'in_process_test.cpp', 'send_remote_test.cpp', 'own_transport_test.cpp', 'ported_program_test.cpp',
        'dispatcher_test.cpp', 'downing_test.cpp', 'event_bus_test.cpp', 'file_lease_test.cpp',
        'late_io_loop_test.cpp', 'lease_test.cpp', 'mailbox_test.cpp', 'questions_test.cpp', 'reference_names_test.cpp',
        'replies_test.cpp', 'service_paths_test.cpp', 'sessions_test.cpp', 'two_clusters_test.cpp', 'versions_test.cpp',
        'discovery_test.cpp', 'inbox_guards_test.cpp', 'broken_link_test.cpp', 'removed_sides_test.cpp', 'take_over_test.cpp', 'leave_flush_test.cpp',
        'leave_budget_test.cpp', 'leave_rounds_test.cpp',
        'atomr_receive_test.cpp', 'atomr_send_test.cpp', 'workers_test.cpp', 'futures_test.cpp', 'responder_test.cpp', 'sink_test.cpp',
        'incarnations_test.cpp', 'deadlines_test.cpp', 'queue_pace_test.cpp', 'lane_deadlock_test.cpp', 'watched_members_test.cpp',
        'ownership/fallback_test.cpp', 'ownership/lease_test.cpp', 'ownership/values_test.cpp',
        'ownership/model.cpp', 'ownership/model_test.cpp',
        'direct_delivery_test.cpp', 'service_frames_test.cpp', 'tick_schedule_test.cpp', 'last_tells_test.cpp',
        'metadata_test.cpp', 'metadata/codec_test.cpp', 'metadata/model.cpp', 'metadata/protocol_test.cpp', 'copies_test.cpp',
        'world_test.cpp', 'graceful_end_test.cpp', 'core_timers_test.cpp', 'failing_asks_test.cpp', 'paused_recipients_test.cpp',
        'overloaded_mailbox_test.cpp', 'passing_asks_test.cpp', 'prepared_tells_test.cpp', 'paths_test.cpp',
        'stalled_mailbox_test.cpp', 'kept_payloads_test.cpp', 'waiting_asks_test.cpp', 'withdrawals_test.cpp', 'true_reports_test.cpp',
        'loopback_asks_test.cpp', 'ask_members_test.cpp', 'outgrown_bootstrap_test.cpp',
        'ask_diagnosis_test.cpp', 'bounded_backlog_test.cpp', 'vote_pacer_test.cpp', 'life_test.cpp', 'defaults_test.cpp'),
  objects: world_objects, cpp_args: test_args, override_options: test_units,
  dependencies: [node_world, muster_runtime, boost_json, source_path, gtest, gmock, threads])
has_asan = get_option('sanitize_layers') or get_option('b_sanitize').contains('address')
test('typed', executable('muster-typed-tests', files('typed_test.cpp', 'checked_messages_test.cpp'), objects: world_objects,
    cpp_args: test_args + (has_asan ? ['-DMUSTER_ADDRESS_SANITIZER'] : []),
    dependencies: [node_world, muster_runtime, instrumented_gtest, gmock, threads]),
  protocol: 'gtest', suite: 'node')
# Instrumented in the sanitizers' build, because the frames of their coroutines are what ASan has to see.
test('coroutines', executable('muster-coroutine-tests',
    files('coroutines/awaited_asks_test.cpp', 'coroutines/calls_test.cpp', 'coroutines/ends_test.cpp',
          'coroutines/event_reader_test.cpp', 'coroutines/parking_test.cpp', 'coroutines/subscribers_test.cpp',
          'coroutines/unlisted_test.cpp'),
    objects: world_objects, cpp_args: test_args, override_options: test_units,
    dependencies: [node_world, muster_runtime, instrumented_gtest, gmock, threads]),
  protocol: 'gtest', suite: 'node')
# Counts what operator new gives, for the whole program.
ask_allocation_tests = executable('muster-ask-allocation-tests',
  files('../../bench/allocations.cpp', 'ask_allocations_test.cpp', 'tell_allocations_test.cpp', 'typed_allocations_test.cpp',
        'entity_ask_allocations_test.cpp', 'delta_allocations_test.cpp'),
  objects: muster_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_node, muster_runtime, gtest, threads])
test('ask-allocations', ask_allocation_tests, protocol: 'gtest', suite: 'node')
test('node', node_tests, protocol: 'gtest', priority: 10)
# Apart from the others, because they do not run again with I/O loops.
test('outages', executable('muster-outage-tests', files('failing_dials_test.cpp', 'rejoin_test.cpp', 'cold_start_test.cpp'), objects: world_objects,
    cpp_args: test_args, override_options: test_units, dependencies: [node_world, muster_runtime, gtest, gmock, threads]),
  protocol: 'gtest', suite: ['node', 'long'])
# Real folders and threads. It waits for the end of a read's patience.
test('note-file', executable('muster-note-file-tests', files('note_file_test.cpp'), objects: muster_objects,
    cpp_args: test_args, dependencies: [muster_node, muster_runtime, gtest, gmock, threads]),
  protocol: 'gtest', suite: 'node')
# The callbacks that refuse a coroutine: one compilation.
test('callbacks-refused', find_program('refused/coroutines.py'), suite: ['node', 'long'],
  args: [meson.project_source_root() / 'include', files('refused/callbacks.cpp'), cpp.cmd_array(), '-std=c++20',
         '-I' + meson.project_source_root() / 'src',
         cpp.get_id() == 'clang' ? ['-ferror-limit=0'] : []])
