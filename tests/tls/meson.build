# SPDX-License-Identifier: Apache-2.0
tls_tests = executable('muster-tls-tests',
  files('both_kinds_test.cpp', 'connection_test.cpp', 'credential_choice_test.cpp', 'credentials_test.cpp', 'https_test.cpp', 'incarnation_key_test.cpp', 'many_connections_test.cpp',
        'file_access_test.cpp', 'missing_algorithm_test.cpp', 'pki.cpp', 'renewal_test.cpp', 'secret_file_test.cpp', 'session_test.cpp', 'uri_pattern_test.cpp'),
  objects: net_objects + tls_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_tls, muster_uring, muster_sim, openssl, gtest, gmock, threads])
test('tls', tls_tests, protocol: 'gtest')
