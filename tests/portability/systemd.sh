#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs inside a guest (run_in_guest.sh): what an operator does with the two shipped units. The guest is the first machine of
# deployment.md, installed with that page's commands, and then a machine with the Debian package's unit. The other two
# members are plain processes.
set -uo pipefail
# shellcheck source=tests/portability/expect.sh
source "$(dirname "$0")/expect.sh"

property() { systemctl show --value --property "$1" "$unit"; }
has() { [ "$(property "$1")" = "$2" ]; } # PROPERTY VALUE
journal() { journalctl --sync && journalctl --quiet --output cat --identifier "$unit" "$@"; }
has_logged() { journal "${@:2}" | grep "$1" >/dev/null; } # PATTERN [FLAG..]
all_are_up() { muster --wait-for members=3 --wait-for converged members >/dev/null; }
on_peer() { muster --url http://127.0.0.1:8552 --token-file write-token "$@" >/dev/null; }
uses_io_uring() { [[ $(readlink "/proc/$(property MainPID)"/fd/*) == *io_uring* ]]; }
is_replaced() { within 300 test ! -e "/proc/$1" && all_are_up; } # PID
serves_a_client() { { echo frank >&3 && timeout 10 grep -q ' left, says ' <&3; } 3<>/dev/tcp/192.0.2.1/7000; }

# Watches for five times RestartSec.
stays_stopped() {
    local started
    within 60 has MainPID 0 || return
    started=$(property InvocationID)
    sleep 10
    [[ $(property ActiveState) =~ ^(failed|inactive)$ ]] && has InvocationID "$started"
}

install_guide() {
    unit=quota config=/etc/quota/quota.toml
    mkdir -p /usr/local/bin
    sed -n '/systemctl/d; s/sudo //p' commands | bash -e >/dev/null &&
        grep ^MUSTER_ commands >/etc/quota/environment
}

install_package() {
    unit=muster-node config=/etc/muster/node.toml
    install muster-node /usr/bin &&
        install -m 644 muster-tools.muster-node.service /lib/systemd/system/muster-node.service &&
        systemd-sysusers "$PWD/muster-tools.sysusers" &&
        install -D -m 640 -g muster -t /etc/muster secret write-token &&
        sed -E '/^# [a-z-]+ = /s/^# //; /^listen/s/127.0.0.1/192.0.2.1/' node.toml >"$config"
}

check_start() {
    local node
    expect "$unit starts before its peers" systemctl --quiet enable --now "$unit" || return
    expect "$unit warns that it waits, at that priority" within 60 has_logged WARNING --priority warning
    for node in 2 3; do
        "$unit" --config "$config" --listen 192.0.2.$node:2551 --management-listen 127.0.0.1:855$node \
            --management-writes --management-write-token-file write-token &>"peer$node.log" &
    done
    expect "$unit forms a cluster" all_are_up || return
    expect "$unit has io_uring in its sandbox" uses_io_uring
}

check_reloads() {
    local pid
    systemctl restart "$unit"
    pid=$(property MainPID)
    expect "$unit takes a reload right after a restart" systemctl reload "$unit"
    expect "$unit joins after the restart" all_are_up
    systemctl reload "$unit"
    expect "$unit logs a reload" within 10 has_logged config.reloaded

    echo 'no-such-setting = 1' >>"$config"
    expect "$unit fails a reload with invalid settings" fails systemctl reload "$unit"
    expect "$unit has kept its process through the reloads" has MainPID "$pid"
    systemctl restart "$unit"
    expect "$unit is not restarted with invalid settings" stays_stopped
    expect "$unit shows that as a failure" has ActiveState failed
    expect "$unit names the setting" has_logged no-such-setting
    sed -i /no-such-setting/d "$config"
    systemctl start "$unit"
    expect "$unit joins with corrected settings" all_are_up
}

check_restarts() {
    local pid microseconds
    pid=$(property MainPID)
    microseconds=$(tr '\0' '\n' <"/proc/$pid/environ" | sed -n 's/^WATCHDOG_USEC=//p')
    if expect "$unit has a watchdog" test -n "$microseconds"; then
        sleep $((microseconds / 1000000 + 5))
        expect "$unit feeds the watchdog" has MainPID "$pid"
        systemctl kill --signal STOP "$unit"
        expect "$unit is restarted when it hangs" is_replaced "$pid"
    fi
    pid=$(property MainPID)
    systemctl kill --signal KILL "$unit"
    expect "$unit is restarted after a crash" is_replaced "$pid"
}

check_downing_without_rejoin() {
    local pid
    # Without rejoin, failover-after is off unless it is given. The downing must come before the watchdog.
    printf '%s\n' 'rejoin = false' 'failover-after = "3s"' >>"$config"
    systemctl restart "$unit"
    expect "$unit joins without rejoin" all_are_up
    pid=$(property MainPID)
    systemctl kill --signal STOP "$unit"
    expect "$unit is downed by the resolver during a pause" on_peer --wait-for gone=192.0.2.1:2551 members
    systemctl kill --signal CONT "$unit"
    expect "$unit is restarted after that" is_replaced "$pid"
}

check_stops() {
    local action
    for action in down leave; do
        on_peer $action 192.0.2.1:2551
        expect "$unit stays out after muster $action" stays_stopped
        systemctl start "$unit"
        expect "$unit can be started after muster $action" all_are_up
    done
    systemctl stop "$unit"
    expect "$unit stops cleanly" has Result success
    expect "$unit has no warning below that priority" fails has_logged 'WARNING\|ERROR' --priority notice..debug
}

end_cluster() {
    [ "$failed" = 0 ] || journalctl --quiet --unit "$unit" --lines 60
    systemctl stop "$unit"
    # shellcheck disable=SC2046 # process ids are words
    kill $(jobs -p)
    wait
}

random_key() { od -An -N32 -tx1 /dev/urandom | tr -d ' \n'; }
(umask 077 && echo "1 $(random_key)" >secret && random_key >write-token)
for node in 1 2 3; do ip address add 192.0.2.$node/32 dev lo; done

if expect "the guide's commands install the service" install_guide && check_start; then
    expect "quota serves a client" serves_a_client
    check_reloads
    check_restarts
    check_stops
fi
end_cluster

if expect "the package's files install" install_package && check_start; then
    check_reloads
    check_restarts
    check_stops
    check_downing_without_rejoin
fi
end_cluster
print_totals
