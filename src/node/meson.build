# SPDX-License-Identifier: Apache-2.0
muster_node_lib = static_library('muster_node',
  files('asks.cpp', 'coordinated_shutdown.cpp', 'daemon.cpp', 'daemon_handle.cpp', 'daemon_lease.cpp', 'daemon_measures.cpp',
        'daemon_questions.cpp', 'daemon_resolver.cpp', 'daemon_shutdown.cpp', 'daemon_tasks.cpp', 'delivery.cpp', 'dispatcher.cpp', 'downing.cpp',
        'event_bus.cpp', 'file_lease.cpp', 'in_memory_lease.cpp', 'lease_worker.cpp', 'local_locks.cpp', 'mailbox.cpp', 'remote_adapter.cpp',
        'replies.cpp', 'watches.cpp',
        'daemon_discovery.cpp',
        'actor_watches.cpp', 'daemon_actor_watches.cpp', 'forwarding.cpp', 'handler_table.cpp', 'path_index.cpp',
        'ownership/claims.cpp', 'ownership/holder.cpp', 'ownership/ledger.cpp', 'ownership/message.cpp', 'ownership/protocol.cpp',
        'ownership/service.cpp', 'ownership/view.cpp', 'ownership_lease.cpp',
        'send_limits.cpp', 'services.cpp'),
  include_directories: includes, cpp_args: layer_args, dependencies: [muster_transport], pic: true, override_options: layer_options)
muster_node = declare_dependency(link_with: muster_node_lib, include_directories: includes, dependencies: [muster_transport])
