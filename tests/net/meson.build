# SPDX-License-Identifier: Apache-2.0
# Tests of net: every Runtime by one suite, and each alone.
net_tests = executable('muster-net-tests',
  files('callback_test.cpp', 'log_uncaught_test.cpp', 'loop_meter_test.cpp', 'receive_buffers_test.cpp', 'ring_sends_test.cpp',
        'backends.cpp', 'congestion_test.cpp', 'connection_transfer_test.cpp', 'endpoint_test.cpp', 'epoll_test.cpp', 'io_loop_test.cpp', 'lifetime_test.cpp', 'loop_context_test.cpp', 'process_test.cpp', 'resolve_test.cpp', 'self_test_test.cpp', 'silence_test.cpp', 'socket_directory_test.cpp',
        'spinner_test.cpp', 'stream_test.cpp', 'suite.cpp', 'task_test.cpp', 'timer_test.cpp', 'turn_queue_test.cpp', 'unix_socket_test.cpp', 'uring_test.cpp'),
  objects: net_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_net, muster_uring, muster_sim, muster_runtime, gtest, gmock, threads])
test('net', net_tests, suite: 'waits', is_parallel: false)
# Instrumented in the sanitizers' build, because spawn_blocking is a template. The thread tests have this file too.
test('spawn-blocking', executable('muster-spawn-blocking-tests', files('spawn_blocking_test.cpp'), objects: net_objects,
    cpp_args: test_args, dependencies: [muster_net, muster_uring, muster_runtime, instrumented_gtest, gmock, threads]),
  protocol: 'gtest', suite: 'net')
