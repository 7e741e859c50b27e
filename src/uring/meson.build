# SPDX-License-Identifier: Apache-2.0
muster_uring_lib = static_library('muster_uring',
  files('context.cpp', 'io_loop.cpp', 'probe.cpp', 'receive_buffers.cpp', 'ring.cpp', 'runtime.cpp', 'self_test.cpp', 'sockets.cpp', 'stream.cpp',
        'stream_transfer.cpp'),
  include_directories: includes, cpp_args: layer_args, dependencies: [pch['layers'], muster_net, uring_dep], pic: true, override_options: layer_options)
muster_uring = declare_dependency(link_with: muster_uring_lib, include_directories: includes,
  dependencies: [muster_net, uring_dep])
