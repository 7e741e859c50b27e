# SPDX-License-Identifier: Apache-2.0
# Stages that build on other distributions and with other library versions. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

can_make_roots() {
    if [ "$(id -u)" != 0 ] || ! unshare --mount --pid --fork true 2>/dev/null || ! command -v debootstrap >/dev/null ||
        [ -z "$(tests/portability/fresh_root.sh --mirror)" ]; then
        not_run "$stage" debootstrap "this host cannot make a fresh root"
        return 1
    fi
}

fresh_root() { # DEBIAN_VERSION
    can_make_roots || return
    check "the demo and tests/run pass on a fresh Debian $1" "$logs/$stage" tests/portability/fresh_root.sh "$1"
}
stage_debian-12() { fresh_root 12; }
stage_debian-13() { fresh_root 13; }

stage_packages() {
    can_make_roots || return
    check "the Debian packages build" "$logs/packages.build" src/tools/package || return
    check "their build prints no warning" "$logs/packages.warnings" \
        awk '/: warning: .*\[-W/ { print; found = 1 } END { exit found }' "$logs/packages.build"
    check "the packages work in a fresh root" "$logs/packages" env MUSTER_PACKAGES=build-packages \
        tests/portability/fresh_root.sh "$(cut -d. -f1 /etc/debian_version)" tests/portability/installed_packages.sh
}

stage_conda-forge() {
    if ! command -v micromamba >/dev/null; then
        not_run "$stage" micromamba "it is not on the PATH"
        return
    fi
    check "muster builds with conda-forge's compiler and libraries" "$logs/$stage" tests/portability/conda_forge.sh
}
