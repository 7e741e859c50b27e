# SPDX-License-Identifier: Apache-2.0
# Tests of the entity stores. Both programs run the common tests, each on its own engines.
store_test_dependencies = [muster_store, source_path, gtest, gmock, threads]
common_store_tests = static_library('common_store_tests',
  files('contract_test.cpp', 'database_test.cpp', 'pruning_contract_test.cpp', 'queue_calls.cpp',
        'queue_contract_test.cpp', 'queue_model_test.cpp', 'support.cpp'),
  cpp_args: test_args, override_options: test_units, dependencies: store_test_dependencies)
test('store', executable('muster-store-tests',
    files('batch_limit_test.cpp', 'commit_model_test.cpp',
          'location_test.cpp', 'memory_test.cpp', 'postgres_arrays_test.cpp', 'queue_test.cpp', 'sqlite_test.cpp'),
    objects: store_objects, link_whole: common_store_tests, cpp_args: test_args, override_options: test_units,
    dependencies: store_test_dependencies),
  protocol: 'gtest')
# postgres.py runs it.
executable('muster-postgres-tests',
  files('postgres_burst_test.cpp', 'postgres_partitions_test.cpp', 'postgres_queue_test.cpp',
        'postgres_small_commits_test.cpp', 'postgres_sweeping_test.cpp', 'postgres_test.cpp',
        'postgres_upgrade_test.cpp'),
  objects: store_objects, link_whole: common_store_tests, cpp_args: test_args, override_options: test_units,
    dependencies: [store_test_dependencies, muster_sim_world])
