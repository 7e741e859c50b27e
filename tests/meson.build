# SPDX-License-Identifier: Apache-2.0
# One executable per layer. They link the layers' own libraries, so they reach what libmuster does not export; the installed
# libraries are tested from outside by tests/consumer.
gtest = dependency('gtest_main', version: '>= 1.12')
gmock = dependency('gmock')
test_args = ['-DBOOST_ASIO_NO_DEPRECATED']
# With whole_layers the tests are compiled in units, too; so names in the unnamed namespaces of one program differ.
test_units = []
if get_option('whole_layers')
  test_units = ['unity=on', 'unity_size=24']
  test_args += cpp.get_supported_arguments('-Wno-subobject-linkage')
endif
is_sanitized = get_option('b_sanitize') != 'none'
if get_option('b_sanitize').contains('address')
  test_args += ['-DMUSTER_ADDRESS_SANITIZER']
endif
foreach layer : ['base', 'cluster', 'wire', 'net', 'tls', 'transport', 'node', 'sharding', 'management', 'platform', 'store', 'config', 'tools', 'sim', 'threads', 'conformance']
  subdir(layer)
endforeach
subdir('faults')
