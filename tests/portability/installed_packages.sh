#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs inside a fresh root (fresh_root.sh) whose /packages holds the output of src/tools/package. Installs the packages,
# then runs the README's program, and a three-node cluster with the unit's user, command and configuration file.
set -euo pipefail

install_packages() {
    apt-get -qq update
    DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install "$@"
}

run_readme_program() {
    awk '/^```cpp$/ { copy = 1; next } copy && /^```$/ { exit } copy' README.md >/tmp/hello.cpp
    # shellcheck disable=SC2046 # flags are words
    g++ -std=c++20 /tmp/hello.cpp $(pkg-config --cflags --libs muster-config) -o /tmp/hello
    env -C /tmp "$PWD/tests/consumer/readme_nodes.sh"
}

run_cluster() {
    local unit=/lib/systemd/system/muster-node.service command node pids=()
    systemd-analyze verify --man=no "$unit"
    [ "$(systemctl is-enabled muster-node)" = disabled ]
    read -ra command < <(sed -n 's/^ExecStart=//p' "$unit")
    for node in 1 2 3; do
        setpriv --reuid muster --regid muster --clear-groups "${command[@]}" --listen "127.0.0.1:255$node" \
            --management-listen "127.0.0.1:855$node" --seed 127.0.0.1:2551 --seed 127.0.0.1:2552 \
            --seed 127.0.0.1:2553 --bootstrap-expect 3 >"/tmp/node-$node.log" &
        pids+=($!)
    done
    MUSTER_URL=http://127.0.0.1:8553 muster --wait-for converged --wait-for members=3 members
    for node in "${pids[@]}"; do
        kill -TERM "$node"
        wait "$node"
    done
}

# No systemd runs here, so a stand-in for systemctl records what the package's scripts ask of it.
check_removal() {
    local PATH=/tmp/stand-in:$PATH
    mkdir -p /run/systemd/system /tmp/stand-in
    printf '#!/bin/sh\necho "$*" >>/tmp/systemctl.calls\n' >/tmp/stand-in/systemctl
    chmod +x /tmp/stand-in/systemctl
    : >/tmp/systemctl.calls
    dpkg --install /packages/muster-tools_*.deb
    if grep -E 'stop|start' /tmp/systemctl.calls; then return 1; fi
    dpkg --remove muster-tools
    grep 'stop muster-node.service' /tmp/systemctl.calls
    rmdir /run/systemd/system
}

# The package's scripts learn the previous version from dpkg, so an empty package can stand in for it.
upgrade_from() { # VERSION
    dpkg --purge muster-tools
    install -d -m 755 /tmp/previous/DEBIAN
    printf '%s\n' 'Package: muster-tools' "Version: $1" 'Architecture: all' 'Maintainer: root <root@localhost>' \
        'Description: an earlier release' >/tmp/previous/DEBIAN/control
    dpkg-deb --build /tmp/previous /tmp/previous.deb
    dpkg --install /tmp/previous.deb
    dpkg --install /packages/muster-tools_*.deb
}

# Prints how many lines match in systemd's dump of the unit with its drop-ins.
count_in_unit() { # PATTERN
    SYSTEMD_LOG_LEVEL=debug systemd-analyze verify --man=no muster-node.service 2>/dev/null | grep -cE -- "$1" || true
}

check_drop_ins() {
    local unit=/etc/systemd/system/muster-node.service
    local kept=$unit.d/+keep-0.9.conf new='Type: notify|MUSTER_SYSTEMD_NOTIFY|MUSTER_DOWN_EXIT_CODE|--check-config|WatchdogSec: 30s'
    upgrade_from 0.9.0+1
    [ "$(count_in_unit "$new")" = 5 ]

    mkdir "$unit.d"
    printf '[Service]\nEnvironment=MUSTER_WORKERS=2\n' >"$unit.d/00-admin.conf"
    upgrade_from 0.9.0+1
    [ "$(count_in_unit "$new")" = 0 ]
    [ "$(count_in_unit 'Type: exec|MUSTER_WORKERS=2|kill -HUP')" = 3 ]

    dpkg --purge muster-tools
    [ "$(ls "$unit.d")" = 00-admin.conf ]
    dpkg --install /packages/muster-tools_*.deb
    rm "$kept" # a first installation writes it too, but a later one does not
    dpkg --install /packages/muster-tools_*.deb
    [ "$(count_in_unit "$new")" = 5 ]

    printf '[Service]\nWatchdogSec=60\n' >"$unit.d/watchdog.conf"
    printf '[Service]\nExecStart=\nExecStart=/usr/bin/muster-node --config /etc/other.toml\n' >"$unit.d/start.conf"
    upgrade_from 0.9.0+1
    [ ! -e "$kept" ]
    printf '[Service]\nExecStart=\nExecStart=/usr/local/bin/wrapper\n' >"$unit.d/start.conf"
    upgrade_from 0.9.0+1
    rm "$kept" "$unit.d/start.conf" "$unit.d/watchdog.conf" # the wrapper may feed that watchdog itself

    printf '[Service]\nExecStart=/usr/bin/muster-node\n' >"$unit"
    upgrade_from 0.9.0+1
    [ ! -e "$kept" ]
    rm -r "$unit" "$unit.d"
}

if [ "${1:-}" = --isolated ]; then
    ip link set lo up
    run_readme_program
    run_cluster
    exit
fi
# The tools alone first, so that a missing dependency shows.
install_packages /packages/muster-tools_*.deb
muster-node --config /etc/muster/node.toml --check-config
install_packages /packages/libmuster*.deb g++ pkg-config systemd iproute2
for module in /usr/lib/*/pkgconfig/muster*.pc; do pkg-config --static --libs "$module" >/dev/null; done
unshare --net "$0" --isolated
check_drop_ins
check_removal
echo "ok: the packages work"
