# SPDX-License-Identifier: Apache-2.0
# Stages that run sanitizers and fuzz targets. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

ahead_sanitizers() { make_asan; }
stage_sanitizers() {
    need asan || return
    # What is left out tests a web page, the compiler's messages and a Python script. A sanitized build has no models.
    local skipped="timeline-browser|.*-refused.*|faults-checker|$model_suites"
    suites asan build-asan --skip "$skipped" --layers "$sanitized_layers"
    [ -n "$sanitized_layers" ] || counted asan/postgres tests/store/postgres.py "$root/build-asan/tests/store/muster-postgres-tests"
}

stage_sanitizers-O1() {
    need asan-O1 || return
    suites asan-O1 build-asan-O1
}

# Simulated worlds with all of UBSan's checks, and with instrumented tests.
stage_worlds() {
    local tests=tests/sim/muster-sim-world-tests half
    need fuzz || return
    for half in 0 1; do
        counted_beside asan/sim-world-$half env GTEST_TOTAL_SHARDS=2 GTEST_SHARD_INDEX=$half build-fuzz/$tests
    done
    wait
}

# ThreadSanitizer of older compilers cannot map its memory where the kernel randomises addresses by more bits than they knew;
# without randomisation (setarch -R) it can. Prints the compiler and the wrapper that work here. g++ comes first, because
# no other stage of CI runs the library as g++ compiles it.
pick_tsan() {
    local dir=$logs/tsan-probe cxx wrapper
    mkdir -p "$dir"
    cat >"$dir/probe.cpp" <<'PROBE'
#include <atomic>
#include <thread>
int main() {
    std::atomic<int> n{0};
    std::thread t([&] { ++n; });
    t.join();
    return n == 1 ? 0 : 1;
}
PROBE
    for cxx in g++ "${clangxx##* }"; do
        "$cxx" -std=c++20 -fsanitize=thread -O1 "$dir/probe.cpp" -o "$dir/probe-$cxx" -pthread >"$dir/$cxx.log" 2>&1 || continue
        for wrapper in '' 'setarch -R'; do
            # Three runs: an unlucky layout is a matter of chance.
            if $wrapper "$dir/probe-$cxx" >/dev/null 2>&1 && $wrapper "$dir/probe-$cxx" >/dev/null 2>&1 &&
                $wrapper "$dir/probe-$cxx" >/dev/null 2>&1; then
                echo "$cxx|$wrapper"
                return
            fi
        done
    done
    return 1
}

# Sets tsan_cxx and tsan_wrapper. Fails where ThreadSanitizer cannot run.
choose_tsan() {
    local picked
    tsan_cxx=$gxx
    picked=$(pick_tsan) || return
    [ "${picked%%|*}" = g++ ] || tsan_cxx=$clangxx
    tsan_wrapper=${picked#*|}
}

ahead_threads() { choose_tsan && make_tsan; }
stage_threads() {
    if ! choose_tsan; then
        not_run threads tsan "ThreadSanitizer cannot map its memory here"
        return
    fi
    echo "  with ${tsan_cxx##* }${tsan_wrapper:+, run by $tsan_wrapper}"
    need tsan || return
    # shellcheck disable=SC2206 # a wrapper with its option
    local program=(env TSAN_OPTIONS="${TSAN_OPTIONS:-} suppressions=$root/tests/threads/tsan.supp" $tsan_wrapper
        build-tsan/tests/threads/muster-threads-tests)
    counted tsan/threads "${program[@]}"
    : >"$logs/had-io-loops-tsan"
    with_io_loops "$logs/had-io-loops-tsan" counted tsan/io-loops "${program[@]}"
    counted tsan/io-loops-guarantees "$checks/io_loops_run.py" threads "$logs/had-io-loops-tsan"
}

# Each target starts from the golden frames, with a fixed random seed.
stage_fuzz() {
    local target seconds=5 kind=asan
    if [ "$tier" = full ]; then seconds=60 kind=fuzz; fi
    need "$kind" || return
    local fuzz=build-$kind/tests/fuzz
    rm -rf "$logs/corpus"
    check "fuzz: seeds from the golden frames" "$logs/fuzz-seeds" "$fuzz/fuzz_seeds" tests/wire/golden/frames.json "$logs/corpus" || return
    for target in ${fuzz_targets//|/ }; do
        wait_for_core
        fuzz_one "$fuzz/$target" "$target" "$seconds" &
    done
    wait
}
fuzz_one() { # PROGRAM NAME SECONDS: what it finds stays in the corpus of this run; what breaks it is written beside the logs
    local log=$logs/$2
    check "fuzz: $2, $3 s" "$log" "$1" -seed=1 -max_total_time="$3" -timeout=20 -max_len=4096 -artifact_prefix="$log-" \
        -print_final_stats=1 "$logs/corpus/$2" &&
        grep -oE 'stat::number_of_executed_units: .*|cov: [0-9]+' "$log" | tail -n 2 | tr '\n' ' ' | sed 's/^/    /;s/$/\n/'
}
