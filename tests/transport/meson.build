# SPDX-License-Identifier: Apache-2.0
# Tests of transport: pieces alone, then associations over every Runtime.
transport_test_kwargs = {
  'include_directories': include_directories('../../src/transport'), 'cpp_args': test_args, 'override_options': test_units,
  'dependencies': [muster_transport, muster_uring, muster_sim, gtest, gmock, threads]}
transport_harness = static_library('transport-harness', files('harness.cpp', 'raw_peer.cpp'), kwargs: transport_test_kwargs)
transport_tests = executable('muster-transport-tests',
  files('agreement_test.cpp', 'association_test.cpp', 'congestion_test.cpp', 'decorator_test.cpp', 'link_end_test.cpp',
        'parting_test.cpp', 'bad_input_test.cpp', 'flood_test.cpp', 'proxy_test.cpp', 'session/session_bad_input_test.cpp',
        'session/cut_fragments_test.cpp', 'session/early_data_test.cpp', 'session/paths_test.cpp', 'session/uplink_test.cpp',
        'direct_send_test.cpp', 'several_addresses_test.cpp', 'lean_path_test.cpp', 'gossip_adapter_test.cpp',
        'shortage_test.cpp', 'stranger_test.cpp', 'compact_tells_test.cpp', 'drops_test.cpp', 'inprocess_test.cpp',
        'lane_waits_test.cpp', 'large_tells_test.cpp', 'order_test.cpp', 'outbox_interning_test.cpp', 'outbox_test.cpp', 'reference_names_test.cpp',
        'session/session_test.cpp', 'tells_test.cpp', 'traces_test.cpp', '../tls/pki.cpp', 'both_ways_test.cpp',
        'claim_check_test.cpp', 'credential_rights_test.cpp', 'renewal_test.cpp', 'same_host_test.cpp',
        'silent_handshake_test.cpp', 'tls_test.cpp', 'deadlines_test.cpp'),
  objects: transport_objects, link_with: transport_harness, kwargs: transport_test_kwargs)
test('transport', transport_tests, suite: ['transport', 'waits'], priority: 30, is_parallel: false)
# Counts what operator new gives, for the whole program.
allocation_tests = executable('muster-allocation-tests',
  files('../../bench/allocations.cpp', 'allocations_test.cpp'), objects: transport_objects, link_with: transport_harness, kwargs: transport_test_kwargs)
# A transport with I/O loops.
transport_loop_tests = executable('muster-transport-loop-tests',
  files('loops/budgets_test.cpp', 'loops/connections_test.cpp', 'loops/delivery_test.cpp', 'loops/tls_test.cpp',
        'loops/values_test.cpp', 'loops/service_frames_test.cpp', '../tls/pki.cpp'),
  objects: transport_objects, link_with: transport_harness, kwargs: transport_test_kwargs)
test('transport-loops', transport_loop_tests, suite: ['transport', 'waits'], is_parallel: false)
# The room of values: no Runtime, no sockets, no real time.
link_tests = executable('muster-link-tests',
  files('link/accepted_link_test.cpp', 'link/both_ways_test.cpp', 'link/claims_test.cpp', 'link/credit_test.cpp', 'link/dialled_link_test.cpp',
        'link/block_pool_test.cpp',
        'link/dialling_test.cpp', 'link/frame_reader_test.cpp', 'link/intern_table_test.cpp', 'link/interned_tells_test.cpp',
        'link/limits_test.cpp', 'link/link_properties_test.cpp', 'link/link_world.cpp', 'link/link_world_faults.cpp',
        'link/pair_test.cpp', 'link/parts_test.cpp', 'link/quarantine_list_test.cpp', 'link/same_host_test.cpp', 'link/speaker_test.cpp', 'link/vouching_test.cpp',
        'session/session_values_test.cpp', 'session/flight_window_test.cpp', 'express_queue_test.cpp',
        'waiting_room_test.cpp'),
  include_directories: include_directories('../../src/transport'),
  objects: transport_objects, cpp_args: test_args, override_options: test_units,
  dependencies: [muster_transport, muster_uring, gtest, gmock, rapidcheck])
test('link', link_tests, protocol: 'gtest', suite: 'transport', env: ['RC_PARAMS=max_success=2000'])
test('allocations', allocation_tests, protocol: 'gtest', suite: 'transport')
