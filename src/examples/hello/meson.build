# SPDX-License-Identifier: Apache-2.0
project('hello', 'cpp', default_options: ['cpp_std=c++20'])
executable('hello', 'hello.cpp', dependencies: dependency('muster-config'))
