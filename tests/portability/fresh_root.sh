#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the README's two commands and its program on a copy of this checkout in a new, minimal Debian. Needs root and debootstrap.
#
#   tests/portability/fresh_root.sh 12|13 [COMMAND..]    COMMAND replaces the two commands
#   tests/portability/fresh_root.sh --mirror             print the mirror: MUSTER_MIRROR, or the host's
#
# The root stays in build-debian-VERSION until the next run. With MUSTER_REUSE_ROOT=1, that run only updates the checkout in it.
# MUSTER_PACKAGES names a folder whose .deb files are copied to /packages.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cd "$top"

host_mirror() {
    # shellcheck disable=SC2016 # expanded by apt
    apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | sed -n 1p
}

bootstrap() {
    rm -rf --one-file-system "$target"
    unshare --mount --pid --fork --kill-child debootstrap --variant=minbase "$suite" "$target" \
        "${mirror:?apt has no Debian mirror; run apt-get update or set MUSTER_MIRROR}"
    cp /etc/hosts "$target/etc/hosts"
    apt-config dump 2>/dev/null | grep -E '^Acquire::(Check-|https?::Proxy)' >"$target/etc/apt/apt.conf.d/90host" || true
    git clone --quiet --no-checkout --no-hardlinks . "$target/muster"
    git -C "$target/muster" reset --quiet
}

# Mounts and processes live in private namespaces, so none outlasts the command.
in_root() {
    # shellcheck disable=SC2016 # expanded by the inner shells
    unshare --mount --propagation private --pid --fork --kill-child sh -ec '
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        mount -t sysfs -o ro sysfs "$0/sys"
        mount -t devpts -o newinstance,ptmxmode=666 devpts "$0/dev/pts"
        mount -t tmpfs tmpfs "$0/dev/shm"
        chroot "$0" env -i -C /muster HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin "$@"
        exit' "$target" "$@" </dev/null
}

readme_commands() {
    in_root src/tools/demo 2>&1 | tee "$target/demo.log"
    if grep -E '^[^ ]+: warning: .*\[-W' "$target/demo.log"; then
        echo "FAILED: the demo printed compiler warnings"
        return 1
    fi
    cp src/examples/hello/hello.cpp "$target/muster/"
    in_root bash -ec "$(sed -n '/^    ninja -C build-demo /,/^    c++ /p' README.md)"
    in_root tests/consumer/readme_nodes.sh
    rm "$target/muster/hello.cpp" "$target/muster/hello"
    in_root tests/run
}

mirror=${MUSTER_MIRROR:-$(host_mirror || true)}
case "${1:-}" in
    12) suite=bookworm ;;
    13) suite=trixie ;;
    --mirror) echo "$mirror"; exit ;;
    *) echo "usage: $0 12|13 [COMMAND..]" >&2; exit 2 ;;
esac
target=$top/build-debian-$1
shift
if [ "${MUSTER_REUSE_ROOT:-}" != 1 ] || [ ! -d "$target/muster" ]; then bootstrap; fi
git -C "$target/muster" ls-files -z -co --exclude-standard | (cd "$target/muster" && xargs -0 rm -f)
# With its own time, a file that was edited during the previous run would seem older than its objects.
git ls-files -z -co --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x --touch --no-same-owner -C "$target/muster"
if [ -n "${MUSTER_PACKAGES:-}" ]; then install -D -t "$target/packages" "$MUSTER_PACKAGES"/*.deb; fi
if [ $# = 0 ]; then readme_commands; else in_root "$@"; fi
