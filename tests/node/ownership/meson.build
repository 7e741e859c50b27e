# SPDX-License-Identifier: Apache-2.0
# Tests of the ownership lease: its values, and whole nodes in the simulated world.
ownership_tests = executable('muster-ownership-tests', files('lease_test.cpp', 'values_test.cpp'),
  cpp_args: test_args, override_options: test_units, dependencies: [muster_sim_world, gtest, threads])
test('ownership', ownership_tests, protocol: 'gtest', suite: 'node', timeout: 120)
