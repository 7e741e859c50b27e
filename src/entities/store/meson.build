# SPDX-License-Identifier: Apache-2.0
muster_entity_store_lib = static_library('muster_entity_store',
  files('call.cpp', 'memory_entity_store.cpp', 'memory_pruning.cpp', 'memory_queues.cpp',
        'memory_tables.cpp', 'store_meter.cpp'),
  include_directories: includes, cpp_args: layer_args, dependencies: [pch['layers'], muster_base], pic: true, override_options: layer_options)
muster_entity_store = declare_dependency(link_with: muster_entity_store_lib, include_directories: includes, dependencies: [muster_base])
