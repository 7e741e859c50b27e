#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# cross_file.sh SYSROOT CLANG LINKER: prints a Meson cross file for aarch64. It has no exe_wrapper, which a build must not need.
set -euo pipefail
sysroot=$(realpath "$1")
libraries=$sysroot/usr/lib/aarch64-linux-gnu
cat <<INI
[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'armv8-a'
endian = 'little'

[binaries]
cpp = ['$(realpath "$(dirname "$0")/../../src/tools/compile")', '$2', '--target=aarch64-linux-gnu', '--sysroot=$sysroot']
cpp_ld = '$3'
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'

[properties]
needs_exe_wrapper = true
sys_root = '$sysroot'
pkg_config_libdir = ['$libraries/pkgconfig', '$sysroot/usr/share/pkgconfig']
boost_includedir = '$sysroot/usr/include'
boost_librarydir = '$libraries'
INI
