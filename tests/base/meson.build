# SPDX-License-Identifier: Apache-2.0
test('base', executable('muster-base-tests',
  files('actor_address_test.cpp', 'address_test.cpp', 'brief_mutex_test.cpp', 'uninterrupted_test.cpp',
        'buffer_test.cpp', 'ensure_test.cpp', 'error_test.cpp', 'hash_test.cpp', 'line_writer_test.cpp',
        'byte_encoding_test.cpp', 'call_gate_test.cpp', 'text_file_test.cpp', 'json_text_test.cpp', 'log_test.cpp',
        'metrics_test.cpp', 'split_mix64_test.cpp', 'sweep_threshold_test.cpp', 'sync_function_test.cpp', 'time_test.cpp', 'unique_function_test.cpp', 'utf8_test.cpp', 'version_test.cpp'),
  cpp_args: test_args + ['-DMUSTER_PROJECT_VERSION="@0@"'.format(meson.project_version())],
  objects: base_objects, override_options: test_units, dependencies: [muster_base, gtest, gmock]))
