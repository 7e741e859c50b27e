# SPDX-License-Identifier: Apache-2.0
# Stages that run muster in qemu: on Debian's kernels, under systemd, and on aarch64. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

emulated=$root/build-emulation

# Guests get the host's programs, so they must have its distribution and processor.
is_emulation_host() { [ "$(uname -m)" = x86_64 ] && grep -qsx ID=debian /etc/os-release; }
host_suite() { sed -n 's/^VERSION_CODENAME=//p' /etc/os-release; }

can_emulate() {
    if ! is_emulation_host; then
        not_run "$stage" emulation "this host is not Debian on x86-64"
    elif [ -z "$(tests/portability/fresh_root.sh --mirror)" ]; then
        not_run "$stage" emulation "apt has no Debian mirror"
    else
        return 0
    fi
    return 1
}

unpack() { # NAME SUITE ARCHITECTURE PACKAGE..: into $emulated/NAME
    check "the packages of $1 unpack" "$logs/$1.unpack" tests/portability/unpack_packages.sh "$emulated/$1" "${@:2}"
}

make_guest() {
    unpack guest "$(host_suite)" amd64 systemd base-files bash busybox coreutils grep iproute2 kmod mount passwd procps sed util-linux
}
# tiny-initramfs keeps apt from choosing a larger package that the kernel also accepts.
unpack_kernel() { unpack "kernel-$1" "$1" amd64 linux-image-cloud-amd64 tiny-initramfs; } # SUITE

in_guest() { # NAME SUITE COMMAND FILE..: on the kernel of that suite
    counted "$1" tests/portability/run_in_guest.sh "$emulated/guest" "$emulated/kernel-$2" "$logs/$1.console" "${@:3}"
}

stage_kernels() {
    can_emulate && need default && need guest || return
    local suite
    for suite in bookworm trixie; do
        unpack_kernel "$suite" || continue
        in_guest "kernel-$suite-cluster" "$suite" 'setpriv --reuid 65534 --regid 65534 --clear-groups three_nodes.sh uring muster-node' \
            tests/portability/{expect,three_nodes}.sh build-test/src/tools/muster{,-node}
        # A few cases need a newer kernel, whatever the host has. The cluster shows that io_uring works at all.
        MUSTER_REQUIRE='' in_guest "kernel-$suite-tests" "$suite" uring_tests.sh tests/portability/uring_tests.sh \
            build-test/tests/net/muster-net-tests build-test/tests/transport/muster-transport{,-loop}-tests
    done
}

stage_systemd() {
    can_emulate && need default && need guest && unpack_kernel "$(host_suite)" || return
    local guide=$emulated/guide page=src/doc/operations/deployment.md installed=$root/build-test/prefix
    local -x PKG_CONFIG_PATH=$installed/lib/pkgconfig
    mkdir -p "$guide"
    cp src/examples/quota/* "$guide/"
    commands_of $page 'Install and start it' >"$guide/commands"
    # shellcheck disable=SC2046,SC2086 # flags are words
    check "the guide's service compiles" "$logs/systemd.build" $clangxx -std=c++20 "$guide/quota.cpp" -o "$guide/quota" \
        $(pkg-config --cflags --libs muster-config) -Wl,--disable-new-dtags,-rpath,"$installed/lib" || return
    in_guest systemd "$(host_suite)" systemd.sh tests/portability/{expect,systemd}.sh "$installed"/bin/muster{,-node} \
        "$guide"/{quota,quota.toml,commands} src/examples/bank/deploy/bank.service \
        src/deploy/debian/{node.toml,muster-tools.muster-node.service,muster-tools.sysusers}
}

make_aarch64() {
    local libraries
    mapfile -t libraries < <(src/tools/setup --list unit | grep -x 'lib.*-dev')
    unpack sysroot "$(host_suite)" arm64 "${libraries[@]}" || return
    tests/portability/cross_file.sh "$emulated/sysroot" "${clangxx##* }" "$lld" >"$emulated/aarch64.ini"
    configure build-aarch64 "$clangxx" --cross-file "$emulated/aarch64.ini" --wrap-mode=nofallback -Dtests=true "${whole_layers[@]}" \
        -Dprecompiled=true -Doptimization=0 -Ddebug=false -Dinvariants=disabled -Ddefault_library=static &&
        compile build-aarch64 src/tools/muster-node tests/wire/muster-{golden,wire-tests}
}

# qemu-user has no io_uring, and keeps the stronger memory order of x86-64.
stage_aarch64() {
    can_emulate && need default && need aarch64 || return
    local qemu=(qemu-aarch64 -cpu neoverse-n1 -L "$emulated/sysroot")
    counted aarch64-frames "${qemu[@]}" build-aarch64/tests/wire/muster-golden tests/wire/golden/{frames,decode_cases}.json
    counted aarch64-serialization "${qemu[@]}" build-aarch64/tests/wire/muster-wire-tests
    PATH=$root/build-test/src/tools:$PATH counted aarch64-cluster tests/portability/three_nodes.sh epoll \
        "${qemu[@]}" "$root/build-aarch64/src/tools/muster-node"
}
