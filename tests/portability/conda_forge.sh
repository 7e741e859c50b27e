#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the libraries and tools with conda-forge's current g++ and libraries against glibc 2.34 (RHEL 9), and runs the demo
# with its game in SQLite. Needs micromamba. Delete build-conda-forge to get newer versions.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
prefix=$PWD/build-conda-forge/env
build='build-conda-forge/build'
platform=linux-$(uname -m | sed 's/x86_64/64/')

if [ ! -f "$prefix/lib/pkgconfig/libpq.pc" ]; then
    rm -rf build-conda-forge
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "gxx_$platform" "sysroot_$platform=2.34" \
        meson ninja pkg-config libboost-devel fmt liburing openssl xxhash cli11 tomlplusplus c-ares libsqlite libpq
fi
export PATH=$prefix/bin:$PATH BOOST_ROOT=$prefix PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig:$prefix/share/pkgconfig
if [ ! -f "$build/build.ninja" ]; then
    CXX="$(command -v ccache || true) $(uname -m)-conda-linux-gnu-g++" CXXFLAGS="-isystem $prefix/include" \
        LDFLAGS="-L$prefix/lib -Wl,-rpath,$prefix/lib" meson setup "$build" --buildtype=plain --wrap-mode=nofallback \
        -Dstore=enabled
fi
ninja -C "$build" -j "$(src/tools/build_jobs)" -k 0 all src/examples/game/game
for backend in epoll auto; do
    python3 src/tools/demo_driver.py --node "$build/src/tools/muster-node" --game "$build/src/examples/game/game" \
        --backend "$backend" --tells 1000
done
