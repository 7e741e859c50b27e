# SPDX-License-Identifier: Apache-2.0
# Checks muster with -Dadditions=false, in a tree that lacks the sources of the additions. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

copy_core() { # FOLDER
    mkdir -p "$1" && cp -r src include subprojects meson.build meson_options.txt "$1/" &&
        rm -r "$1"/src/{entities,topics,sim}
}

lacks_additions() { # FILE that lists paths or targets
    grep 'libmuster\.so' "$1" &&
        ! grep -E 'muster[-_](sim|store|topics|entity_store|sharding|actors)|muster/(sharding|sim|store|testing)' "$1"
}

names_the_option() { # STATUS COMMAND..: it must end with that status, and say that the additions are left out
    local output status
    output=$(timeout -s KILL 120 "${@:2}" 2>&1)
    status=$?
    echo "$output"
    [ "$status" = "$1" ] && grep -qE -- '-Dadditions=false,? (which )?leaves out' <<<"$output"
}

# Compiles nothing, so CI can afford it. The project is that of install.md.
check_core_configures() {
    local project=$root/build-core-subproject log=$logs/core-subproject option
    local tree=$project/subprojects/muster
    rm -rf "$project" && copy_core "$tree"
    cp src/cmake/muster.wrap "$project/subprojects/"
    cp src/examples/hello/without_additions.build "$project/meson.build"
    cp src/examples/hello/hello.cpp "$project/"
    check "a subproject configures without the additions" "$log.configure" env CXX="$clangxx" \
        meson setup --force-fallback-for=muster -Dmuster:tools=enabled "$project/build" "$project" || return
    ninja -C "$project/build" -t targets all | cut -d: -f1 >"$log.targets"
    check "it has no target of the additions" "$log.additions" lacks_additions "$log.targets"
    check "it looks for no database" "$log.databases" awk '/sqlite3|libpq/ { print; exit 1 }' "$log.configure"
    # include_layers.py lets this tool include every layer.
    printf '#include "%s"\n' "$tree"/src/tools/muster/*.cpp >"$project/tool.cpp"
    # shellcheck disable=SC2086 # the compiler's command is words
    check "the muster command includes no source of the additions" "$log.tool" \
        $clangxx -std=c++20 -MM -DMUSTER_WITHOUT_ADDITIONS -I"$tree/include" -I"$tree/src" "$project/tool.cpp"
    for option in {tests,bench,examples,fuzz,mutants}=true store=enabled; do
        check "-D$option is refused without the additions" "$log.${option%=*}" names_the_option 1 \
            env CXX="$clangxx" meson setup -Dadditions=false "-D$option" "$project/build-${option%=*}" "$tree"
    done
}

check_core_prefix() { # PREFIX OUT
    local -x PKG_CONFIG_PATH=$1/lib/pkgconfig LD_LIBRARY_PATH=$1/lib PATH=$1/bin:$PATH
    local log=$logs/core-alone
    mkdir -p "$2"
    find "$1" -printf '%P\n' >"$log.installed"
    check "nothing of the additions is installed" "$log.additions" lacks_additions "$log.installed"
    find "$1/include" -name '*.hpp' -printf '#include <%P>\n' | LC_ALL=C sort >"$2/headers.cpp"
    # shellcheck disable=SC2046 # flags are words
    check "the installed headers compile" "$log.headers" \
        c++ -std=c++20 -fsyntax-only "$2/headers.cpp" $(pkg-config --cflags muster-config)

    check "cmake finds muster" "$log.cmake" cmake -S src/examples/hello -B "$2/cmake" -DCMAKE_PREFIX_PATH="$1"
    # shellcheck disable=SC2046 # flags are words
    check "the README's program compiles" "$log.hello" \
        c++ -std=c++20 src/examples/hello/hello.cpp -o "$2/hello" $(pkg-config --cflags --libs muster-config) &&
        check_readme_nodes core-alone "$2"

    counted core-alone-tools tests/portability/three_nodes.sh epoll muster-node --backend epoll
    check "muster-node refuses --entity-store" "$log.entity-store" \
        names_the_option 2 muster-node --entity-store "sqlite:$2/entities.db" --check-config
    check "muster refuses store-sql" "$log.store-sql" names_the_option 2 muster store-sql muster
}

# As a user builds it: with the default compiler and build type.
stage_core-alone() {
    local tree=$root/build-core-alone
    rm -rf "$tree" && copy_core "$tree"
    check "muster configures without the additions" "$logs/core-alone.configure" \
        meson setup -Dadditions=false --prefix="$tree/prefix" --libdir=lib "$tree/build" "$tree" || return
    check "it builds and installs" "$logs/core-alone.build" ninja -C "$tree/build" -j "$(build_jobs)" install || return
    check_core_prefix "$tree/prefix" "$tree/hello"
}
