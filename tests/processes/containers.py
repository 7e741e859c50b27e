# SPDX-License-Identifier: Apache-2.0
"""Nodes that share one command line, each in a network namespace of its own, as in containers."""

import contextlib
import os
import pathlib
import re
import secrets
import shutil
import signal
import subprocess
import tomllib

import files
import management
import muster_process as mp
from machine import Cause, NotRun
from network import Network

PORT = 2551
EVERY_ADDRESS = f"0.0.0.0:{PORT}"
DEPLOY = pathlib.Path(__file__).resolve().parents[2] / "src/deploy"
DOCKER_DNS = "127.0.0.11"
# Runs a program with the name server, the secret, the volume and the user of a container. The user may be unable to
# reach the build directory, so the program is mounted too.
ENTER_CONTAINER = """
folder=$1 program=$2 secret=$3 user=$4; shift 4
mount -t tmpfs -o mode=755 none /run
resolver=$(readlink -m /etc/resolv.conf)
case $resolver in /run/*) mkdir -p "${resolver%/*}"; touch "$resolver";; esac
mkdir /run/secrets
touch /run/program "/run/secrets/$secret"
mount --bind "$folder/resolv.conf" "$resolver"
mount --bind "$folder/secret" "/run/secrets/$secret"
mount --bind "$program" /run/program
mount -t tmpfs -o mode=755 none /var/lib
install -d -o "$user" /var/lib/muster
cd /
exec setpriv --reuid="$user" --regid="$user" --clear-groups /run/program "$@"
"""


def change_address(network, i, verb, address, device="eth0"):
    network.ip(network.hosts[i], "ip", "addr", verb, address, "dev", device, *(["nodad"] if ":" in address else []))


def run_on(c, network, *flags):
    return subprocess.run([*network.prefix(0), c.options.node, "--insecure", *flags], capture_output=True, text=True,
                          timeout=30, stdin=subprocess.DEVNULL, check=False)


def advertised(c, network, listen):
    node = c.start(listen, [], prefix=network.prefix(0))
    address = node.wait_event("listening")["address"]
    management.wait_until("the choice is logged", lambda: any(
        "node.address.chosen" in line and address in line for line in c.log_of(listen).splitlines()))
    node.close()
    return address


def refusal_of(c, network, listen, *flags, code=2):
    done = run_on(c, network, "--listen", listen, *flags)
    assert done.returncode == code, done
    (line,) = done.stderr.splitlines()
    assert "--advertise: " in line, line
    return line


def a_node_on_every_address_advertises_the_only_one_of_its_machine(c):
    with contextlib.closing(Network(1)) as network:
        change_address(network, 0, "add", "169.254.7.7/16")
        change_address(network, 0, "add", "10.97.0.1/32", "lo")
        network.ip(network.hosts[0], "ip", "link", "add", "spare", "type", "bridge")
        change_address(network, 0, "add", "10.98.0.1/24", "spare")  # the interface is down
        assert advertised(c, network, EVERY_ADDRESS) == f"10.99.0.1:{PORT}"

        printed = run_on(c, network, "--listen", EVERY_ADDRESS, "--print-config").stdout
        assert tomllib.loads(printed)["listen"] == EVERY_ADDRESS and "10.99.0.1" not in printed, printed

        network.ip(network.hosts[0], "ip", "link", "set", "spare", "up")
        assert ": 10.98.0.1, 10.99.0.1;" in refusal_of(c, network, EVERY_ADDRESS)
        checked = run_on(c, network, "--listen", EVERY_ADDRESS, "--advertise", "10.99.0.1", "--bootstrap-expect=1",
                         "--check-config")
        assert checked.returncode == 0

        change_address(network, 0, "del", "10.98.0.1/24", "spare")
        change_address(network, 0, "del", "10.99.0.1/24")
        assert "no IPv4 address" in refusal_of(c, network, EVERY_ADDRESS, code=3)

        network.ip(network.hosts[0], "ip", "link", "add", "idle", "up", "type", "veth", "peer", "name", "unplugged")
        change_address(network, 0, "add", "172.17.0.1/16", "idle")
        assert "172.17.0.1, is on an interface without a carrier" in refusal_of(c, network, EVERY_ADDRESS, code=3)


def a_node_on_every_ipv6_address_advertises_the_only_one_of_its_machine(c):
    listen = f"[::]:{PORT}"
    with contextlib.closing(Network(1)) as network:
        try:
            change_address(network, 0, "add", "fe80::7/64")
        except AssertionError as error:
            raise NotRun(Cause.IPV6, error) from error
        assert "no IPv6 address" in refusal_of(c, network, listen, code=3)
        change_address(network, 0, "add", "fd00::1/64")
        assert advertised(c, network, listen) == f"[fd00::1]:{PORT}"
        change_address(network, 0, "add", "fd00::2/64")
        assert ": [fd00::1], [fd00::2];" in refusal_of(c, network, f"[::0]:{PORT}")


