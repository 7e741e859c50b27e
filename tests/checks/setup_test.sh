#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests of src/tools/setup with stand-ins for dpkg-query, apt-get, apt-cache, id and sudo: nothing is installed.
set -u
unset MUSTER_SETUP
setup=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/src/tools/setup
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export MUSTER_TEST_SERVERS=$scratch/servers TMPDIR=$scratch
passed=0
failed=0

stand_in() { # NAME BODY
    printf '#!/bin/bash\n%s\n' "$2" >"$scratch/bin/$1"
    chmod +x "$scratch/bin/$1"
}
debian_12='g++=4:12.2.0-3 meson=1.0.1-5 libboost-dev=1.74.0.3 libboost1.74-dev=1.74.0+ds1-21 libboost1.81-dev=1.81.0-5 clang=1:14.0-55
    clang-format-16=1:16.0.6-15 chromium-headless-shell=140.0 chromium=140.0 postgresql=15+248'
debian_13='g++=4:14.2.0-1 meson=1.7.0-1 libboost-dev=1.83.0.2 libboost1.83-dev=1.83.0-4 libboost1.88-dev=1.88.0-1 clang=1:19.0-63
    chromium-headless-shell=140.0 chromium=140.0 postgresql=17+278'
# installed-packages is the stand-in's database; apt-get adds to it and notes its calls. As in a new container, apt-cache knows only
# the installed packages until apt-get has updated its lists.
fresh_machine() { # [PACKAGE=VERSION..]: what apt offers
    rm -rf "$scratch/bin" "$scratch/calls" "$scratch/servers" "$scratch/lists" && mkdir -p "$scratch/bin"
    : >"$scratch/calls"
    echo dpkg >"$scratch/installed-packages"
    echo "${1:-$debian_12}" >"$scratch/offers"
    stand_in apt-cache 'cd "${0%/bin/*}" && for offer in $(<offers); do
    name=${offer%=*} version=${offer#*=} installed="(none)"
    if grep -qx -- "$name" installed-packages; then installed=$version; elif [ ! -f lists ]; then continue; fi
    printf "%s:\n  Installed: %s\n  Candidate: %s\n  Version table:\n     %s 500\n" "$name" "$installed" "$version" "$version"
done'
    stand_in dpkg-query "grep -qx -- \"\${@: -1}\" '$scratch/installed-packages' && echo installed"
    stand_in apt-get "echo \"apt-get as \${RUN_BY:-root}: \$*\" >>'$scratch/calls'
for word; do case \$word in update) : >'$scratch/lists' ;; install) found=1 ;; *) [ -n \"\${found:-}\" ] && echo \"\$word\" >>'$scratch/installed-packages' ;; esac; done; true"
    stand_in dpkg-deb '[ "$1" != -f ] || { echo "postgresql-common, libicu72 (>= 72), libllvm14, libxml2"; exit; }
mkdir -p "$3/usr/bin" && : >"$3/usr/bin/etcd" && chmod +x "$3/usr/bin/etcd"'
    stand_in sudo 'RUN_BY=sudo exec "$@"'
    stand_in id 'echo 0'
    for tool in bash sed grep env true cat mkdir rm mv chmod sort mktemp; do ln -sf "$(command -v $tool)" "$scratch/bin/$tool"; done
}
run_setup() {
    PATH=$scratch/bin "$scratch/bin/bash" "$setup" "$@" >"$scratch/out" 2>&1
}
expect() { # TEXT CONDITION..
    local text=$1
    shift
    if "$@"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAILED: $text"
        sed 's/^/  | /' "$scratch/out" "$scratch/calls"
    fi
}
says() { grep -q -- "$1" "$scratch/out"; }
called() { grep -q -- "$1" "$scratch/calls"; }
silent() { [ ! -s "$scratch/calls" ]; }

fresh_machine
expect "it installs on a fresh machine" run_setup
expect "it calls apt-get as root" called '^apt-get as root: .*install.* clang-16'
expect "it unpacks etcd and does not install its service" eval 'called "download etcd-server" && ! called "install.*etcd"'
expect "it does the same with PostgreSQL and PgBouncer" \
    eval 'called "download postgresql-15 postgresql-client-15" && called "download pgbouncer" && ! called " install .*\(postgres\|bouncer\)"'
