#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Operates the shipped manifests with kubectl, on a real kube-apiserver with the real controllers."""

import collections
import contextlib
import json
import os
import re
import subprocess
import sys

import cases
import servers
from cases import case
from machines import MISSING_IMAGE, SILENT_IMAGE, Machines
from registries import PORT
from servers import Kubernetes, wait_until

import muster_process as mp

MANIFESTS = {"muster": sorted(servers.MANIFESTS.glob("*.yaml")),
             "bank": [servers.ROOT / "src/examples/bank/deploy/kubernetes.yaml"]}


class Operator:
    """Uses only kubectl and muster. The machines run while it waits."""

    def __init__(self, tools, server, machines, name):
        self.tools, self.server, self.machines, self.name = tools, server, machines, name
        self.manifest = "---\n".join(file.read_text() for file in MANIFESTS[name])
        self.replicas = int(re.search(r"replicas: (\d+)", self.manifest)[1])

    def wait_until(self, what, condition):
        def holds():
            self.machines.sync()
            return condition()
        return wait_until(what, holds, timeout=180, pause=0.25)

    def run(self, command):
        program, *arguments = command.split()
        assert program == "kubectl", command
        with subprocess.Popen([*self.server.kubectl, *arguments], stdout=subprocess.DEVNULL) as process:
            try:
                self.wait_until(command, lambda: process.poll() is not None)
            finally:
                process.kill()
        assert process.returncode == 0, command

    def apply(self, image, is_annotated=True):
        text = self.manifest.replace(f"localhost/{self.name}", image)
        file = self.machines.folder / "manifest.yaml"
        file.write_text(text if is_annotated else re.sub(r".*unlisted-until-started.*\n", "", text))
        self.run(f"kubectl apply -f {file}")

    def pods(self, state):
        return [pod for pod in self.machines.pods.values() if pod.state == state]

    def ask(self, pod, *command):
        """Empty until the node listens."""
        return subprocess.run([self.tools / "muster", "--url", f"http://{pod.address}:8558", *command],
                              capture_output=True, text=True, check=False).stdout

    def expect(self, counts):
        """`counts` has the number of pods for each "IMAGE STATE"."""
        self.wait_until(f"the pods are {counts}", lambda: counts == collections.Counter(
            f"{pod.image} {pod.state}" for pod in self.machines.pods.values()))

    def expect_one_cluster(self, image):
        self.expect({f"{image} Ready": self.replicas})
        wanted = {f"{pod.address}:{PORT}": "Up" for pod in self.pods("Ready")}

        def sees_all(pod):
            members = json.loads(self.ask(pod, "--json", "members"))["members"]
            return {member["node"].split("@")[1]: member["status"] for member in members} == wanted
        self.wait_until("all are Up", lambda: all(map(sees_all, self.pods("Ready"))))

    def roll_out(self, image, **options):
        self.apply(image, **options)
        self.expect_one_cluster(image)

    def advised_commands(self, part):
        """Waits until the log and `muster why` of every waiting pod have the same advice, which contains `part`."""
        waiting = self.pods("NotReady")
        self.wait_until(f"the logs advise {part}", lambda: all(part in self.machines.log(pod) for pod in waiting))
        [advice] = {re.search(r"advice: (.*)", self.ask(pod, "why"))[1] for pod in waiting}
        assert part in advice and all(advice in self.machines.log(pod) for pod in waiting), advice
        assert not self.pods("Ready")
        return re.findall(r"`(.*?)`", advice)


@contextlib.contextmanager
def operator_of(name, options, folder):
    tools = options.build.resolve() / "src/tools"
    with Kubernetes(folder / "server") as server, Machines(tools / "muster-node", folder, server, 6) as machines:
        operator = Operator(tools, server, machines, name)
        operator.run(f"kubectl delete -f {servers.MANIFESTS}")  # the server has installed them
        server.start_controllers()
        server.call("POST", server.path("secrets"),
                    {"metadata": {"name": name}, "stringData": {"secret": f"1 {os.urandom(32).hex()}"}})
        yield operator


def have_outage_that_breaks_a_machine(operator):
    """Installs v1, and ends all its processes. Returns the machine whose pod then keeps crashing."""
    operator.roll_out("v1")
    operator.machines.crashing = {"v1"}
    operator.expect({"v1 CrashLoopBackOff": operator.replicas})
    machine = operator.pods("CrashLoopBackOff")[0].machine
    operator.machines.crashing = {machine}
    operator.expect({"v1 CrashLoopBackOff": 1, "v1 NotReady": operator.replicas - 1})
    return machine


