# SPDX-License-Identifier: Apache-2.0
# Tests of management: requests and answers as values, and a server on whole nodes in the simulated world.
management_tests = executable('muster-management-tests',
  files('activity_test.cpp', 'backlog_report_test.cpp', 'failing_asks_report_test.cpp', 'key_routes_test.cpp', 'operator_text_test.cpp', 'stuck_message_test.cpp',
        'access_test.cpp', 'codec_test.cpp', 'http_client.cpp', 'metrics_test.cpp', 'server_limits_test.cpp',
        'server_test.cpp', 'aftermath_test.cpp', 'data_center_route_test.cpp', 'shape_routes_test.cpp',
        'shard_routes_test.cpp', 'target_test.cpp', 'set_tls_test.cpp', 'token_files_test.cpp', 'without_groups_test.cpp',
        'operator_advice_test.cpp', 'problems_test.cpp', 'client_user_test.cpp',
        '../tls/pki.cpp'),
  objects: world_objects + [muster_management_objects], cpp_args: test_args, override_options: test_units,
  dependencies: [muster_management, muster_runtime, node_world, boost_json, openssl, gtest, gmock, threads])
test('management', management_tests, protocol: 'gtest')
executable('status-page-application', files('status_page/application.cpp'), cpp_args: test_args + layer_sanitizers,
  dependencies: [pch['tools'], muster_config, muster_sharding, muster_store, threads])
