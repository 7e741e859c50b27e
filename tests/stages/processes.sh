# SPDX-License-Identifier: Apache-2.0
# Stages that run clusters of real processes. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

# For tests that mostly wait. The back ends, and the shards of each, run side by side if each can have its own ports, in a
# network namespace. With several shards, the command gets `--shard I/N`.
on_both_backends() { # NAME SHARDS COMMAND..
    local backend index shard shards=$2 isolated=(unshare --net sh -c 'ip link set lo up && exec "$@"' _)
    if [ "$tier" = full ] || [ "$jobs" = 1 ] || ! "${isolated[@]}" true 2>/dev/null; then isolated=() shards=1; fi
    for backend in epoll uring; do
        for ((index = 0; index < shards; index++)); do
            shard=()
            [ "$shards" = 1 ] || shard=(--shard "$index/$shards")
            python3 "$checks/run_tests.py" --record "$record" --label "$1-$backend${shard[1]:+-$index}" --timeout 900 --echo -- \
                "${isolated[@]}" "${@:3}" --backend "$backend" "${shard[@]}" &
            [ ${#isolated[@]} -gt 0 ] || wait
        done
    done
    wait
}

stage_processes() {
    local kind=default options=(--build "$root/build-test")
    if [ "$tier" = full ]; then kind=release options=(--build "$root/build-release" --long); fi
    if [ "$tier" = ci ]; then options+=(--restricted); fi
    need "$kind" || return
    # The tests download promtool on first use, which they cannot do from inside a namespace.
    PYTHONPATH=tests/processes:src/tools python3 -B -c 'import management; management.promtool()' >"$logs/promtool" 2>&1
    on_both_backends processes 3 tests/processes/run "${options[@]}"
}

fault_suite=(tests/faults/run.py --build "$root/build-test")
# The scenarios that run again with I/O loops.
faults_with_io_loops=(--io-loops 3 --only 'resets_,rotating_certificates,workers/entities_lose_nothing_in_a_rolling_restart')
upgrades_with_io_loops=(--io-loops 3 --only with_entities)
if [ "$tier" = full ]; then
    fault_suite+=(--long)
    faults_with_io_loops=(--io-loops 3)
    upgrades_with_io_loops=(--io-loops 3)
fi

stage_faults() {
    local backend
    need ci-programs || return
    # These flood the cores and forbid false alarms, so they run alone.
    for backend in epoll uring; do
        counted "faults-$backend" "${fault_suite[@]}" --part cluster --backend "$backend"
        [ "$tier" = full ] || [ "$backend" = uring ] || continue # the stage upgrade has loops on epoll
        counted "faults-io-loops-$backend" "${fault_suite[@]}" --part cluster --backend "$backend" "${faults_with_io_loops[@]}"
    done
    on_both_backends actor-faults 1 "${fault_suite[@]}" --part actors
    [ "$tier" != full ] || on_both_backends actor-faults-io-loops 1 "${fault_suite[@]}" --part actors --io-loops 3
    counted bench-hosts "$checks/bench_hosts_test.py" "$root/build-test"
}

ahead_upgrade() { CXX=$clangxx "${fault_suite[@]}" --build-release; }
stage_upgrade() {
    local backend backends=(epoll)
    need ci-programs || return
    if [ "$tier" = full ]; then backends+=(uring); fi
    for backend in "${backends[@]}"; do
        CXX=$clangxx counted "upgrade-$backend" "${fault_suite[@]}" --part upgrade --backend "$backend"
        CXX=$clangxx counted "upgrade-io-loops-$backend" "${fault_suite[@]}" --part upgrade --backend "$backend" \
            "${upgrades_with_io_loops[@]}"
    done
}
