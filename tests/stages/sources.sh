# SPDX-License-Identifier: Apache-2.0
# Stages that check the source tree. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

compare_installed_headers() {
    diff <(grep -v '^#' "$checks/installed_headers.txt") <(cd include && find muster -type f | LC_ALL=C sort)
}

stage_checks() {
    check "the installed headers are those of the list" "$logs/installed-headers" compare_installed_headers
    counted_beside include-layers-self-test "$checks/include_layers.py" --self-test
    counted_beside include-layers "$checks/include_layers.py" "$root"
    counted_beside tidy-self-test "$checks/tidy.py" --self-test
    if command -v clang-format-16 >/dev/null || [[ $(src/tools/setup --list checks) == *clang-format-16* ]]; then
        counted_beside tidy "$checks/tidy.py" "$root"
    else
        not_run tidy clang-format "this distribution lacks version 16"
    fi
    counted_beside citations-self-test "$checks/citations.py" --self-test
    counted_beside citations "$checks/citations.py" "$root"
    counted_beside quotations-self-test "$checks/quotations.py" --self-test
    counted_beside quotations "$checks/quotations.py" "$root"
    counted_beside documented-names-self-test "$checks/documented_names.py" --self-test
    counted_beside documented-names "$checks/documented_names.py" "$root"
    counted_beside settings-self-test "$checks/settings.py" --self-test
    counted_beside settings "$checks/settings.py" "$root"
    counted_beside reference-names-self-test "$checks/reference_names.py" --self-test
    counted_beside reference-names "$checks/reference_names.py" "$root"
    counted_beside mutations-have-a-place tests/conformance/mutate.py --check
    counted_beside hosts "$checks/hosts_test.py"
    counted_beside run-tests-self-test "$checks/run_tests_test.py"
    counted_beside stages-self-test "$checks/stages_test.py"
    counted_beside build-jobs "$checks/build_jobs_test.py"
    counted_beside bench-suite-self-test "$checks/bench_suite_test.py"
    counted_beside bench-clusters-self-test "$checks/bench_clusters_test.py"
    counted_beside bench-detection-self-test "$checks/bench_detection_test.py"
    counted_beside deployment "$checks/deployment_test.py"
    counted_beside setup-script "$checks/setup_test.sh"
    counted_beside liburing-wrap "$checks/liburing_wrap_test.sh"
    if need configured; then
        counted_beside ci-coverage-self-test "$checks/ci_coverage_test.py" build-test
        counted_beside ci-coverage "$checks/ci_coverage.py" build-test
        check_core_configures
    fi
    wait
}

sources_alone=("$checks/sources_alone.py" "$root" build-alone)
# No other stage of CI compiles fuzz_http and fuzz_toml. The tests of wire show which headers a user of the archive must include.
# --since HEAD adds only the sources with uncommitted changes.
always_alone=("${sources_alone[@]}" --since HEAD --always tests/fuzz --always tests/wire)
if [ "$tier" = full ]; then sources_alone+=(--all); fi

# ccache keeps the results of the work ahead.
ahead_includes() {
    make_plain && "$checks/includes.py" build-plain
    make_alone && "${always_alone[@]}"
}
stage_includes() {
    counted includes-self-test "$checks/includes_test.py"
    need plain && counted includes "$checks/includes.py" build-plain
    need alone && counted always-alone "${always_alone[@]}"
}

# A source takes about 5 s, so a large change would take a third of CI's time.
stage_sources-alone() { need alone && counted sources-alone "${sources_alone[@]}"; }

# Every header that is installed compiles alone and twice in one file. (Objects, not -fsyntax-only: those ccache keeps.)
stage_headers() {
    local log=$logs/headers
    find include/muster -name '*.hpp' | LC_ALL=C sort >"$log.list"
    mkdir -p build-headers
    # shellcheck disable=SC2016 # expanded by the inner shell
    COMPILE="$clangxx -std=c++20 -O0 -Iinclude $(pkg-config --cflags fmt)" \
        xargs -P "$(build_jobs)" -I@header@ bash -c '
            h=${1#include/}
            unit=build-headers/${h//\//-}
            printf "#include <%s>\n#include <%s>\n" "$h" "$h" >"$unit.cpp"
            case $h in muster/sharding/actors.hpp | muster/sharding/entities.hpp | muster/sharding/singleton.hpp | muster/sharding/topics.hpp)
                echo "static_assert(sizeof(muster::Node) > 0);" >>"$unit.cpp" ;;
            esac
            if $COMPILE -c "$unit.cpp" -o "$unit.o" 2>&1
            then echo "compiles alone: $h"; else echo "does not compile alone: $h"; fi' _ @header@ <"$log.list" >"$log" 2>&1
    local good bad
    good=$(grep -c '^compiles alone: ' "$log")
    bad=$(($(wc -l <"$log.list") - good))
    echo "passed $good" >>"$record"
    echo "  headers: $good compile alone, $bad do not"
    while read -r header; do fail "headers" "$header"; done < <(grep '^does not compile alone: ' "$log")
    [ "$bad" = 0 ] || grep -m 12 'error:' "$log" | sed 's/^/    | /'
    [ "$good" -gt 0 ] || fail headers "no header compiles alone" "$log"
}

stage_api-docs() {
    check "the API reference builds" "$logs/api-docs" src/tools/api_docs
}

lint_new=("$checks/lint_new.py")
if [ "$tier" = full ]; then lint_new+=(--all); fi

ahead_lint() { make_lint && "${lint_new[@]}" "$root" build-lint; }
stage_lint() {
    need lint || return
    [ ${#files[@]} -gt 0 ] || counted lint-self-test "$checks/lint_new_test.py"
    counted lint "${lint_new[@]}" "$root" build-lint "${files[@]}"
}

stage_lint-all() {
    need lint || return
    check "clang-tidy finds nothing" "$logs/lint" nice "$checks/lint.py" "$root" build-lint
}
