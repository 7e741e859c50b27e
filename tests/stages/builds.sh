# SPDX-License-Identifier: Apache-2.0
# Chooses the compilers and makes the builds that stages need. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

with_ccache() { if command -v ccache >/dev/null; then echo "ccache $1"; else echo "$1"; fi; }

# Must run after the setup stage, which may install these tools.
choose_tools() {
    local suffix version
    gxx=$(with_ccache g++)
    clangxx=$gxx
    lld=''
    for suffix in -16 ''; do
        version=$("clang++$suffix" -dumpversion 2>/dev/null) || continue
        [ "${version%%.*}" -ge 16 ] || continue
        clangxx=$(with_ccache "clang++$suffix")
        if command -v "ld.lld$suffix" >/dev/null; then lld=lld$suffix; fi
        return
    done
}

configure() { # BUILD CXX OPTION..: a build directory with exactly these options, recreated when they change
    local build=$1 log=$logs/${1##*/}.configure tools=("CXX=$2")
    if [[ $2 == *clang* && -n $lld ]]; then tools+=("CXX_LD=$lld"); fi
    shift 2
    # Unity units include their sources by absolute path. Without the map, checkouts could not share ccache entries.
    local flags="'-fmacro-prefix-map=$root=.'"
    if [[ $* == *b_sanitize* ]]; then flags+=' -g1'; fi
    local wanted="${tools[*]} $* $flags"
    [ -f "$build/build.ninja" ] && [ "$(cat "$build/options" 2>/dev/null)" = "$wanted" ] && return
    rm -rf "$build"
    if ! env "${tools[@]}" meson setup "$build" "$@" -Dcpp_args="$flags" >"$log" 2>&1; then
        fail "${build##*/} configure" "meson setup failed" "$log"
        return 1
    fi
    echo "$wanted" >"$build/options"
}
compile() { # BUILD [TARGET..]: one check. Keeps going, so that one broken file does not hide the rest.
    local build=$1 log=$logs/${1##*/}.build
    shift
    check "${build##*/} builds" "$log" ninja -C "$build" -j "$jobs" -k 0 "$@"
}
compile_programs() { # BUILD PATTERN [EXCEPT]: the executables whose path in BUILD matches
    local programs
    ninja -C "$1" build.ninja >/dev/null 2>&1 # compile reports a failure
    mapfile -t programs < <(ninja -C "$1" -t targets all | sed -n 's/: cpp_LINKER.*//p' | grep -Ex "$2" | grep -Evx "${3:-}")
    compile "$1" "${programs[@]}"
}
install_build() { # BUILD: into BUILD/prefix
    rm -rf "${1:?}/prefix"
    check "$1 installs" "$logs/$1.install" meson install --no-rebuild -C "$1"
}

# Makes a build at most once per run. A failed build counts as one failure, and each stage that needs it as not run.
declare -A builds=()
need() { # NAME of a make_NAME function
    if [ -z "${builds[$1]:-}" ]; then
        if "make_$1"; then builds[$1]=ok; else builds[$1]=failed; fi
    fi
    [ "${builds[$1]}" = ok ] && return
    if [ "$stage" != build ]; then
        echo "  not run: the $1 build failed"
        echo "not-run build $stage (the $1 build failed)" >>"$record"
    fi
    return 1
}

# Programs of build-test that only stages of the CI tier run.
ci_programs='tests/cluster/muster-(core-schedules|vote-model|.*-enumeration)|tests/(threads|faults|sim/timeline_browser)/.*'
ci_programs+='|tests/store/muster-postgres-tests|tests/management/status-page-application|src/examples/game/game'
ci_programs+='|bench/service/cluster_node'

make_default() {
    local targets
    configure build-test "$clangxx" -Dtests=true -Dwhole_layers=true -Doptimization=0 -Ddebug=false -Doptimize_layers=true \
        -Dprefix="$root/build-test/prefix" -Dlibdir=lib || return
    if [ -n "$layers" ]; then
        compile_programs build-test "tests/($layers)/[^/]*"
    else
        ninja -C build-test build.ninja >/dev/null 2>&1 # compile reports a failure
        mapfile -t targets < <(ninja -C build-test -t query all | sed -n '/^  outputs:/q; s/^    //p' |
            grep -Evx "meson-.*-prereq|$ci_programs")
        compile build-test "${targets[@]}" && install_build build-test
    fi
}

make_ci-programs() { need default && compile_programs build-test "$ci_programs"; }

sanitized=(-Dtests=true -Dwhole_layers=true -Ddebug=false -Db_lundef=false -Ddefault_library=static)
asan=("${sanitized[@]}" '-Db_sanitize=address,undefined')

# Unit tests and fuzz targets. Without optimisation, ClusterCore also checks its invariants after every input.
make_asan() {
    configure build-asan "$clangxx" "${asan[@]}" -Doptimization=0 -Dfuzz=true &&
        compile_programs build-asan "tests/(${layers:-[^/]*})/[^/]*" 'tests/faults/.*|.*/muster-postgres-tests'
}

make_fuzz() {
    configure build-fuzz "$clangxx" "${asan[@]}" -Doptimization=1 -Dfuzz=true &&
        compile_programs build-fuzz 'tests/fuzz/.*|tests/sim/muster-sim-world-tests'
}

make_asan-O1() {
    configure build-asan-O1 "$gxx" "${asan[@]}" -Doptimization=1 && compile build-asan-O1
}

make_tsan() {
    configure build-tsan "$tsan_cxx" "${sanitized[@]}" -Doptimization=0 -Db_sanitize=thread &&
        compile build-tsan tests/threads/muster-threads-tests
}

# Of the release build, only what is installed: the benchmarks, examples and mutants would take as long again.
make_installed() {
    local targets
    configure build-release "$clangxx" -Dbuildtype=release -Dbench=true -Dexamples=true -Dmutants=true -Dwhole_layers=true \
        -Dprefix="$root/build-release/prefix" -Dlibdir=lib || return
    ninja -C build-release build.ninja >/dev/null 2>&1 # compile reports a failure
    mapfile -t targets < <(python3 -c '
import json, os
for target in json.load(open("build-release/meson-info/intro-targets.json")):
    if target["installed"]:
        print(*(os.path.relpath(file, "build-release") for file in target["filename"]), sep="\n")')
    compile build-release "${targets[@]}" && install_build build-release
}

make_release() { need installed && compile build-release; }

make_clang() {
    configure build-clang "$clangxx" -Dtests=true -Dwhole_layers=true -Dbuildtype=release && compile build-clang
}

# Only the compilation database, with an entry for each source.
make_lint() {
    local bench=false
    if pkg-config --exists benchmark; then bench=true; fi
    configure build-lint "$clangxx" -Dtests=true -Dbench=$bench -Dexamples=true -Dbuildtype=release && compile build-lint build.ninja
}