expect "it installs libpq, and only the libraries that these servers need" \
    eval 'called "install.* libpq-dev" && called "satisfy libicu72 (>= 72), libxml2$"'
expect "it never asks for Boost 1.74" eval '! called "libboost-dev\|1\.74"'
: >"$scratch/calls"
expect "it succeeds a second time" run_setup
expect "it does not call apt a second time" silent
sed -i /ccache/d "$scratch/installed-packages"
expect "--check fails when something is missing" eval '! run_setup --check'
expect "--check names what is missing" says 'missing: ccache$'
expect "--check installs nothing" silent
echo ccache >>"$scratch/installed-packages" && rm -r "$scratch/servers/etcd"
expect "--check notices that only etcd is missing" eval '! run_setup --check && says "missing: etcd-server"'
expect "it then unpacks etcd alone" eval 'run_setup && called download && ! called install && run_setup --check'

fresh_machine
expect "it installs what building needs" run_setup build
expect "that has the library's packages" called 'install.* liburing-dev'
expect "nothing is to do for building then" eval 'run_setup --check build && says "nothing to do"'
expect "more is missing for testing" eval '! run_setup --check test && says "missing:.* libgtest-dev"'

fresh_machine
stand_in id 'echo 1000'
expect "it works through sudo" run_setup
expect "it uses sudo when it is not root" called '^apt-get as sudo: .*install'
fresh_machine
stand_in id 'echo 1000'
rm "$scratch/bin/sudo"
expect "it fails without root and sudo" eval '! run_setup'

fresh_machine
echo libboost1.74-dev >>"$scratch/installed-packages"
expect "it refuses Boost 1.74" eval '! run_setup'
expect "it touches nothing then" silent

fresh_machine "$debian_13"
expect "a newer system gets its default Boost and clang" eval 'run_setup && called " libboost-dev .* clang " && ! called "1\.8\|-16"'
expect "it gets its own PostgreSQL" called 'download postgresql-17 postgresql-client-17'
expect "it accepts that Boost afterwards" eval 'run_setup && says "nothing to do"'
expect "it does so without package lists, too" eval 'rm "$scratch/lists" && run_setup && says "nothing to do"'

fresh_machine "$debian_13"
echo libboost1.88-dev >>"$scratch/installed-packages"
expect "a usable Boost that is installed stays" eval 'run_setup build && called " libboost-json1.88-dev " && ! called " libboost-dev"'

fresh_machine 'g++=4:16.1.0-1 meson=1.10.1-1 libboost-dev=1.100.0.1 clang=1:21.1-1 postgresql=18+290'
expect "a system of the future needs no entry" eval 'run_setup && called " libboost-dev .* chromium-browser " && called "postgresql-18"'

fresh_machine 'g++=4:11.2.0-1 meson=0.61.2-1 libboost-dev=1.74.0.3 libboost1.74-dev=1.74.0-14 libssl-dev=3.0.2-0'
expect "it refuses a system that is too old" eval '! run_setup build && ! called " install "'

fedora() { # VERSION of every package. apt is there too, but manages nothing.
    fresh_machine
    : >"$scratch/installed-packages"
    stand_in rpm 'exit 1'
    stand_in dnf "case \$* in *repoquery*) echo $1 ;; *) echo \"dnf \$*\" >>'$scratch/calls' ;; esac"
}
fedora 14.2.1
expect "Fedora uses dnf and its own names" eval 'run_setup && called "^dnf .* gcc-c++ .* boost-devel fmt-devel"'
expect "no Debian name is left" eval '! called "apt-get\|-dev \|-16"'
fedora 11.5.0
expect "dnf's versions count too" eval '! run_setup && says "gcc-c++ 11.5.0, but muster needs 12.2" && silent'

fresh_machine
rm "$scratch/bin/apt-get" "$scratch/bin/apt-cache" "$scratch/bin/dpkg-query"
expect "with another package manager it lets the build go on" run_setup
expect "--check cannot vouch for that system" eval '! run_setup --check'
fresh_machine
expect "it can be told that the machine is set up" env MUSTER_SETUP=skip PATH="$scratch/bin" bash "$setup"
expect "it calls no apt then" silent
fresh_machine
stand_in apt-get 'echo "E: no mirror"; exit 100'
expect "it fails when apt fails" eval '! run_setup'
expect "it then prints apt's output" says 'E: no mirror'
expect "an unknown option is refused" eval '! run_setup --force'

echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
