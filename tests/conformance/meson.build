# SPDX-License-Identifier: Apache-2.0
# muster-conformance FILE...: the cases of the specification, run against muster's own classes.
conformance_sources = files('loader.cpp', 'main.cpp', 'ops_core.cpp', 'ops_failure.cpp', 'ops_values.cpp', 'registry.cpp')
conformance = executable('muster-conformance', conformance_sources,
  objects: cluster_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_cluster, boost_json])
test('conformance', conformance, args: [files('cases.json', 'schema_cases.json')], suite: 'cluster')
test('conformance-matching', executable('muster-conformance-tests', files('loader.cpp', 'matching_test.cpp', 'registry.cpp'),
  objects: cluster_objects, cpp_args: test_args, override_options: test_units, dependencies: [muster_cluster, boost_json, gtest]), protocol: 'gtest', suite: 'cluster')
