# SPDX-License-Identifier: Apache-2.0
muster_sharding_lib = static_library('muster_sharding',
  files(
    'report.cpp',
    'shard_types.cpp',
    'topics/directory.cpp',
    'topics/topics.cpp',
    'topics/update.cpp',
  ),
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_node], pic: true, override_options: layer_options)
muster_sharding = declare_dependency(link_with: muster_sharding_lib, include_directories: includes, dependencies: [muster_node])
