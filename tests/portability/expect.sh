# SPDX-License-Identifier: Apache-2.0
# Counts the checks of a script, in the form that tests/checks/run_tests.py reads.
# shellcheck shell=bash

passed=0 failed=0

expect() { # NAME COMMAND..
    if "${@:2}"; then
        passed=$((passed + 1))
        echo "ok: $1"
    else
        failed=$((failed + 1))
        echo "FAILED: $1"
        return 1
    fi
}

fails() { ! "$@"; }

within() { # SECONDS COMMAND..: waits until the command succeeds
    local deadline=$((SECONDS + $1))
    until "${@:2}"; do
        [ $SECONDS -lt $deadline ] || return 1
        sleep 1
    done
}

print_totals() {
    echo "$passed passed, $failed failed"
    [ "$failed" = 0 ]
}
