# SPDX-License-Identifier: Apache-2.0
# Works ahead for later stages at idle priority, since most tests wait more than they compute. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables
#
# A function ahead_STAGE only fills build directories and caches. Its outcomes do not count: the stage stops it, and then
# takes every step itself. So it must bear SIGTERM at any point, open no port, and write nothing that an earlier stage uses.
# It must not use `counted`, whose new session would regain the normal priority.

start_ahead() { # STAGE..: those that follow the current one
    local name spare list=''
    mkdir -p "$logs/ahead"
    for name; do
        if declare -F "ahead_$name" >/dev/null; then list+=,$name; fi
    done
    [ -n "$list" ] || return 0
    spare=$(build_jobs --spare)
    if [ "$spare" = 0 ]; then
        echo "the memory is too small for a second build" >"$logs/ahead/errors"
        return
    fi
    BUILD_JOBS_MAX=$spare python3 tests/stages/idle_jobs.py $$ "$logs/ahead" "${list#,}" tests/run --ahead \
        </dev/null >"$logs/ahead/errors" 2>&1 &
    disown # stages call `wait`, and count their jobs
}

stop_ahead() { # STAGE: returns when no process works for it any more
    local job=$logs/ahead/$1
    declare -F "ahead_$1" >/dev/null || return 0
    : >"$job.stop"
    flock "$job.lock" true
    if [ -f "$job.log" ]; then echo "  the work ahead $(tail -n 1 "$job.log")"; fi
    if [ -s "$logs/ahead/errors" ]; then echo "  no work ahead: $(tail -n 1 "$logs/ahead/errors")"; fi
}

cpu_seconds_ahead() { # STAGE, after stop_ahead
    cat "$logs/ahead/$1.cpu" 2>/dev/null || echo 0
}

# For work ahead that needs the result of an earlier stage.
announce_ahead() { # EVENT
    [ ! -d "$logs/ahead" ] || : >"$logs/ahead/$1"
}
await_announcement() { # EVENT; in a function ahead_STAGE, whose $logs is the folder of the work ahead
    until [ -e "$logs/$1" ]; do sleep 0.2; done
}
