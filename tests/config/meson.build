# SPDX-License-Identifier: Apache-2.0
config_tests = executable('muster-config-tests',
  files('config_file_test.cpp', 'credential_reloader_test.cpp', 'entity_store_test.cpp', 'load_test.cpp', 'log_output_test.cpp', 'service_test.cpp',
        'values_test.cpp', '../tls/pki.cpp', 'hidden_settings_test.cpp', 'mistyped_values_test.cpp', 'retired_settings_test.cpp',
        'derived_settings_test.cpp', 'beyond_loopback_test.cpp', 'own_secrets_test.cpp', 'systemd_test.cpp', 'state_directory_test.cpp'),
  objects: muster_objects + muster_config_objects + [muster_management_objects, muster_platform_objects],
  cpp_args: test_args, override_options: test_units, dependencies: [muster_config, boost_json, openssl, source_path, gtest, gmock, threads])
test('config', config_tests, protocol: 'gtest')
# It counts the descriptors and threads of its process.
test('run-service', executable('muster-run-service-tests', files('run_service_test.cpp', 'chosen_host_test.cpp', '../tls/pki.cpp'),
    objects: muster_objects + muster_config_objects + [muster_management_objects, muster_platform_objects],
    cpp_args: test_args, dependencies: [muster_config, boost_json, openssl, gtest, gmock, threads]),
  suite: ['config', 'waits'], priority: 40, is_parallel: false)
