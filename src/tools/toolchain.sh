# SPDX-License-Identifier: Apache-2.0
# Chooses the compilers and configures build directories. Sourced by src/tools/demo and tests/run, which set `root`.
# Both compile the library with the same commands, so ccache gives the second one the objects of the first.
# shellcheck shell=bash disable=SC2034,SC2154 # the scripts that source this one set and use the variables

build_jobs() { "$root/src/tools/build_jobs" "$@"; }

# One unit for each layer and test program takes the least CPU time. The units must not depend on the host: the sources of a
# unit see each other's includes and names, so other units would be a build that CI has never compiled.
whole_layers=(-Dwhole_layers=true -Dunit_sources=256)

# Tuned for compile time: -O1 for the library, -O0 for the rest, and no debug information.
quick_build=("${whole_layers[@]}" -Dprecompiled=true -Doptimization=0 -Doptimize_layers=true -Ddebug=false -Dinvariants=enabled)

# Sets gxx, clangxx and lld. Without clang 16 or later, clangxx is g++. Must run after src/tools/setup.
choose_tools() {
    local suffix version launcher
    printf -v launcher %q "$root/src/tools/compile" # Meson splits CXX as a shell does
    gxx="$launcher g++"
    clangxx=$gxx
    lld=''
    for suffix in -16 ''; do
        version=$("clang++$suffix" -dumpversion 2>/dev/null) || continue
        [ "${version%%.*}" -ge 16 ] || continue
        clangxx="$launcher clang++$suffix"
        if command -v "ld.lld$suffix" >/dev/null; then lld=lld$suffix; fi
        return
    done
}

# An upgraded package keeps the old dates of its files, so ninja would keep a precompiled header that the compiler then refuses.
drop_stale_headers() { # BUILD
    local stub packages
    for stub in "$1"/src/pch/*.hpp; do
        for packages in /var/lib/dpkg/status /usr/lib/sysimage/rpm/rpmdb.sqlite; do
            if [ "$packages" -nt "$stub" ]; then rm -f "$stub"; fi
        done
    done
}

set_up_build() { # BUILD LOG CXX OPTION..: a build directory with exactly these options, recreated when they change
    local build=$1 log=$2 tools=("CXX=$3")
    if [[ ${3##* } == clang* && -n $lld ]]; then tools+=("CXX_LD=$lld"); fi
    shift 3
    # Unity units include their sources by an absolute path through the build directory, which would get into __FILE__.
    # Without the map, neither checkouts nor build directories could share ccache entries.
    local flags="'-fmacro-prefix-map=$root/$build/..=.'"
    if [[ $* == *b_sanitize* ]]; then flags+=' -g1'; fi
    # g++ saves time if it collects no garbage below 2 GiB.
    if [[ $* == *b_sanitize=thread* && ${tools[0]} == *' g++' ]]; then flags+=' --param=ggc-min-heapsize=2097152'; fi
    local wanted="${tools[*]} $* $flags"
    if [ -f "$build/build.ninja" ] && [ "$(cat "$build/options" 2>/dev/null)" = "$wanted" ]; then
        drop_stale_headers "$build"
        return
    fi
    rm -rf "$build"
    env "${tools[@]}" meson setup "$build" "$@" -Dcpp_args="$flags" >"$log" 2>&1 || return
    echo "$wanted" >"$build/options"
}
