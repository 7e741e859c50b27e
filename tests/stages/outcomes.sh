# SPDX-License-Identifier: Apache-2.0
# Runs checks and records their outcomes. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

pass() { echo "passed 1" >>"$record"; }
fail() { # NAME WHY [LOG]: one failed check, with the end of its log
    echo "  FAILED $1: $2"
    echo "failed $1: $2" >>"$record"
    if [ -n "${3:-}" ] && [ -s "$3" ]; then
        # The compiler's first complaints and the end tell more than the end alone.
        grep -nE -m 12 'error:|undefined reference|FAILED:|ERROR:' "$3" | sed 's/^/    | /' | cut -c1-300
        echo "    | .. the end of $3:"
        tail -n 30 "$3" | sed 's/^/    | /' | cut -c1-300
    fi
}
check() { # NAME LOG COMMAND..: one check, judged by its exit status
    local name=$1 log=$2
    shift 2
    if "$@" >"$log" 2>&1; then
        pass
        echo "  ok $name"
    else
        fail "$name" "exit status $?" "$log"
        return 1
    fi
}
counted() { # NAME COMMAND..: a program that counts its own cases
    local name=$1
    shift
    python3 "$checks/run_tests.py" --record "$record" --label "$name" --timeout 900 -- "$@"
}
not_run() { # NAME CAUSE DETAIL: a check that this host forbids
    counted "$1" "$checks/not_run.py" "$@"
}
suites() { # LABEL BUILD [ARG..]: every test program of a build directory
    local label=$1 build=$2
    shift 2
    python3 "$checks/run_tests.py" --record "$record" --label "$label" --build "$build" --timeout 900 "$@"
}
wait_for_core() {
    while [ "$(jobs -rp | wc -l)" -ge "$jobs" ]; do wait -n; done
}
counted_beside() { # NAME COMMAND..: `counted` in the background, once a core is free. The caller must `wait`.
    wait_for_core
    counted "$@" &
}

# The CPU time of this run and of the processes that it has waited for: fields 14 to 17 in proc(5), in hundredths of a second.
cpu_seconds() {
    awk '{ sub(/.*\) /, ""); printf "%.0f\n", ($12 + $13 + $14 + $15) / 100 }' /proc/$$/stat
}

summarize() { # "STAGE SECONDS CPU-SECONDS"..: prints the totals, and fails if a check failed or none ran
    local passed failed not_run
    passed=$(awk '$1 == "passed" { n += $2 } END { print n + 0 }' "$record")
    failed=$(grep -c '^failed ' "$record")
    not_run=$(grep -c '^not-run ' "$record")
    echo "== seconds of each stage; its CPU time includes its work ahead"
    printf '%s\n' "$@" | awk -v row='  %-16s %5d s %6d CPU-s\n' '
        { printf row, $1, $2, $3; seconds += $2; cpu += $3 }
        END { printf row, "total", seconds, cpu }'
    if [ "$not_run" -gt 0 ]; then
        echo "== not run: $not_run"
        sed -n 's/^not-run [^ ]* /  /p' "$record"
    fi
    if [ "$failed" -gt 0 ]; then
        echo "== failed: $failed"
        sed -n 's/^failed /  /p' "$record"
    fi
    echo "$passed passed, $failed failed"
    [ "$failed" = 0 ] && [ "$passed" -gt 0 ]
}
