# SPDX-License-Identifier: Apache-2.0
# Stages that run nodes against real servers, each program in its own network namespace. Sourced by tests/run.
# shellcheck shell=bash disable=SC2154 # tests/run and its other parts set the variables

stage_stores() {
    need ci-programs || return
    counted leases-file tests/platform/leases.py --build "$root/build-test" --group file
    counted leases-etcd tests/platform/leases.py --build "$root/build-test" --group etcd
    counted discovery-dns tests/platform/discovery.py --build "$root/build-test" --group dns
    counted postgres tests/store/postgres.py "$root/build-test/tests/store/muster-postgres-tests"
    CXX=$clangxx counted compat-postgres tests/compat/run --postgres --prefix "$root/build-test/prefix" --out "$root/build-compat"
}

stage_kubernetes() {
    need default || return
    counted leases-kubernetes tests/platform/leases.py --build "$root/build-test" --group kubernetes
    counted discovery-kubernetes tests/platform/discovery.py --build "$root/build-test" --group kubernetes
    counted manifests tests/platform/manifests.py --build "$root/build-test" --group kubernetes
    counted discovery-dns-full tests/platform/discovery.py --build "$root/build-test" --group dns-full
}
