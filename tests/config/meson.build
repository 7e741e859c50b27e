# SPDX-License-Identifier: Apache-2.0
config_tests = executable('muster-config-tests',
  files('config_file_test.cpp', 'load_test.cpp', 'log_output_test.cpp', 'service_test.cpp', 'values_test.cpp'),
  cpp_args: test_args, override_options: test_units, dependencies: [muster_config, boost_json, gtest, gmock, threads])
test('config', config_tests, protocol: 'gtest', timeout: 60)
