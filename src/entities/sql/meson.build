# SPDX-License-Identifier: Apache-2.0
# Entity stores in SQLite and PostgreSQL, a library of its own.
muster_store_lib = static_library('muster_store',
  files('batch_limit.cpp', 'batch_runner.cpp', 'call_queue.cpp', 'database_store.cpp', 'fair_order.cpp', 'open.cpp',
        'postgres_arrays.cpp', 'postgres_connection.cpp',
        'postgres_database.cpp', 'postgres_encryption.cpp', 'postgres_pruning.cpp', 'postgres_small_commits.cpp',
        'postgres_steps.cpp', 'queue_plans.cpp', 'rounds.cpp', 'rows.cpp',
        'sqlite_calls.cpp', 'sqlite_connection.cpp', 'sqlite_database.cpp', 'sqlite_open_file.cpp',
        'sqlite_pruning.cpp', 'sqlite_queues.cpp', 'sqlite_writes.cpp'),
  include_directories: includes, cpp_args: layer_args + checked_args, dependencies: [pch['tools'], muster_entity_store, fmt, store_dependencies], pic: true,
  override_options: tool_options)
muster_store = declare_dependency(link_with: muster_store_lib, include_directories: includes,
  dependencies: [muster_entity_store, fmt, store_dependencies])
