#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks, with stand-in sources, that the wrap configures liburing to use libc. Otherwise the library does not link.
set -euo pipefail
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cp "$(dirname "${BASH_SOURCE[0]}")/../../subprojects/packagefiles/liburing/meson.build" "$scratch"
cd "$scratch"
mkdir -p src/include
touch src/{queue,register,setup,syscall,version}.c
printf '#!/bin/sh\necho "$@" | grep -q -e --use-libc\n' >configure
chmod +x configure
meson setup build
