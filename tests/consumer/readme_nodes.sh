#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Starts three nodes of the README's program, ./hello, with the README's own command. Each must see all three as Up, get a
# welcome from each, lose no tell, and exit with 0 at SIGTERM. The first seed is restarted, and must form no second cluster.
set -euo pipefail

command=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && grep '^    for n in 1 2 3' README.md)
output=$(mktemp)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; cat "$output"; rm "$output"' EXIT

count() { grep -c "$1" "$output" || true; }

fail() {
    echo "FAILED: $1"
    exit 1
}

await_greetings() { # COUNT, of all nodes since the start
    local deadline=$((SECONDS + 30))
    until [ "$(count '^MemberUp 127.0.0.1:255[123]$')" = "$1" ] && [ "$(count '^welcome$')" = "$1" ]; do
        [ "$(count cluster.split)" = 0 ] || fail "a second cluster has formed"
        [ $SECONDS -lt $deadline ] || fail "after 30 s the nodes have not all seen and greeted each other"
        sleep 0.1
    done
}

eval "$command" >>"$output" 2>&1
mapfile -t nodes < <(jobs -p)
await_greetings 9

kill "${nodes[0]}"
wait "${nodes[0]}"
eval "${command/in 1 2 3/in 1}" >>"$output" 2>&1
nodes[0]=$!
await_greetings $((9 + 3 + 2)) # it greets all three, and the other two greet it

kill "${nodes[@]}"
for node in "${nodes[@]}"; do wait "$node"; done
[ "$(count cluster.split)" = 0 ] || fail "a second cluster has formed"
[ "$(count transport.session.ended)" = 0 ]
