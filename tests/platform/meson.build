# SPDX-License-Identifier: Apache-2.0
# Tests of libmuster-platform that need no real server. leases.py also runs the lease contract against real ones.
platform_tests = executable('muster-platform-tests',
  files('client_key_test.cpp', 'clients_test.cpp', 'codec_test.cpp', 'discovery_sources_test.cpp', 'lease_contract_test.cpp',
        'lease_protocol_test.cpp', 'pod_test.cpp', '../tls/pki.cpp'),
  objects: muster_objects + [muster_platform_objects], cpp_args: test_args, override_options: test_units,
  dependencies: [muster_platform, muster_runtime, openssl, gtest, gmock, threads])
test('platform', platform_tests, suite: 'waits', is_parallel: false)
