# SPDX-License-Identifier: Apache-2.0
# A project of its own, which finds muster through pkg-config. The manual's guide to streaming explains it.
project('streaming', 'cpp', default_options: ['cpp_std=c++20', 'warning_level=2'])

streaming = executable('streaming', 'main.cpp', dependencies: [dependency('muster-config'), dependency('muster-store')])
test('three-nodes', find_program('streaming_test.py'), args: [streaming], timeout: 300, is_parallel: false)
