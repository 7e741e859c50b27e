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
    # shellcheck disable=SC2046 # flags are words
    g++ -std=c++20 src/examples/hello/hello.cpp $(pkg-config --cflags --libs muster-config) -o /tmp/hello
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

# No systemd runs here, so a stand-in for systemctl records what the package's scripts ask of it. Like a node that
# leaves, it writes the note when it is told to stop.
check_downgrade_and_removal() {
    local PATH=/tmp/stand-in:$PATH note=/var/lib/muster/electors.note
    mkdir -p /run/systemd/system /tmp/stand-in /tmp/earlier/DEBIAN "${note%/*}"
    cat >/tmp/stand-in/systemctl <<END
#!/bin/sh
echo "\$*" >>/tmp/systemctl.calls
case "\$*" in
*is-active*) echo active ;;
*is-enabled*) echo enabled ;;
*stop*) touch $note ;;
*start*) [ ! -e $note ] && touch /tmp/started-without-note ;;
esac
END
    chmod +x /tmp/stand-in/systemctl
    : >/tmp/systemctl.calls
    touch "$note"
    dpkg --install /packages/muster-tools_*.deb
    if grep -E 'stop|start' /tmp/systemctl.calls; then return 1; fi
    [ -e "$note" ]

    printf '%s\n' 'Package: muster-tools' 'Version: 0.15.0+20260101000000' 'Architecture: all' \
        'Maintainer: nobody <root@localhost>' 'Description: an earlier release' >/tmp/earlier/DEBIAN/control
    dpkg-deb --build /tmp/earlier /tmp/earlier.deb
    dpkg --install /tmp/earlier.deb
    grep 'stop muster-node.service' /tmp/systemctl.calls
    [ -e /tmp/started-without-note ]

    dpkg --install /packages/muster-tools_*.deb
    : >/tmp/systemctl.calls
    dpkg --remove muster-tools
    grep 'stop muster-node.service' /tmp/systemctl.calls
    [ ! -e "$note" ]
    rmdir /run/systemd/system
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
check_downgrade_and_removal
echo "ok: the packages work"
