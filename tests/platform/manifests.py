#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Installs the shipped manifests on a real kube-apiserver, and runs their containers as muster-node processes."""

import base64
import os
import sys

import cases
import servers
from cases import case
from registries import PORT
from servers import Kubernetes, wait_until

import muster_process as mp

BANK = servers.ROOT / "src/examples/bank/deploy/kubernetes.yaml"
FLAGS_OF_THE_BANK = ("--http=", "--provider=")


class Deployment:
    """Plays the controllers and the kubelet. All that a pod gets comes from the objects on the server."""

    def __init__(self, options, folder, server, name):
        self.program = options.build.resolve() / "src/tools/muster-node"
        self.folder, self.server = folder, server
        self.spec = server.call("GET", server.path("deployments", name, "apps/v1"))["spec"]
        self.pod = self.spec["template"]["spec"]
        self.token_file = folder / "pod-token"
        self.token_file.write_text(server.token_of(self.pod["serviceAccountName"]))
        self.created = 0
        self.running = {}

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for address, node in self.running.items():
            node.close()
            if failure:
                print(f"-- {address}\n{self.log(address)[-2000:]}")

    def log(self, address):
        return (self.folder / f"{address}.log").read_text()

    def pod_path(self, address):
        return self.server.path("pods", f"pod-{address.replace('.', '-')}")

    def mounted(self, argument):
        """The argument, with the path of a Secret's volume replaced by a folder that has its files."""
        for mount in self.pod["containers"][0]["volumeMounts"]:
            [volume] = [one for one in self.pod["volumes"] if one["name"] == mount["name"]]
            if mount["mountPath"] not in argument:
                continue
            secret = self.server.call("GET", self.server.path("secrets", volume["secret"]["secretName"]))
            for key, value in secret["data"].items():
                if not (file := self.folder / key).exists():
                    file.touch(0o600)
                    file.write_bytes(base64.b64decode(value))
            argument = argument.replace(mount["mountPath"], str(self.folder))
        return argument

    def create_pod(self):
        self.created += 1
        address = f"127.1.0.{self.created}"
        collection, name = self.pod_path(address).rsplit("/", 1)
        self.server.call("POST", collection, {"metadata": {**self.spec["template"]["metadata"], "name": name},
                                              "spec": {**self.pod, "nodeName": "machine"}})
        status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}]}
        self.server.call("PATCH", f"{self.pod_path(address)}/status", {"status": status},
                         "application/merge-patch+json")
        return address

    def start_container(self, address):
        [container] = self.pod["containers"]
        assert "envFrom" not in container
        arguments = [self.mounted(argument.replace("$(POD_IP)", address)) for argument in container["args"]
                     if not argument.startswith(FLAGS_OF_THE_BANK)]
        command = [str(self.program), *arguments, *self.server.node_flags(self.token_file), "--management-listen=off"]
        self.running[address] = mp.Node(command, name=address, log_path=self.folder / f"{address}.log")

    def add_pods(self, count):
        for _ in range(count):
            self.start_container(self.create_pod())

    def kill(self, address):
        self.running.pop(address).close()

    def delete_pod(self, address):
        self.server.call("DELETE", f"{self.pod_path(address)}?gracePeriodSeconds=0")

    def expect_one_cluster(self):
        for node in self.running.values():
            node.wait_status("all are Up", mp.everybody_up([f"{address}:{PORT}" for address in self.running]), 90)


def create_secret(server, name):
    server.call("POST", server.path("secrets"),
                {"metadata": {"name": name}, "stringData": {"secret": f"1 {os.urandom(32).hex()}"}})


def forms_and_returns(deployment):
    replicas = deployment.spec["replicas"]
    deployment.add_pods(replicas)
    deployment.expect_one_cluster()

    # All machines lose power. One stays off, and its pod stays listed until its Node is deleted.
    off, *others = deployment.running
    for address in (off, *others):
        deployment.kill(address)
    for address in others:
        deployment.start_container(address)

    def names_the_cure(address):
        return any(f"{off}:{PORT}" in line and "kubectl delete node" in line
                   for line in deployment.log(address).splitlines())

    wait_until("every pod names the silent one", lambda: all(map(names_the_cure, others)), 60)
    assert not any(node.status()["members"] for node in deployment.running.values())
    deployment.delete_pod(off)
    deployment.add_pods(1)
    deployment.expect_one_cluster()


@case("kubernetes")
def one_apply_installs_muster_node_and_its_cluster_returns_after_a_power_cut(options, folder):
    with Kubernetes(folder / "server") as server:  # applies src/deploy/kubernetes
        create_secret(server, "muster")
        with Deployment(options, folder, server, "muster") as deployment:
            forms_and_returns(deployment)


@case("kubernetes")
def one_apply_installs_the_bank_and_its_cluster_returns_after_a_power_cut(options, folder):
    with Kubernetes(folder / "server") as server:
        create_secret(server, "bank")
        server.apply(BANK)
        with Deployment(options, folder, server, "bank") as deployment:
            forms_and_returns(deployment)


if __name__ == "__main__":
    mp.clean_up_on_exit()
    sys.exit(cases.main(__doc__))
