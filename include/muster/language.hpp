// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The compiler features that muster needs, checked here so that a lack gives one sentence instead of a page
/// of errors.

#if !defined(__cplusplus) || __cplusplus < 202002L
#error "muster needs C++20: compile with -std=c++20 or newer"
#endif

#include <cstddef> // defines _GLIBCXX_USE_CXX11_ABI

// MUSTER_SAME_FLAGS marks the functions that configure or start a node, which cannot work if only the program
// has one of these flags. It adds the flag to their symbols, so the linker's error names it and the cure.
#if defined(_GLIBCXX_DEBUG)
#define MUSTER_SAME_FLAGS [[gnu::abi_tag("build_muster_with_the_same_GLIBCXX_DEBUG")]]
#elif defined(_GLIBCXX_USE_CXX11_ABI) && !_GLIBCXX_USE_CXX11_ABI
#define MUSTER_SAME_FLAGS [[gnu::abi_tag("build_muster_with_the_same_GLIBCXX_USE_CXX11_ABI")]]
#elif defined(BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT)
#define MUSTER_SAME_FLAGS [[gnu::abi_tag("build_without_BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT")]]
#else
#define MUSTER_SAME_FLAGS
#endif