class ComposeProject:
    """Does for the shipped file what Docker would. The service's name resolves to the containers that run."""

    def __init__(self, c, network):
        self.c, self.network, self.folder = c, network, pathlib.Path(c.log_dir)
        text = re.sub(r"#.*", "", (DEPLOY / "compose.yaml").read_text())
        self.service = re.search(r"services:\s+(\w+):", text)[1]
        self.replicas = int(re.search(r"replicas: (\d+)", text)[1])
        self.grace_seconds = int(re.search(r"stop_grace_period: (\d+)s", text)[1])
        self.secret = re.search(r"secrets: \[(\w+)]", text)[1]
        self.arguments = re.findall(r"(?m)^ +- (--\S+)$", text)
        self.health_check = re.search(r"healthcheck:\s+test: \[CMD, (.*)]", text)[1].split(", ")
        self.user = re.search(r"(?m)^USER (\d+)", (DEPLOY / "Containerfile").read_text())[1]
        self.name_servers, self.containers = {}, {}

        (self.folder / "resolv.conf").write_text(f"nameserver {DOCKER_DNS}\noptions ndots:0\n")
        (self.folder / "resolv.conf").chmod(0o644)
        secret = self.folder / "secret"
        secret.write_text(f"1 {secrets.token_hex(32)}\n")
        secret.chmod(0o600)
        try:
            os.chown(secret, int(self.user), -1)
        except OSError as error:
            raise NotRun(Cause.ANOTHER_USER, error) from error

    def publish(self, running):
        files.replace(self.folder / "hosts", "".join(f"{Network.address(i)} {self.service}\n" for i in running))
        for server in self.name_servers.values():
            server.send_signal(signal.SIGHUP)

    def start_name_server(self, i):
        program = shutil.which("dnsmasq", path=f"{os.environ['PATH']}:/usr/sbin")
        assert program, "dnsmasq is missing; run src/tools/setup unit"
        log = self.folder / f"dns{i}.log"
        with log.open("w") as output:
            self.name_servers[i] = subprocess.Popen(
                [*self.network.prefix(i), program, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
                 f"--local=/{self.service}/", "--bind-interfaces", f"--listen-address={DOCKER_DNS}",
                 f"--addn-hosts={self.folder}/hosts"], stdin=subprocess.DEVNULL, stderr=output)
        management.wait_until("dnsmasq has read its names", lambda: f"{self.folder}/hosts" in log.read_text())

    def start(self, i):
        self.publish([*self.containers, i])
        self.start_name_server(i)
        command = [*self.network.prefix(i), "unshare", "--mount", "sh", "-ec", ENTER_CONTAINER, "sh", self.c.log_dir,
                   self.c.options.node, self.secret, self.user, *self.arguments, "--backend", self.c.options.backend]
        node = mp.Node(command, name=f"container{i}", log_path=self.folder / f"container{i}.log")
        self.containers[i] = self.c.nodes[f"{Network.address(i)}:{PORT}"] = node

    def stop(self, *numbers):
        for i in numbers:
            self.containers[i].signal(signal.SIGTERM)
        for i in numbers:
            assert self.containers.pop(i).wait_exit(self.grace_seconds) == 0
            self.publish(self.containers)

    def is_healthy(self, i):
        name, *arguments = self.health_check
        program = pathlib.Path(self.c.options.node).parent / name
        return subprocess.run([*self.network.prefix(i), program, *arguments], capture_output=True, timeout=30,
                              stdin=subprocess.DEVNULL, check=False).returncode == 0

    def expect_one_cluster(self):
        self.c.agree([f"{Network.address(i)}:{PORT}" for i in self.containers])
        management.wait_until("every container is healthy", lambda: all(map(self.is_healthy, self.containers)))

    def close(self):
        for server in self.name_servers.values():
            server.kill()
            server.wait()


def the_replicas_of_the_compose_file_form_a_cluster_replace_a_node_and_stop(c):
    with contextlib.closing(Network(4)) as network, contextlib.closing(ComposeProject(c, network)) as project:
        given = [flag for flag in project.arguments if not flag.startswith("--tls-secret")]
        settings = tomllib.loads(run_on(c, network, *given, "--print-config").stdout)
        assert settings["bootstrap-expect"] == project.replicas == 3
        assert project.grace_seconds * 1000 > max(int(settings["exit-deadline"].removesuffix("ms")), 30_000)

        project.start(0)
        project.containers[0].wait_event("listening")
        assert not project.is_healthy(0), "a node that waits for its cluster is healthy"
        for i in range(1, project.replicas):
            project.start(i)
        project.expect_one_cluster()
        project.stop(0)
        project.start(3)
        project.expect_one_cluster()
        project.stop(1, 2, 3)


TESTS = [the_replicas_of_the_compose_file_form_a_cluster_replace_a_node_and_stop,
         a_node_on_every_address_advertises_the_only_one_of_its_machine,
         a_node_on_every_ipv6_address_advertises_the_only_one_of_its_machine]
