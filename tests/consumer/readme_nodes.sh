#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Starts three nodes of the README's program, ./hello, with the README's own command. Each must see all three as Up, get a
# welcome from each, lose no tell, and exit with 0 at SIGTERM.
set -euo pipefail

command=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && grep '^    for n in 1 2 3' README.md)
output=$(mktemp)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; cat "$output"; rm "$output"' EXIT

count() { grep -c "$1" "$output" || true; }

eval "$command" >>"$output" 2>&1
mapfile -t nodes < <(jobs -p)
deadline=$((SECONDS + 30))
until [ "$(count '^MemberUp 127.0.0.1:255[123]$')" = 9 ] && [ "$(count '^welcome$')" = 9 ]; do
    if [ $SECONDS -ge $deadline ]; then
        echo "FAILED: after 30 s the nodes have not all seen and greeted each other"
        exit 1
    fi
    sleep 0.1
done

kill "${nodes[@]}"
for node in "${nodes[@]}"; do wait "$node"; done
[ "$(count transport.session.ended)" = 0 ]
