# SPDX-License-Identifier: Apache-2.0
# Everything that may be called from any thread, run under ThreadSanitizer by tests/run (and under the others as well).
test('threads', executable('muster-threads-tests',
  files('actor_threads.cpp', 'base_threads_test.cpp', 'completion_threads.cpp', 'entity_threads.cpp',
        'direct_delivery_threads.cpp', 'relayed_node_threads.cpp', 'resetting_relay.cpp',
        'event_bus_threads.cpp', 'lease_threads.cpp', 'net_threads.cpp', 'node_threads.cpp', 'in_process_threads.cpp',
        'local_threads.cpp', 'membership_threads.cpp', 'pause_threads.cpp', 'shard_group_threads.cpp', 'transport_threads.cpp', 'worker_threads.cpp',
        'direct_send_threads.cpp', 'fork_threads.cpp', 'signal_threads.cpp', 'coroutine_threads.cpp',
        '../net/spawn_blocking_test.cpp'),
  objects: muster_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_runtime, muster_sharding, gtest, gmock, threads]), suite: 'long')
