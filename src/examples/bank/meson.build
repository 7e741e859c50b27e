# SPDX-License-Identifier: Apache-2.0
# A project of its own, which finds muster through pkg-config. Copy this folder to begin a service.
project('bank', 'cpp', default_options: ['cpp_std=c++20', 'warning_level=2'])

bank = executable('bank', 'main.cpp', 'front.cpp', 'provider.cpp',
  cpp_pch: 'pch/precompiled.h',
  dependencies: [dependency('muster-config'), dependency('muster-store')],
  install: true)
test('restarts', find_program('restart_test.py'), args: [bank], timeout: 300, is_parallel: false)

gtest = dependency('gtest_main', required: false)
if gtest.found()
  test('entities', executable('bank_test', 'bank_test.cpp', dependencies: [dependency('muster-sim'), gtest]), timeout: 300)
else
  warning('GoogleTest is missing, so the entities are not tested')
endif
