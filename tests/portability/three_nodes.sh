#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Three nodes on loopback form a cluster, exchange tells, replace a crashed member and leave: over Unix sockets, TCP and TLS.
#
#   tests/portability/three_nodes.sh BACKEND COMMAND..
#
# COMMAND is the muster-node of node 1, which must choose BACKEND by itself. The other nodes and `muster` come from the PATH.
set -uo pipefail
# shellcheck source=tests/portability/expect.sh
source "$(dirname "$0")/expect.sh"
backend=$1 first_node=("${@:2}")
scratch=$(mktemp -d) && cd "$scratch" || exit
pids=()
trap 'kill -9 $(jobs -p) 2>/dev/null; rm -rf "$scratch"' EXIT

start() { # NODE FLAG..
    local program=(muster-node)
    [ "$1" != 1 ] || program=("${first_node[@]}")
    "${program[@]}" --listen "127.0.0.1:255$1" --management-listen "127.0.0.1:855$1" --seed=127.0.0.1:255{1,2,3} \
        --bootstrap-expect 3 --status-interval 1s "${@:2}" <>"input$1" >"output$1" 2>>"log$1" &
    pids[$1]=$!
}

all_are_up() {
    local node
    for node in 3 2 1; do
        muster --url "http://127.0.0.1:855$node" --wait-for members=3 --wait-for converged members >/dev/null || return
    done
}

tells_arrive() { # FROM TO
    local to=127.0.0.1:255$2
    printf '%s\n' "flood $to 500 100" "flood $to 4 500000" "tell $to /user/test Grüße-$1" 1<>"input$1"
    within 60 grep -q "\"text\":\"Grüße-$1\"" "output$2" &&
        within 60 grep -q "255$1[^\"]*\":{\"tells\":505,\"bytes\":2050009}" "output$2"
}

leaves() { kill "${pids[$1]}" && wait "${pids[$1]}"; }

check_cluster() { # NAME FLAG..
    local name=$1 node
    shift
    for node in 1 2 3; do start $node "$@"; done
    expect "$name: the cluster forms" all_are_up || return
    expect "$name: node 1 uses $backend" grep -q "\"backend\":\"$backend\"" output1 || return
    expect "$name: node 1 receives tells" tells_arrive 2 1 || return
    expect "$name: node 1 sends tells" tells_arrive 1 3 || return

    kill -9 "${pids[3]}"
    wait "${pids[3]}" 2>/dev/null
    start 3 "$@"
    expect "$name: a crashed node joins again" all_are_up || return
    expect "$name: its new process receives tells" tells_arrive 1 3 || return
    for node in 1 2 3; do expect "$name: node $node leaves" leaves $node || return; done
}

mkfifo input{1,2,3}
(umask 077 && echo "1 $(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')" >secret)
if ! { check_cluster 'Unix sockets' && check_cluster TCP --same-host off &&
    check_cluster 'TLS with I/O loops' --same-host off --tls-secret secret --io-loops 2; }; then
    tail -n 8 log? output?
fi
print_totals
