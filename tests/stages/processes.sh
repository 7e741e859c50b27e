# SPDX-License-Identifier: Apache-2.0
# Stages that run clusters of real processes. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

stage_processes() {
    local backend kind=default options=(--build "$root/build-test")
    if [ "$tier" = full ]; then kind=release options=(--build "$root/build-release" --long); fi
    need "$kind" || return
    # These tests mostly wait. The back ends run side by side if each can have its own ports, in a network namespace.
    local isolated=(unshare --net sh -c 'ip link set lo up && exec "$@"' _)
    if [ "$tier" = full ] || [ "$jobs" = 1 ] || ! "${isolated[@]}" true 2>/dev/null; then isolated=(); fi
    # The tests download promtool on first use, which they cannot do from inside a namespace.
    PYTHONPATH=tests/processes:src/tools python3 -B -c 'import management; management.promtool()' >"$logs/promtool" 2>&1
    for backend in epoll uring; do
        python3 "$checks/run_tests.py" --record "$record" --label "processes-$backend" --timeout 900 --echo -- \
            "${isolated[@]}" tests/processes/run "${options[@]}" --backend "$backend" &
        [ ${#isolated[@]} -gt 0 ] || wait
    done
    wait
}

stage_faults() {
    local backend long=()
    need ci-programs || return
    if [ "$tier" = full ]; then long=(--long); fi
    for backend in epoll uring; do
        counted "faults-$backend" tests/faults/run.py --build "$root/build-test" --backend "$backend" "${long[@]}"
    done
}

stage_mixed-cluster() {
    need ci-programs || return
    counted mixed-cluster tests/compat/mixed_cluster.py --prefix "$root/build-test/prefix" --out "$root/build-mixed-cluster"
    local backend
    for backend in epoll uring; do
        counted "mixed-entities-$backend" tests/faults/run.py --build "$root/build-test" --backend "$backend" --long --only release_0_3
    done
}