@case("kubernetes")
def a_rollout_that_adds_the_annotation_and_its_undo_keep_the_cluster(options, folder):
    with operator_of("muster", options, folder) as operator:
        operator.roll_out("v1", is_annotated=False)
        operator.roll_out("v2")
        operator.run("kubectl rollout undo deploy/muster")
        operator.expect_one_cluster("v1")
        assert sum(log.read_text().count('"cluster.join.self"') for log in folder.glob("*.log")) == 1


@case("kubernetes")
def a_first_install_with_a_wrong_image_needs_only_the_correction(options, folder):
    for name in MANIFESTS:
        with operator_of(name, options, folder / name) as operator:
            operator.apply(MISSING_IMAGE)
            operator.expect({f"{MISSING_IMAGE} ImagePullBackOff": operator.replicas})
            operator.roll_out("v1")


@case("kubernetes")
def pods_with_a_wrong_image_and_without_the_annotation_need_the_advised_command(options, folder):
    with operator_of("muster", options, folder) as operator:
        operator.apply(MISSING_IMAGE, is_annotated=False)
        operator.expect({f"{MISSING_IMAGE} ImagePullBackOff": operator.replicas})
        operator.apply("v1")
        operator.expect({f"{MISSING_IMAGE} ImagePullBackOff": operator.replicas, "v1 NotReady": 1})
        [command] = operator.advised_commands("kubectl scale")
        operator.run(command)
        operator.expect_one_cluster("v1")


@case("kubernetes")
def pods_that_never_listen_are_removed_with_the_advised_command(options, folder):
    with operator_of("muster", options, folder) as operator:
        operator.apply(SILENT_IMAGE)
        operator.expect({f"{SILENT_IMAGE} Silent": operator.replicas})
        operator.apply("v1")
        operator.expect({f"{SILENT_IMAGE} Silent": operator.replicas, "v1 NotReady": 1})
        operator.run(operator.advised_commands("kubectl scale")[-1])
        operator.expect_one_cluster("v1")


@case("kubernetes")
def a_release_that_crashes_after_its_rollout_is_undone_with_the_advised_command(options, folder):
    with operator_of("muster", options, folder) as operator:
        operator.roll_out("v1")
        operator.roll_out("v2")
        operator.machines.crashing = {"v2"}
        operator.expect({"v2 CrashLoopBackOff": operator.replicas})
        operator.run("kubectl rollout undo deploy/muster")
        operator.expect({"v2 CrashLoopBackOff": operator.replicas, "v1 NotReady": 1})
        [command] = operator.advised_commands("kubectl scale")
        operator.run(command)
        operator.expect_one_cluster("v1")


@case("kubernetes")
def a_bad_machine_can_be_drained_while_there_is_no_cluster(options, folder):
    for name in MANIFESTS:
        with operator_of(name, options, folder / name) as operator:
            machine = have_outage_that_breaks_a_machine(operator)
            budget = operator.server.path("poddisruptionbudgets", name, "policy/v1")
            operator.wait_until("the budget counts no healthy pod",
                                lambda: operator.server.call("GET", budget)["status"]["currentHealthy"] == 0)
            operator.run(f"kubectl drain {machine}")
            operator.expect_one_cluster("v1")


@case("kubernetes")
def the_pod_of_a_bad_machine_is_replaced_with_the_advised_commands(options, folder):
    with operator_of("muster", options, folder) as operator:
        have_outage_that_breaks_a_machine(operator)
        for command in operator.advised_commands("`kubectl delete pod"):
            operator.run(command)
        operator.expect_one_cluster("v1")


@case("kubernetes")
def the_cluster_returns_after_a_power_cut_once_the_node_of_a_dead_machine_is_deleted(options, folder):
    for name in MANIFESTS:
        with operator_of(name, options, folder / name) as operator:
            operator.roll_out("v1")
            pods = operator.pods("Ready")
            for pod in pods:
                pod.kill()
            operator.machines.off = {pods[0].machine}
            operator.expect({"v1 Off": 1, "v1 NotReady": operator.replicas - 1})

            commands = operator.advised_commands("kubectl delete node")
            assert all(f"waits for {pods[0].address}:{PORT}" in operator.ask(pod, "why") for pod in pods[1:])
            for command in commands:
                operator.run(command.replace("NAME", pods[0].machine))
            operator.expect_one_cluster("v1")


if __name__ == "__main__":
    mp.clean_up_on_exit()
    sys.exit(cases.main(__doc__))
