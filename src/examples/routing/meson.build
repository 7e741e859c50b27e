# SPDX-License-Identifier: Apache-2.0
# A project of its own, which finds muster through pkg-config. The manual's guide to routing explains it.
project('routing', 'cpp', default_options: ['cpp_std=c++20', 'warning_level=2'])

routing = executable('routing', 'main.cpp', dependencies: dependency('muster-config'))
test('three-nodes', find_program('routing_test.py'), args: [routing], timeout: 300, is_parallel: false)
