# SPDX-License-Identifier: Apache-2.0
# A project of its own, which finds muster through pkg-config. The manual's guide to actor systems explains it.
project('actors', 'cpp', default_options: ['cpp_std=c++20', 'warning_level=2'])

system = static_library('system', 'cell.cpp', 'outbox.cpp', 'system.cpp',
  dependencies: dependency('muster'), override_options: ['unity=on'])
actors = executable('actors', 'main.cpp', link_with: system, dependencies: dependency('muster-config'))
test('processes', find_program('processes_test.py'), args: [actors], timeout: 300, is_parallel: false)

gtest = dependency('gtest_main', required: false)
if gtest.found()
  test('system', executable('system_test', 'system_test.cpp', link_with: system,
    dependencies: [dependency('muster-sim'), gtest]), timeout: 300)
else
  warning('GoogleTest is missing, so the tests in virtual time are left out')
endif
